-- About when the zone's newest signature was made, to find those made under a clock that was ahead.
ALTER TABLE dnssec_zones ADD COLUMN signed_at INTEGER;
CREATE INDEX dnssec_zones_signed ON dnssec_zones (signed_at);
-- The next step of each zone fills it in, and checks the zone's name servers.
UPDATE dnssec_zones SET due_at = 0;
