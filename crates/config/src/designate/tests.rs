//! Tests of the mapping, on files in a temporary directory.

use std::time::Duration;

use super::*;
use crate::{AuthStrategy, CoordinatorKind, DatabaseUrl, NotificationDriver, TaskName, TransportKind};

const SHARED: &str = "\
[DEFAULT]
transport_url = rabbit://dns:pa$$s%2F@mq1:5671,dns:other@[2001:db8::5]:5671//?ssl=1&ssl_ca_file=/ca.pem
quota_zones = 40
default_soa_refresh_min = 7200
log_dir = /var/log/dns
[Service:API]
listen = 127.0.0.1:9011, ::1
api_base_uri = 'https://dns.example.net/'
enable_host_header = No
enabled_extensions_admin = quotas, counts,
workers = 4
[keystone_authtoken]
auth_type = password
auth_url = https://identity.example.net
username = dns
password = s3\\$cret # kept
user_domain_id = default
project_domain_id = default
[storage:sqlalchemy]
connection = postgresql+psycopg2://dns:a/b#c?@db.example.net/dns?sslmode=require
[oslo_middleware]
enable_proxy_headers_parsing = True
[oslo_messaging_rabbit]
rabbit_quorum_queue = true
[oslo_messaging_notifications]
driver = log
driver = messagingv2
[service:producer]
enabled_tasks = zone_purge
[service:sink]
enabled_notification_handlers = nova_fixed, neutron_floatingip
[handler:nova_fixed]
zone_id = 3e1f0c52-77aa-4d0b-9c11-5b2f6a9d0e84
formatv4 = '%(hostname)s.%(zone)s'
formatv4 = %(octet3)s.%(label)s.%(zone)s
[handler:neutron_floatingip]
zone_id =
";

/// Loads `text` as the only file.
fn load_with(text: &str, needs: Needs, variables: &[(&str, &str)]) -> Result<Loaded, String> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("d.conf");
    std::fs::write(&path, text).unwrap();
    let files = Files { inputs: vec![Input::File(path)], default_directory: directory.path().join("etc") };
    let environment =
        variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    files.load(&Sources { environment, ..Sources::default() }, needs).map_err(|error| error.to_string())
}

fn load(text: &str, needs: Needs) -> Result<Loaded, String> {
    load_with(text, needs, &[])
}

#[test]
fn maps_a_shared_file() {
    let Loaded { settings, warnings, .. } = load(SHARED, Needs::CHECK).unwrap();
    let amqp = &settings.transport.amqp;
    assert_eq!(
        amqp.urls.iter().map(crate::BrokerUrl::secret).collect::<Vec<_>>(),
        ["amqps://dns:pa%24s%2F@mq1:5671/%2f", "amqps://dns:other@[2001:db8::5]:5671/%2f"]
    );
    assert_eq!((settings.transport.kind, amqp.quorum_queues), (TransportKind::Amqp, true));
    assert_eq!(amqp.ca_file, Some("/ca.pem".into()));
    let api = &settings.api;
    assert_eq!(api.listen, ["127.0.0.1:9011".parse().unwrap(), "[::1]:9001".parse().unwrap()]);
    assert_eq!((api.api_base_uri.as_str(), api.enable_host_header), ("https://dns.example.net/", false));
    assert!(api.trusted_proxies.is_empty() && settings.api.links_from_any_address);
    assert_eq!(settings.auth.strategy, AuthStrategy::Keystone);
    assert_eq!(settings.auth.keystone.password.secret(), "s3$cret # kept");
    assert_eq!(settings.auth.keystone.user_domain_id.as_deref(), Some("default"));
    assert!(settings.auth.keystone.service_token_roles_required);
    let DatabaseUrl::Postgres(url) = &settings.database.url else { panic!("{:?}", settings.database.url) };
    assert_eq!(url.secret(), "postgresql://dns:a%2Fb%23c%3F@db.example.net/dns?sslmode=require");
    assert_eq!((settings.central.quotas.zones, settings.central.soa.refresh_max), (40, 7200));
    assert_eq!(settings.worker.propagation_timeout, Duration::from_secs(155));
    assert_eq!(settings.notifications.driver, NotificationDriver::MessagingV2);
    let tasks = &settings.producer.enabled_tasks;
    assert!(tasks.contains(&TaskName::ZonePurge) && tasks.contains(&TaskName::InboxTrim));
    assert!(!tasks.contains(&TaskName::PeriodicExists));
    assert_eq!(settings.log.path("designate-api"), Some("/var/log/dns/designate-api.log".into()));
    let [nova] = settings.sink.handlers.as_slice() else { panic!("{:?}", settings.sink) };
    assert_eq!((nova.formatv4.len(), nova.formatv6.len()), (2, 1));
    let expected = [
        "d.conf:26: [oslo_messaging_notifications] driver: log has no effect",
        "counts has no effect",
        "[handler:neutron_floatingip] zone_id is not set",
        "d.conf:11: [service:api] workers has no effect",
    ];
    assert_eq!(warnings.len(), expected.len(), "{warnings:#?}");
    assert!(warnings.iter().zip(expected).all(|(warning, part)| warning.contains(part)), "{warnings:#?}");
}

