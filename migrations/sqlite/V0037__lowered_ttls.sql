-- The TTLs that a zone no longer has, and that caches may still use. ttl is the greatest one that the changes up to
-- generation have taken away. It becomes 0 once all name servers have those changes, and cached_until is then the
-- time at which the last such answer expires.
CREATE TABLE lowered_ttls (
    zone_id      BLOB PRIMARY KEY REFERENCES zones (id) ON DELETE CASCADE,
    ttl          INTEGER NOT NULL,
    generation   INTEGER NOT NULL,
    cached_until INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The journal has the recordsets' TTLs that earlier releases have lowered. No cache keeps an answer beyond a week.
INSERT INTO lowered_ttls (zone_id, ttl, generation, cached_until)
SELECT j.zone_id, 0, 0, MAX(j.at + 1000000 * CASE WHEN j.before_ttl < 604800 THEN j.before_ttl ELSE 604800 END)
FROM zone_journal j JOIN zones z ON z.id = j.zone_id
WHERE j.before_ttl > z.ttl AND j.before_ttl > COALESCE(j.after_ttl, 0)
GROUP BY j.zone_id;
