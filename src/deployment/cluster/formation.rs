//! Makes a new Raft node a member: it bootstraps a cluster, or joins the one that exists.
//!
//! Invariants:
//! - Only the node with the lowest configured address bootstraps a cluster, and only if all peers respond and none
//!   belongs to a cluster.
//! - A new node that finds an existing cluster requests to join as a learner.
//! - A node does neither while another node answers at its advertised address.
//!
//! The process whose address sorts first creates the cluster. Names in `peers` are resolved for every connection.

use std::sync::Arc;
use std::time::Duration;

use coordinator::Token;
use coordinator::cluster::{
    Call, Identity, Link, Node, Operation, OperationOutcome, Peer, Request, Response,
};
use ordain_domain::suggestion::suggest;
use tokio::time::{Instant, sleep};

use super::identity::{Probe, address_taken, probe, probe_all};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a new node waits to be added by the bootstrapping node before it requests to join.
const JOIN_DELAY: Duration = Duration::from_secs(5);
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);

/// What a node that is not a member does next.
#[derive(Debug, PartialEq, Eq)]
enum Step {
    /// Creates a cluster with these other nodes.
    Bootstrap(Vec<Peer>),
    /// Requests to join through this member.
    Join(Peer),
    Wait,
    /// Stays out, because the node with this name answers at the advertised address.
    Refuse(String),
}

/// What a node knows of itself and its peers after one round of probes.
struct Survey {
    own: Identity,
    /// True if this node has begun a bootstrap and not finished it.
    is_bootstrapping: bool,
    /// The node that answers at the address that this one advertises.
    at_own_address: Option<Identity>,
    /// The configured peers, sorted by address.
    peers: Vec<Probe>,
}

/// Returns once the node is a member. `link` must not be bound to this node, so that it can reach this node too.
/// `solo_token` is the last token that this process issued as a solo coordinator.
pub(super) async fn bootstrap_or_join(
    node: Arc<Node>,
    link: Arc<dyn Link>,
    peers: Vec<Peer>,
    solo_token: Token,
) {
    let mut previous: Option<Step> = None;
    let mut cluster_seen_at: Option<Instant> = None;
    while !node.is_member() {
        let step = Survey::take(&node, &*link, &peers).await.next_step();
        let is_repeated = previous.as_ref() == Some(&step);
        if !matches!(step, Step::Join(_)) {
            cluster_seen_at = None;
        }
        match &step {
            Step::Bootstrap(others) => bootstrap(&node, others.clone(), solo_token).await,
            Step::Join(member) => {
                let since = *cluster_seen_at.get_or_insert_with(Instant::now);
                if since.elapsed() >= JOIN_DELAY {
                    join(&node, &*link, member).await;
                    cluster_seen_at = None;
                }
            }
            Step::Wait | Step::Refuse(_) if is_repeated => {}
            Step::Wait => tracing::info!("waiting for the other nodes of the cluster"),
            Step::Refuse(owner) => {
                let error = address_taken(&node.identity().peer.address, owner);
                tracing::error!(%error, "refusing to join the cluster");
            }
        }
        previous = Some(step);
        sleep(POLL_INTERVAL).await;
    }
}

impl Survey {
    async fn take(node: &Node, link: &dyn Link, peers: &[Peer]) -> Self {
        let own = node.identity();
        let is_bootstrapping = own.cluster.is_some() && node.is_bootstrapping();
        let (advertised, peers) =
            tokio::join!(probe(link, &own.peer, PROBE_TIMEOUT), probe_all(link, peers, PROBE_TIMEOUT));
        Self { own, is_bootstrapping, at_own_address: advertised.answer, peers }
    }

    fn next_step(&self) -> Step {
        if let Some(owner) = self.at_own_address.as_ref().filter(|one| one.node != self.own.node) {
            return Step::Refuse(owner.peer.name.clone());
        }
        if self.is_bootstrapping {
            return self.bootstrap_if_all_answer();
        }
        let mut answers = self.others().filter_map(|peer| peer.answer.as_ref());
        if self.own.cluster.is_some() {
            // Another node has claimed this one. Membership follows, unless that node has failed midway.
            let member = answers.find(|one| one.cluster == self.own.cluster && one.leader.is_some());
            return member.map_or(Step::Wait, |member| Step::Join(member.peer.clone()));
        }
        if let Some(member) = answers.find(|one| one.cluster.is_some()) {
            return Step::Join(member.peer.clone());
        }
        if self.peers.first().is_some_and(|first| self.is_own(first)) {
            return self.bootstrap_if_all_answer();
        }
        Step::Wait
    }

    fn bootstrap_if_all_answer(&self) -> Step {
        let members: Option<Vec<Peer>> = self.others().map(as_member).collect();
        members.map_or(Step::Wait, Step::Bootstrap)
    }

    fn others(&self) -> impl Iterator<Item = &Probe> {
        self.peers.iter().filter(move |peer| !self.is_own(peer))
    }

