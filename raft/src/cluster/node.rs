//! One node of a cluster: its log, its copy of the state, and its part in deciding.
//!
//! **Invariants**: a node decides nothing while its disk is in trouble or no quorum has answered for longer than a lease. Its
//! id belongs to its disk: an empty disk is a new node, which has never voted.
use std::{
    io,
    sync::{
        Arc, OnceLock, Weak,
        atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use openraft::{Raft, ServerState};
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};

use super::admin::members;
use super::apply::Machine;
use super::batch::{self, Gathering};
use super::bootstrap::record::FoundingFile;
use super::feed::Feed;
use super::network::{Network, Voice};
use super::node_state::Standing;
use super::peer::{Identity, Link, Refusal, Request, Response};
use super::storage::disk::Disk;
use super::storage::log::Log;
use super::storage::snapshot::SnapshotFile;
use super::storage::wal::JournalError;
use super::timing::Timing;
use super::types::{self, NodeId, Peer};
use super::version_upgrade;
use crate::command::{Command, Entry};
use crate::index_waiters::Milestones;
use crate::machine::State;
use crate::{Applied, Client, CoordError, Index, Ledger, Replica, Token, expiry, rng};

/// How often it is checked whether a snapshot is due.
const SNAPSHOT_CHECK: Duration = Duration::from_millis(500);

/// A node cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Its disk cannot be used.
    #[error(transparent)]
    Disk(#[from] JournalError),
    /// The log does not reach back to the snapshot, or one of them is missing.
    #[error(
        "the log and the snapshot do not fit together; the node must be replaced by one with an empty disk"
    )]
    Gap,
    /// The time-outs make no sense, or the engine did not start.
    #[error("cannot start the node")]
    Start {
        /// Why.
        source: io::Error,
    },
}

/// A node of a cluster, or one that waits to become one.
pub struct Node {
    pub(super) id: NodeId,
    pub(super) me: Peer,
    pub(super) raft: types::Raft,
    pub(super) standing: Standing,
    pub(super) log: Log,
    pub(super) voice: Voice,
    pub(super) timing: Timing,
    pub(crate) ledger: Ledger,
    /// The greatest token from before there was a cluster, as [`Token::as_i64`].
    floor: AtomicI64,
    /// Leadership is being handed over: nothing more is proposed here.
    pub(super) leaving: AtomicBool,
    /// Held while this node changes its cluster.
    pub(super) claiming: tokio::sync::Mutex<()>,
    /// Held while this node makes a cluster.
    pub(super) founding: tokio::sync::Mutex<()>,
    pub(super) founding_file: FoundingFile,
    /// Held while members are added, or newer shapes are agreed on.
    pub(super) shaping: tokio::sync::Mutex<()>,
    /// Held while a change of members is decided.
    pub(super) changing: tokio::sync::Mutex<()>,
    /// Held while it is found out whether the leader is gone.
    pub(super) checking: tokio::sync::Mutex<()>,
    pub(crate) feed: Feed,
    /// The last entry of the log that is applied here.
    entries: Milestones,
    gathering: Gathering,
    tasks: OnceLock<Vec<JoinHandle<()>>>,
    pub(super) this: Weak<Self>,
}

