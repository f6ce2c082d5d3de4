//! Group commit: makes several SQLite commits durable with one `fdatasync`.
//!
//! With `synchronous=FULL`, every writer would wait for the disk while holding the only write connection. With
//! `synchronous=NORMAL`, SQLite only orders its writes, which keeps the file consistent after a crash. Committed data
//! is in the WAL, so one `fdatasync` of the WAL makes all earlier commits durable.
//!
//! Invariants:
//! - When [`GroupCommit::wait_durable`] returns `Ok`, that commit and all earlier ones survive a power failure.
//! - After any sync failure, no commit is reported durable until the database is reopened, because a retried sync can
//!   succeed although the data was lost.
//! - At most one thread syncs at a time, on behalf of all waiters.
//! - A waiter's write guard is dropped no later than the start of the sync that covers its commit.
//!
//! The next batch runs while earlier ones wait for the disk (`Store::transact_within`), so readers may see a commit
//! just before it is durable. A reader that must not pass such a commit on calls [`GroupCommit::wait_for_visible`].
//! Ordain runs the checkpoints itself, and writers wait during one.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;

use crate::driver::Held;

/// Syncs the WAL of one database file.
#[derive(Debug)]
pub(super) struct GroupCommit {
    log: PathBuf,
    /// The WAL file as of the last sync. It stays open because the kernel reports a writeback error once per open file,
    /// and not at all to a file opened after the error was reported elsewhere.
    open: Mutex<Option<File>>,
    committed: AtomicU64,
    /// Readers may see a commit that `committed` does not count yet.
    is_committing: AtomicBool,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    /// The number of durable commits, or `None` after a sync failure.
    flushed: Option<u64>,
    waiting: Vec<Waiter>,
    /// A thread is running the sync loop.
    busy: bool,
}

#[derive(Debug)]
struct Waiter {
    commit: u64,
    /// Dropped when the sync for this commit starts.
    held: Option<Held>,
    sender: oneshot::Sender<io::Result<()>>,
}

/// Sequence number of a commit that may not be durable yet.
#[derive(Debug, Clone, Copy)]
pub(super) struct Commit(u64);

enum SyncOutcome {
    Synced,
    /// The WAL could not be opened. A later sync may succeed.
    Skipped(io::Error),
    Failed(io::Error),
}

impl GroupCommit {
    /// Creates the group commit state for the database file at `path`.
    pub(super) fn of(path: &Path) -> Self {
        let mut log = path.as_os_str().to_owned();
        log.push("-wal");
        Self::at(log.into())
    }

    fn at(log: PathBuf) -> Self {
        let state = State { flushed: Some(0), waiting: Vec::new(), busy: false };
        Self {
            log,
            open: Mutex::default(),
            committed: AtomicU64::new(0),
            is_committing: AtomicBool::new(false),
            state: Mutex::new(state),
        }
    }

    /// Announces a commit. Must be called before readers can see it.
    pub(super) fn begin_commit(&self) {
        self.is_committing.store(true, Ordering::SeqCst);
    }

    /// Withdraws the announcement of a commit that has failed. Must be called before the write connection is released.
    pub(super) fn cancel_commit(&self) {
        self.is_committing.store(false, Ordering::SeqCst);
    }

    /// Registers a commit. Must be called before the write connection is released.
    pub(super) fn committed(&self) -> Commit {
        let commit = self.next_commit();
        self.is_committing.store(false, Ordering::SeqCst);
        commit
    }

    /// Returns a number that only a sync which starts later can cover.
    fn next_commit(&self) -> Commit {
        Commit(self.committed.fetch_add(1, Ordering::SeqCst) + 1)
    }

    /// Waits until all commits of this process that a reader can have seen are durable.
    pub(super) async fn wait_for_visible(self: Arc<Self>) -> io::Result<()> {
        let commit = if self.is_committing.load(Ordering::SeqCst) {
            self.next_commit()
        } else {
            Commit(self.committed.load(Ordering::SeqCst))
        };
        self.wait_durable(commit, Box::new(())).await
    }

    /// Records a sync failure that SQLite observed. Committed data may have been lost.
    pub(super) fn failed(&self) {
        self.state.lock().flushed = None;
    }

    pub(super) fn has_failed(&self) -> bool {
        self.state.lock().flushed.is_none()
    }