#[test]
fn sink_without_a_zone_discards_only_queues_of_its_own() {
    let zone = "[handler:neutron_floatingip]\nzone_id = 3e1f0c52-77aa-4d0b-9c11-5b2f6a9d0e84";
    for (more, expected) in [
        ("", Some("dns.info")),
        ("[service:sink]\nlistener_pool_name = pool", Some("pool")),
        (zone, None),
        ("[service:sink]\nenabled_notification_handlers = nova_fixed, site_handler", None),
    ] {
        let text = format!(
            "[service:sink]\nenabled_notification_handlers = nova_fixed, neutron_floatingip\n\
             [handler:nova_fixed]\nzone_id =\nnotification_topics = notifications, versioned_notifications, dns\n{more}"
        );
        let sink = load(&text, Needs::NOTHING).unwrap().settings.sink;
        assert_eq!(sink.discard_queues, expected.as_slice(), "{more}");
    }
}

#[test]
fn options_without_a_counterpart_say_what_ordain_does() {
    for (section, option, value, hint) in [
        ("pqc", "check_mode", "strict", "quantum-safe"),
        ("pqc", "tls_minimum_version", "1.3", "TLS 1.2 and 1.3"),
        ("network_api:neutron", "client_certificate_file", "/client.pem", "no client certificate"),
        ("keystone", "valid_interfaces", "internal", "[keystone_authtoken]"),
        ("keystone", "region_name", "R1", "[keystone_authtoken]"),
    ] {
        let warnings = load(&format!("[{section}]\n{option} = {value}"), Needs::NOTHING).unwrap().warnings;
        let start = format!("[{section}] {option} has no effect: ");
        assert!(warnings.iter().any(|line| line.contains(&start) && line.contains(hint)), "{warnings:?}");
    }
}

#[test]
fn log_file_is_found_as_in_oslo_log() {
    for (options, expected) in [
        ("log_file =", None),
        ("log_file = a.log", Some("a.log")),
        ("logfile = a.log\nlogdir = /logs", Some("/logs/a.log")),
        ("log_file = /a.log\nlog_dir = /logs", Some("/a.log")),
    ] {
        let settings = load(&format!("[DEFAULT]\n{options}"), Needs::NOTHING).unwrap().settings;
        assert_eq!(settings.log.path("ordain"), expected.map(PathBuf::from), "{options}");
    }
}

#[test]
fn converted_file_is_equivalent() {
    let loaded =
        load(&format!("{SHARED}[coordination]\nbackend_url = raft://127.0.0.1:9005"), Needs::PRINT).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, loaded.to_toml()).unwrap();
    let converted = Sources { file: Some(file.path().to_owned()), ..Sources::default() };
    assert_eq!(converted.settings(Needs::EVERYTHING).unwrap(), loaded.settings);
    assert!(!format!("{}{loaded:?}", loaded.show()).contains("cret #"));
}

