-- A starting central has found that this database is a copy, whose original answered at the address original.
-- copy_used_at is the time of the database's last use until then. The finding ends with a later use.
ALTER TABLE database_mark ADD COLUMN original TEXT;
ALTER TABLE database_mark ADD COLUMN copy_used_at BIGINT;
