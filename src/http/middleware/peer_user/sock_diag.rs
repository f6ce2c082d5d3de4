//! Asks Linux which user has the other end of a TCP connection.

use std::io::Read as _;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::ops::Range;

use nix::libc;
use socket2::{Domain, Protocol, Socket, Type};

// The values of sock_diag(7).
const NETLINK_SOCK_DIAG: i32 = 4;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const REQUEST_LENGTH: u32 = 72;
const MESSAGE_TYPE: Range<usize> = 4..6;
const USER_ID: Range<usize> = 80..84;

/// `None` if the peer is on another host, or the kernel does not tell.
pub(super) fn user_of_peer(connection: &TcpStream) -> Option<u32> {
    let request = request(connection.peer_addr().ok()?, connection.local_addr().ok()?);
    let protocol = Protocol::from(NETLINK_SOCK_DIAG);
    let mut kernel = Socket::new(Domain::from(libc::AF_NETLINK), Type::DGRAM, Some(protocol)).ok()?;
    // The kernel has replied by the time that `send` returns.
    kernel.set_nonblocking(true).ok()?;
    kernel.send(&request).ok()?;
    let mut buffer = [0; 1024];
    let length = kernel.read(&mut buffer).ok()?;
    let reply = buffer.get(..length)?;
    if reply.get(MESSAGE_TYPE)? != SOCK_DIAG_BY_FAMILY.to_ne_bytes() {
        return None;
    }
    Some(u32::from_ne_bytes(reply.get(USER_ID)?.try_into().ok()?))
}

/// A `nlmsghdr` and an `inet_diag_req_v2` that ask for the TCP socket which is connected `from` one address `to` another.
fn request(from: SocketAddr, to: SocketAddr) -> Vec<u8> {
    let octets = |at: SocketAddr| match at.ip().to_canonical() {
        IpAddr::V4(address) => [address.octets().as_slice(), &[0; 12]].concat(),
        IpAddr::V6(address) => address.octets().to_vec(),
    };
    let family = if from.ip().to_canonical().is_ipv4() { libc::AF_INET } else { libc::AF_INET6 };
    let mut request = Vec::new();
    request.extend(REQUEST_LENGTH.to_ne_bytes());
    request.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    request.extend(NLM_F_REQUEST.to_ne_bytes());
    request.extend([0_u8; 8]); // No sequence number and no port id.
    request.extend([family as u8, libc::IPPROTO_TCP as u8, 0, 0]);
    request.extend([u8::MAX; 4]); // Any state.
    request.extend(from.port().to_be_bytes());
    request.extend(to.port().to_be_bytes());
    request.extend(octets(from));
    request.extend(octets(to));
    request.extend([0_u8; 4]); // Any interface.
    request.extend([u8::MAX; 8]); // No cookie.
    request
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn kernel_names_the_user_of_a_local_client() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let _client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (accepted, _) = listener.accept().unwrap();
        assert_eq!(user_of_peer(&accepted), Some(nix::unistd::geteuid().as_raw()));
    }
}
