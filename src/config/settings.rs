//! The whole configuration, including the keys that [`Config`] has no field for.
//!
//! Programs can build [`Config`] and its sections with struct literals, so those cannot gain fields. New keys go into
//! the `non_exhaustive` structs of [`Settings`].

use std::ops::{Deref, DerefMut};

use serde_json::{Map, Value};

use super::SearchConfig;
use super::parse::reader::read_tree;
use super::{
    ApiTls, AuditConfig, Config, ConsoleConfig, DnssecConfig, KeystoneOptions, MastersConfig, MdnsOptions,
    MdnsTlsConfig, MetricsConfig, Mistake, SinkConfig, TracesConfig,
};

/// The complete configuration. Dereferences to [`Config`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// The keys of release 0.1.0.
    pub config: Config,
    /// The certificate of the API, if it serves TLS.
    pub api_tls: Option<ApiTls>,
    /// The comparison of zones with their name servers.
    pub audit: AuditConfig,
    /// The web console.
    pub console: ConsoleConfig,
    /// Key lifetimes, and the checks of parent zones.
    pub dnssec: DnssecConfig,
    /// The further keys of `[auth.keystone]`.
    pub keystone: KeystoneOptions,
    /// The further keys of `[worker.xfr]`.
    pub masters: MastersConfig,
    /// The further keys of `[mdns]`.
    pub mdns_options: MdnsOptions,
    /// The encrypted listeners of the built-in name server.
    pub mdns_tls: MdnsTlsConfig,
    /// Prometheus metrics.
    pub metrics: MetricsConfig,
    /// `[notifications] quorum_queue`: create missing queues as quorum or as classic queues, or not at all.
    pub notification_quorum_queue: Option<bool>,
    /// The limits on lists that must scan.
    pub searches: SearchConfig,
    /// Records from the notifications of other services.
    pub sink: SinkConfig,
    /// OpenTelemetry traces.
    pub traces: TracesConfig,
}

impl Settings {
    /// Parses and validates a tree of sections and keys.
    ///
    /// # Errors
    /// Returns all validation errors.
    pub fn from_tree(tree: Value) -> Result<Self, Vec<Mistake>> {
        let (settings, findings) = read_tree(tree, Config::read);
        if findings.mistakes.is_empty() { Ok(settings) } else { Err(findings.mistakes) }
    }
}

impl Default for Settings {
    fn default() -> Self {
        read_tree(Value::Object(Map::new()), Config::read).0
    }
}

/// Leaves all other keys at their defaults.
impl From<Config> for Settings {
    fn from(config: Config) -> Self {
        Self { config, ..Self::default() }
    }
}

impl Deref for Settings {
    type Target = Config;

    fn deref(&self) -> &Config {
        &self.config
    }
}

impl DerefMut for Settings {
    fn deref_mut(&mut self) -> &mut Config {
        &mut self.config
    }
}
