-- What has written an A or AAAA recordset; domain/zone/ownership/source.rs has the values. NULL means the same as
-- 'other', in a row that an earlier release wrote, so only the few rows of aliases and name servers are rewritten.
ALTER TABLE recordsets ADD COLUMN source TEXT;

-- TYPE240 is ALIAS. Every address at its name comes from it, whatever the description says.
UPDATE recordsets SET source = 'alias', description = 'Addresses of the ALIAS record'
WHERE managed AND kind IN ('A', 'AAAA')
  AND (zone_id, name_key) IN (SELECT zone_id, name_key FROM recordsets WHERE kind = 'TYPE240');

-- A copy of the database must not take these rows for writes of 0.7.0.
UPDATE recordsets SET source = 'other' WHERE source IS NULL AND managed AND description = 'Addresses of the ALIAS record';

-- The description of an address that the pool has released lists the records, unless the owner has changed them.
UPDATE recordsets SET source = CASE WHEN managed THEN 'name_server' ELSE 'former_name_server' END
WHERE description IS NOT NULL AND source IS NULL AND +kind IN ('A', 'AAAA') AND CASE
    WHEN managed THEN description = 'Address of a name server of the pool'
    WHEN description GLOB 'A former name server of the pool had *' THEN
        description = 'A former name server of the pool had '
            || (SELECT group_concat(value, ' ') FROM (SELECT DISTINCT value FROM json_each(records) ORDER BY value))
    END;

-- Release 0.7.0 does not know the column, and names the source in the description. These triggers fill the column for
-- its writes during a rolling upgrade. Later releases never insert NULL, and change the source together with `managed`.
CREATE TRIGGER recordsets_source_insert AFTER INSERT ON recordsets
WHEN NEW.source IS NULL AND NEW.managed AND NEW.kind IN ('A', 'AAAA')
    AND NEW.description IN ('Addresses of the ALIAS record', 'Address of a name server of the pool')
BEGIN
    UPDATE recordsets
    SET source = CASE WHEN NEW.description = 'Addresses of the ALIAS record' THEN 'alias' ELSE 'name_server' END
    WHERE id = NEW.id;
END;

CREATE TRIGGER recordsets_source_update AFTER UPDATE OF managed, records, description ON recordsets
WHEN NEW.source IS OLD.source AND NEW.kind IN ('A', 'AAAA')
    AND (NEW.managed <> OLD.managed OR NEW.source = 'former_name_server'
        AND (NEW.records <> OLD.records OR NEW.description IS NOT OLD.description))
BEGIN
    UPDATE recordsets SET source = CASE
        WHEN NEW.managed AND NEW.description = 'Address of a name server of the pool' THEN 'name_server'
        WHEN NEW.source IN ('name_server', 'former_name_server') AND NEW.description = 'A former name server of the pool had '
            || (SELECT group_concat(value, ' ') FROM (SELECT DISTINCT value FROM json_each(NEW.records) ORDER BY value))
            THEN 'former_name_server'
        ELSE 'other' END
    WHERE id = NEW.id;
END;
