//! Builder for the configuration of a test world.

use std::time::Duration;

use ::config::{Config as Layers, File, FileFormat, Value};
use ordain_config::load::ConfigError;
use ordain_config::{Settings, TransportKind};
use ordain_domain::time::Timestamp;

use super::client::SignIn;
use super::{Failure, Wire};
use crate::actors::sink::Handlers;
use crate::actors::worker::backends::Backends;
use crate::deployment::ServiceName;

/// 2026-01-01T00:00:00Z.
pub(super) const DEFAULT_START_TIME: Timestamp = Timestamp::from_micros(1_767_225_600_000_000);

/// Broker timeouts, generous enough for a busy machine.
const BROKER_TIMEOUT: Duration = Duration::from_secs(60);

/// The settings in which a world differs from `ordain serve`.
const PRESETS: &str = r#"
    database.url = "sqlite::memory:"
    database.acquire_timeout = "30s"
    transport.kind = "in-process-codec"
    node.host = "world"
    # Without a written strategy, the api would ask central for the other apis, which a test's fake cannot answer.
    auth.strategy = "none"
"#;

/// The configuration of a [`super::World`].
///
/// ```
/// use ordain::testing::{Spec, World, run};
///
/// run(async {
///     let spec = Spec::all_in_one().with_toml("central.quotas.zones = 1")?.nameservers(2);
///     let world = World::start(spec).await?;
///     world.api().create_zone("example.org.").await?;
///     assert!(world.api().create_zone("example.com.").await.is_err());
///     Ok(())
/// });
/// ```
#[derive(Debug, Clone)]
pub struct Spec {
    #[doc(hidden)]
    pub settings: Settings,
    pub(super) services: Vec<ServiceName>,
    pub(super) sink: Option<Handlers>,
    pub(super) backends: Backends,
    pub(super) nameservers: usize,
    pub(super) ns_records: Vec<String>,
    pub(super) held: bool,
    pub(super) is_cluster: bool,
    pub(super) beginning: Timestamp,
    pub(super) real_time: bool,
    pub(super) wait_limit: Option<Duration>,
    pub(super) token: Option<SignIn>,
    /// The configuration layers added by [`Self::with_toml`].
    toml: Vec<String>,
}

// The sink's handlers and the drivers would otherwise take away these auto traits, which users' tests may need.
impl std::panic::UnwindSafe for Spec {}
impl std::panic::RefUnwindSafe for Spec {}

impl Spec {
    /// Runs all services, with the deployment's mdns as the pool's only name server. [`super::World::with_sink`] adds
    /// the sink.
    #[must_use]
    pub fn all_in_one() -> Self {
        #[expect(clippy::expect_used, reason = "the presets are constant")]
        let settings = load(&[]).expect("the presets are valid");
        Self {
            settings,
            services: ServiceName::WITHOUT_SINK.to_vec(),
            sink: None,
            backends: Backends::default(),
            nameservers: 0,
            ns_records: Vec::new(),
            held: false,
            is_cluster: false,
            beginning: DEFAULT_START_TIME,
            real_time: false,
            wait_limit: None,
            token: None,
            toml: Vec::new(),
        }
    }

    /// Runs each service in simulated processes of its own: two each of api, central, mdns and worker, and three
    /// producers on Raft. One more api serves [`super::World::api`] and [`super::World::api_url`], and stays up as a
    /// load balancer would.
    ///
    /// ```
    /// use ordain::testing::{ServiceName, Spec, World, run};
    ///
    /// run(async {
    ///     let world = World::start(Spec::cluster()).await?;
    ///     let leader = world.leading_producer().await?;
    ///     world.kill_instance(ServiceName::Producer, leader).await?;
    ///     assert_ne!(world.leading_producer().await?, leader);
    ///     Ok(())
    /// });
    /// ```
    #[must_use]
    pub fn cluster() -> Self {
        Self { is_cluster: true, ..Self::all_in_one() }
    }

    /// The services of the world's own deployment.
    pub(super) fn own_services(&self) -> &[ServiceName] {
        if self.is_cluster { &[ServiceName::Api] } else { &self.services }
    }

    /// Runs on the system's clock and on threads of its own, and listens on loopback: see [`super::World::api_url`] and
    /// [`super::World::dns_addr`]. Such a world starts in any tokio runtime, such as that of `#[tokio::test]`.
    #[must_use]
    pub const fn real_time(mut self) -> Self {
        self.real_time = true;
        self
    }

    /// Sets any keys of the configuration file. Later calls override earlier ones.
    ///
    /// # Errors
    /// If a key is unknown or a value invalid. Also after [`Self::over`], [`Self::configured`] or
    /// [`Self::with_settings`], whose changes would be lost: call this first.
    pub fn with_toml(mut self, text: &str) -> Result<Self, Failure> {
        if self.settings != load(&self.toml)? {
            return Err(
                "call with_toml before over, typed, configured, with_aliases and with_settings".into()
            );
        }
        self.toml.push(text.to_owned());
        self.settings = load(&self.toml)?;
        Ok(self)
    }

