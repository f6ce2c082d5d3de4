-- A pool has at most one catalog zone.
CREATE UNIQUE INDEX zones_catalog ON zones (pool_id) WHERE kind = 'CATALOG' AND deleted = '0';

-- What keeps a zone from its name servers, per name server, pool target or set of masters.
CREATE TABLE zone_problems (
    zone_id UUID NOT NULL REFERENCES zones (id) ON DELETE CASCADE,
    source  TEXT COLLATE "C" NOT NULL,
    summary TEXT COLLATE "C" NOT NULL,
    detail  TEXT COLLATE "C",
    since   BIGINT NOT NULL,
    CONSTRAINT zone_problems_key PRIMARY KEY (zone_id, source)
);
