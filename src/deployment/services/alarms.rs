//! A process's checks of backups, delegations, certificates, disks, addresses, reloads and the Raft cluster.

use std::os::unix::fs::MetadataExt as _;
use std::sync::{Arc, Weak};
use std::time::Duration;

use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::ids::ZoneId;
use ordain_domain::service::guards::fitness::{Reason, Unfit};
use ordain_domain::service::problems::alarm::{self, GRACE_HEARTBEATS};
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::{Finding, Streaks};
use ordain_domain::service::problems::setup::on_host;
use ordain_net::error_chain::format_chain;
use ordain_runtime::system::disk_space;
use ordain_store::Store;
use tokio::time::Instant;

use super::Assembly;
use super::fitness::Guard;
use super::heartbeat::CoordinatorName;
use crate::actors::central::{CentralService, check_backup};
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::deployment::doctor::{certificate_findings, missing_addresses};
use crate::deployment::operator::Operator;
use crate::deployment::{ServiceName, StartError, cluster, raft_findings, state_folder};

const HEARTBEATS_PER_CHECK: u32 = 6;
const REMOVED: &str =
    "this producer was removed from the cluster; stop it, or readmit it with `ordain cluster add`";

impl Assembly {
    /// Checks the age of the last backup, if backups are expected.
    pub(super) fn watch_backups(&self, store: &Store) {
        let Some(max_age) = self.config.max_backup_age() else { return };
        let awaits_zone = self.config.backups_await_a_zone();
        let (clock, interval) = (self.dependencies.clock, self.check_interval());
        let task = Periodic::new("backup check", Cadence::exact(interval), store.clone(), move |store, _| {
            Box::pin(async move {
                check_backup(store, max_age, awaits_zone, interval, clock.now()).await?;
                Ok(Next::AtTick)
            })
        });
        self.repeat_until_drain(task);
    }

    /// Compares the zones with their parents, if that is turned on. The first pass comes soon after the start, so that
    /// a server that restarts every day is checked too. A pass without any answer is repeated as soon.
    pub(super) fn watch_parents(&self, central: &CentralService) {
        let interval = self.config.delegation.check_interval;
        if interval.is_zero() {
            return;
        }
        let tick = self.check_interval().min(interval);
        let cadence = Cadence::exact(tick);
        let state = (central.clone(), None::<ZoneId>);
        let task = Periodic::new("delegation check", cadence, state, move |(central, last_start), _| {
            Box::pin(async move {
                // With the same start, each zone is visited once in an interval. After a restart or a failure it is
                // random, because a fixed one would keep interrupted rounds from the last zones.
                let start = last_start.take().unwrap_or_else(ZoneId::random);
                let begun = Instant::now();
                let is_answered = central.check_all_parents(start, tick).await?;
                *last_start = Some(start);
                let rest = interval.saturating_sub(begun.elapsed());
                Ok(if is_answered { Next::After(rest) } else { Next::AtTick })
            })
        });
        self.repeat_until_drain(task.delayed());
    }

    /// Checks the certificates, disks, state folder and listen addresses of this process. Its heartbeats carry the result.
    pub(super) fn watch_files(&self, services: Vec<ServiceName>) {
        let cadence = Cadence::exact(self.check_interval());
        let state = (self.config.clone(), services, Arc::clone(&self.setup));
        let task = Periodic::new("file check", cadence, state, |(settings, services, setup), _| {
            Box::pin(async move {
                let found = certificate_findings(settings, services)
                    .into_iter()
                    .chain(full_disks(settings, services))
                    .chain(state_folder::finding(settings, services))
                    .chain(missing_addresses(settings, services));
                setup.lock().file_findings = found.map(|one| on_host(one, &settings.node.host)).collect();
                Ok(Next::AtTick)
            })
        });
        self.repeat_until_drain(task);
    }

    /// Records the result of a reload. The heartbeats carry a failure until a reload succeeds.
    pub(in crate::deployment) fn report_reload(&self, error: Option<&StartError>) {
        self.setup.lock().failed_reload = error.map(|error| {
            let problem = format!("the last reload has failed: {}", format_chain(error));
            let fix =
                "correct that until `ordain config check` passes, and run `systemctl reload` for the service";
            on_host(Finding::new(Check::Files, problem, fix), &self.config.node.host)
        });
    }

    /// Checks the Raft cluster and this process's node. Its heartbeats carry the problems that outlast a restart.
    pub(super) fn watch_raft(&self, operator: Arc<Operator>) {
        let node = match &self.setup.lock().coordinator {
            Some(CoordinatorName::Raft(node)) => node.clone(),
            _ => Weak::new(),
        };
        let peers = cluster::peers(&self.config.coordinator.raft);
        let interval = self.config.heartbeat_interval;
        let state =
            (operator, peers, node, self.fitness.clone(), Streaks::default(), Arc::clone(&self.setup));
        let task = Periodic::new("raft check", Cadence::exact(interval), state, move |state, _| {
            Box::pin(async move {
                let (operator, peers, node, fitness, streaks, setup) = state;
                let begun = Instant::now();
                // A node that joins while the others are asked must not count as removed.
                let was_member = node.upgrade().is_some_and(|node| node.is_member());
                // If no node answers, the health condition `coordinator` says so.
                let overview = operator.overview().await.ok();
                let mut found: Vec<_> =
                    overview.iter().flat_map(|one| raft_findings::of(one, peers)).collect();
                if let Some(own) = node.upgrade().map(|node| node.status()) {
                    found.extend(own.trouble.map(|trouble| node_finding(&own.peer.name, &trouble)));
                    // Only the leader's list is current. Without it, the last report stands.
                    let led =
                        overview.map(|one| one.status).filter(|status| status.leader == Some(status.node));
                    if let Some(led) = led {
                        let is_removed =
                            was_member && led.members.iter().all(|member| member.node != own.node);
                        fitness.report(
                            Guard::Membership,
                            is_removed.then(|| Unfit::new(Reason::Removed, REMOVED)),
                        );
                    }
                }
                setup.lock().raft_findings = streaks.lasting(found, |_| GRACE_HEARTBEATS);
                Ok(Next::After(interval.saturating_sub(begun.elapsed())))
            })
        });
        // Not delayed: a removed member must know that before it gives up waiting for the lock of the pools.
        self.repeat_until_drain(task);
    }

    fn check_interval(&self) -> Duration {
        self.config.heartbeat_interval.saturating_mul(HEARTBEATS_PER_CHECK)
    }
}

fn node_finding(name: &str, trouble: &str) -> Finding {
    let fix = "free or repair the disk of its [coordinator] state_path, or start the voters that are down; \
               `ordain cluster status` shows the result";
    Finding::new(Check::Coordinator, format!("the Raft member {name} reports \"{trouble}\""), fix).about(name)
}

fn full_disks(settings: &Settings, services: &[ServiceName]) -> Vec<Finding> {
    let database = match &settings.database.url {
        DatabaseUrl::SqliteFile(file) if services.contains(&ServiceName::Central) => Some(file),
        _ => None,
    };
    let folders = settings.coordinator.state_path.iter().chain(settings.state_folder_path());
    let mut paths: Vec<_> = database.into_iter().chain(folders).collect();
    paths.dedup_by_key(|path| path.metadata().map(|found| found.dev()).ok());
    let finding = |path: &std::path::PathBuf| {
        let disk = disk_space(path).ok()?;
        alarm::disk_finding(&path.to_string_lossy(), disk.available, disk.total)
    };
    paths.into_iter().filter_map(finding).collect()
}
