//! Cluster bootstrap.
//!
//! Invariants:
//! - Every initial member has responded and durably accepted a claim before the first log entry is written.
//! - A node accepts one cluster's claim only, so concurrent bootstraps cannot both succeed or share a node.
//! - The initiator persists the cluster id and members before claiming any, and resumes from that record after a crash.
//!   Bootstrap ends with either a cluster or all claims released.
pub(crate) mod record;

use std::collections::BTreeMap;

use self::record::PendingBootstrap;
use super::admin::execute::failed;
use super::admin::operation::OperateError;
use super::network::CallError;
use super::node::Node;
use super::peer::{Refusal, Request, Response};
use super::types::{ClusterId, NodeId, Peer};
use crate::rng;

impl Node {
    /// Bootstraps a cluster from this node and `peers`, resuming an earlier attempt if there is one.
    pub(super) async fn init(&self, peers: Vec<Peer>) -> Result<ClusterId, OperateError> {
        let _guard = self.bootstrap_lock.lock().await;
        let mut plan = self.load_or_create_record().await?;
        match self.bootstrap(&mut plan, peers).await {
            Ok(cluster) => {
                self.bootstrap_file.save(None).await.map_err(failed)?;
                Ok(cluster)
            }
            Err(error) => {
                // An unreachable peer may have accepted the claim, so keep the record for a retry.
                if !matches!(error, OperateError::Silent { .. }) || plan.members.is_empty() {
                    self.abandon(&plan).await;
                }
                Err(error)
            }
        }
    }

    /// Whether this node has an unfinished bootstrap.
    #[must_use]
    pub fn is_bootstrapping(&self) -> bool {
        self.bootstrap_file.exists()
    }

    /// Whether this node is a member of a bootstrapped cluster.
    #[must_use]
    pub fn is_member(&self) -> bool {
        self.log.summary().cluster.is_some() && !self.is_pristine()
    }

    /// Loads the record of an earlier attempt, or creates one for a new cluster.
    async fn load_or_create_record(&self) -> Result<PendingBootstrap, OperateError> {
        let own = self.log.summary().cluster;
        match (self.bootstrap_file.read().await.map_err(failed)?, own) {
            (Some(plan), Some(own)) if plan.cluster == own && self.is_pristine() => Ok(plan),
            (_, Some(cluster)) => {
                // Bootstrap already finished, or another cluster has claimed this node.
                self.bootstrap_file.save(None).await.map_err(failed)?;
                Err(OperateError::Taken { peer: self.me.clone(), cluster })
            }
            (Some(plan), None) => Ok(plan),
            (None, None) => {
                Ok(PendingBootstrap { cluster: ClusterId(rng::uuid()), members: BTreeMap::new() })
            }
        }
    }

    async fn bootstrap(
        &self,
        plan: &mut PendingBootstrap,
        peers: Vec<Peer>,
    ) -> Result<ClusterId, OperateError> {
        let cluster = plan.cluster;
        let mut others = BTreeMap::new();
        for peer in peers {
            let id = self.identify_for(&peer, cluster).await?.node;
            if id != self.id {
                others.insert(id, peer);
            }
        }
        let mut left_out = std::mem::replace(&mut plan.members, others.clone());
        left_out.retain(|id, _| !others.contains_key(id));
        if let Err(error) = self.release(cluster, &left_out).await {
            tracing::warn!(%error, "bootstrap: failed to release a node dropped from the peer list");
        }
        self.bootstrap_file.save(Some(plan)).await.map_err(failed)?;
        self.claim_self(cluster).await?;
        for (&id, peer) in &others {
            match self.rpc_client.send(Some(id), peer, Request::Claim(cluster), self.timing.limit).await {
                Ok(Response::Done) => {}
                Err(CallError::Refused(Refusal::OtherCluster { cluster: Some(cluster) })) => {
                    return Err(OperateError::Taken { peer: peer.clone(), cluster });
                }
                answer => {
                    let reason = answer.err().map_or_else(String::new, |error| error.to_string());
                    return Err(OperateError::Silent { peer: peer.clone(), reason });
                }
            }
        }
        // Use one, three or five voters. The remaining nodes become learners.
        let voters = [5, 3, 1].into_iter().find(|&voters| voters <= others.len() + 1).unwrap_or(1);
        let mut all = others.into_iter();
        let mut first: BTreeMap<NodeId, Peer> = all.by_ref().take(voters - 1).collect();
        first.insert(self.id, self.me.clone());
        self.raft.initialize(first).await.map_err(failed)?;
        let learners: BTreeMap<NodeId, Peer> = all.collect();
        if !learners.is_empty() {
            self.wait_until_leader(self.timing.limit).await?;
            self.set_nodes(learners).await?;
        }
        Ok(cluster)
    }

