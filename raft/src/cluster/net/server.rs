//! Peer listener: authenticates nodes and clients and serves their requests.
//!
//! Invariants:
//! - Unauthenticated connections are limited in number, bytes and time. No input can stop the listener.
//! - Each connection has a limit on in-flight requests. Raft traffic has its own, so other requests cannot starve it.
//! - A request is cancelled at its caller's timeout, and on disconnect unless it is an operator command.
use std::{
    io,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::{Semaphore, watch},
    task::JoinHandle,
    time::timeout,
};

use super::{
    Transport, codec,
    connection::{End, traffic},
    counters::{Refused, increment},
    envelope::{self, Envelope, Fault, Lane, Request},
    handshake::{self, HANDSHAKE_TIMEOUT, HandshakeError, Party, Secured},
    outbox::Outbox,
    tls::{Stream, is_certificate_error},
};
use crate::cluster::admin::operation::OperationOutcome;
use crate::cluster::peer::{self, Call, Refusal, Response, Serve};
use crate::cluster::{ClusterId, Incompatible, NodeId};
use crate::spawn::spawn_boxed;

/// Maximum in-flight requests per connection in the vital lane.
const MAX_VITAL_REQUESTS: usize = 64;
/// Upper bound on the timeout that a caller may request.
const MAX_REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// Delay after a failed `accept`.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// A running peer listener. Dropping it closes all its connections.
#[derive(Debug)]
pub struct Server {
    address: SocketAddr,
    accepting: JoinHandle<()>,
    stop: watch::Sender<bool>,
}

enum Rejection {
    Refused(Refused),
    Incompatible(Incompatible),
}

struct Listener {
    transport: Arc<Transport>,
    node: Option<NodeId>,
    serve: Arc<dyn Serve>,
    pending_handshakes: Arc<Semaphore>,
    connected: AtomicUsize,
    stop: watch::Receiver<bool>,
}

impl Server {
    /// Starts accepting connections. Requires a tokio runtime.
    pub(super) fn start(
        listener: TcpListener,
        transport: Arc<Transport>,
        node: Option<NodeId>,
        serve: Arc<dyn Serve>,
    ) -> io::Result<Self> {
        let address = listener.local_addr()?;
        let (stop, stopped) = watch::channel(false);
        let shared = Arc::new(Listener {
            pending_handshakes: Arc::new(Semaphore::new(transport.limits.pending_handshakes)),
            transport,
            node,
            serve,
            connected: AtomicUsize::new(0),
            stop: stopped,
        });
        let accepting = spawn_boxed(async move {
            loop {
                match listener.accept().await {
                    Ok((tcp, from)) => shared.spawn_connection(tcp, from),
                    Err(error) => {
                        tracing::warn!(%error, "peer listener failed to accept a connection");
                        tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                    }
                }
            }
        });
        Ok(Self { address, accepting, stop })
    }

    /// The local address of the listener.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.accepting.abort();
        self.stop.send_replace(true);
    }
}

/// Guard that decrements the connection count.
struct Connected<'a>(&'a AtomicUsize);

impl Drop for Connected<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Guard that closes the send queue however the connection's I/O loop ends.
struct Closing<'a>(&'a Outbox);

