-- TSIG keys for RFC 2136 updates. A key is valid only while project_id owns the zone. names and types are JSON lists, or
-- null for no restriction. updated_at stays null, as keys are immutable.
CREATE TABLE update_keys (
    id         BLOB PRIMARY KEY,
    zone_id    BLOB NOT NULL REFERENCES zones (id) ON DELETE CASCADE,
    project_id TEXT NOT NULL,
    name       TEXT NOT NULL,
    name_key   TEXT NOT NULL,
    algorithm  TEXT NOT NULL,
    secret     TEXT NOT NULL,
    names      TEXT NOT NULL,
    types      TEXT NOT NULL,
    created_at INTEGER NOT NULL,
    updated_at INTEGER,
    UNIQUE (zone_id, name_key)
) STRICT;

CREATE TRIGGER update_keys_tombstone AFTER DELETE ON update_keys BEGIN
    INSERT OR IGNORE INTO tombstones (source, id, created_at, zone_id, name_key)
    VALUES ('update_keys', OLD.id, OLD.created_at, OLD.zone_id, OLD.name_key);
END;