impl Node {
    /// Opens a node on a disk that nobody else uses. What it was a member of, it goes on with.
    ///
    /// # Errors
    /// [`OpenError`] if the disk is damaged or cannot be used.
    pub async fn open(
        disk: Arc<dyn Disk>,
        me: Peer,
        link: Arc<dyn Link>,
        timing: Timing,
    ) -> Result<Arc<Self>, OpenError> {
        let failed = |source| OpenError::Start { source };
        let config = Arc::new(timing.config().map_err(failed)?);
        let file = SnapshotFile::new(disk.clone());
        let founding_file = FoundingFile::open(disk.clone())?;
        let log = Log::open(&disk, fresh_id())?.beside(&file);
        let machine = Machine::open(file, timing.pace)?.behind(&log);
        let summary = log.summary();
        if summary.purged > machine.applied() {
            return Err(OpenError::Gap);
        }
        let (id, ledger, since) = (log.node(), machine.ledger().clone(), machine.since_snapshot());
        // Until it leads, if ever.
        ledger.stop_timers();
        let (feed, entries) = (machine.feed(), machine.entries());
        let voice = Voice::new(log.clone(), link);
        let raft = Raft::new(id, config, Network(voice.clone()), log.clone(), machine)
            .await
            .map_err(|error| failed(io::Error::other(error)))?;
        let (gathering, gathered) = batch::queue();
        let standing = Standing::of(&raft);
        let node = Arc::new_cyclic(|this| Self {
            id,
            me,
            raft,
            standing: standing.clone(),
            log,
            voice,
            timing,
            ledger,
            floor: AtomicI64::default(),
            leaving: AtomicBool::new(false),
            claiming: tokio::sync::Mutex::default(),
            founding: tokio::sync::Mutex::default(),
            founding_file,
            shaping: tokio::sync::Mutex::default(),
            changing: tokio::sync::Mutex::default(),
            checking: tokio::sync::Mutex::default(),
            feed,
            entries,
            gathering,
            tasks: OnceLock::new(),
            this: this.clone(),
        });
        let weak = Arc::downgrade(&node);
        node.tasks.get_or_init(|| {
            vec![
                tokio::spawn(batch::run(weak.clone(), gathered)),
                tokio::spawn(standing.clone().tell()),
                tokio::spawn(lead(weak.clone(), standing.clone())),
                tokio::spawn(members::run(weak.clone(), standing)),
                tokio::spawn(version_upgrade::run(weak.clone())),
                tokio::spawn(make_snapshots(weak, since)),
            ]
        });
        Ok(node)
    }

    /// Its id.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// What a service holds: sessions on this node.
    #[must_use]
    pub fn coordinator(self: &Arc<Self>) -> Client {
        Client::new(self.clone())
    }

    /// Whom this node takes for the leader.
    #[must_use]
    pub fn leader(&self) -> Option<(NodeId, Peer)> {
        // An engine that has ended hears nothing new.
        if self.raft.metrics().borrow().running_state.is_err() {
            return None;
        }
        let metrics = self.standing.now();
        let id = metrics.current_leader?;
        let peer = metrics.membership_config.membership().get_node(&id)?.clone();
        Some((id, peer))
    }

    /// Who this is.
    #[must_use]
    pub fn identity(&self) -> Identity {
        let summary = self.log.summary();
        Identity { node: self.id, peer: self.me.clone(), cluster: summary.cluster, leader: self.leader() }
    }

    /// Gives out nothing but greater tokens than this while it leads, whatever was given out before there was a cluster.
    pub fn outrank(&self, floor: Token) {
        self.floor.fetch_max(floor.as_i64(), Ordering::Relaxed);
    }

    /// The incarnation that has to begin before anything is given out here.
    pub(super) fn overdue_incarnation(&self) -> Option<u16> {
        let floor = Token::from_i64(self.floor.load(Ordering::Relaxed));
        let next = floor.incarnation().saturating_add(1);
        (floor > Token::ZERO && self.ledger.look(State::last_token) < floor).then_some(next)
    }

    /// Stops taking part; the disk is free once this returns and the node is dropped.
    pub async fn stop(&self) {
        for task in self.tasks.get().into_iter().flatten() {
            task.abort();
        }
        match timeout(self.timing.limit, self.raft.shutdown()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(%error, "a node did not stop in order"),
            // The engine hears of nothing while it writes, and a full disk is waited for.
            Err(_) => tracing::warn!("a node did not stop in time: its disk does not answer"),
        }
    }

