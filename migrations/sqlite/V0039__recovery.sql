-- The database's mark is its greatest position in the change feed or in the ledger. lowest keeps it from falling when
-- a zone is purged, and lifts it above the marks that a restore has lost. goes_back announces a restore on purpose.
-- accepted_at is when a person has told the hosts to use this server although it is a former primary.
CREATE TABLE database_mark (
    id          INTEGER PRIMARY KEY CHECK (id = 1),
    lowest      INTEGER NOT NULL,
    goes_back   INTEGER NOT NULL,
    accepted_at INTEGER
) STRICT;

-- The database has lost whatever had a mark between kept_mark and next_mark. One edit recovers it.
CREATE TABLE database_gaps (
    kept_mark     INTEGER PRIMARY KEY,
    next_mark     INTEGER NOT NULL,
    noticed_at    INTEGER NOT NULL,
    is_deliberate INTEGER NOT NULL,
    is_recovered  INTEGER NOT NULL,
    edit_id       TEXT NOT NULL
) STRICT;

-- What the recovery of a gap has done with a zone. generation is that of the host's copy. saved has, as JSON, a
-- version that was not applied. The zone itself may be missing.
CREATE TABLE recovered_zones (
    kept_mark    INTEGER NOT NULL,
    zone_id      BLOB NOT NULL,
    name         TEXT NOT NULL,
    generation   INTEGER NOT NULL,
    host         TEXT NOT NULL,
    outcome      TEXT NOT NULL,
    reason       TEXT,
    saved        TEXT,
    is_dismissed INTEGER NOT NULL,
    PRIMARY KEY (kept_mark, zone_id)
) STRICT;

CREATE TRIGGER zones_keep_mark AFTER DELETE ON zones BEGIN
    INSERT INTO database_mark (id, lowest, goes_back) VALUES (1, OLD.feed_at, FALSE)
    ON CONFLICT (id) DO UPDATE SET lowest = MAX(lowest, excluded.lowest);
END;
