//! Heartbeats and liveness leases of the service instances in this process.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use coordinator::cluster::Node;
use coordinator::{Member, MemberId};
use ordain_config::{AuthStrategy, CoordinatorKind, Settings};
use ordain_domain::ids::InstanceId;
use ordain_domain::service::guards::clock::Jump;
use ordain_domain::service::instances::capabilities::Capabilities;
use ordain_domain::service::instances::conditions;
use ordain_domain::service::instances::status::Health;
use ordain_domain::service::instances::update_limits::UpdateLimits;
use ordain_domain::service::problems::differences::ROLLING_HEARTBEATS;
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::service::problems::setup::{SOLO, digest, on_host};
use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::tasks::Tasks;
use super::{Assembly, api_guard};
use crate::actors::api::api::Api;
use crate::actors::central::api::Central;
use crate::actors::heartbeat::{CapabilitySource, Heartbeat};
use crate::actors::lifecycle::Tier;
use crate::actors::mdns::api::Mdns;
use crate::actors::producer::SERVICES;
use crate::actors::producer::api::Producer;
use crate::actors::producer::table::recovery_warning;
use crate::actors::sink::api::Sink;
use crate::transport::{Cx, Endpoint, Service as _, TransportExt};

const SHUTDOWN_REPORT_TIMEOUT: Duration = Duration::from_secs(2);

const LEASE_RETRY_DELAY: Duration = Duration::from_millis(500);

/// A failing condition is reported to central after this many heartbeat intervals, which a normal start stays below.
const HEARTBEATS_BEFORE_PROBLEM: u32 = 3;

/// Stands for a service that has not started, and so has no settings in force.
const WAITING: &str = "";

/// The settings of this process that must agree with those of the others.
#[derive(Debug, Default)]
pub(super) struct Setup {
    policy: String,
    /// When this process started, or last loaded another policy.
    changed_at: Option<Instant>,
    update_limits: UpdateLimits,
    /// The digest of each pool in the pool file.
    pub(super) pools: BTreeMap<String, String>,
    /// The problems of this process's certificates and disks.
    pub(super) file_findings: Vec<Finding>,
    /// The problems of the name server's local copy.
    pub(super) copy_findings: Vec<Finding>,
    /// The problem of the other files in the state folder.
    pub(super) memory_finding: Option<Finding>,
    /// The expired zones of an edge that is cut off.
    pub(super) edge_finding: Option<Finding>,
    /// The loss of PostgreSQL's last standby.
    pub(super) standby_finding: Option<Finding>,
    /// The events in the sink's dead-letter queue, which its listener counts.
    pub(super) dead_letter_finding: Arc<Mutex<Option<Finding>>>,
    /// The problems that the periodic checks of the pools have found.
    pub(super) pool_findings: Vec<Finding>,
    /// The problems of the outside secondaries, as this process's worker sees them.
    pub(super) outside_findings: Vec<Finding>,
    /// Why the last reload has failed. The next start would probably fail too.
    pub(super) failed_reload: Option<Finding>,
    /// The lasting problems of the Raft cluster, as this process's producer sees it.
    pub(super) raft_findings: Vec<Finding>,
    pub(super) tasks: Tasks,
    /// The last jump of the database's clock that no majority has confirmed.
    pub(super) clock_jump: Option<Jump>,
    /// This process runs all services and a Raft node.
    pub(super) is_equal_host: bool,
    /// Unset if the coordinator was injected, or this process is only its client.
    pub(super) coordinator: Option<CoordinatorName>,
}

#[derive(Debug)]
pub(super) enum CoordinatorName {
    Solo,
    Raft(Weak<Node>),
}

impl Setup {
    pub(super) fn new(policy: String, update_limits: UpdateLimits) -> Self {
        Self { policy, changed_at: Some(Instant::now()), update_limits, ..Self::default() }
    }

    pub(super) fn set_policy(&mut self, digest: String) {
        if self.policy != digest {
            self.policy = digest;
            self.changed_at = Some(Instant::now());
        }
    }

