-- Indexes and derived tables for the lists of zones and recordsets. Triggers maintain the tables, so they stay right
-- whichever release writes.

-- Writers wait until the tables are filled and the triggers exist. Readers go on.
LOCK TABLE zones, recordsets IN EXCLUSIVE MODE;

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
-- a project's id, or '' for rows without a project. A number is the sum of its slots.
CREATE TABLE list_counts (
    scope  TEXT COLLATE "C" NOT NULL,
    source TEXT COLLATE "C" NOT NULL,
    kind   TEXT COLLATE "C" NOT NULL,
    slot   BIGINT NOT NULL,
    n      BIGINT NOT NULL,
    PRIMARY KEY (scope, source, kind, slot)
) WITH (fillfactor = 50);
INSERT INTO list_counts (scope, source, kind, slot, n)
    SELECT COALESCE('=' || project_id, ''), 'zones', kind, 0, count(*) FROM zones WHERE deleted = '0'
    GROUP BY project_id, kind;
INSERT INTO list_counts (scope, source, kind, slot, n)
    SELECT COALESCE('=' || r.project_id, ''), 'recordsets', r.kind, 0, count(*)
    FROM recordsets r JOIN zones z ON z.id = r.zone_id WHERE z.deleted = '0' GROUP BY r.project_id, r.kind;
INSERT INTO list_counts (scope, source, kind, slot, n)
    SELECT '*', source, kind, 0, SUM(n) FROM list_counts GROUP BY source, kind;

-- A slot that no other running transaction has, so that writers never wait for a counter. A long transaction moves on
-- after 256 calls, because each update of a row must step over the versions that the same transaction wrote before.
CREATE FUNCTION list_count_slot() RETURNS BIGINT LANGUAGE plpgsql AS $$
DECLARE
    calls BIGINT := COALESCE(NULLIF(current_setting('ordain.list_count_calls', TRUE), ''), '0');
    free INTEGER := 0;
BEGIN
    calls := set_config('ordain.list_count_calls', (calls + 1)::TEXT, TRUE);
    WHILE NOT pg_try_advisory_xact_lock(1869767777, free) LOOP
        free := free + 1;
    END LOOP;
    RETURN calls / 256 * 65536 + free;
END $$;

-- The functions below keep their plans for the life of a connection, whatever size the tables and the first statement
-- had. Their settings make those plans use the indexes and compile nothing.
CREATE FUNCTION count_new_zones() RETURNS trigger LANGUAGE plpgsql SET jit = off AS $$
DECLARE
    free BIGINT := list_count_slot();
BEGIN
    INSERT INTO list_counts AS c (scope, source, kind, slot, n)
    SELECT s, 'zones', z.kind, free, count(*) FROM new_rows z, unnest(ARRAY['*', COALESCE('=' || z.project_id, '')]) s
    WHERE z.deleted = '0' GROUP BY s, z.kind
    ON CONFLICT (scope, source, kind, slot) DO UPDATE SET n = c.n + excluded.n;
    RETURN NULL;
END $$;

CREATE FUNCTION count_changed_zone() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
    free BIGINT := list_count_slot();
    was_listed INTEGER := (OLD.deleted = '0')::INTEGER;
    is_listed INTEGER := (TG_OP = 'UPDATE' AND NEW.deleted = '0')::INTEGER;
BEGIN
    INSERT INTO list_counts AS c (scope, source, kind, slot, n)
    SELECT s, 'zones', z.kind, free, SUM(z.n)
    FROM (VALUES (OLD.project_id, OLD.kind, -was_listed), (NEW.project_id, NEW.kind, is_listed)) z (project_id, kind, n),
        unnest(ARRAY['*', COALESCE('=' || z.project_id, '')]) s
    GROUP BY s, z.kind HAVING SUM(z.n) <> 0
    ON CONFLICT (scope, source, kind, slot) DO UPDATE SET n = c.n + excluded.n;
    IF is_listed <> was_listed THEN
        INSERT INTO list_counts AS c (scope, source, kind, slot, n)
        SELECT s, 'recordsets', r.kind, free, SUM(r.n) * (is_listed - was_listed)
        FROM (SELECT project_id, kind, count(*) AS n FROM recordsets WHERE zone_id = OLD.id GROUP BY project_id, kind) r,
            unnest(ARRAY['*', COALESCE('=' || r.project_id, '')]) s
        GROUP BY s, r.kind
        ON CONFLICT (scope, source, kind, slot) DO UPDATE SET n = c.n + excluded.n;
    END IF;
    RETURN OLD;
