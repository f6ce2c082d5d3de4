-- The TSIG key with which a secondary zone signs its requests to its masters. Several zones can have the same one. A zone
-- without a row uses the oldest key that is scoped to it.
CREATE TABLE zone_master_keys (
    zone_id    BLOB PRIMARY KEY REFERENCES zones (id) ON DELETE CASCADE,
    tsigkey_id BLOB NOT NULL REFERENCES tsig_keys (id) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;

CREATE INDEX zone_master_keys_key ON zone_master_keys (tsigkey_id);
