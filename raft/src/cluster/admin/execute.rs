//! Executes operator commands: membership changes, leadership transfer, backup and restore.
//!
//! Invariants:
//! - The leader changes membership one step at a time, and each step is a log entry.
//! - A node is added only if it belongs to no cluster or to this one.
//! - A member that answers never loses its name or its address to a copy.
use std::time::Duration;

use futures::future::BoxFuture;
use openraft::{ChangeMembers, async_runtime::WatchReceiver as _};
use tokio::time::{Instant, sleep};

use super::backup;
use super::members::PROBE_TIMEOUT;
use super::operation::{OperateError, Operation, OperationOutcome};
use crate::cluster::network::CallError;
use crate::cluster::node::Node;
use crate::cluster::peer::{Identity, Refusal, Request, Response};
use crate::cluster::types::{ClusterId, NodeId, Peer};
use crate::{Replica as _, command::Command, machine::State};

const MAX_VOTERS: usize = 5;
/// Timeout for a new node to replicate the log.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of entries by which a learner may lag when it is promoted.
const MAX_PROMOTION_LAG: u64 = 64;

type Outcome = Result<OperationOutcome, OperateError>;

#[expect(clippy::needless_pass_by_value, reason = "passed to `map_err`")]
pub(crate) fn failed(reason: impl ToString) -> OperateError {
    OperateError::Failed { reason: reason.to_string() }
}

impl Node {
    /// Executes an operation, forwarding it to the leader if necessary.
    ///
    /// # Errors
    /// [`OperateError`] if the operation failed.
    pub async fn operate(&self, operation: Operation) -> Outcome {
        self.operate_boxed(operation).await
    }

