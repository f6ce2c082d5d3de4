-- One row per zone that is signed or being signed. state is JSON without secrets. due_at is when a producer looks at the
-- zone next, and expires_at when its first signature expires.
CREATE TABLE dnssec_zones (
    zone_id    BLOB PRIMARY KEY REFERENCES zones (id) ON DELETE CASCADE,
    shard      INTEGER NOT NULL,
    state      TEXT NOT NULL,
    due_at     INTEGER,
    expires_at INTEGER
) STRICT;
CREATE INDEX dnssec_zones_due ON dnssec_zones (due_at);
CREATE INDEX dnssec_zones_expiry ON dnssec_zones (expires_at);

CREATE TABLE dnssec_keys (
    id      BLOB PRIMARY KEY,
    zone_id BLOB NOT NULL REFERENCES dnssec_zones (zone_id) ON DELETE CASCADE,
    secret  TEXT NOT NULL
) STRICT;
CREATE INDEX dnssec_keys_zone ON dnssec_keys (zone_id);

-- The published signatures and generated records of each owner name. place sorts in canonical order, and linked marks
-- the members of the NSEC or NSEC3 chain.
CREATE TABLE dnssec_owners (
    zone_id    BLOB NOT NULL REFERENCES zones (id) ON DELETE CASCADE,
    place      TEXT NOT NULL,
    name       TEXT NOT NULL,
    has_data   INTEGER NOT NULL,
    linked     INTEGER NOT NULL,
    expires_at INTEGER,
    sets       BLOB NOT NULL,
    PRIMARY KEY (zone_id, place)
) STRICT;
CREATE INDEX dnssec_owners_chain ON dnssec_owners (zone_id, linked, place);
CREATE INDEX dnssec_owners_expiry ON dnssec_owners (zone_id, expires_at);

-- The changes to dnssec_owners by published generation, for IXFR.
CREATE TABLE dnssec_journal (
    zone_id     BLOB NOT NULL REFERENCES zones (id) ON DELETE CASCADE,
    generation  INTEGER NOT NULL,
    name        TEXT NOT NULL,
    before_sets BLOB NOT NULL,
    after_sets  BLOB NOT NULL,
    PRIMARY KEY (zone_id, generation, name)
) STRICT;

-- The DNSSEC step that a generation publishes, for the zone's history.
CREATE TABLE dnssec_events (
    zone_id    BLOB NOT NULL REFERENCES zones (id) ON DELETE CASCADE,
    generation INTEGER NOT NULL,
    event      TEXT NOT NULL,
    PRIMARY KEY (zone_id, generation)
) STRICT, WITHOUT ROWID;
