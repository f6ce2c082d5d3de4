-- Indexes and derived tables for the lists of zones and recordsets. Triggers maintain the tables, so they stay right
-- whichever release writes.

-- name <> '' holds for every row. Only lists state it, so no other statement can use an index that requires it. A lookup by
-- zone, name and type would otherwise be planned on (zone_id, kind) where most zones are small, and then scan a large one.
CREATE INDEX zones_project_id ON zones (project_id, id) WHERE deleted = '0' AND name <> '';
CREATE INDEX zones_project_name ON zones (project_id, name_key) WHERE deleted = '0' AND name <> '';
CREATE INDEX zones_project_serial ON zones (project_id, serial, id) WHERE deleted = '0' AND name <> '';
CREATE INDEX zones_project_status ON zones (project_id, status, id) WHERE deleted = '0' AND name <> '';
CREATE INDEX zones_project_ttl ON zones (project_id, ttl, id) WHERE deleted = '0' AND name <> '';
CREATE INDEX zones_serial ON zones (serial, id) WHERE deleted = '0' AND name <> '';
CREATE INDEX zones_status ON zones (status, id) WHERE deleted = '0' AND name <> '';
CREATE INDEX zones_ttl ON zones (ttl, id) WHERE deleted = '0' AND name <> '';

CREATE INDEX recordsets_project_id ON recordsets (project_id, id);
CREATE INDEX recordsets_project_name ON recordsets (project_id, name_key);
CREATE INDEX recordsets_project_zone ON recordsets (project_id, zone_id, id);
CREATE INDEX recordsets_zone_generation ON recordsets (zone_id, generation) WHERE name <> '';

-- Rows of one type with the same NULL columns, in id order. Merging such ranges gives the order by type, the order by id,
-- and the NULL part of the orders by ttl and by updated_at, for one index entry per row instead of four.
CREATE INDEX recordsets_kind ON recordsets (kind,
    (CASE WHEN ttl IS NULL THEN 0 ELSE 1 END + CASE WHEN updated_at IS NULL THEN 0 ELSE 2 END), id) WHERE name <> '';
CREATE INDEX recordsets_project_kind ON recordsets (project_id, kind,
    (CASE WHEN ttl IS NULL THEN 0 ELSE 1 END + CASE WHEN updated_at IS NULL THEN 0 ELSE 2 END), id) WHERE name <> '';
CREATE INDEX recordsets_zone_kind ON recordsets (zone_id, kind,
    (CASE WHEN ttl IS NULL THEN 0 ELSE 1 END + CASE WHEN updated_at IS NULL THEN 0 ELSE 2 END), id) WHERE name <> '';
CREATE INDEX recordsets_ttl ON recordsets (ttl, id) WHERE ttl IS NOT NULL;
CREATE INDEX recordsets_project_ttl ON recordsets (project_id, ttl, id) WHERE ttl IS NOT NULL;
CREATE INDEX recordsets_zone_ttl ON recordsets (zone_id, ttl, id) WHERE ttl IS NOT NULL;
CREATE INDEX recordsets_updated ON recordsets (updated_at, id) WHERE updated_at IS NOT NULL;
CREATE INDEX recordsets_project_updated ON recordsets (project_id, updated_at, id) WHERE updated_at IS NOT NULL;
CREATE INDEX recordsets_zone_updated ON recordsets (zone_id, updated_at, id) WHERE updated_at IS NOT NULL;

-- The numbers of zones and recordsets of each type, without deleted zones. scope is '*' for all projects, '=' followed by
-- a project's id, or '' for rows without a project. slot is always 0 here, because there is only one writer.
CREATE TABLE list_counts (
    scope  TEXT NOT NULL,
    source TEXT NOT NULL,
    kind   TEXT NOT NULL,
    slot   INTEGER NOT NULL,
    n      INTEGER NOT NULL,
    PRIMARY KEY (scope, source, kind, slot)
) STRICT, WITHOUT ROWID;
INSERT INTO list_counts (scope, source, kind, slot, n)
    SELECT COALESCE('=' || project_id, ''), 'zones', kind, 0, count(*) FROM zones WHERE deleted = '0'
    GROUP BY project_id, kind;
INSERT INTO list_counts (scope, source, kind, slot, n)
    SELECT COALESCE('=' || r.project_id, ''), 'recordsets', r.kind, 0, count(*)
    FROM recordsets r JOIN zones z ON z.id = r.zone_id WHERE z.deleted = '0' GROUP BY r.project_id, r.kind;
INSERT INTO list_counts (scope, source, kind, slot, n)
    SELECT '*', source, kind, 0, SUM(n) FROM list_counts GROUP BY source, kind;

