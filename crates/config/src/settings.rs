//! The whole configuration. Each key is a field of its section's struct.

use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

use super::compared::Written;
use super::messaging::sink;
use super::parse::print;
use super::parse::reader::{Line, Section, defaults, read_tree};
use super::{
    AliasConfig, ApiConfig, AuthConfig, BackupConfig, CentralConfig, CoordinatorConfig, CoordinatorKind,
    CorsConfig, DatabaseConfig, DatabaseUrl, DelegationConfig, DnssecConfig, HealthConfig, LogConfig,
    MdnsConfig, MetricsConfig, NeutronConfig, NodeConfig, NotificationsConfig, PolicyConfig, ProducerConfig,
    SecretsConfig, SinkConfig, StateFolder, TracesConfig, TransportConfig, TransportKind, ValidationError,
    WorkerConfig,
};

/// The complete configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// Process identity and shutdown.
    pub node: NodeConfig,
    /// REST API.
    pub api: ApiConfig,
    /// The /healthcheck endpoint.
    pub health: HealthConfig,
    /// Cross-origin (CORS) access to the API.
    pub cors: CorsConfig,
    /// API authentication.
    pub auth: AuthConfig,
    /// API authorization.
    pub policy: PolicyConfig,
    /// Zone defaults, limits and quotas.
    pub central: CentralConfig,
    /// Neutron client, used for floating IP PTR records.
    pub neutron: NeutronConfig,
    /// Publishing zone changes to name servers.
    pub worker: WorkerConfig,
    /// Periodic tasks.
    pub producer: ProducerConfig,
    /// Built-in name server and hidden primary.
    pub mdns: MdnsConfig,
    /// Database connection.
    pub database: DatabaseConfig,
    /// Encryption of secrets in the database.
    pub secrets: SecretsConfig,
    /// Messaging between services.
    pub transport: TransportConfig,
    /// Event notifications about zones and recordsets.
    pub notifications: NotificationsConfig,
    /// Leases and group membership.
    pub coordinator: CoordinatorConfig,
    /// Interval between service heartbeats.
    pub heartbeat_interval: Duration,
    /// The format and level of the log.
    pub log: LogConfig,
    /// The default pool file.
    pub pools_file: Option<PathBuf>,
    /// Interval between the checks that the pools' servers can take changes.
    pub pool_check_interval: Duration,
    /// Records from the notifications of other services.
    pub sink: SinkConfig,
    /// Key lifetimes, and the checks of parent zones.
    pub dnssec: DnssecConfig,
    /// How zones are compared with their parents.
    pub delegation: DelegationConfig,
    /// The resolvers and limits for ALIAS records.
    pub alias: AliasConfig,
    /// How often backups are expected.
    pub backup: BackupConfig,
    /// Prometheus metrics.
    pub metrics: MetricsConfig,
    /// OpenTelemetry traces.
    pub traces: TracesConfig,
    /// Set by `ordain dev` and test worlds, and by no key. While the API listens only on loopback, the defaults then
    /// admit every client, every master and every native pool.
    pub is_for_testing: bool,
    /// The state folder of central and mdns.
    pub state_folder: StateFolder,
    /// Designate's `[DEFAULT] state_path`, if the binary has read Designate's files. No key sets it.
    pub designate_state_path: Option<PathBuf>,
    /// The resolvers of the operating system, which `ordain serve` reads. No key sets them.
    pub system_resolvers: Vec<std::net::SocketAddr>,
    /// What other processes compare with their own configuration.
    pub written: Written,
}

impl Settings {
    /// Parses and validates a tree of sections and keys.
    ///
    /// # Errors
    /// Returns all validation errors.
    pub fn from_tree(tree: Value) -> Result<Self, Vec<ValidationError>> {
        let (settings, findings) = read_tree(tree, Self::read);
        if findings.errors.is_empty() { Ok(settings) } else { Err(findings.errors) }
    }

