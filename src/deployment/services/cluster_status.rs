//! Adds [`GetCluster`] to the producer service. It needs the operator's client, which only this layer has.

use std::sync::Arc;

use coordinator::{Coordinator, GroupMember, View};

use crate::actors::producer::api::RunTask;
use crate::actors::producer::api::cluster::{ClusterStatus, GetCluster, RaftMember, RaftStatus, ShardOwner};
use crate::actors::producer::{PRODUCERS, ProducerService};
use crate::deployment::operator::{MemberStatus, Operator, Overview};
use crate::transport::{Cx, Fault, Handle};

pub(super) struct ReportingProducer {
    pub(super) service: Arc<ProducerService>,
    pub(super) coordinator: Arc<dyn Coordinator>,
    /// `None` for the solo coordinator.
    pub(super) operator: Option<Arc<Operator>>,
}

impl Handle<RunTask> for ReportingProducer {
    async fn handle(&self, cx: &Cx, m: RunTask) -> Result<(), Fault> {
        self.service.handle(cx, m).await
    }
}

impl Handle<GetCluster> for ReportingProducer {
    async fn handle(&self, cx: &Cx, _: GetCluster) -> Result<ClusterStatus, Fault> {
        if !cx.caller.system {
            return Err(Fault::forbidden("forbidden", "Only services may send this message"));
        }
        let raft = match &self.operator {
            Some(operator) => Some(match operator.overview().await {
                Ok(overview) => raft_status(&overview),
                Err(error) => RaftStatus { term: None, error: Some(error.to_string()), members: Vec::new() },
            }),
            None => None,
        };
        // The cached view, because this must also answer while there is no quorum.
        let view = self.coordinator.cached(&PRODUCERS).view;
        Ok(ClusterStatus { raft, producers: view.members.iter().map(|entry| owner(&view, entry)).collect() })
    }
}

fn raft_status(Overview { status, answering }: &Overview) -> RaftStatus {
    let member = |member: &MemberStatus| RaftMember {
        name: member.peer.name.clone(),
        address: member.peer.address.clone(),
        voter: member.voter,
        leader: member.leader,
        reachable: answering.iter().any(|one| one.identity.as_ref().is_some_and(|it| it.node == member.node)),
        entries_behind: status
            .last_log
            .zip(member.matched)
            .map(|(last, matched)| last.saturating_sub(matched)),
    };
    let members: Vec<RaftMember> = status.members.iter().map(member).collect();
    let voters = || members.iter().filter(|member| member.voter);
    // An isolated leader still calls itself the leader.
    let error = if 2 * voters().filter(|voter| voter.reachable).count() <= voters().count() {
        Some(String::from("no majority of the voters is reachable"))
    } else if !voters().any(|voter| voter.leader && voter.reachable) {
        Some(String::from("the cluster has no leader"))
    } else {
        status.trouble.clone()
    };
    RaftStatus { term: Some(status.term), error, members }
}

fn owner(view: &View, entry: &GroupMember) -> ShardOwner {
    let mut shards: Vec<(u16, u16)> = Vec::new();
    for span in view.spans.iter().filter(|span| span.owner == entry.session) {
        match shards.last_mut() {
            Some((_, last)) if last.checked_add(1) == Some(span.first) => *last = span.last,
            _ => shards.push((span.first, span.last)),
        }
    }
    ShardOwner { id: entry.member.id.to_string(), hostname: entry.member.node.clone(), shards }
}