impl Drop for Closing<'_> {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl Listener {
    fn spawn_connection(self: &Arc<Self>, tcp: TcpStream, from: SocketAddr) {
        let Ok(handshake_permit) = Arc::clone(&self.pending_handshakes).try_acquire_owned() else {
            self.transport.counters.refused(Refused::Busy, &from);
            return;
        };
        let this = Arc::clone(self);
        spawn_boxed(async move {
            let mut stop = this.stop.clone();
            let work = async {
                let Some(secured) = this.authenticate(tcp, from).await else { return };
                drop(handshake_permit);
                let connected = Connected(&this.connected);
                if this.connected.fetch_add(1, Ordering::Relaxed) >= this.transport.limits.connections {
                    this.transport.counters.refused(Refused::Busy, &from);
                    return;
                }
                increment(&this.transport.counters.accepted);
                this.transport.learn(&secured);
                let peer = secured.peer.node;
                let end = this.serve_connection(secured).await;
                drop(connected);
                if let (Some(node), End::Remote) = (peer, end) {
                    this.serve.closed(node);
                }
            };
            tokio::select! {
                () = work => {}
                _ = stop.wait_for(|stopped| *stopped) => {}
            }
        });
    }

    async fn authenticate(&self, tcp: TcpStream, from: SocketAddr) -> Option<Secured<Stream>> {
        let _ = tcp.set_nodelay(true);
        match timeout(HANDSHAKE_TIMEOUT, self.run_handshakes(tcp)).await {
            Ok(Ok(secured)) => Some(secured),
            Ok(Err(Some(Rejection::Refused(why)))) => {
                self.transport.counters.refused(why, &from);
                None
            }
            Ok(Err(Some(Rejection::Incompatible(why)))) => {
                self.transport.incompatible(&from, &why);
                None
            }
            Ok(Err(None)) => None,
            Err(_) => {
                self.transport.counters.refused(Refused::Slow, &from);
                None
            }
        }
    }

    /// Runs the TLS and peer handshakes. `Err(None)` means that the peer disconnected.
    async fn run_handshakes(&self, tcp: TcpStream) -> Result<Secured<Stream>, Option<Rejection>> {
        let stream: Stream = match &self.transport.tls {
            None => Box::new(tcp),
            Some(tls) => tls.accept(tcp).await.map_err(|error| {
                tracing::debug!(%error, "TLS handshake failed");
                is_certificate_error(&error).then_some(Rejection::Refused(Refused::Certificate))
            })?,
        };
        let own = self.transport.credentials(None, self.node);
        let admit = |peer: &Party| {
            self.serve.admit(peer.of.map(ClusterId), None).map_err(|refusal| match refusal {
                Refusal::OtherNode { .. } => Refused::Node,
                _ => Refused::Cluster,
            })
        };
        let handshaken =
            handshake::answer(stream, &own, self.transport.limits.frame, admit, |party: &Party| {
                self.transport.active_versions(party)
            })
            .await;
        handshaken.map_err(|error| match error {
            HandshakeError::WeRefuse(why) | HandshakeError::TheyRefuse(why) => Some(Rejection::Refused(why)),
            HandshakeError::Incompatible(why) => Some(Rejection::Incompatible(why)),
            HandshakeError::Frame(_) => None,
        })
    }

    async fn serve_connection(self: &Arc<Self>, secured: Secured<Stream>) -> End {
        let Secured { peer, reader, writer, seal, .. } = secured;
        let limits = self.transport.limits;
        let outbox = Arc::new(Outbox::new(limits.queue));
        let _closing = Closing(&outbox);
        let vital = Arc::new(Semaphore::new(MAX_VITAL_REQUESTS));
        let common = Arc::new(Semaphore::new(limits.requests));
        let receive = |payload| match envelope::read(payload) {
            Some(Envelope::Request(request)) => {
                let permit = if request.lane == Some(Lane::Vital) { &vital } else { &common };
                match Arc::clone(permit).try_acquire_owned() {
                    Ok(permit) => {
                        let (this, outbox) = (Arc::clone(self), Arc::clone(&outbox));
                        spawn_boxed(async move {
                            this.answer(request, &outbox).await;
                            drop(permit);
                        });
                    }
                    Err(_) => {
                        increment(&self.transport.counters.overloaded);
                        put(&outbox, envelope::answer(request.id, Err(Fault::Overloaded)));
                    }
                }
                true
            }
            Some(Envelope::Ping) => {
                put(&outbox, envelope::pong());
                true
            }
            Some(Envelope::Answer(..) | Envelope::Fault(..) | Envelope::Pong) | None => false,
        };
        let counters = &self.transport.counters;
        traffic(reader, writer, seal, &outbox, limits.timeouts, false, counters, &peer, receive).await
    }

    async fn answer(&self, request: Request, outbox: &Outbox) {
        let Request { id, lane, schema, left, body } = request;
        let call = match lane {
            Some(_) if self.transport.protocol.shapes.frames.reads(schema) => {
                codec::decode::<Call>(&body).ok_or(Fault::Malformed)
            }
            _ => Err(Fault::Unknown),
        };
        drop(body);
        let call = match call {
            Ok(call) => call,
            Err(fault) => {
                if fault == Fault::Malformed {
                    self.transport.counters.refused(Refused::Malformed, &"a peer");
                }
                return put(outbox, envelope::answer(id, Err(fault)));
            }
        };
        let name = call.request.name();
        // The caller stops waiting at its timeout. An operator command is not interrupted by a disconnect.
        let survives_disconnect = matches!(call.request, peer::Request::Operate(_));
        let served = tokio::select! {
            served = timeout(left.min(MAX_REQUEST_TIMEOUT), self.serve.serve(call)) => served,
            () = outbox.closed(), if !survives_disconnect => return,
        };
        let Ok(mut response) = served else { return };
        match &mut response {
            Response::Operated(Ok(OperationOutcome::Status(status))) => {
                status.network = Some(self.transport.counters.read());
            }
            Response::Refused(Refusal::OtherCluster { .. }) => {
                self.transport.counters.refused(Refused::Cluster, &"a peer");
            }
            Response::Refused(Refusal::OtherNode { .. }) => {
                self.transport.counters.refused(Refused::Node, &"a peer");
            }
            _ => {}
        }
        let limit = self.transport.limits.frame;
        match codec::encode(&response) {
            Some(body) if body.len() + envelope::OVERHEAD <= limit => {
                put(outbox, envelope::answer(id, Ok(body)));
            }
            answer => {
                let bytes = answer.map(|body| body.len());
                tracing::error!(
                    request = name,
                    bytes,
                    limit,
                    "failed to send response: too large or not encodable"
                );
            }
        }
    }
}

/// Queues a response. Closes the connection of a peer that does not read its responses.
fn put(outbox: &Outbox, payload: Bytes) {
    if outbox.put(payload).is_err() {
        outbox.close();
    }
}
