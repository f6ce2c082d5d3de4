-- The list of deleted zones, for one project and for all. Live zones have no entries.
CREATE INDEX zones_gone_project_name ON zones (project_id, name_key, id) WHERE deleted <> '0';
CREATE INDEX zones_gone_name ON zones (name_key, id) WHERE deleted <> '0';
