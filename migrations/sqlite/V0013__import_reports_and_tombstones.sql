-- The warnings and errors of an import, as JSON.
ALTER TABLE tasks ADD COLUMN report TEXT;

-- The zone file of an import. Parts arrive before their task exists.
CREATE TABLE import_parts (
    task_id    BLOB NOT NULL,
    part       INTEGER NOT NULL,
    created_at INTEGER NOT NULL,
    body       BLOB NOT NULL,
    PRIMARY KEY (task_id, part)
) STRICT;

-- The sort keys of recently deleted rows, so that a list can continue after a deleted marker. Columns are named as in
-- the source table. deleted_at is set by the periodic cleanup, which has the service's clock.
CREATE TABLE tombstones (
    id                BLOB PRIMARY KEY,
    source            TEXT NOT NULL,
    deleted_at        INTEGER,
    created_at        INTEGER NOT NULL,
    updated_at        INTEGER,
    project_id        TEXT,
    target_project_id TEXT,
    zone_id           BLOB,
    name              TEXT,
    name_key          TEXT,
    pattern           TEXT,
    kind              TEXT,
    hostname          TEXT,
    service_name      TEXT,
    status            TEXT,
    serial            INTEGER,
    ttl               INTEGER
) STRICT;
CREATE INDEX tombstones_deleted ON tombstones (deleted_at);
CREATE INDEX tombstones_shares ON tombstones (zone_id) WHERE source = 'shares';

CREATE TRIGGER pools_tombstone AFTER DELETE ON pools BEGIN
    INSERT OR IGNORE INTO tombstones (source, id, created_at, updated_at, name)
    VALUES ('pools', OLD.id, OLD.created_at, OLD.updated_at, OLD.name);
END;

CREATE TRIGGER tlds_tombstone AFTER DELETE ON tlds BEGIN
    INSERT OR IGNORE INTO tombstones (source, id, created_at, updated_at, name)
    VALUES ('tlds', OLD.id, OLD.created_at, OLD.updated_at, OLD.name);
END;

CREATE TRIGGER tsig_keys_tombstone AFTER DELETE ON tsig_keys BEGIN
    INSERT OR IGNORE INTO tombstones (source, id, created_at, updated_at, name)
    VALUES ('tsig_keys', OLD.id, OLD.created_at, OLD.updated_at, OLD.name);
END;

CREATE TRIGGER blacklists_tombstone AFTER DELETE ON blacklists BEGIN
    INSERT OR IGNORE INTO tombstones (source, id, created_at, updated_at, pattern)
    VALUES ('blacklists', OLD.id, OLD.created_at, OLD.updated_at, OLD.pattern);
END;

CREATE TRIGGER service_statuses_tombstone AFTER DELETE ON service_statuses BEGIN
    INSERT OR IGNORE INTO tombstones (source, id, created_at, updated_at, hostname, service_name, status)
    VALUES ('service_statuses', OLD.id, OLD.created_at, OLD.updated_at, OLD.hostname, OLD.service_name, OLD.status);
END;

CREATE TRIGGER tasks_tombstone AFTER DELETE ON tasks BEGIN
    INSERT OR IGNORE INTO tombstones (source, id, created_at, updated_at, project_id, kind)
    VALUES ('tasks', OLD.id, OLD.created_at, OLD.updated_at, OLD.project_id, OLD.kind);
END;

CREATE TRIGGER shares_tombstone AFTER DELETE ON shares BEGIN
    INSERT OR IGNORE INTO tombstones (source, id, created_at, updated_at, project_id, target_project_id, zone_id)
    VALUES ('shares', OLD.id, OLD.created_at, OLD.updated_at, OLD.project_id, OLD.target_project_id, OLD.zone_id);
END;

CREATE TRIGGER zone_transfer_requests_tombstone AFTER DELETE ON zone_transfer_requests BEGIN
    INSERT OR IGNORE INTO tombstones (source, id, created_at, updated_at, project_id, target_project_id)
    VALUES ('zone_transfer_requests', OLD.id, OLD.created_at, OLD.updated_at, OLD.project_id, OLD.target_project_id);
END;

CREATE TRIGGER zone_transfer_accepts_tombstone AFTER DELETE ON zone_transfer_accepts BEGIN
    INSERT OR IGNORE INTO tombstones (source, id, created_at, updated_at, project_id)
    VALUES ('zone_transfer_accepts', OLD.id, OLD.created_at, OLD.updated_at, OLD.project_id);
END;

CREATE TRIGGER zones_tombstone AFTER DELETE ON zones BEGIN
    INSERT OR IGNORE INTO tombstones (source, id, created_at, updated_at, project_id, name_key, serial, ttl, status)
    VALUES ('zones', OLD.id, OLD.created_at, OLD.updated_at, OLD.project_id, OLD.name_key, OLD.serial, OLD.ttl, OLD.status);
END;

-- Purging a deleted zone leaves no tombstones for its recordsets.
CREATE TRIGGER recordsets_tombstone AFTER DELETE ON recordsets
WHEN EXISTS (SELECT 1 FROM zones z WHERE z.id = OLD.zone_id AND z.deleted = '0') BEGIN
    INSERT OR IGNORE INTO tombstones (source, id, created_at, updated_at, project_id, zone_id, name_key, kind, ttl)
    VALUES ('recordsets', OLD.id, OLD.created_at, OLD.updated_at, OLD.project_id, OLD.zone_id, OLD.name_key, OLD.kind, OLD.ttl);
END;
