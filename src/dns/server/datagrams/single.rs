//! Receives and sends one datagram with each system call, as every Unix can.

use std::io::{IoSlice, IoSliceMut};
use std::ops::Range;
use std::os::fd::{AsFd as _, AsRawFd as _};

use nix::cmsg_space;
use nix::errno::Errno;
use nix::libc::{in_pktinfo, in6_pktinfo};
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::socket::{MsgFlags, SockaddrStorage, recvmsg, sendmsg};

use super::{BUFFER_SIZE, Datagrams, IfEmpty, PacketInfo, Requests, Sender, sender_of};

/// A receiver notices a stop after this long, because a shutdown need not wake it.
const WAIT_MILLIS: u16 = 100;

pub(super) fn receive(socket: &Datagrams, requests: &mut Requests, if_empty: IfEmpty) -> nix::Result<()> {
    if if_empty == IfEmpty::Wait {
        poll(&mut [PollFd::new(socket.socket.as_fd(), PollFlags::POLLIN)], WAIT_MILLIS)?;
    }
    let mut control = socket.is_wildcard.then(|| cmsg_space!(in6_pktinfo, in_pktinfo));
    for buffer in requests.buffers.chunks_mut(BUFFER_SIZE) {
        let parts = &mut [IoSliceMut::new(buffer)];
        match recvmsg(socket.as_raw_fd(), parts, control.as_deref_mut(), MsgFlags::MSG_DONTWAIT) {
            Ok(message) => requests.received.push((message.bytes, sender_of(&message))),
            Err(Errno::EAGAIN) if if_empty == IfEmpty::Wait || !requests.received.is_empty() => break,
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Sends the first message, and returns how many that are.
pub(super) fn send(
    socket: &Datagrams,
    octets: &[u8],
    messages: &[(Range<usize>, Sender)],
    source: Option<&PacketInfo>,
) -> nix::Result<usize> {
    let Some((range, to)) = messages.first() else { return Ok(0) };
    let parts = [IoSlice::new(octets.get(range.clone()).unwrap_or_default())];
    let (control, address) = (source.map(PacketInfo::message), SockaddrStorage::from(to.address));
    sendmsg(socket.as_raw_fd(), &parts, control.as_slice(), MsgFlags::MSG_DONTWAIT, Some(&address)).map(|_| 1)
}

#[cfg(test)]
mod tests {
    use std::net::{SocketAddr, UdpSocket};
    use std::time::Duration;

    use super::super::BATCH;
    use super::*;

    #[test]
    fn every_datagram_is_answered_from_the_address_that_it_was_sent_to() {
        // Linux has all of 127.0.0.0/8 on loopback, so only there can the response come from a wrong address.
        let other = if cfg!(target_os = "linux") { "127.0.0.2" } else { "127.0.0.1" };
        for (listen, queried) in [("127.0.0.1:0", "127.0.0.1"), ("0.0.0.0:0", other)] {
            let socket = Datagrams::bind(listen.parse().unwrap(), false, 1).unwrap().remove(0);
            let server = SocketAddr::new(queried.parse().unwrap(), socket.local_address().port());
            let client = UdpSocket::bind("127.0.0.1:0").unwrap();
            client.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
            let mut requests = Requests::new();
            assert_eq!(receive(&socket, &mut requests, IfEmpty::Fail), Err(Errno::EAGAIN));
            assert_eq!(receive(&socket, &mut requests, IfEmpty::Wait), Ok(()));
            assert_eq!(requests.iter().count(), 0);

            let sent = Vec::from_iter(0..u8::try_from(BATCH + 3).unwrap());
            for octet in &sent {
                client.send_to(&[*octet], server).unwrap();
            }
            let mut echoed = Vec::new();
            while echoed.len() < sent.len() {
                requests.received.clear();
                receive(&socket, &mut requests, IfEmpty::Wait).unwrap();
                for (request, from) in requests.iter() {
                    let source = from.destination.map(PacketInfo::from_source);
                    assert_eq!(send(&socket, request, &[(0..1, from)], source.as_ref()), Ok(1));
                    let mut response = [0];
                    assert_eq!(client.recv_from(&mut response).unwrap(), (1, server));
                    echoed.extend(response);
                }
            }
            assert_eq!(echoed, sent);
        }
    }
}