END $$;

CREATE TRIGGER zones_count_insert AFTER INSERT ON zones REFERENCING NEW TABLE AS new_rows
    FOR EACH STATEMENT EXECUTE FUNCTION count_new_zones();

CREATE TRIGGER zones_count_update AFTER UPDATE OF deleted, project_id, kind ON zones FOR EACH ROW
    WHEN (OLD.deleted <> NEW.deleted OR OLD.project_id IS DISTINCT FROM NEW.project_id OR OLD.kind <> NEW.kind)
    EXECUTE FUNCTION count_changed_zone();

-- Before the delete, because the triggers of the cascade no longer find the zone.
CREATE TRIGGER zones_count_delete BEFORE DELETE ON zones FOR EACH ROW WHEN (OLD.deleted = '0')
    EXECUTE FUNCTION count_changed_zone();

-- The argument is 1 for inserted rows and -1 for deleted ones.
CREATE FUNCTION count_recordsets() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
    free BIGINT := list_count_slot();
BEGIN
    INSERT INTO list_counts AS c (scope, source, kind, slot, n)
    SELECT s, 'recordsets', r.kind, free, count(*) * TG_ARGV[0]::BIGINT
    FROM changed_rows r, unnest(ARRAY['*', COALESCE('=' || r.project_id, '')]) s
    WHERE (SELECT z.deleted FROM zones z WHERE z.id = r.zone_id) = '0' GROUP BY s, r.kind
    ON CONFLICT (scope, source, kind, slot) DO UPDATE SET n = c.n + excluded.n;
    RETURN NULL;
END $$;

CREATE FUNCTION count_reassigned_recordsets() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
    free BIGINT := list_count_slot();
BEGIN
    INSERT INTO list_counts AS c (scope, source, kind, slot, n)
    SELECT COALESCE('=' || r.project_id, ''), 'recordsets', r.kind, free, SUM(r.n)
    FROM (SELECT zone_id, project_id, kind, -1 AS n FROM old_rows
        UNION ALL SELECT zone_id, project_id, kind, 1 FROM new_rows) r
    WHERE (SELECT z.deleted FROM zones z WHERE z.id = r.zone_id) = '0' GROUP BY r.project_id, r.kind HAVING SUM(r.n) <> 0
    ON CONFLICT (scope, source, kind, slot) DO UPDATE SET n = c.n + excluded.n;
    RETURN NULL;
END $$;

CREATE TRIGGER recordsets_count_insert AFTER INSERT ON recordsets REFERENCING NEW TABLE AS changed_rows
    FOR EACH STATEMENT EXECUTE FUNCTION count_recordsets('1');

-- A trigger with transition tables cannot name columns, so a row trigger says when it is needed.
CREATE FUNCTION note_reassignment() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM set_config('ordain.recordsets_reassigned', 'on', TRUE);
    RETURN NEW;
END $$;

CREATE TRIGGER recordsets_reassigned BEFORE UPDATE OF project_id ON recordsets FOR EACH ROW
    WHEN (OLD.project_id IS DISTINCT FROM NEW.project_id) EXECUTE FUNCTION note_reassignment();

CREATE TRIGGER recordsets_count_update AFTER UPDATE ON recordsets REFERENCING OLD TABLE AS old_rows NEW TABLE AS new_rows
    FOR EACH STATEMENT WHEN (current_setting('ordain.recordsets_reassigned', TRUE) = 'on')
    EXECUTE FUNCTION count_reassigned_recordsets();

CREATE TRIGGER recordsets_count_delete AFTER DELETE ON recordsets REFERENCING OLD TABLE AS changed_rows
    FOR EACH STATEMENT EXECUTE FUNCTION count_recordsets('-1');

-- The first 100 characters of each record. Of an SOA record only the first field and the space after it, so that a new
-- serial changes nothing here.
CREATE TABLE record_keys (
    data         TEXT COLLATE "C" NOT NULL,
    recordset_id UUID NOT NULL
);

