//! The problems of the Raft cluster: every voter answers, every configured peer votes, and there is a leader.
//!
//! Invariant: each remedy holds both for separate producers and for equal hosts. The suite `status` follows them.

use coordinator::cluster::{Identity, Peer};
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::service::problems::setup::RAFT_FILES;
use ordain_domain::suggestion::suggest;

use super::operator::{MemberStatus, Overview};

fn leave_other_cluster_and(next: &str) -> String {
    format!("correct its [coordinator.raft] peers, stop it, delete {RAFT_FILES} and start it; then {next}")
}

/// `peers` are those of the configuration.
pub(super) fn of(overview: &Overview, peers: &[Peer]) -> Vec<Finding> {
    // Without a leader, the members that seem silent may be the healthy ones, so none of them is blamed.
    if let Some(found) = no_leader(overview) {
        return vec![found];
    }
    let mut found: Vec<Finding> = silent(overview).map(|member| silent_member(overview, member)).collect();
    found.extend(peers.iter().filter_map(|peer| not_a_voter(overview, &peer.address)));
    found
}

fn no_leader(overview: &Overview) -> Option<Finding> {
    let status = &overview.status;
    if status.cluster.is_none() {
        let fix = "start Ordain at every address of [coordinator.raft] peers, each with the same secret and its own \
                   address in advertise. After `ordain init --cluster`, run `ordain init --join FILE --start` on \
                   the other hosts";
        return Some(Finding::new(Check::Coordinator, "the cluster has not formed", fix).about("leader"));
    }
    let up: Vec<&MemberStatus> = status.members.iter().filter(|member| answers(overview, member)).collect();
    let voters = status.members.iter().filter(|member| member.voter).count();
    let voting = up.iter().filter(|member| member.voter).count();
    // An isolated leader still calls itself the leader.
    if 2 * voting > voters && up.iter().any(|member| Some(member.node) == status.leader) {
        return None;
    }
    let seen_by = &status.peer.name;
    let problem = format!("as {seen_by} sees it, there is no leader: {voting} of {voters} voters answer");
    let fix = format!(
        "bring a majority back (`ordain cluster status` lists them); if they run, compare the [coordinator.raft] \
         secret and certificates of {seen_by} with theirs, and check its network. If a majority has lost its \
         state_path, stop each other member, delete {RAFT_FILES}, and start it"
    );
    Some(Finding::new(Check::Coordinator, problem, fix).about("leader"))
}

fn silent_member(overview: &Overview, member: &MemberStatus) -> Finding {
    let Peer { name, address } = &member.peer;
    let old = argument(member, silent(overview));
    let replace = |at: &str| {
        format!("run `{}` on any member's host", suggest("ordain cluster replace {} {}", &[&old, &at]))
    };
    let (problem, fix) = match successor(overview, member) {
        Some((at, node)) if is_in_other_cluster(overview, node) => (
            format!("the node at {at}, in place of the Raft member {name}, belongs to another cluster"),
            leave_other_cluster_and(&replace(at)),
        ),
        Some((at, _)) => (
            format!("the Raft member {name} has lost its state_path, and the new node at {at} does not vote"),
            replace(at),
        ),
        None => (
            format!("the Raft member {name} does not answer at {address}"),
            format!(
                "start it, and read its log if it fails; if it runs, compare its [coordinator.raft] secret and \
                 certificates with the others'. If it is gone for good, start a new node and {}; on equal hosts, \
                 `ordain init --join FILE --start` does both",
                replace("ADDRESS")
            ),
        ),
    };
    Finding::new(Check::Coordinator, problem, fix).about(address.as_str())
}

fn not_a_voter(overview: &Overview, address: &str) -> Option<Finding> {
    let (_, node) = running(overview).find(|(at, _)| *at == address)?;
    if silent(overview).filter_map(|old| successor(overview, old)).any(|(_, new)| new.node == node.node) {
        return None;
    }
    let name = &node.peer.name;
    let members = &overview.status.members;
    let admit = format!(
        "run `{}` and `{}`",
        suggest("ordain cluster add {}", &[&address]),
        suggest("ordain cluster promote {}", &[name])
    );
    let (state, fix) = match members.iter().find(|member| member.node == node.node) {
        Some(member) if member.voter => return None,
        Some(member) => (
            "is only a learner",
            format!("run `{}`", suggest("ordain cluster promote {}", &[&argument(member, members.iter())])),
        ),
        None if is_in_other_cluster(overview, node) => {
            ("belongs to another cluster", leave_other_cluster_and(&admit))
        }
        None => ("was removed from the cluster, or has not joined it", format!("stop it, or {admit}")),
    };
    let problem = format!("the peer {address} is not a voter: {name} {state}");
    Some(Finding::new(Check::Coordinator, problem, fix).about(address))
}

/// The nodes that answer, each with the address at which it was reached.
fn running(overview: &Overview) -> impl Iterator<Item = (&str, &Identity)> {
    overview.answering.iter().filter_map(|one| Some((one.address.as_str(), one.identity.as_ref()?)))
}

