-- The database's mark is its greatest position in the change feed or in the ledger. lowest keeps it from falling when
-- a zone is purged, and lifts it above the marks that a restore has lost. goes_back announces a restore on purpose.
-- accepted_at is when a person has told the hosts to use this server although it is a former primary.
CREATE TABLE database_mark (
    id          BIGINT PRIMARY KEY CHECK (id = 1),
    lowest      BIGINT NOT NULL,
    goes_back   BOOLEAN NOT NULL,
    accepted_at BIGINT
);

-- The database has lost whatever had a mark between kept_mark and next_mark. One edit recovers it.
CREATE TABLE database_gaps (
    kept_mark     BIGINT PRIMARY KEY,
    next_mark     BIGINT NOT NULL,
    noticed_at    BIGINT NOT NULL,
    is_deliberate BOOLEAN NOT NULL,
    is_recovered  BOOLEAN NOT NULL,
    edit_id       TEXT NOT NULL
);

-- What the recovery of a gap has done with a zone. generation is that of the host's copy. saved has, as JSON, a
-- version that was not applied. The zone itself may be missing.
CREATE TABLE recovered_zones (
    kept_mark    BIGINT NOT NULL,
    zone_id      UUID NOT NULL,
    name         TEXT NOT NULL,
    generation   BIGINT NOT NULL,
    host         TEXT NOT NULL,
    outcome      TEXT NOT NULL,
    reason       TEXT,
    saved        TEXT,
    is_dismissed BOOLEAN NOT NULL,
    PRIMARY KEY (kept_mark, zone_id)
);

CREATE FUNCTION keep_database_mark() RETURNS TRIGGER LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO database_mark (id, lowest, goes_back) VALUES (1, OLD.feed_at, FALSE)
    ON CONFLICT (id) DO UPDATE SET lowest = GREATEST(database_mark.lowest, excluded.lowest);
    RETURN NULL;
END
$$;
CREATE TRIGGER zones_keep_mark AFTER DELETE ON zones FOR EACH ROW EXECUTE FUNCTION keep_database_mark();
