//! Tracks this producer's group membership and the shards it owns.
//!
//! Invariants:
//! - Work starts only under a valid lease, and a [`WorkGuard`] guard delays the handover of its shards.
//! - Handover waits for that work up to a timeout; after that, the next owner's fencing token stops it.
//! - After losing its membership, the producer rejoins with a new session.
//! - A producer whose only central cannot work stays out of the group, so that other hosts take its shards.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use coordinator::{CoordError, Coordinator, Group, GroupName, Member, Membership};
use ordain_domain::rng;
use ordain_domain::service::guards::fitness::{Activity, Permissions};
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::service::periodic::tick::Tick;
use ordain_runtime::health::Condition;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use parking_lot::RwLock;
use tokio::runtime::Handle;
use tokio::sync::{OwnedRwLockReadGuard, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::actors::reconcile::Nudge;

pub const GROUP: Group = Group::sharded(GroupName::literal("producer"), Shard::COUNT);
const REJOIN_DELAY: Duration = Duration::from_secs(1);

/// How long work in progress may delay a handover. It could be blocked on the database indefinitely.
const HANDOVER_TIMEOUT: Duration = Duration::from_millis(300);

/// The current membership, shared between the membership task and the periodic tasks. Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Ownership {
    membership: Arc<RwLock<Option<Arc<Membership>>>>,
    work_lock: Arc<tokio::sync::RwLock<()>>,
    /// Counter that makes each run's idempotency key unique.
    ticks: Arc<AtomicU64>,
    /// The permissions of this process, if its central is the only one that this producer can call.
    own_central: Option<watch::Receiver<Permissions>>,
}

/// Guard for work on the owned shards. Delays their handover by up to [`HANDOVER_TIMEOUT`].
#[derive(Debug)]
pub(super) struct WorkGuard {
    leases: Vec<ShardLease>,
    epoch: u64,
    ticks: Arc<AtomicU64>,
    _work_lock: OwnedRwLockReadGuard<()>,
}

/// Why a producer has left its group.
#[derive(Debug, PartialEq, Eq)]
enum SessionEnd {
    /// Its process may do no periodic work.
    Unfit,
    Other,
}

impl WorkGuard {
    /// The owned shards and their fencing tokens; may be empty.
    pub(super) fn leases(&self) -> &[ShardLease] {
        &self.leases
    }

    /// Returns a new idempotency key for `task`.
    pub(super) fn tick(&self, task: &str) -> Tick {
        let number = self.ticks.fetch_add(1, Ordering::Relaxed);
        Tick::new(task, &self.leases, self.epoch, number)
    }
}

impl Default for Ownership {
    fn default() -> Self {
        // Start at a random number: a coordinator without a data directory reissues tokens after a restart, so tokens
        // alone do not distinguish runs of different processes.
        let ticks = Arc::new(AtomicU64::new(u64::from(rng::random::<u32>()) << 31));
        Self { membership: Arc::default(), work_lock: Arc::default(), ticks, own_central: None }
    }
}

impl Ownership {
    pub(super) fn new(own_central: Option<watch::Receiver<Permissions>>) -> Self {
        Self { own_central, ..Self::default() }
    }

    /// Waits until periodic work is allowed or, with `is_allowed` false, forbidden.
    async fn await_permission(&self, is_allowed: bool) {
        if let Some(mut permissions) = self.own_central.clone()
            && permissions.wait_for(|now| now.allows(Activity::PeriodicWork) == is_allowed).await.is_ok()
        {
            return;
        }
        std::future::pending::<()>().await;
    }

    /// Waits until periodic work has been forbidden for `time`. A shorter fault is not worth moving the shards.
    async fn await_unfit(&self, time: Duration) {
        loop {
            self.await_permission(false).await;
            if tokio::time::timeout(time, self.await_permission(true)).await.is_err() {
                return;
            }
        }
    }

    /// Maintains group membership until `stop`, and reports it to `condition`. Wakes the tasks in `wakers` whenever the
    /// owned shards may have changed.
    pub(super) fn maintain_membership(
        &self,
        coordinator: Arc<dyn Coordinator>,
        me: Member,
        wakers: Vec<Nudge>,
        condition: Condition,
        stop: CancellationToken,
        runtime: &Handle,
    ) -> JoinHandle<()> {
        let this = self.clone();
        runtime.spawn_boxed(async move {
            while !stop.is_cancelled() {
                match coordinator.join(&GROUP, me.clone()).await {
                    Ok(membership) => {
                        condition.set_healthy();
                        if this.run_session(membership, &wakers, &stop).await == SessionEnd::Unfit {
                            tracing::warn!(
                                "left the producer group until this host is fit; its health check says why"
                            );
                            stop.run_until_cancelled(this.await_permission(true)).await;
                        } else if !stop.is_cancelled() {
                            condition.set_unhealthy("lost membership in the producer group");
                        }
                    }
                    Err(error) => {
                        condition.set_unhealthy(format!("failed to join the producer group: {error}"));
                    }
                }
                tokio::select! {
                    biased;
                    () = tokio::time::sleep(REJOIN_DELAY) => {}
                    () = stop.cancelled() => {}
                }
            }
        })
    }

