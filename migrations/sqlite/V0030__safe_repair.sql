-- What the targets of a pool with this driver transferred from earlier: a master, an NSD pattern or an Infoblox group.
-- A zone that a server still has with one of them is Ordain's own.
CREATE TABLE former_sources (
    pool_id BLOB NOT NULL REFERENCES pools (id) ON DELETE CASCADE,
    driver  TEXT NOT NULL,
    source  TEXT NOT NULL,
    PRIMARY KEY (pool_id, driver, source)
) STRICT, WITHOUT ROWID;

-- When the zones were migrated from Designate. NULL if they were not, or by an earlier release.
ALTER TABLE deployment ADD COLUMN migrated_at INTEGER;

-- The rounds of pool_checks. skipped is the sum of the serials that this round and all before it skip, so a zone skips
-- the difference between its pool's round and the last one in which its name servers were asked.
CREATE TABLE check_rounds (
    round   INTEGER PRIMARY KEY,
    skipped INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- A zone whose copy on a name server has DNSSEC keys that the database lacks. It is not published unless its owner has
-- confirmed that. served describes the server's version, as JSON.
CREATE TABLE key_holds (
    zone_id      BLOB PRIMARY KEY REFERENCES zones (id) ON DELETE CASCADE,
    served       TEXT NOT NULL,
    is_confirmed INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
