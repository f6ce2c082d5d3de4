//! Newer shapes, once every member reads them.
//!
//! **Invariants**: only the leader says so, of what it has heard from each member itself, and holds that back while a member is
//! added: nobody is taken in who does not read what is written by then. A link that does not tell what others read leaves
//! everything at the first shapes.
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use openraft::{ChangeMembers, ServerState};
use tokio::time::{Instant, sleep};

use super::admin::execute::failed;
use super::admin::operation::OperateError;
use super::batch::Decide as _;
use super::node::Node;
use super::types::{Batch, NodeId, Peer};
use super::versions::{self, Incompatible, Shapes};
use crate::{
    Replica as _,
    command::{Command, Spoken},
    machine::State,
};

/// How often it is looked whether all read more by now.
const LOOK: Duration = Duration::from_secs(1);

/// Looks now and then whether newer shapes may be written.
pub(super) async fn run(node: Weak<Node>) {
    loop {
        sleep(LOOK).await;
        let Some(node) = node.upgrade() else { return };
        node.speak().await;
    }
}

impl Node {
    /// Has newer shapes written if this node leads and every member reads them.
    async fn speak(self: &Arc<Self>) {
        let Some(own) = self.voice.link().own_shapes() else { return };
        if self.standing.now().state != ServerState::Leader {
            return;
        }
        let _no_one_joins = self.shaping.lock().await;
        let (voters, learners) = self.members();
        let others = voters.union(&learners).filter(|id| **id != self.id);
        let said = others.map(|id| self.voice.link().shapes(*id));
        let Some(next) = versions::next(self.ledger.look(State::spoken), own, said) else { return };
        let batch = Batch::from_iter([Command::Speak(next).into()]);
        let Spoken { entries, states } = next;
        match self.decide(batch, Instant::now() + self.timing.limit).await {
            Ok(_) => tracing::info!(
                entries,
                states,
                "all members read newer shapes, which are written from now on"
            ),
            Err(error) => tracing::debug!(%error, "newer shapes are not decided yet"),
        }
    }

    /// Takes nodes in, or notes where members are now, unless one of them does not read what is written. Each must have said at
    /// its address who it is.
    pub(super) async fn change_to(&self, nodes: BTreeMap<NodeId, Peer>) -> Result<(), OperateError> {
        let _nothing_newer_meanwhile = self.shaping.lock().await;
        if let Some(own) = self.voice.link().own_shapes() {
            self.catch_up().await.map_err(failed)?;
            let spoken = self.ledger.look(State::spoken);
            for (id, peer) in nodes.iter().filter(|(id, _)| **id != self.id) {
                let theirs = self.voice.link().shapes(*id).unwrap_or(Shapes::FIRST);
                if !theirs.can_follow(spoken) {
                    let why = Incompatible { own, theirs, spoken };
                    tracing::error!(%peer, %why, "a node of another build cannot be a member");
                    return Err(failed(format!("{peer} is of another build: {why}")));
                }
            }
        }
        self.change(ChangeMembers::SetNodes(nodes)).await
    }
}
