-- The database that the rows were last seen in. Another identity means that they were restored, and may be older than
-- what the name servers have. It has at most one row.
CREATE TABLE database_identity (
    id          INTEGER PRIMARY KEY CHECK (id = 1),
    identity    TEXT NOT NULL,
    restored_at INTEGER
) STRICT, WITHOUT ROWID;

-- The latest restore or recheck of a pool. round is a random number. Its zones that were created up to newest_zone are
-- not published until their name servers were asked for their serials.
CREATE TABLE pool_checks (
    pool_id     BLOB PRIMARY KEY REFERENCES pools (id) ON DELETE CASCADE,
    round       INTEGER NOT NULL,
    newest_zone INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- round is the last one in which the zone's name servers were asked. The serial that follows base_serial must be above
-- floor_serial. raises counts the serials since raises_since that were published only to get above a name server's.
CREATE TABLE zone_checks (
    zone_id      BLOB PRIMARY KEY REFERENCES zones (id) ON DELETE CASCADE,
    round        INTEGER,
    base_serial  INTEGER NOT NULL,
    floor_serial INTEGER NOT NULL,
    raises       INTEGER NOT NULL,
    raises_since INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
