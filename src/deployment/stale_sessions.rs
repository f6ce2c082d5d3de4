//! Closes the sessions of a killed process, which would otherwise hold their shards until they expire.
//!
//! A process records its sessions in a file in its state directory, which it locks exclusively. The next process to
//! lock the directory therefore knows that the recorded sessions are stale.
//!
//! Invariants:
//! - Only sessions of earlier processes in the same directory are closed.
//! - The file is only a hint: sessions missing from it expire normally.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use coordinator::command::Command;
use coordinator::{
    Client, CoordError, Coordinator, Group, Lease, LockName, LockStatus, Member, Membership, Read, Replica,
    SessionId, Terms, View,
};
use tokio::sync::watch;
use tokio::task::spawn_blocking;

const SESSION_FILE: &str = "seats";
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// A coordinator that records the session of every group membership it creates.
#[derive(Debug)]
pub(super) struct SessionRecorder {
    client: Client,
    file: PathBuf,
}

impl SessionRecorder {
    /// Returns the coordinator and the stale sessions recorded in `folder`.
    pub(super) async fn open(folder: PathBuf, replica: Arc<dyn Replica>) -> (Self, Vec<SessionId>) {
        let file = folder.join(SESSION_FILE);
        let read = tokio::fs::read_to_string(&file).await.unwrap_or_default();
        let stale = read.lines().filter_map(|line| Some(SessionId(line.parse().ok()?))).collect();
        (Self { client: Client::new(replica), file }, stale)
    }

    fn record(&self, session: SessionId) {
        let file = self.file.clone();
        drop(spawn_blocking(move || {
            let written = || -> io::Result<()> {
                let mut file = File::options().create(true).append(true).open(&file)?;
                file.write_all(format!("{session}\n").as_bytes())
            };
            if let Err(error) = written() {
                tracing::debug!(%error, "failed to record the session");
            }
        }));
    }
}

/// Closes the stale sessions, then removes them from the file.
pub(super) async fn close_stale(replica: Arc<dyn Replica>, folder: PathBuf, stale: Vec<SessionId>) {
    for &session in &stale {
        while replica.submit(Command::Close { session }).await.is_err() {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
    if !stale.is_empty() {
        tracing::info!(seats = stale.len(), "closed stale sessions of a previous process");
    }
    let pruned = spawn_blocking(move || {
        let file = folder.join(SESSION_FILE);
        let read = std::fs::read_to_string(&file)?;
        let is_live = |line: &&str| !stale.iter().any(|session| session.to_string() == *line);
        let live: Vec<&str> = read.lines().filter(is_live).collect();
        std::fs::write(&file, live.iter().map(|line| format!("{line}\n")).collect::<String>())
    });
    if let Ok(Err(error)) = pruned.await
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::debug!(%error, "failed to remove stale sessions from the session file");
    }
}

#[async_trait]
impl Coordinator for SessionRecorder {
    async fn join(&self, group: &Group, me: Member) -> Result<Membership, CoordError> {
        let membership = self.client.join(group, me).await?;
        self.record(membership.session());
        Ok(membership)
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

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use coordinator::machine::State;
    use coordinator::{Applied, GroupName, Index, Ledger, MemberId};

    use super::*;

    /// An in-memory log that survives simulated restarts.
    #[derive(Debug)]
    struct Log(Ledger, Mutex<u64>);

    #[async_trait]
    impl Replica for Log {
        async fn submit(&self, command: Command) -> Result<Applied, CoordError> {
            let mut last = self.1.lock().unwrap();
            *last += 1;
            let index = Index(*last);
            Ok(Applied { index, reply: self.0.apply(index, &command) })
        }

        async fn catch_up(&self) -> Result<(), CoordError> {
            Ok(())
        }

        fn ledger(&self) -> &Ledger {
            &self.0
        }
    }

    #[tokio::test]
    async fn restart_closes_only_its_own_stale_sessions() {
        const GROUP: Group = Group::sharded(GroupName::literal("g"), 8);
        let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let log: Arc<dyn Replica> = Arc::new(Log(Ledger::new(State::default()), Mutex::new(0)));
        let member = |name: &str| Member::new(MemberId::new(name).unwrap(), "here");
        let [mine, other] = folders.each_ref().map(|folder| folder.path().to_owned());
        let (first, stale) = SessionRecorder::open(mine.clone(), log.clone()).await;
        assert!(stale.is_empty());
        let killed = first.join(&GROUP, member("killed")).await.unwrap();
        let (second, _) = SessionRecorder::open(other, log.clone()).await;
        let stays = second.join(&GROUP, member("stays")).await.unwrap();
        let written = async |sessions: usize| {
            loop {
                let text = std::fs::read_to_string(mine.join(SESSION_FILE)).unwrap_or_default();
                if text.lines().count() == sessions {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), written(1)).await.unwrap();

        let (again, stale) = SessionRecorder::open(mine.clone(), log.clone()).await;
        assert_eq!(stale, [killed.session()]);
        close_stale(log.clone(), mine.clone(), stale).await;
        let view = again.read(&GROUP).await.unwrap().view;
        assert!(view.has(stays.session()) && !view.has(killed.session()));
        written(0).await;
        assert!(SessionRecorder::open(mine, log).await.1.is_empty());
    }
}
