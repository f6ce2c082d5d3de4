//! This process's role in the coordinator cluster: a Raft node, or a client of the Raft nodes.
//!
//! Invariants:
//! - Start-up never waits for a quorum; work that needs a lease begins once there is one.
//! - A node does not start while a peer answers with its id or its advertised address.

mod formation;
mod identity;

use std::sync::Arc;
use std::time::Duration;

use coordinator::cluster::net::{Network, Secret, Security, Server, TlsFiles};
use coordinator::cluster::{Folder, Link, Node, OpenError, Operation, Peer, Remote, Serve, Timing};
use coordinator::{Client, Coordinator, Replica};
use ordain_config::{RaftConfig, Settings};
use ordain_runtime::sync::spawn::spawn_boxed;
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::timeout;

use self::formation::bootstrap_or_join;
use super::StartError;
use super::stale_sessions::{self, SessionRecorder};

/// Short, because a host that is down delays the start of the others by this time.
const COPY_PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// Time limit for the leadership transfer at shutdown.
const LEADER_TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(super) struct Cluster {
    coordinator: Arc<dyn Coordinator>,
    replica: Arc<dyn Replica>,
    member: Option<MemberParts>,
}

/// State that only a Raft node has.
#[derive(Debug)]
struct MemberParts {
    node: Arc<Node>,
    server: Server,
    bootstrap: JoinHandle<()>,
    session_cleanup: JoinHandle<()>,
}

impl Cluster {
    /// Starts a Raft node if a listen address and a state path are configured, otherwise a client.
    pub(super) async fn open(config: &Settings) -> Result<Self, StartError> {
        let raft = &config.coordinator.raft;
        let name = raft.name.clone().unwrap_or_else(|| config.node.host.clone());
        let network = network(config).await?;
        let link: Arc<dyn Link> = Arc::new(network.clone());
        let (Some(listen), Some(address), Some(folder)) =
            (raft.listen, raft.address(), config.coordinator.state_path.clone())
        else {
            let remote = Remote::start(link, peers(raft));
            let coordinator = Arc::new(Client::new(remote.clone()));
            return Ok(Self { coordinator, replica: remote, member: None });
        };
        let failed = |path: String| move |source| StartError::DataFolder { path, source };
        let path = folder.display().to_string();
        let opened = spawn_blocking({
            let folder = folder.clone();
            move || Folder::open(folder)
        });
        let opened = opened.await;
        let disk =
            opened.map_err(std::io::Error::other).and_then(|opened| opened).map_err(failed(path.clone()))?;
        let me = Peer { name, address };
        let node = open_unless_copy(config, disk, me, link).await?;
        let before = {
            let file = folder.join(super::connect::TOKEN_FILE);
            let read = spawn_blocking(move || coordinator::last_token(&file)).await;
            read.map_err(std::io::Error::other).map_err(failed(path))??
        };
        let serve: Arc<dyn Serve> = node.clone();
        let bound =
            TcpListener::bind(listen).await.and_then(|socket| network.serve(socket, node.id(), &serve));
        let server = bound.map_err(|source| StartError::ClusterListen { address: listen, source })?;
        tracing::info!(listen = %server.address(), node = node.id(), "coordinator listening");
        // A node's own link does not connect to itself, but the peer list may contain this node under another name.
        let client_link: Arc<dyn Link> = Arc::new(self::network(config).await?);
        let bootstrap = spawn_boxed(bootstrap_or_join(
            Arc::clone(&node),
            client_link,
            peers(raft),
            before.unwrap_or_default(),
        ));
        let replica: Arc<dyn Replica> = node.clone();
        let (coordinator, stale) = SessionRecorder::open(folder.clone(), Arc::clone(&replica)).await;
        let session_cleanup = spawn_boxed(stale_sessions::close_stale(Arc::clone(&replica), folder, stale));
        let member = MemberParts { node, server, bootstrap, session_cleanup };
        Ok(Self { coordinator: Arc::new(coordinator), replica, member: Some(member) })
    }

    pub(super) fn replica(&self) -> Arc<dyn Replica> {
        Arc::clone(&self.replica)
    }

    pub(super) fn coordinator(&self) -> Arc<dyn Coordinator> {
        Arc::clone(&self.coordinator)
    }

    /// The Raft node, unless this process is only a client.
    pub(super) fn node(&self) -> Option<Arc<Node>> {
        self.member.as_ref().map(|member| Arc::clone(&member.node))
    }

