-- Failures that periodic checks have seen. subject is the id of a pool's name server, or 'backup'. An alarm is raised
-- once its failure has lasted for some time, and counts until expires_at, which every failed check moves on.
CREATE TABLE alarms (
    subject    TEXT PRIMARY KEY,
    reason     TEXT NOT NULL,
    since      INTEGER NOT NULL,
    expires_at INTEGER NOT NULL,
    is_raised  INTEGER NOT NULL
) STRICT;

-- The last backup, and when a central first expected backups. It has at most one row.
CREATE TABLE backups (
    id             INTEGER PRIMARY KEY CHECK (id = 1),
    made_at        INTEGER,
    place          TEXT,
    expected_since INTEGER
) STRICT;
