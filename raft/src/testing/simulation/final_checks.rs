//! Liveness and consistency checks that run after all faults are healed.
//!
//! Invariant: time limits use the simulated clock and start after healing.
use std::{future::Future, sync::Arc, time::Duration};

use tokio::time::{Instant, sleep, timeout};

use super::{GROUP, LOCKS, TTLS, actors::Role, hosts::Hosts};
use crate::{
    Client, CoordError, Coordinator as _, Group, GroupName, LockName, Member, MemberId, Replica as _, Terms,
    cluster::Node,
    testing::linear::{self, Step},
};

/// Time limit for agreeing on a leader (L1). It exceeds the 3 s of a failover, because a partitioned node keeps raising
/// its term and deposes the leader when it returns.
const ELECTION_LIMIT: Duration = Duration::from_secs(8);
/// Time limit for in-flight requests to time out and for dead processes' sessions to expire (L2, L5).
const SETTLE_LIMIT: Duration = Duration::from_secs(16);
/// Time limit for acquiring a free lock (L4).
const GRANT_LIMIT: Duration = Duration::from_secs(12);
/// Time limit for reassigning a departing member's shards (L3).
const HAND_OVER_LIMIT: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Waits for a condition, and records a violation on timeout.
async fn within(
    hosts: &Hosts,
    property: &str,
    what: &str,
    limit: Duration,
    mut condition: impl AsyncFnMut() -> bool,
) {
    let since = Instant::now();
    let met = timeout(limit, async {
        while !condition().await {
            sleep(POLL_INTERVAL).await;
        }
    });
    match met.await {
        Ok(()) => hosts.world.trace.note(format_args!("-- {what} after {:?}", since.elapsed())),
        Err(_) => hosts.world.trace.violation(property, format_args!("not so within {limit:?}: {what}")),
    }
}

/// Runs all final checks.
pub(super) async fn end(hosts: &Arc<Hosts>) {
    let world = &hosts.world;
    within(hosts, "L1", "one leader is known", ELECTION_LIMIT, async || hosts.leader_is_known().await).await;
    world.close();
    hosts.retire_removed_nodes().await;
    within(
        hosts,
        "L2",
        "every live member is in the group, and the group is stable",
        SETTLE_LIMIT,
        async || hosts.is_settled().await,
    )
    .await;
    // A lock whose holder died stays held until it expires.
    let longest = TTLS.iter().max().copied().unwrap_or_default();
    for host_id in 0..hosts.all.len() {
        let Some(client) = hosts.coordinator_of_member(host_id).await else { continue };
        for lock in LOCKS {
            let terms = Terms::waiting(GRANT_LIMIT).with_ttl(longest);
            let probed = timeout(GRANT_LIMIT, async {
                while let Err(error) = probe(hosts, &client, &lock, terms).await {
                    world.trace.note(format_args!("n{host_id} asks for {lock} again: {error}"));
                    sleep(POLL_INTERVAL).await;
                }
            });
            if probed.await.is_err() {
                world
                    .trace
                    .violation("L4", format_args!("n{host_id} did not get {lock} within {GRANT_LIMIT:?}"));
            }
        }
    }
    leave(hosts).await;
    within(hosts, "S10", "all copies are the same", ELECTION_LIMIT, async || hosts.agree().await).await;
    world.check_observations();
    if let Err(error) = linear::check(&world.history.calls()) {
        world.trace.violation("S3", error);
    }
}

/// Acquires and releases a lock, recording both in the history.
async fn probe(hosts: &Hosts, client: &Client, lock: &LockName, terms: Terms) -> Result<(), CoordError> {
    let history = &hosts.world.history;
    let begun = history.begin(Step::Take { lock: lock.clone(), token: None });
    let lease = client.acquire(lock, terms).await?;
    let token = lease.token();
    history.end(begun, Step::Take { lock: lock.clone(), token: Some(token) });
    hosts.world.record_grant(lock, lease.session(), token);
    let release_step = Step::GiveBack { lock: lock.clone(), token };
    // The lease may have lapsed before its grant arrived.
    let since = if lease.is_safe(Instant::now()) { history.begin(release_step.clone()) } else { begun };
    let released = lease.release().await;
    match released {
        Ok(()) => history.end(since, release_step),
        Err(_) => history.perhaps(since, release_step),
    }
    released
}

async fn timed<T>(limit: Duration, future: impl Future<Output = T>) -> Option<T> {
    timeout(limit, future).await.ok()
}

