//! Tells a system service from a person among the clients on this host.
//!
//! A proxy need not add any header, so its requests can look exactly like a local user's. But it runs as a system user.

#[cfg(target_os = "linux")]
mod sock_diag;

use std::net::TcpStream;
use std::ops::Range;

#[cfg(target_os = "linux")]
use self::sock_diag::user_of_peer;

/// The user ids that distributions give to people. Those of `nobody` and of systemd's dynamic users follow them.
const PEOPLE: Range<u32> = 1000..61_184;
/// Above the 16-bit ids, which directories such as LDAP hand out.
const FIRST_DIRECTORY_USER: u32 = 65_536;

/// True if the kernel says that the other end of this connection belongs to another service's user.
pub(super) fn is_other_service(connection: &TcpStream) -> bool {
    user_of_peer(connection).is_some_and(|user| is_service_user(user, nix::unistd::geteuid().as_raw()))
}

fn is_service_user(user: u32, own: u32) -> bool {
    user != 0 && user != own && !PEOPLE.contains(&user) && user < FIRST_DIRECTORY_USER
}

/// Only Linux names the user of a TCP connection's other end.
#[cfg(not(target_os = "linux"))]
const fn user_of_peer(_connection: &TcpStream) -> Option<u32> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_system_user_is_a_service() {
        for (user, expected) in
            [(0, false), (33, true), (120, false), (1000, false), (65_534, true), (200_000, false)]
        {
            assert_eq!(is_service_user(user, 120), expected, "{user}");
        }
    }
}
