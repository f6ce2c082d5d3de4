//! Single-process coordinator: the same state machine without Raft.
//!
//! Sessions end with the process, so only the log index is persisted. It is reserved in blocks, so one command in 1000
//! waits for the disk.
//!
//! Invariants:
//! - A command is applied only at a reserved index. Indexes never repeat, even across restarts.
//! - If the disk is not writable, grants and renewals stop and every lease lapses.
use std::{
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
};

use async_trait::async_trait;
use tokio::{
    sync::watch,
    task::{JoinHandle, spawn_blocking},
};

use crate::spawn::spawn_boxed;
use crate::{
    Applied, Client, CoordError, Coordinator, CounterError, Group, Index, Lease, Ledger, LockName,
    LockStatus, Member, Membership, Read, Replica, Terms, Token, View, command::Command, counter::Counter,
    expiry, machine::State,
};

/// Indexes reserved per disk write.
const BLOCK_SIZE: u64 = 1000;

/// A coordinator for one process.
#[derive(Debug)]
pub struct Solo {
    client: Client,
    replica: Arc<SoloReplica>,
}

impl Solo {
    /// Opens a coordinator whose tokens exceed those of every earlier run with this counter file.
    ///
    /// # Errors
    /// [`CounterError`] if the file is corrupt, locked by another process, or cannot be read or written. A full disk
    /// only fails the commands.
    pub async fn open(path: impl Into<PathBuf>) -> Result<Self, CounterError> {
        Self::open_after(path, Token::ZERO).await
    }

    /// Like [`Self::open`], but tokens also exceed `floor`. Use it if the file was lost or tokens were issued
    /// elsewhere.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub async fn open_after(path: impl Into<PathBuf>, floor: Token) -> Result<Self, CounterError> {
        let path = path.into();
        let opened = spawn_blocking({
            let path = path.clone();
            move || Counter::open(&path)
        });
        let (counter, last) = finish(opened, &path).await?;
        let last = last.max(floor);
        let solo =
            Self::start(last, Sequence { last: last.index(), reserved: last.index() }, Some((counter, path)));
        match solo.replica.reserve().await {
            // The first command tries again, so the coordinator resumes once there is room.
            Err(CounterError::Io { source, .. })
                if matches!(source.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => {}
            reserved => reserved?,
        }
        Ok(solo)
    }

    /// Creates a coordinator that does not persist its tokens, for tests. Requires a tokio runtime.
    #[must_use]
    pub fn ephemeral() -> Self {
        Self::ephemeral_after(Token::ZERO)
    }

    /// Like [`Self::ephemeral`], with tokens above `floor`.
    #[must_use]
    pub fn ephemeral_after(floor: Token) -> Self {
        Self::start(floor, Sequence { last: floor.index(), reserved: Index(u64::MAX) }, None)
    }

    /// The underlying replica, for creating more clients.
    #[must_use]
    pub fn replica(&self) -> Arc<dyn Replica> {
        self.replica.clone()
    }

    fn start(last: Token, sequence: Sequence, counter: Option<(Counter, PathBuf)>) -> Self {
        let replica = Arc::new(SoloReplica {
            ledger: Ledger::new(State::after(last)),
            sequence: Arc::new(Mutex::new(sequence)),
            file: counter.map(|(counter, path)| CounterFile {
                counter: Arc::new(tokio::sync::Mutex::new(counter)),
                path,
            }),
            expiry: OnceLock::new(),
        });
        let expiry = spawn_boxed(expiry::run(Arc::downgrade(&replica)));
        replica.expiry.get_or_init(|| expiry);
        Self { client: Client::new(replica.clone()), replica }
    }
}

/// Assigns indexes from a counter and applies commands directly.
#[derive(Debug)]
struct SoloReplica {
    ledger: Ledger,
    sequence: Arc<Mutex<Sequence>>,
    file: Option<CounterFile>,
    expiry: OnceLock<JoinHandle<()>>,
}

#[derive(Debug)]
struct CounterFile {
    counter: Arc<tokio::sync::Mutex<Counter>>,
    path: PathBuf,
}

/// The last used and the last reserved index.
#[derive(Debug, Clone, Copy)]
struct Sequence {
    last: Index,
    reserved: Index,
}

impl SoloReplica {
    /// Applies the command. Returns `None` if the reserved indexes are used up.
    fn apply(&self, command: &Command) -> Option<Applied> {
        let mut sequence = lock(&self.sequence);
        if sequence.last >= sequence.reserved {
            return None;
        }
        sequence.last.0 += 1;
        let index = sequence.last;
        Some(Applied { index, reply: self.ledger.apply(index, command) })
    }

    /// Reserves the next block, unless another task just did. The write continues if the caller cancels.
    async fn reserve(&self) -> Result<(), CounterError> {
        let Some(file) = &self.file else { return Ok(()) };
        let counter = file.counter.clone().lock_owned().await;
        let Sequence { last, reserved } = *lock(&self.sequence);
        if last < reserved {
            return Ok(());
        }
        let incarnation = self.ledger.look(State::incarnation);
        let (sequence, next) = (self.sequence.clone(), Index(last.0 + BLOCK_SIZE));
        let written = spawn_blocking(move || {
            counter.reserve(Token::new(incarnation, next))?;
            lock(&sequence).reserved = next;
            Ok(())
        });
        finish(written, &file.path).await
    }
}

#[async_trait]
impl Replica for SoloReplica {
    async fn submit(&self, command: Command) -> Result<Applied, CoordError> {
        loop {
            if let Some(applied) = self.apply(&command) {
                return Ok(applied);
            }
            self.reserve().await?;
        }
    }

    async fn catch_up(&self) -> Result<(), CoordError> {
        Ok(())
    }

    fn ledger(&self) -> &Ledger {
        &self.ledger
    }
}

impl Drop for SoloReplica {
    fn drop(&mut self) {
        if let Some(expiry) = self.expiry.get() {
            expiry.abort();
        }
    }
}

fn lock(sequence: &Mutex<Sequence>) -> MutexGuard<'_, Sequence> {
    sequence.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Awaits a blocking task, mapping a join failure to a [`CounterError`].
async fn finish<T>(work: JoinHandle<Result<T, CounterError>>, path: &Path) -> Result<T, CounterError> {
    work.await.unwrap_or_else(|stopped| {
        Err(CounterError::Io { path: path.to_owned(), action: "wait for", source: stopped.into() })
    })
}

#[async_trait]
impl Coordinator for Solo {
    async fn join(&self, group: &Group, me: Member) -> Result<Membership, CoordError> {
        self.client.join(group, me).await
    }

    fn watch(&self, group: &Group) -> watch::Receiver<Arc<View>> {
        self.client.watch(group)
    }

    fn cached(&self, group: &Group) -> Read {
        self.client.cached(group)
    }

    async fn read(&self, group: &Group) -> Result<Read, CoordError> {
        self.client.read(group).await
    }

    async fn acquire(&self, lock: &LockName, terms: Terms) -> Result<Lease, CoordError> {
        self.client.acquire(lock, terms).await
    }

    async fn inspect(&self, lock: &LockName) -> Result<LockStatus, CoordError> {
        self.client.inspect(lock).await
    }
}