fn answers(overview: &Overview, member: &MemberStatus) -> bool {
    running(overview).any(|(_, node)| node.node == member.node)
}

fn silent(overview: &Overview) -> impl Iterator<Item = &MemberStatus> {
    overview.status.members.iter().filter(move |member| !answers(overview, member))
}

/// The node that runs in place of a silent member: at its address, or else under its name and without a vote.
fn successor<'a>(overview: &'a Overview, old: &MemberStatus) -> Option<(&'a str, &'a Identity)> {
    let votes =
        |node: &Identity| overview.status.members.iter().any(|one| one.voter && one.node == node.node);
    running(overview)
        .find(|(at, _)| *at == old.peer.address)
        .or_else(|| running(overview).find(|(_, node)| node.peer.name == old.peer.name && !votes(node)))
}

fn is_in_other_cluster(overview: &Overview, node: &Identity) -> bool {
    node.cluster.is_some() && node.cluster != overview.status.cluster
}

/// How a command selects `member` among its `candidates`: by name, or by id if several have that name.
fn argument<'a>(member: &MemberStatus, mut candidates: impl Iterator<Item = &'a MemberStatus>) -> String {
    if candidates.any(|other| other.node != member.node && other.peer.name == member.peer.name) {
        member.node.to_string()
    } else {
        member.peer.name.clone()
    }
}

#[cfg(test)]
mod tests {
    use coordinator::Index;
    use coordinator::cluster::{ClusterId, Status};
    use uuid::Uuid;

    use super::*;
    use crate::deployment::operator::Answering;

    const CLUSTER: Option<ClusterId> = Some(ClusterId(Uuid::from_u128(1)));

    fn node(id: u64, name: &str, address: &str) -> Identity {
        let peer = Peer { name: name.to_owned(), address: address.to_owned() };
        Identity { node: id, peer, cluster: CLUSTER, leader: None }
    }

    fn member(node: &Identity, voter: bool) -> MemberStatus {
        MemberStatus { node: node.node, peer: node.peer.clone(), voter, leader: false, matched: None }
    }

    /// The remedies for two healthy voters, further `members`, and at most one further node that answers.
    fn remedies(mut members: Vec<MemberStatus>, third: Option<&Identity>) -> Vec<String> {
        let mut nodes = vec![node(1, "a", "a:1"), node(2, "b", "b:1")];
        members.extend(nodes.iter().map(|one| member(one, true)));
        nodes.extend(third.cloned());
        let peers: Vec<Peer> = nodes.iter().map(|one| one.peer.clone()).collect();
        let status = Status {
            node: 1,
            peer: peers[0].clone(),
            cluster: CLUSTER,
            leader: Some(1),
            term: 1,
            members,
            last_log: None,
            applied: None,
            snapshot: None,
            purged: None,
            index: Index(0),
            incarnation: 0,
            quorum_silence: None,
            trouble: None,
            sessions: 0,
            locks: Vec::new(),
            groups: Vec::new(),
            network: None,
        };
        let answering =
            nodes.into_iter().map(|one| Answering { address: one.peer.address.clone(), identity: Some(one) });
        of(&Overview { status, answering: answering.collect() }, &peers)
            .into_iter()
            .map(|one| one.fix)
            .collect()
    }

    #[test]
    fn each_state_of_a_member_has_its_remedy() {
        let old = node(3, "c", "c:1");
        let new = node(4, "c", "c:1");
        let moved = node(5, "c", "d:1");
        let namesake = node(6, "a", "c:1");
        let stray = Identity { cluster: Some(ClusterId(Uuid::from_u128(2))), ..new.clone() };
        let voter = || member(&old, true);
        let learner = |one: &Identity| member(one, false);
        for (members, third, expected) in [
            (vec![voter()], None, vec!["replace c ADDRESS`"]),
            (vec![voter()], Some(&old), vec![]),
            (vec![voter()], Some(&new), vec!["replace c c:1`"]),
            (vec![voter(), learner(&new)], Some(&new), vec!["replace c c:1`"]),
            (vec![voter(), learner(&moved)], Some(&moved), vec!["replace c d:1`"]),
            (vec![voter(), learner(&new)], Some(&moved), vec!["replace 3 d:1`", "replace 4 d:1`"]),
            (vec![voter()], Some(&stray), vec!["start it; then run `ordain cluster replace c c:1`"]),
            (vec![], Some(&stray), vec!["start it; then run `ordain cluster add c:1`"]),
            (vec![learner(&new)], Some(&new), vec!["promote c`"]),
            (vec![learner(&namesake)], Some(&namesake), vec!["promote 6`"]),
            (vec![], Some(&old), vec!["stop it, or run `ordain cluster add c:1`"]),
            (vec![], None, vec![]),
        ] {
            let found = remedies(members, third);
            assert_eq!(found.len(), expected.len(), "{found:?}");
            for (fix, words) in found.iter().zip(expected) {
                assert!(fix.contains(words), "{words}: {fix}");
            }
        }
    }
}