    /// Whether what is proposed here has a chance; `Err` says why not.
    pub(super) fn may_grant(&self) -> Result<(), String> {
        if let Some(trouble) = self.log.trouble() {
            return Err(trouble);
        }
        if self.leaving.load(Ordering::Relaxed) {
            return Err("leadership is being handed over".to_owned());
        }
        let silence = self.raft.data_metrics().borrow().millis_since_quorum_ack;
        if silence.is_some_and(|millis| Duration::from_millis(millis) > self.timing.lease()) {
            return Err("no quorum answers".to_owned());
        }
        Ok(())
    }

    /// Gets commands decided together.
    pub(super) async fn submit_all(&self, commands: Vec<Entry>) -> Result<types::Answer, CoordError> {
        self.gathering.submit(commands, Instant::now() + self.timing.limit).await
    }

    /// What has been decided by now, if this node leads: confirmed by a quorum, and applied here.
    pub(super) async fn read_index(&self) -> Result<Index, Refusal> {
        let unavailable = |reason: String| Refusal::Unavailable { reason };
        if self.standing.now().state != ServerState::Leader {
            return Err(Refusal::NotLeader { leader: self.leader() });
        }
        match timeout(self.timing.limit, self.confirm()).await {
            Ok(Ok(())) => Ok(self.ledger.look(State::applied)),
            Ok(Err(error)) => Err(unavailable(error)),
            Err(_) => Err(unavailable("no quorum answered in time".to_owned())),
        }
    }

    /// Returns once a quorum has said that this node leads, and all that was decided before is applied here.
    async fn confirm(&self) -> Result<(), String> {
        let (decided, _) = self.raft.get_read_log_id().await.map_err(|error| error.to_string())?;
        if let Some(last) = decided {
            self.entries.reached(Index(last.index)).await;
        }
        Ok(())
    }

    async fn read_index_anywhere(&self) -> Result<Index, String> {
        match self.leader() {
            Some((id, _)) if id == self.id => self.read_index().await.map_err(|refusal| refusal.to_string()),
            Some((id, peer)) => {
                match self.voice.ask(Some(id), &peer, Request::ReadIndex, self.timing.limit).await {
                    Ok(Response::Index(index)) => Ok(index),
                    Ok(_) => Err("the leader answered something else".to_owned()),
                    Err(error) => Err(error.to_string()),
                }
            }
            None => Err("no leader is known".to_owned()),
        }
    }
}

#[async_trait]
impl Replica for Node {
    async fn submit(&self, command: Command) -> Result<Applied, CoordError> {
        batch::submit(self, &self.gathering, command, Instant::now() + self.timing.limit).await
    }

    async fn catch_up(&self) -> Result<(), CoordError> {
        let mut reason = "nobody answered in time".to_owned();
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

/// An id that no other disk has.
fn fresh_id() -> NodeId {
    let (high, low) = rng::uuid().as_u64_pair();
    // 53 bits, which every reader of JSON takes for what they are, and never 0.
    ((high ^ low) >> 11).max(1)
}

/// Expires sessions while this node leads.
async fn lead(node: Weak<Node>, standing: Standing) {
    while standing.once(|now| now.state == ServerState::Leader).await.is_some() {
        let Some(ledger) = node.upgrade().map(|node| node.ledger.clone()) else { return };
        ledger.restart_timers();
        tokio::select! {
            biased;
            () = expiry::run(node.clone()) => return,
            deposed = standing.once(|now| now.state != ServerState::Leader) => {
                // Of an engine that has ended the last word may be that it leads.
                if deposed.is_none() {
                    return ledger.stop_timers();
                }
            }
        }
        ledger.stop_timers();
    }
}

/// Makes a snapshot whenever enough was applied since the last.
async fn make_snapshots(node: Weak<Node>, since: Arc<AtomicUsize>) {
    loop {
        sleep(SNAPSHOT_CHECK).await;
        let Some(node) = node.upgrade() else { return };
        if since.load(Ordering::Relaxed) >= node.timing.snapshot_after
            && let Err(error) = node.raft.trigger().snapshot().await
        {
            tracing::warn!(%error, "cannot make a snapshot");
        }
    }
}
