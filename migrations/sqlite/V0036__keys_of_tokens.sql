-- The token that made a key, whose revocation ends it; store/repo/admin/token_keys.rs has the values. The columns are NULL
-- in rows that an earlier release wrote.
ALTER TABLE update_keys ADD COLUMN made_with TEXT;
ALTER TABLE tsig_keys ADD COLUMN made_with TEXT;
ALTER TABLE tsig_keys ADD COLUMN created_by TEXT;

CREATE INDEX update_keys_made_with ON update_keys (made_with, created_by);
