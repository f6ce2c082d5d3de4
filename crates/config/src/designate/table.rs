//! The options that correspond to one key each, and hints for common options that have no effect.

use super::mapper::{Mapper, boolean, integer, list, seconds, text};
use super::options::DEFAULT;

#[derive(Clone, Copy)]
enum Kind {
    Text,
    Boolean,
    Integer,
    Seconds,
    List,
}

use Kind::{Boolean, Integer, List, Seconds, Text};

/// A section of Designate's, the section of Ordain's that it maps to, and its options. `a>b` maps the option `a` to the
/// key `b`; otherwise both have the same name.
type Rows = (&'static str, &'static str, &'static [(&'static str, Kind)]);

const ROWS: &[Rows] = &[
    (DEFAULT, "node", &[("host", Text), ("graceful_shutdown_timeout", Seconds)]),
    (DEFAULT, "log", &[("log_file|logfile>file", Text), ("log_dir|logdir>dir", Text)]),
    (DEFAULT, "transport", &[("rpc_response_timeout>call_timeout", Seconds)]),
    (
        DEFAULT,
        "central",
        &[("default_ttl", Integer), ("supported_record_type", List), ("quota_driver", Text)],
    ),
    (
        DEFAULT,
        "central.soa",
        &[
            ("default_soa_refresh_min|default_soa_refresh>refresh_min", Integer),
            ("default_soa_refresh_max>refresh_max", Integer),
            ("default_soa_retry>retry", Integer),
            ("default_soa_expire>expire", Integer),
            ("default_soa_minimum>minimum", Integer),
        ],
    ),
    (
        DEFAULT,
        "central.quotas",
        &[
            ("quota_zones>zones", Integer),
            ("quota_zone_recordsets>zone_recordsets", Integer),
            ("quota_zone_records>zone_records", Integer),
            ("quota_recordset_records>recordset_records", Integer),
            ("quota_api_export_size>api_export_size", Integer),
        ],
    ),
    (
        DEFAULT,
        "notifications",
        &[
            ("control_exchange>exchange", Text),
            ("notify_api_faults>api_faults", Boolean),
            ("notification_plugin>payload", Text),
            ("notification_topics>topics", List),
        ],
    ),
    ("oslo_messaging_notifications", "notifications", &[("topics", List)]),
    (
        "service:api",
        "api",
        &[
            ("api_base_uri", Text),
            ("enable_host_header", Boolean),
            ("enable_api_admin", Boolean),
            ("default_limit_v2", Integer),
            ("max_limit_v2", Integer),
            ("quotas_verify_project_id", Boolean),
            ("allow_empty_secrets_for_tsig", Boolean),
            ("maintenance_mode", Boolean),
            ("maintenance_mode_role", Text),
        ],
    ),
    ("oslo_middleware", "api", &[("max_request_body_size", Integer)]),
    ("cors", "cors", &[("allowed_origin", List), ("allow_credentials", Boolean), ("max_age", Seconds)]),
    ("healthcheck", "health", &[("detailed", Boolean), ("disable_by_file_path>disable_by_file", Text)]),
    (
        "oslo_policy",
        "policy",
        &[
            ("enforce_scope", Boolean),
            ("enforce_new_defaults", Boolean),
            ("remote_content_type", Text),
            ("remote_timeout", Seconds),
            ("remote_ssl_ca_crt_file>remote_ca_file", Text),
        ],
    ),
    (
        "service:central",
        "central",
        &[
            ("max_zone_name_len", Integer),
            ("max_recordset_name_len", Integer),
            ("managed_resource_email", Text),
            ("managed_resource_tenant_id", Text),
            ("min_ttl", Integer),
            ("default_pool_id", Text),
            ("scheduler_filters", List),
        ],
    ),
    (
        "network_api:neutron",
        "neutron",
        &[("endpoints", List), ("timeout", Seconds), ("ca_certificates_file>ca_file", Text)],
    ),
    (
        "service:mdns",
        "mdns",
        &[("query_enforce_tsig", Boolean), ("max_message_size", Integer), ("tcp_recv_timeout", Seconds)],
    ),
    (
        "service:worker",
        "worker",
        &[
            ("threshold_percentage", Integer),
            ("all_tcp", Boolean),
            ("serial_timeout>poll_timeout", Seconds),
            ("xfr_timeout>xfr.timeout", Seconds),
        ],
    ),
    ("producer_task:zone_purge", "producer.zone_purge", &[("batch_size", Integer)]),
    ("producer_task:zone_purge", "producer.zone_purge", TASK),
    ("producer_task:periodic_check_service_status", "producer.service_status", TASK),
    ("producer_task:periodic_cleanup_stopped_service_status", "producer.service_cleanup", TASK),
    (
        "producer_task:periodic_exists",
        "producer.periodic_exists",
        &[("interval", Seconds), ("per_page>batch_size", Integer)],
    ),
    ("heartbeat_emitter", "heartbeat", &[("heartbeat_interval>interval", Seconds)]),
    ("service:sink", "sink", &[("listener_pool_name", Text)]),
];

const TASK: &[(&str, Kind)] = &[("interval", Seconds), ("time_threshold", Seconds)];

pub(super) fn map(m: &mut Mapper) {
    // Designate's defaults, where Ordain's differ.
    m.set("node.graceful_shutdown_timeout", "1m");
    m.set("neutron.timeout", "30s");
    m.set("health.disable_by_file", "/etc/designate/healthcheck_disable");
    let types = "A AAAA CAA CERT CNAME HTTPS MX NAPTR NS PTR SOA SPF SRV SSHFP SVCB TLSA TXT";
    m.set("central.supported_record_type", types.split(' ').collect::<Vec<_>>());
    for (section, target, rows) in ROWS {
        for (names, kind) in *rows {
            let (name, key) = names.split_once('>').unwrap_or((names, names));
            let (option, key) = ((*section, name), &format!("{target}.{key}"));
            match kind {
                Text => m.copy(option, key, text),
                Boolean => m.copy(option, key, boolean),
                Integer => m.copy(option, key, integer),
                Seconds => m.copy(option, key, seconds),
                List => m.copy(option, key, list),
            }
        }
    }
}

/// What Ordain does in place of an option.
pub(super) fn hint(section: &str, key: &str) -> Option<&'static str> {
    Some(match (section, key) {
        (_, "workers" | "threads" | "executor_thread_pool_size") => "one process uses all cores",
        (DEFAULT, "use_stderr" | "use_syslog" | "use_journal" | "log_config_append") => {
            "the log goes to log_file or log_dir, or else to standard error"
        }
        (DEFAULT, "root_helper" | "root-helper") => "Ordain speaks the rndc protocol itself",
        ("default", _) => "the section is spelled [DEFAULT]",
        ("mdns", _) => "the section is spelled [service:mdns]",
        ("database", _) => "Designate's database is set in [storage:sqlalchemy]",
        ("keystone_authtoken", key) if key.starts_with("memcache") => "each API process caches tokens itself",
        (_, "insecure") => "certificates are always verified, so set the CA file",
        ("keystone", _) => "Ordain reaches Keystone as [keystone_authtoken] says",
        ("network_api:neutron", "client_certificate_file") => "Ordain sends Neutron no client certificate",
        ("pqc", "check_mode") => "Ordain does not check for algorithms that are not quantum-safe",
        ("pqc", "tls_minimum_version") => "Ordain offers NSD both TLS 1.2 and 1.3",
        (_, "format") if section.starts_with("handler:") => "use formatv4 and formatv6",
        (section, _) if section.starts_with("handler:") => {
            "the handler is not enabled, or has no such option"
        }
        _ => return None,
    })
}
