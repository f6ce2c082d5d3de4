//! TCP transport between cluster nodes and their clients.
//!
//! `frame` delimits messages, `handshake` and `tls` authenticate peers, `connection` multiplexes requests, `channel`
//! keeps one connection per address and `server` handles inbound requests. [`Network`] implements [`Link`] on top.
//!
//! Invariants:
//! - Frame sizes, queues, connections, pending handshakes and request durations are all bounded.
//! - Peers from outside the cluster are rejected and counted. No peer input can crash the process.
mod channel;
mod codec;
mod connection;
mod counters;
mod envelope;
mod frame;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod handshake;
mod outbox;
mod secret;
mod server;
#[cfg(test)]
mod tests;
mod tls;

use std::{
    collections::HashMap,
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
    time::Duration,
};

use async_trait::async_trait;
use tokio::net::TcpListener;

use self::{
    channel::Channel,
    connection::{CallError, Timeouts},
    envelope::{Fault, Lane},
    handshake::{Credentials, Party, Protocol, Secured},
    outbox::Bound,
    tls::Tls,
};
pub use self::{
    counters::{Counts, Refused},
    secret::{MIN_SECRET, Secret},
    server::Server,
    tls::{TlsError, TlsFiles},
};
use super::{
    ClusterId, FormatVersions, Incompatible, NodeId, Peer,
    peer::{Call, Link, LinkError, Refusal, Request, Response, Serve},
};
use crate::command::ActiveVersions;

/// How nodes authenticate each other. At least one method should be set.
#[derive(Debug, Clone, Default)]
pub struct Security {
    /// Secret shared by all nodes.
    pub secret: Option<Secret>,
    /// Mutual TLS with certificates from one CA.
    pub tls: Option<TlsFiles>,
}

#[derive(Debug, Clone, Copy)]
struct Limits {
    /// Maximum frame size after authentication, in bytes.
    frame: usize,
    /// Send queue limits per connection.
    queue: Bound,
    /// Connect timeout, including the handshake.
    connect: Duration,
    timeouts: Timeouts,
    /// Maximum connections that have not finished the handshake.
    pending_handshakes: usize,
    /// Maximum authenticated connections.
    connections: usize,
    /// Maximum in-flight requests per connection, excluding the vital lane.
    requests: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            frame: 32 << 20,
            queue: Bound { count: 16_384, bytes: 64 << 20 },
            connect: Duration::from_secs(2),
            timeouts: Timeouts {
                ping_interval: Duration::from_secs(1),
                idle: Duration::from_secs(5),
                write: Duration::from_secs(5),
            },
            pending_handshakes: 64,
            connections: 4096,
            requests: 8192,
        }
    }
}

/// State shared by all connections of a process.
#[derive(Debug)]
struct Transport {
    cluster: String,
    name: String,
    secret: Option<Secret>,
    tls: Option<Arc<Tls>>,
    limits: Limits,
    counters: Arc<counters::Counters>,
    protocol: Protocol,
    /// Format versions that each node advertised on its latest connection.
    shapes: Mutex<HashMap<NodeId, FormatVersions>>,
    /// The local node, which is notified of closed connections.
    serve: Mutex<Option<Weak<dyn Serve>>>,
}

impl Transport {
    fn credentials(&self, of: Option<ClusterId>, node: Option<NodeId>) -> Credentials {
        Credentials {
            me: Party { cluster: self.cluster.clone(), of: of.map(|id| id.0), node, name: self.name.clone() },
            secret: self.secret.clone(),
            within_tls: self.tls.is_some(),
            protocol: self.protocol,
        }
    }

    fn local_node(&self) -> Option<Arc<dyn Serve>> {
        self.serve.lock().unwrap_or_else(PoisonError::into_inner).as_ref().and_then(Weak::upgrade)
    }

    fn closed(&self, node: NodeId) {
        if let Some(serve) = self.local_node() {
            serve.closed(node);
        }
    }

    /// Format versions that `party` must support: those the cluster is known to write. `None` for a client.
    fn active_versions(&self, party: &Party) -> Option<ActiveVersions> {
        party.node.and_then(|_| self.local_node()).map(|serve| serve.spoken())
    }

    fn shapes(&self) -> MutexGuard<'_, HashMap<NodeId, FormatVersions>> {
        self.shapes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the format versions that a node advertised.
    fn learn<S>(&self, secured: &Secured<S>) {
        let Some(node) = secured.peer.node else { return };
        let mut shapes = self.shapes();
        // Bound the map as nodes come and go. Live nodes advertise again on their next connection.
        if shapes.len() >= self.limits.connections {
            shapes.clear();
        }
        shapes.insert(node, secured.shapes);
    }

    fn incompatible(&self, remote: &dyn std::fmt::Display, why: &Incompatible) {
        self.counters.refused(Refused::Shapes, &format_args!("{remote} ({why})"));
    }
}

