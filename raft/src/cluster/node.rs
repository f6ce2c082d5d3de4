//! A Raft node: its log, state machine and background tasks.
//!
//! Invariants:
//! - A node proposes nothing while its disk is failing, or when no quorum has responded for longer than the leader
//!   lease.
//! - The node id is stored on disk, so an empty disk is a new node that has never voted.
use std::{
    io,
    sync::{
        Arc, Mutex, OnceLock, Weak,
        atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use futures::future::BoxFuture;
use openraft::{
    Instant as _, Raft, ReadPolicy, ServerState, async_runtime::WatchReceiver as _,
    storage::RaftLogStorage as _,
};
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};

use super::admin::members;
use super::apply::Machine;
use super::batch::{self, Batcher};
use super::bootstrap::record::BootstrapFile;
use super::chunks::Chunks;
use super::feed::Feed;
use super::network::{Network, RpcClient};
use super::node_state::NodeState;
use super::peer::{Identity, Link, Refusal, Request, Response};
use super::storage::disk::Disk;
use super::storage::log::Log;
use super::storage::snapshot::SnapshotFile;
use super::storage::wal::JournalError;
use super::timing::Timing;
use super::types::{self, LogId, NodeId, Peer};
use super::version_upgrade;
use crate::command::{Command, Entry};
use crate::index_waiters::IndexWaiters;
use crate::machine::State;
use crate::spawn::spawn_boxed;
use crate::{Applied, Client, CoordError, Index, Ledger, Replica, Token, expiry, rng};

const SNAPSHOT_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Why a node failed to start.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The log or snapshot is unreadable or corrupt.
    #[error(transparent)]
    Disk(#[from] JournalError),
    /// Entries between the snapshot and the start of the log are missing.
    #[error("gap between the snapshot and the Raft log; replace the node with one that has an empty disk")]
    Gap,
    /// The timing is invalid, or openraft failed to start.
    #[error("failed to start Raft node")]
    Start { source: io::Error },
}

/// A cluster member, or a node waiting to join a cluster.
pub struct Node {
    pub(super) id: NodeId,
    pub(super) me: Peer,
    pub(super) raft: types::Raft,
    pub(super) node_state: NodeState,
    pub(super) log: Log,
    pub(super) rpc_client: RpcClient,
    pub(super) timing: Timing,
    pub(crate) ledger: Ledger,
    /// Highest token issued before the cluster existed, as [`Token::as_i64`].
    floor: AtomicI64,
    /// Set during a leadership transfer, to stop new proposals.
    pub(super) leaving: AtomicBool,
    /// Held while this node's cluster id changes.
    pub(super) claim_lock: tokio::sync::Mutex<()>,
    /// Held during bootstrap.
    pub(super) bootstrap_lock: tokio::sync::Mutex<()>,
    pub(super) bootstrap_file: BootstrapFile,
    /// Serializes adding members with format upgrades.
    pub(super) upgrade_lock: tokio::sync::Mutex<()>,
    /// Held while a membership change commits.
    pub(super) membership_lock: tokio::sync::Mutex<()>,
    /// Held while checking whether the leader has exited.
    pub(super) failover_lock: tokio::sync::Mutex<()>,
    /// The snapshot that the leader is sending.
    pub(super) chunks: Mutex<Chunks>,
    pub(crate) feed: Feed,
    /// Index of the last applied log entry.
    entries: IndexWaiters,
    batcher: Batcher,
    tasks: OnceLock<Vec<JoinHandle<()>>>,
    pub(super) this: Weak<Self>,
}

impl Node {
    /// Starts a node on a disk that it has exclusive use of, resuming any earlier membership.
    ///
    /// # Errors
    /// [`OpenError`] if the disk is corrupt or unusable.
    pub async fn open(
        disk: Arc<dyn Disk>,
        me: Peer,
        link: Arc<dyn Link>,
        timing: Timing,
    ) -> Result<Arc<Self>, OpenError> {
        Self::open_boxed(disk, me, link, timing).await
    }

    /// Boxed, so that a calling crate does not compile it again.
    #[inline(never)]
    fn open_boxed(
        disk: Arc<dyn Disk>,
        me: Peer,
        link: Arc<dyn Link>,
        timing: Timing,
    ) -> BoxFuture<'static, Result<Arc<Self>, OpenError>> {
        Box::pin(Self::start(disk, me, link, timing))
    }

    async fn start(
        disk: Arc<dyn Disk>,
        me: Peer,
        link: Arc<dyn Link>,
        timing: Timing,
    ) -> Result<Arc<Self>, OpenError> {
        let failed = |source| OpenError::Start { source };
        let config = Arc::new(timing.config().map_err(failed)?);
        let file = SnapshotFile::new(disk.clone());
        let bootstrap_file = BootstrapFile::open(disk.clone())?;
        let mut log = Log::open(&disk, random_node_id())?.with_snapshot(&file);
        let machine = Machine::open(file, timing.pace)?.with_log(&log);
        let summary = log.summary();
        if summary.purged > machine.applied() {
            return Err(OpenError::Gap);
        }
        // Power was lost after the leader's snapshot was written, and before the entries that it replaces were removed.
        // openraft takes a log with such entries for corrupt.
        let is_replaced = |applied: &LogId| {
            summary
                .last
                .is_none_or(|last| last < *applied || (last != *applied && last.index <= applied.index))
        };
        if let Some(applied) = machine.applied().filter(is_replaced) {
            log.purge(applied).await.map_err(failed)?;
        }
        let (id, ledger, since) = (log.node(), machine.ledger().clone(), machine.since_snapshot());
        // Only the leader runs session timers.
        ledger.stop_timers();
        let (feed, entries) = (machine.feed(), machine.entries());
        let rpc_client = RpcClient::new(log.clone(), link);
        let raft = Raft::new(id, config, Network(rpc_client.clone()), log.clone(), machine)
            .await
            .map_err(|error| failed(io::Error::other(error)))?;
        let (batcher, receiver) = batch::queue();
        let node_state = NodeState::of(&raft);
        let node = Arc::new_cyclic(|this| Self {
            id,
            me,
            raft,
            node_state: node_state.clone(),
            log,
            rpc_client,
            timing,
            ledger,
            floor: AtomicI64::default(),
            leaving: AtomicBool::new(false),
            claim_lock: tokio::sync::Mutex::default(),
            bootstrap_lock: tokio::sync::Mutex::default(),
            bootstrap_file,
            upgrade_lock: tokio::sync::Mutex::default(),
            membership_lock: tokio::sync::Mutex::default(),
            failover_lock: tokio::sync::Mutex::default(),
            chunks: Mutex::default(),
            feed,
            entries,
            batcher,
            tasks: OnceLock::new(),
            this: this.clone(),
        });
        let weak = Arc::downgrade(&node);
        node.tasks.get_or_init(|| {
            vec![
                spawn_boxed(batch::run(weak.clone(), receiver)),
                spawn_boxed(node_state.clone().notify_waiters()),
                spawn_boxed(expire_sessions_as_leader(weak.clone(), node_state.clone())),
                spawn_boxed(members::run(weak.clone(), node_state)),
                spawn_boxed(version_upgrade::run(weak.clone())),
                spawn_boxed(make_snapshots(weak, since)),
            ]
        });
        Ok(node)
    }

    /// The node id.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// Creates a coordinator client backed by this node.
    #[must_use]
    pub fn coordinator(self: &Arc<Self>) -> Client {
        Client::new(self.clone())
    }

    /// The current leader, as known to this node.
    #[must_use]
    pub fn leader(&self) -> Option<(NodeId, Peer)> {
        // Once openraft has stopped, its metrics are stale.
        if self.raft.metrics().borrow_watched().running_state.is_err() {
            return None;
        }
        let metrics = self.node_state.now();
        let id = metrics.current_leader?;
        let peer = metrics.membership_config.membership().get_node(&id)?.clone();
        Some((id, peer))
    }

    /// This node's id, address, cluster and known leader.
    #[must_use]
    pub fn identity(&self) -> Identity {
        let summary = self.log.summary();
        Identity { node: self.id, peer: self.me.clone(), cluster: summary.cluster, leader: self.leader() }
    }

    /// Ensures that, as leader, this node only issues tokens above `floor`, such as one from before the cluster
    /// existed.
    pub fn raise_token_floor(&self, floor: Token) {
        self.floor.fetch_max(floor.as_i64(), Ordering::Relaxed);
    }

    /// The incarnation that must start before tokens are issued, if they are still below the floor.
    pub(super) fn overdue_incarnation(&self) -> Option<u16> {
        let floor = Token::from_i64(self.floor.load(Ordering::Relaxed));
        let next = floor.incarnation().saturating_add(1);
        (floor > Token::ZERO && self.ledger.look(State::last_token) < floor).then_some(next)
    }

    /// Shuts the node down. The disk is released once this returns and the node is dropped.
    pub async fn stop(&self) {
        for task in self.tasks.get().into_iter().flatten() {
            task.abort();
        }
        match timeout(self.timing.limit, self.raft.shutdown()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(%error, "Raft node did not shut down cleanly"),
            // openraft ignores the shutdown during a write, and a write blocks while the disk is full.
            Err(_) => tracing::warn!("Raft node shutdown timed out: disk is not responding"),
        }
    }

    /// Checks whether a proposal could commit. `Err` holds the reason why not.
    pub(super) fn check_can_propose(&self) -> Result<(), String> {
        if let Some(disk_error) = self.log.disk_error() {
            return Err(disk_error);
        }
        if self.leaving.load(Ordering::Relaxed) {
            return Err("leadership is being handed over".to_owned());
        }
        if self.quorum_silence().is_some_and(|silence| silence > self.timing.lease()) {
            return Err("no quorum answers".to_owned());
        }
        Ok(())
    }

    /// On the leader, the time since a quorum last answered.
    pub(super) fn quorum_silence(&self) -> Option<Duration> {
        let acknowledged = self.raft.data_metrics().borrow_watched().last_quorum_acked?;
        // A sole voter is its own quorum. It gets no answers that would refresh the metrics.
        let is_alone = self.node_state.now().membership_config.voter_ids().eq([self.id]);
        Some(if is_alone { Duration::ZERO } else { acknowledged.elapsed() })
    }

    /// Commits `commands` in one batch.
    pub(super) async fn submit_all(&self, commands: Vec<Entry>) -> Result<types::BatchReply, CoordError> {
        self.batcher.submit(commands, Instant::now() + self.timing.limit).await
    }

    /// Raft's ReadIndex: confirms leadership with a quorum and returns the applied index. Leader only.
    pub(super) async fn read_index(&self) -> Result<Index, Refusal> {
        let unavailable = |reason: String| Refusal::Unavailable { reason };
        if self.node_state.now().state != ServerState::Leader {
            return Err(Refusal::NotLeader { leader: self.leader() });
        }
        match timeout(self.timing.limit, self.confirm()).await {
            Ok(Ok(())) => Ok(self.ledger.look(State::applied)),
            Ok(Err(error)) => Err(unavailable(error)),
            Err(_) => Err(unavailable("no quorum answered in time".to_owned())),
        }
    }

    /// Waits until a quorum has confirmed leadership and all earlier commits are applied.
    async fn confirm(&self) -> Result<(), String> {
        let confirmed = self.raft.get_read_log_id(ReadPolicy::ReadIndex).await;
        let (committed, _) = confirmed.map_err(|error| error.to_string())?;
        self.entries.reached(Index(committed.index())).await;
        Ok(())
    }

    async fn read_index_anywhere(&self) -> Result<Index, String> {
        match self.leader() {
            Some((id, _)) if id == self.id => self.read_index().await.map_err(|refusal| refusal.to_string()),
            Some((id, peer)) => {
                match self.rpc_client.send(Some(id), &peer, Request::ReadIndex, self.timing.limit).await {
                    Ok(Response::Index(index)) => Ok(index),
                    Ok(_) => Err("unexpected response from the leader".to_owned()),
                    Err(error) => Err(error.to_string()),
                }
            }
            None => Err("no known leader".to_owned()),
        }
    }
}