    /// Boxed, so that a calling crate does not compile it again.
    #[inline(never)]
    fn operate_boxed(&self, operation: Operation) -> BoxFuture<'_, Outcome> {
        Box::pin(self.execute(operation))
    }

    async fn execute(&self, operation: Operation) -> Outcome {
        match operation {
            Operation::Init { peers } => self.init(peers).await.map(OperationOutcome::Initialized),
            Operation::Status => Ok(OperationOutcome::Status(Box::new(self.status()))),
            _ if self.log.summary().cluster.is_none() => Err(OperateError::NoCluster),
            operation => match self.leader() {
                Some((id, _)) if id == self.id => self.operate_as_leader(operation).await,
                Some((id, peer)) => self.forward(id, &peer, operation).await,
                None => Err(failed("no leader is known")),
            },
        }
    }

    async fn forward(&self, id: NodeId, peer: &Peer, operation: Operation) -> Outcome {
        match self.rpc_client.send(Some(id), peer, Request::Operate(operation), CATCH_UP_TIMEOUT * 2).await {
            Ok(Response::Operated(outcome)) => outcome,
            Ok(_) => Err(failed("unexpected response from the leader")),
            Err(error) => Err(failed(error)),
        }
    }

    /// Executes an operation on this node, which must be the leader.
    async fn operate_as_leader(&self, operation: Operation) -> Outcome {
        match operation {
            Operation::Init { .. } | Operation::Status => Err(failed("not a leader operation")),
            Operation::Add { peer } => self.add(peer).await.map(OperationOutcome::Added),
            Operation::Promote { node } => self.promote(node).await,
            Operation::Remove { node } if node == self.id => self.leave().await,
            Operation::Remove { node } => self.remove(node).await,
            Operation::Replace { dead, peer } => self.replace(dead, peer).await.map(OperationOutcome::Added),
            Operation::TransferLeader { to } => self.transfer(to).await.map(OperationOutcome::Transferred),
            Operation::Backup => {
                self.catch_up().await.map_err(failed)?;
                let cluster = self.log.summary().cluster;
                backup::write(cluster, self.ledger.look(State::clone))
                    .map(OperationOutcome::Backup)
                    .map_err(failed)
            }
            Operation::Restore { backup, floor } => {
                let old = backup::read(&backup)?;
                let now = self.ledger.look(State::incarnation);
                let floor = floor.map_or(0, crate::Token::incarnation);
                let incarnation = old.incarnation().max(now).max(floor).saturating_add(1);
                self.submit(Command::Incarnate { incarnation }).await.map_err(failed)?;
                Ok(OperationOutcome::Restored(incarnation))
            }
        }
    }

    async fn add(&self, peer: Peer) -> Result<NodeId, OperateError> {
        let cluster = self.log.summary().cluster.ok_or(OperateError::NoCluster)?;
        if peer.address == self.me.address {
            // This node's own address changed. It does not send RPCs to itself.
            self.refuse_copy(&peer, &self.identity()).await?;
            self.set_nodes([(self.id, peer)].into()).await?;
            return Ok(self.id);
        }
        let found = self.identify_for(&peer, cluster).await?;
        self.refuse_copy(&peer, &found).await?;
        let id = found.node;
        if found.cluster.is_none() {
            // A leader without a majority would bind the new node to a cluster that may be lost for good.
            self.catch_up().await.map_err(failed)?;
        }
        let claim = self.rpc_client.send(Some(id), &peer, Request::Claim(cluster), self.timing.limit).await;
        claim.map_err(|error| unreachable_peer(&peer, &error))?;
        self.set_nodes([(id, peer)].into()).await?;
        Ok(id)
    }

    /// Fails if adding `peer`, at whose address `found` answers, would rename a member or move it to a copy.
    async fn refuse_copy(&self, peer: &Peer, found: &Identity) -> Result<(), OperateError> {
        let recorded = self.node_state.now().membership_config.membership().get_node(&found.node).cloned();
        let Some(member) = recorded else { return Ok(()) };
        // A caller that does not know a node's name uses its address.
        if ![&found.peer.name, &member.name, &peer.address].contains(&&peer.name) {
            return Err(failed(format!(
                "{peer} has the address of the member {member}; each node must advertise its own"
            )));
        }
        if member.address == peer.address {
            return Ok(());
        }
        // One node may answer at two addresses, but it then describes itself in the same way at both.
        let original = self.description_of(found.node, &member).await;
        if original.is_some_and(|original| original != found.peer) {
            return Err(failed(format!(
                "{peer} has a copy of the state of the running member {member}; it must start with an empty state, and \
                 advertise its own address"
            )));
        }
        Ok(())
    }

    /// The name and address that a member gives for itself, if it answers at its recorded address.
    async fn description_of(&self, id: NodeId, member: &Peer) -> Option<Peer> {
        if id == self.id {
            return Some(self.me.clone());
        }
        match self.rpc_client.send(Some(id), member, Request::Identify, PROBE_TIMEOUT).await {
            Ok(Response::Identity(identity)) => Some(identity.peer),
            _ => None,
        }
    }

    /// Fetches the identity of a node that belongs to no cluster or to `own`.
    pub(crate) async fn identify_for(&self, peer: &Peer, own: ClusterId) -> Result<Identity, OperateError> {
        match self.rpc_client.send(None, peer, Request::Identify, self.timing.limit).await {
            Ok(Response::Identity(identity)) => match identity.cluster {
                Some(cluster) if cluster != own => Err(OperateError::Taken { peer: peer.clone(), cluster }),
                _ => Ok(identity),
            },
            Ok(_) => Err(failed("unexpected response from the peer")),
            Err(CallError::Refused(Refusal::OtherCluster { cluster: Some(cluster) })) => {
                Err(OperateError::Taken { peer: peer.clone(), cluster })
            }
            Err(error) => Err(unreachable_peer(peer, &error)),
        }
    }

    async fn promote(&self, node: NodeId) -> Outcome {
        self.finish_joint_change().await?;
        let (voters, learners) = self.members();
        if voters.contains(&node) {
            return Ok(OperationOutcome::Done);
        }
        if !learners.contains(&node) {
            return Err(OperateError::NoSuchMember { node });
        }
        if voters.len() >= MAX_VOTERS {
            return Err(OperateError::TooManyVoters);
        }
        self.caught_up(node, MAX_PROMOTION_LAG, CATCH_UP_TIMEOUT).await?;
        self.change_voters(|voters| voters.extend([node])).await?;
        Ok(OperationOutcome::Done)
    }

    async fn remove(&self, node: NodeId) -> Outcome {
        self.finish_joint_change().await?;
        let (voters, learners) = self.members();
        if voters.contains(&node) {
            self.check_quorum_without(node).await?;
            self.change_voters(|voters| voters.retain(|voter| *voter != node)).await?;
        } else if learners.contains(&node) {
            self.change(ChangeMembers::RemoveNodes([node].into())).await?;
        } else {
            return Err(OperateError::NoSuchMember { node });
        }
        Ok(OperationOutcome::Done)
    }

    /// Transfers leadership, then has the new leader remove this node.
    async fn leave(&self) -> Outcome {
        self.check_quorum_without(self.id).await?;
        let to = self.transfer(None).await?;
        let (id, peer) = self.leader().filter(|(id, _)| *id == to).ok_or_else(|| failed("no leader"))?;
        Box::pin(self.forward(id, &peer, Operation::Remove { node: self.id })).await
    }

    async fn replace(&self, dead: NodeId, peer: Peer) -> Result<NodeId, OperateError> {
        self.finish_joint_change().await?;
        let (voters, learners) = self.members();
        if !voters.contains(&dead) && !learners.contains(&dead) || dead == self.id {
            return Err(OperateError::NoSuchMember { node: dead });
        }
        let id = self.add(peer).await?;
        if id == dead {
            return Err(failed("the node at this address is the one to be replaced"));
        }
        if voters.contains(&dead) {
            self.caught_up(id, MAX_PROMOTION_LAG, CATCH_UP_TIMEOUT).await?;
            let voters = voters.into_iter().filter(|voter| *voter != dead).chain([id]).collect();
            self.change_voters(|present| *present = voters).await?;
        } else {
            self.change(ChangeMembers::RemoveNodes([dead].into())).await?;
        }
        Ok(id)
    }

    /// Waits until `node` lags by at most `max_lag` entries.
    pub(crate) async fn caught_up(
        &self,
        node: NodeId,
        max_lag: u64,
        limit: Duration,
    ) -> Result<(), OperateError> {
        let until = Instant::now() + limit;
        loop {
            let (last, matched) = {
                let metrics = self.raft.metrics();
                let metrics = metrics.borrow_watched();
                let replication = metrics.replication.as_ref();
                let replication = replication.ok_or_else(|| failed("this node is no longer the leader"))?;
                (metrics.last_log_index, replication.get(&node).copied().flatten())
            };
            match (last, matched) {
                (Some(last), Some(matched)) if matched.index + max_lag >= last => return Ok(()),
                (None, _) => return Ok(()),
                _ if Instant::now() > until => return Err(failed("the node did not catch up with the log")),
                _ => sleep(Duration::from_millis(5)).await,
            }
        }
    }
}

fn unreachable_peer(peer: &Peer, error: &CallError) -> OperateError {
    OperateError::Silent { peer: peer.clone(), reason: error.to_string() }
}
