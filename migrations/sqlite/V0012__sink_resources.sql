-- The newest event applied for each resource of a sink handler. A row without records is a tombstone and expires.
CREATE TABLE sink_resources (
    zone_id       BLOB NOT NULL REFERENCES zones (id) ON DELETE CASCADE,
    handler       TEXT NOT NULL,
    resource_type TEXT NOT NULL,
    resource_id   TEXT NOT NULL,
    revision      INTEGER NOT NULL,
    event_at      INTEGER NOT NULL,
    deleted       INTEGER NOT NULL,
    expires_at    INTEGER,
    PRIMARY KEY (zone_id, handler, resource_type, resource_id)
) STRICT, WITHOUT ROWID;
CREATE INDEX sink_resources_expiry ON sink_resources (expires_at) WHERE expires_at IS NOT NULL;
