//! A UDP socket that responds from the address that was queried (RFC 2181, section 4.1).
//!
//! A wildcard socket uses packet info to learn each datagram's destination and to set the response's source.

use std::io::{self, IoSlice, IoSliceMut};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::AsRawFd as _;

use nix::cmsg_space;
use nix::libc::{in_addr, in_pktinfo, in6_addr, in6_pktinfo};
use nix::sys::socket::{
    ControlMessage, ControlMessageOwned, MsgFlags, RecvMsg, SockaddrStorage, recvmsg, sendmsg, setsockopt,
    sockopt,
};
use socket2::{Domain, Socket, Type};
use tokio::io::Interest;
use tokio::net::UdpSocket;

#[derive(Debug)]
pub(super) struct Datagrams {
    socket: UdpSocket,
    is_wildcard: bool,
}

/// The sender of a datagram.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Sender {
    pub(super) address: SocketAddr,
    /// The local address that the datagram was sent to, on a wildcard socket.
    destination: Option<IpAddr>,
}

impl Datagrams {
    /// Binds the socket. With `only_v6`, the IPv6 wildcard does not include IPv4.
    pub(super) fn bind(address: SocketAddr, only_v6: bool) -> io::Result<Self> {
        let socket = Socket::new(Domain::for_address(address), Type::DGRAM, None)?;
        socket.set_nonblocking(true)?;
        if only_v6 {
            socket.set_only_v6(true)?;
        }
        let is_wildcard = address.ip().is_unspecified();
        match address {
            SocketAddr::V4(_) if is_wildcard => setsockopt(&socket, sockopt::Ipv4PacketInfo, &true)?,
            SocketAddr::V6(_) if is_wildcard => setsockopt(&socket, sockopt::Ipv6RecvPacketInfo, &true)?,
            _ => {}
        }
        socket.bind(&address.into())?;
        Ok(Self { socket: UdpSocket::from_std(socket.into())?, is_wildcard })
    }

    /// Resolves when there may be something to receive.
    pub(super) async fn readable(&self) -> io::Result<()> {
        self.socket.readable().await
    }

    /// Receives a datagram without waiting, truncated to the buffer's size.
    pub(super) fn try_receive(&self, datagram: &mut [u8]) -> io::Result<(usize, Sender)> {
        if !self.is_wildcard {
            let (length, address) = self.socket.try_recv_from(datagram)?;
            return Ok((length, Sender { address, destination: None }));
        }
        self.socket.try_io(Interest::READABLE, || {
            let (mut parts, mut space) = ([IoSliceMut::new(datagram)], cmsg_space!(in6_pktinfo));
            let received: RecvMsg<'_, '_, SockaddrStorage> =
                recvmsg(self.socket.as_raw_fd(), &mut parts, Some(&mut space), MsgFlags::empty())?;
            let address = received.address.as_ref().and_then(address_in);
            let address = address.ok_or_else(|| io::Error::other("datagram has no source address"))?;
            let destination = received.cmsgs()?.find_map(|message| match message {
                ControlMessageOwned::Ipv4PacketInfo(info) => {
                    Some(Ipv4Addr::from(info.ipi_spec_dst.s_addr.to_ne_bytes()).into())
                }
                ControlMessageOwned::Ipv6PacketInfo(info) => {
                    Some(Ipv6Addr::from(info.ipi6_addr.s6_addr).into())
                }
                _ => None,
            });
            Ok((received.bytes, Sender { address, destination }))
        })
    }

    /// Sends a response. A failure is only logged, as UDP allows loss.
    pub(super) async fn send(&self, answer: &[u8], to: Sender) {
        if let Err(error) = self.answer(answer, to).await {
            tracing::debug!(%error, to = %to.address, "failed to send a UDP response");
        }
    }

    async fn answer(&self, answer: &[u8], to: Sender) -> io::Result<()> {
        loop {
            match self.try_answer(answer, to) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.socket.writable().await?,
                sent => return sent.map(drop),
            }
        }
    }

    fn try_answer(&self, answer: &[u8], to: Sender) -> io::Result<usize> {
        let send = |from: ControlMessage<'_>| {
            let address = SockaddrStorage::from(to.address);
            self.socket.try_io(Interest::WRITABLE, || {
                let parts = [IoSlice::new(answer)];
                Ok(sendmsg(self.socket.as_raw_fd(), &parts, &[from], MsgFlags::empty(), Some(&address))?)
            })
        };
        match to.destination {
            None => self.socket.try_send_to(answer, to.address),
            Some(IpAddr::V4(destination)) => send(ControlMessage::Ipv4PacketInfo(&in_pktinfo {
                ipi_ifindex: 0,
                ipi_spec_dst: in_addr { s_addr: u32::from_ne_bytes(destination.octets()) },
                ipi_addr: in_addr { s_addr: 0 },
            })),
            Some(IpAddr::V6(destination)) => send(ControlMessage::Ipv6PacketInfo(&in6_pktinfo {
                ipi6_addr: in6_addr { s6_addr: destination.octets() },
                ipi6_ifindex: 0,
            })),
        }
    }
}

fn address_in(storage: &SockaddrStorage) -> Option<SocketAddr> {
    let v4 = storage.as_sockaddr_in().map(|v4| SocketAddr::V4((*v4).into()));
    v4.or_else(|| storage.as_sockaddr_in6().map(|v6| SocketAddr::V6((*v6).into())))
}
