//! Membership changes through joint consensus.
//!
//! Invariants:
//! - Every change of voters goes through a joint configuration, so the old quorum must agree to it too.
//! - Any leader completes a joint configuration that it finds, even if the node that started the change is gone.
//! - A voter is removed only if a majority of the remaining voters responds.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Weak,
    time::Duration,
};

use futures::future::join_all;
use openraft::{
    ChangeMembers, EntryPayload, Precondition, ServerState,
    async_runtime::WatchReceiver as _,
    errors::{ChangeMembershipError, ClientWriteError, ForwardReason, RaftError},
    raft::ClientWriteResponse,
};
use tokio::time::{sleep, timeout};

use super::execute::failed;
use super::operation::OperateError;
use crate::cluster::node::Node;
use crate::cluster::node_state::{Metrics, NodeState};
use crate::cluster::peer::Request;
use crate::cluster::types::{Membership, NodeId, Peer, TypeConfig};

/// Interval between attempts to leave a joint configuration.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// Interval between attempts to propose a change while the leader is not ready for one.
const READY_INTERVAL: Duration = Duration::from_millis(10);
/// Timeout for probing a member.
pub(super) const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

type Written = Result<ClientWriteResponse<TypeConfig>, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>;

/// Completes interrupted membership changes while this node is the leader.
pub(in crate::cluster) async fn run(node: Weak<Node>, node_state: NodeState) {
    let leads_joint_config = |now: &Metrics| now.state == ServerState::Leader && is_joint(now);
    while node_state.wait_for(leads_joint_config).await.is_some() {
        let Some(node) = node.upgrade() else { return };
        if let Err(error) = node.finish_joint_change().await {
            tracing::debug!(%error, "failed to complete membership change; retrying");
        }
        drop(node);
        sleep(RETRY_INTERVAL).await;
    }
}

fn is_joint(now: &Metrics) -> bool {
    now.membership_config.membership().get_joint_config().len() > 1
}

/// Whether the leader has yet to commit an entry of its term, or to hear from a quorum.
fn is_too_early(error: &ClientWriteError<TypeConfig>) -> bool {
    match error {
        ClientWriteError::ChangeMembershipError(ChangeMembershipError::UncommittedLeaderLog(_)) => true,
        ClientWriteError::ForwardToLeader(forward) => forward.reason == ForwardReason::LeaseExpired,
        _ => false,
    }
}

impl Node {
    /// Returns the ids of the voters and of the learners.
    pub(crate) fn members(&self) -> (BTreeSet<NodeId>, BTreeSet<NodeId>) {
        let metrics = self.node_state.now();
        let membership = metrics.membership_config.membership();
        (membership.voter_ids().collect(), membership.non_write_voter_ids().collect())
    }

    /// Proposes a change of learners or addresses. After a timeout it may still commit.
    pub(crate) async fn change(&self, change: ChangeMembers<NodeId, Peer>) -> Result<(), OperateError> {
        let _guard = self.membership_lock.lock().await;
        self.write_change(change).await
    }

    /// Proposes the voters that `edit` makes of the present ones. After a timeout the change may still commit.
    pub(crate) async fn change_voters(
        &self,
        edit: impl FnOnce(&mut BTreeSet<NodeId>),
    ) -> Result<(), OperateError> {
        let _guard = self.membership_lock.lock().await;
        // openraft answers nothing while it waits for a stalled disk.
        let read = self.raft.with_raft_state(|state| state.membership_state.effective().clone());
        let now = timeout(self.timing.limit, read).await.map_err(failed)?.map_err(failed)?;
        let [voters] = now.membership().get_joint_config().as_slice() else {
            return Err(failed("an earlier membership change is still in progress"));
        };
        let mut next = voters.clone();
        edit(&mut next);
        let nodes: BTreeMap<_, _> = now.nodes().map(|(id, peer)| (*id, peer.clone())).collect();
        let joint = Membership::new(vec![voters.clone(), next], nodes).map_err(failed)?;
        // `change_membership` would skip the joint configuration if only one voter changes.
        let unchanged = || [Precondition::LastMembershipLogId { last_membership_log_id: *now.log_id() }];
        self.write(|| self.raft.append_membership(joint.clone(), EntryPayload::Blank, unchanged())).await?;
        self.write_change(ChangeMembers::AddVoterIds(BTreeSet::new())).await
    }

    async fn write_change(&self, change: ChangeMembers<NodeId, Peer>) -> Result<(), OperateError> {
        self.write(|| self.raft.change_membership(change.clone(), false)).await
    }

    /// Proposes a membership, as soon as the leader is ready for one.
    async fn write<F: Future<Output = Written>>(&self, propose: impl Fn() -> F) -> Result<(), OperateError> {
        let written = async {
            loop {
                match propose().await {
                    Err(RaftError::APIError(error)) if is_too_early(&error) => sleep(READY_INTERVAL).await,
                    outcome => return outcome,
                }
            }
        };
        match timeout(self.timing.limit, written).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(RaftError::APIError(
                ClientWriteError::ForwardToLeader(_) | ClientWriteError::LogEntryDiscarded(_),
            ))) => Err(failed("this node is no longer the leader")),
            Ok(Err(error)) => Err(failed(error)),
            Err(_) => Err(failed("not committed in time; outcome unknown")),
        }
    }

    /// Moves from a joint configuration, if there is one, to the new configuration.
    pub(crate) async fn finish_joint_change(&self) -> Result<(), OperateError> {
        let _guard = self.membership_lock.lock().await;
        let now = self.node_state.now();
        if !is_joint(&now) {
            return Ok(());
        }
        if *now.membership_config.log_id() > self.raft.metrics().borrow_watched().last_applied {
            return Err(failed("an earlier membership change is still in progress"));
        }
        let next = now.membership_config.membership().get_joint_config().last();
        if next.is_some_and(|next| !next.contains(&self.id)) {
            self.transfer(None).await?;
            return Err(failed("this node is being removed and has stepped down"));
        }
        self.write_change(ChangeMembers::AddVoterIds(BTreeSet::new())).await
    }

    /// Checks that the remaining voters have a quorum without `node`.
    pub(crate) async fn check_quorum_without(&self, node: NodeId) -> Result<(), OperateError> {
        let now = self.node_state.now();
        let membership = now.membership_config.membership();
        let rest: Vec<NodeId> = membership.voter_ids().filter(|id| *id != node).collect();
        let others = rest.iter().filter(|id| **id != self.id);
        let probes = others.filter_map(|id| Some((*id, membership.get_node(id)?))).map(async |(id, peer)| {
            let answer = self.rpc_client.send(Some(id), peer, Request::Identify, PROBE_TIMEOUT).await;
            answer.err().map(|_| peer.to_string())
        });
        let silent: Vec<String> = join_all(probes).await.into_iter().flatten().collect();
        if silent.is_empty() || silent.len() * 2 < rest.len() {
            return Ok(());
        }
        let silent = silent.join(", ");
        Err(failed(format!("the remaining voters would have no quorum; unreachable: {silent}")))
    }
}