    /// The advertised address may be a copy, so it counts only for a node that cannot reach itself, as behind NAT.
    fn is_own(&self, peer: &Probe) -> bool {
        let has_own_id = |peer: &Probe| peer.answer.as_ref().is_some_and(|one| one.node == self.own.node);
        if self.peers.iter().any(has_own_id) {
            has_own_id(peer)
        } else {
            peer.address == self.own.peer.address
        }
    }
}

/// Pairs a responding node's own name with the address it was reached at.
fn as_member(peer: &Probe) -> Option<Peer> {
    Some(Peer { name: peer.answer.as_ref()?.peer.name.clone(), address: peer.address.clone() })
}

async fn bootstrap(node: &Node, peers: Vec<Peer>, solo_token: Token) {
    node.raise_token_floor(solo_token);
    match node.operate(Operation::Init { peers }).await {
        Ok(_) => tracing::info!("bootstrapped a new cluster"),
        Err(error) => tracing::info!(%error, "failed to bootstrap the cluster; retrying"),
    }
}

async fn join(node: &Node, link: &dyn Link, member: &Peer) {
    match request_join(&node.identity(), link, member).await {
        Ok(command) => {
            tracing::info!(%command, "joined the cluster as a learner; the command makes this node a voter");
        }
        Err(error) => tracing::warn!(%error, "failed to join the cluster; retrying"),
    }
}

/// Returns the command that makes the new learner a voter.
async fn request_join(own: &Identity, link: &dyn Link, member: &Peer) -> Result<String, String> {
    let OperationOutcome::Status(status) = operate(link, member, Operation::Status).await? else {
        return Err(format!("unexpected response from {member}"));
    };
    operate(link, member, Operation::Add { peer: own.peer.clone() }).await?;
    let Peer { name, address } = &own.peer;
    let mut voters = status.members.iter().filter(|old| old.voter && old.node != own.node);
    Ok(match voters.find(|old| old.peer.address == *address || old.peer.name == *name) {
        Some(old) => suggest("ordain cluster replace {} {}", &[&old.peer.name, address]),
        None => suggest("ordain cluster promote {}", &[name]),
    })
}

async fn operate(link: &dyn Link, member: &Peer, operation: Operation) -> Result<OperationOutcome, String> {
    let call = Call { cluster: None, from: None, to: None, request: Request::Operate(operation) };
    match link.call(member, call, JOIN_TIMEOUT).await {
        Ok(Response::Operated(outcome)) => outcome.map_err(|error| error.to_string()),
        Ok(other) => Err(format!("unexpected response from {member}: {other:?}")),
        Err(error) => Err(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use coordinator::cluster::ClusterId;

    use super::*;

    fn peer(id: u64) -> Peer {
        Peer { name: format!("node{id}"), address: format!("host{id}:1") }
    }

    fn free(id: u64) -> Identity {
        Identity { node: id, peer: peer(id), cluster: None, leader: None }
    }

    fn claimed(id: u64) -> Identity {
        Identity { cluster: Some(ClusterId(uuid::Uuid::nil())), ..free(id) }
    }

    fn leader(id: u64) -> Identity {
        Identity { leader: Some((id, peer(id))), ..claimed(id) }
    }

    /// Each of the `running` nodes answers at the host of its id, whatever it advertises.
    fn survey(own: Identity, running: &[Identity]) -> Survey {
        let at = |address: &str| running.iter().find(|one| peer(one.node).address == address).cloned();
        let peers = (1..=3).map(peer).map(|one| Probe { answer: at(&one.address), address: one.address });
        Survey { at_own_address: at(&own.peer.address), own, is_bootstrapping: false, peers: peers.collect() }
    }

    #[test]
    fn next_step_follows_from_the_answers() {
        let create = || Step::Bootstrap(vec![peer(2), peer(3)]);
        let refuse = || Step::Refuse(peer(3).name);
        let copy = || Identity { peer: peer(3), ..free(1) };
        let interrupted = Survey { is_bootstrapping: true, ..survey(claimed(1), &[claimed(2), free(3)]) };
        for (case, seen, expected) in [
            ("first", survey(free(1), &[free(1), free(2), free(3)]), create()),
            ("first, behind NAT", survey(free(1), &[free(2), free(3)]), create()),
            ("first, interrupted", interrupted, create()),
            ("first, with a silent peer", survey(free(1), &[free(1), free(2)]), Step::Wait),
            ("second", survey(free(2), &[free(1), free(2), free(3)]), Step::Wait),
            ("a cluster exists", survey(free(1), &[free(1), free(2), claimed(3)]), Step::Join(peer(3))),
            ("claimed, no leader", survey(claimed(1), &[claimed(2), free(3)]), Step::Wait),
            ("claimed, not added", survey(claimed(1), &[claimed(2), leader(3)]), Step::Join(peer(3))),
            ("address of a silent node", survey(copy(), &[copy(), free(2)]), Step::Wait),
            ("address of a new node", survey(copy(), &[copy(), free(2), free(3)]), refuse()),
            ("address of a member", survey(copy(), &[copy(), claimed(2), leader(3)]), refuse()),
        ] {
            assert_eq!(seen.next_step(), expected, "{case}");
        }
    }
}
