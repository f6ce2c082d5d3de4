-- Whether the recordset was managed before the change or, if the change created it, after.
-- NULL for SOA records, transferred data and entries that an earlier release wrote.
ALTER TABLE zone_journal ADD COLUMN managed BOOLEAN;
