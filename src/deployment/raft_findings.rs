//! The problems of the Raft cluster: every voter answers, every configured peer votes, and there is a leader.

use coordinator::cluster::{Identity, Peer};

use super::operator::{MemberStatus, Overview};
use crate::domain::service::check::Check;
use crate::domain::service::finding::Finding;

/// `peers` are those of the configuration.
pub(super) fn of(Overview { status, answering }: &Overview, peers: &[Peer]) -> Vec<Finding> {
    let finding = |subject: &str, problem: String, fix: &str| {
        Finding::new(Check::Coordinator, problem, fix).about(subject)
    };
    if status.cluster.is_none() {
        let fix = "start a producer at every address of [coordinator.raft] peers, all with the same secret";
        return vec![finding("leader", String::from("the cluster has not formed"), fix)];
    }
    let node_at = |address: &str| -> Option<&Identity> {
        answering.iter().find(|one| one.address == address)?.identity.as_ref()
    };
    let answers = |member: &&MemberStatus| {
        answering.iter().filter_map(|one| one.identity.as_ref()).any(|it| it.node == member.node)
    };
    let (up, down): (Vec<_>, Vec<_>) = status.members.iter().partition(answers);
    let mut found = Vec::new();

    let voters = status.members.iter().filter(|member| member.voter).count();
    let voting = up.iter().filter(|member| member.voter).count();
    // An isolated leader still calls itself the leader.
    if 2 * voting <= voters || !up.iter().any(|member| Some(member.node) == status.leader) {
        // The members that it does not reach may be the healthy ones, so none of them is blamed.
        let seen_by = &status.peer.name;
        let problem = format!("as {seen_by} sees it, there is no leader: {voting} of {voters} voters answer");
        let fix = "bring a majority back (`ordain cluster status` lists them); if they run, compare that producer's \
                   [coordinator.raft] secret and certificates with theirs, and check its network";
        return vec![finding("leader", problem, fix)];
    }
    for Peer { name, address } in down.iter().map(|member| &member.peer) {
        found.push(match node_at(address) {
            Some(_) => finding(
                address,
                format!("the Raft member {name} has lost its state_path, and the new node at {address} does not vote"),
                &format!("run `ordain cluster replace {name} {address}` with a producer's configuration"),
            ),
            None => finding(
                address,
                format!("the Raft member {name} does not answer at {address}"),
                &format!(
                    "start that producer, and compare its [coordinator.raft] secret and certificates with the \
                     others'; if it is gone for good, run `ordain cluster replace {name} ADDRESS`"
                ),
            ),
        });
    }
    for Peer { address, .. } in peers {
        let replaces_member = |node: &Identity| down.iter().any(|old| old.peer.address == node.peer.address);
        let Some(node) = node_at(address).filter(|node| !replaces_member(node)) else { continue };
        let name = &node.peer.name;
        let (state, fix) = match status.members.iter().find(|member| member.node == node.node) {
            Some(member) if member.voter => continue,
            Some(_) => ("is only a learner", format!("run `ordain cluster promote {name}`")),
            None => (
                "was removed from the cluster, or has not joined it",
                format!("stop it, or run `ordain cluster add {address}` and `ordain cluster promote {name}`"),
            ),
        };
        found.push(finding(address, format!("the peer {address} is not a voter: {name} {state}"), &fix));
    }
    found
}