#[test]
fn later_inputs_and_variables_win() {
    let directory = tempfile::tempdir().unwrap();
    let at = |name: &str| directory.path().join(name);
    let write = |name: &str, options: &str| {
        std::fs::create_dir_all(at(name).parent().unwrap()).unwrap();
        std::fs::write(at(name), format!("[DEFAULT]\n{options}")).unwrap();
    };
    write("etc/designate.conf", "quota_zones = 1\ndefault_ttl = 11");
    write("etc/designate.conf.d/a.conf", "quota_zones = 2\ndefault_ttl = 22");
    write("own.conf", "quota_zones = 3");
    write("more/10.conf", "quota_zones = 4");
    write("more/9.conf", "quota_zones = 5");
    write("more/99.conf.bak", "quota_zones = 6");
    write("more/policy.yaml", "");
    let load = |inputs: &[Input], variables: &[(&str, &str)]| {
        let environment =
            variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let files = Files { inputs: inputs.to_vec(), default_directory: at("etc") };
        files.load(&Sources { environment, ..Sources::default() }, Needs::NOTHING).unwrap().settings
    };
    let values = |inputs: &[Input], variables: &[(&str, &str)]| {
        let central = load(inputs, variables).central;
        (central.quotas.zones, central.default_ttl)
    };
    let both = [Input::Directory(at("more")), Input::File(at("own.conf"))];
    assert_eq!(values(&both[1..], &[]), (3, 22));
    assert_eq!(values(&both[..1], &[]), (5, 11));
    assert_eq!(values(&both, &[]), (3, 3600));
    let variables = [("OS_DEFAULT__QUOTA_ZONES", "7"), ("ORDAIN__CENTRAL__QUOTAS__ZONES", "8")];
    assert_eq!(values(&both, &variables[..1]).0, 7);
    assert_eq!(values(&both, &variables).0, 8);
    assert_eq!(load(&both, &[]).policy.file, Some(at("more/policy.yaml")));
}

#[test]
fn substitutes_references() {
    let url = |text: &str| load(text, Needs::DATABASE).map(|loaded| loaded.settings.database.url);
    let file = |path: &str| Ok(DatabaseUrl::SqliteFile(path.into()));
    let connection = "[storage:sqlalchemy]\nconnection = sqlite:///";
    assert_eq!(url(&format!("{connection}$state_path/d$1.db$")), file("/var/lib/designate/d$1.db$"));
    assert_eq!(url(&format!("[DEFAULT]\nhost = h\n{connection}${{DEFAULT.host}}x")), file("hx"));
    let error = url(&format!("{connection}pass$word")).unwrap_err();
    assert!(error.contains("d.conf:2") && error.contains("write $$") && !error.contains("word"), "{error}");
    assert!(url(&format!("{connection}$connection")).unwrap_err().contains("circular"));
}

#[test]
fn state_path_is_read_without_coordination() {
    for (option, expected) in [
        ("", Some("/var/lib/designate")),
        ("state_path = /srv/dns", Some("/srv/dns")),
        ("state_path = $typo", None),
    ] {
        let text = format!("[DEFAULT]\n{option}\n[storage:sqlalchemy]\nconnection = postgresql://dns@db/dns");
        let loaded = load(&text, Needs::of_services(&["mdns"])).unwrap();
        assert_eq!(loaded.state_path.as_deref().and_then(|path| path.to_str()), expected);
        let is_warned_of = loaded.warnings.concat().contains("state_path");
        assert_eq!(is_warned_of, expected.is_none(), "{:?}", loaded.warnings);
    }
}