    /// Adds what `service` reports of this setup to its capabilities.
    fn report(&self, service: &str, told: &mut Capabilities) {
        told.is_equal_host = self.is_equal_host;
        told.clock_jump = self.clock_jump;
        if [Api::NAME, Central::NAME].contains(&service) {
            told.policy = Some(self.policy.clone());
        }
        if service == Api::NAME {
            self.update_limits.report(told);
        }
        if service == Central::NAME {
            told.pools = self.pools.clone();
        }
        if service == Producer::NAME {
            told.coordinator = self.coordinator.as_ref().and_then(|name| match name {
                CoordinatorName::Solo => Some(SOLO.to_owned()),
                CoordinatorName::Raft(node) => Some(format!("raft {}", node.upgrade()?.status().cluster?)),
            });
        }
        let findings = self.file_findings.iter().chain(&self.failed_reload).chain(&self.raft_findings);
        let findings = findings.chain(&self.pool_findings).chain(&self.outside_findings);
        let dead_letters = self.dead_letter_finding.lock().clone();
        let findings = findings.chain(&self.edge_finding).chain(&self.standby_finding).chain(&dead_letters);
        for finding in
            findings.chain(&self.copy_findings).chain(&self.memory_finding).chain(&self.tasks.findings)
        {
            told.add_finding(finding.clone());
        }
    }
}

/// The capabilities of `service` that only a restart changes.
fn configured_capabilities(settings: &Settings, service: &str) -> Capabilities {
    let mut told = Capabilities { is_clustered: !settings.is_single_process(), ..Capabilities::default() };
    if service == Api::NAME {
        told.access = Some(api_guard::access(settings));
    }
    if service == Mdns::NAME {
        told.dns_addresses = Some(settings.mdns.listen.clone());
        // Only 0.7.0 reads these three.
        told.applies_update_limits = true;
        told.counts_queries = true;
        told.reads_lists = true;
    }
    if service == Producer::NAME {
        if settings.coordinator.kind == CoordinatorKind::Raft {
            told.raft_address = settings.coordinator.raft.address();
        }
        if let Some(warning) = recovery_warning(&settings.producer) {
            told.add_finding(on_host(warning, &settings.node.host));
        }
    }
    if let Some(values) = settings.written.of_service(service) {
        told.settings.insert(group_of(settings, service), values);
        told.settings.extend(settings.written.of_all_services().map(|values| (String::from("all"), values)));
    }
    told
}

/// Names the instances that do the same work as this one, and so must have the same settings.
fn group_of(settings: &Settings, service: &str) -> String {
    match service {
        // An open api beside others has a problem of its own.
        Api::NAME if settings.auth.strategy == AuthStrategy::None => format!("{service}.open"),
        // A hidden primary, or the server of another pool, has other clients.
        Mdns::NAME => {
            let role = format!("{} {:?}", settings.mdns.answer_queries, settings.mdns.pools);
            format!("{service}.{}", digest(&role))
        }
        Sink::NAME => format!("{service}.{}", digest(&format!("{:?}", settings.sink.listener_pool_name))),
        _ => service.to_owned(),
    }
}

impl Assembly {
    pub(super) fn heartbeat(&self, at: Endpoint) -> Heartbeat {
        let host = self.config.node.host.clone();
        let heartbeat = Heartbeat::new(self.heartbeat_transport.service_ref(), at.service, host, at.instance)
            .reporting(self.setup_of(at.service));
        match &self.state.lock().central {
            Some(central) => heartbeat.reaching(central.clone()),
            None => heartbeat,
        }
    }

