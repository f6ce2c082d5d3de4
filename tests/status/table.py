"""The failures and the harmless operations. rows.py explains the columns. Each row also runs alone."""

import on_cluster as cluster
import on_hosts as hosts
import on_outside as outside
import on_pair as pair
import on_raft as raft
import on_split as split
from clusters import Cluster, Hosts, Split
from rows import Broken, Harmless, Row
from sites import Pair

CRITICAL, WARNING = "CRITICAL", "WARNING"
NS2 = r"198\.51\.100\.53"
BIND2 = r"127\.0\.0\.1:2000[89]"
NS3 = r"ns3|127\.0\.0\.3"
OUTSIDE = ":5310"
PRODUCERS = ("producer1", "producer2", "producer3")
# The last Raft member of either layout, and any member.
MEMBER3 = rf"producer3|127\.0\.0\.1:20016|{NS3}"
MEMBERS = r"producer|ns[123]|:2001[456]|:20004"
# The services of a killed host miss their heartbeats at slightly different moments.
PART_OF_NS3 = r"on ns3\S* is DOWN"
SILENT = "refused the connection|does not answer"
# A member that is restarting has closed its Raft port.
RESTARTING = r"\) refused the connection$"
CONTROL = {"doctor": "control channel"}

# fmt: off
TABLE: list[Row] = [
    Broken("process-killed", Pair, pair.killed, "service", CRITICAL, r"Ordain is not running|127\.0\.0\.1:9001",
           absent=dict.fromkeys(("api", "metric", "log"), "the only process is dead")),
    Broken("second-server-dead", Pair, pair.second_dead, "name server", CRITICAL, NS2, instead=CONTROL),
    Broken("second-server-removed", Pair, pair.second_removed, "name server", CRITICAL, NS2, instead=CONTROL),
    Broken("second-server-removed-by-command", Pair, pair.second_removed_by_command, "name server", CRITICAL, NS2,
           instead=CONTROL),
    Broken("second-server-returns", Pair, pair.second_returns, "name server", CRITICAL, NS2, also=("propagation",),
           instead=CONTROL),
    Broken("reload-failed", Pair, pair.reload_failed, "files", WARNING, "nameserver"),
    Broken("second-server-stale", Pair, pair.second_stale, "propagation", WARNING, NS2, instead={"doctor": "transfers"}),
    Broken("second-server-token", Pair, pair.second_token, "propagation", WARNING, NS2, r"401|token(?!\.example)", instead=CONTROL,
           probed_effect="not authoritative for token.example"),
    Broken("second-server-token-without-change", Pair, pair.second_token_without_change, "pool check", WARNING, NS2,
           "401|token", instead=CONTROL, is_single=True),
    Broken("second-server-certificate", Pair, pair.second_certificate, "propagation", WARNING, NS2,
           r"certificate(?!\.example)", instead=CONTROL, probed_effect="not authoritative for certificate.example"),
    Broken("server-not-joined", Pair, pair.not_joined, "NS names", WARNING, "ns3", "has not joined"),
    Broken("join-stalled", Pair, pair.join_stalled, "propagation", WARNING, r"203\.0\.113\.53", "(?i)quota"),
    Broken("outside-refuses-notify", Pair, outside.refuses_notify, "outside secondary", WARNING, OUTSIDE, "refuses",
           is_single=True),
    Broken("outside-dead", Pair, outside.dead, "outside secondary", WARNING, OUTSIDE, "answers neither", is_single=True),
    Broken("master-dead", Pair, pair.master_dead, "secondary zones", WARNING, r"secondary\.example", "5300"),
    Broken("master-went-back", Pair, pair.master_went_back, "secondary zones", WARNING, r"secondary\.example", "serial"),
    Broken("address-missing", Pair, pair.address_missing, "listeners", WARNING, "2001:db8::53"),
    Broken("api-certificate", Pair, pair.api_certificate, "certificates", WARNING, "api.tls_cert_file", "about to expire"),
    Broken("dns-certificate", Pair, pair.dns_certificate, "certificates", WARNING, "mdns.tls.cert_file", "expired"),
    Broken("masters-authority", Pair, pair.masters_authority, "certificates", WARNING, "xfr.tls_ca_file", "expired"),
    Broken("token-expiring", Pair, pair.token_expiring, "tokens", WARNING, "expiring", "expire soon", is_single=True),
    Broken("secrets-key", Pair, pair.secrets_key, "waiting", CRITICAL, "secret", instead={"doctor": "secrets"}),
    Broken("disk-nearly-full", Pair, pair.disk_nearly_full, "disk", WARNING, "/var/lib/ordain"),
    Broken("disk-full", Pair, pair.disk_full, "database", CRITICAL, "database|disk", "full", also=("disk", "local copy")),
    Broken("copy-beside-original", Pair, pair.copy_beside_original, "waiting", CRITICAL, "copy"),
    Broken("backup-overdue", Pair, pair.backup_overdue, "backup", WARNING, "max_age"),
    Harmless("pool-reload", Pair, pair.reload_pool),
    Harmless("new-host-name", Pair, pair.new_host_name),
    Harmless("forced-transfer-from-master", Pair, pair.transfer_from_master),
    Harmless("zone-signed", Pair, pair.sign_zone),
    Harmless("secrets-key-rotated", Pair, pair.rotate_secrets_key),
    Harmless("join", Pair, pair.join),

    Broken("no-api", Split, split.killed("api1", "api2"), "service", CRITICAL, "api|API", also=("instance",),
           absent={"api": "only HAProxy answers"}),
    # Without a central, the other processes show their own health. To `doctor` it looks like a wrong virtual host.
    Broken("no-central", Split, split.killed("central1", "central2", watched="worker1"), "service", CRITICAL, "central",
           instead={"doctor": "broker", "metric": "health", "log": "health"}, also=("health", "instance")),
    Broken("no-mdns", Split, split.killed("mdns1", "mdns2"), "service", CRITICAL, "mdns", also=("instance",)),
    Broken("no-worker", Split, split.killed("worker1", "worker2"), "service", CRITICAL, "worker", also=("instance",)),
    Broken("no-producer", Split, split.killed(*PRODUCERS), "service", CRITICAL, "producer", also=("instance",)),
    Broken("no-sink", Split, split.killed("sink1", "sink2"), "instance", WARNING, "sink"),
    Broken("worker-gone", Split, split.worker_gone, "instance", WARNING, "worker on worker2", "STOPPED", is_single=True),
    Broken("host-lost", Split, split.host_lost, "instance", WARNING, "shared", "is lost", is_single=True),
    Broken("broker-password", Split, split.broker_password, "instance", WARNING, "api on api2", is_single=True),
    Broken("broker-dead", Split, split.broker_dead, "broker", CRITICAL, "broker|amqp"),
    Broken("broker-memory-alarm", Split, split.broker_alarm("set_vm_memory_high_watermark absolute", "1MB", "1GB"),
           "broker", CRITICAL, "broker", "memory"),
    Broken("broker-disk-alarm", Split, split.broker_alarm("set_disk_free_limit", "1000000GB", "16MB"),
           "broker", CRITICAL, "broker", "disk"),
    Broken("broker-certificate", Split, split.broker_certificate, "certificates", WARNING, "amqp.cert_file", "sink2"),
    # This row also checks that the healthy server shows no lag.
    Broken("bind-dead", Split, split.bind_dead, "name server", CRITICAL, BIND2, also=("propagation",),
           instead=CONTROL, doctor_on="worker"),
    Broken("below-threshold", Split, split.below_threshold, "name server", CRITICAL, BIND2, also=("propagation",),
           instead=CONTROL, doctor_on="worker"),
    Broken("bind-skips-masters", Split, split.bind_skips_masters, "propagation", WARNING, r"127\.0\.0\.1:2000[68]"),
    # Both zones end in ERROR. `doctor` then asks for the one with the lower id, which may be the one that BIND never got.
    Broken("rndc-key", Split, split.rndc_key, "propagation", WARNING, BIND2, "key", instead=CONTROL, doctor_on="worker",
           probed_effect=r"not authoritative for rndc\.example"),
    Broken("rndc-key-without-change", Split, split.rndc_key_without_change, "pool check", WARNING, BIND2, "key",
           instead=CONTROL, doctor_on="worker", is_single=True),
    Broken("pool-file-outdated", Split, split.pool_file_outdated, "pool file", WARNING, "central2"),
    Broken("pool-file-ignored", Split, split.pool_file_ignored, "pool file", WARNING, "central2", "database alone",
           is_single=True),
    Broken("tsig-key", Split, split.tsig_key, "TSIG key", CRITICAL, BIND2, "BADSIG", doctor_on="worker"),
    Broken("version-bind", Split, split.version_bind, "zones", WARNING, r"version\.bind", doctor_on="worker"),
    Broken("raft-identity-copied", Split, raft.identity_copied, "instance", WARNING, MEMBER3, also=("coordinator", "health")),
    Broken("raft-member-gone", Split, raft.member_gone, "coordinator", WARNING, MEMBER3, "does not answer", is_single=True),
    Harmless("new-names", Split, split.new_names),
    Harmless("plain-commands", Split, split.plain_commands),
    Harmless("forced-transfer-to-bind", Split, split.retransfer),
    Harmless("bind-restart", Split, split.restart_bind),
    Harmless("pool-reload-on-centrals", Split, split.reload_pool),

    Broken("no-host", Hosts, hosts.all_killed, "service", CRITICAL, r"Ordain is not running|127\.0\.0\.[123]:2000[346]",
           absent=dict.fromkeys(("api", "metric", "log"), "every process is dead"), probed_effect=SILENT,
           also=("DNS",)),
    Broken("host-lost", Hosts, hosts.lost, "host", CRITICAL, NS3, probed_effect=SILENT, at_first=PART_OF_NS3,
           during_repair="ns3.* has lost its state_path", is_single=True),
    Broken("host-stopped", Hosts, hosts.stopped, "host", CRITICAL, NS3, probed_effect=SILENT, is_single=True),
    Broken("below-threshold", Hosts, hosts.below_threshold, "name server", CRITICAL, NS3, also=("propagation",)),
    Broken("raft-identity-copied", Hosts, raft.identity_copied, "host", CRITICAL, NS3, probed_effect=SILENT,
           at_first=PART_OF_NS3, during_repair="ns3.* has lost its state_path"),
    Broken("raft-member-gone", Hosts, hosts.member_gone, "coordinator", WARNING, NS3, "does not answer", also=("name server",)),
    Broken("copy-unwritable", Hosts, hosts.copy_unwritable, "local copy", WARNING, NS3, "zones.db", is_single=True),
    Broken("outside-refuses-notify", Hosts, outside.refuses_notify, "outside secondary", WARNING, f"on ns1.*{OUTSIDE}",
           "refuses", is_single=True),
    Broken("outside-dead", Hosts, outside.dead, "outside secondary", WARNING, OUTSIDE, "answers neither", is_single=True),
    Harmless("pool-update", Hosts, hosts.update_pool),

    # These rows run on both layouts.
    Broken("database-dead", Cluster, cluster.database_dead, "database", CRITICAL, "(?i)database|postgres"),
    Broken("stray-process", Cluster, cluster.stray_process, "coordinator", WARNING, "stray", "do not share",
           also=("health", "instance"), effects={"task": "stale fencing token"}),
    Broken("task-failing", Cluster, cluster.task_failing, "task", WARNING, "inbox.trim"),
    Broken("auth-missing", Cluster, cluster.auth_missing, "health", WARNING, "api2|ns3", "authentication"),
    Broken("auth-none", Cluster, cluster.auth_none, "open API", CRITICAL, "api2|ns3", is_single=True),
    Broken("quota-differs", Cluster, cluster.quota_differs, "settings", WARNING, r"\[central\.quotas\] zones",
           "77 on (central2|ns3)", is_single=True, tolerated=30),
    Broken("raft-disk-lost", Cluster, raft.disk_lost, "coordinator", WARNING, MEMBER3, "lost its state_path",
           also=("instance",), doctor_on="producer"),
    Broken("raft-disk-full", Cluster, raft.disk_full, "coordinator", WARNING, MEMBER3, "reports",
           also=("disk", "health", "local copy")),
    Broken("producer-removed", Cluster, raft.removed, "coordinator", WARNING, MEMBER3, "removed",
           also=("health", "waiting"), doctor_on="producer"),
    Broken("raft-learner", Cluster, raft.learner, "coordinator", WARNING, MEMBER3, "learner", doctor_on="producer"),
    Broken("raft-secret", Cluster, raft.secret, "coordinator", WARNING, MEMBER3, also=("health", "instance"),
           doctor_on="producer"),
    Broken("raft-two-clusters", Cluster, raft.two_clusters, "coordinator", WARNING, f"different clusters|{MEMBER3}",
           "another cluster", effects={"task": "stale fencing token"}),
    Broken("raft-no-majority", Cluster, raft.no_majority, "coordinator", WARNING, MEMBERS, "no leader", also=("health",)),
    Broken("raft-majority-lost", Cluster, raft.majority_lost, "coordinator", WARNING, MEMBERS, "no leader", also=("health",)),
    Broken("raft-not-formed", Cluster, raft.not_formed, "coordinator", WARNING, f"not formed|{MEMBERS}", "not formed",
           also=("health",)),
    Broken("raft-certificate", Cluster, raft.certificate, "certificates", WARNING, "raft.cert_file", MEMBER3),
    Harmless("rolling-restart", Cluster, cluster.rolling_restart, probed_effect=RESTARTING),
    Harmless("rolling-change", Cluster, cluster.rolling_change, probed_effect=RESTARTING),
]
