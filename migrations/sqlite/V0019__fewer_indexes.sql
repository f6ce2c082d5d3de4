-- Lists keep their indexes for the default order, names, record data, a zone's recordsets by type, and zones by status.
-- Other orders and filters are searches. No index then has a column that a change of a recordset's records or TTL sets.

DROP INDEX zones_project_id;
DROP INDEX zones_project_serial;
DROP INDEX zones_project_ttl;
DROP INDEX zones_serial;
DROP INDEX zones_ttl;

DROP INDEX recordsets_project_id;
DROP INDEX recordsets_project_zone;
DROP INDEX recordsets_zone_generation;
DROP INDEX recordsets_kind;
DROP INDEX recordsets_project_kind;
DROP INDEX recordsets_ttl;
DROP INDEX recordsets_project_ttl;
DROP INDEX recordsets_zone_ttl;
DROP INDEX recordsets_updated;
DROP INDEX recordsets_project_updated;
DROP INDEX recordsets_zone_updated;

DROP INDEX recordsets_zone_kind;
CREATE INDEX recordsets_zone_kind ON recordsets (zone_id, kind, id) WHERE name <> '';

DROP TRIGGER zones_updates_insert;
DROP TRIGGER zones_updates_update;
DROP TRIGGER zones_updates_delete;
DROP TABLE zone_updates;
