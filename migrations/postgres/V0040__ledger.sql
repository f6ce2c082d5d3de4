-- The facts that a restore must not undo, with one row for each subject. A row only names its subject, whose state
-- the hosts read from its own table. body has a zone's owner, or the state of a pending fact: one that was merged from
-- a host's file and is not in force yet. Of two facts about a subject, the greater position wins. revision orders the
-- writes to this table, also those that merge an earlier position.
CREATE TABLE ledger (
    subject    UUID NOT NULL,
    kind       TEXT NOT NULL,
    position   BIGINT NOT NULL,
    revision   BIGINT NOT NULL,
    is_pending BOOLEAN NOT NULL,
    body       TEXT,
    expires_at BIGINT,
    PRIMARY KEY (subject, kind)
);
CREATE INDEX ledger_position ON ledger (position);
CREATE INDEX ledger_revision ON ledger (revision);
CREATE INDEX ledger_pending ON ledger (kind) WHERE is_pending;
CREATE INDEX ledger_expiry ON ledger (expires_at) WHERE expires_at IS NOT NULL;

-- Held until the commit, so that positions become visible in order. A writer's own short lock_timeout must not apply,
-- because a timeout within COMMIT counts as an unknown outcome.
CREATE FUNCTION lock_ledger() RETURNS BOOLEAN LANGUAGE plpgsql SET lock_timeout = '30s' AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(8029462309906120706);
    RETURN TRUE;
END
$$;

-- A pending fact is replaced only by a change that supersedes it, and not by a side effect of a recovery.
CREATE FUNCTION write_fact(of_subject UUID, of_kind TEXT, new_body TEXT, expiry BIGINT, supersedes BOOLEAN)
RETURNS VOID LANGUAGE plpgsql SET lock_timeout = '30s' AS $$
DECLARE
    mark BIGINT;
BEGIN
    PERFORM lock_ledger();
    mark := GREATEST((SELECT MAX(l.position) FROM ledger l), (SELECT MAX(z.feed_at) FROM zones z),
                     (SELECT m.lowest FROM database_mark m), 0);
    INSERT INTO ledger (subject, kind, position, revision, is_pending, body, expires_at)
    VALUES (of_subject, of_kind, mark + 1, GREATEST(mark, (SELECT MAX(l.revision) FROM ledger l)) + 1, FALSE,
            new_body, expiry)
    ON CONFLICT (subject, kind) DO UPDATE SET position = excluded.position, revision = excluded.revision,
        is_pending = FALSE, body = excluded.body, expires_at = excluded.expires_at
    WHERE supersedes OR NOT ledger.is_pending;
END
$$;

CREATE FUNCTION keep_fact() RETURNS TRIGGER LANGUAGE plpgsql AS $$
DECLARE
    source TEXT := TG_TABLE_NAME;
BEGIN
    IF source IN ('api_tokens', 'static_tokens') THEN
        PERFORM write_fact(OLD.id, source, NULL, OLD.expires_at, FALSE);
    ELSIF source IN ('update_keys', 'shares', 'zone_transfer_requests') THEN
        PERFORM write_fact(OLD.id, source, NULL, NULL, FALSE);
    ELSIF source IN ('tsig_keys', 'pools') THEN
        PERFORM write_fact(COALESCE(NEW.id, OLD.id), source, NULL, NULL, TRUE);
    ELSIF source = 'pool_targets' THEN
        PERFORM write_fact(NEW.pool_id, 'pools', NULL, NULL, FALSE);
    ELSIF source = 'pool_definitions' THEN
        PERFORM write_fact(p.id, 'pools', NULL, NULL, FALSE) FROM pools p WHERE NEW.pool IN (p.name, '');
    ELSIF source = 'dnssec_zones' THEN
        PERFORM write_fact(NEW.zone_id, source, NULL, NULL, TG_OP = 'UPDATE');
    ELSIF source = 'dnssec_keys' THEN
        PERFORM write_fact(NEW.zone_id, 'dnssec_zones', NULL, NULL, FALSE);
    ELSIF TG_OP = 'UPDATE' THEN
        PERFORM write_fact(NEW.id, 'zone_owners', NEW.project_id, NULL, TRUE);
    ELSIF EXISTS (SELECT 1 FROM ledger l WHERE l.subject = OLD.id AND l.kind = 'dnssec_zones') THEN
        -- The hosts have 90 days to learn that the keys of a purged zone can leave their files.
        PERFORM write_fact(OLD.id, 'dnssec_zones', NULL, OLD.deleted_at + 7776000000000, TRUE);
    END IF;
    RETURN NULL;
END
$$;

-- Writers lock a zone before its other rows, so the triggers' locks must be taken in that order too.
LOCK TABLE zones IN EXCLUSIVE MODE;

-- These run at the commit, so that the ledger's lock is the last that a transaction takes.
CREATE CONSTRAINT TRIGGER api_tokens_ledger AFTER DELETE ON api_tokens
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION keep_fact();
CREATE CONSTRAINT TRIGGER static_tokens_ledger AFTER DELETE ON static_tokens
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION keep_fact();
CREATE CONSTRAINT TRIGGER update_keys_ledger AFTER DELETE ON update_keys
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION keep_fact();
CREATE CONSTRAINT TRIGGER shares_ledger AFTER DELETE ON shares
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION keep_fact();
CREATE CONSTRAINT TRIGGER zone_transfer_requests_ledger AFTER DELETE ON zone_transfer_requests
    INITIALLY DEFERRED FOR EACH ROW
    WHEN (OLD.status = 'ACTIVE')
    EXECUTE FUNCTION keep_fact();