    /// Waits until the commit is durable. Callers that arrive during a sync share the next one, and their `held` guards
    /// are dropped when it starts.
    pub(super) async fn wait_durable(self: Arc<Self>, Commit(commit): Commit, held: Held) -> io::Result<()> {
        let (receiver, begin) = {
            let mut state = self.state.lock();
            match state.flushed {
                None => return Err(earlier_failure()),
                Some(flushed) if flushed >= commit => return Ok(()),
                Some(_) => {}
            }
            let (sender, receiver) = oneshot::channel();
            let begin = !std::mem::replace(&mut state.busy, true);
            let (held, released) = if begin { (None, Some(held)) } else { (Some(held), None) };
            state.waiting.push(Waiter { commit, held, sender });
            drop(state);
            drop(released);
            (receiver, begin)
        };
        if begin {
            drop(spawn_blocking(move || while self.sync_once() {}));
        }
        receiver.await.unwrap_or_else(|_| Err(io::Error::other("WAL sync task exited")))
    }

    /// Syncs once and notifies the waiters it covers. Returns true if waiters remain.
    pub(super) fn sync_once(&self) -> bool {
        let upto = self.committed.load(Ordering::SeqCst);
        let released: Vec<_> = {
            let mut state = self.state.lock();
            let served = state.waiting.iter_mut().filter(|waiter| waiter.commit <= upto);
            served.filter_map(|waiter| waiter.held.take()).collect()
        };
        drop(released);
        let outcome = self.sync();
        let (outcome, served, more) = {
            let mut state = self.state.lock();
            // SQLite may have observed a failure during the sync.
            let outcome =
                if state.flushed.is_some() { outcome } else { SyncOutcome::Failed(earlier_failure()) };
            let waiting = std::mem::take(&mut state.waiting);
            let (served, rest) = match &outcome {
                SyncOutcome::Failed(_) => (waiting, Vec::new()),
                SyncOutcome::Synced | SyncOutcome::Skipped(_) => {
                    waiting.into_iter().partition(|waiter| waiter.commit <= upto)
                }
            };
            match &outcome {
                SyncOutcome::Synced => state.flushed = Some(upto),
                SyncOutcome::Skipped(_) => {}
                SyncOutcome::Failed(_) => state.flushed = None,
            }
            state.busy = !rest.is_empty();
            state.waiting = rest;
            (outcome, served, state.busy)
        };
        for Waiter { sender, .. } in served {
            let outcome = match &outcome {
                SyncOutcome::Synced => Ok(()),
                SyncOutcome::Skipped(error) | SyncOutcome::Failed(error) => {
                    Err(io::Error::new(error.kind(), error.to_string()))
                }
            };
            // The waiter may have been cancelled.
            let _gone = sender.send(outcome);
        }
        more
    }

    /// Blocks waiters until the test calls [`Self::sync_once`].
    #[cfg(test)]
    pub(super) fn stall(&self) {
        self.state.lock().busy = true;
    }

    #[cfg(test)]
    pub(super) fn has_waiters(&self) -> bool {
        !self.state.lock().waiting.is_empty()
    }

    fn sync(&self) -> SyncOutcome {
        let mut open = self.open.lock();
        match self.current(&mut open) {
            Ok(log) => match log.sync_data() {
                Ok(()) => SyncOutcome::Synced,
                Err(error) => SyncOutcome::Failed(error),
            },
            // The last connection to close checkpoints the WAL before removing it.
            Err(error) if error.kind() == ErrorKind::NotFound => SyncOutcome::Synced,
            // Running out of file descriptors is not a disk failure, so a later sync may try again.
            Err(error) => SyncOutcome::Skipped(error),
        }
    }

    /// Returns the current WAL file, reopening it if SQLite has removed and recreated it.
    fn current<'a>(&self, open: &'a mut Option<File>) -> io::Result<&'a File> {
        let on_disk = std::fs::metadata(&self.log)?;
        let is_current = |log: &File| {
            log.metadata().is_ok_and(|log| (log.dev(), log.ino()) == (on_disk.dev(), on_disk.ino()))
        };
        let log = match open.take().filter(is_current) {
            Some(log) => log,
            None => File::open(&self.log)?,
        };
        Ok(open.insert(log))
    }
}

