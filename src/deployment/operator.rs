//! What an operator does with the cluster of coordinators, from any machine that has the configuration.
//!
//! Invariants: an operation is asked of one node after another only while it certainly was not carried out. Nothing is
//! changed to say how things stand.

use std::time::Duration;

pub use coordinator::cluster::admin::operation::{
    GroupLine, LockLine, MemberStatus, Operated, Operation, Status,
};
use coordinator::cluster::net::Network;
use coordinator::cluster::{Call, Identity, Link, LinkError, NodeId, OperateError, Peer, Request, Response};
use serde::Serialize;
use thiserror::Error;

use super::{StartError, cluster};
use crate::config::{Config, CoordinatorKind};

/// How long one node is given for a question.
const ASKING: Duration = Duration::from_secs(3);
/// How long it is given for a change, which may bring a new node up to date first.
const CHANGING: Duration = Duration::from_secs(90);

/// Why something could not be done.
#[derive(Debug, Error)]
pub enum OperatorError {
    /// There is no cluster in the configuration.
    #[error("[coordinator] kind is not \"raft\": there is no cluster")]
    NoCluster,
    /// The configuration's certificates.
    #[error(transparent)]
    Start(#[from] StartError),
    /// No node could be asked.
    #[error("no node of the cluster answers: {reason}")]
    Silent {
        /// What was tried last.
        reason: String,
    },
    /// It was asked and there was no answer.
    #[error("it may have been done: {reason}")]
    Unknown {
        /// What happened.
        reason: String,
    },
    /// The cluster says no.
    #[error(transparent)]
    Refused(#[from] OperateError),
    /// Several members are called that.
    #[error("{name} is what several members are called: name the one that is meant by its id: {found}")]
    Ambiguous {
        /// What was given.
        name: String,
        /// Who is called so.
        found: String,
    },
    /// No node is called that.
    #[error("{name} is not the name, address or id of a node; known: {known}")]
    NoSuchNode {
        /// What was given.
        name: String,
        /// All names.
        known: String,
    },
}

/// How a cluster stands, and who of it answers.
#[derive(Debug, Clone, Serialize)]
pub struct Overview {
    /// As the leader says, or whoever answers if there is no leader.
    pub status: Status,
    /// The members and the configured processes that answer.
    pub answering: Vec<Answering>,
}

/// Whether a process answers.
#[derive(Debug, Clone, Serialize)]
pub struct Answering {
    /// Where it was asked.
    pub address: String,
    /// Who it is; none if it does not answer.
    pub identity: Option<Identity>,
}

/// The way to a cluster.
#[derive(Debug)]
pub struct Operator {
    network: Network,
    peers: Vec<Peer>,
}

impl Operator {
    /// The way to the configured cluster; `at` is asked first.
    ///
    /// # Errors
    /// If there is none, or its certificates cannot be used.
    pub async fn new(config: &Config, at: Option<String>) -> Result<Self, OperatorError> {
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

    /// Has something done by whichever node can.
    ///
    /// # Errors
    /// What the cluster says, or that nobody could be asked.
    pub async fn operate(&self, operation: &Operation) -> Result<Operated, OperatorError> {
        let mut refused = None;
        for (_, peer) in self.informed().await? {
            match self.ask(peer, operation.clone(), CHANGING).await {
                Ok(Err(error @ OperateError::NoCluster)) => refused = Some(error.into()),
                Ok(answer) => return Ok(answer?),
                Err(error @ OperatorError::Silent { .. }) => refused = Some(error),
                Err(error) => return Err(error),
            }
        }
        Err(refused.unwrap_or_else(|| OperatorError::Silent { reason: "no node is configured".to_owned() }))
    }

    /// Makes a cluster of all configured processes, whatever they themselves wait for.
    ///
    /// # Errors
    /// As [`Self::operate`]; also if one of them belongs to a cluster or does not answer.
    pub async fn init(&self) -> Result<Operated, OperatorError> {
        let Some((first, others)) = self.peers.split_first() else {
            return Err(OperatorError::Silent { reason: "no node is configured".to_owned() });
        };
        let mut peers = Vec::new();
        for peer in others {
            let name = self.identify(peer).await.map_or_else(|| peer.name.clone(), |one| one.peer.name);
            peers.push(Peer { name, address: peer.address.clone() });
        }
        Ok(self.ask(first, Operation::Init { peers }, CHANGING).await??)
    }

    /// How things stand.
    ///
    /// # Errors
    /// If nobody answers.
    pub async fn overview(&self) -> Result<Overview, OperatorError> {
        let mut status = self.status().await?;
        let leader = status.members.iter().find(|member| Some(member.node) == status.leader);
        if let Some(leader) = leader.filter(|leader| leader.node != status.node)
            && let Ok(Ok(Operated::Status(better))) =
                self.ask(&leader.peer.clone(), Operation::Status, ASKING).await
        {
            status = *better;
        }
        let mut addresses: Vec<&Peer> = status.members.iter().map(|member| &member.peer).collect();
        addresses.extend(self.peers.iter());
        addresses.sort_by(|one, other| one.address.cmp(&other.address));
        addresses.dedup_by(|one, other| one.address == other.address);
        let asked = addresses.into_iter().map(async |peer| Answering {
            address: peer.address.clone(),
            identity: self.identify(peer).await,
        });
        let answering = futures::future::join_all(asked).await;
        Ok(Overview { status, answering })
    }

    /// The id of a member named by id, name or address.
    ///
    /// # Errors
    /// If there is none, or more than one.
    pub async fn member(&self, name: &str) -> Result<NodeId, OperatorError> {
        only(name, &self.called(name).await?)
    }

    /// The same of a member that is to go. Of several it is the one that is not there any more: a new process in the place of a dead
    /// one has its name and its address.
    ///
    /// # Errors
    /// As [`Self::member`].
    pub async fn member_to_go(&self, name: &str) -> Result<NodeId, OperatorError> {
        let found = self.called(name).await?;
        if found.len() == 1 {
            return only(name, &found);
        }
        let answers = futures::future::join_all(found.iter().map(|member| self.identify(&member.peer))).await;
        let is_there = |(member, answer): &(&MemberStatus, Option<Identity>)| {
            answer.as_ref().is_some_and(|one| one.node == member.node)
        };
        let mut gone = found.iter().zip(answers).filter(|asked| !is_there(asked));
        match (gone.next(), gone.next()) {
            (Some((one, _)), None) => Ok(one.node),
            _ => only(name, &found),
        }
    }

    /// The members that an id, a name or an address fits; at least one.
    async fn called(&self, name: &str) -> Result<Vec<MemberStatus>, OperatorError> {
        let members = self.status().await?.members;
        let fits = |member: &&MemberStatus| {
            member.node.to_string() == name || member.peer.name == name || member.peer.address == name
        };
        let found: Vec<MemberStatus> = members.iter().filter(fits).cloned().collect();
        if found.is_empty() {
            return Err(OperatorError::NoSuchNode { name: name.to_owned(), known: listed(&members) });
        }
        Ok(found)
    }

    /// The process at an address, with the name that it gives itself.
    pub async fn peer_at(&self, address: &str) -> Peer {
        let peer = Peer { name: address.to_owned(), address: address.to_owned() };
        match self.identify(&peer).await {
            Some(identity) => Peer { name: identity.peer.name, ..peer },
            None => peer,
        }
    }

    /// What the nodes say that answer, first the one that knows most: one that has just started, or was removed, may not know who leads,
    /// nor what was decided meanwhile.
    async fn informed(&self) -> Result<Vec<(Status, &Peer)>, OperatorError> {
        let asked = self.peers.iter().map(|peer| self.ask(peer, Operation::Status, ASKING));
        let (mut found, mut silent) = (Vec::new(), "no node is configured".to_owned());
        for (answer, peer) in futures::future::join_all(asked).await.into_iter().zip(&self.peers) {
            match answer {
                Ok(Ok(Operated::Status(status))) => found.push((*status, peer)),
                Ok(Ok(_)) => silent = "a node answered something else".to_owned(),
                Ok(Err(error)) => silent = error.to_string(),
                Err(error) => silent = error.to_string(),
            }
        }
        let knows =
            |status: &Status| (status.cluster.is_some(), status.leader.is_some(), status.term, status.index);
        found.sort_by_key(|(status, _)| std::cmp::Reverse(knows(status)));
        if found.is_empty() { Err(OperatorError::Silent { reason: silent }) } else { Ok(found) }
    }

    async fn status(&self) -> Result<Status, OperatorError> {
        let first = self.informed().await?.into_iter().next();
        let silent = || OperatorError::Silent { reason: "no node is configured".to_owned() };
        first.map(|(status, _)| status).ok_or_else(silent)
    }

    async fn identify(&self, peer: &Peer) -> Option<Identity> {
        let call = Call { cluster: None, from: None, to: None, request: Request::Identify };
        match self.network.call(peer, call, ASKING).await {
            Ok(Response::Identity(identity)) => Some(identity),
            _ => None,
        }
    }

    async fn ask(
        &self,
        peer: &Peer,
        operation: Operation,
        limit: Duration,
    ) -> Result<Result<Operated, OperateError>, OperatorError> {
        let call = Call { cluster: None, from: None, to: None, request: Request::Operate(operation) };
        match self.network.call(peer, call, limit).await {
            Ok(Response::Operated(outcome)) => Ok(outcome),
            Ok(Response::Refused(refusal)) => Err(OperatorError::Silent { reason: refusal.to_string() }),
            Ok(_) => Err(OperatorError::Unknown { reason: format!("{peer} answered something else") }),
            Err(error @ LinkError::Lost { .. }) => Err(OperatorError::Unknown { reason: error.to_string() }),
            Err(error) => Err(OperatorError::Silent { reason: error.to_string() }),
        }
    }
}

fn only(name: &str, found: &[MemberStatus]) -> Result<NodeId, OperatorError> {
    match found {
        [one] => Ok(one.node),
        _ => Err(OperatorError::Ambiguous { name: name.to_owned(), found: listed(found) }),
    }
}

fn listed(members: &[MemberStatus]) -> String {
    let listed: Vec<String> = members.iter().map(|one| format!("{} (id {})", one.peer, one.node)).collect();
    listed.join(", ")
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test fails loudly")]
mod tests {
    use coordinator::cluster::Node;
    use coordinator::testing::LIMIT;
    use tokio::time::{sleep, timeout};

    use super::super::cluster::tests::{start, stranger};
    use super::*;

    /// Has it done as soon as there is a leader and he reaches everybody.
    async fn done(node: &Node, operation: Operation) -> Operated {
        let done = async {
            loop {
                match node.operate(operation.clone()).await {
                    Ok(done) => return done,
                    Err(_) => sleep(Duration::from_millis(5)).await,
                }
            }
        };
        timeout(LIMIT, done).await.unwrap()
    }

    #[tokio::test]
    async fn of_two_members_at_one_place_the_one_that_is_gone_is_to_go() {
        let (first, _served) = start("first", "127.0.0.1:0").await;
        done(&first, Operation::Init { peers: Vec::new() }).await;
        let (dead, server) = start("other", "127.0.0.1:0").await;
        let peer = dead.identity().peer;
        done(&first, Operation::Add { peer: peer.clone() }).await;
        drop(server);
        dead.stop().await;
        let operator = Operator { network: stranger().await, peers: vec![first.identity().peer] };
        assert_eq!(operator.member_to_go("other").await.unwrap(), dead.id());

        let (fresh, _served) = start("other", &peer.address).await;
        done(&first, Operation::Add { peer: peer.clone() }).await;
        for name in ["other", &peer.address] {
            assert_eq!(operator.member_to_go(name).await.unwrap(), dead.id());
            let unclear = operator.member(name).await.unwrap_err().to_string();
            assert!(unclear.contains(&fresh.id().to_string()), "{unclear}");
        }
        let replace = Operation::Replace { dead: dead.id(), peer };
        assert_eq!(operator.operate(&replace).await.unwrap(), Operated::Added(fresh.id()));
        assert_eq!(operator.member("other").await.unwrap(), fresh.id());
        first.stop().await;
        fresh.stop().await;
    }
}
