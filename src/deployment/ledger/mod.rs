//! A host's copy of the ledger, which brings revocations, owners, keys and pools back into an older database.
//!
//! `ordain_store::repo::ledger` describes the table, and `actors::central::ledger` enforces its facts.
//!
//! Invariants:
//! - No fact replaces one with a greater position, in the file or in the table. So an older database takes nothing
//!   from the file, and an old host's file changes nothing.
//! - A fact is applied only to the deployment from which it was copied.
//! - Both methods can be cancelled at any point, and repeated.

mod file;
#[cfg(test)]
#[cfg(feature = "testing")]
mod tests;

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use ordain_domain::service::ledger::{Stamp, Subject};
use ordain_runtime::clock::Clock;
use ordain_store::repo::ledger::{self, BATCH_SIZE, Fact};
use ordain_store::{Store, StoreError};
use thiserror::Error;

use self::file::{Failure, File};
pub(crate) use crate::actors::central::ledger::Applied;
use crate::actors::central::ledger::enforce;

const FILE_NAME: &str = "ledger.db";
/// After this many calls of `follow`, all rows are compared with the file, which also drops the expired facts.
const CALLS_BETWEEN_COMPARISONS: u32 = 3600;

#[derive(Debug, Error)]
pub(crate) enum LedgerError {
    #[error(transparent)]
    Database(#[from] StoreError),
    #[error("cannot use the ledger {}: {reason}", .path.display())]
    File { path: PathBuf, reason: String, is_damaged: bool },
}

#[derive(Debug)]
pub(crate) struct LedgerFile {
    path: PathBuf,
    /// `None` until the whole table was compared with the file.
    cursor: Option<Cursor>,
}

/// How far the file has followed the table.
#[derive(Debug)]
struct Cursor {
    deployment: String,
    revision: i64,
    calls: u32,
}

impl LedgerFile {
    /// The file is opened for each use, so processes can share a folder.
    pub(crate) fn new(folder: &Path) -> Self {
        Self { path: folder.join(FILE_NAME), cursor: None }
    }

    /// Copies the table's new facts to the file, and only reads the database. A damaged file is set aside, so that the
    /// next call writes a new one.
    pub(crate) async fn follow(&mut self, store: &Store, deployment: &str) -> Result<(), LedgerError> {
        let (newest, id) = store.read(|tx| Box::pin(ledger::newest(tx))).await?;
        if id.is_some_and(|id| id != deployment) {
            return Ok(());
        }
        self.cursor.take_if(|cursor| {
            cursor.calls += 1;
            cursor.deployment != deployment
                || cursor.revision > newest
                || cursor.calls > CALLS_BETWEEN_COMPARISONS
        });
        let after = self.cursor.as_ref().map(|cursor| cursor.revision);
        if after == Some(newest) {
            return Ok(());
        }
        let copied = self.copy(store, deployment, after, newest).await;
        if matches!(copied, Err(LedgerError::File { is_damaged: true, .. })) {
            self.cursor = None;
            self.with_file(deployment, File::set_aside).await?;
        }
        copied?;
        let calls = self.cursor.as_ref().map_or(0, |cursor| cursor.calls);
        self.cursor = Some(Cursor { deployment: deployment.to_owned(), revision: newest, calls });
        Ok(())
    }

    /// Copies the rows that were written after the revision `after`, or else all that differ.
    async fn copy(
        &self,
        store: &Store,
        deployment: &str,
        after: Option<i64>,
        newest: i64,
    ) -> Result<(), LedgerError> {
        let mut rows = store.read(|tx| Box::pin(ledger::stamps_after(tx, after.unwrap_or(i64::MIN)))).await?;
        if after.is_none() {
            let mut stored = self.with_file(deployment, File::stamps).await?;
            rows.retain(|(subject, stamp)| stamp.enters_file(stored.remove(subject)));
            // Revisions follow the time in microseconds, so this needs no trust in the host's clock.
            let absent = Vec::from_iter(stored.into_keys());
            self.with_file(deployment, move |file| file.remove_expired(&absent, newest)).await?;
        }
        let subjects: Vec<Subject> = rows.into_iter().map(|(subject, _)| subject).collect();
        for batch in subjects.chunks(BATCH_SIZE) {
            let facts = store.read(|tx| Box::pin(ledger::load(tx, batch))).await?;
            // A power cut must not leave the file ahead of a SQLite database.
            store.wait_for_syncs().await;
            self.with_file(deployment, move |file| file.put(&facts)).await?;
        }
        Ok(())
    }

    /// Merges the file into the table, and enforces what is newer. A damaged file counts as a failure, and not as an
    /// error, because it must not hold up a recovery for good.
    pub(crate) async fn apply(
        &mut self,
        store: &Store,
        deployment: &str,
        clock: Clock,
    ) -> Result<Applied, LedgerError> {
        self.cursor = None;
        let (_, id) = store.read(|tx| Box::pin(ledger::newest(tx))).await?;
        if id.is_some_and(|id| id != deployment) {
            return Ok(Applied::default());
        }
        let damage = match self.merge(store, deployment).await {
            Err(error @ LedgerError::File { is_damaged: true, .. }) => Some(error.to_string()),
            merged => merged.map(|()| None)?,
        };
        let mut applied = enforce(store, clock).await?;
        applied.failures.extend(damage);
        Ok(applied)
    }

    /// The subjects of which the file has a newer fact than the table. It only reads.
    pub(crate) async fn newer(&self, store: &Store, deployment: &str) -> Result<Vec<Subject>, LedgerError> {
        let mut own = self.with_file(deployment, File::stamps).await?;
        let rows = store.read(|tx| Box::pin(ledger::stamps_after(tx, i64::MIN))).await?;
        let stored: HashMap<Subject, Stamp> = rows.into_iter().collect();
        own.retain(|subject, stamp| stamp.enters_database(stored.get(subject).copied()));
        let mut newer = Vec::from_iter(own.into_keys());
        newer.sort_unstable();
        Ok(newer)
    }

    async fn merge(&self, store: &Store, deployment: &str) -> Result<(), LedgerError> {
        for batch in self.newer(store, deployment).await?.chunks(BATCH_SIZE) {
            let batch = batch.to_vec();
            let facts = &self.with_file(deployment, move |file| file.get(&batch)).await?;
            store.transact(|tx| Box::pin(ledger::merge(tx, facts))).await?;
        }
        Ok(())
    }

    /// Returns all facts of a deployment. Creates no file.
    pub(super) async fn facts(&self, deployment: &str) -> Result<Vec<Fact>, LedgerError> {
        self.with_file(deployment, |file| file.get(&Vec::from_iter(file.stamps()?.into_keys()))).await
    }

    async fn with_file<T: Send + 'static>(
        &self,
        deployment: &str,
        work: impl FnOnce(&File) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, LedgerError> {
        let file = File { path: self.path.clone(), deployment: deployment.to_owned() };
        blocking(move || work(&file)).await.map_err(|failure| LedgerError::File {
            path: self.path.clone(),
            reason: failure.to_string(),
            is_damaged: failure.is_damage(),
        })
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    // No seed fixes the timing of another thread.
    #[cfg(feature = "testing")]
    if ordain_domain::rng::seeded::is_set() {
        return work();
    }
    tokio::task::spawn_blocking(work).await.map_err(std::io::Error::other)?
}
