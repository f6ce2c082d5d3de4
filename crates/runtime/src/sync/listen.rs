//! Listens on addresses that the host does not have at the moment, as before a router advertisement or a DHCP lease.
//!
//! Such a socket receives as soon as its address is there, so nothing has to bind again.

use std::io;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::os::fd::AsFd;

use nix::libc;
use socket2::{Domain, Socket, Type};

/// True if the host lacks this address. A host that may bind any address, as for a floating one, lacks none.
pub fn is_missing(mut address: SocketAddr) -> bool {
    address.set_port(0);
    UdpSocket::bind(address)
        .is_err_and(|error| error.kind() == io::ErrorKind::AddrNotAvailable || lacks_ip_version(&error))
}

/// True if a socket could not be made because the kernel runs without its IP version.
pub fn lacks_ip_version(error: &io::Error) -> bool {
    error.raw_os_error() == Some(libc::EAFNOSUPPORT)
}

/// Lets a socket of either IP version bind, and send from, an address that no interface has. Only Linux can.
pub fn allow_missing_address(socket: &impl AsFd) {
    // A sandbox may lack the option, which matters only if `bind` then fails.
    #[cfg(target_os = "linux")]
    if let Err(error) = nix::sys::socket::setsockopt(socket, nix::sys::socket::sockopt::IpFreebind, &true) {
        tracing::debug!(%error, "failed to set IP_FREEBIND");
    }
    #[cfg(not(target_os = "linux"))]
    let _ = socket;
}

/// Binds the socket of an HTTP listener. An IPv6 address may be missing, because a failure here stops DNS too.
pub fn bind_http(address: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    // Connections of the last process may still be in TIME_WAIT.
    socket.set_reuse_address(true)?;
    if address.is_ipv6() {
        allow_missing_address(&socket);
    }
    socket.bind(&address.into())?;
    Ok(socket)
}

/// Like [`bind_http`], and accepts connections.
pub fn listen_http(address: SocketAddr) -> io::Result<TcpListener> {
    const BACKLOG: i32 = 4096;
    let socket = bind_http(address)?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}
