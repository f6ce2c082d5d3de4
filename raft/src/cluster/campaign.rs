//! Elections that somebody asked for: a leader that goes, or one that is gone.
//!
//! A voter that has heard from a leader within a lease refuses to elect another. Who wants to lead because the
//! leader asks for it, or because the leader's process is gone, therefore votes for itself, shows that vote to all voters
//! ([`Request::Yield`]), which ends their trust in the leader, and then stands for election once more.
//!
//! **Invariants**: nothing here decides an election, it only makes one happen sooner. A leader proposes nothing more before
//! it lets go, and its successor has all of its log by then. Nobody sees a vote for a node that the node has not cast itself, as
//! the engine takes whoever is named in its vote for somebody who stands.
use std::{sync::Arc, sync::atomic::Ordering, time::Duration};

use futures::{
    StreamExt as _,
    future::join_all,
    stream::{FuturesOrdered, FuturesUnordered},
};
use openraft::{ServerState, Snapshot, raft::VoteRequest};
use tokio::time::{Instant, sleep, timeout};

use super::admin::execute::failed;
use super::admin::operation::OperateError;
use super::network::CallError;
use super::node::Node;
use super::node_state::Metrics;
use super::peer::{LinkError, Request, Response};
use super::storage::snapshot::Meta;
use super::types::{NodeId, Peer, Vote};

/// How long a successor may take to get the last entries.
const LAST_ENTRIES: Duration = Duration::from_secs(2);
/// How long to wait for voters to yield, and for a leader that may be gone.
const PROMPT: Duration = Duration::from_millis(500);
/// For how long it is asked whether the leader is still there: one that dies may be reached a moment longer than it answers, and
/// after a failed attempt there is a pause.
const PROBING: Duration = Duration::from_millis(1000);
/// How often it is tried to have a leader that is gone replaced, before that is left to timers.
const ATTEMPTS: usize = 4;

/// Takes back that a leader is leaving, however the attempt ends.
struct Leaving<'a>(&'a Node);

impl Drop for Leaving<'_> {
    fn drop(&mut self) {
        self.0.leaving.store(false, Ordering::Relaxed);
    }
}

impl Node {
    /// Has another voter lead; of those that answer, the one that has most of the log if none is named. Says which.
    ///
    /// # Errors
    /// If this node does not lead, or nobody else could.
    pub async fn transfer(&self, to: Option<NodeId>) -> Result<NodeId, OperateError> {
        if to == Some(self.id) {
            return Ok(self.id);
        }
        let (to, peer) = self.successor(to).await?;
        self.leaving.store(true, Ordering::Relaxed);
        let _leaving = Leaving(self);
        self.caught_up(to, 0, LAST_ENTRIES).await?;
        self.voice
            .ask(Some(to), &peer, Request::Campaign, self.timing.limit)
            .await
            .map_err(|error| failed(format!("{peer} does not want to lead: {error}")))?;
        let elected = self.standing.once(|now| now.current_leader == Some(to));
        match timeout(self.timing.lease() * 3, elected).await {
            Ok(Some(_)) => Ok(to),
            _ => Err(failed("it was not elected in time")),
        }
    }

    /// Who is to lead next. One that is not named has to answer: a voter that is dead may have as much of the log as any.
    async fn successor(&self, to: Option<NodeId>) -> Result<(NodeId, Peer), OperateError> {
        let voters = self.other_voters()?;
        if let Some(node) = to {
            let named = voters.into_iter().find(|(id, _)| *id == node);
            return named.ok_or(OperateError::NoSuchMember { node });
        }
        if voters.is_empty() {
            return Err(failed("there is no other voter"));
        }
        let asked = voters.into_iter().map(async |(id, peer)| {
            let answer = self.voice.ask(Some(id), &peer, Request::Identify, PROMPT).await;
            answer.map(|_| (id, peer))
        });
        let mut answers = asked.collect::<FuturesOrdered<_>>();
        while let Some(answer) = answers.next().await {
            match answer {
                Ok(successor) => return Ok(successor),
                Err(error) => tracing::debug!(%error, "a voter cannot lead"),
            }
        }
        Err(failed("no other voter answers"))
    }

