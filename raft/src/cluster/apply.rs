//! openraft's state machine: an in-memory [`Ledger`], recovered from the snapshot and the log.
//!
//! Invariants:
//! - Each entry is applied once, in order, and only after it is durable on this node.
//! - A command's index counts commands, not entries, so tokens do not depend on batching.
//! - A received snapshot is written to disk before it is installed.
use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use futures::{Stream, TryStreamExt as _};
use openraft::{
    EntryPayload, OptionalSend, RaftSnapshotBuilder, Snapshot,
    storage::{EntryResponder, RaftStateMachine},
};

use super::feed::Feed;
use super::storage::log::Log;
use super::storage::snapshot::{self, SnapshotFile, Stored};
use super::storage::wal::{JournalError, LogEntry};
use super::types::{BatchReply, EngineMeta, EngineSnapshot, LogId, StoredMembership, TypeConfig};
use crate::index_waiters::IndexWaiters;
use crate::machine::State;
use crate::{ClockRate, Index, Ledger};

/// Applies committed entries.
#[derive(Debug)]
pub struct Machine {
    ledger: Ledger,
    file: SnapshotFile,
    applied: Option<LogId>,
    /// Publishes the index of `applied` to waiters.
    entries: IndexWaiters,
    membership: StoredMembership,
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

    /// Applies the entries once they are durable, and returns one answer for each.
    pub(crate) async fn apply_entries(&mut self, entries: Vec<LogEntry>) -> io::Result<Vec<BatchReply>> {
        if let (Some(log), Some(last)) = (&self.log, entries.last()) {
            log.reached(last.log_id.index).await?;
        }
        let mut answers = Vec::with_capacity(entries.len());
        for entry in entries {
            // A missing entry would shift the index of every later command, so stop rather than diverge. openraft's
            // test suite, which has no log, applies entries with gaps.
            let follows = |last: LogId| entry.log_id.index == last.index + 1;
            if self.log.is_some() && !self.applied.is_none_or(follows) {
                return Err(io::Error::other(format!("the log entries before {} are missing", entry.log_id)));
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
}

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let (entries, responders): (Vec<_>, Vec<_>) = entries.try_collect().await?;
        for (answer, responder) in self.apply_entries(entries).await?.into_iter().zip(responders) {
            if let Some(responder) = responder {
                responder.send(answer);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        self.since.store(0, Ordering::Relaxed);
        Builder {
            file: self.file.clone(),
            state: self.ledger.look(State::clone),
            meta: EngineMeta { last_log_id: self.applied, last_membership: self.membership.clone() },
        }
    }

    async fn install_snapshot(&mut self, meta: &EngineMeta, data: Vec<u8>) -> io::Result<()> {
        let stored = Stored { meta: meta.clone().into(), data };
        let state = snapshot::from_bytes(&stored.data)?;
        self.file.save(&stored).await?;
        let applied = state.applied();
        self.ledger.install(state);
        self.feed.begin(applied);
        (self.applied, self.membership) = (meta.last_log_id, meta.last_membership.clone());
        self.notify_applied();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<EngineSnapshot>> {
        let stored = self.file.load().await?;
        Ok(stored.map(|Stored { meta, data }| Snapshot { meta: meta.into(), snapshot: data }))
    }
}

/// Writes a snapshot while entries continue to be applied.
#[derive(Debug)]
pub struct Builder {
    file: SnapshotFile,
    state: State,
    meta: EngineMeta,
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<EngineSnapshot> {
        let state = std::mem::take(&mut self.state);
        let data = snapshot::to_bytes(state)?;
        let stored = Stored { meta: self.meta.clone().into(), data };
        self.file.save(&stored).await?;
        Ok(Snapshot { meta: self.meta.clone(), snapshot: stored.data })
    }
}
