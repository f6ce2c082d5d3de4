-- TSIG keys for RFC 2136 updates. A key is valid only while project_id owns the zone. names and types are JSON lists, or
-- null for no restriction. updated_at stays null: keep_tombstones reads it.
CREATE TABLE update_keys (
    id         UUID CONSTRAINT update_keys_id PRIMARY KEY,
    zone_id    UUID NOT NULL REFERENCES zones (id) ON DELETE CASCADE,
    project_id TEXT COLLATE "C" NOT NULL,
    name       TEXT COLLATE "C" NOT NULL,
    name_key   TEXT COLLATE "C" NOT NULL,
    algorithm  TEXT COLLATE "C" NOT NULL,
    secret     TEXT COLLATE "C" NOT NULL,
    names      TEXT COLLATE "C" NOT NULL,
    types      TEXT COLLATE "C" NOT NULL,
    created_at BIGINT NOT NULL,
    updated_at BIGINT,
    CONSTRAINT update_keys_zone_id_name_key UNIQUE (zone_id, name_key)
);

CREATE TRIGGER update_keys_tombstone AFTER DELETE ON update_keys REFERENCING OLD TABLE AS deleted_rows
    FOR EACH STATEMENT EXECUTE FUNCTION keep_tombstones('zone_id, name_key');
