//! Who belongs to the cluster, and how that changes.
//!
//! Voters change in two steps: first majorities of both the old and the new ones decide together, then the new ones alone.
//!
//! **Invariants**: the first step is followed by the second, whatever becomes of whoever began: each leader completes what it
//! finds. No voter is taken out unless a majority of those that remain answers.
use std::{collections::BTreeSet, sync::Weak, time::Duration};

use futures::future::join_all;
use openraft::{
    ChangeMembers, ServerState,
    error::{ClientWriteError, RaftError},
};
use tokio::time::{sleep, timeout};

use super::execute::failed;
use super::operation::OperateError;
use crate::cluster::node::Node;
use crate::cluster::node_state::{Metrics, Standing};
use crate::cluster::peer::Request;
use crate::cluster::types::{NodeId, Peer};

/// Between two attempts to complete a change.
const PAUSE: Duration = Duration::from_millis(500);
/// How long a voter that is to remain may take to say that it is there.
const PRESENT: Duration = Duration::from_secs(2);

/// Completes changes of voters that were left half done, while this node leads.
pub(in crate::cluster) async fn run(node: Weak<Node>, standing: Standing) {
    let is_left = |now: &Metrics| now.state == ServerState::Leader && is_half_done(now);
    while standing.once(is_left).await.is_some() {
        let Some(node) = node.upgrade() else { return };
        if let Err(error) = node.complete().await {
            tracing::debug!(%error, "a change of voters is not complete yet");
        }
        drop(node);
        sleep(PAUSE).await;
    }
}

/// Whether the old voters still decide beside the new ones.
fn is_half_done(now: &Metrics) -> bool {
    now.membership_config.membership().get_joint_config().len() > 1
}

impl Node {
    /// Voters and learners.
    pub(crate) fn members(&self) -> (BTreeSet<NodeId>, BTreeSet<NodeId>) {
        let metrics = self.standing.now();
        let membership = metrics.membership_config.membership();
        (membership.voter_ids().collect(), membership.learner_ids().collect())
    }

    /// Changes members. What is not decided in time goes on.
    pub(crate) async fn change(&self, change: ChangeMembers<NodeId, Peer>) -> Result<(), OperateError> {
        let _one_at_a_time = self.changing.lock().await;
        self.write_change(change).await
    }

    async fn write_change(&self, change: ChangeMembers<NodeId, Peer>) -> Result<(), OperateError> {
        match timeout(self.timing.limit, self.raft.change_membership(change, false)).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_)))) => {
                Err(failed("this node does not lead any more"))
            }
            Ok(Err(error)) => Err(failed(error)),
            Err(_) => Err(failed("not decided in time; it may be yet")),
        }
    }

    /// Takes the second step of a change of voters, if there was only the first.
    pub(crate) async fn complete(&self) -> Result<(), OperateError> {
        let _one_at_a_time = self.changing.lock().await;
        let now = self.standing.now();
        if !is_half_done(&now) {
            return Ok(());
        }
        if *now.membership_config.log_id() > self.raft.metrics().borrow().last_applied {
            return Err(failed("an earlier change of voters is not decided yet"));
        }
        let next = now.membership_config.membership().get_joint_config().last();
        if next.is_some_and(|next| !next.contains(&self.id)) {
            self.transfer(None).await?;
            return Err(failed("this node is to leave, and does not lead any more"));
        }
        self.write_change(ChangeMembers::AddVoterIds(BTreeSet::new())).await
    }

    /// Makes sure that the voters can decide without this one.
    pub(crate) async fn can_spare(&self, node: NodeId) -> Result<(), OperateError> {
        let now = self.standing.now();
        let membership = now.membership_config.membership();
        let rest: Vec<NodeId> = membership.voter_ids().filter(|id| *id != node).collect();
        let others = rest.iter().filter(|id| **id != self.id);
        let asked = others.filter_map(|id| Some((*id, membership.get_node(id)?))).map(async |(id, peer)| {
            let answer = self.voice.ask(Some(id), peer, Request::Identify, PRESENT).await;
            answer.err().map(|_| peer.to_string())
        });
        let silent: Vec<String> = join_all(asked).await.into_iter().flatten().collect();
        if silent.is_empty() || silent.len() * 2 < rest.len() {
            return Ok(());
        }
        let silent = silent.join(", ");
        Err(failed(format!("the voters that remain would be no quorum, as these do not answer: {silent}")))
    }
}
