//! Triggered elections: leadership transfer, and fast failover when the leader's process has exited.
//!
//! A voter rejects candidates while the leader lease is valid. The candidate therefore votes for itself, sends that
//! vote to all voters ([`Request::Yield`]) to end their leases, and then starts a second election.
//!
//! Invariants:
//! - This module only starts elections early; Raft decides them.
//! - A leader stops proposing before a transfer, and waits until its successor has the whole log.
//! - A vote is only sent by the node that cast it, because openraft treats the node named in a vote as a candidate.
use std::{sync::Arc, sync::atomic::Ordering, time::Duration};

use futures::{
    StreamExt as _,
    future::join_all,
    stream::{FuturesOrdered, FuturesUnordered},
};
use openraft::{ServerState, async_runtime::WatchReceiver as _, raft};
use tokio::time::{Instant, sleep, timeout};

use super::admin::execute::failed;
use super::admin::operation::OperateError;
use super::messages::VoteRequest;
use super::network::CallError;
use super::node::Node;
use super::node_state::Metrics;
use super::peer::{LinkError, Request, Response};
use super::types::{LeaderId, LogId, NodeId, Peer, Vote};
use crate::spawn::spawn_boxed;

/// Timeout for the successor to replicate the last entries.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for a `Yield`, a probe, or this node's own vote.
const STEP_TIMEOUT: Duration = Duration::from_millis(500);
/// How long to probe a suspect leader. An exiting process may briefly accept connections, and a failed connection
/// attempt is followed by a backoff.
const PROBE_PERIOD: Duration = Duration::from_millis(1000);
/// Failover attempts before falling back to the election timeout.
const FAILOVER_ATTEMPTS: usize = 4;

/// Guard that clears the `leaving` flag however a transfer ends.
struct TransferGuard<'a>(&'a Node);

impl Drop for TransferGuard<'_> {
    fn drop(&mut self) {
        self.0.leaving.store(false, Ordering::Relaxed);
    }
}

impl Node {
    /// Transfers leadership to `to`, by default the most up-to-date reachable voter. Returns the new leader.
    ///
    /// # Errors
    /// If this node is not the leader, or no other voter could take over.
    pub async fn transfer(&self, to: Option<NodeId>) -> Result<NodeId, OperateError> {
        if to == Some(self.id) {
            return Ok(self.id);
        }
        let (to, peer) = self.successor(to).await?;
        self.leaving.store(true, Ordering::Relaxed);
        let _leaving = TransferGuard(self);
        self.caught_up(to, 0, CATCH_UP_TIMEOUT).await?;
        self.rpc_client
            .send(Some(to), &peer, Request::Campaign, self.timing.limit)
            .await
            .map_err(|error| failed(format!("{peer} refused leadership: {error}")))?;
        let elected = self.node_state.wait_for(|now| now.current_leader == Some(to));
        match timeout(self.timing.lease() * 3, elected).await {
            Ok(Some(_)) => Ok(to),
            _ => Err(failed("it was not elected in time")),
        }
    }

    /// Picks the successor. Unless one is named, voters are probed: a dead voter's log may be fully up to date.
    async fn successor(&self, to: Option<NodeId>) -> Result<(NodeId, Peer), OperateError> {
        let voters = self.other_voters()?;
        if let Some(node) = to {
            let named = voters.into_iter().find(|(id, _)| *id == node);
            return named.ok_or(OperateError::NoSuchMember { node });
        }
        if voters.is_empty() {
            return Err(failed("there is no other voter"));
        }
        let requests = voters.into_iter().map(async |(id, peer)| {
            let answer = self.rpc_client.send(Some(id), &peer, Request::Identify, STEP_TIMEOUT).await;
            answer.map(|_| (id, peer))
        });
        let mut answers = requests.collect::<FuturesOrdered<_>>();
        while let Some(answer) = answers.next().await {
            match answer {
                Ok(successor) => return Ok(successor),
                Err(error) => tracing::debug!(%error, "leadership transfer: skipping unreachable voter"),
            }
        }
        Err(failed("no other voter answers"))
    }