#[test]
fn a_problem_stops_only_the_services_that_need_the_option() {
    let text = "[storage:sqlalchemy]\nconnection = mysql+pymysql://dns:hush@db/dns\n\
                [coordination]\nbackend_url = redis://:hush@cache:6379";
    for (service, cause) in [
        ("central", "PostgreSQL"),
        ("mdns", "PostgreSQL"),
        ("producer", "raft://host:port,"),
        ("api", "[keystone_authtoken] password"),
    ] {
        let error = load(text, Needs::of_services(&[service])).unwrap_err();
        assert!(error.contains("1 error") && error.contains(cause) && !error.contains("hush"), "{error}");
    }
    let loaded = load(text, Needs::of_services(&["worker", "sink"])).unwrap();
    assert_eq!(loaded.settings.coordinator.kind, CoordinatorKind::Solo);
    assert!(!loaded.warnings.concat().contains("hush"));
    assert!(load_with(text, Needs::DATABASE, &[("ORDAIN__DATABASE__URL", "sqlite::memory:")]).is_ok());
}

#[test]
fn errors_name_the_file_line_and_option() {
    let text =
        "[DEFAULT]\ndefault_ttl = 0\ndebug = y\n[service:api]\nauth_strategy = noauth\n[ssl]\nca_file = /c";
    let error = load(text, Needs::CHECK).unwrap_err();
    for part in
        ["3 error", "d.conf:2: [DEFAULT] default_ttl", "d.conf:3: [DEFAULT] debug", "client certificates"]
    {
        assert!(error.contains(part), "{error}");
    }
    assert!(load("[DEFAULT]\ndebug", Needs::CHECK).unwrap_err().contains("d.conf:2: expected key = value"));
}

#[test]
fn ssl_section_turns_tls_on() {
    let text = "[service:api]\nauth_strategy = noauth\n[ssl]\ncert_file = /c\nkey_file = /k";
    let tls = load(text, Needs::CHECK).unwrap().settings.api.tls.unwrap();
    assert_eq!((tls.cert_file.to_str(), tls.key_file.to_str()), (Some("/c"), Some("/k")));
}

#[test]
fn a_producer_finds_itself_in_the_raft_url() {
    let raft = |host: &str, url: &str| {
        let text = format!("[DEFAULT]\nhost = {host}\n[coordination]\nbackend_url = raft://{url}");
        load(&text, Needs::of_services(&["producer"])).map(|loaded| loaded.settings.coordinator.raft)
    };
    let peers = "127.0.0.1:9005,127.0.0.2:9006,127.0.0.3:9007";
    let (second, third) = (raft("127.0.0.2", peers).unwrap(), raft("127.0.0.3", peers).unwrap());
    assert_eq!((second.listen, second.peers.len()), ("127.0.0.2:9006".parse().ok(), 3));
    assert_eq!(third.listen, "127.0.0.3:9007".parse().ok());
    assert!(second.secret.is_some() && second.secret == third.secret);
    assert!(raft("other", peers).unwrap_err().contains("?listen="));
    let chosen = raft("other", &format!(":0123456789abcde%40@{peers}?listen=127.0.0.1:9005")).unwrap();
    assert_eq!(chosen.secret.unwrap().secret(), b"0123456789abcde@");
    assert!(raft("other", "127.0.0.1").unwrap_err().contains("is not host:port"));
}

#[test]
fn application_credential_needs_no_password() {
    let text = "[keystone_authtoken]\nauth_section = Login\n[login]\nauth_type = v3applicationcredential\n\
                application_credential_id = 17\napplication_credential_secret = s";
    let Loaded { settings, warnings, .. } = load(text, Needs::CHECK).unwrap();
    assert_eq!(settings.auth.keystone.application_credential_id.as_deref(), Some("17"));
    assert_eq!(warnings, Vec::<String>::new());
}

#[test]
fn converting_tolerates_only_a_missing_password() {
    let loaded = load("", Needs::PRINT).unwrap();
    assert!(loaded.to_toml().contains("strategy = \"keystone\"") && loaded.warnings[0].contains("password"));
    assert!(load("", Needs::CHECK).is_err() && load("", Needs::NOTHING).unwrap().warnings.is_empty());
    for option in ["auth_type = v3token", "password = a$b"] {
        assert!(
            load(&format!("[keystone_authtoken]\n{option}"), Needs::PRINT).unwrap_err().contains("d.conf:2")
        );
    }
}
