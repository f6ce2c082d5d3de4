-- What has written an A or AAAA recordset; the domain's ownership rule has the values. NULL means the same as
-- 'other', in a row that an earlier release wrote, so only the few rows of aliases and name servers are rewritten.
ALTER TABLE recordsets ADD COLUMN source TEXT COLLATE "C";

-- TYPE240 is ALIAS. Every address at its name comes from it, whatever the description says.
UPDATE recordsets SET source = 'alias', description = 'Addresses of the ALIAS record'
WHERE managed AND kind IN ('A', 'AAAA')
  AND (zone_id, name_key) IN (SELECT zone_id, name_key FROM recordsets WHERE kind = 'TYPE240');

-- A copy of the database must not take these rows for writes of 0.7.0.
UPDATE recordsets SET source = 'other' WHERE source IS NULL AND managed AND description = 'Addresses of the ALIAS record';

UPDATE recordsets SET source = 'name_server'
WHERE managed AND source IS NULL AND kind IN ('A', 'AAAA') AND description = 'Address of a name server of the pool';

-- Release 0.7.0 does not know the column, and names the source in the description. These triggers fill the column for
-- its writes during a rolling upgrade. Later releases never insert NULL, and change the source together with `managed`.
CREATE FUNCTION fill_recordset_source() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
BEGIN
    UPDATE recordsets SET source = CASE
        WHEN NEW.managed AND NEW.description = 'Addresses of the ALIAS record' THEN 'alias'
        WHEN NEW.managed AND NEW.description = 'Address of a name server of the pool' THEN 'name_server'
        ELSE 'other' END
    WHERE id = NEW.id;
    RETURN NULL;
END $$;

CREATE TRIGGER recordsets_source_insert AFTER INSERT ON recordsets FOR EACH ROW
    WHEN (NEW.source IS NULL AND NEW.managed AND NEW.kind IN ('A', 'AAAA')
        AND NEW.description IN ('Addresses of the ALIAS record', 'Address of a name server of the pool'))
    EXECUTE FUNCTION fill_recordset_source();

CREATE TRIGGER recordsets_source_update AFTER UPDATE OF managed ON recordsets FOR EACH ROW
    WHEN (NEW.source IS NOT DISTINCT FROM OLD.source AND NEW.kind IN ('A', 'AAAA') AND NEW.managed <> OLD.managed)
    EXECUTE FUNCTION fill_recordset_source();