-- PostgreSQL cannot decode an escaped NUL, so any is dropped first.
CREATE FUNCTION record_keys_of(kind TEXT, records TEXT) RETURNS SETOF TEXT LANGUAGE sql IMMUTABLE AS $$
    SELECT left(d.value, CASE kind WHEN 'SOA' THEN LEAST(strpos(d.value || ' ', ' '), 100) ELSE 100 END)
    FROM json_array_elements_text(CASE strpos(records, '\u0000') WHEN 0 THEN records
        ELSE regexp_replace(records, '(\\\\)|\\u0000', '\1', 'g') END::JSON) d (value)
$$;

INSERT INTO record_keys (data, recordset_id) SELECT DISTINCT k, r.id FROM recordsets r, record_keys_of(r.kind, r.records) k;
ALTER TABLE record_keys ADD PRIMARY KEY (data, recordset_id);

CREATE FUNCTION add_record_keys() RETURNS trigger LANGUAGE plpgsql SET jit = off AS $$
BEGIN
    INSERT INTO record_keys (data, recordset_id)
    SELECT k, r.id FROM new_rows r, record_keys_of(r.kind, r.records) k ON CONFLICT DO NOTHING;
    RETURN NULL;
END $$;

CREATE FUNCTION replace_record_keys() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
BEGIN
    DELETE FROM record_keys
    WHERE data = ANY (ARRAY(SELECT k FROM record_keys_of(OLD.kind, OLD.records) k)) AND recordset_id = OLD.id;
    IF TG_OP = 'UPDATE' THEN
        INSERT INTO record_keys (data, recordset_id)
        SELECT k, NEW.id FROM record_keys_of(NEW.kind, NEW.records) k ON CONFLICT DO NOTHING;
    END IF;
    RETURN NULL;
END $$;

CREATE TRIGGER recordsets_keys_insert AFTER INSERT ON recordsets REFERENCING NEW TABLE AS new_rows
    FOR EACH STATEMENT EXECUTE FUNCTION add_record_keys();

CREATE TRIGGER recordsets_keys_update AFTER UPDATE OF records ON recordsets FOR EACH ROW
    WHEN (CASE NEW.kind WHEN 'SOA' THEN split_part(OLD.records, ' ', 1) <> split_part(NEW.records, ' ', 1)
        ELSE OLD.records <> NEW.records END)
    EXECUTE FUNCTION replace_record_keys();

CREATE TRIGGER recordsets_keys_delete AFTER DELETE ON recordsets FOR EACH ROW EXECUTE FUNCTION replace_record_keys();

-- The ACTIVE zones in the order of updated_at (-1 for NULL). An index on zones would make every change of a recordset
-- add an entry to each of that table's indexes on PostgreSQL, which otherwise updates a PENDING zone in place.
CREATE TABLE zone_updates (
    updated_at BIGINT NOT NULL,
    id         UUID NOT NULL,
    project_id TEXT COLLATE "C",
    PRIMARY KEY (updated_at, id)
);
INSERT INTO zone_updates (updated_at, id, project_id)
    SELECT COALESCE(updated_at, -1), id, project_id FROM zones WHERE deleted = '0' AND status = 'ACTIVE';
CREATE INDEX zone_updates_project ON zone_updates (project_id, updated_at, id);

CREATE FUNCTION track_zone_update() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF OLD.status = 'ACTIVE' THEN
        DELETE FROM zone_updates WHERE updated_at = COALESCE(OLD.updated_at, -1) AND id = OLD.id;
    END IF;
    IF NEW.status = 'ACTIVE' AND NEW.deleted = '0' THEN
        INSERT INTO zone_updates (updated_at, id, project_id) VALUES (COALESCE(NEW.updated_at, -1), NEW.id, NEW.project_id);
    END IF;
    RETURN NULL;
END $$;

CREATE TRIGGER zones_updates_insert AFTER INSERT ON zones FOR EACH ROW WHEN (NEW.status = 'ACTIVE')
    EXECUTE FUNCTION track_zone_update();

CREATE TRIGGER zones_updates_update AFTER UPDATE OF status, updated_at, project_id, deleted ON zones FOR EACH ROW
    WHEN (OLD.status = 'ACTIVE' OR NEW.status = 'ACTIVE') EXECUTE FUNCTION track_zone_update();

CREATE TRIGGER zones_updates_delete AFTER DELETE ON zones FOR EACH ROW EXECUTE FUNCTION track_zone_update();