    /// The source of the settings that `service` reports.
    fn setup_of(&self, service: &'static str) -> CapabilitySource {
        let (setup, health, clock) = (Arc::clone(&self.setup), self.health.clone(), self.dependencies.clock);
        let grace = self.config.heartbeat_interval.saturating_mul(HEARTBEATS_BEFORE_PROBLEM);
        let rolling_time = self.config.heartbeat_interval.saturating_mul(ROLLING_HEARTBEATS);
        let configured = configured_capabilities(&self.config, service);
        CapabilitySource(Arc::new(move || {
            let mut told = configured.clone();
            setup.lock().report(service, &mut told);
            told.has_recently_changed = setup.lock().changed_at.is_some_and(|at| at.elapsed() < rolling_time);
            told.clock = Some(clock.now().micros());
            // A heartbeat that arrives disproves these two.
            let failing = health
                .failing_for(grace)
                .into_iter()
                .filter(|(name, _)| ![conditions::BROKER, Central::NAME].contains(name));
            told.problems = failing.map(|(name, reason)| (name.to_owned(), reason)).collect();
            told
        }))
    }

    /// Runs the start-up of `service`. While that waits for a lasting reason, the service is listed as WARNING.
    pub(super) async fn listed_while<T>(&self, service: &'static str, start: impl Future<Output = T>) -> T {
        let heartbeat = Heartbeat::new(
            self.heartbeat_transport.service_ref(),
            service,
            self.config.node.host.clone(),
            InstanceId::random(),
        )
        .reporting(self.setup_of(WAITING));
        let (interval, mut is_listed) = (self.config.heartbeat_interval, false);
        let report = async {
            tokio::time::sleep(interval.saturating_mul(HEARTBEATS_BEFORE_PROBLEM)).await;
            loop {
                let cx = Cx::system(interval.max(SHUTDOWN_REPORT_TIMEOUT));
                is_listed |= heartbeat.send(&cx, Health::Warning, BTreeMap::new()).await.is_ok();
                tokio::time::sleep(interval).await;
            }
        };
        let started = tokio::select! {
            biased;
            started = start => started,
            never = report => never,
        };
        if is_listed {
            drop(heartbeat.stopped(&Cx::system(SHUTDOWN_REPORT_TIMEOUT)).await);
        }
        started
    }

    /// Sends heartbeats to central, and reports the instance as stopped at shutdown.
    pub(super) fn start_heartbeat(&self, heartbeat: Heartbeat) {
        if self.config.coordinator.kind == CoordinatorKind::Raft {
            self.maintain_lease(&heartbeat);
        }
        let sender = heartbeat.start(self.config.heartbeat_interval, &self.draining, self.runtime());
        if let Some(controls) = &self.controls {
            controls.heartbeats.add(sender.watch.clone());
        }
        self.on_shutdown(Tier::Hearts, "shutdown report", async move {
            if let Err(fault) = heartbeat.stopped(&Cx::system(SHUTDOWN_REPORT_TIMEOUT)).await {
                tracing::debug!(%fault, "failed to report shutdown to central");
            }
        });
        self.state.lock().lifecycle.reconcile(Tier::Hearts, sender);
    }

    /// Maintains a membership in the services group for the instance, so that a crash is detected when its lease expires.
    fn maintain_lease(&self, heartbeat: &Heartbeat) {
        let (leased, (service, instance)) = (heartbeat.leased(), heartbeat.instance());
        let name = MemberId::new(format!("{service}:{instance}"));
        let name = name.unwrap_or_else(|_| MemberId::literal("service"));
        let me = Member::new(name, self.config.node.host.clone()).with_ttl(self.config.coordinator.lease_ttl);
        let coordinator = self.coordinator.clone();
        self.spawn_until(CancellationToken::new(), Tier::Hearts, "lease", async move {
            loop {
                // The coordinator is opened during service start-up and may not exist yet.
                if let Some(coordinator) = coordinator.get()
                    && let Ok(membership) = coordinator.join(&SERVICES, me.clone()).await
                {
                    leased.store(true, Ordering::Relaxed);
                    let lost = membership.lost().await;
                    leased.store(false, Ordering::Relaxed);
                    tracing::info!(service, %lost, "service lease lost; reacquiring");
                }
                tokio::time::sleep(LEASE_RETRY_DELAY).await;
            }
        });
    }
}