    /// Declares the sections, in the order of the sample file.
    pub(super) fn read(root: &mut Section<'_>) -> Self {
        let node = root.section("node", "Process identity and shutdown.", NodeConfig::read);
        let api = root.section("api", "REST API.", ApiConfig::read);
        let cors = root.section("cors", "Cross-origin (CORS) access to the API.", CorsConfig::read);
        let health = root.section("health", "The /healthcheck endpoint.", HealthConfig::read);
        let (lacks_strategy, auth) = root.section("auth", "API authentication.", |s| {
            (!s.has("strategy"), AuthConfig::read(s, api.console))
        });
        let policy = root.section("policy", "API authorization.", PolicyConfig::read);
        let central = root.section("central", "Zone defaults, limits and quotas.", CentralConfig::read);
        let neutron =
            root.section("neutron", "Neutron client, used for floating IP PTR records.", NeutronConfig::read);
        let worker = root.section("worker", "Publishing zone changes to name servers.", WorkerConfig::read);
        let producer = root.section("producer", "Periodic tasks.", ProducerConfig::read);
        let mdns = root.section("mdns", "Built-in name server and hidden primary.", MdnsConfig::read);
        let database = root.section("database", "Database connection.", DatabaseConfig::read);
        let secrets = root.section("secrets", "Encryption of secrets in the database.", SecretsConfig::read);
        let transport = root.section("transport", "Messaging between services.", TransportConfig::read);
        let notifications = root.section(
            "notifications",
            "Event notifications about zones and recordsets.",
            NotificationsConfig::read,
        );
        let coordinator =
            root.section("coordinator", "Leases and group membership.", CoordinatorConfig::read);
        let heartbeat_interval = root.section("heartbeat", "Service heartbeats.", read_heartbeat);
        let log = root.section("log", "Logging.", LogConfig::read);
        let (pools_file, pool_check_interval) = root.section("pools", "Name server pools.", read_pools);
        Self {
            node,
            api,
            cors,
            health,
            auth,
            policy,
            central,
            neutron,
            worker,
            producer,
            mdns,
            database,
            secrets,
            transport,
            notifications,
            coordinator,
            heartbeat_interval,
            log,
            pools_file,
            pool_check_interval,
            sink: root.section("sink", "Records from the notifications of Nova and Neutron.", sink::read),
            dnssec: root.section("dnssec", "Key rollovers of signed zones.", DnssecConfig::read),
            delegation: root.section(
                "delegation",
                "Checks of what parent zones publish.",
                DelegationConfig::read,
            ),
            alias: root.section("alias", "ALIAS records.", AliasConfig::read),
            backup: root.section("backup", "Backups of the database.", BackupConfig::read),
            metrics: root.section("metrics", "Prometheus metrics.", MetricsConfig::read),
            traces: root.section("traces", "OpenTelemetry traces.", TracesConfig::read),
            is_for_testing: false,
            state_folder: StateFolder::OfCoordinator,
            designate_state_path: None,
            system_resolvers: Vec::new(),
            // Last, because it needs all keys.
            written: Written::new(root.lines(), lacks_strategy),
        }
    }

    /// True if no other process can be a part of this deployment, which takes a broker, or Raft and PostgreSQL.
    pub fn is_single_process(&self) -> bool {
        self.transport.kind != TransportKind::Amqp && !self.has_raft_and_postgres()
    }

    /// True if the services run separately from Designate's files, and so under the names of its units.
    pub fn has_designate_units(&self) -> bool {
        self.designate_state_path.is_some() && self.transport.kind == TransportKind::Amqp
    }

    pub fn has_raft_and_postgres(&self) -> bool {
        self.coordinator.kind == CoordinatorKind::Raft
            && matches!(self.database.url, DatabaseUrl::Postgres(_))
    }

    /// Renders a sample file with every key described and commented out at its default.
    #[must_use]
    pub fn sample() -> String {
        print::sample(&lines(Value::Object(serde_json::Map::new())))
    }

    /// Renders the effective values of a tree as TOML.
    #[must_use]
    pub fn show(tree: Value) -> String {
        print::show(&lines(tree))
    }
}

impl Default for Settings {
    fn default() -> Self {
        let of_empty_file = defaults(Self::read);
        Self { written: Written::default(), ..of_empty_file }
    }
}

fn read_heartbeat(s: &mut Section<'_>) -> Duration {
    let about = "Interval between the heartbeats that update a service's status. Must not be zero.";
    s.nonzero("interval", Duration::from_secs(10), about)
}

