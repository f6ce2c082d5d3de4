-- The newest event applied for each resource of a sink handler. A row without records is a tombstone and expires.
CREATE TABLE sink_resources (
    zone_id       UUID NOT NULL REFERENCES zones (id) ON DELETE CASCADE,
    handler       TEXT COLLATE "C" NOT NULL,
    resource_type TEXT COLLATE "C" NOT NULL,
    resource_id   TEXT COLLATE "C" NOT NULL,
    revision      BIGINT NOT NULL,
    event_at      BIGINT NOT NULL,
    deleted       BOOLEAN NOT NULL,
    expires_at    BIGINT,
    CONSTRAINT sink_resources_key PRIMARY KEY (zone_id, handler, resource_type, resource_id)
);
CREATE INDEX sink_resources_expiry ON sink_resources (expires_at) WHERE expires_at IS NOT NULL;