fn earlier_failure() -> io::Error {
    io::Error::other("an earlier WAL sync failed")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_sync_covers_all_earlier_commits() {
        let folder = tempfile::tempdir().unwrap();
        let group_commit = Arc::new(GroupCommit::of(&folder.path().join("ordain.db")));
        std::fs::write(folder.path().join("ordain.db-wal"), "frames").unwrap();
        let (first, second) = (group_commit.committed(), group_commit.committed());
        group_commit.clone().wait_durable(first, Box::new(())).await.unwrap();
        assert_eq!(group_commit.state.lock().flushed, Some(2));
        // Make the WAL unreachable to show that no second sync happens.
        std::fs::remove_dir_all(folder.path()).unwrap();
        std::fs::write(folder.path(), "no folder").unwrap();
        group_commit.clone().wait_durable(second, Box::new(())).await.unwrap();
        std::fs::remove_file(folder.path()).unwrap();
    }

    #[tokio::test]
    async fn reader_waits_only_for_commits_that_it_can_have_seen() {
        // The last column is the number of commits that a sync has covered when the reader goes on.
        for (is_begun, is_registered, flushed) in [(false, false, 0), (true, false, 1), (true, true, 1)] {
            let folder = tempfile::tempdir().unwrap();
            let group_commit = Arc::new(GroupCommit::of(&folder.path().join("ordain.db")));
            if is_begun {
                group_commit.begin_commit();
            }
            if is_registered {
                group_commit.committed();
            }
            group_commit.clone().wait_for_visible().await.unwrap();
            assert_eq!(group_commit.state.lock().flushed, Some(flushed), "{is_begun} {is_registered}");
        }
    }

    #[tokio::test]
    async fn missing_wal_counts_as_durable() {
        let folder = tempfile::tempdir().unwrap();
        let group_commit = Arc::new(GroupCommit::of(&folder.path().join("ordain.db")));
        group_commit.clone().wait_durable(group_commit.committed(), Box::new(())).await.unwrap();
    }

    #[tokio::test]
    async fn sync_failure_is_permanent() {
        // /dev/null can be opened but not synced.
        let group_commit = Arc::new(GroupCommit::at("/dev/null".into()));
        let commit = group_commit.committed();
        assert!(group_commit.clone().wait_durable(commit, Box::new(())).await.is_err());
        assert!(
            group_commit
                .clone()
                .wait_durable(commit, Box::new(()))
                .await
                .unwrap_err()
                .to_string()
                .contains("earlier WAL sync failed")
        );
        assert!(group_commit.clone().wait_durable(group_commit.committed(), Box::new(())).await.is_err());
    }

    #[tokio::test]
    async fn failure_seen_by_sqlite_fails_all_waiters() {
        let folder = tempfile::tempdir().unwrap();
        let group_commit = Arc::new(GroupCommit::of(&folder.path().join("ordain.db")));
        std::fs::write(folder.path().join("ordain.db-wal"), "frames").unwrap();
        group_commit.stall();
        let waits = tokio::spawn(group_commit.clone().wait_durable(group_commit.committed(), Box::new(())));
        while !group_commit.has_waiters() {
            tokio::task::yield_now().await;
        }
        group_commit.failed();
        assert!(!group_commit.sync_once(), "no waiters remain");
        assert!(waits.await.unwrap().is_err(), "a successful sync must not hide the earlier failure");
        assert!(group_commit.clone().wait_durable(group_commit.committed(), Box::new(())).await.is_err());
    }

    #[tokio::test]
    async fn recreated_wal_is_reopened() {
        let folder = tempfile::tempdir().unwrap();
        let group_commit = Arc::new(GroupCommit::of(&folder.path().join("ordain.db")));
        let log = folder.path().join("ordain.db-wal");
        for text in ["old", "new"] {
            let _there_is_none_yet = std::fs::remove_file(&log);
            std::fs::write(&log, text).unwrap();
            group_commit.clone().wait_durable(group_commit.committed(), Box::new(())).await.unwrap();
            let synced = group_commit.open.lock().as_ref().map(|log| io::read_to_string(log).unwrap());
            assert_eq!(synced.as_deref(), Some(text));
        }
    }

    #[tokio::test]
    async fn wal_open_failure_is_transient() {
        let folder = tempfile::tempdir().unwrap();
        let home = folder.path().join("home");
        std::fs::write(&home, "no folder").unwrap();
        let group_commit = Arc::new(GroupCommit::of(&home.join("ordain.db")));
        let commit = group_commit.committed();
        assert!(group_commit.clone().wait_durable(commit, Box::new(())).await.is_err());
        std::fs::remove_file(&home).unwrap();
        std::fs::create_dir(&home).unwrap();
        std::fs::write(home.join("ordain.db-wal"), "frames").unwrap();
        group_commit.clone().wait_durable(commit, Box::new(())).await.unwrap();
    }

    #[tokio::test]
    async fn all_concurrent_waiters_are_notified() {
        let folder = tempfile::tempdir().unwrap();
        let group_commit = Arc::new(GroupCommit::of(&folder.path().join("ordain.db")));
        std::fs::write(folder.path().join("ordain.db-wal"), "frames").unwrap();
        let all = (0..200).map(|_| {
            let group_commit = Arc::clone(&group_commit);
            tokio::spawn(async move {
                group_commit.clone().wait_durable(group_commit.committed(), Box::new(())).await
            })
        });
        for waiter in futures::future::join_all(all).await {
            waiter.unwrap().unwrap();
        }
        let state = group_commit.state.lock();
        assert_eq!((state.flushed, state.waiting.len(), state.busy), (Some(200), 0, false));
    }
}