/// Returns `file` and `check_interval`.
fn read_pools(s: &mut Section<'_>) -> (Option<PathBuf>, Duration) {
    let about = "Pool file, applied when central starts and on SIGHUP. Also the default file of \
                 `ordain pool update`.";
    let file = s.optional("file", "/etc/ordain/pools.yaml", about);
    let about = "Interval between the checks that the pools' servers can take changes. 0s turns them off.";
    (file, s.get("check_interval", Duration::from_secs(3600), about))
}

pub(crate) fn lines(tree: Value) -> Vec<Line> {
    read_tree(tree, Settings::read).1.lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn empty_config_equals_default() {
        assert_eq!(Settings::from_tree(json!({})), Ok(Settings::default()));
    }

    #[test]
    fn reports_all_errors() {
        let tree = json!({
            "api": {"listen": ["nowhere"], "default_limit_v2": 50, "max_limit_v2": 10, "colour": "red"},
            "central": {"soa": {"refresh_min": 10, "refresh_max": 5}, "supported_record_type": ["A", "B"]},
            "producer": {"enabled_tasks": ["recovery", "dance"], "zone_purge": {"interval": "0s"}},
            "database": {"url": "mysql://u:password@db/ordain"},
            "auth": {"strategy": "kerberos"},
            "transport": {"call_timeout": "0s"},
            "log": {"level": "loud=very=much"},
            "apu": {},
        });
        let errors = Settings::from_tree(tree).unwrap_err();
        let paths: Vec<&str> = errors.iter().map(|error| error.path.as_str()).collect();
        assert_eq!(
            paths,
            [
                "api.listen",
                "api.default_limit_v2",
                "api.colour",
                "auth.strategy",
                "central.supported_record_type",
                "central.soa.refresh_min",
                "producer.enabled_tasks",
                "producer.zone_purge.interval",
                "database.url",
                "transport.call_timeout",
                "log.level",
                "apu",
            ]
        );
        assert!(errors.iter().all(|error| !error.problem.contains("password")));
    }

    /// The sample file with every key uncommented.
    fn uncommented() -> Value {
        let sample = Settings::sample();
        let lines: Vec<&str> = sample
            .lines()
            .map(|line| match line.strip_prefix('#') {
                Some(key) if !key.starts_with(' ') => key,
                _ => line,
            })
            .collect();
        let table: toml::Table = lines.join("\n").parse().unwrap();
        serde_json::to_value(table).unwrap()
    }

    #[test]
    fn sample_is_valid_and_matches_defaults() {
        let table: toml::Table = Settings::sample().parse().unwrap();
        assert_eq!(Settings::from_tree(serde_json::to_value(table).unwrap()), Ok(Settings::default()));

        // The placeholder for a redacted secret must not be accepted as a secret.
        let mut whole = uncommented();
        let errors = Settings::from_tree(whole.clone()).unwrap_err();
        assert_eq!(errors.iter().map(|one| &one.path).collect::<Vec<_>>(), ["coordinator.raft.secret"]);
        whole["coordinator"]["raft"]["secret"] = "0123456789abcdef".into();
        let with_examples = Settings::from_tree(whole.clone()).unwrap();
        assert_ne!(with_examples, Settings::default());

        // The sample shows an example for each key that is unset by default.
        for line in lines(json!({})) {
            if let Line::Key { path, value: None, .. } = line {
                let (section, key) = path.rsplit_once('.').unwrap();
                let section = whole.pointer_mut(&format!("/{}", section.replace('.', "/"))).unwrap();
                section.as_object_mut().unwrap().remove(key).unwrap();
            }
        }
        assert_eq!(Settings::from_tree(whole), Ok(Settings::default()));
    }

    #[test]
    fn sample_covers_every_key() {
        let keys = lines(json!({})).iter().filter(|line| matches!(line, Line::Key { .. })).count();
        fn leaves(value: &Value) -> usize {
            value.as_object().map_or(1, |table| table.values().map(leaves).sum())
        }
        assert_eq!(leaves(&uncommented()), keys);
    }

    #[test]
    fn show_round_trips() {
        let tree = json!({"central": {"quotas": {"zones": -1}}, "policy": {"file": "/p"}});
        let shown: toml::Table = Settings::show(tree.clone()).parse().unwrap();
        assert_eq!(Settings::from_tree(serde_json::to_value(shown).unwrap()), Settings::from_tree(tree));
    }
}
