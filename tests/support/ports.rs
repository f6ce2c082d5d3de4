//! Allocates free ports on 127.0.0.1.
//!
//! Invariants:
//! - Ports are below the ephemeral range (32768 and up on Linux), so no client socket takes one before its server
//!   listens or during a restart.
//! - Concurrent test processes never get the same port: each holds a file lock per port until it exits.

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;

const RANGE: Range<u16> = 10_000..32_000;

/// Returns a port that is free for UDP and TCP, reserved until this process exits.
pub(crate) fn free_port() -> SocketAddr {
    let folder = std::env::temp_dir().join("ordain-test-ports");
    std::fs::create_dir_all(&folder).unwrap();
    loop {
        let port = rand::random_range(RANGE);
        let lock = File::options().create(true).append(true).open(folder.join(port.to_string())).unwrap();
        if lock.try_lock().is_err() {
            continue;
        }
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        if TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok() {
            std::mem::forget(lock);
            return address;
        }
    }
}
