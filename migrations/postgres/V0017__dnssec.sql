-- One row per zone that is signed or being signed. state is JSON without secrets. due_at is when a producer looks at the
-- zone next, and expires_at when its first signature expires.
CREATE TABLE dnssec_zones (
    zone_id    UUID PRIMARY KEY REFERENCES zones (id) ON DELETE CASCADE,
    shard      BIGINT NOT NULL,
    state      TEXT COLLATE "C" NOT NULL,
    due_at     BIGINT,
    expires_at BIGINT
);
CREATE INDEX dnssec_zones_due ON dnssec_zones (due_at);
CREATE INDEX dnssec_zones_expiry ON dnssec_zones (expires_at);

CREATE TABLE dnssec_keys (
    id      UUID PRIMARY KEY,
    zone_id UUID NOT NULL REFERENCES dnssec_zones (zone_id) ON DELETE CASCADE,
    secret  TEXT COLLATE "C" NOT NULL
);
CREATE INDEX dnssec_keys_zone ON dnssec_keys (zone_id);

-- The published signatures and generated records of each owner name. place sorts in canonical order, and linked marks
-- the members of the NSEC or NSEC3 chain.
CREATE TABLE dnssec_owners (
    zone_id    UUID NOT NULL REFERENCES zones (id) ON DELETE CASCADE,
    place      TEXT COLLATE "C" NOT NULL,
    name       TEXT COLLATE "C" NOT NULL,
    has_data   BOOLEAN NOT NULL,
    linked     BOOLEAN NOT NULL,
    expires_at BIGINT,
    sets       BYTEA NOT NULL,
    PRIMARY KEY (zone_id, place)
);
CREATE INDEX dnssec_owners_chain ON dnssec_owners (zone_id, linked, place);
CREATE INDEX dnssec_owners_expiry ON dnssec_owners (zone_id, expires_at);

-- The changes to dnssec_owners by published generation, for IXFR.
CREATE TABLE dnssec_journal (
    zone_id     UUID NOT NULL REFERENCES zones (id) ON DELETE CASCADE,
    generation  BIGINT NOT NULL,
    name        TEXT COLLATE "C" NOT NULL,
    before_sets BYTEA NOT NULL,
    after_sets  BYTEA NOT NULL,
    PRIMARY KEY (zone_id, generation, name)
);

-- The DNSSEC step that a generation publishes, for the zone's history.
CREATE TABLE dnssec_events (
    zone_id    UUID NOT NULL REFERENCES zones (id) ON DELETE CASCADE,
    generation BIGINT NOT NULL,
    event      TEXT COLLATE "C" NOT NULL,
    PRIMARY KEY (zone_id, generation)
);
