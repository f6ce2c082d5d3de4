//! Switches the cluster to newer format versions once every member supports them.
//!
//! Invariants:
//! - Only the leader proposes an upgrade, based on what each member advertised to it directly.
//! - Upgrades and adding a member exclude each other, so a new member always supports the formats in use.
//! - With a link that does not report peer versions, the cluster stays on the first formats.
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use openraft::{ChangeMembers, ServerState};
use tokio::time::{Instant, sleep};

use super::admin::execute::failed;
use super::admin::operation::OperateError;
use super::batch::Commit as _;
use super::node::Node;
use super::types::{Batch, NodeId, Peer};
use super::versions::{self, FormatVersions, Incompatible};
use crate::{
    Replica as _,
    command::{ActiveVersions, Command},
    machine::State,
};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Periodically checks whether the formats can be upgraded.
pub(super) async fn run(node: Weak<Node>) {
    loop {
        sleep(CHECK_INTERVAL).await;
        let Some(node) = node.upgrade() else { return };
        node.try_upgrade().await;
    }
}

impl Node {
    /// On the leader, commits an upgrade if every member supports newer formats.
    async fn try_upgrade(self: &Arc<Self>) {
        let Some(own) = self.rpc_client.link().own_shapes() else { return };
        if self.node_state.now().state != ServerState::Leader {
            return;
        }
        let _guard = self.upgrade_lock.lock().await;
        let (voters, learners) = self.members();
        let others = voters.union(&learners).filter(|id| **id != self.id);
        let advertised = others.map(|id| self.rpc_client.link().shapes(*id));
        let Some(next) = versions::next(self.ledger.look(State::active_versions), own, advertised) else {
            return;
        };
        let batch = Batch::from_iter([Command::Speak(next).into()]);
        let ActiveVersions { entries, states } = next;
        match self.commit(batch, Instant::now() + self.timing.limit).await {
            Ok(_) => {
                tracing::info!(
                    entries,
                    states,
                    "all members support newer format versions; cluster upgraded"
                );
            }
            Err(error) => tracing::debug!(%error, "failed to commit format upgrade; retrying"),
        }
    }

    /// Adds nodes or updates their addresses, unless one does not support the formats in use. Each node must already
    /// have identified itself at its address.
    pub(super) async fn set_nodes(&self, nodes: BTreeMap<NodeId, Peer>) -> Result<(), OperateError> {
        let _guard = self.upgrade_lock.lock().await;
        if let Some(own) = self.rpc_client.link().own_shapes() {
            self.catch_up().await.map_err(failed)?;
            let active = self.ledger.look(State::active_versions);
            for (id, peer) in nodes.iter().filter(|(id, _)| **id != self.id) {
                let theirs = self.rpc_client.link().shapes(*id).unwrap_or(FormatVersions::FIRST);
                if !theirs.can_follow(active) {
                    let why = Incompatible { own, theirs, spoken: active };
                    tracing::error!(%peer, %why, "refusing to add node with incompatible format versions");
                    return Err(failed(format!("{peer} is of another build: {why}")));
                }
            }
        }
        self.change(ChangeMembers::SetNodes(nodes)).await
    }
}
