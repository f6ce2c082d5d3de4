-- A small installation with the traps of Designate's rows. The test sets @mdns and @closed to ports of 127.0.0.1.
SET @pool = '794ccc2cd75144feb57f8894c9f5c842', @target = RPAD('70', 32, '0'), @request = RPAD('71', 32, '0'),
    @plain = RPAD('a1', 32, '0'), @child = RPAD('a2', 32, '0'), @gone = RPAD('a3', 32, '0'), @dkim = RPAD('a4', 32, '0'),
    @secondary = RPAD('a5', 32, '0'), @leaving = RPAD('a6', 32, '0'), @reverse = RPAD('a7', 32, '0');

INSERT INTO pools (id, name, version, created_at) VALUES (@pool, 'default', 4, NULL);
INSERT INTO pool_attributes (pool_id, `key`, value) VALUES (@pool, 'tier', 'gold');
INSERT INTO pool_ns_records (pool_id, hostname, priority) VALUES (@pool, 'ns1.ordain.test.', 1);
INSERT INTO pool_nameservers (pool_id, host, port) VALUES (@pool, '127.0.0.1', @mdns);
INSERT INTO pool_targets (id, pool_id, type) VALUES (@target, @pool, 'fake');
INSERT INTO pool_target_masters (pool_target_id, host, port) VALUES (@target, '127.0.0.1', @mdns);
INSERT INTO pool_target_options (pool_target_id, `key`, value)
    VALUES (@target, 'host', '127.0.0.1'), (@target, 'port', @mdns), (@target, 'api_token', 'hunter2');

INSERT INTO zones (id, name, version, updated_at, description) VALUES (@plain, 'Example.org.', 7, '2025-01-02 03:04:05', 'Grüße');
INSERT INTO zones (id, name, parent_zone_id, delayed_notify) VALUES (@child, 'a.gone.example.org.', @gone, 1);
-- Compared with the number 0, this `deleted` would be equal.
INSERT INTO zones (id, name, deleted, status) VALUES (@gone, 'gone.example.org.', @gone, 'DELETED');
INSERT INTO zones (id, name) VALUES (@dkim, 'dkim.example.'), (@reverse, '2.0.192.in-addr.arpa.');
INSERT INTO zones (id, name, type, serial, transferred_at) VALUES (@secondary, 'secondary.example.', 'SECONDARY', 42, '2020-01-01');
INSERT INTO zones (id, name, status, action) VALUES (@leaving, 'leaving.example.', 'PENDING', 'DELETE');
INSERT INTO zone_attributes (zone_id, `key`, value) VALUES (@plain, 'tier', 'gold');
INSERT INTO zone_masters (zone_id, host, port) VALUES (@plain, '127.0.0.1', @mdns), (@secondary, '127.0.0.1', @closed);

INSERT INTO recordsets (id, zone_id, name, type) SELECT MD5(CONCAT(id, 'SOA')), id, name, 'SOA' FROM zones;
INSERT INTO recordsets (id, zone_id, name, type) SELECT MD5(CONCAT(id, 'NS')), id, name, 'NS' FROM zones;
INSERT INTO records (recordset_id, data, managed)
    SELECT MD5(CONCAT(id, 'SOA')), CONCAT('ns1.ordain.test. admin.example.org. ', serial, ' 3500 600 86400 300'), 1 FROM zones;
INSERT INTO records (recordset_id, data, managed) SELECT MD5(CONCAT(id, 'NS')), 'ns1.ordain.test.', 1 FROM zones;

INSERT INTO recordsets (id, zone_id, name, type, ttl, tenant_id, version) VALUES
    (RPAD('b1', 32, '0'), @plain, 'www.example.org.', 'A', NULL, 'alpha', 3),
    (RPAD('b2', 32, '0'), @plain, 'guest.example.org.', 'TXT', 0, 'beta', 1),
    (RPAD('b3', 32, '0'), @plain, 'empty.example.org.', 'A', NULL, NULL, 1),
    (RPAD('b4', 32, '0'), @plain, 'vm.example.org.', 'A', NULL, 'alpha', 1),
    (RPAD('b5', 32, '0'), @gone, 'www.gone.example.org.', 'A', NULL, 'alpha', 1),
    (RPAD('b6', 32, '0'), @dkim, 'key.dkim.example.', 'TXT', NULL, 'alpha', 1),
    (RPAD('b7', 32, '0'), @dkim, 'six.dkim.example.', 'AAAA', NULL, 'alpha', 1),
    (RPAD('b8', 32, '0'), @reverse, '9.2.0.192.in-addr.arpa.', 'PTR', NULL, 'alpha', 1),
    (RPAD('b9', 32, '0'), @secondary, 'www.secondary.example.', 'A', 60, 'alpha', 1);