    /// Starts work on the currently owned shards.
    pub(super) async fn begin(&self) -> WorkGuard {
        let work_lock = Arc::clone(&self.work_lock).read_owned().await;
        let membership = self.membership.read().clone();
        let epoch =
            membership.as_ref().map_or(0, |membership| membership.view().epoch.as_i64().unsigned_abs());
        let holdings = membership.map(|membership| membership.holdings(Instant::now())).unwrap_or_default();
        let leases = holdings
            .into_iter()
            .filter_map(|held| {
                let (first, last) = (Shard::try_from(held.first).ok()?, Shard::try_from(held.last).ok()?);
                Some(ShardLease { first, last, token: held.token.as_i64().unsigned_abs() })
            })
            .collect();
        WorkGuard { leases, epoch, ticks: Arc::clone(&self.ticks), _work_lock: work_lock }
    }

    /// The number and ranges of owned shards, and the session ID.
    pub(super) fn stats(&self) -> BTreeMap<String, String> {
        let Some(membership) = self.membership.read().clone() else { return BTreeMap::new() };
        let held = membership.holdings(Instant::now());
        let count: usize = held.iter().map(|held| usize::from(held.last - held.first) + 1).sum();
        let mut ranges: Vec<(u16, u16)> = Vec::new();
        for held in held {
            match ranges.last_mut() {
                Some((_, last)) if last.checked_add(1) == Some(held.first) => *last = held.last,
                _ => ranges.push((held.first, held.last)),
            }
        }
        let ranges: Vec<String> = ranges.iter().map(|(first, last)| format!("{first}-{last}")).collect();
        BTreeMap::from([
            (String::from("shards"), count.to_string()),
            (String::from("shard_ranges"), ranges.join(" ")),
            (String::from("session"), membership.session().to_string()),
        ])
    }

    pub(super) fn shard_count(&self) -> u64 {
        let Some(membership) = self.membership.read().clone() else { return 0 };
        membership.holdings(Instant::now()).iter().map(|held| u64::from(held.last - held.first) + 1).sum()
    }

    /// Handles shard reassignments until the membership or the central is lost, or `stop` is cancelled.
    async fn run_session(
        &self,
        membership: Membership,
        wakers: &[Nudge],
        stop: &CancellationToken,
    ) -> SessionEnd {
        let unfit = self.await_unfit(membership.member().ttl);
        tokio::pin!(unfit);
        let membership = Arc::new(membership);
        *self.membership.write() = Some(Arc::clone(&membership));
        let mut views = membership.watch();
        let mut end = SessionEnd::Other;
        loop {
            let handed = self.hand_over(&membership).await;
            if let Err(error) = &handed {
                tracing::warn!(%error, "failed to hand over shards");
            }
            wakers.iter().for_each(Nudge::nudge);
            tokio::select! {
                biased;
                lost = membership.lost() => {
                    tracing::info!(%lost, "lost membership in the producer group; rejoining");
                    break;
                }
                changed = views.changed() => {
                    if changed.is_err() {
                        break;
                    }
                }
                () = stop.cancelled() => break,
                () = &mut unfit => {
                    end = SessionEnd::Unfit;
                    break;
                }
                // Retry, because the shards have no owner until the handover succeeds.
                () = tokio::time::sleep(HANDOVER_TIMEOUT), if handed.is_err() => {}
            }
        }
        *self.membership.write() = None;
        self.finish_work().await;
        if let Ok(membership) = Arc::try_unwrap(membership)
            && let Err(error) = membership.leave().await
        {
            tracing::debug!(%error, "failed to leave the producer group; the lease will expire");
        }
        end
    }

    /// Waits for work in progress, then releases the reassigned shards.
    async fn hand_over(&self, membership: &Membership) -> Result<(), CoordError> {
        let view = membership.view();
        if !view.must_hand_over(membership.session()) {
            return Ok(());
        }
        self.finish_work().await;
        membership.hand_over(view.epoch).await
    }

    /// Waits up to [`HANDOVER_TIMEOUT`] for work in progress.
    async fn finish_work(&self) {
        if tokio::time::timeout(HANDOVER_TIMEOUT, self.work_lock.write()).await.is_err() {
            tracing::debug!("timed out waiting for running tasks; fencing will stop them");
        }
    }
}
