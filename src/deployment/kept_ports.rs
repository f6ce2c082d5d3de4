//! Keeps the ports of a test's deployment across its restarts.

use std::collections::HashMap;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use ordain_config::Settings;
use ordain_runtime::sync::listen::bind_http;
use parking_lot::Mutex;
use socket2::Socket;
use tokio::time::{Instant, sleep};

use super::Deployment;

/// How long a restart waits for the name server's ports to be released.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// TCP sockets that are bound, and do not listen. The system gives their ports to no other program that asks for any
/// port, such as a test that runs in parallel.
#[derive(Debug, Clone, Default)]
pub(crate) struct KeptPorts(Arc<Mutex<HashMap<SocketAddr, Socket>>>);

impl KeptPorts {
    /// Waits until the stopped services' ports can be bound, and holds them from then on. After the timeout, start-up
    /// reports the port that is in use.
    pub(crate) async fn reserve(&self, config: &Settings) {
        let is_chosen = |at: &&SocketAddr| at.port() != 0;
        for at in config.api.listen.iter().filter(is_chosen) {
            self.hold(*at);
        }
        let is_free = |at: &SocketAddr| self.hold(*at) && UdpSocket::bind(at).is_ok();
        let deadline = Instant::now() + CLOSE_TIMEOUT;
        while !config.mdns.listen.iter().filter(is_chosen).all(is_free) && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns false if the address is in use.
    fn hold(&self, at: SocketAddr) -> bool {
        let Ok(socket) = bind_http(at) else { return false };
        // Only Linux lets a listener share its address with such a socket.
        if cfg!(target_os = "linux") {
            self.0.lock().insert(at, socket);
        }
        true
    }
}

/// Writes the chosen ports into the configuration, for the next start.
pub(crate) fn keep_ports(config: &mut Settings, deployment: &Deployment) {
    let bound = [deployment.api_address(), deployment.dns_address()];
    for (listen, bound) in [&mut config.api.listen, &mut config.mdns.listen].into_iter().zip(bound) {
        if let Some((first, bound)) = listen.first_mut().zip(bound) {
            *first = bound;
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::net::TcpListener;

    use tokio::net::TcpSocket;

    use super::*;

    #[tokio::test]
    async fn held_port_takes_only_a_listener_that_names_it() {
        let (ports, first) = (KeptPorts::default(), TcpListener::bind("127.0.0.1:0").unwrap());
        let at = first.local_addr().unwrap();
        assert!(!ports.hold(at));
        drop(first);
        assert!(ports.hold(at));
        assert!(TcpSocket::new_v4().unwrap().bind(at).is_err());
        TcpListener::bind(at).unwrap();
    }
}