CREATE TRIGGER zones_count_insert AFTER INSERT ON zones WHEN NEW.deleted = '0' BEGIN
    INSERT INTO list_counts (scope, source, kind, slot, n)
    VALUES ('*', 'zones', NEW.kind, 0, 1), (COALESCE('=' || NEW.project_id, ''), 'zones', NEW.kind, 0, 1)
    ON CONFLICT DO UPDATE SET n = n + excluded.n;
END;

CREATE TRIGGER zones_count_update AFTER UPDATE OF deleted, project_id, kind ON zones
WHEN (OLD.deleted, OLD.project_id, OLD.kind) IS NOT (NEW.deleted, NEW.project_id, NEW.kind) BEGIN
    INSERT INTO list_counts (scope, source, kind, slot, n)
    VALUES ('*', 'zones', OLD.kind, 0, -(OLD.deleted = '0')),
        (COALESCE('=' || OLD.project_id, ''), 'zones', OLD.kind, 0, -(OLD.deleted = '0')),
        ('*', 'zones', NEW.kind, 0, NEW.deleted = '0'),
        (COALESCE('=' || NEW.project_id, ''), 'zones', NEW.kind, 0, NEW.deleted = '0')
    ON CONFLICT DO UPDATE SET n = n + excluded.n;
END;

-- A zone is deleted, or an imported one becomes visible.
CREATE TRIGGER zones_count_recordsets AFTER UPDATE OF deleted ON zones
WHEN (OLD.deleted = '0') <> (NEW.deleted = '0') BEGIN
    INSERT INTO list_counts (scope, source, kind, slot, n)
    SELECT CASE WHEN s.is_all THEN '*' ELSE COALESCE('=' || r.project_id, '') END, 'recordsets', r.kind, 0,
        iif(NEW.deleted = '0', r.n, -r.n)
    FROM (SELECT project_id, kind, count(*) AS n FROM recordsets WHERE zone_id = OLD.id GROUP BY project_id, kind) r,
        (SELECT 0 AS is_all UNION ALL SELECT 1) s
    WHERE TRUE ON CONFLICT DO UPDATE SET n = n + excluded.n;
END;

-- Before the delete, because the triggers of the cascade no longer find the zone.
CREATE TRIGGER zones_count_delete BEFORE DELETE ON zones WHEN OLD.deleted = '0' BEGIN
    INSERT INTO list_counts (scope, source, kind, slot, n)
    VALUES ('*', 'zones', OLD.kind, 0, -1), (COALESCE('=' || OLD.project_id, ''), 'zones', OLD.kind, 0, -1)
    ON CONFLICT DO UPDATE SET n = n + excluded.n;
    INSERT INTO list_counts (scope, source, kind, slot, n)
    SELECT CASE WHEN s.is_all THEN '*' ELSE COALESCE('=' || r.project_id, '') END, 'recordsets', r.kind, 0, -r.n
    FROM (SELECT project_id, kind, count(*) AS n FROM recordsets WHERE zone_id = OLD.id GROUP BY project_id, kind) r,
        (SELECT 0 AS is_all UNION ALL SELECT 1) s
    WHERE TRUE ON CONFLICT DO UPDATE SET n = n + excluded.n;
END;

CREATE TRIGGER recordsets_count_insert AFTER INSERT ON recordsets
WHEN (SELECT z.deleted FROM zones z WHERE z.id = NEW.zone_id) = '0' BEGIN
    INSERT INTO list_counts (scope, source, kind, slot, n)
    VALUES ('*', 'recordsets', NEW.kind, 0, 1), (COALESCE('=' || NEW.project_id, ''), 'recordsets', NEW.kind, 0, 1)
    ON CONFLICT DO UPDATE SET n = n + excluded.n;
END;

CREATE TRIGGER recordsets_count_update AFTER UPDATE OF project_id ON recordsets
WHEN OLD.project_id IS NOT NEW.project_id AND (SELECT z.deleted FROM zones z WHERE z.id = NEW.zone_id) = '0' BEGIN
    INSERT INTO list_counts (scope, source, kind, slot, n)
    VALUES (COALESCE('=' || OLD.project_id, ''), 'recordsets', OLD.kind, 0, -1),
        (COALESCE('=' || NEW.project_id, ''), 'recordsets', NEW.kind, 0, 1)
    ON CONFLICT DO UPDATE SET n = n + excluded.n;
END;

CREATE TRIGGER recordsets_count_delete AFTER DELETE ON recordsets
WHEN (SELECT z.deleted FROM zones z WHERE z.id = OLD.zone_id) = '0' BEGIN
    INSERT INTO list_counts (scope, source, kind, slot, n)
    VALUES ('*', 'recordsets', OLD.kind, 0, -1), (COALESCE('=' || OLD.project_id, ''), 'recordsets', OLD.kind, 0, -1)
    ON CONFLICT DO UPDATE SET n = n + excluded.n;