    async fn wait_until_leader(&self, limit: std::time::Duration) -> Result<(), OperateError> {
        let elected = self.node_state.wait_for(|now| now.current_leader == Some(self.id));
        match tokio::time::timeout(limit, elected).await {
            Ok(Some(_)) => Ok(()),
            _ => Err(failed("this node was not elected")),
        }
    }

    async fn claim_self(&self, cluster: ClusterId) -> Result<(), OperateError> {
        let _guard = self.claim_lock.lock().await;
        match self.log.summary().cluster {
            Some(own) if own == cluster => Ok(()),
            Some(cluster) => Err(OperateError::Taken { peer: self.me.clone(), cluster }),
            None => self.log.set_cluster(Some(cluster)).await.map_err(failed),
        }
    }

    /// Releases all claims of a failed bootstrap, this node's last. Unreachable nodes are left for the next attempt.
    async fn abandon(&self, plan: &PendingBootstrap) {
        if !self.is_pristine() {
            return;
        }
        let released = self.release(plan.cluster, &plan.members).await;
        let freed = match released {
            Ok(()) => match self.unclaim(plan.cluster).await {
                Response::Refused(refusal) => Err(failed(refusal)),
                _ => self.bootstrap_file.save(None).await.map_err(failed),
            },
            Err(error) => Err(error),
        };
        if let Err(error) = freed {
            tracing::warn!(%error, "bootstrap aborted; a node stays claimed until the next attempt");
        }
    }

    /// Releases the claims on `members`.
    async fn release(
        &self,
        cluster: ClusterId,
        members: &BTreeMap<NodeId, Peer>,
    ) -> Result<(), OperateError> {
        for (id, peer) in members {
            match self.rpc_client.send(Some(*id), peer, Request::Unclaim(cluster), self.timing.limit).await {
                // The node now belongs to another cluster, or the address to another node: nothing to release.
                Ok(_) | Err(CallError::Refused(Refusal::OtherCluster { .. } | Refusal::OtherNode { .. })) => {
                }
                Err(error) => {
                    return Err(OperateError::Silent { peer: peer.clone(), reason: error.to_string() });
                }
            }
        }
        Ok(())
    }

    /// Whether this node has no log entries and has never voted.
    fn is_pristine(&self) -> bool {
        let summary = self.log.summary();
        summary.last.is_none() && summary.vote.is_none_or(|vote| vote.leader_id.term == 0)
    }

    /// Claims this node for `cluster`, unless it belongs to another.
    pub(super) async fn claim(&self, cluster: ClusterId) -> Response {
        let _guard = self.claim_lock.lock().await;
        match self.log.summary().cluster {
            Some(own) if own == cluster => Response::Done,
            Some(own) => Response::Refused(Refusal::OtherCluster { cluster: Some(own) }),
            None => self.set_cluster(Some(cluster)).await,
        }
    }

    /// Releases a claim, unless this node has already voted or received entries.
    pub(super) async fn unclaim(&self, cluster: ClusterId) -> Response {
        let _guard = self.claim_lock.lock().await;
        match self.log.summary().cluster {
            Some(own) if own == cluster && self.is_pristine() => self.set_cluster(None).await,
            Some(own) if own == cluster => {
                Response::Refused(Refusal::Unavailable { reason: "the cluster exists".to_owned() })
            }
            _ => Response::Done,
        }
    }

    async fn set_cluster(&self, cluster: Option<ClusterId>) -> Response {
        match self.log.set_cluster(cluster).await {
            Ok(()) => Response::Done,
            Err(error) => Response::Refused(Refusal::Unavailable { reason: error.to_string() }),
        }
    }
}
