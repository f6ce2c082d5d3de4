//! The validated configuration of a deployment.
//!
//! Invariants: the result of [`Settings::from_tree`] is complete and consistent, so consumers do not validate it
//! again. Every key has a default, so an empty configuration is valid.

mod access;
mod api;
mod auth;
mod central;
mod compared;
pub mod designate;
pub mod files;
pub mod load;
mod mdns;
mod messaging;
pub(crate) mod parse;
mod process;
mod producer;
mod settings;
mod storage;
mod worker;

pub use self::files::{policy_file, pool_file, pool_text};
#[doc(hidden)]
pub use self::parse::setting::listen_address;

use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

pub use api::console::ConsoleConfig;
pub use api::cors::CorsConfig;
pub use api::powerdns::PowerdnsConfig;
pub(crate) use api::proxies::{ProxyConfig, ProxyHeader};
pub use api::{AdminExtension, ApiConfig, ApiTls};
pub(crate) use auth::oidc::OidcConfig;
pub use auth::policy::{PolicyConfig, QuestionForm};
pub use auth::tokens::TokenConfig;
pub use auth::{AuthConfig, AuthStrategy, KeystoneConfig, KeystoneOptions, Password};
pub use central::alias::AliasConfig;
pub use central::delegation::DelegationConfig;
pub use central::dnssec::DnssecConfig;
pub use central::neutron::{Interface, NeutronConfig, RegionUrl};
pub use central::searches::SearchConfig;
pub use central::zones::ZonesConfig;
pub use central::{CentralConfig, QuotaDriver, SchedulerFilter, SoaConfig};
pub use mdns::MdnsConfig;
pub use mdns::options::{CookieSecret, MdnsOptions, RateLimitConfig};
pub use mdns::tls::MdnsTlsConfig;
pub use messaging::amqp::{AmqpConfig, BrokerUrl};
pub use messaging::notifications::{NotificationDriver, NotificationsConfig, PayloadFormat};
pub use messaging::schema_ceiling::SchemaCeiling;
pub use messaging::sink::{DeclareExchanges, HandlerConfig, SinkConfig};
pub use parse::network::{Network, NotANetwork};
pub use parse::reader::ValidationError;
pub use process::health::HealthConfig;
pub use process::telemetry::{MetricsConfig, TracesConfig};
pub use process::{LogConfig, LogFileConfig, LogFormat, NodeConfig, TransportConfig, TransportKind};
pub use producer::audit::AuditConfig;
pub use producer::coordinator::{CoordinatorConfig, CoordinatorKind, RaftConfig, SharedSecret};
pub use producer::{
    ExistsConfig, PoolWorkConfig, ProducerConfig, RecoveryConfig, RefreshConfig, TaskConfig, TaskName,
    ZoneTasksConfig,
};
pub use settings::Settings;
pub use storage::backup::BackupConfig;
pub use storage::database::{DatabaseConfig, DatabaseUrl, PostgresUrl};
pub use storage::secrets::{SecretKey, SecretsConfig};
pub(crate) use worker::ThresholdConfig;
pub use worker::masters::MastersConfig;
pub use worker::{WorkerConfig, XfrConfig};

use parse::reader::Line;

/// The configuration keys of release 0.1.0. [`Settings`] has all keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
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
}

impl Default for Config {
    fn default() -> Self {
        Settings::default().config
    }
}

impl Config {
    /// True if no other process can be a part of this deployment, which takes a broker, or Raft and PostgreSQL.
    pub(crate) fn is_single_process(&self) -> bool {
        self.transport.kind != TransportKind::Amqp && !self.has_raft_and_postgres()
    }

    pub(crate) fn has_raft_and_postgres(&self) -> bool {
        self.coordinator.kind == CoordinatorKind::Raft
            && matches!(self.database.url, DatabaseUrl::Postgres(_))
    }

    /// Renders a sample file with every key described and commented out at its default.
    #[must_use]
    pub fn sample() -> String {
        parse::print::sample(&lines(Value::Object(serde_json::Map::new())))
    }

    /// Renders the effective values of a tree as TOML.
    #[must_use]
    pub fn show(tree: Value) -> String {
        parse::print::show(&lines(tree))
    }
}

/// Formats validation errors, one per line.
pub(crate) fn format_errors(errors: &[ValidationError]) -> String {
    errors.iter().map(|error| format!("\n  {error}")).collect()
}

fn lines(tree: Value) -> Vec<Line> {
    parse::reader::read_tree(tree, Settings::read).1.lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn config_of(tree: Value) -> Result<Config, Vec<ValidationError>> {
        Settings::from_tree(tree).map(|settings| settings.config)
    }

    #[test]
    fn empty_config_equals_default() {
        assert_eq!(config_of(json!({})), Ok(Config::default()));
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
        let errors = config_of(tree).unwrap_err();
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
        let sample = Config::sample();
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
        let table: toml::Table = Config::sample().parse().unwrap();
        assert_eq!(config_of(serde_json::to_value(table).unwrap()), Ok(Config::default()));

        // The placeholder for a redacted secret must not be accepted as a secret.
        let mut whole = uncommented();
        let errors = config_of(whole.clone()).unwrap_err();
        assert_eq!(errors.iter().map(|one| &one.path).collect::<Vec<_>>(), ["coordinator.raft.secret"]);
        whole["coordinator"]["raft"]["secret"] = "0123456789abcdef".into();
        let config = config_of(whole).unwrap();
        let optional = Config {
            policy: PolicyConfig { file: None, remote_ca_file: None, ..config.policy.clone() },
            pools_file: None,
            auth: AuthConfig {
                keystone: KeystoneConfig {
                    www_authenticate_uri: None,
                    ca_file: None,
                    ..config.auth.keystone.clone()
                },
                ..config.auth.clone()
            },
            health: HealthConfig { disable_by_file: None, ..config.health.clone() },
            neutron: NeutronConfig { ca_file: None, ..config.neutron.clone() },
            coordinator: CoordinatorConfig {
                state_path: None,
                raft: RaftConfig {
                    name: None,
                    listen: None,
                    advertise: None,
                    secret: None,
                    ca_file: None,
                    cert_file: None,
                    key_file: None,
                    ..config.coordinator.raft.clone()
                },
                ..config.coordinator.clone()
            },
            transport: TransportConfig {
                amqp: AmqpConfig {
                    ca_file: None,
                    cert_file: None,
                    key_file: None,
                    ..config.transport.amqp.clone()
                },
                ..config.transport.clone()
            },
            ..config
        };
        assert_eq!(optional, Config::default());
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
        let shown: toml::Table = Config::show(tree.clone()).parse().unwrap();
        assert_eq!(config_of(serde_json::to_value(shown).unwrap()), config_of(tree));
    }
}