INSERT INTO records (recordset_id, data, created_at) VALUES
    (RPAD('b1', 32, '0'), '192.0.2.2', '2024-03-01'), (RPAD('b1', 32, '0'), '192.0.2.1', '2024-03-02'),
    (RPAD('b2', 32, '0'), '"a;b" "c"', NULL), (RPAD('b5', 32, '0'), '192.0.2.5', NULL),
    (RPAD('b6', 32, '0'), 'v=DKIM1;k=rsa', NULL), (RPAD('b9', 32, '0'), '192.0.2.6', NULL),
    (RPAD('b7', 32, '0'), '2001:db8::1', '2024-03-01'), (RPAD('b7', 32, '0'), '2001:DB8:0::1', '2024-03-02');
INSERT INTO records (recordset_id, data, action, status) VALUES (RPAD('b1', 32, '0'), '192.0.2.3', 'DELETE', 'DELETED');
INSERT INTO records (recordset_id, data, managed, managed_plugin_name, managed_resource_type, managed_resource_id)
    VALUES (RPAD('b4', 32, '0'), '192.0.2.4', 1, 'nova_fixed', 'instance', RPAD('c1', 32, '0'));
INSERT INTO records (recordset_id, data, description, managed, managed_resource_type, managed_resource_id, managed_resource_region,
        managed_tenant_id, managed_extra)
    VALUES (RPAD('b8', 32, '0'), 'mail.example.org.', 'mail', 1, 'ptr:floatingip', RPAD('c2', 32, '0'), 'R1', 'beta', '192.0.2.9');

INSERT INTO shared_zones (id, zone_id, project_id, target_project_id) VALUES
    (RPAD('d1', 32, '0'), @plain, 'alpha', 'beta'), (RPAD('d2', 32, '0'), @plain, 'gamma', 'beta'),
    (RPAD('d3', 32, '0'), @gone, 'alpha', 'beta');
INSERT INTO quotas (tenant_id, resource, hard_limit) VALUES ('alpha', 'zones', 77), ('alpha', 'domains', 1);
INSERT INTO tsigkeys (id, name, algorithm, secret, scope, resource_id, updated_at)
    VALUES (RPAD('e1', 32, '0'), 'orphan', 'hmac-sha256', 'aHVudGVyMg==', 'ZONE', @gone, '2025-01-02 03:04:05');
INSERT INTO tlds (id, name) VALUES (RPAD('e2', 32, '0'), 'org');
INSERT INTO blacklists (id, pattern) VALUES (RPAD('e3', 32, '0'), '^(?!ok)bad');
INSERT INTO zone_transfer_requests (id, zone_id, `key`, tenant_id, status) VALUES
    (@request, @plain, 'OLDKEY00', 'gamma', 'COMPLETE'), (RPAD('72', 32, '0'), @dkim, 'NEWKEY00', 'alpha', 'ACTIVE'),
    (RPAD('73', 32, '0'), @gone, 'GONEKEY0', 'alpha', 'ACTIVE');
INSERT INTO zone_transfer_accepts (id, zone_id, zone_transfer_request_id, tenant_id, status)
    VALUES (RPAD('74', 32, '0'), @plain, @request, 'alpha', 'COMPLETE');
INSERT INTO zone_tasks (id, task_type, tenant_id, zone_id, status, location) VALUES
    (RPAD('f1', 32, '0'), 'IMPORT', 'alpha', NULL, 'PENDING', NULL),
    (RPAD('f2', 32, '0'), 'EXPORT', 'alpha', @plain, 'COMPLETE', 'designate://v2/zones/tasks/exports/f2000000-0000-0000-0000-000000000000/export');
