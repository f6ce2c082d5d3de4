-- The columns of Designate 23's tables that a migration reads, with defaults that keep test data short.
CREATE TABLE alembic_version (version_num VARCHAR(32));
INSERT INTO alembic_version VALUES ('f49c4409c8ba');

-- The columns that all tables have.
CREATE TABLE common (
    id CHAR(32) PRIMARY KEY DEFAULT (REPLACE(UUID(), '-', '')), version INT NOT NULL DEFAULT 1,
    created_at DATETIME DEFAULT '2024-02-29 12:00:00', updated_at DATETIME
);

CREATE TABLE pools LIKE common;
ALTER TABLE pools ADD (
    name VARCHAR(50) NOT NULL, description VARCHAR(160), tenant_id VARCHAR(36)
);

CREATE TABLE pool_attributes LIKE common;
ALTER TABLE pool_attributes ADD (
    pool_id CHAR(32), `key` VARCHAR(255), value VARCHAR(255)
);

CREATE TABLE pool_ns_records LIKE common;
ALTER TABLE pool_ns_records ADD (
    pool_id CHAR(32), hostname VARCHAR(255), priority INT
);

CREATE TABLE pool_nameservers LIKE common;
ALTER TABLE pool_nameservers ADD (
    pool_id CHAR(32), host VARCHAR(255), port INT, tsigkey_id CHAR(32)
);

CREATE TABLE pool_also_notifies LIKE common;
ALTER TABLE pool_also_notifies ADD (
    pool_id CHAR(32), host VARCHAR(255), port INT
);

CREATE TABLE pool_targets LIKE common;
ALTER TABLE pool_targets ADD (
    pool_id CHAR(32), type VARCHAR(50), description VARCHAR(160), tsigkey_id CHAR(32)
);

CREATE TABLE pool_target_masters LIKE common;
ALTER TABLE pool_target_masters ADD (
    pool_target_id CHAR(32), host VARCHAR(255), port INT
);

CREATE TABLE pool_target_options LIKE common;
ALTER TABLE pool_target_options ADD (
    pool_target_id CHAR(32), `key` VARCHAR(255), value VARCHAR(255)
);

CREATE TABLE zones LIKE common;
ALTER TABLE zones ADD (
    name VARCHAR(255) NOT NULL, tenant_id VARCHAR(36) DEFAULT 'alpha', description VARCHAR(160),
    pool_id CHAR(32) DEFAULT '794ccc2cd75144feb57f8894c9f5c842', parent_zone_id CHAR(32), deleted CHAR(32) NOT NULL DEFAULT '0',
    type ENUM('PRIMARY', 'SECONDARY', 'CATALOG') NOT NULL DEFAULT 'PRIMARY', transferred_at DATETIME,
    email VARCHAR(255) NOT NULL DEFAULT 'admin@example.org', ttl INT NOT NULL DEFAULT 3600, serial INT NOT NULL DEFAULT 1700000000,
    refresh INT NOT NULL DEFAULT 3500, retry INT NOT NULL DEFAULT 600, expire INT NOT NULL DEFAULT 86400, minimum INT NOT NULL DEFAULT 300,
    status ENUM('ACTIVE', 'PENDING', 'DELETED', 'ERROR') NOT NULL DEFAULT 'ACTIVE',
    action ENUM('CREATE', 'DELETE', 'UPDATE', 'NONE') NOT NULL DEFAULT 'NONE', delayed_notify BOOL, increment_serial BOOL
);

CREATE TABLE zone_attributes LIKE common;
ALTER TABLE zone_attributes ADD (
    zone_id CHAR(32), `key` VARCHAR(50), value VARCHAR(255), KEY (zone_id)
);

CREATE TABLE zone_masters LIKE common;
ALTER TABLE zone_masters ADD (
    zone_id CHAR(32), host VARCHAR(32), port INT, KEY (zone_id)
);

CREATE TABLE recordsets LIKE common;
ALTER TABLE recordsets ADD (
    zone_id CHAR(32), tenant_id VARCHAR(36) DEFAULT 'alpha', name VARCHAR(255) NOT NULL, type VARCHAR(10) NOT NULL, ttl INT,
    description VARCHAR(160), KEY (zone_id), UNIQUE (zone_id, name, type)
);

CREATE TABLE records LIKE common;
ALTER TABLE records ADD (
    recordset_id CHAR(32) NOT NULL, data TEXT NOT NULL, description VARCHAR(160),
    status ENUM('ACTIVE', 'PENDING', 'DELETED', 'ERROR') NOT NULL DEFAULT 'ACTIVE',
    action ENUM('CREATE', 'DELETE', 'UPDATE', 'NONE') NOT NULL DEFAULT 'NONE',
    managed BOOL, managed_plugin_name VARCHAR(50), managed_resource_type VARCHAR(50), managed_resource_id CHAR(32),
    managed_resource_region VARCHAR(100), managed_tenant_id VARCHAR(36), managed_extra VARCHAR(100), KEY (recordset_id)
);

CREATE TABLE shared_zones LIKE common;
ALTER TABLE shared_zones ADD (
    zone_id CHAR(32), project_id VARCHAR(36), target_project_id VARCHAR(36)
);

CREATE TABLE quotas LIKE common;
ALTER TABLE quotas ADD (
    tenant_id VARCHAR(36), resource VARCHAR(32), hard_limit INT
);

CREATE TABLE tsigkeys LIKE common;
ALTER TABLE tsigkeys ADD (
    name VARCHAR(255), algorithm VARCHAR(20), secret VARCHAR(255), scope ENUM('POOL', 'ZONE'), resource_id CHAR(32)
);

CREATE TABLE tlds LIKE common;
ALTER TABLE tlds ADD (
    name VARCHAR(255), description VARCHAR(160)
);

CREATE TABLE blacklists LIKE common;
ALTER TABLE blacklists ADD (
    pattern VARCHAR(255), description VARCHAR(160)
);

CREATE TABLE zone_transfer_requests LIKE common;
ALTER TABLE zone_transfer_requests ADD (
    zone_id CHAR(32), `key` VARCHAR(255), tenant_id VARCHAR(36), target_tenant_id VARCHAR(36), description VARCHAR(255),
    status VARCHAR(10)
);

CREATE TABLE zone_transfer_accepts LIKE common;
ALTER TABLE zone_transfer_accepts ADD (
    zone_id CHAR(32), zone_transfer_request_id CHAR(32), tenant_id VARCHAR(36), status VARCHAR(10)
);

CREATE TABLE zone_tasks LIKE common;
ALTER TABLE zone_tasks ADD (
    task_type VARCHAR(10), tenant_id VARCHAR(36), zone_id CHAR(32), status VARCHAR(10), message VARCHAR(160), location VARCHAR(160)
);

DROP TABLE common;