/// Shared handle to a process's peer network endpoint.
#[derive(Debug, Clone)]
pub struct Network {
    transport: Arc<Transport>,
    channels: Arc<Mutex<HashMap<String, Channel>>>,
}

impl Network {
    /// Creates the endpoint of the process `name` in the cluster named `cluster`.
    ///
    /// # Errors
    /// If TLS is configured and its files are unusable.
    pub async fn new(cluster: String, name: String, security: Security) -> io::Result<Self> {
        Self::within(cluster, name, security, Limits::default()).await
    }

    /// Like [`Self::new`], but emulates a build that supports `shapes`, or with `None` one that advertises nothing.
    ///
    /// # Errors
    /// As [`Self::new`].
    #[cfg(feature = "testing")]
    pub async fn of_another_build(
        cluster: String,
        name: String,
        security: Security,
        shapes: Option<FormatVersions>,
    ) -> io::Result<Self> {
        let protocol = match shapes {
            Some(shapes) => Protocol { shapes, ..Protocol::OWN },
            None => Protocol { versions: (1, 1), shapes: FormatVersions::FIRST },
        };
        Self::with_versions(cluster, name, security, Limits::default(), protocol).await
    }

    async fn within(cluster: String, name: String, security: Security, limits: Limits) -> io::Result<Self> {
        Self::with_versions(cluster, name, security, limits, Protocol::OWN).await
    }

    async fn with_versions(
        cluster: String,
        name: String,
        security: Security,
        limits: Limits,
        protocol: Protocol,
    ) -> io::Result<Self> {
        let tls = security.tls.map(|files| Arc::new(Tls::new(files)));
        if let Some(tls) = &tls {
            tls.check().await?;
        }
        let transport = Transport {
            cluster,
            name,
            secret: security.secret,
            tls,
            limits,
            counters: Arc::default(),
            protocol,
            shapes: Mutex::default(),
            serve: Mutex::new(None),
        };
        Ok(Self { transport: Arc::new(transport), channels: Arc::default() })
    }

    /// Dispatches requests from `listener` to `serve`, the node with id `node`, until the [`Server`] is dropped.
    ///
    /// # Errors
    /// If the listener's local address is unavailable.
    pub fn serve(&self, listener: TcpListener, node: NodeId, serve: &Arc<dyn Serve>) -> io::Result<Server> {
        *self.transport.serve.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::downgrade(serve));
        Server::start(listener, Arc::clone(&self.transport), Some(node), Arc::clone(serve))
    }

    /// Returns the current network counters.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.transport.counters.read()
    }

    fn channel(&self, address: &str) -> Channel {
        let mut channels: MutexGuard<'_, HashMap<_, _>> =
            self.channels.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(channel) = channels.get(address) {
            return channel.clone();
        }
        // Addresses of former members accumulate, so evict the disconnected ones.
        if channels.len() >= self.transport.limits.connections {
            channels.retain(|_, channel| channel.is_up());
        }
        let channel = Channel::new(Arc::clone(&self.transport), address.to_owned());
        channels.insert(address.to_owned(), channel.clone());
        channel
    }
}

const fn lane(request: &Request) -> Lane {
    match request {
        Request::Append(_)
        | Request::Vote(_)
        | Request::Snapshot(_)
        | Request::Yield(_)
        | Request::Campaign => Lane::Vital,
        _ => Lane::Common,
    }
}

#[async_trait]
impl Link for Network {
    async fn call(&self, peer: &Peer, call: Call, limit: Duration) -> Result<Response, LinkError> {
        let unreachable = |reason: String| LinkError::Unreachable { peer: peer.clone(), reason };
        let lost = |reason: String| LinkError::Lost { peer: peer.clone(), reason };
        let (lane, of, from) = (lane(&call.request), call.cluster, call.from);
        let body = codec::encode(&call).ok_or_else(|| unreachable("failed to encode request".to_owned()))?;
        drop(call);
        let outcome = self.channel(&peer.address).call((of, from), lane, &body, limit).await;
        match outcome {
            Ok(answer) => codec::decode(&answer).ok_or_else(|| lost("failed to decode response".to_owned())),
            Err(CallError::Gone) => Err(LinkError::Gone { peer: peer.clone() }),
            Err(CallError::Incompatible(why)) => Err(LinkError::Incompatible { peer: peer.clone(), why }),
            Err(error @ (CallError::Lost | CallError::TimedOut(_))) => Err(lost(error.to_string())),
            Err(CallError::Fault(fault @ (Fault::Unknown | Fault::Malformed))) => {
                Ok(Response::Refused(Refusal::Unavailable { reason: fault.to_string() }))
            }
            Err(error) => Err(unreachable(error.to_string())),
        }
    }

    fn own_shapes(&self) -> Option<FormatVersions> {
        Some(self.transport.protocol.shapes)
    }

    fn shapes(&self, node: NodeId) -> Option<FormatVersions> {
        self.transport.shapes().get(&node).copied()
    }
}
