//! Builds a node's cluster status report.
use openraft::async_runtime::WatchReceiver as _;

use super::operation::{GroupLine, GroupMemberLine, LockLine, MemberStatus, Status};
use crate::cluster::node::Node;
use crate::{GroupMember, View, machine::State};

impl Node {
    /// Returns the cluster status as known to this node.
    #[must_use]
    pub fn status(&self) -> Status {
        // Clone the metrics: holding the borrow would block openraft.
        let metrics = self.raft.metrics().borrow_watched().clone();
        let membership = metrics.membership_config.membership();
        let members = membership.nodes().map(|(&node, peer)| MemberStatus {
            node,
            peer: peer.clone(),
            voter: membership.voter_ids().any(|voter| voter == node),
            leader: metrics.current_leader == Some(node),
            matched: metrics
                .replication
                .as_ref()
                .and_then(|replication| replication.get(&node).copied().flatten())
                .map(|matched| matched.index),
        });
        let members = members.collect();
        let index = |id: Option<crate::cluster::types::LogId>| id.map(|id| id.index);
        self.ledger.look(|state| Status {
            node: self.id,
            peer: self.me.clone(),
            cluster: self.log.summary().cluster,
            leader: metrics.current_leader,
            term: metrics.current_term,
            members,
            last_log: metrics.last_log_index,
            applied: index(metrics.last_applied),
            snapshot: index(metrics.snapshot),
            purged: index(metrics.purged),
            index: state.applied(),
            incarnation: state.incarnation(),
            quorum_silence: self.quorum_silence(),
            trouble: self.log.disk_error().or_else(|| {
                let is_joint = membership.get_joint_config().len() > 1;
                is_joint.then(|| "a change of voters is not complete yet".to_owned())
            }),
            sessions: state.sessions().count(),
            locks: locks(state),
            groups: groups(state),
            network: None,
        })
    }
}

fn locks(state: &State) -> Vec<LockLine> {
    let row = |lock: &crate::LockName| {
        let status = state.lock(lock);
        let (holder, token) = status.holder?;
        Some(LockLine { lock: lock.clone(), holder, token, waiting: status.waiting })
    };
    state.locks().filter_map(row).collect()
}

fn groups(state: &State) -> Vec<GroupLine> {
    let views = state.groups().map(|group| state.view(group)).filter(|view| !view.members.is_empty());
    views
        .map(|view| GroupLine {
            group: view.group.clone(),
            epoch: view.epoch,
            members: view.members.iter().map(|entry| member_row(&view, entry)).collect(),
        })
        .collect()
}

fn member_row(view: &View, entry: &GroupMember) -> GroupMemberLine {
    let own = || view.spans.iter().filter(|span| span.owner == entry.session);
    let count = |first: u16, last: u16| usize::from(last - first) + 1;
    let mut spans: Vec<(u16, u16)> = Vec::new();
    for span in own() {
        match spans.last_mut() {
            Some((_, last)) if last.checked_add(1) == Some(span.first) => *last = span.last,
            _ => spans.push((span.first, span.last)),
        }
    }
    GroupMemberLine {
        member: entry.member.id.clone(),
        node: entry.member.node.clone(),
        session: entry.session,
        shards: own().map(|span| count(span.first, span.last)).sum(),
        spans,
        releasing: own()
            .filter(|span| span.releasing.is_some())
            .map(|span| count(span.first, span.last))
            .sum(),
    }
}
