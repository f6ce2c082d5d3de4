//! Log writer. It preserves job order and merges queued appends into one record and one fsync (group commit).
//!
//! Invariants:
//! - A job completes only after it is durable.
//! - On a full disk the writer retries until there is space, and [`Health`] reports the condition meanwhile.
//! - Any other failure is permanent: nothing is written after it.
use std::{
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::{
    sync::{Notify, mpsc, oneshot},
    time::Instant,
};

use super::disk::Disk;
use super::wal::{JournalError, Record, Summary, Wal};
use crate::cluster::types::LogId;
use crate::spawn::spawn_boxed;

/// Retry interval while the disk is full.
const DISK_FULL_RETRY: Duration = Duration::from_millis(100);
const MAX_JOBS_PER_RECORD: usize = 64;

/// Shared status of the disk.
#[derive(Debug, Clone, Default)]
pub(crate) struct Health(Arc<Mutex<Option<String>>>);

impl Health {
    /// The current disk error, if any.
    pub(crate) fn disk_error(&self) -> Option<String> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set(&self, disk_error: Option<String>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = disk_error;
    }
}

/// Tracks the durable prefix of the log. Waiters are woken in FIFO order, which keeps simulations deterministic.
#[derive(Debug, Clone, Default)]
pub(crate) struct Durable(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    reached: Mutex<Reached>,
    changed: Notify,
}

#[derive(Debug, Clone, Copy, Default)]
struct Reached {
    /// Index of the last durable entry.
    last: Option<u64>,
    /// Start of the write in progress.
    busy: Option<Instant>,
    failed: bool,
}

impl Durable {
    /// Whether the log is durable up to `index`.
    pub(crate) fn is(&self, index: u64) -> bool {
        self.get().last >= Some(index)
    }

    /// Waits until the log is durable up to `index`. Unlike [`Log::reached`](super::log::Log::reached), does not flush.
    pub(crate) async fn reached(&self, index: u64) -> io::Result<()> {
        loop {
            // Subscribe before checking, so that no change is missed.
            let changed = self.0.changed.notified();
            let reached = self.get();
            if reached.failed {
                return Err(io::Error::other("the Raft log is not writable"));
            }
            if reached.last >= Some(index) {
                return Ok(());
            }
            changed.await;
        }
    }

    /// Whether the writer has failed or stopped.
    pub(crate) fn has_failed(&self) -> bool {
        self.get().failed
    }

    /// Duration of the write in progress.
    pub(crate) fn busy_for(&self) -> Duration {
        self.get().busy.map_or(Duration::ZERO, |since| since.elapsed())
    }

    pub(crate) fn set(&self, last: Option<LogId>) {
        self.change(|reached| {
            *reached = Reached { last: last.map(|last| last.index), busy: None, failed: false };
        });
    }

    fn begin(&self) {
        // No waiter depends on this field, so none is woken.
        self.lock().busy = Some(Instant::now());
    }

    /// Lowers the durable index after an unsynced write, which may have truncated the log.
    fn at_most(&self, last: Option<LogId>) {
        self.change(|reached| {
            reached.last = reached.last.min(last.map(|last| last.index));
            reached.busy = None;
        });
    }

    fn fail(&self) {
        self.change(|reached| reached.failed = true);
    }

    fn get(&self) -> Reached {
        *self.lock()
    }

    fn change(&self, change: impl FnOnce(&mut Reached)) {
        change(&mut self.lock());
        self.0.changed.notify_waiters();
    }

    fn lock(&self) -> MutexGuard<'_, Reached> {
        self.0.reached.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A record to write.
#[derive(Debug)]
pub(crate) struct Job {
    pub(crate) record: Record,
    /// State of the log including this record.
    pub(crate) summary: Summary,
    pub(crate) done: Done,
}

/// How a job's completion is reported.
#[derive(Debug)]
pub(crate) enum Done {
    /// Not reported. The record needs no sync of its own.
    Unsynced,
    /// Only through [`Durable`].
    Deferred,
    /// Through a channel.
    Reply(oneshot::Sender<io::Result<()>>),
}

impl Done {
    fn complete(self, result: io::Result<()>) {
        match self {
            Self::Unsynced | Self::Deferred => {}
            // The caller may have cancelled.
            Self::Reply(waiter) => drop(waiter.send(result)),
        }
    }
}

/// Starts the writer, which runs until all senders are dropped.
pub(crate) fn start(
    disk: &Arc<dyn Disk>,
    wal: Wal,
    health: Health,
    durable: Durable,
) -> io::Result<mpsc::UnboundedSender<Job>> {
    // The queue is bounded: a follower waits for each append to be flushed, and a leader for it to be applied.
    let (sender, jobs) = mpsc::unbounded_channel();
    let writer = Writer { wal, health, durable, failed: None };
    if disk.simulated().is_some() {
        spawn_boxed(writer.run_inline(disk.clone(), jobs));
    } else {
        std::thread::Builder::new().name("log".to_owned()).spawn(move || writer.run(jobs))?;
    }
    Ok(sender)
}

/// Jobs written as one record.
struct Group {
    record: Record,
    summary: Summary,
    done: Vec<Done>,
}

impl Group {
    fn syncs(&self) -> bool {
        !self.done.iter().all(|done| matches!(done, Done::Unsynced))
    }

    /// Merges `job` into this record if possible, and otherwise returns it.
    fn add(&mut self, job: Job) -> Option<Job> {
        let (Record::Entries { committed, entries }, Record::Entries { .. }) =
            (&mut self.record, &job.record)
        else {
            return Some(job);
        };
        if self.done.len() >= MAX_JOBS_PER_RECORD {
            return Some(job);
        }
        if let Record::Entries { committed: later, entries: more } = job.record {
            *committed = (*committed).max(later);
            entries.extend(more);
        }
        self.summary = job.summary;
        self.done.push(job.done);
        None
    }
}

impl From<Job> for Group {
    fn from(Job { record, summary, done }: Job) -> Self {
        Self { record, summary, done: vec![done] }
    }
}

struct Jobs {
    queue: mpsc::UnboundedReceiver<Job>,
    /// A job taken from the queue that did not fit the previous group.
    carried_over: Option<Job>,
}

impl Jobs {
    /// Builds a group from `first` and the queued jobs that can be merged with it.
    fn group(&mut self, first: Job) -> Group {
        let mut group = Group::from(first);
        while let Ok(next) = self.queue.try_recv() {
            self.carried_over = group.add(next);
            if self.carried_over.is_some() {
                break;
            }
        }
        group
    }
}

struct Writer {
    wal: Wal,
    health: Health,
    durable: Durable,
    failed: Option<String>,
}

impl Drop for Writer {
    fn drop(&mut self) {
        // Nothing more will become durable, so fail all waiters.
        self.durable.fail();
    }
}

impl Writer {
    fn run(mut self, queue: mpsc::UnboundedReceiver<Job>) {
        let mut jobs = Jobs { queue, carried_over: None };
        while let Some(first) = jobs.carried_over.take().or_else(|| jobs.queue.blocking_recv()) {
            let group = jobs.group(first);
            self.durable.begin();
            while !self.attempt(&group) {
                if jobs.queue.is_closed() {
                    return;
                }
                std::thread::sleep(DISK_FULL_RETRY);
            }
            self.finish(group);
        }
    }

    async fn run_inline(mut self, disk: Arc<dyn Disk>, queue: mpsc::UnboundedReceiver<Job>) {
        let mut jobs = Jobs { queue, carried_over: None };
        loop {
            let first = match jobs.carried_over.take() {
                Some(carried_over) => carried_over,
                None => match jobs.queue.recv().await {
                    Some(first) => first,
                    None => return,
                },
            };
            let group = jobs.group(first);
            self.durable.begin();
            if let Some(time) = disk.simulated().filter(|time| !time.is_zero()) {
                tokio::time::sleep(time).await;
            }
            while !self.attempt(&group) {
                if jobs.queue.is_closed() {
                    return;
                }
                tokio::time::sleep(DISK_FULL_RETRY).await;
            }
            self.finish(group);
        }
    }

    /// Writes the group once. Returns `false` if the disk is full and the write should be retried.
    fn attempt(&mut self, group: &Group) -> bool {
        if self.failed.is_some() {
            return true;
        }
        match self.wal.append(&group.record, &group.summary, group.syncs()) {
            Ok(()) => {
                if self.health.disk_error().is_some() {
                    tracing::info!("Raft log is writable again");
                    self.health.set(None);
                }
                true
            }
            Err(error) if error.is_full() => {
                if self.health.disk_error().is_none() {
                    tracing::error!("failed to write Raft log: disk is full; retrying until space is freed");
                    self.health.set(Some("the disk is full".to_owned()));
                }
                false
            }
            Err(error) => {
                tracing::error!(error = %describe(&error), "failed to write Raft log");
                self.health.set(Some(describe(&error)));
                self.failed = Some(describe(&error));
                true
            }
        }
    }

    fn finish(&self, group: Group) {
        match &self.failed {
            Some(_) => self.durable.fail(),
            None if group.syncs() => self.durable.set(group.summary.last),
            None => self.durable.at_most(group.summary.last),
        }
        for done in group.done {
            done.complete(match &self.failed {
                None => Ok(()),
                Some(reason) => Err(io::Error::other(reason.clone())),
            });
        }
    }
}

fn describe(error: &JournalError) -> String {
    match error {
        JournalError::Io { source, .. } => format!("{error}: {source}"),
        other => other.to_string(),
    }
}
