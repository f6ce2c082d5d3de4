//! The whole configuration, including the keys that [`Config`] has no field for.
//!
//! Programs can build [`Config`] and its sections with struct literals, so those cannot gain fields. New keys go into
//! the `non_exhaustive` structs of [`Settings`].

use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

use super::compared::Written;
use super::messaging::{notifications, sink};
use super::parse::reader::{Section, defaults, read_tree};
use super::{
    AliasConfig, ApiConfig, ApiTls, AuditConfig, AuthConfig, AuthStrategy, BackupConfig, CentralConfig,
    Config, ConsoleConfig, CoordinatorConfig, CorsConfig, DatabaseConfig, DelegationConfig, DnssecConfig,
    HealthConfig, KeystoneOptions, LogConfig, LogFileConfig, MastersConfig, MdnsConfig, MdnsOptions,
    MdnsTlsConfig, MetricsConfig, NeutronConfig, NodeConfig, NotificationsConfig, OidcConfig, PolicyConfig,
    PowerdnsConfig, ProducerConfig, ProxyConfig, SearchConfig, SecretsConfig, SinkConfig, ThresholdConfig,
    TokenConfig, TracesConfig, TransportConfig, ValidationError, WorkerConfig, ZonesConfig,
};

/// The complete configuration. Dereferences to [`Config`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// The keys of release 0.1.0.
    pub config: Config,
    /// The resolvers and limits for ALIAS records.
    pub alias: AliasConfig,
    /// How zones are compared with their parents.
    pub delegation: DelegationConfig,
    /// The certificate of the API, if it serves TLS.
    pub api_tls: Option<ApiTls>,
    /// The comparison of zones with their name servers.
    pub audit: AuditConfig,
    /// How often backups are expected.
    pub backup: BackupConfig,
    /// The web console.
    pub console: ConsoleConfig,
    /// Key lifetimes, and the checks of parent zones.
    pub dnssec: DnssecConfig,
    /// Set by `ordain dev` and test worlds, and by no key. While the API listens only on loopback, the defaults then
    /// admit every client, every master and every native pool.
    pub is_for_testing: bool,
    /// The further keys of `[auth.keystone]`.
    pub keystone: KeystoneOptions,
    /// The further keys of `[log]`.
    pub log_file: LogFileConfig,
    /// The further keys of `[worker.xfr]`.
    pub masters: MastersConfig,
    /// The further keys of `[mdns]`.
    pub mdns_options: MdnsOptions,
    /// The state folder of mdns if `[coordinator] state_path` is unset. No key sets it; the binary takes it from systemd.
    pub mdns_state_path: Option<PathBuf>,
    /// The encrypted listeners of the built-in name server.
    pub mdns_tls: MdnsTlsConfig,
    /// Prometheus metrics.
    pub metrics: MetricsConfig,
    /// `[notifications] quorum_queue`: create missing queues as quorum or as classic queues, or not at all.
    pub notification_quorum_queue: Option<bool>,
    /// Single sign-on to the web console.
    pub(crate) oidc: OidcConfig,
    /// `[pools] check_interval`
    pub(crate) pool_check_interval: Duration,
    /// The PowerDNS API.
    pub powerdns: PowerdnsConfig,
    /// The forwarding header that the API trusts.
    pub(crate) proxies: ProxyConfig,
    /// The limits on lists that must scan.
    pub searches: SearchConfig,
    /// Records from the notifications of other services.
    pub sink: SinkConfig,
    /// How long a change waits for all name servers.
    pub(crate) threshold: ThresholdConfig,
    /// The tokens that users make through the API.
    pub tokens: TokenConfig,
    /// OpenTelemetry traces.
    pub traces: TracesConfig,
    /// What other processes compare with their own configuration.
    pub(crate) written: Written,
    /// The names and SOA timers that owners may choose.
    pub zones: ZonesConfig,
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
        // These two belong to subsections, and are filled by the readers of `[auth]` and `[worker]`.
        let mut keystone = KeystoneOptions::default();
        let mut masters = MastersConfig::default();
        let mut lacks_strategy = false;

        let node = root.section("node", "Process identity and shutdown.", NodeConfig::read);
        let (api, proxies, api_tls, console, powerdns) = root.section("api", "REST API.", |s| {
            (
                ApiConfig::read(s),
                ProxyConfig::read(s),
                ApiTls::read(s),
                ConsoleConfig::read(s),
                PowerdnsConfig::read(s),
            )
        });
        let cors = root.section("cors", "Cross-origin (CORS) access to the API.", CorsConfig::read);
        let health = root.section("health", "The /healthcheck endpoint.", HealthConfig::read);
        let (auth, tokens, oidc) = root.section("auth", "API authentication.", |s| {
            lacks_strategy = !s.has("strategy");
            let auth = AuthConfig::read(s, &mut keystone);
            let tokens = s.section("tokens", "Tokens that users make through the API.", TokenConfig::read);
            let has_console_with_tokens = console.enabled && auth.strategy == AuthStrategy::Token;
            let about = "Single sign-on to the web console with OpenID Connect.";
            (auth, tokens, s.section("oidc", about, |s| OidcConfig::read(s, has_console_with_tokens)))
        });
        let policy = root.section("policy", "API authorization.", PolicyConfig::read);
        let (central, searches, zones) = root.section("central", "Zone defaults, limits and quotas.", |s| {
            let about = "Limits of each central on lists that read far more rows than they return.";
            (
                CentralConfig::read(s),
                s.section("searches", about, SearchConfig::read),
                s.section("zones", "The names and SOA timers that owners may choose.", ZonesConfig::read),
            )
        });
        let neutron =
            root.section("neutron", "Neutron client, used for floating IP PTR records.", NeutronConfig::read);
        let (threshold, worker) = root.section("worker", "Publishing zone changes to name servers.", |s| {
            let threshold = ThresholdConfig::read(s);
            let worker = WorkerConfig::read(s, &mut masters);
            s.check("threshold_wait", threshold.threshold_wait <= worker.propagation_timeout, || {
                String::from("must not exceed propagation_timeout")
            });
            (threshold, worker)
        });
        let (producer, audit) = root.section("producer", "Periodic tasks.", |s| {
            let about = "Compares the serial of every zone with its name servers, and repairs differences. \
                         It runs wherever the task recovery does.";
            (ProducerConfig::read(s), s.section("audit", about, AuditConfig::read))
        });
        let (mdns, mdns_options, mdns_tls) =
            root.section("mdns", "Built-in name server and hidden primary.", |s| {
                let read_tls = |s: &mut Section<'_>| MdnsTlsConfig::read(s).checked(s);
                (
                    MdnsConfig::read(s),
                    MdnsOptions::read(s),
                    s.section("tls", "DNS over TLS, HTTPS and QUIC.", read_tls),
                )
            });
        let database = root.section("database", "Database connection.", DatabaseConfig::read);
        let secrets = root.section("secrets", "Encryption of secrets in the database.", SecretsConfig::read);
        let transport = root.section("transport", "Messaging between services.", TransportConfig::read);
        let (notifications, notification_quorum_queue) =
            root.section("notifications", "Event notifications about zones and recordsets.", |s| {
                (NotificationsConfig::read(s), notifications::read_quorum_queue(s))
            });
        let coordinator =
            root.section("coordinator", "Leases and group membership.", CoordinatorConfig::read);
        let heartbeat_interval = root.section("heartbeat", "Service heartbeats.", |s| {
            let about = "Interval between the heartbeats that update a service's status. Must not be zero.";
            s.nonzero("interval", Duration::from_secs(10), about)
        });
        let (log, log_file) =
            root.section("log", "Logging.", |s| (LogConfig::read(s), LogFileConfig::read(s)));
        let (pools_file, pool_check_interval) = root.section("pools", "Name server pools.", |s| {
            let about = "Pool file, applied when central starts and on SIGHUP. Also the default file of \
                         `ordain pool update`.";
            let file = s.optional("file", "/etc/ordain/pools.yaml", about);
            let about =
                "Interval between the checks that the pools' servers can take changes. 0s turns them off.";
            (file, s.get("check_interval", Duration::from_secs(3600), about))
        });
        Self {
            config: Config {
                node,
                api,
                health,
                cors,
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
            },
            api_tls,
            audit,
            console,
            is_for_testing: false,
            keystone,
            log_file,
            masters,
            mdns_options,
            mdns_state_path: None,
            mdns_tls,
            notification_quorum_queue,
            oidc,
            pool_check_interval,
            powerdns,
            proxies,
            searches,
            threshold,
            zones,
            sink: root.section("sink", "Records from the notifications of Nova and Neutron.", sink::read),
            tokens,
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
            // Last, because it needs all keys.
            written: Written::new(root.lines(), lacks_strategy),
        }
    }
}

impl Default for Settings {
    fn default() -> Self {
        let of_empty_file = defaults(Self::read);
        Self { written: Written::default(), ..of_empty_file }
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
