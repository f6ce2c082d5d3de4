//! Conformance suite that any [`Coordinator`] implementation can run.
//!
//! ```text
//! async fn cluster() -> (Nodes, MyCluster) { … }
//! coordinator::conformance!(cluster);
//! ```
//!
//! Invariants: each case creates its own nodes, spreads its clients over them, and waits on conditions for at most
//! [`LIMIT`]. All timing uses tokio's clock, paused or not.
#![expect(clippy::expect_used, clippy::panic, reason = "a case fails by panicking")]

pub mod cluster;
pub mod disk;
pub mod groups;
pub mod linear;
pub mod locks;
pub mod net;
pub mod simulation;

pub use self::{
    cluster::{Machine, Machines},
    disk::MemoryDisk,
    net::MemoryNet,
};
pub use crate::rng::seeded::seed;

use std::{fmt, future::Future, sync::Arc, time::Duration};

use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

use crate::{Coordinator, Group, GroupName, LockName, Member, MemberId, Membership, View};

/// Timeout for each condition, by tokio's clock.
pub const LIMIT: Duration = Duration::from_secs(60);
/// TTL of sessions that a case lets expire.
const SHORT_TTL: Duration = Duration::from_millis(600);
/// Time limit for a change that should take effect immediately.
const PROMPT_LIMIT: Duration = Duration::from_millis(500);
/// The group that most cases use.
const GROUP: Group = Group::sharded(GroupName::literal("conformance"), SHARDS);
const SHARDS: u16 = 4096;
const LOCK: LockName = LockName::literal("conformance");

/// Generates one test per case. Takes an async function that returns new [`Nodes`](crate::testing::Nodes) and a value
/// to keep alive with them. Tests use a paused clock unless a test attribute is given first.
#[macro_export]
macro_rules! conformance {
    (@ #[$test:meta] $make:expr, [$($area:ident::$case:ident,)+]) => {
        $(
            #[$test]
            async fn $case() {
                let (nodes, _world) = ($make)().await;
                $crate::testing::$area::$case(&nodes).await;
            }
        )+
    };
    (#[$test:meta] $make:expr) => {
        $crate::conformance!(@ #[$test] $make, [
            locks::a_lock_has_one_holder,
            locks::waiters_are_served_in_order,
            locks::a_waiter_gives_up_at_its_deadline,
            locks::a_dropped_waiter_leaves_the_queue,
            locks::a_dropped_lease_is_released,
            locks::a_silent_holder_stops_before_its_successor_starts,
            locks::a_lease_that_is_renewed_never_expires,
            locks::different_locks_are_independent,
            locks::tokens_grow_without_end,
            locks::a_useless_ttl_is_refused,
            locks::a_thousand_waiters_get_one_grant_each,
            groups::a_single_member_owns_everything,
            groups::a_newcomer_waits_for_the_hand_over,
            groups::dropping_a_membership_leaves_the_group,
            groups::leaving_moves_the_shards_at_once,
            groups::a_silent_member_stops_before_its_heirs_start,
            groups::shard_tokens_outlive_an_empty_group,
            groups::a_read_sees_what_was_decided_before,
            groups::members_must_agree_on_the_shards,
            groups::a_watcher_never_goes_back_and_gets_the_end,
            groups::every_size_is_fair_and_moves_little,
            groups::groups_are_independent,
        ]);
    };
    ($make:expr) => {
        $crate::conformance!(#[tokio::test(start_paused = true)] $make);
    };
}

/// The coordinators of one cluster, at least one.
#[derive(Debug, Clone)]
pub struct Nodes {
    first: Arc<dyn Coordinator>,
    others: Vec<Arc<dyn Coordinator>>,
    time_factor: u32,
}

impl Nodes {
    /// A single-process cluster.
    pub fn one(node: impl Coordinator) -> Self {
        Self { first: Arc::new(node), others: Vec::new(), time_factor: 1 }
    }

    /// A cluster of several processes.
    pub fn many(first: Arc<dyn Coordinator>, others: Vec<Arc<dyn Coordinator>>) -> Self {
        Self { first, others, time_factor: 1 }
    }

    /// Multiplies the cases' TTLs and time limits by `time_factor`, for a real clock on a busy machine.
    #[must_use]
    pub fn patient(self, time_factor: u32) -> Self {
        Self { time_factor, ..self }
    }

    fn short(&self) -> Duration {
        SHORT_TTL * self.time_factor
    }

    fn prompt(&self) -> Duration {
        PROMPT_LIMIT * self.time_factor
    }

    /// The node for a case's `n`th client, round-robin.
    #[must_use]
    pub fn at(&self, n: usize) -> &Arc<dyn Coordinator> {
        match n % (self.others.len() + 1) {
            0 => &self.first,
            n => self.others.get(n - 1).unwrap_or(&self.first),
        }
    }

    async fn join(&self, n: usize) -> Membership {
        within("joining", self.at(n).join(&GROUP, member(n))).await.expect("join")
    }
}

fn member(n: usize) -> Member {
    Member::new(MemberId::new(format!("member-{n}")).expect("a valid name"), "test")
}

/// Awaits `future`, panicking after [`LIMIT`].
async fn within<T>(what: impl fmt::Display, future: impl Future<Output = T>) -> T {
    match timeout(LIMIT, future).await {
        Ok(done) => done,
        Err(_) => panic!("timed out waiting for {what}"),
    }
}

/// Waits for a view that satisfies `ok`.
async fn view(
    watch: &mut watch::Receiver<Arc<View>>,
    what: &str,
    ok: impl FnMut(&Arc<View>) -> bool,
) -> Arc<View> {
    within(what, watch.wait_for(ok)).await.expect("watch").clone()
}

/// Waits until exactly `waiting` sessions are queued for the lock.
async fn queued(nodes: &Nodes, waiting: usize) {
    within(format!("queueing {waiting}"), async {
        while nodes.at(0).inspect(&LOCK).await.expect("inspect").waiting != waiting {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    })
    .await;
}

fn now() -> Instant {
    Instant::now()
}
