//! openraft's log store: reads come from memory, and changes go to disk through the [`writer`](super::writer).
//!
//! A leader's append is reported to openraft as complete immediately, so followers write in parallel with it. The entry
//! is not applied, nor announced to followers as committed, until [`Durable`] covers it. The write starts when the
//! entry is first sent to a follower or waited for, since it cannot commit before then.
//!
//! Invariants: memory and disk apply the same [`Record`]s in the same order. Purged entries are in the on-disk
//! snapshot.
use std::{
    fmt::Debug,
    io,
    ops::{Bound, RangeBounds},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use openraft::{
    LogState, OptionalSend, RaftLogReader,
    storage::{IOFlushed, RaftLogStorage},
};
use tokio::sync::{mpsc, oneshot, watch};

use super::disk::Disk;
use super::snapshot::{Coverage, SnapshotFile};
use super::wal::{self, Contents, JournalError, LogEntry, Record, Summary};
use super::writer::{self, Done, Durable, Health, Job};
use crate::cluster::types::{ClusterId, LogId, NodeId, TypeConfig, Vote};

/// Shared handle to a node's log.
#[derive(Debug, Clone)]
pub(crate) struct Log {
    inner: Arc<Mutex<Inner>>,
    jobs: mpsc::UnboundedSender<Job>,
    health: Health,
    durable: Durable,
    node: NodeId,
    /// Progress of the on-disk snapshot, if the log has one attached.
    snapshot: Option<watch::Receiver<Coverage>>,
}

/// In-memory state of the log.
#[derive(Debug)]
struct Inner {
    contents: Contents,
    /// Jobs not yet sent to the writer, in order.
    deferred: Vec<Job>,
}

impl Log {
    /// Opens the log, or creates one with node id `fresh`. Blocking. Requires a tokio runtime.
    pub(crate) fn open(disk: &Arc<dyn Disk>, fresh: NodeId) -> Result<Self, JournalError> {
        let (wal, mut contents) = wal::open(disk.clone(), fresh)?;
        // A crashed leader may have replicated entries that are not on its own disk. If it resumed its term, it would
        // reuse their log ids for other entries, so it must be re-elected.
        if let Some(vote) =
            contents.summary.vote.as_mut().filter(|vote| vote.leader_id.node_id == contents.summary.node)
        {
            vote.committed = false;
        }
        let (health, node) = (Health::default(), contents.summary.node);
        let durable = Durable::default();
        durable.set(contents.summary.last);
        let jobs = writer::start(disk, wal, health.clone(), durable.clone());
        let jobs = jobs.map_err(JournalError::io("start the writer of"))?;
        let inner = Arc::new(Mutex::new(Inner { contents, deferred: Vec::new() }));
        Ok(Self { inner, jobs, health, durable, node, snapshot: None })
    }

    /// Makes `purge` wait until `file` covers the purged entries.
    pub(crate) fn with_snapshot(self, file: &SnapshotFile) -> Self {
        Self { snapshot: Some(file.coverage()), ..self }
    }

    pub(crate) const fn node(&self) -> NodeId {
        self.node
    }

    /// The current disk error, if any.
    pub(crate) fn disk_error(&self) -> Option<String> {
        self.health.disk_error()
    }

    pub(crate) const fn durable(&self) -> &Durable {
        &self.durable
    }

    /// Sends deferred jobs to the writer.
    pub(crate) fn flush(&self) {
        // If the writer has stopped, waiters get the error from `durable`.
        drop(self.send_jobs(&mut self.lock(), None));
    }

    /// Flushes the log up to `index` and waits until that is durable.
    pub(crate) async fn reached(&self, index: u64) -> io::Result<()> {
        if !self.durable.is(index) {
            self.flush();
        }
        self.durable.reached(index).await
    }

    pub(crate) fn summary(&self) -> Summary {
        self.lock().contents.summary.clone()
    }

    /// Durably sets or clears the cluster id.
    pub(crate) async fn set_cluster(&self, cluster: Option<ClusterId>) -> io::Result<()> {
        self.write(Record::Cluster(cluster)).await
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn queue(&self, record: Record, done: Done) -> io::Result<()> {
        if self.durable.has_failed() {
            return Err(io::Error::other("the Raft log is not writable"));
        }
        // Queue under the lock, so that disk and memory see the same order.
        let mut inner = self.lock();
        inner.contents.apply(record.clone()).map_err(io::Error::other)?;
        let job = Job { record, summary: inner.contents.summary.clone(), done };
        if matches!(job.done, Done::Deferred) {
            inner.deferred.push(job);
            return Ok(());
        }
        self.send_jobs(&mut inner, Some(job))
    }

    fn send_jobs(&self, inner: &mut Inner, last: Option<Job>) -> io::Result<()> {
        let mut jobs = inner.deferred.drain(..).chain(last);
        let gone = |_| io::Error::other("the Raft log writer has stopped");
        jobs.try_for_each(|job| self.jobs.send(job).map_err(gone))
    }

    /// Whether this node created the entries as the current leader. Others must be durable before it acknowledges them.
    fn is_own_term(&self, vote: Option<Vote>, entries: &[LogEntry]) -> bool {
        let own = vote.filter(|vote| vote.is_committed() && vote.leader_id.node_id == self.node);
        own.is_some_and(|vote| entries.iter().all(|entry| entry.log_id.leader_id == *vote.leader_id()))
    }

    async fn write(&self, record: Record) -> io::Result<()> {
        let (done, written) = oneshot::channel();
        self.queue(record, Done::Reply(done))?;
        written.await.unwrap_or_else(|_| Err(io::Error::other("the Raft log writer has stopped")))
    }
}

impl RaftLogReader<TypeConfig> for Log {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<LogEntry>> {
        let from = match range.start_bound() {
            Bound::Included(&from) => from,
            Bound::Excluded(&from) => from.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let until = match range.end_bound() {
            Bound::Included(&last) => last.saturating_add(1),
            Bound::Excluded(&until) => until,
            Bound::Unbounded => u64::MAX,
        };
        Ok(self.lock().contents.range(from, until))
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.summary().vote)
    }
}

impl RaftLogStorage<TypeConfig> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let Summary { purged, last, .. } = self.summary();
        Ok(LogState { last_purged_log_id: purged, last_log_id: last })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.write(Record::Vote(*vote)).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        // Persisted with the next entries. It only speeds up a restart; safety does not depend on it.
        self.lock().contents.summary.committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.summary().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = LogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let (Summary { committed, vote, .. }, entries) = (self.summary(), Vec::from_iter(entries));
        if self.is_own_term(vote, &entries) {
            self.queue(Record::Entries { committed, entries }, Done::Deferred)?;
        } else {
            // openraft would go on to apply the entries. `Durable` knows only indexes, so until this write ends it may
            // still describe the entries that these replace.
            self.write(Record::Entries { committed, entries }).await?;
        }
        callback.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.queue(Record::Truncate(last.map_or(0, |last| last.index.saturating_add(1))), Done::Unsynced)
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        // openraft purges entries while the leader's snapshot is still being written. After a power loss in between,
        // the node would have neither.
        if let Some(snapshot) = &mut self.snapshot {
            let is_settled = |coverage: &Coverage| coverage.failed || coverage.upto >= Some(upto);
            if !snapshot.wait_for(is_settled).await.is_ok_and(|coverage| !coverage.failed) {
                return Err(io::Error::other("failed to write snapshot"));
            }
        }
        self.queue(Record::Purge(upto), Done::Unsynced)
    }
}
