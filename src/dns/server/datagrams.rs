//! A UDP socket that receives and sends in batches, and responds from the address that was queried (RFC 2181, section
//! 4.1).
//!
//! A wildcard socket uses packet info to learn each datagram's destination and to set the response's source. The
//! socket is in blocking mode, but sending never waits: a response that finds no buffer space is dropped.
//!
//! The receivers of an address each have a socket, and the kernel picks one by the sender's address and port
//! (`SO_REUSEPORT`). The first socket gets that option only after it is bound, so an address in use is still an error.
//!
//! Only Linux has calls for a batch. Elsewhere each datagram takes a call of its own, which tests run on Linux too.

#[cfg(target_os = "linux")]
mod batched;
#[cfg(any(test, not(target_os = "linux")))]
mod single;

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr};
use std::ops::Range;
use std::os::fd::{AsRawFd, RawFd};
use std::sync::atomic::{AtomicBool, Ordering};

use nix::libc::{in_addr, in_pktinfo, in6_addr, in6_pktinfo};
use nix::sys::socket::{ControlMessage, ControlMessageOwned, RecvMsg, SockaddrStorage, setsockopt, sockopt};
use ordain_runtime::sync::listen::allow_missing_address;
use socket2::{Domain, Socket, Type};

#[cfg(target_os = "linux")]
use self::batched as calls;
#[cfg(not(target_os = "linux"))]
use self::single as calls;

/// Datagrams per system call.
const BATCH: usize = 32;
/// Holds the largest datagram, which only an update needs. Small requests touch just the first page of each buffer,
/// and the odd size keeps those out of each other's CPU cache sets.
const BUFFER_SIZE: usize = (1 << 16) + 128;
/// Requested for each direction. The system may grant less.
const SOCKET_BUFFER: usize = 1 << 20;

#[derive(Debug)]
pub(super) struct Datagrams {
    socket: Socket,
    is_wildcard: bool,
    is_stopped: AtomicBool,
}

impl AsRawFd for Datagrams {
    fn as_raw_fd(&self) -> RawFd {
        self.socket.as_raw_fd()
    }
}

/// What a receiver does if no datagram is there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IfEmpty {
    /// It may end its wait with an empty batch.
    Wait,
    /// It gets `EAGAIN`.
    Fail,
}

/// The sender of a datagram.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Sender {
    pub(super) address: SocketAddr,
    /// The local address that the datagram was sent to, on a wildcard socket.
    destination: Option<IpAddr>,
}

/// A batch of received datagrams.
pub(super) struct Requests {
    buffers: Vec<u8>,
    /// The length and sender of the datagram in each buffer.
    received: Vec<(usize, Option<Sender>)>,
}

impl Requests {
    pub(super) fn new() -> Self {
        Self { buffers: vec![0; BATCH * BUFFER_SIZE], received: Vec::with_capacity(BATCH) }
    }

    /// True if more datagrams may be waiting.
    pub(super) const fn is_full(&self) -> bool {
        self.received.len() == BATCH
    }

    /// The datagrams that can be replied to.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&[u8], Sender)> {
        self.buffers.chunks(BUFFER_SIZE).zip(&self.received).filter_map(|(buffer, (length, from))| {
            Some((buffer.get(..*length)?, from.filter(|from| from.address.port() != 0)?))
        })
    }
}

/// A batch of responses.
#[derive(Default)]
pub(super) struct Responses {
    octets: Vec<u8>,
    messages: Vec<(Range<usize>, Sender)>,
}

impl Responses {
    /// Adds what `write` appends to the buffer, if anything, as a response.
    pub(super) fn add<T>(&mut self, to: Sender, write: impl FnOnce(&mut Vec<u8>) -> T) -> T {
        let start = self.octets.len();
        let result = write(&mut self.octets);
        if self.octets.len() > start {
            self.messages.push((start..self.octets.len(), to));
        }
        result
    }
}

impl Datagrams {
    /// Binds `count` sockets, which all need a receiver. With `only_v6`, the IPv6 wildcard does not include IPv4.
    pub(super) fn bind(address: SocketAddr, only_v6: bool, count: usize) -> io::Result<Vec<Self>> {
        let first = unbound(address, only_v6)?;
        first.bind(&address.into())?;
        let another = |_| {
            bind_beside(&first, address, only_v6).or_else(|error| {
                tracing::info!(%address, %error, "failed to bind another UDP socket; sharing the first");
                first.try_clone()
            })
        };
        let others = (1..count).map(another).collect::<io::Result<Vec<_>>>()?;
        let is_wildcard = address.ip().is_unspecified();
        let wrap = |socket| Self { socket, is_wildcard, is_stopped: AtomicBool::new(false) };
        Ok(std::iter::once(first).chain(others).map(wrap).collect())
    }

    #[cfg(test)]
    pub(super) fn local_address(&self) -> SocketAddr {
        self.socket.local_addr().unwrap().as_socket().unwrap()
    }

