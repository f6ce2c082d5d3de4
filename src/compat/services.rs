//! The released constructors of the services other than central. Each takes a part of the settings, and calls the
//! service's `from_settings` with defaults for the rest.

use std::sync::Arc;

use crate::actors::central::ZoneWork;
use crate::actors::central::api::Central;
use crate::actors::mdns::api::Mdns;
use crate::actors::worker::api::Worker;
use crate::actors::worker::backends::Backends;
use crate::actors::worker::{WorkerDependencies, WorkerService};
use crate::clock::Clock;
use crate::config::{NotificationsConfig, RecoveryConfig, Settings, WorkerConfig};
use crate::dns::client::{Exchange, Transfers};
use crate::domain::ids::InstanceId;
use crate::store::Store;
use crate::telemetry::Telemetry;
use crate::transport::ServiceRef;

/// Dependencies and settings of a worker that is given a database instead of asking central.
#[derive(Debug)]
pub struct WorkerParts {
    /// The worker's instance id on the transport.
    pub instance: InstanceId,
    /// The database.
    pub store: Store,
    /// Source of wall-clock time.
    pub clock: Clock,
    /// The `[worker]` settings.
    pub config: WorkerConfig,
    /// Retry intervals for lagging zones.
    pub recovery: RecoveryConfig,
    /// DNS client for queries and NOTIFY messages.
    pub exchange: Arc<dyn Exchange>,
    /// Zone transfer client for the masters of secondary zones.
    pub transfers: Arc<dyn Transfers>,
    /// Notification settings and this host's name, for events about secondary zones.
    pub notifications: (NotificationsConfig, String),
    /// Drivers for pool targets.
    pub backends: Backends,
    /// Receives propagation reports.
    pub central: ServiceRef<Central>,
    /// Is notified of each published version.
    pub mdns: ServiceRef<Mdns>,
    /// Used to forward a zone to the worker that has claimed it.
    pub workers: ServiceRef<Worker>,
}

impl WorkerService {
    /// Creates an idle worker that runs central's handlers for workers itself, on `parts.store`.
    #[doc(hidden)]
    #[must_use]
    #[expect(clippy::expect_used, reason = "only a CA file can fail, and the default settings name none")]
    pub fn new(parts: WorkerParts) -> Self {
        let mut settings = Settings::default();
        settings.config.worker = parts.config;
        settings.config.producer.recovery = parts.recovery;
        (settings.config.notifications, settings.config.node.host) = parts.notifications;
        let dependencies = WorkerDependencies {
            instance: parts.instance,
            clock: parts.clock,
            exchange: parts.exchange,
            transfers: parts.transfers,
            backends: parts.backends,
            work: ZoneWork::from_settings(&settings, parts.store, parts.clock, None).into_service(),
            central: parts.central,
            mdns: parts.mdns,
            workers: parts.workers,
            telemetry: Telemetry::default(),
        };
        Self::from_settings(&settings, dependencies).expect("the default settings name no CA file")
    }
}
