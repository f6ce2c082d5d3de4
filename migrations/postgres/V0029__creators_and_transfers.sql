-- Who made a token or an update key. The names are only for people to read. token_created_by is the creator of the API
-- token that made a key. All are NULL in rows that an earlier release wrote.
ALTER TABLE api_tokens ADD COLUMN created_by_name TEXT COLLATE "C";
ALTER TABLE update_keys ADD COLUMN created_by TEXT COLLATE "C";
ALTER TABLE update_keys ADD COLUMN created_by_name TEXT COLLATE "C";
ALTER TABLE update_keys ADD COLUMN token_created_by TEXT COLLATE "C";

CREATE INDEX update_keys_project_id ON update_keys (project_id);

-- The shares and extra DNSKEYs that the zone had when it was offered, and when it was accepted, as JSON. NULL in rows
-- that an earlier release wrote.
ALTER TABLE zone_transfer_requests ADD COLUMN inherited TEXT COLLATE "C";
ALTER TABLE zone_transfer_accepts ADD COLUMN inherited TEXT COLLATE "C";
