//! Tells a system service from a person among the clients on this host.
//!
//! A proxy need not add any header, so its requests can look exactly like a local user's. But it runs as a system user.

use std::io::Read as _;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::ops::Range;

use nix::libc;
use socket2::{Domain, Protocol, Socket, Type};

/// The user ids that distributions give to people. Those of `nobody` and of systemd's dynamic users follow them.
const PEOPLE: Range<u32> = 1000..61_184;
/// Above the 16-bit ids, which directories such as LDAP hand out.
const FIRST_DIRECTORY_USER: u32 = 65_536;

// The values of sock_diag(7).
const NETLINK_SOCK_DIAG: i32 = 4;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const REQUEST_LENGTH: u32 = 72;
const MESSAGE_TYPE: Range<usize> = 4..6;
const USER_ID: Range<usize> = 80..84;

/// True if the kernel says that the other end of this connection belongs to another service's user.
pub(super) fn is_other_service(connection: &TcpStream) -> bool {
    user_of_peer(connection).is_some_and(|user| is_service_user(user, nix::unistd::geteuid().as_raw()))
}

fn is_service_user(user: u32, own: u32) -> bool {
    user != 0 && user != own && !PEOPLE.contains(&user) && user < FIRST_DIRECTORY_USER
}

/// `None` if the peer is on another host, or the kernel does not tell.
fn user_of_peer(connection: &TcpStream) -> Option<u32> {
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

    #[test]
    fn only_another_system_user_is_a_service() {
        for (user, expected) in
            [(0, false), (33, true), (120, false), (1000, false), (65_534, true), (200_000, false)]
        {
            assert_eq!(is_service_user(user, 120), expected, "{user}");
        }
    }
}