    /// Uses `count` fake third-party name servers as the pool. A change must reach all of them.
    #[must_use]
    pub fn nameservers(mut self, count: usize) -> Self {
        self.nameservers = count;
        self
    }

    /// Adds your own drivers, which you have registered with [`Backends::with`]. A target of the file in `pools.file`
    /// can then name them.
    #[must_use]
    pub fn with_backends(mut self, backends: &Backends) -> Self {
        self.backends = self.backends.with_custom_of(backends);
        self
    }

    /// Runs only the API and central, with a wall clock that is paused on every transport until advanced. The worker is
    /// a fake ([`super::World::held_worker`]), so changes stay PENDING until the test calls [`super::World::report`].
    #[must_use]
    pub fn held() -> Self {
        Self { held: true, ..Self::all_in_one().only(&[ServiceName::Central, ServiceName::Api]) }
    }

    /// Sets the pool's NS host names, in priority order. The default is one per name server: `ns1.world.test.` and so
    /// on.
    #[must_use]
    pub fn ns_records(mut self, names: &[&str]) -> Self {
        self.ns_records = names.iter().map(|name| (*name).to_owned()).collect();
        self
    }

    /// Selects the transport (default: [`Wire::Codec`]). A broker runs in real time, so its timeouts are raised to one
    /// minute to tolerate a busy machine.
    #[must_use]
    pub fn over(mut self, wire: &Wire) -> Self {
        self.settings.transport.kind = match wire {
            Wire::Typed => TransportKind::InProcess,
            Wire::Codec => TransportKind::InProcessCodec,
            Wire::Amqp(url) => {
                let transport = &mut self.settings.transport;
                transport.queue_timeout = BROKER_TIMEOUT;
                transport.amqp.heartbeat = BROKER_TIMEOUT;
                transport.amqp.connect_timeout = BROKER_TIMEOUT;
                transport.amqp.urls = vec![url.clone()];
                TransportKind::Amqp
            }
        };
        self
    }

    /// Passes messages as typed values, bypassing the wire codec.
    #[must_use]
    pub fn typed(self) -> Self {
        self.over(&Wire::Typed)
    }

    /// Switches ALIAS records on. Their targets are looked up through [`super::World::resolver`].
    #[must_use]
    pub fn with_aliases(mut self) -> Self {
        self.settings.alias.resolvers = vec![super::resolver::RESOLVER];
        self
    }

    /// Runs only these services. The sink is left out, because it needs handlers: [`super::World::with_sink`] adds it.
    #[must_use]
    pub fn only(mut self, services: &[ServiceName]) -> Self {
        self.services = services.iter().copied().filter(|name| *name != ServiceName::Sink).collect();
        self
    }

    /// Sets keys through their fields, such as `settings.mdns.rate_limit.slip` for `[mdns.rate_limit] slip`.
    #[must_use]
    pub fn configured(mut self, change: impl FnOnce(&mut Settings)) -> Self {
        change(&mut self.settings);
        self
    }

    /// The same as [`Self::configured`].
    #[must_use]
    pub fn with_settings(self, change: impl FnOnce(&mut Settings)) -> Self {
        self.configured(change)
    }

    /// Sets how long a wait such as [`super::World::zone_reaches`] lasts before it fails. The default is five minutes in
    /// real time, and one hour on the paused clock.
    #[must_use]
    pub const fn wait_limit(mut self, limit: Duration) -> Self {
        self.wait_limit = Some(limit);
        self
    }

    /// Sets the initial wall-clock time. The default is the start of 2026, or in real time the present.
    #[must_use]
    pub const fn beginning(mut self, at: Timestamp) -> Self {
        self.beginning = at;
        self
    }
}

/// Reads the presets and then each text, like the layers of a configuration file.
fn load(texts: &[String]) -> Result<Settings, Failure> {
    let sets_strategy = |text: &String| {
        text.parse::<toml::Table>()
            .is_ok_and(|keys| keys.get("auth").is_some_and(|auth| auth.get("strategy").is_some()))
    };
    let has_strategy = texts.iter().any(sets_strategy);
    let texts = [PRESETS].into_iter().chain(texts.iter().map(String::as_str));
    let layers = texts
        .fold(Layers::builder(), |layers, text| layers.add_source(File::from_str(text, FileFormat::Toml)));
    let layers = layers.build()?;
    let mut settings = Settings::from_tree(layers.clone().try_deserialize()?)
        .map_err(|errors| ConfigError::Mistakes { mistakes: errors })?;
    // Remove the default listen addresses here, because a configuration file cannot leave them empty.
    if layers.get::<Value>("api.listen").is_err() {
        settings.api.listen.clear();
    }
    if layers.get::<Value>("mdns.listen").is_err() {
        settings.mdns.listen.clear();
    }
    settings.is_for_testing = true;
    // The preset strategy must not open an API that a text has moved off loopback.
    settings.written.lacks_strategy = !settings.has_open_defaults() && !has_strategy;
    Ok(settings)
}
