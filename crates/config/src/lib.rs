//! The validated configuration of a deployment.
//!
//! Invariants: the result of [`Settings::from_tree`] is complete and consistent, so consumers do not validate it
//! again. Every key has a default, so an empty configuration is valid.
#![allow(rustdoc::private_intra_doc_links, reason = "this crate is internal, so its readers have the source")]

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
pub mod parse;
mod process;
mod producer;
mod settings;
mod state_folder;
mod storage;
mod worker;

pub use api::cors::CorsConfig;
pub use api::proxies::ProxyHeader;
pub use api::{AdminExtension, ApiConfig, ApiTls};
pub use auth::oidc::OidcConfig;
pub use auth::policy::{PolicyConfig, QuestionForm};
pub use auth::tokens::TokenConfig;
pub use auth::{AuthConfig, AuthStrategy, KeystoneConfig, Password};
pub use central::alias::AliasConfig;
pub use central::delegation::DelegationConfig;
pub use central::dnssec::DnssecConfig;
pub use central::neutron::{Interface, NeutronConfig, RegionUrl};
pub use central::searches::SearchConfig;
pub use central::zones::ZonesConfig;
pub use central::{CentralConfig, QuotaDriver, SchedulerFilter, SoaConfig};
pub use mdns::tls::MdnsTlsConfig;
pub use mdns::values::CookieSecret;
pub use mdns::{MdnsConfig, RateLimitConfig};
pub use messaging::amqp::{AmqpConfig, BrokerUrl};
pub use messaging::notifications::{NotificationDriver, NotificationsConfig, PayloadFormat};
pub use messaging::schema_ceiling::SchemaCeiling;
pub use messaging::sink::{DeclareExchanges, HandlerConfig, SinkConfig};
pub use parse::network::{Network, NotANetwork};
pub use parse::reader::ValidationError;
pub use process::health::HealthConfig;
pub use process::log_filter::{InvalidLogFilter, log_filter};
pub use process::telemetry::{MetricsConfig, TracesConfig};
pub use process::{LogConfig, LogFormat, NodeConfig, TransportConfig, TransportKind};
pub use producer::audit::AuditConfig;
pub use producer::coordinator::{CoordinatorConfig, CoordinatorKind, RaftConfig, SharedSecret};
pub use producer::{
    ExistsConfig, PoolWorkConfig, ProducerConfig, RecoveryConfig, RefreshConfig, TaskConfig, TaskName,
    ZoneTasksConfig,
};
pub use settings::Settings;
pub use state_folder::StateFolder;
pub use storage::backup::BackupConfig;
pub use storage::database::{DatabaseConfig, DatabaseUrl, PostgresUrl};
pub use storage::secrets::{SecretKey, SecretsConfig};
pub use worker::{WorkerConfig, XfrConfig};

pub use self::files::{policy_file, pool_file, pool_text};
pub use self::parse::setting::listen_address;

/// Formats validation errors, one per line.
pub(crate) fn format_errors(errors: &[ValidationError]) -> String {
    errors.iter().map(|error| format!("\n  {error}")).collect()
}
