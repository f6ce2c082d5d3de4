//! Handles a node's inbound peer requests.
//!
//! Invariants: a request for another cluster or node is rejected first. Only nodes of this cluster may append or vote.

use async_trait::async_trait;
use openraft::raft::VoteRequest;
use tokio::time::timeout;

use super::{
    messages::AppendEntriesResponse,
    network::is_contiguous,
    node::Node,
    peer::{Call, Refusal, Request, Response, Serve},
    types::{Batch, ClusterId, NodeId, Peer},
};
use crate::spawn::spawn_boxed;
use crate::{
    CoordError,
    command::{ActiveVersions, Entry},
    machine::State,
};

#[async_trait]
impl Serve for Node {
    fn admit(&self, cluster: Option<ClusterId>, to: Option<NodeId>) -> Result<(), Refusal> {
        let own = self.log.summary().cluster;
        if cluster.is_some() && own.is_some() && cluster != own {
            return Err(Refusal::OtherCluster { cluster: own });
        }
        if to.is_some_and(|to| to != self.id) {
            return Err(Refusal::OtherNode { node: self.id });
        }
        Ok(())
    }

    async fn serve(&self, call: Call) -> Response {
        if let Err(refusal) = self.admit(call.cluster, call.to) {
            return Response::Refused(refusal);
        }
        let own = self.log.summary().cluster;
        // A client may omit the cluster id, but a member must send it.
        let of_cluster = own.is_some() && (call.cluster.is_some() || !call.request.is_for_members());
        // openraft blocks on a failing disk, so further requests would only pile up.
        let disk_error = self.log.disk_error();
        let refusal = if of_cluster {
            disk_error.map(|reason| Refusal::Unavailable { reason })
        } else {
            Some(Refusal::OtherCluster { cluster: own })
        };
        // Rare requests are boxed, because the largest unboxed future sets the size for every request.
        match (call.request, refusal) {
            (Request::Identify, _) => Response::Identity(self.identity()),
            (Request::Operate(operation), _) => Response::Operated(Box::pin(self.operate(operation)).await),
            (Request::Claim(cluster), _) => Box::pin(self.claim(cluster)).await,
            (Request::Unclaim(cluster), _) => Box::pin(self.unclaim(cluster)).await,
            (_, Some(refusal)) => Response::Refused(refusal),
            (Request::Append(rpc), None) if !is_contiguous(&rpc) => {
                let reason = "the log has a gap before the entries sent".to_owned();
                Response::Refused(Refusal::Unavailable { reason })
            }
            (Request::Append(rpc), None) => {
                let last = rpc.last_log_id();
                let result = self.raft.append_entries(rpc).await.map_err(Into::into);
                Response::Append(result.map(|result| AppendEntriesResponse::of(&result, last)))
            }
            (Request::Vote(rpc), None) => {
                let rpc = VoteRequest::new(rpc.vote, rpc.last_log_id);
                Response::Vote(Box::pin(self.raft.vote(rpc)).await.map_err(Into::into))
            }
            (Request::Snapshot(rpc), None) => Response::Snapshot(Box::pin(self.receive_chunk(rpc)).await),
            (Request::Submit(batch), None) => self.handle_submit(call.from, batch).await,
            (Request::ReadIndex, None) => {
                self.read_index().await.map_or_else(Response::Refused, Response::Index)
            }
            (Request::Campaign, None) => self.campaign(),
            (Request::Yield(vote), None) => Box::pin(self.yield_to(call.from, vote)).await,
            (Request::Follow { after, wait }, None) => self.follow(after, wait).await,
            (Request::News { after, wait }, None) => self.poll_events(after, wait).await,
            (Request::Read { after }, None) => self.read(after).await,
            (Request::Inspect(lock), None) => {
                self.inspected(&lock).await.map_or_else(Response::Refused, Response::Lock)
            }
        }
    }

    fn spoken(&self) -> ActiveVersions {
        self.ledger.look(State::active_versions)
    }

    fn closed(&self, peer: NodeId) {
        if self.leader().is_some_and(|(leader, _)| leader == peer)
            && let Some(node) = self.this.upgrade()
        {
            spawn_boxed(node.check_on_leader(peer));
        }
    }
}

impl Node {
    fn has_member(&self, node: NodeId) -> bool {
        self.node_state.now().membership_config.membership().get_node(&node).is_some()
    }

    /// Returns the leader. If there is none, waits up to one heartbeat: elections are short, and a rejected client
    /// would only retry.
    async fn next_leader(&self) -> Option<(NodeId, Peer)> {
        let elected = self.node_state.wait_for(|now| now.current_leader.is_some());
        // On timeout the caller gets `None`.
        drop(timeout(self.timing.heartbeat, elected).await);
        self.leader()
    }

    /// Commits a batch forwarded by another node or a client. Leader only.
    async fn handle_submit(&self, from: Option<NodeId>, batch: Batch) -> Response {
        match self.next_leader().await {
            Some((leader, _)) if leader == self.id => {}
            leader => return Response::Refused(Refusal::NotLeader { leader }),
        }
        // A removed node no longer receives entries, so it would never see the result.
        if from.is_some_and(|node| !self.has_member(node)) {
            let reason = "this node was removed from the cluster, and has to be added again".to_owned();
            return Response::Refused(Refusal::Unavailable { reason });
        }
        // Only the leader itself may propose a command in a schema newer than the cluster's current one.
        let active = self.spoken().entries;
        let is_too_new = |entry: &Entry| entry.schema > active || entry.schema != entry.command.schema();
        if batch.entries().iter().any(is_too_new) {
            let reason = "not every member reads such a command".to_owned();
            return Response::Refused(Refusal::Unavailable { reason });
        }
        match self.submit_all(batch.entries().to_vec()).await {
            Ok(answer) => Response::Decided(answer),
            Err(CoordError::Unavailable { reason }) => Response::Refused(Refusal::Unavailable { reason }),
            Err(error) => Response::Unknown(error.to_string()),
        }
    }
}
