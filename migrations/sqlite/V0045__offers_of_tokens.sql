-- The token that made an offer of ownership, whose revocation withdraws it. The values are those of update_keys.made_with.
ALTER TABLE zone_transfer_requests ADD COLUMN made_with TEXT;