    /// Transfers leadership if this node has it, then stops the node.
    pub(super) async fn leave(self) {
        let Some(MemberParts { node, server, bootstrap, session_cleanup }) = self.member else { return };
        bootstrap.abort();
        session_cleanup.abort();
        if node.leader().is_some_and(|(leader, _)| leader == node.id()) {
            match timeout(LEADER_TRANSFER_TIMEOUT, node.operate(Operation::TransferLeader { to: None })).await
            {
                Ok(Ok(_)) => tracing::info!("leadership transferred"),
                Ok(Err(error)) => tracing::info!(%error, "failed to transfer leadership"),
                Err(_) => tracing::info!("leadership transfer timed out"),
            }
        }
        drop(server);
        node.stop().await;
    }
}

/// Opens the node, unless it has the identity of one that runs.
async fn open_unless_copy(
    config: &Settings,
    disk: Folder,
    me: Peer,
    link: Arc<dyn Link>,
) -> Result<Arc<Node>, StartError> {
    let raft = &config.coordinator.raft;
    let timing = Timing {
        heartbeat: raft.heartbeat,
        election: (raft.election_timeout, raft.election_timeout * 2),
        ..Timing::default()
    };
    let mut addresses = peers(raft);
    addresses.push(me.clone());
    // The probes come first, so that a copy is stopped long before its first election timeout.
    let client = network(config).await?;
    let probes = identity::probe_all(&client, &addresses, COPY_PROBE_TIMEOUT).await;
    let node = Node::open(Arc::new(disk), me, link, timing).await?;
    let own = node.identity();
    let Some(reason) = probes.iter().find_map(|probe| identity::why_copy(&own, probe)) else {
        return Ok(node);
    };
    node.stop().await;
    Err(OpenError::Start { source: std::io::Error::other(reason) }.into())
}

/// Builds the cluster network from the configuration.
///
/// # Errors
/// If the configured certificates are unreadable or invalid.
pub async fn network(config: &Settings) -> Result<Network, StartError> {
    let raft = &config.coordinator.raft;
    let name = raft.name.clone().unwrap_or_else(|| config.node.host.clone());
    let files = (raft.ca_file.clone(), raft.cert_file.clone(), raft.key_file.clone());
    let tls = match files {
        (Some(authority), Some(certificate), Some(key)) => Some(TlsFiles { authority, certificate, key }),
        _ => None,
    };
    let secret = raft.secret.as_ref().and_then(|secret| Secret::new(secret.secret()));
    let network = Network::new(raft.cluster.clone(), name, Security { secret, tls }).await;
    network.map_err(|source| StartError::ClusterSecurity { source })
}

/// Returns the configured peers, sorted by address and deduplicated.
#[must_use]
pub(crate) fn peers(raft: &RaftConfig) -> Vec<Peer> {
    let mut peers: Vec<Peer> =
        raft.peers.iter().map(|address| Peer { name: address.clone(), address: address.clone() }).collect();
    peers.sort_by(|one, other| one.address.cmp(&other.address));
    peers.dedup();
    peers
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests may panic")]
pub(super) mod tests {
    use coordinator::Token;
    use coordinator::testing::{LIMIT, MemoryDisk};
    use tokio::time::sleep;

    use super::*;

    /// A network that is not bound to any node.
    pub(in super::super) async fn client_network() -> Network {
        let secret = Secret::new(b"the secret of this test");
        Network::new("c".into(), "n".into(), Security { secret, tls: None }).await.unwrap()
    }

    pub(in super::super) async fn start(name: &str, address: &str) -> (Arc<Node>, Server) {
        let socket = TcpListener::bind(address).await.unwrap();
        let me = Peer { name: name.to_owned(), address: socket.local_addr().unwrap().to_string() };
        let (network, disk) = (client_network().await, MemoryDisk::default().attach());
        let node = Node::open(disk, me, Arc::new(network.clone()), Timing::default()).await.unwrap();
        let serve: Arc<dyn Serve> = node.clone();
        let server = network.serve(socket, node.id(), &serve).unwrap();
        (node, server)
    }

    #[tokio::test]
    async fn bootstraps_when_peers_are_listed_under_aliases() {
        let (mut nodes, mut peers) = (Vec::new(), Vec::new());
        for name in ["a", "b", "c"] {
            let (node, server) = start(name, "127.0.0.1:0").await;
            let address = format!("localhost:{}", server.address().port());
            peers.push(Peer { name: address.clone(), address });
            nodes.push((node, server));
        }
        let bootstrap = nodes.iter().map(async |(node, _)| {
            bootstrap_or_join(Arc::clone(node), Arc::new(client_network().await), peers.clone(), Token::ZERO)
                .await;
        });
        timeout(LIMIT, futures::future::join_all(bootstrap)).await.unwrap();
        for (node, _) in &nodes {
            let all_joined = async {
                while node.status().members.len() < 3 {
                    sleep(Duration::from_millis(5)).await;
                }
            };
            timeout(LIMIT, all_joined).await.unwrap();
        }
        for (node, _) in &nodes {
            node.stop().await;
        }
    }
}
