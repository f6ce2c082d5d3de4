//! Receives and sends a whole batch with one system call.

use std::io::{IoSlice, IoSliceMut};
use std::ops::Range;
use std::os::fd::AsRawFd as _;

use nix::cmsg_space;
use nix::libc::{in_pktinfo, in6_pktinfo};
use nix::sys::socket::{MsgFlags, MultiHeaders, SockaddrStorage, recvmmsg, sendmmsg};

use super::{BATCH, BUFFER_SIZE, Datagrams, IfEmpty, PacketInfo, Requests, Sender, sender_of};

pub(super) fn receive(socket: &Datagrams, requests: &mut Requests, if_empty: IfEmpty) -> nix::Result<()> {
    let flags = if if_empty == IfEmpty::Wait { MsgFlags::MSG_WAITFORONE } else { MsgFlags::MSG_DONTWAIT };
    // The kernel overwrites the lengths in the headers, so they cannot be reused.
    let mut headers = MultiHeaders::preallocate(BATCH, socket.is_wildcard.then(|| cmsg_space!(in6_pktinfo)));
    let mut buffers = requests.buffers.chunks_mut(BUFFER_SIZE);
    let mut parts: [_; BATCH] =
        std::array::from_fn(|_| [IoSliceMut::new(buffers.next().unwrap_or_default())]);
    let received = recvmmsg(socket.as_raw_fd(), &mut headers, &mut parts, flags, None)?;
    requests.received.extend(received.map(|message| (message.bytes, sender_of(&message))));
    Ok(())
}

/// Returns how many were sent. An error concerns the first message.
pub(super) fn send(
    socket: &Datagrams,
    octets: &[u8],
    messages: &[(Range<usize>, Sender)],
    source: Option<&PacketInfo>,
) -> nix::Result<usize> {
    let part = |(range, _): &(Range<usize>, _)| [IoSlice::new(octets.get(range.clone()).unwrap_or_default())];
    let parts: Vec<_> = messages.iter().map(part).collect();
    let addresses: Vec<_> = messages.iter().map(|(_, to)| Some(SockaddrStorage::from(to.address))).collect();
    let space = source.map(|source| match source {
        PacketInfo::V4(_) => cmsg_space!(in_pktinfo),
        PacketInfo::V6(_) => cmsg_space!(in6_pktinfo),
    });
    let mut headers = MultiHeaders::preallocate(messages.len(), space);
    let (control, flags) = (source.map(PacketInfo::message), MsgFlags::MSG_DONTWAIT);
    Ok(sendmmsg(socket.as_raw_fd(), &mut headers, &parts, &addresses, control.as_slice(), flags)?.count())
}
