-- A pool has at most one catalog zone.
CREATE UNIQUE INDEX zones_catalog ON zones (pool_id) WHERE kind = 'CATALOG' AND deleted = '0';

-- What keeps a zone from its name servers, per name server, pool target or set of masters.
CREATE TABLE zone_problems (
    zone_id BLOB NOT NULL REFERENCES zones (id) ON DELETE CASCADE,
    source  TEXT NOT NULL,
    summary TEXT NOT NULL,
    detail  TEXT,
    since   INTEGER NOT NULL,
    PRIMARY KEY (zone_id, source)
) STRICT, WITHOUT ROWID;
