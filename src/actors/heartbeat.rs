//! Sends a service instance's heartbeats to central.
//!
//! Invariants:
//! - Heartbeats never queue behind the service's own work.
//! - Each instance has its own status row and reports its own shutdown.
//! - If an API's actor does not respond, heartbeats continue with status WARNING. So do those of a process that
//!   disagrees with its deployment.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ordain_domain::ids::InstanceId;
use ordain_domain::service::instances::capabilities::Capabilities;
use ordain_domain::service::instances::conditions::DEPLOYMENT;
use ordain_domain::service::instances::status::Health;
use ordain_runtime::health::Condition;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::api::api::{Api, Describe};
use super::central::api::Central;
use super::central::api::services::Heartbeat as Beat;
use super::reconcile::{Cadence, Reconcile, Reconciler};
use crate::transport::{Cx, Fault, RetryPolicy, ServiceRef};

/// Timeout for fetching the API actor's statistics.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(1);

/// The heartbeat sender of one instance.
#[derive(Debug, Clone)]
pub struct Heartbeat {
    central: ServiceRef<Central>,
    service: &'static str,
    hostname: String,
    instance: InstanceId,
    api: Option<ServiceRef<Api>>,
    leased: Arc<AtomicBool>,
    stats_source: Option<Tell>,
    setup_source: Option<CapabilitySource>,
    reached: Option<Condition>,
}

/// A callback that supplies the statistics for each heartbeat.
#[derive(Clone)]
pub struct Tell(Arc<dyn Fn() -> BTreeMap<String, String> + Send + Sync>);

impl Tell {
    pub fn new(stats_source: impl Fn() -> BTreeMap<String, String> + Send + Sync + 'static) -> Self {
        Self(Arc::new(stats_source))
    }
}

impl fmt::Debug for Tell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Tell")
    }
}

/// A callback that supplies the capabilities for each heartbeat.
#[derive(Clone)]
pub(crate) struct CapabilitySource(pub(crate) Arc<dyn Fn() -> Capabilities + Send + Sync>);

impl fmt::Debug for CapabilitySource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CapabilitySource")
    }
}

impl Heartbeat {
    #[must_use]
    pub fn new(
        central: ServiceRef<Central>,
        service: &'static str,
        hostname: String,
        instance: InstanceId,
    ) -> Self {
        let (leased, stats_source, reached) = (Arc::default(), None, None);
        Self {
            central,
            service,
            hostname,
            instance,
            api: None,
            leased,
            stats_source,
            setup_source: None,
            reached,
        }
    }

    /// Includes the instance's API traffic statistics in each heartbeat. `api` need not be bound to an instance.
    #[must_use]
    pub fn describing(self, api: &ServiceRef<Api>) -> Self {
        let own = api.at(self.instance).retrying(RetryPolicy::NEVER);
        Self { api: Some(own), ..self }
    }

    /// Includes the statistics from `stats_source` in each heartbeat.
    #[must_use]
    pub fn telling(self, stats_source: Tell) -> Self {
        Self { stats_source: Some(stats_source), ..self }
    }

    /// Includes the settings that must agree between processes in each heartbeat, as capabilities.
    pub(crate) fn reporting(self, setup_source: CapabilitySource) -> Self {
        Self { setup_source: Some(setup_source), ..self }
    }

    /// The flag, sent with each heartbeat, for whether the instance holds a lease.
    #[must_use]
    pub fn leased(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.leased)
    }

    /// The service name and instance ID.
    #[must_use]
    pub const fn instance(&self) -> (&'static str, InstanceId) {
        (self.service, self.instance)
    }

    /// Reports to `reached` whether heartbeats reach central.
    #[must_use]
    pub fn reaching(self, reached: Condition) -> Self {
        Self { reached: Some(reached), ..self }
    }

    /// Sends a heartbeat every `interval` until `stop` is cancelled.
    pub fn start(&self, interval: Duration, stop: &CancellationToken, runtime: &Handle) -> Reconciler {
        let cadence = Cadence { budget: interval.max(Duration::from_secs(1)), ..Cadence::every(interval) };
        Reconciler::start(Arc::new(self.clone()), cadence, stop, runtime)
    }

    /// Reports the instance as STOPPED.
    ///
    /// # Errors
    /// If central is unreachable. The instance is then marked DOWN once its heartbeats time out.
    pub async fn stopped(&self, cx: &Cx) -> Result<(), Fault> {
        self.send(cx, Health::Stopped, BTreeMap::new()).await
    }

    pub(crate) async fn send(
        &self,
        cx: &Cx,
        health: Health,
        stats: BTreeMap<String, String>,
    ) -> Result<(), Fault> {
        let mut capabilities = self.setup_source.as_ref().map(|source| (source.0)()).unwrap_or_default();
        capabilities.has_lease = self.leased.load(Ordering::Relaxed);
        let disagrees = capabilities.problems.contains_key(DEPLOYMENT);
        let health = if disagrees && health == Health::Up { Health::Warning } else { health };
        let beat = Beat {
            service_name: self.service.to_owned(),
            hostname: self.hostname.clone(),
            instance: self.instance,
            health,
            stats,
            capabilities: capabilities.to_map(),
        };
        let result = self.central.call(cx, beat).await;
        match (&self.reached, &result) {
            (Some(reached), Ok(())) => reached.set_healthy(),
            (Some(reached), Err(fault)) => reached.set_unhealthy(fault.to_string()),
            (None, _) => {}
        }
        result
    }
}

impl Reconcile for Heartbeat {
    const NAME: &'static str = "heartbeat";

    async fn pass(&self, cx: &Cx) -> Result<(), Fault> {
        let Some(api) = &self.api else {
            let stats = self.stats_source.as_ref().map(|stats_source| (stats_source.0)()).unwrap_or_default();
            return self.send(cx, Health::Up, stats).await;
        };
        match api.call(&Cx::system(DESCRIBE_TIMEOUT), Describe).await {
            Ok(traffic) => self.send(cx, Health::Up, traffic.stats()).await,
            Err(fault) => {
                tracing::warn!(%fault, "API actor is not responding");
                self.send(cx, Health::Warning, BTreeMap::new()).await
            }
        }
    }
}
