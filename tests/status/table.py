"""The failures and the harmless operations. rows.py explains the columns. Each row also runs alone."""

import on_cluster as cluster
import on_pair as pair
from rows import Broken, Harmless, Row
from sites import Cluster, Pair

CRITICAL, WARNING = "CRITICAL", "WARNING"
NS2 = r"198\.51\.100\.53"
BIND2 = r"127\.0\.0\.1:2000[89]"
PRODUCER3 = r"producer3|127\.0\.0\.1:20016"
CONTROL = {"doctor": "control channel"}

# fmt: off
TABLE: list[Row] = [
    Broken("process-killed", Pair, pair.killed, "service", CRITICAL, r"Ordain is not running|127\.0\.0\.1:9001",
           absent=dict.fromkeys(("api", "metric", "log"), "the only process is dead")),
    Broken("second-server-dead", Pair, pair.second_dead, "name server", CRITICAL, NS2, instead=CONTROL),
    Broken("second-server-removed", Pair, pair.second_removed, "name server", CRITICAL, NS2, instead=CONTROL),
    Broken("reload-failed", Pair, pair.reload_failed, "files", WARNING, "nameserver"),
    Broken("second-server-stale", Pair, pair.second_stale, "propagation", WARNING, NS2, instead={"doctor": "transfers"}),
    Broken("second-server-token", Pair, pair.second_token, "propagation", WARNING, NS2, r"401|token(?!\.example)", instead=CONTROL),
    Broken("second-server-certificate", Pair, pair.second_certificate, "propagation", WARNING, NS2,
           r"certificate(?!\.example)", instead=CONTROL),
    Broken("server-not-joined", Pair, pair.not_joined, "NS names", WARNING, "ns3", "has not joined"),
    Broken("master-dead", Pair, pair.master_dead, "secondary zones", WARNING, r"secondary\.example", "5300"),
    Broken("master-went-back", Pair, pair.master_went_back, "secondary zones", WARNING, r"secondary\.example", "serial"),
    Broken("api-certificate", Pair, pair.api_certificate, "certificates", WARNING, "api.tls_cert_file", "about to expire"),
    Broken("dns-certificate", Pair, pair.dns_certificate, "certificates", WARNING, "mdns.tls.cert_file", "expired"),
    Broken("masters-authority", Pair, pair.masters_authority, "certificates", WARNING, "xfr.tls_ca_file", "expired"),
    Broken("secrets-key", Pair, pair.secrets_key, "waiting", CRITICAL, "secret", instead={"doctor": "secrets"}),
    Broken("disk-nearly-full", Pair, pair.disk_nearly_full, "disk", WARNING, "/var/lib/ordain"),
    Broken("disk-full", Pair, pair.disk_full, "database", CRITICAL, "database|disk", "full", also=("disk",)),
    Broken("copy-beside-original", Pair, pair.copy_beside_original, "waiting", CRITICAL, "copy"),
    Broken("backup-overdue", Pair, pair.backup_overdue, "backup", WARNING, "max_age"),
    Harmless("pool-reload", Pair, pair.reload_pool),
    Harmless("new-host-name", Pair, pair.new_host_name),
    Harmless("forced-transfer-from-master", Pair, pair.transfer_from_master),
    Harmless("zone-signed", Pair, pair.sign_zone),
    Harmless("secrets-key-rotated", Pair, pair.rotate_secrets_key),
    Harmless("join", Pair, pair.join),

    Broken("no-api", Cluster, cluster.killed("api1", "api2"), "service", CRITICAL, "api|API", also=("instance",),
           absent={"api": "only HAProxy answers"}),
    # Without a central, the other processes show their own health. To `doctor` it looks like a wrong virtual host.
    Broken("no-central", Cluster, cluster.killed(*Cluster.CENTRALS, watched="worker1"), "service", CRITICAL, "central",
           instead={"doctor": "broker", "metric": "health", "log": "health"}, also=("health",)),
    Broken("no-mdns", Cluster, cluster.killed("mdns1", "mdns2"), "service", CRITICAL, "mdns", also=("instance",)),
    Broken("no-worker", Cluster, cluster.killed("worker1", "worker2"), "service", CRITICAL, "worker", also=("instance",)),
    Broken("no-producer", Cluster, cluster.killed(*Cluster.PRODUCERS), "service", CRITICAL, "producer", also=("instance",)),
    Broken("no-sink", Cluster, cluster.killed("sink1", "sink2"), "instance", WARNING, "sink"),
    Broken("host-replaced", Cluster, cluster.host_replaced, "instance", WARNING, "worker on worker2"),
    Broken("broker-dead", Cluster, cluster.broker_dead, "broker", CRITICAL, "broker|amqp"),
    Broken("broker-memory-alarm", Cluster, cluster.broker_alarm("set_vm_memory_high_watermark absolute", "1MB", "1GB"),
           "broker", CRITICAL, "broker", "memory"),
    Broken("broker-disk-alarm", Cluster, cluster.broker_alarm("set_disk_free_limit", "1000000GB", "16MB"),
           "broker", CRITICAL, "broker", "disk"),
    Broken("broker-certificate", Cluster, cluster.broker_certificate, "certificates", WARNING, "amqp.cert_file", "sink2"),
    Broken("database-dead", Cluster, cluster.database_dead, "database", CRITICAL, "(?i)database|postgres"),
    Broken("raft-disk-lost", Cluster, cluster.raft_disk_lost, "coordinator", WARNING, PRODUCER3, "lost its state_path",
           also=("instance",), doctor_on="producer1"),
    Broken("producer-removed", Cluster, cluster.producer_removed, "coordinator", WARNING, PRODUCER3, "removed",
           also=("health",), doctor_on="producer1"),
    Broken("raft-secret", Cluster, cluster.raft_secret, "coordinator", WARNING, PRODUCER3, also=("health", "instance"),
           doctor_on="producer1"),
    Broken("raft-certificate", Cluster, cluster.raft_certificate, "certificates", WARNING, "raft.cert_file", "producer3"),
    # This row also checks that the healthy server shows no lag.
    Broken("bind-dead", Cluster, cluster.bind_dead, "name server", CRITICAL, BIND2, also=("propagation",),
           instead=CONTROL, doctor_on="worker1"),
    # Both zones end in ERROR. `doctor` then asks for the one with the lower id, which may be the one that BIND never got.
    Broken("rndc-key", Cluster, cluster.rndc_key, "propagation", WARNING, BIND2, "key", instead=CONTROL, doctor_on="worker1",
           probed_effect=r"not authoritative for rndc\.example"),
    Broken("tsig-key", Cluster, cluster.tsig_key, "TSIG key", CRITICAL, BIND2, "BADSIG", doctor_on="worker1"),
    Broken("pool-file-outdated", Cluster, cluster.pool_file_outdated, "pool file", WARNING, "central2"),
    Broken("version-bind", Cluster, cluster.version_bind, "zones", WARNING, r"version\.bind", doctor_on="worker1"),
    Harmless("rolling-restart", Cluster, cluster.rolling_restart),
    Harmless("pool-reload-on-centrals", Cluster, cluster.reload_pool),
    Harmless("forced-transfer-to-bind", Cluster, cluster.retransfer),
    Harmless("bind-restart", Cluster, cluster.restart_bind),
]