END;

-- The first 100 characters of each record. Of an SOA record only the first field and the space after it, so that a new
-- serial changes nothing here.
CREATE TABLE record_keys (
    data         TEXT NOT NULL,
    recordset_id BLOB NOT NULL,
    PRIMARY KEY (data, recordset_id)
) STRICT, WITHOUT ROWID;
INSERT INTO record_keys (data, recordset_id)
    SELECT substr(d.value, 1, CASE r.kind WHEN 'SOA' THEN min(instr(d.value || ' ', ' '), 100) ELSE 100 END), r.id
    FROM recordsets r, json_each(r.records) d WHERE TRUE ORDER BY 1, 2 ON CONFLICT DO NOTHING;

CREATE TRIGGER recordsets_keys_insert AFTER INSERT ON recordsets BEGIN
    INSERT INTO record_keys (data, recordset_id)
    SELECT substr(d.value, 1, CASE NEW.kind WHEN 'SOA' THEN min(instr(d.value || ' ', ' '), 100) ELSE 100 END), NEW.id
    FROM json_each(NEW.records) d WHERE TRUE ON CONFLICT DO NOTHING;
END;

CREATE TRIGGER recordsets_keys_update AFTER UPDATE OF records ON recordsets
WHEN CASE NEW.kind WHEN 'SOA'
    THEN substr(OLD.records, 1, instr(OLD.records || ' ', ' ')) <> substr(NEW.records, 1, instr(NEW.records || ' ', ' '))
    ELSE OLD.records <> NEW.records END BEGIN
    DELETE FROM record_keys WHERE recordset_id = OLD.id AND data IN (
        SELECT substr(d.value, 1, CASE OLD.kind WHEN 'SOA' THEN min(instr(d.value || ' ', ' '), 100) ELSE 100 END)
        FROM json_each(OLD.records) d);
    INSERT INTO record_keys (data, recordset_id)
    SELECT substr(d.value, 1, CASE NEW.kind WHEN 'SOA' THEN min(instr(d.value || ' ', ' '), 100) ELSE 100 END), NEW.id
    FROM json_each(NEW.records) d WHERE TRUE ON CONFLICT DO NOTHING;
END;

CREATE TRIGGER recordsets_keys_delete AFTER DELETE ON recordsets BEGIN
    DELETE FROM record_keys WHERE recordset_id = OLD.id AND data IN (
        SELECT substr(d.value, 1, CASE OLD.kind WHEN 'SOA' THEN min(instr(d.value || ' ', ' '), 100) ELSE 100 END)
        FROM json_each(OLD.records) d);
END;

-- The ACTIVE zones in the order of updated_at (-1 for NULL). An index on zones would make every change of a recordset
-- add an entry to each of that table's indexes on PostgreSQL, which otherwise updates a PENDING zone in place.
CREATE TABLE zone_updates (
    updated_at INTEGER NOT NULL,
    id         BLOB NOT NULL,
    project_id TEXT,
    PRIMARY KEY (updated_at, id)
) STRICT, WITHOUT ROWID;
INSERT INTO zone_updates (updated_at, id, project_id)
    SELECT COALESCE(updated_at, -1), id, project_id FROM zones WHERE deleted = '0' AND status = 'ACTIVE';
CREATE INDEX zone_updates_project ON zone_updates (project_id, updated_at, id);

CREATE TRIGGER zones_updates_insert AFTER INSERT ON zones WHEN NEW.status = 'ACTIVE' AND NEW.deleted = '0' BEGIN
    INSERT INTO zone_updates (updated_at, id, project_id) VALUES (COALESCE(NEW.updated_at, -1), NEW.id, NEW.project_id);
END;

CREATE TRIGGER zones_updates_update AFTER UPDATE OF status, updated_at, project_id, deleted ON zones
WHEN OLD.status = 'ACTIVE' OR NEW.status = 'ACTIVE' BEGIN
    DELETE FROM zone_updates WHERE updated_at = COALESCE(OLD.updated_at, -1) AND id = OLD.id;
    INSERT INTO zone_updates (updated_at, id, project_id)
    SELECT COALESCE(NEW.updated_at, -1), NEW.id, NEW.project_id WHERE NEW.status = 'ACTIVE' AND NEW.deleted = '0';
END;

CREATE TRIGGER zones_updates_delete AFTER DELETE ON zones BEGIN
    DELETE FROM zone_updates WHERE updated_at = COALESCE(OLD.updated_at, -1) AND id = OLD.id;
END;