CREATE CONSTRAINT TRIGGER zone_transfer_requests_ledger_update AFTER UPDATE OF status ON zone_transfer_requests
    INITIALLY DEFERRED FOR EACH ROW
    WHEN (OLD.status = 'ACTIVE' AND NEW.status <> 'ACTIVE')
    EXECUTE FUNCTION keep_fact();
CREATE CONSTRAINT TRIGGER tsig_keys_ledger AFTER INSERT OR UPDATE OR DELETE ON tsig_keys
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION keep_fact();
-- A round of checks raises a pool's version, but does not set updated_at.
CREATE CONSTRAINT TRIGGER pools_ledger AFTER INSERT OR UPDATE OF updated_at OR DELETE ON pools
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION keep_fact();
CREATE CONSTRAINT TRIGGER pool_targets_ledger AFTER UPDATE OF options ON pool_targets
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION keep_fact();
CREATE CONSTRAINT TRIGGER pool_definitions_ledger AFTER INSERT ON pool_definitions
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION keep_fact();
CREATE CONSTRAINT TRIGGER pool_definitions_ledger_update AFTER UPDATE ON pool_definitions
    INITIALLY DEFERRED FOR EACH ROW
    WHEN (NEW.place > OLD.place + 1 OR NEW.modified_at IS DISTINCT FROM OLD.modified_at)
    EXECUTE FUNCTION keep_fact();
CREATE CONSTRAINT TRIGGER dnssec_zones_ledger AFTER INSERT ON dnssec_zones
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION keep_fact();
-- The keys and their step precede the field signed, which each renewal of signatures changes.
CREATE CONSTRAINT TRIGGER dnssec_zones_ledger_update AFTER UPDATE OF state ON dnssec_zones
    INITIALLY DEFERRED FOR EACH ROW
    WHEN (split_part(OLD.state, ',"signed":', 1) <> split_part(NEW.state, ',"signed":', 1))
    EXECUTE FUNCTION keep_fact();
CREATE CONSTRAINT TRIGGER dnssec_keys_ledger AFTER UPDATE OF secret ON dnssec_keys
    INITIALLY DEFERRED FOR EACH ROW
    WHEN (OLD.secret <> NEW.secret)
    EXECUTE FUNCTION keep_fact();
CREATE CONSTRAINT TRIGGER zones_ledger_owner AFTER UPDATE OF project_id ON zones
    INITIALLY DEFERRED FOR EACH ROW
    WHEN (OLD.project_id <> NEW.project_id)
    EXECUTE FUNCTION keep_fact();
-- Not deferred, because a bulk load cannot drop the indexes of a table that has deferred events.
CREATE TRIGGER zones_ledger_purge AFTER DELETE ON zones FOR EACH ROW EXECUTE FUNCTION keep_fact();

CREATE FUNCTION keep_ledger_mark() RETURNS TRIGGER LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO database_mark (id, lowest, goes_back) VALUES (1, OLD.revision, FALSE)
    ON CONFLICT (id) DO UPDATE SET lowest = GREATEST(database_mark.lowest, excluded.lowest);
    RETURN NULL;
END
$$;
CREATE TRIGGER ledger_keep_mark AFTER DELETE ON ledger FOR EACH ROW EXECUTE FUNCTION keep_ledger_mark();

-- The first facts. A dump that is older than this migration gets its own, which must lose against those of the
-- database that it replaces. So each position depends only on numbers that have grown in between: the mark, and a
-- version. The end of a TSIG key counts as its version 1000. Earlier revocations are known for a day, by tombstones.
INSERT INTO ledger (subject, kind, position, revision, is_pending, body)
SELECT f.subject, f.kind, m.mark + f.version, m.mark + f.version, FALSE, f.body
FROM (
    SELECT id AS subject, 'pools' AS kind, version, CAST(NULL AS TEXT) AS body FROM pools
    UNION ALL SELECT id, 'tsig_keys', version, NULL FROM tsig_keys
    UNION ALL SELECT zone_id, 'dnssec_zones', 1, NULL FROM dnssec_zones
    UNION ALL SELECT id, 'zone_owners', 1, project_id FROM zones
        WHERE project_id IS NOT NULL AND id IN (SELECT zone_id FROM zone_transfer_accepts)
    UNION ALL SELECT id, source, 1, NULL FROM tombstones
        WHERE source IN ('api_tokens', 'update_keys', 'shares', 'zone_transfer_requests')
    UNION ALL SELECT id, source, 1000, NULL FROM tombstones
        WHERE source = 'tsig_keys' AND id NOT IN (SELECT id FROM tsig_keys)
) f, (
    SELECT COALESCE(MAX(n), 0) AS mark
    FROM (SELECT MAX(feed_at) AS n FROM zones UNION ALL SELECT lowest FROM database_mark) marks
) m;
