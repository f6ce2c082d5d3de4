-- What a change did that DNS does not show, as JSON: a description, a recordset without records or the zone's TTL.
-- NULL if it did none of that, and in the entries of earlier releases.
ALTER TABLE zone_journal ADD COLUMN unserved TEXT;