    /// The other voters, by descending match index.
    fn other_voters(&self) -> Result<Vec<(NodeId, Peer)>, OperateError> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let replication =
            metrics.replication.as_ref().ok_or_else(|| failed("this node is not the leader"))?;
        let membership = metrics.membership_config.membership();
        let others = membership.voter_ids().filter(|id| *id != self.id);
        let mut others: Vec<_> =
            others.filter_map(|id| Some((id, membership.get_node(&id)?.clone()))).collect();
        others.sort_by_key(|(id, _)| std::cmp::Reverse(replication.get(id).copied().flatten()));
        Ok(others)
    }

    /// Starts an election at the leader's request.
    pub(super) fn campaign(&self) -> Response {
        if let Some(node) = self.this.upgrade() {
            spawn_boxed(node.run_election());
        }
        Response::Done
    }

    async fn run_election(self: Arc<Self>) {
        let Some(vote) = self.become_candidate().await else { return };
        let metrics = self.node_state.now();
        let membership = metrics.membership_config.membership();
        let others = membership.voter_ids().filter(|id| *id != self.id);
        let requests = others.filter_map(|id| {
            let peer = membership.get_node(&id)?;
            Some(self.rpc_client.send(Some(id), peer, Request::Yield(vote), STEP_TIMEOUT))
        });
        let (mut answers, mut missing) =
            (requests.collect::<FuturesUnordered<_>>(), membership.voter_ids().count() / 2);
        while missing > 0
            && let Some(answer) = answers.next().await
        {
            match answer {
                Ok(_) => missing -= 1,
                Err(error) => tracing::debug!(%error, "yield request to voter failed"),
            }
        }
        // If the vote has changed, a new term would disrupt a better candidate or a new leader.
        if self.node_state.now().vote == vote {
            self.become_candidate().await;
        }
    }

    /// Triggers an election and returns this node's durable vote, or `None` if it did not become a candidate.
    async fn become_candidate(&self) -> Option<Vote> {
        let before = self.node_state.now().vote;
        if let Err(error) = self.raft.trigger().elect(false).await {
            tracing::warn!(%error, "failed to trigger election");
            return None;
        }
        let cast = self.node_state.wait_for(|now| now.vote != before || now.state == ServerState::Leader);
        let vote = timeout(STEP_TIMEOUT, cast).await.ok()??.vote;
        (!vote.is_committed() && vote.leader_id.node_id == self.id).then_some(vote)
    }

    /// Ends the leader lease in favour of a candidate, during a transfer or failover.
    pub(super) async fn yield_to(&self, from: Option<NodeId>, vote: Vote) -> Response {
        let (voters, _) = self.members();
        let candidate = Some(vote.leader_id.node_id);
        if vote.is_committed()
            || from.is_none()
            || candidate != from
            || !from.is_some_and(|id| voters.contains(&id))
        {
            let reason = "the vote names no candidate".to_owned();
            return Response::Refused(super::peer::Refusal::Unavailable { reason });
        }
        // openraft adopts a vote within the lease only if the request names the vote that it holds. The log of this
        // request passes every comparison, so its answer must stay here: the candidate still needs a vote request of
        // its own, which compares the real logs.
        let last_log_id = Some(LogId::new(LeaderId { term: u64::MAX, node_id: NodeId::MAX }, 0));
        let mut held = self.node_state.now().vote;
        loop {
            let request = raft::VoteRequest { vote, last_log_id, leadership_transfer_from: Some(held) };
            match self.raft.vote(request).await {
                // The metrics were behind.
                Ok(answer) if held < answer.vote && answer.vote < vote => held = answer.vote,
                Ok(_) => break,
                Err(error) => return Response::Unknown(error.to_string()),
            }
        }
        if let Some(node) = self.this.upgrade() {
            spawn_boxed(node.campaign_as_fallback(vote));
        }
        Response::Done
    }

    /// Campaigns if the candidate this node yielded to does not win, for example because its log is behind.
    async fn campaign_as_fallback(self: Arc<Self>, vote: Vote) {
        let Ok(_guard) = self.failover_lock.try_lock() else { return };
        let elected = self
            .node_state
            .wait_for(|now| now.vote.is_committed() && now.vote.leader_id().term >= vote.leader_id().term);
        if timeout(self.timing.heartbeat * 2 / 3, elected).await.is_err() {
            self.clone().run_election().await;
        }
    }

    /// Whether the process that was the leader at `peer` has exited.
    async fn is_gone(&self, id: NodeId, peer: &Peer) -> bool {
        let until = Instant::now() + PROBE_PERIOD;
        while Instant::now() < until {
            match self.rpc_client.send(Some(id), peer, Request::Identify, STEP_TIMEOUT).await {
                Err(CallError::Link(LinkError::Gone { .. })) => return true,
                // The request may have used a connection that died with the process.
                Err(CallError::Link(_)) => sleep(self.timing.heartbeat / 8).await,
                // A restarted process responds, but knows no leader.
                Ok(Response::Identity(now)) => return now.leader.is_none(),
                _ => return false,
            }
        }
        false
    }

    /// Starts an election immediately if the leader's process has exited.
    pub(super) async fn check_on_leader(self: Arc<Self>, leader: NodeId) {
        // The inbound and outbound connections close together; run only one check.
        let Ok(_guard) = self.failover_lock.try_lock() else { return };
        let Some((id, peer)) = self.leader().filter(|(id, _)| *id == leader) else { return };
        let lost = self.node_state.now().vote.leader_id().term;
        if !self.is_gone(id, &peer).await {
            return;
        }
        let is_replaced = |now: &Metrics| now.current_leader.is_some() && now.vote.leader_id().term > lost;
        tracing::info!(%peer, "leader process has exited; starting failover");
        for attempt in 0..FAILOVER_ATTEMPTS {
            let better = self.count_better_candidates(leader).await;
            if is_replaced(&self.node_state.now()) {
                return;
            }
            // Stagger the candidates by rank, because concurrent ones disrupt each other.
            if better.is_some_and(|better| better <= attempt) {
                self.clone().run_election().await;
            }
            let replaced = self.node_state.wait_for(is_replaced);
            if timeout(self.timing.heartbeat * 2 / 3, replaced).await.is_ok() {
                return;
            }
        }
    }

    /// Counts the reachable voters that rank above this one by last log id, then node id. `None` on a non-voter.
    async fn count_better_candidates(&self, gone: NodeId) -> Option<usize> {
        let metrics = self.node_state.now();
        let membership = metrics.membership_config.membership();
        if !membership.voter_ids().any(|id| id == self.id) {
            return None;
        }
        let own = (self.log.summary().last, self.id);
        let others = membership.voter_ids().filter(|id| *id != self.id && *id != gone);
        let requests = others.filter_map(|id| {
            let peer = membership.get_node(&id)?;
            // This vote is always rejected, but the response carries the peer's last log id.
            let request = Request::Vote(VoteRequest::new(Vote::new(0, 0), None));
            Some(async move {
                match self.rpc_client.send(Some(id), peer, request, self.timing.heartbeat).await {
                    Ok(Response::Vote(Ok(answer))) => (answer.last_log_id, id) > own,
                    _ => false,
                }
            })
        });
        Some(join_all(requests).await.into_iter().filter(|better| *better).count())
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;
    use crate::{
        cluster::{
            Timing,
            net::{Network, Secret, Security},
        },
        testing::MemoryDisk,
    };

    #[tokio::test]
    async fn exiting_peer_that_still_accepts_is_detected_as_gone() {
        let secret = Secret::new(b"the secret of this test");
        let network = Network::new("c".into(), "n".into(), Security { secret, tls: None }).await.unwrap();
        let me = Peer { name: "me".into(), address: "127.0.0.1:1".into() };
        let disk = MemoryDisk::default().attach();
        let node = Node::open(disk, me, Arc::new(network), Timing::default()).await.unwrap();
        let dying = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let peer = Peer { name: "dying".into(), address: dying.local_addr().unwrap().to_string() };
        let dies = tokio::spawn(async move {
            // The kernel accepts the connection, but it is never served.
            drop(dying.accept().await.unwrap());
        });
        assert!(node.is_gone(9, &peer).await);
        dies.await.unwrap();
        node.stop().await;
    }
}
