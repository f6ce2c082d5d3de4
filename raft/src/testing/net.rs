//! In-memory network for tests. Messages are encoded and decoded, and links can be cut.
//!
//! Invariants: a detached node disappears immediately, like a killed process, and its peers are notified. A cut link
//! silently drops requests and responses.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use async_trait::async_trait;
use openraft::EntryPayload;
use tokio::time::timeout;

use crate::cluster::storage::snapshot::schema_of;
use crate::cluster::storage::wal::{decode, encode};
use crate::cluster::{Call, FormatVersions, Link, LinkError, NodeId, Peer, Request, Response, Serve};

/// Shared handle to the network.
#[derive(Debug, Clone, Default)]
pub struct MemoryNet(Arc<Mutex<NetState>>);

#[derive(Debug, Default)]
struct NetState {
    /// Advertised format versions, by address.
    shapes: BTreeMap<String, FormatVersions>,
    /// Number of messages sent in a format that the receiver does not support.
    unreadable: usize,
    nodes: BTreeMap<String, (NodeId, Arc<dyn Serve>)>,
    cut: BTreeSet<(String, String)>,
    delay: Duration,
}

/// The outbound link of one address.
#[derive(Debug)]
struct MemoryLink {
    net: MemoryNet,
    from: String,
}

impl MemoryNet {
    /// Returns the outbound link of an address.
    #[must_use]
    pub fn link(&self, from: impl Into<String>) -> Arc<dyn Link> {
        Arc::new(MemoryLink { net: self.clone(), from: from.into() })
    }

    /// Makes `node` listen at `address`.
    pub fn attach(&self, address: impl Into<String>, id: NodeId, node: Arc<dyn Serve>) {
        self.lock().nodes.insert(address.into(), (id, node));
    }

    /// Removes the node at `address` and notifies the others.
    pub fn detach(&self, address: &str) {
        let Some((gone, _)) = self.lock().nodes.remove(address) else { return };
        let rest: Vec<_> = self.lock().nodes.values().map(|(_, node)| node.clone()).collect();
        for node in rest {
            node.closed(gone);
        }
    }

    /// Sets the format versions that the node at `address` supports and advertises.
    pub fn advertise_versions(&self, address: &str, shapes: FormatVersions) {
        self.lock().shapes.insert(address.to_owned(), shapes);
    }

    /// Number of times a node was sent entries or a snapshot in an unsupported format.
    #[must_use]
    pub fn unreadable(&self) -> usize {
        self.lock().unreadable
    }

    /// Counts `call` if the receiver does not support its format.
    fn check_format(&self, to: &str, call: &Call) {
        let mut state = self.lock();
        let Some(shapes) = state.shapes.get(to) else { return };
        let readable = match &call.request {
            Request::Append(rpc) => rpc.entries.iter().all(|entry| match &entry.payload {
                EntryPayload::Normal(batch) => {
                    batch.entries().iter().all(|entry| shapes.entries.reads(entry.schema))
                }
                EntryPayload::Blank | EntryPayload::Membership(_) => true,
            }),
            // An empty snapshot precedes an election and has no format.
            Request::Snapshot(rpc) => {
                rpc.offset > 0 || rpc.data.is_empty() || shapes.states.reads(schema_of(&rpc.data))
            }
            _ => true,
        };
        state.unreadable += usize::from(!readable);
    }

    /// Drops traffic from `from` to `to`.
    pub fn cut(&self, from: &str, to: &str) {
        self.lock().cut.insert((from.to_owned(), to.to_owned()));
    }

    /// Cuts all links to and from an address.
    pub fn isolate(&self, address: &str) {
        let others: Vec<String> =
            self.lock().nodes.keys().filter(|other| *other != address).cloned().collect();
        for other in others {
            self.cut(address, &other);
            self.cut(&other, address);
        }
    }

    /// Restores all links.
    pub fn heal(&self) {
        self.lock().cut.clear();
    }

    /// Sets the one-way latency.
    pub fn set_delay(&self, delay: Duration) {
        self.lock().delay = delay;
    }

    fn lock(&self) -> MutexGuard<'_, NetState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_cut(&self, from: &str, to: &str) -> bool {
        self.lock().cut.contains(&(from.to_owned(), to.to_owned()))
    }

    /// Waits for a message's latency, or forever if the link is cut.
    async fn carry(&self, from: &str, to: &str) {
        let delay = self.lock().delay;
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        if self.is_cut(from, to) {
            std::future::pending::<()>().await;
        }
    }
}

#[async_trait]
impl Link for MemoryLink {
    async fn call(&self, peer: &Peer, call: Call, limit: Duration) -> Result<Response, LinkError> {
        let lost = |reason: String| LinkError::Lost { peer: peer.clone(), reason };
        let target = self.net.lock().nodes.get(&peer.address).map(|(_, node)| node.clone());
        let Some(target) = target else { return Err(LinkError::Gone { peer: peer.clone() }) };
        self.net.check_format(&peer.address, &call);
        let bytes = encode(&call).map_err(lost)?;
        let (net, from, to) = (self.net.clone(), self.from.clone(), peer.address.clone());
        let exchange = tokio::spawn(async move {
            net.carry(&from, &to).await;
            let response = target.serve(decode(&bytes)?).await;
            net.carry(&to, &from).await;
            decode::<Response>(&encode(&response)?)
        });
        match timeout(limit, exchange).await {
            Ok(Ok(response)) => response.map_err(lost),
            Ok(Err(stopped)) => Err(lost(stopped.to_string())),
            Err(_) => Err(lost("timed out".to_owned())),
        }
    }

    fn own_shapes(&self) -> Option<FormatVersions> {
        self.net.lock().shapes.get(&self.from).copied()
    }

    fn shapes(&self, node: NodeId) -> Option<FormatVersions> {
        let state = self.net.lock();
        let (address, _) = state.nodes.iter().find(|(_, (id, _))| *id == node)?;
        state.shapes.get(address).copied()
    }
}
