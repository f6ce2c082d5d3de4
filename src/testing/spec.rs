//! Builder for the configuration of a test world.

use std::time::Duration;

use super::Wire;
use crate::actors::sink::Handlers;
use crate::config::{Config, DatabaseUrl, Settings, TransportKind};
use crate::deployment::ServiceKind;
use crate::domain::time::Timestamp;

/// 2026-01-01T00:00:00Z.
const DEFAULT_START_TIME: Timestamp = Timestamp::from_micros(1_767_225_600_000_000);

/// Broker timeouts, generous enough for a busy machine.
const BROKER_TIMEOUT: Duration = Duration::from_secs(60);

/// The configuration of a [`super::World`].
#[derive(Debug, Clone)]
pub struct Spec {
    pub(super) settings: Settings,
    pub(super) services: Vec<ServiceKind>,
    pub(super) sink: Option<Handlers>,
    pub(super) nameservers: usize,
    pub(super) ns_records: Vec<String>,
    pub(super) held: bool,
    pub(super) beginning: Timestamp,
}

// The sink's handlers would otherwise take away these auto traits, which release 0.1.0 has.
impl std::panic::UnwindSafe for Spec {}
impl std::panic::RefUnwindSafe for Spec {}

impl Spec {
    /// Runs all services, with the deployment's mdns as the pool's only name server. [`super::World::with_sink`] adds
    /// the sink.
    #[must_use]
    pub fn all_in_one() -> Self {
        let mut config = Config::default();
        config.api.listen.clear();
        config.mdns.listen.clear();
        config.database.url = DatabaseUrl::SqliteMemory;
        config.coordinator.state_path = None;
        config.transport.kind = TransportKind::InProcessCodec;
        config.node.host = "world".to_owned();
        Self {
            settings: config.into(),
            services: ServiceKind::ALL.to_vec(),
            sink: None,
            nameservers: 0,
            ns_records: Vec::new(),
            held: false,
            beginning: DEFAULT_START_TIME,
        }
    }

    /// Uses `count` fake third-party name servers as the pool. A change must reach all of them.
    #[must_use]
    pub fn nameservers(mut self, count: usize) -> Self {
        self.nameservers = count;
        self
    }

    /// Runs only the API and central, with a wall clock that is paused on every transport until advanced. The worker is
    /// a fake ([`super::World::held_worker`]), so changes stay PENDING until the test calls [`super::World::report`].
    #[must_use]
    pub fn held() -> Self {
        Self { held: true, ..Self::all_in_one().services(&[ServiceKind::Central, ServiceKind::Api]) }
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

    /// Runs only these services.
    #[must_use]
    pub fn services(mut self, services: &[ServiceKind]) -> Self {
        self.services = services.to_vec();
        self
    }

    /// Modifies the keys of [`Config`]. [`Self::with_settings`] reaches all keys.
    #[must_use]
    pub fn configured(mut self, change: impl FnOnce(&mut Config)) -> Self {
        change(&mut self.settings);
        self
    }

    /// Modifies any key of the configuration.
    #[must_use]
    pub fn with_settings(mut self, change: impl FnOnce(&mut Settings)) -> Self {
        change(&mut self.settings);
        self
    }

    /// Sets the initial wall-clock time.
    #[must_use]
    pub const fn beginning(mut self, at: Timestamp) -> Self {
        self.beginning = at;
        self
    }
}
