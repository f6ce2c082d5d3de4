//! Compares the databases of a cluster's hosts through Raft. [`HostStanding`] has the rules.
//!
//! Every process with a central announces its database as a member of a Raft group. A process with a broker does so
//! too, because hosts change their transport one at a time. But it holds back by [`super::agreement`] alone.
//!
//! Invariant: without a quorum, nothing new is learned, and so no process begins to hold back.
//!
//! The group is named `databases`, and the hosts compare twice a second.

use std::sync::Arc;
use std::time::Duration;

use coordinator::{Coordinator, Group, GroupMember, GroupName, Member, MemberId, Membership};
use ordain_domain::service::guards::database::Timeline;
use ordain_domain::service::guards::fitness::Unfit;
use ordain_domain::service::guards::host_database::{Announcement, HostDatabase, HostStanding};
use ordain_domain::service::guards::identity::is_shared_url;
use ordain_domain::service::problems::setup::digest;
use ordain_store::repo::admin::deployment;
use ordain_store::{Store, StoreError};
use tokio::time::{Instant, sleep, timeout};

use super::Assembly;
use super::fitness::Guard;
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::deployment::StartError;
use crate::deployment::comparison::own_user;

const DATABASES: Group = Group::plain(GroupName::literal("databases"));
/// A host on a former primary takes writes for up to two intervals after another host has followed the fail-over.
const INTERVAL: Duration = Duration::from_millis(500);
/// The limit for one request to Raft or the database. A start waits as long for a quorum.
const TIMEOUT: Duration = Duration::from_secs(3);

pub(super) struct HostWatch {
    coordinator: Arc<dyn Coordinator>,
    store: Store,
    /// What this host has last read in its database.
    own: HostDatabase,
    first_timeline: Option<Timeline>,
    membership: Option<Membership>,
    standing: HostStanding,
    is_starting: bool,
}

impl Assembly {
    /// Waits while the running hosts use another database. Returns `None` if there can be no other hosts.
    pub(super) async fn await_database_of_hosts(
        &self,
        store: &Store,
    ) -> Result<Option<HostWatch>, StartError> {
        let config = &self.config;
        if !config.has_raft_and_postgres() {
            return Ok(None);
        }
        let node = config.coordinator.raft.address().unwrap_or_else(|| config.node.host.clone());
        let location = own_user(config).location;
        let url = if is_shared_url(&location) { location } else { format!("{location} on {node}") };
        let mut watch = HostWatch {
            coordinator: self.open_coordinator_for("raft").await?,
            store: store.clone(),
            own: HostDatabase { node: digest(&node), url: digest(&url), ..HostDatabase::default() },
            first_timeline: None,
            membership: None,
            standing: HostStanding::default(),
            is_starting: true,
        };
        let deadline = Instant::now() + TIMEOUT;
        while self.peers.is_none() {
            let has_compared = watch.compare(self).await;
            if watch.standing.hold.is_none() && (has_compared || Instant::now() >= deadline) {
                break;
            }
            sleep(INTERVAL).await;
        }
        watch.is_starting = false;
        Ok(Some(watch))
    }

    pub(super) fn watch_database_of_hosts(self: &Arc<Self>, watch: HostWatch) {
        // A weak reference, so that a dropped deployment stops.
        let state = (Arc::downgrade(self), watch);
        let task =
            Periodic::new("host comparison", Cadence::exact(INTERVAL), state, |(assembly, watch), _| {
                Box::pin(async move {
                    if let Some(assembly) = assembly.upgrade() {
                        watch.compare(&assembly).await;
                    }
                    Ok(Next::AtTick)
                })
            });
        self.repeat_until_drain(task);
    }
}

impl HostWatch {
    /// Compares once, and acts on the result. Returns false if Raft or the database did not answer.
    async fn compare(&mut self, assembly: &Assembly) -> bool {
        // The database is read last. A fail-over that this host has followed then never looks like a mismatch.
        let others = self.read_others().await;
        let is_read = matches!(timeout(TIMEOUT, self.read_own()).await, Ok(Ok(())));
        let has_quorum = others.is_some();
        let others = others.unwrap_or_default();
        if is_read && assembly.peers.is_none() {
            self.hold_back_if_needed(assembly, others);
        }
        if has_quorum {
            self.announce(assembly).await;
        }
        is_read && has_quorum
    }

    async fn read_others(&self) -> Option<Vec<Announcement>> {
        let view = timeout(TIMEOUT, self.coordinator.read(&DATABASES)).await.ok()?.ok()?.view;
        let announcement = |GroupMember { member, since, .. }: &GroupMember| {
            let database = serde_json::from_str(member.id.as_str()).ok()?;
            Some(Announcement { host: member.node.clone(), database, since: since.as_i64() })
        };
        let all = view.members.iter().filter_map(announcement);
        Some(all.filter(|one| one.database.node != self.own.node).collect())
    }

    async fn read_own(&mut self) -> Result<(), StoreError> {
        let (id, has_zones, identity) = self.store.read(|tx| Box::pin(deployment::identify(tx))).await?;
        let found = HostDatabase { deployment: id, has_zones, ..self.own.clone() };
        // The probe reports this within seconds. Announcing it meanwhile would make this host lose against the others.
        let served = self.own.deployment.as_ref().filter(|_| self.own.has_zones);
        if served.is_some_and(|id| found.identity().is_empty_replacement_of(id)) {
            return Err(StoreError::empty_replacement());
        }
        self.own = found;
        if let Some(timeline) = identity.timeline(self.first_timeline.as_ref()) {
            self.own.system = digest(&timeline.database);
            self.own.timeline = timeline.number;
            self.own.has_failed_over = timeline.has_failed_over;
            self.first_timeline.get_or_insert(timeline);
        }
        Ok(())
    }

    fn hold_back_if_needed(&mut self, assembly: &Assembly, others: Vec<Announcement>) {
        let own = Announcement {
            host: assembly.config.node.host.clone(),
            database: self.own.clone(),
            since: self.membership.as_ref().map_or(i64::MAX, |membership| membership.since().as_i64()),
        };
        self.standing.compare(&own, others, &own_user(&assembly.config).location);
        let hold = self.standing.hold.clone();
        self.own.holds_back = hold.is_some();
        let unfit = hold.map(|hold| Unfit::new(hold.services.reason(), hold.finding.to_string()));
        assembly
            .fitness
            .report(Guard::Hosts, if self.is_starting { unfit.map(Unfit::at_start) } else { unfit });
    }

    /// Joins the group again if the announcement has changed or its lease is lost.
    async fn announce(&mut self, assembly: &Assembly) {
        // The first central is about to give a new database its id.
        if self.own.deployment.is_none() {
            return;
        }
        let Ok(id) = MemberId::new(serde_json::to_string(&self.own).unwrap_or_default()) else { return };
        let is_current = |old: &Membership| old.member().id == id && old.is_safe(Instant::now());
        if self.membership.as_ref().is_some_and(is_current) {
            return;
        }
        let member = Member::new(id, assembly.config.node.host.clone())
            .with_ttl(assembly.config.coordinator.lease_ttl);
        // After a failure, the old announcement must go all the same, because it may be wrong by now.
        let joined = timeout(TIMEOUT, self.coordinator.join(&DATABASES, member)).await;
        self.membership = joined.ok().and_then(Result::ok);
    }
}
