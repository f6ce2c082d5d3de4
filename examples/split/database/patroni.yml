# /etc/patroni/config.yml on db1, with owner root:postgres and mode 640. On db2 and db3, change `name`, both `listen` and
# both `connect_address`. No two hosts may have the same name. Replace every CHANGE-ME, the same way on all three.
scope: ordain
name: db1

restapi:
  listen: 192.0.2.31:8008
  connect_address: 192.0.2.31:8008
  cafile: /etc/patroni/ca.pem
  certfile: /etc/patroni/host.pem
  keyfile: /etc/patroni/host.key
  # Requests that change something need a client certificate. Health checks do not.
  verify_client: optional

ctl:
  cacert: /etc/patroni/ca.pem
  certfile: /etc/patroni/host.pem
  keyfile: /etc/patroni/host.key

# Not `etcd3` before Patroni 3.0.3: there, a primary that wakes from a freeze takes the lead back, and all that its
# successor has acknowledged is lost.
etcd:
  hosts: [192.0.2.31:2379, 192.0.2.32:2379, 192.0.2.33:2379]
  protocol: https
  cacert: /etc/patroni/ca.pem
  cert: /etc/patroni/host.pem
  key: /etc/patroni/host.key

# Resets the primary's host if Patroni hangs or dies there. A host without a usable /dev/watchdog is never the primary.
watchdog:
  mode: required

# Read once, when the cluster is created. Afterwards, change what is under `dcs` with `patronictl edit-config`.
bootstrap:
  initdb: [data-checksums, encoding: UTF8, locale: C.UTF-8]
  dcs:
    # A commit waits until a standby has it on disk, and only that standby can be promoted.
    synchronous_mode: true
    # Without a standby, commits wait. Otherwise they would be acknowledged with one copy.
    synchronous_mode_strict: true
    # Without etcd, the primary goes on as long as it reaches both other members.
    failsafe_mode: true
    # Seconds. A silent primary is replaced after ttl, which must be at least loop_wait + 2 × retry_timeout.
    ttl: 20
    loop_wait: 2
    retry_timeout: 6
    # A crashed PostgreSQL is replaced without waiting for its crash recovery.
    primary_start_timeout: 0
    postgresql:
      # A former primary drops the commits that no standby got, and follows the new one.
      use_pg_rewind: true
      # A new primary takes writes once the other standby follows it. That would have to wait for its slot.
      use_slots: false
      parameters:
        synchronous_commit: "on"
        # The default of 5 s delays both the promotion and the other standby.
        wal_retrieve_retry_interval: 500ms
        # For a standby that was down: four hours at most. There is no restore_command, because backup storage that hangs
        # would then block a promotion.
        wal_keep_size: 4GB
        # Above the sum of database.pool_size, which is 20 for each central and mdns.
        max_connections: 200
        archive_mode: "on"
        archive_command: pgbackrest --stanza=ordain archive-push %p
        # The archive is at most about a minute behind.
        archive_timeout: 60s

postgresql:
  listen: 192.0.2.31:5432
  connect_address: 192.0.2.31:5432
  bin_dir: /usr/lib/postgresql/15/bin
  data_dir: /var/lib/postgresql/ordain
  pgpass: /var/lib/postgresql/ordain.pgpass
  use_unix_socket: true
  use_unix_socket_repl: true
  authentication:
    superuser:
      username: postgres
    replication:
      username: replicator
      password: CHANGE-ME
      sslmode: verify-full
      sslrootcert: /etc/patroni/ca.pem
    rewind:
      username: rewinder
      password: CHANGE-ME
      sslmode: verify-full
      sslrootcert: /etc/patroni/ca.pem
  parameters:
    unix_socket_directories: /var/run/postgresql
    ssl: "on"
    ssl_cert_file: /etc/patroni/host.pem
    ssl_key_file: /etc/patroni/host.key
  pg_hba:
    - local all postgres peer
    - local replication replicator scram-sha-256
    # The hosts of central and mdns. The second database is for testing a restored backup.
    - hostssl ordain,ordain_restored ordain 192.0.2.0/24 scram-sha-256
    # The database hosts.
    - hostssl replication replicator 192.0.2.0/24 scram-sha-256
    - hostssl postgres rewinder 192.0.2.0/24 scram-sha-256
