-- The facts that a restore must not undo, with one row for each subject. A row only names its subject, whose state
-- the hosts read from its own table. body has a zone's owner, or the state of a pending fact: one that was merged from
-- a host's file and is not in force yet. Of two facts about a subject, the greater position wins. revision orders the
-- writes to this table, also those that merge an earlier position.
CREATE TABLE ledger (
    subject    BLOB NOT NULL,
    kind       TEXT NOT NULL,
    position   INTEGER NOT NULL,
    revision   INTEGER NOT NULL,
    is_pending INTEGER NOT NULL,
    body       TEXT,
    expires_at INTEGER,
    PRIMARY KEY (subject, kind)
) STRICT;
CREATE INDEX ledger_position ON ledger (position);
CREATE INDEX ledger_revision ON ledger (revision);
CREATE INDEX ledger_pending ON ledger (kind) WHERE is_pending;
CREATE INDEX ledger_expiry ON ledger (expires_at) WHERE expires_at IS NOT NULL;

-- An insert into this view stands for a procedure, which SQLite lacks. A pending fact is replaced only by a change that
-- supersedes it, and not by a side effect of a recovery.
CREATE VIEW write_fact (subject, kind, body, expires_at, supersedes) AS SELECT NULL, NULL, NULL, NULL, NULL WHERE FALSE;
CREATE TRIGGER write_fact_insert INSTEAD OF INSERT ON write_fact BEGIN
    INSERT INTO ledger (subject, kind, position, revision, is_pending, body, expires_at)
    SELECT NEW.subject, NEW.kind, mark + 1, MAX(mark, COALESCE((SELECT MAX(revision) FROM ledger), 0)) + 1, FALSE,
        NEW.body, NEW.expires_at
    FROM (
        SELECT MAX(COALESCE((SELECT MAX(position) FROM ledger), 0), COALESCE((SELECT MAX(feed_at) FROM zones), 0),
                   COALESCE((SELECT lowest FROM database_mark), 0)) AS mark
    ) WHERE TRUE
    ON CONFLICT (subject, kind) DO UPDATE SET position = excluded.position, revision = excluded.revision,
        is_pending = FALSE, body = excluded.body, expires_at = excluded.expires_at
    WHERE NEW.supersedes OR NOT is_pending;
END;

CREATE TRIGGER api_tokens_ledger AFTER DELETE ON api_tokens BEGIN
    INSERT INTO write_fact VALUES (OLD.id, 'api_tokens', NULL, OLD.expires_at, FALSE);
END;
CREATE TRIGGER static_tokens_ledger AFTER DELETE ON static_tokens BEGIN
    INSERT INTO write_fact VALUES (OLD.id, 'static_tokens', NULL, OLD.expires_at, FALSE);
END;
CREATE TRIGGER update_keys_ledger AFTER DELETE ON update_keys BEGIN
    INSERT INTO write_fact VALUES (OLD.id, 'update_keys', NULL, NULL, FALSE);
END;
CREATE TRIGGER shares_ledger AFTER DELETE ON shares BEGIN
    INSERT INTO write_fact VALUES (OLD.id, 'shares', NULL, NULL, FALSE);
END;
CREATE TRIGGER zone_transfer_requests_ledger AFTER DELETE ON zone_transfer_requests
WHEN OLD.status = 'ACTIVE' BEGIN
    INSERT INTO write_fact VALUES (OLD.id, 'zone_transfer_requests', NULL, NULL, FALSE);
END;
CREATE TRIGGER zone_transfer_requests_ledger_update AFTER UPDATE OF status ON zone_transfer_requests
WHEN OLD.status = 'ACTIVE' AND NEW.status <> 'ACTIVE' BEGIN
    INSERT INTO write_fact VALUES (OLD.id, 'zone_transfer_requests', NULL, NULL, FALSE);
END;
CREATE TRIGGER tsig_keys_ledger_insert AFTER INSERT ON tsig_keys BEGIN
    INSERT INTO write_fact VALUES (NEW.id, 'tsig_keys', NULL, NULL, TRUE);
