-- A gap that is not noticed records only a pause. It has lost nothing, unless a host has read a mark within it. A gap
-- with a negative mark contains none, and holds one version that a name server had.
ALTER TABLE database_gaps ADD COLUMN is_noticed INTEGER NOT NULL DEFAULT 1;

-- The kept_mark of the gap that has caused this round, if one has.
ALTER TABLE check_rounds ADD COLUMN gap INTEGER;

-- A backup was restored, and no host has had a ledger for it so far.
ALTER TABLE database_mark ADD COLUMN lacks_ledger INTEGER NOT NULL DEFAULT 0;
-- The incarnation of a database that has taken this one's place, as a second server has shown.
ALTER TABLE database_mark ADD COLUMN successor INTEGER NOT NULL DEFAULT 0;

ALTER TABLE recovered_zones ADD COLUMN pool_id BLOB;
ALTER TABLE recovered_zones ADD COLUMN serial INTEGER NOT NULL DEFAULT 0;
CREATE INDEX recovered_zones_name ON recovered_zones (LOWER(name));
-- These entries keep their zone from being published.
CREATE INDEX recovered_zones_holds ON recovered_zones (zone_id)
WHERE outcome IN ('failed', 'unsaved') AND NOT is_dismissed;

-- What a second server keeps for a first server, which has encrypted head and sealed.
CREATE TABLE deposits (
    id   TEXT PRIMARY KEY,
    head TEXT NOT NULL
) STRICT;

CREATE TABLE deposit_entries (
    deposit_id TEXT NOT NULL,
    name       TEXT NOT NULL,
    sealed     TEXT NOT NULL,
    expires_at INTEGER,
    PRIMARY KEY (deposit_id, name)
) STRICT;
CREATE INDEX deposit_entries_expiry ON deposit_entries (deposit_id, expires_at) WHERE expires_at IS NOT NULL;
