//! openraft's state machine: an in-memory [`Ledger`], recovered from the snapshot and the log.
//!
//! Invariants:
//! - Each entry is applied once, in order, and only after it is durable on this node.
//! - A command's index counts commands, not entries, so tokens do not depend on batching.
//! - A received snapshot is written to disk before it is installed.
use std::{
    io::{self, Cursor},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use openraft::{
    EntryPayload, OptionalSend, RaftSnapshotBuilder, Snapshot, StorageError, StorageIOError,
    StoredMembership, storage::RaftStateMachine,
};

use super::feed::Feed;
use super::storage::log::Log;
use super::storage::snapshot::{self, Meta, SnapshotFile, Stored};
use super::storage::wal::{JournalError, LogEntry};
use super::types::{BatchReply, LogId, NodeId, Peer, TypeConfig};
use crate::index_waiters::IndexWaiters;
use crate::machine::State;
use crate::{ClockRate, Index, Ledger};

/// Applies committed entries.
#[derive(Debug)]
pub(crate) struct Machine {
    ledger: Ledger,
    file: SnapshotFile,
    applied: Option<LogId>,
    /// Publishes the index of `applied` to waiters.
    entries: IndexWaiters,
    membership: StoredMembership<NodeId, Peer>,
    /// Commands applied since the last snapshot.
    since: Arc<AtomicUsize>,
    feed: Feed,
    /// The log whose durability gates applying. `None` in openraft's test suite.
    log: Option<Log>,
}

impl Machine {
    /// Restores the state from the snapshot, if any. Blocking.
    pub(crate) fn open(file: SnapshotFile, pace: ClockRate) -> Result<Self, JournalError> {
        let (mut applied, mut membership, mut state) = (None, StoredMembership::default(), State::default());
        if let Some(stored) = file.read()? {
            state = snapshot::from_bytes(&stored.data).map_err(JournalError::io("read the snapshot of"))?;
            (applied, membership) = (stored.meta.last_log_id, stored.meta.last_membership);
        }
        let feed = Feed::default();
        feed.begin(state.applied());
        let machine = Self {
            ledger: Ledger::paced(state, pace),
            file,
            applied,
            entries: IndexWaiters::default(),
            membership,
            since: Arc::default(),
            feed,
            log: None,
        };
        machine.notify_applied();
        Ok(machine)
    }

    /// Makes `apply` wait until entries are durable in `log`.
    pub(crate) fn with_log(self, log: &Log) -> Self {
        Self { log: Some(log.clone()), ..self }
    }

    /// Wakes tasks waiting for entries that are now applied.
    fn notify_applied(&self) {
        if let Some(last) = self.applied {
            self.entries.set(Index(last.index));
        }
    }

    pub(crate) const fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// The last applied entry; after `open`, the last one in the snapshot.
    pub(crate) const fn applied(&self) -> Option<LogId> {
        self.applied
    }

    pub(crate) fn feed(&self) -> Feed {
        self.feed.clone()
    }

    /// Tracks the index of the last applied entry.
    pub(crate) fn entries(&self) -> IndexWaiters {
        self.entries.clone()
    }

    /// Number of commands applied since the last snapshot was started.
    pub(crate) fn since_snapshot(&self) -> Arc<AtomicUsize> {
        self.since.clone()
    }
}

fn failed(error: &io::Error) -> StorageError<NodeId> {
    StorageIOError::write_snapshot(None, error).into()
}

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotBuilder = Builder;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<LogId>, StoredMembership<NodeId, Peer>), StorageError<NodeId>> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<BatchReply>, StorageError<NodeId>>
    where
        I: IntoIterator<Item = LogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries = Vec::from_iter(entries);
        if let (Some(log), Some(last)) = (&self.log, entries.last()) {
            log.reached(last.log_id.index).await.map_err(|error| StorageIOError::write_logs(&error))?;
        }
        let mut answers = Vec::with_capacity(entries.len());
        for entry in entries {
            // A missing entry would shift the index of every later command, so stop rather than diverge. openraft's
            // test suite, which has no log, applies entries with gaps.
            let follows = |last: LogId| entry.log_id.index == last.index + 1;
            if self.log.is_some() && !self.applied.is_none_or(follows) {
                let gap = io::Error::other("preceding log entries are missing");
                return Err(StorageIOError::apply(entry.log_id, &gap).into());
            }
            self.applied = Some(entry.log_id);
            answers.push(match entry.payload {
                EntryPayload::Blank => BatchReply::default(),
                EntryPayload::Normal(batch) => {
                    self.since.fetch_add(batch.entries().len(), Ordering::Relaxed);
                    let (first, outcomes) = self.ledger.apply_next(batch.entries());
                    self.feed.commands.add(first, batch);
                    self.feed.add(first, &outcomes);
                    BatchReply { first, replies: outcomes.into_iter().map(|outcome| outcome.reply).collect() }
                }
                EntryPayload::Membership(membership) => {
                    self.membership = StoredMembership::new(Some(entry.log_id), membership);
                    BatchReply::default()
                }
            });
        }
        self.notify_applied();
        Ok(answers)
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        self.since.store(0, Ordering::Relaxed);
        Builder {
            file: self.file.clone(),
            state: self.ledger.look(State::clone),
            meta: Meta {
                last_log_id: self.applied,
                last_membership: self.membership.clone(),
                snapshot_id: self.applied.map_or_else(String::new, |last| last.to_string()),
            },
        }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError<NodeId>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &Meta,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError<NodeId>> {
        let stored = Stored { meta: meta.clone(), data: snapshot.into_inner() };
        let state = snapshot::from_bytes(&stored.data).map_err(|error| failed(&error))?;
        self.file.save(&stored).await.map_err(|error| failed(&error))?;
        let applied = state.applied();
        self.ledger.install(state);
        self.feed.begin(applied);
        (self.applied, self.membership) = (meta.last_log_id, meta.last_membership.clone());
        self.notify_applied();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<TypeConfig>>, StorageError<NodeId>> {
        let stored = self.file.load().await.map_err(|error| failed(&error))?;
        Ok(stored.map(|Stored { meta, data }| Snapshot { meta, snapshot: Box::new(Cursor::new(data)) }))
    }
}

/// Writes a snapshot while entries continue to be applied.
#[derive(Debug)]
pub(crate) struct Builder {
    file: SnapshotFile,
    state: State,
    meta: Meta,
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    async fn build_snapshot(&mut self) -> Result<Snapshot<TypeConfig>, StorageError<NodeId>> {
        let state = std::mem::take(&mut self.state);
        let data = snapshot::to_bytes(state).map_err(|error| failed(&error))?;
        let stored = Stored { meta: self.meta.clone(), data };
        self.file.save(&stored).await.map_err(|error| failed(&error))?;
        let Stored { meta, data } = stored;
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(data)) })
    }
}