END;
CREATE TRIGGER tsig_keys_ledger_update AFTER UPDATE ON tsig_keys BEGIN
    INSERT INTO write_fact VALUES (NEW.id, 'tsig_keys', NULL, NULL, TRUE);
END;
CREATE TRIGGER tsig_keys_ledger_delete AFTER DELETE ON tsig_keys BEGIN
    INSERT INTO write_fact VALUES (OLD.id, 'tsig_keys', NULL, NULL, TRUE);
END;
CREATE TRIGGER pools_ledger_insert AFTER INSERT ON pools BEGIN
    INSERT INTO write_fact VALUES (NEW.id, 'pools', NULL, NULL, TRUE);
END;
-- A round of checks raises a pool's version, but does not set updated_at.
CREATE TRIGGER pools_ledger_update AFTER UPDATE OF updated_at ON pools BEGIN
    INSERT INTO write_fact VALUES (NEW.id, 'pools', NULL, NULL, TRUE);
END;
CREATE TRIGGER pools_ledger_delete AFTER DELETE ON pools BEGIN
    INSERT INTO write_fact VALUES (OLD.id, 'pools', NULL, NULL, TRUE);
END;
CREATE TRIGGER pool_targets_ledger AFTER UPDATE OF options ON pool_targets BEGIN
    INSERT INTO write_fact VALUES (NEW.pool_id, 'pools', NULL, NULL, FALSE);
END;
CREATE TRIGGER pool_definitions_ledger AFTER INSERT ON pool_definitions BEGIN
    INSERT INTO write_fact SELECT id, 'pools', NULL, NULL, FALSE FROM pools WHERE NEW.pool IN (name, '');
END;
CREATE TRIGGER pool_definitions_ledger_update AFTER UPDATE ON pool_definitions
WHEN NEW.place > OLD.place + 1 OR NEW.modified_at IS NOT OLD.modified_at BEGIN
    INSERT INTO write_fact SELECT id, 'pools', NULL, NULL, FALSE FROM pools WHERE NEW.pool IN (name, '');
END;
CREATE TRIGGER dnssec_zones_ledger AFTER INSERT ON dnssec_zones BEGIN
    INSERT INTO write_fact VALUES (NEW.zone_id, 'dnssec_zones', NULL, NULL, FALSE);
END;
-- The keys and their step precede the field signed, which each renewal of signatures changes.
CREATE TRIGGER dnssec_zones_ledger_update AFTER UPDATE OF state ON dnssec_zones
WHEN substr(OLD.state, 1, instr(OLD.state, ',"signed":')) <> substr(NEW.state, 1, instr(NEW.state, ',"signed":')) BEGIN
    INSERT INTO write_fact VALUES (NEW.zone_id, 'dnssec_zones', NULL, NULL, TRUE);
END;
CREATE TRIGGER dnssec_keys_ledger AFTER UPDATE OF secret ON dnssec_keys
WHEN OLD.secret <> NEW.secret BEGIN
    INSERT INTO write_fact VALUES (NEW.zone_id, 'dnssec_zones', NULL, NULL, FALSE);
END;
CREATE TRIGGER zones_ledger_owner AFTER UPDATE OF project_id ON zones
WHEN OLD.project_id <> NEW.project_id BEGIN
    INSERT INTO write_fact VALUES (NEW.id, 'zone_owners', NEW.project_id, NULL, TRUE);
END;
-- The hosts have 90 days to learn that the keys of a purged zone can leave their files. This precedes the
-- deletion, so that the zone's place in the change feed still counts for the position.
CREATE TRIGGER zones_ledger_purge BEFORE DELETE ON zones
WHEN EXISTS (SELECT 1 FROM ledger WHERE subject = OLD.id AND kind = 'dnssec_zones') BEGIN
    INSERT INTO write_fact VALUES (OLD.id, 'dnssec_zones', NULL, OLD.deleted_at + 7776000000000, TRUE);
END;

CREATE TRIGGER ledger_keep_mark AFTER DELETE ON ledger BEGIN
    INSERT INTO database_mark (id, lowest, goes_back) VALUES (1, OLD.revision, FALSE)
    ON CONFLICT (id) DO UPDATE SET lowest = MAX(lowest, excluded.lowest);
END;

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
