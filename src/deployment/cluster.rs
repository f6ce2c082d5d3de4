//! This process's role in the coordinator cluster: a Raft node, or a client of the Raft nodes.
//!
//! Invariants:
//! - Start-up never waits for a quorum; work that needs a lease begins once there is one.
//! - Only the node with the lowest configured address bootstraps a cluster, and only if all peers respond and none
//!   belongs to a cluster.
//! - A new node that finds an existing cluster requests to join as a learner.

use std::sync::Arc;
use std::time::Duration;

use coordinator::cluster::net::{Network, Secret, Security, Server, TlsFiles};
use coordinator::cluster::{
    Call, Folder, Identity, Link, Node, Operation, Peer, Remote, Request, Response, Serve, Timing,
};
use coordinator::{Client, Coordinator, Replica, Token};
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, sleep, timeout};

use super::StartError;
use super::stale_sessions::{self, SessionRecorder};
use crate::config::{Config, RaftConfig};
use crate::sync::spawn::spawn_boxed;

const BOOTSTRAP_POLL_INTERVAL: Duration = Duration::from_millis(200);
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a new node waits to be added by the bootstrapping node before it requests to join.
const JOIN_DELAY: Duration = Duration::from_secs(5);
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
    pub(super) async fn open(config: &Config) -> Result<Self, StartError> {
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
        let timing = Timing {
            heartbeat: raft.heartbeat,
            election: (raft.election_timeout, raft.election_timeout * 2),
            ..Timing::default()
        };
        let node = Node::open(Arc::new(disk), me, link, timing).await?;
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

/// Builds the cluster network from the configuration.
///
/// # Errors
/// If the configured certificates are unreadable or invalid.
pub async fn network(config: &Config) -> Result<Network, StartError> {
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
pub fn peers(raft: &RaftConfig) -> Vec<Peer> {
    let mut peers: Vec<Peer> =
        raft.peers.iter().map(|address| Peer { name: address.clone(), address: address.clone() }).collect();
    peers.sort_by(|one, other| one.address.cmp(&other.address));
    peers.dedup();
    peers
}

/// Bootstraps the cluster if this node is responsible for that, or joins an existing one. `link` must not be bound to
/// this node, so that it can reach this node too. `before` is the last token this process issued as a solo coordinator.
async fn bootstrap_or_join(node: Arc<Node>, link: Arc<dyn Link>, peers: Vec<Peer>, before: Token) {
    let own = node.identity().peer.address;
    let (mut cluster_seen_at, mut logged_wait) = (None, false);
    while !node.is_member() {
        let claimed = node.identity().cluster;
        // Another node has claimed this one for a bootstrap or join. Membership follows unless that node fails midway.
        let join_pending = claimed.is_some() && !node.is_bootstrapping();
        let probes = peers.iter().map(async |peer| (peer, identify(&*link, peer).await));
        let mut answers: Vec<(&Peer, Option<Identity>)> = futures::future::join_all(probes).await;
        let is_own = |(peer, answer): &(&Peer, Option<Identity>)| {
            peer.address == own || answer.as_ref().is_some_and(|one| one.node == node.id())
        };
        let is_bootstrapper = answers.first().is_some_and(is_own);
        answers.retain(|answer| !is_own(answer));
        let others = answers.len();
        let is_clustered = |identity: &&Identity| match join_pending {
            true => identity.cluster == claimed && identity.leader.is_some(),
            false => identity.cluster.is_some(),
        };
        let member = answers.iter().filter_map(|(_, answer)| answer.as_ref()).find(is_clustered);
        if let Some(member) = member.filter(|_| join_pending || claimed.is_none()) {
            let since = *cluster_seen_at.get_or_insert_with(Instant::now);
            if since.elapsed() >= JOIN_DELAY {
                request_join(&node, &*link, &member.peer).await;
                cluster_seen_at = None;
            }
        } else if join_pending {
            cluster_seen_at = None;
        } else if (is_bootstrapper || claimed.is_some())
            && let Some(peers) = answers.into_iter().map(responding_peer).collect()
        {
            node.raise_token_floor(before);
            match node.operate(Operation::Init { peers }).await {
                Ok(_) => tracing::info!("bootstrapped a new cluster"),
                Err(error) => tracing::info!(%error, "failed to bootstrap the cluster; retrying"),
            }
        } else if !logged_wait {
            logged_wait = true;
            tracing::info!(peers = others, "waiting for the other nodes of the cluster");
        }
        sleep(BOOTSTRAP_POLL_INTERVAL).await;
    }
}

/// Pairs a responding node's own name with the address it was reached at.
fn responding_peer((at, answer): (&Peer, Option<Identity>)) -> Option<Peer> {
    Some(Peer { name: answer?.peer.name, address: at.address.clone() })
}

async fn identify(link: &dyn Link, peer: &Peer) -> Option<Identity> {
    let call = Call { cluster: None, from: None, to: None, request: Request::Identify };
    match link.call(peer, call, IDENTIFY_TIMEOUT).await {
        Ok(Response::Identity(identity)) => Some(identity),
        _ => None,
    }
}

async fn request_join(node: &Node, link: &dyn Link, member: &Peer) {
    let request = Request::Operate(Operation::Add { peer: node.identity().peer });
    let call = Call { cluster: None, from: None, to: None, request };
    match link.call(member, call, JOIN_DELAY * 2).await {
        Ok(Response::Operated(Ok(_))) => {
            tracing::info!(
                "joined the cluster as a learner; `ordain cluster promote` makes this node a voter"
            );
        }
        Ok(Response::Operated(Err(error))) => tracing::warn!(%error, "failed to join the cluster; retrying"),
        Ok(other) => tracing::warn!(answer = ?other, "failed to join the cluster; retrying"),
        Err(error) => tracing::warn!(%error, "failed to join the cluster; retrying"),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests may panic")]
pub(super) mod tests {
    use coordinator::testing::{LIMIT, MemoryDisk};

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
