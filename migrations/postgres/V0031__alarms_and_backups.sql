-- Failures that periodic checks have seen. subject is the id of a pool's name server, or 'backup'. An alarm is raised
-- once its failure has lasted for some time, and counts until expires_at, which every failed check moves on.
CREATE TABLE alarms (
    subject    TEXT COLLATE "C" PRIMARY KEY,
    reason     TEXT COLLATE "C" NOT NULL,
    since      BIGINT NOT NULL,
    expires_at BIGINT NOT NULL,
    is_raised  BOOLEAN NOT NULL
);

-- The last backup, and when a central first expected backups. It has at most one row.
CREATE TABLE backups (
    id             BIGINT PRIMARY KEY CHECK (id = 1),
    made_at        BIGINT,
    place          TEXT COLLATE "C",
    expected_since BIGINT
);