    /// Ends a blocking [`Self::receive`], now and later. Responses can still be sent.
    pub(super) fn stop_receiving(&self) {
        self.is_stopped.store(true, Ordering::Release);
        // Linux reports that the socket is not connected, and wakes its receivers nevertheless. Elsewhere their
        // wait has a timeout.
        drop(self.socket.shutdown(Shutdown::Read));
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Acquire)
    }

    /// Replaces the batch with new datagrams.
    pub(super) fn receive(&self, requests: &mut Requests, if_empty: IfEmpty) -> nix::Result<()> {
        requests.received.clear();
        calls::receive(self, requests, if_empty)
    }

    /// Sends the responses and empties the batch. A failure is only logged, as UDP allows loss.
    pub(super) fn send(&self, responses: &mut Responses) {
        for mut rest in
            responses.messages.chunk_by(|(_, one), (_, other)| one.destination == other.destination)
        {
            while let Some((_, to)) = rest.first() {
                let batch = rest.get(..BATCH).unwrap_or(rest);
                let sent = calls::send(
                    self,
                    &responses.octets,
                    batch,
                    to.destination.map(PacketInfo::from_source).as_ref(),
                )
                .unwrap_or_else(|error| {
                    tracing::debug!(%error, to = %to.address, "failed to send a UDP response");
                    1
                });
                rest = rest.get(sent.max(1)..).unwrap_or_default();
            }
        }
        responses.messages.clear();
        responses.octets.clear();
    }
}

/// Sets the source address of a response.
enum PacketInfo {
    V4(in_pktinfo),
    V6(in6_pktinfo),
}

impl PacketInfo {
    const fn from_source(source: IpAddr) -> Self {
        match source {
            IpAddr::V4(source) => {
                let ipi_spec_dst = in_addr { s_addr: u32::from_ne_bytes(source.octets()) };
                Self::V4(in_pktinfo { ipi_ifindex: 0, ipi_spec_dst, ipi_addr: in_addr { s_addr: 0 } })
            }
            IpAddr::V6(source) => {
                Self::V6(in6_pktinfo { ipi6_addr: in6_addr { s6_addr: source.octets() }, ipi6_ifindex: 0 })
            }
        }
    }

    const fn message(&self) -> ControlMessage<'_> {
        match self {
            Self::V4(info) => ControlMessage::Ipv4PacketInfo(info),
            Self::V6(info) => ControlMessage::Ipv6PacketInfo(info),
        }
    }
}

fn unbound(address: SocketAddr, only_v6: bool) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, None)?;
    socket.set_recv_buffer_size(SOCKET_BUFFER)?;
    socket.set_send_buffer_size(SOCKET_BUFFER)?;
    if only_v6 {
        socket.set_only_v6(true)?;
    }
    // A wildcard socket needs this too, to respond from an IPv6 address that only a `local` route gives the host.
    allow_missing_address(&socket);
    let is_wildcard = address.ip().is_unspecified();
    match address {
        SocketAddr::V4(_) if is_wildcard => setsockopt(&socket, sockopt::Ipv4PacketInfo, &true)?,
        SocketAddr::V6(_) if is_wildcard => setsockopt(&socket, sockopt::Ipv6RecvPacketInfo, &true)?,
        _ => {}
    }
    Ok(socket)
}

/// Binds another socket to the address and port of `first`.
fn bind_beside(first: &Socket, address: SocketAddr, only_v6: bool) -> io::Result<Socket> {
    let socket = unbound(address, only_v6)?;
    for socket in [first, &socket] {
        setsockopt(socket, sockopt::ReusePort, &true)?;
    }
    socket.bind(&first.local_addr()?)?;
    Ok(socket)
}

fn sender_of(message: &RecvMsg<'_, '_, SockaddrStorage>) -> Option<Sender> {
    let storage = message.address.as_ref()?;
    let v4 = storage.as_sockaddr_in().map(|v4| SocketAddr::V4((*v4).into()));
    let address = v4.or_else(|| storage.as_sockaddr_in6().map(|v6| SocketAddr::V6((*v6).into())))?;
    let destination = message.cmsgs().ok()?.find_map(|message| match message {
        ControlMessageOwned::Ipv4PacketInfo(info) => {
            // macOS fills in only the address of the packet's header.
            let local = if cfg!(target_os = "linux") { info.ipi_spec_dst } else { info.ipi_addr };
            Some(Ipv4Addr::from(local.s_addr.to_ne_bytes()).into())
        }
        ControlMessageOwned::Ipv6PacketInfo(info) => Some(Ipv6Addr::from(info.ipi6_addr.s6_addr).into()),
        _ => None,
    });
    // With IP_FREEBIND, the kernel would send a response from a multicast address.
    (!destination.as_ref().is_some_and(IpAddr::is_multicast)).then_some(Sender { address, destination })
}