/// Joins two members to a new group. When one leaves, the other must get all shards immediately.
async fn leave(hosts: &Hosts) {
    const ASIDE: Group = Group::sharded(GroupName::literal("aside"), super::SHARDS);
    let world = &hosts.world;
    let mut memberships = Vec::new();
    for host_id in 0..hosts.all.len() {
        let Some(client) = hosts.coordinator_of_member(host_id).await else { continue };
        let me = Member::new(MemberId::literal("aside"), "sim");
        match timed(GRANT_LIMIT, client.join(&ASIDE, me)).await {
            Some(Ok(membership)) => memberships.push(membership),
            other => {
                world
                    .trace
                    .violation("L5", format_args!("n{host_id} cannot join: {:?}", other.map(Result::err)));
            }
        }
        if memberships.len() == 2 {
            break;
        }
    }
    let since = Instant::now();
    let Some(survivor) = memberships.pop() else { return };
    for membership in memberships {
        if let Err(error) = membership.leave().await {
            world.trace.violation("L3", format_args!("cannot leave: {error}"));
        }
    }
    within(hosts, "L3", "the other one has everything", HAND_OVER_LIMIT, async || {
        let held = survivor.holdings(Instant::now());
        held.iter().map(|held| held.last - held.first + 1).sum::<u16>() == super::SHARDS
    })
    .await;
    if since.elapsed() > HAND_OVER_LIMIT {
        world.trace.violation("L3", format_args!("leaving took {:?}", since.elapsed()));
    }
    if timed(GRANT_LIMIT, survivor.leave()).await.is_none() {
        world.trace.violation("L3", "the last one cannot leave");
    }
}

impl Hosts {
    /// Whether all running members, including the leader, agree on the leader.
    async fn leader_is_known(&self) -> bool {
        let Some(leader) = self.leader().await else { return false };
        let Some(id) = self.id(leader).await else { return false };
        let nodes = self.members().await;
        !nodes.is_empty() && nodes.iter().all(|(_, node)| node.leader().is_some_and(|(known, _)| known == id))
    }

    /// The running nodes in the leader's membership.
    async fn members(&self) -> Vec<(usize, Arc<Node>)> {
        let Some(leader) = self.leader().await else { return Vec::new() };
        let Some(status) = self.node(leader).await.map(|node| node.status()) else { return Vec::new() };
        let mut nodes = self.nodes().await;
        nodes.retain(|(_, node)| status.members.iter().any(|member| member.node == node.id()));
        nodes
    }

    /// Stops nodes that were removed from the cluster without being notified.
    async fn retire_removed_nodes(&self) {
        let members = self.members().await;
        if members.is_empty() {
            return;
        }
        for (host_id, host) in self.all.iter().enumerate() {
            let is_member = members.iter().any(|(at, _)| *at == host_id);
            if host.has_log() && !host.roles().is_empty() && !is_member {
                self.retire(host_id).await;
            }
        }
    }

    /// The coordinator of a host that is a client or a current member.
    async fn coordinator_of_member(&self, host_id: usize) -> Option<Arc<Client>> {
        let is_client = self.all.get(host_id).is_some_and(|host| !host.has_log());
        let is_member = self.members().await.iter().any(|(at, _)| *at == host_id);
        if is_client || is_member { self.coordinator(host_id).await } else { None }
    }

    /// Whether the group has exactly the live members and no release is pending.
    async fn is_settled(&self) -> bool {
        let mut expected = 0;
        for (host_id, host) in self.all.iter().enumerate() {
            let joins_group = host.roles().contains(&Role::Member);
            expected += usize::from(joins_group && self.coordinator_of_member(host_id).await.is_some());
        }
        let view = self.world.group(GROUP.name());
        view.members.len() == expected
            && view.spans.iter().all(|span| span.releasing.is_none())
            && self.world.holders.memberships() == expected
    }

    /// Whether every replica matches the oracle.
    async fn agree(&self) -> bool {
        let oracle = self.world.oracle().state().clone();
        for host_id in 0..self.all.len() {
            let Some(ledger) = self.ledger(host_id).await else { continue };
            if !ledger.agrees_with(&oracle) {
                return false;
            }
        }
        true
    }

    async fn ledger(&self, host_id: usize) -> Option<crate::Ledger> {
        self.coordinator_of_member(host_id).await?;
        let life = self.replica(host_id).await?;
        Some(life.ledger().clone())
    }
}
