//! Finds out which node answers at an address, and whether a starting node is a copy of a running one.
//!
//! Invariant: only an answer proves a copy, so a silent peer never prevents a start.

use std::time::Duration;

use coordinator::cluster::{Call, Identity, Link, Peer, Request, Response};
use futures::future::join_all;

/// An address, with the node that answers there.
#[derive(Debug)]
pub(super) struct Probe {
    pub(super) address: String,
    pub(super) answer: Option<Identity>,
}

pub(super) async fn probe(link: &dyn Link, peer: &Peer, limit: Duration) -> Probe {
    let call = Call { cluster: None, from: None, to: None, request: Request::Identify };
    let answer = match link.call(peer, call, limit).await {
        Ok(Response::Identity(identity)) => Some(identity),
        _ => None,
    };
    Probe { address: peer.address.clone(), answer }
}

pub(super) async fn probe_all(link: &dyn Link, peers: &[Peer], limit: Duration) -> Vec<Probe> {
    join_all(peers.iter().map(|peer| probe(link, peer, limit))).await
}

/// Says what `own` shares with the probed node, and the remedy. `own` must not have listened during the probe.
pub(super) fn why_copy(own: &Identity, probe: &Probe) -> Option<String> {
    let Probe { address, answer } = probe;
    let other = answer.as_ref()?;
    let name = &other.peer.name;
    if other.node == own.node {
        return Some(format!(
            "{name} runs at {address} with the id of this node, so one [coordinator] state_path is a copy of the \
             other; on the host that got the copy, stop Ordain, empty that folder, and check that \
             [coordinator.raft] advertise is that host's own address"
        ));
    }
    // The other node must also claim the address, because an outdated DNS record can lead to any node for a while.
    let is_taken = *address == own.peer.address && *address == other.peer.address;
    is_taken.then(|| address_taken(address, name))
}

pub(super) fn address_taken(address: &str, owner: &str) -> String {
    format!(
        "this node advertises {address}, but the running node {owner} has that address; set [coordinator.raft] \
         advertise and listen to this host's own address, and restart Ordain"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(id: u64, advertised: &str) -> Identity {
        let peer = Peer { name: format!("node{id}"), address: advertised.to_owned() };
        Identity { node: id, peer, cluster: None, leader: None }
    }

    #[test]
    fn only_a_running_node_with_the_same_id_or_address_proves_a_copy() {
        for (case, address, answer, expected) in [
            ("silence", "a:1", None, None),
            ("another node", "b:1", Some(node(2, "b:1")), None),
            ("outdated DNS record", "a:1", Some(node(2, "b:1")), None),
            ("the other node has the copied configuration", "b:1", Some(node(2, "a:1")), None),
            ("copied configuration", "a:1", Some(node(2, "a:1")), Some("node2 has that address")),
            ("copied state", "b:1", Some(node(1, "b:1")), Some("state_path is a copy")),
            ("cloned host", "a:1", Some(node(1, "a:1")), Some("state_path is a copy")),
        ] {
            let found = why_copy(&node(1, "a:1"), &Probe { address: address.to_owned(), answer });
            assert_eq!(found.is_some(), expected.is_some(), "{case}");
            if let Some((reason, cause)) = found.zip(expected) {
                assert!(reason.contains(cause) && reason.contains("] advertise"), "{case}: {reason}");
            }
        }
    }
}
