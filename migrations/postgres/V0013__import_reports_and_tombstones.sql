-- The warnings and errors of an import, as JSON.
ALTER TABLE tasks ADD COLUMN report TEXT;

-- The zone file of an import. Parts arrive before their task exists.
CREATE TABLE import_parts (
    task_id    UUID NOT NULL,
    part       BIGINT NOT NULL,
    created_at BIGINT NOT NULL,
    body       BYTEA NOT NULL,
    PRIMARY KEY (task_id, part)
);

-- The sort keys of recently deleted rows, so that a list can continue after a deleted marker. Columns are named as in
-- the source table. deleted_at is set by the periodic cleanup, which has the service's clock.
CREATE TABLE tombstones (
    id                UUID PRIMARY KEY,
    source            TEXT COLLATE "C" NOT NULL,
    deleted_at        BIGINT,
    created_at        BIGINT NOT NULL,
    updated_at        BIGINT,
    project_id        TEXT COLLATE "C",
    target_project_id TEXT COLLATE "C",
    zone_id           UUID,
    name              TEXT COLLATE "C",
    name_key          TEXT COLLATE "C",
    pattern           TEXT COLLATE "C",
    kind              TEXT COLLATE "C",
    hostname          TEXT COLLATE "C",
    service_name      TEXT COLLATE "C",
    status            TEXT COLLATE "C",
    serial            BIGINT,
    ttl               BIGINT
);
CREATE INDEX tombstones_deleted ON tombstones (deleted_at);
CREATE INDEX tombstones_shares ON tombstones (zone_id) WHERE source = 'shares';

-- The argument lists the columns to keep.
CREATE FUNCTION keep_tombstones() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format(
        'INSERT INTO tombstones (source, id, created_at, updated_at, %2$s) '
        'SELECT %1$L, id, created_at, updated_at, %2$s FROM deleted_rows ON CONFLICT DO NOTHING',
        TG_TABLE_NAME, TG_ARGV[0]);
    RETURN NULL;
END $$;

CREATE TRIGGER pools_tombstone AFTER DELETE ON pools REFERENCING OLD TABLE AS deleted_rows
    FOR EACH STATEMENT EXECUTE FUNCTION keep_tombstones('name');

CREATE TRIGGER tlds_tombstone AFTER DELETE ON tlds REFERENCING OLD TABLE AS deleted_rows
    FOR EACH STATEMENT EXECUTE FUNCTION keep_tombstones('name');

CREATE TRIGGER tsig_keys_tombstone AFTER DELETE ON tsig_keys REFERENCING OLD TABLE AS deleted_rows
    FOR EACH STATEMENT EXECUTE FUNCTION keep_tombstones('name');

CREATE TRIGGER blacklists_tombstone AFTER DELETE ON blacklists REFERENCING OLD TABLE AS deleted_rows
    FOR EACH STATEMENT EXECUTE FUNCTION keep_tombstones('pattern');

CREATE TRIGGER service_statuses_tombstone AFTER DELETE ON service_statuses REFERENCING OLD TABLE AS deleted_rows
    FOR EACH STATEMENT EXECUTE FUNCTION keep_tombstones('hostname, service_name, status');

CREATE TRIGGER tasks_tombstone AFTER DELETE ON tasks REFERENCING OLD TABLE AS deleted_rows
    FOR EACH STATEMENT EXECUTE FUNCTION keep_tombstones('project_id, kind');

CREATE TRIGGER shares_tombstone AFTER DELETE ON shares REFERENCING OLD TABLE AS deleted_rows
    FOR EACH STATEMENT EXECUTE FUNCTION keep_tombstones('project_id, target_project_id, zone_id');

CREATE TRIGGER zone_transfer_requests_tombstone AFTER DELETE ON zone_transfer_requests REFERENCING OLD TABLE AS deleted_rows
    FOR EACH STATEMENT EXECUTE FUNCTION keep_tombstones('project_id, target_project_id');

CREATE TRIGGER zone_transfer_accepts_tombstone AFTER DELETE ON zone_transfer_accepts REFERENCING OLD TABLE AS deleted_rows
    FOR EACH STATEMENT EXECUTE FUNCTION keep_tombstones('project_id');

CREATE TRIGGER zones_tombstone AFTER DELETE ON zones REFERENCING OLD TABLE AS deleted_rows
    FOR EACH STATEMENT EXECUTE FUNCTION keep_tombstones('project_id, name_key, serial, ttl, status');

-- Purging a deleted zone leaves no tombstones for its recordsets.
CREATE FUNCTION keep_recordset_tombstones() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO tombstones (source, id, created_at, updated_at, project_id, zone_id, name_key, kind, ttl)
    SELECT 'recordsets', id, created_at, updated_at, project_id, zone_id, name_key, kind, ttl FROM deleted_rows r
    WHERE (SELECT z.deleted FROM zones z WHERE z.id = r.zone_id) = '0' ON CONFLICT DO NOTHING;
    RETURN NULL;
END $$;

CREATE TRIGGER recordsets_tombstone AFTER DELETE ON recordsets REFERENCING OLD TABLE AS deleted_rows
    FOR EACH STATEMENT EXECUTE FUNCTION keep_recordset_tombstones();