#[async_trait]
impl Replica for Node {
    async fn submit(&self, command: Command) -> Result<Applied, CoordError> {
        batch::submit(self, &self.batcher, command, Instant::now() + self.timing.limit).await
    }

    async fn catch_up(&self) -> Result<(), CoordError> {
        let mut reason = "timed out waiting for the read index".to_owned();
        let reached = async {
            loop {
                match self.read_index_anywhere().await {
                    Ok(index) => return self.ledger.reached(index).await,
                    Err(error) => reason = error,
                }
                sleep(self.timing.heartbeat / 4).await;
            }
        };
        match timeout(self.timing.limit, reached).await {
            Ok(()) => Ok(()),
            Err(_) => Err(CoordError::Unavailable { reason }),
        }
    }

    fn ledger(&self) -> &Ledger {
        &self.ledger
    }
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node").field("id", &self.id).field("me", &self.me).finish_non_exhaustive()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        for task in self.tasks.get().into_iter().flatten() {
            task.abort();
        }
    }
}

/// Generates a random node id.
fn random_node_id() -> NodeId {
    let (high, low) = rng::uuid().as_u64_pair();
    // 53 bits, which every JSON parser represents exactly, and never 0.
    ((high ^ low) >> 11).max(1)
}

/// Expires sessions while this node is the leader.
async fn expire_sessions_as_leader(node: Weak<Node>, node_state: NodeState) {
    while node_state.wait_for(|now| now.state == ServerState::Leader).await.is_some() {
        let Some(ledger) = node.upgrade().map(|node| node.ledger.clone()) else { return };
        ledger.restart_timers();
        tokio::select! {
            biased;
            () = expiry::run(node.clone()) => return,
            deposed = node_state.wait_for(|now| now.state != ServerState::Leader) => {
                // openraft has stopped, though its last metrics may still report this node as leader.
                if deposed.is_none() {
                    return ledger.stop_timers();
                }
            }
        }
        ledger.stop_timers();
    }
}

/// Triggers a snapshot after every `snapshot_after` applied commands.
async fn make_snapshots(node: Weak<Node>, since: Arc<AtomicUsize>) {
    loop {
        sleep(SNAPSHOT_CHECK_INTERVAL).await;
        let Some(node) = node.upgrade() else { return };
        if since.load(Ordering::Relaxed) >= node.timing.snapshot_after
            && let Err(error) = node.raft.trigger().snapshot().await
        {
            tracing::warn!(%error, "failed to trigger snapshot");
        }
    }
}
