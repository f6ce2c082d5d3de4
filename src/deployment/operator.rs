//! Administration client for the coordinator cluster, usable from any host that has the configuration.
//!
//! Invariants:
//! - An operation is retried on another node only if it certainly was not executed.
//! - Status queries change nothing.

use std::collections::BTreeMap;
use std::time::Duration;

pub(crate) use coordinator::cluster::admin::operation::{MemberStatus, Operation, OperationOutcome, Status};
use coordinator::cluster::net::Network;
use coordinator::cluster::{Call, Identity, Link, LinkError, NodeId, OperateError, Peer, Request, Response};
use ordain_config::{CoordinatorKind, Settings};
use serde::Serialize;
use thiserror::Error;
use tokio::time::{Instant, sleep};

use super::{StartError, cluster};

const QUERY_TIMEOUT: Duration = Duration::from_secs(3);
/// Long, because a membership change may have to wait for a new node to catch up.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(90);
/// How long an operation is repeated while there is no leader, or a new node is silent.
const RETRY_SPAN: Duration = Duration::from_secs(10);
/// How every release refuses an operation that it has not begun, for lack of a leader.
const NO_LEADER: &str = "no leader is known";

/// Why a cluster operation failed.
#[derive(Debug, Error)]
pub enum OperatorError {
    /// The configured coordinator is not a Raft cluster.
    #[error(
        "this configuration has no Raft cluster, because [coordinator] kind is not \"raft\": use a producer's file. \
         `ordain cluster status` also works with --at HOST:PORT, given the cluster's secret or certificates in \
         [coordinator.raft], such as by ORDAIN__COORDINATOR__RAFT__SECRET"
    )]
    NoCluster,
    /// The configured certificates cannot be loaded.
    #[error(transparent)]
    Start(#[from] StartError),
    /// No node could be reached.
    #[error("no cluster node is reachable: {reason}")]
    Silent {
        /// The error of the last attempt.
        reason: String,
    },
    /// The request was sent but no valid response arrived, so it may have been executed.
    #[error("outcome unknown, the operation may have been applied: {reason}")]
    Unknown {
        /// The cause.
        reason: String,
    },
    /// The cluster rejected the operation.
    #[error(transparent)]
    Refused(#[from] OperateError),
    /// The name matches several members.
    #[error("{name} matches several members; specify one by id: {found}")]
    Ambiguous {
        /// The requested name.
        name: String,
        /// The matching members.
        found: String,
    },
    /// The name matches no member.
    #[error("{name} is not the name, address or id of a node; known: {known}")]
    NoSuchNode {
        /// The requested name.
        name: String,
        /// All members.
        known: String,
    },
}

/// Cluster status and the reachability of each node.
#[derive(Debug, Clone, Serialize)]
pub struct Overview {
    /// Status reported by the leader or, failing that, by the most up-to-date node.
    pub status: Status,
    /// Probe results for all members and configured peers.
    pub answering: Vec<Answering>,
}

/// Result of probing one node.
#[derive(Debug, Clone, Serialize)]
pub struct Answering {
    /// The probed address.
    pub address: String,
    /// The node's identity, or `None` if it did not respond.
    pub identity: Option<Identity>,
}

/// Administration client for a cluster.
#[derive(Debug)]
pub struct Operator {
    network: Network,
    peers: Vec<Peer>,
}

impl Operator {
    /// Creates a client for the configured cluster. `at` is put first in the peer list.
    ///
    /// # Errors
    /// If no cluster is configured or its certificates cannot be loaded.
    pub async fn new(config: &Settings, at: Option<String>) -> Result<Self, OperatorError> {
        if config.coordinator.kind != CoordinatorKind::Raft {
            return Err(OperatorError::NoCluster);
        }
        let network = cluster::network(config).await?;
        let mut peers = cluster::peers(&config.coordinator.raft);
        if let Some(address) = at {
            peers.retain(|peer| peer.address != address);
            peers.insert(0, Peer { name: address.clone(), address });
        }
        Ok(Self { network, peers })
    }

    /// Runs an operation on the first node that can execute it.
    ///
    /// # Errors
    /// If the cluster rejects it, no node is reachable or the outcome is unknown.
    pub async fn operate(&self, operation: &Operation) -> Result<OperationOutcome, OperatorError> {
        let deadline = Instant::now() + RETRY_SPAN;
        loop {
            let outcome = self.operate_once(operation).await;
            let may_pass = match &outcome {
                // The operation before this one may have caused an election.
                Err(OperatorError::Refused(OperateError::Failed { reason })) => reason == NO_LEADER,
                // The leader reconnects to a node that has just started only after its back-off.
                Err(OperatorError::Refused(OperateError::Silent { .. })) => true,
                _ => false,
            };
            if !may_pass || Instant::now() >= deadline {
                return outcome;
            }
            sleep(RETRY_SPAN / 50).await;
        }
    }

    async fn operate_once(&self, operation: &Operation) -> Result<OperationOutcome, OperatorError> {
        let mut refused = None;
        for (_, peer) in self.statuses_by_recency().await? {
            match self.send(peer, operation.clone(), OPERATION_TIMEOUT).await {
                Ok(Err(error @ OperateError::NoCluster)) => refused = Some(error.into()),
                Ok(answer) => return Ok(answer?),
                Err(error @ OperatorError::Silent { .. }) => refused = Some(error),
                Err(error) => return Err(error),
            }
        }
        Err(refused.unwrap_or_else(|| OperatorError::Silent { reason: "no node is configured".to_owned() }))
    }

    /// Bootstraps a cluster from all configured peers, without waiting for the automatic bootstrap.
    ///
    /// # Errors
    /// See [`Self::operate`]. Also fails if a peer is unreachable or already belongs to a cluster.
    pub async fn init(&self) -> Result<OperationOutcome, OperatorError> {
        let Some((first, others)) = self.peers.split_first() else {
            return Err(OperatorError::Silent { reason: "no node is configured".to_owned() });
        };
        let mut peers = Vec::new();
        for peer in others {
            let name = self.identify(peer).await.map_or_else(|| peer.name.clone(), |one| one.peer.name);
            peers.push(Peer { name, address: peer.address.clone() });
        }
        Ok(self.send(first, Operation::Init { peers }, OPERATION_TIMEOUT).await??)
    }

    /// Returns the cluster status and probes every node.
    ///
    /// # Errors
    /// If no node responds.
    pub async fn overview(&self) -> Result<Overview, OperatorError> {
        let mut status = self.status().await?;
        let leader = status.members.iter().find(|member| Some(member.node) == status.leader);
        if let Some(leader) = leader.filter(|leader| leader.node != status.node)
            && let Ok(Ok(OperationOutcome::Status(better))) =
                self.send(&leader.peer.clone(), Operation::Status, QUERY_TIMEOUT).await
        {
            status = *better;
        }
        let mut addresses: Vec<&Peer> = status.members.iter().map(|member| &member.peer).collect();
        addresses.extend(self.peers.iter());
        addresses.sort_by(|one, other| one.address.cmp(&other.address));
        addresses.dedup_by(|one, other| one.address == other.address);
        let requests = addresses.into_iter().map(async |peer| Answering {
            address: peer.address.clone(),
            identity: self.identify(peer).await,
        });
        let answering = futures::future::join_all(requests).await;
        Ok(Overview { status, answering })
    }

    /// Resolves a member's id, name or address to its id.
    ///
    /// # Errors
    /// Unless exactly one member matches.
    pub async fn member(&self, name: &str) -> Result<NodeId, OperatorError> {
        single_match(name, &self.matching_members(name).await?)
    }

    /// Like [`Self::member`], for a member to be removed. If several match, picks the one that no longer responds,
    /// since a replacement node reuses the dead node's name and address.
    ///
    /// # Errors
    /// See [`Self::member`].
    pub async fn member_to_go(&self, name: &str) -> Result<NodeId, OperatorError> {
        let found = self.matching_members(name).await?;
        if found.len() == 1 {
            return single_match(name, &found);
        }
        let answers = futures::future::join_all(found.iter().map(|member| self.identify(&member.peer))).await;
        let is_alive = |(member, answer): &(&MemberStatus, Option<Identity>)| {
            answer.as_ref().is_some_and(|one| one.node == member.node)
        };
        let mut gone = found.iter().zip(answers).filter(|probe| !is_alive(probe));
        match (gone.next(), gone.next()) {
            (Some((one, _)), None) => Ok(one.node),
            _ => single_match(name, &found),
        }
    }

    /// Returns the members with this id, name or address; never empty.
    async fn matching_members(&self, name: &str) -> Result<Vec<MemberStatus>, OperatorError> {
        let members = self.status().await?.members;
        let is_match = |member: &&MemberStatus| {
            member.node.to_string() == name || member.peer.name == name || member.peer.address == name
        };
        let found: Vec<MemberStatus> = members.iter().filter(is_match).cloned().collect();
        if found.is_empty() {
            return Err(OperatorError::NoSuchNode {
                name: name.to_owned(),
                known: describe_members(&members),
            });
        }
        Ok(found)
    }

    /// Returns the peer at `address`, with the name it reports if it responds.
    pub async fn peer_at(&self, address: &str) -> Peer {
        let peer = Peer { name: address.to_owned(), address: address.to_owned() };
        match self.identify(&peer).await {
            Some(identity) => Peer { name: identity.peer.name, ..peer },
            None => peer,
        }
    }

    /// Returns the status of each responding node, most up-to-date first. A node that has just started or was removed
    /// may not know the leader or the latest entries.
    async fn statuses_by_recency(&self) -> Result<Vec<(Status, &Peer)>, OperatorError> {
        let requests = self.peers.iter().map(|peer| self.send(peer, Operation::Status, QUERY_TIMEOUT));
        let (mut found, mut unreachable) = (Vec::new(), "no node is configured".to_owned());
        for (answer, peer) in futures::future::join_all(requests).await.into_iter().zip(&self.peers) {
            match answer {
                Ok(Ok(OperationOutcome::Status(status))) => found.push((*status, peer)),
                Ok(Ok(_)) => unreachable = "unexpected response from a node".to_owned(),
                Ok(Err(error)) => unreachable = error.to_string(),
                Err(error) => unreachable = error.to_string(),
            }
        }
        // Terms of different clusters are not comparable, so a stray node's own cluster must lose by its size.
        let mut weights = BTreeMap::new();
        for (status, _) in &found {
            *weights.entry(status.cluster).or_insert(0_usize) += status.members.len();
        }
        let recency = |status: &Status| {
            let weight = weights.get(&status.cluster).copied();
            (status.cluster.is_some(), weight, status.leader.is_some(), status.term, status.index)
        };
        found.sort_by_key(|(status, _)| std::cmp::Reverse(recency(status)));
        if found.is_empty() { Err(OperatorError::Silent { reason: unreachable }) } else { Ok(found) }
    }

    async fn status(&self) -> Result<Status, OperatorError> {
        let first = self.statuses_by_recency().await?.into_iter().next();
        let unreachable = || OperatorError::Silent { reason: "no node is configured".to_owned() };
        first.map(|(status, _)| status).ok_or_else(unreachable)
    }

    async fn identify(&self, peer: &Peer) -> Option<Identity> {
        let call = Call { cluster: None, from: None, to: None, request: Request::Identify };
        match self.network.call(peer, call, QUERY_TIMEOUT).await {
            Ok(Response::Identity(identity)) => Some(identity),
            _ => None,
        }
    }

    async fn send(
        &self,
        peer: &Peer,
        operation: Operation,
        limit: Duration,
    ) -> Result<Result<OperationOutcome, OperateError>, OperatorError> {
        let call = Call { cluster: None, from: None, to: None, request: Request::Operate(operation) };
        match self.network.call(peer, call, limit).await {
            Ok(Response::Operated(outcome)) => Ok(outcome),
            Ok(Response::Refused(refusal)) => Err(OperatorError::Silent { reason: refusal.to_string() }),
            Ok(_) => Err(OperatorError::Unknown { reason: format!("unexpected response from {peer}") }),
            Err(error @ LinkError::Lost { .. }) => Err(OperatorError::Unknown { reason: error.to_string() }),
            Err(error) => Err(OperatorError::Silent { reason: error.to_string() }),
        }
    }
}

fn single_match(name: &str, found: &[MemberStatus]) -> Result<NodeId, OperatorError> {
    match found {
        [one] => Ok(one.node),
        _ => Err(OperatorError::Ambiguous { name: name.to_owned(), found: describe_members(found) }),
    }
}

fn describe_members(members: &[MemberStatus]) -> String {
    let describe_members: Vec<String> =
        members.iter().map(|one| format!("{} (id {})", one.peer, one.node)).collect();
    describe_members.join(", ")
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests may panic")]
mod tests {
    use coordinator::cluster::Node;
    use coordinator::testing::LIMIT;
    use tokio::time::{sleep, timeout};

    use super::super::cluster::tests::{client_network, start};
    use super::*;

    /// Retries the operation until there is a leader that reaches all members.
    async fn operate_with_retry(node: &Node, operation: Operation) -> OperationOutcome {
        let attempts = async {
            loop {
                match node.operate(operation.clone()).await {
                    Ok(outcome) => return outcome,
                    Err(_) => sleep(Duration::from_millis(5)).await,
                }
            }
        };
        timeout(LIMIT, attempts).await.unwrap()
    }

    #[tokio::test]
    async fn operation_waits_for_a_node_that_is_starting() {
        let (first, _served) = start("first", "127.0.0.1:0").await;
        operate_with_retry(&first, Operation::Init { peers: Vec::new() }).await;
        let (gone, server) = start("other", "127.0.0.1:0").await;
        let peer = gone.identity().peer;
        drop(server);
        gone.stop().await;
        let operator = Operator { network: client_network().await, peers: vec![first.identity().peer] };
        let (add, late_start) = (Operation::Add { peer: peer.clone() }, async {
            sleep(Duration::from_millis(300)).await;
            start("other", &peer.address).await
        });
        let (added, (late, _served)) = tokio::join!(operator.operate(&add), late_start);
        assert_eq!(added.unwrap(), OperationOutcome::Added(late.id()));
        first.stop().await;
        late.stop().await;
    }

    #[tokio::test]
    async fn removal_picks_the_dead_member_of_two_at_one_address() {
        let (first, _served) = start("first", "127.0.0.1:0").await;
        operate_with_retry(&first, Operation::Init { peers: Vec::new() }).await;
        let (dead, server) = start("other", "127.0.0.1:0").await;
        let peer = dead.identity().peer;
        operate_with_retry(&first, Operation::Add { peer: peer.clone() }).await;
        drop(server);
        dead.stop().await;
        let operator = Operator { network: client_network().await, peers: vec![first.identity().peer] };
        assert_eq!(operator.member_to_go("other").await.unwrap(), dead.id());

        let (fresh, _served) = start("other", &peer.address).await;
        operate_with_retry(&first, Operation::Add { peer: peer.clone() }).await;
        for name in ["other", &peer.address] {
            assert_eq!(operator.member_to_go(name).await.unwrap(), dead.id());
            let ambiguous = operator.member(name).await.unwrap_err().to_string();
            assert!(ambiguous.contains(&fresh.id().to_string()), "{ambiguous}");
        }
        let replace = Operation::Replace { dead: dead.id(), peer };
        assert_eq!(operator.operate(&replace).await.unwrap(), OperationOutcome::Added(fresh.id()));
        assert_eq!(operator.member("other").await.unwrap(), fresh.id());
        first.stop().await;
        fresh.stop().await;
    }
}