    /// The voters but for this node, who has most of the log first.
    fn other_voters(&self) -> Result<Vec<(NodeId, Peer)>, OperateError> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        let replication = metrics.replication.as_ref().ok_or_else(|| failed("this node does not lead"))?;
        let membership = metrics.membership_config.membership();
        let others = membership.voter_ids().filter(|id| *id != self.id);
        let mut others: Vec<_> =
            others.filter_map(|id| Some((id, membership.get_node(&id)?.clone()))).collect();
        others.sort_by_key(|(id, _)| std::cmp::Reverse(replication.get(id).copied().flatten()));
        Ok(others)
    }

    /// Stands for election because the leader asks for it.
    pub(super) fn campaign(&self) -> Response {
        if let Some(node) = self.this.upgrade() {
            tokio::spawn(node.stand());
        }
        Response::Done
    }

    async fn stand(self: Arc<Self>) {
        let Some(vote) = self.candidacy().await else { return };
        let metrics = self.standing.now();
        let membership = metrics.membership_config.membership();
        let others = membership.voter_ids().filter(|id| *id != self.id);
        let asked = others.filter_map(|id| {
            let peer = membership.get_node(&id)?;
            Some(self.voice.ask(Some(id), peer, Request::Yield(vote), PROMPT))
        });
        let (mut answers, mut missing) =
            (asked.collect::<FuturesUnordered<_>>(), membership.voter_ids().count() / 2);
        while missing > 0
            && let Some(answer) = answers.next().await
        {
            match answer {
                Ok(_) => missing -= 1,
                Err(error) => tracing::debug!(%error, "a voter does not yield"),
            }
        }
        // Whoever stands with a greater vote, or was elected by now, would be unseated by a newer term.
        if self.standing.now().vote == vote {
            self.candidacy().await;
        }
    }

    /// Stands for election. Says its vote, which is durable; none if it leads already, or is not to.
    async fn candidacy(&self) -> Option<Vote> {
        let before = self.standing.now().vote;
        if let Err(error) = self.raft.trigger().elect().await {
            tracing::warn!(%error, "cannot stand for election");
            return None;
        }
        let cast = self.standing.once(|now| now.vote != before || now.state == ServerState::Leader);
        let vote = timeout(PROMPT, cast).await.ok()??.vote;
        (!vote.is_committed() && vote.leader_id().voted_for() == Some(self.id)).then_some(vote)
    }

    /// Stops trusting the leader, for a voter that stands because the leader goes or is gone.
    pub(super) async fn yield_to(&self, from: Option<NodeId>, vote: Vote) -> Response {
        let (voters, _) = self.members();
        let candidate = vote.leader_id().voted_for();
        if vote.is_committed()
            || from.is_none()
            || candidate != from
            || !from.is_some_and(|id| voters.contains(&id))
        {
            let reason = "this is nobody's vote".to_owned();
            return Response::Refused(super::peer::Refusal::Unavailable { reason });
        }
        // A snapshot of nothing carries a vote past the lease. It is older than what is here and not installed, and it does
        // not grant the vote: that takes a request, for which logs are compared.
        let nothing = Snapshot { meta: Meta::default(), snapshot: Box::default() };
        match self.raft.install_full_snapshot(vote, nothing).await {
            Ok(_) => {
                if let Some(node) = self.this.upgrade() {
                    tokio::spawn(node.stand_in(vote));
                }
                Response::Done
            }
            Err(error) => Response::Unknown(error.to_string()),
        }
    }

    /// Stands for election if the one that was yielded to is not elected: its log may be behind.
    async fn stand_in(self: Arc<Self>, vote: Vote) {
        let Ok(_checking) = self.checking.try_lock() else { return };
        let elected = self
            .standing
            .once(|now| now.vote.is_committed() && now.vote.leader_id().term >= vote.leader_id().term);
        if timeout(self.timing.heartbeat * 2 / 3, elected).await.is_err() {
            self.clone().stand().await;
        }
    }

    /// Whether nothing listens any more where a node was.
    async fn is_gone(&self, id: NodeId, peer: &Peer) -> bool {
        let until = Instant::now() + PROBING;
        while Instant::now() < until {
            match self.voice.ask(Some(id), peer, Request::Identify, PROMPT).await {
                Err(CallError::Link(LinkError::Gone { .. })) => return true,
                // The question may have gone out on a connection that died with the process.
                Err(CallError::Link(_)) => sleep(self.timing.heartbeat / 8).await,
                // Another process of it may have been started by now.
                Ok(Response::Identity(now)) => return now.leader.is_none(),
                _ => return false,
            }
        }
        false
    }

    /// Has the leader replaced at once if its process is gone.
    pub(super) async fn check_on_leader(self: Arc<Self>, leader: NodeId) {
        // Connections in both directions end at the same time.
        let Ok(_checking) = self.checking.try_lock() else { return };
        let Some((id, peer)) = self.leader().filter(|(id, _)| *id == leader) else { return };
        let lost = self.standing.now().vote.leader_id().term;
        if !self.is_gone(id, &peer).await {
            return;
        }
        let is_replaced = |now: &Metrics| now.current_leader.is_some() && now.vote.leader_id().term > lost;
        tracing::info!(%peer, "the leader is gone");
        for attempt in 0..ATTEMPTS {
            let better = self.better_choices(leader).await;
            if is_replaced(&self.standing.now()) {
                return;
            }
            // Two that stand at the same time unseat each other.
            if better.is_some_and(|better| better <= attempt) {
                self.clone().stand().await;
            }
            let led = self.standing.once(is_replaced);
            if timeout(self.timing.heartbeat * 2 / 3, led).await.is_ok() {
                return;
            }
        }
    }

    /// How many voters are to be preferred to this one: those that answer and have more of the log, or as much and a greater id. None
    /// if this is no voter.
    async fn better_choices(&self, gone: NodeId) -> Option<usize> {
        let metrics = self.standing.now();
        let membership = metrics.membership_config.membership();
        if !membership.voter_ids().any(|id| id == self.id) {
            return None;
        }
        let own = (self.log.summary().last, self.id);
        let others = membership.voter_ids().filter(|id| *id != self.id && *id != gone);
        let asked = others.filter_map(|id| {
            let peer = membership.get_node(&id)?;
            // Nobody grants this vote, and the answer says how far a log goes.
            let request = Request::Vote(VoteRequest::new(Vote::default(), None));
            Some(async move {
                match self.voice.ask(Some(id), peer, request, self.timing.heartbeat).await {
                    Ok(Response::Vote(Ok(answer))) => (answer.last_log_id, id) > own,
                    _ => false,
                }
            })
        });
        Some(join_all(asked).await.into_iter().filter(|better| *better).count())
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
    async fn one_that_still_takes_connections_while_it_dies_is_gone_in_the_end() {
        let secret = Secret::new(b"the secret of this test");
        let network = Network::new("c".into(), "n".into(), Security { secret, tls: None }).await.unwrap();
        let me = Peer { name: "me".into(), address: "127.0.0.1:1".into() };
        let disk = MemoryDisk::default().attach();
        let node = Node::open(disk, me, Arc::new(network), Timing::default()).await.unwrap();
        let dying = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let peer = Peer { name: "dying".into(), address: dying.local_addr().unwrap().to_string() };
        let dies = tokio::spawn(async move {
            // What connects is let in by the system and finds nobody.
            drop(dying.accept().await.unwrap());
        });
        assert!(node.is_gone(9, &peer).await);
        dies.await.unwrap();
        node.stop().await;
    }
}
