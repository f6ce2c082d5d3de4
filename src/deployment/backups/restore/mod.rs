//! `ordain db restore`: replaces the database by a backup. This module has the steps that both engines share.
//!
//! Invariants:
//! - Everything is checked and prepared on a private copy. The database is changed only by the last step.
//! - The database that is replaced is kept, as a file that this command takes.
//! - Access, keys and pools do not go back, as far as a ledger has survived.
//! - Records go back only over a database that is still whole. Otherwise the newer versions are recovered.

mod on_purpose;
mod postgres;
pub(in crate::deployment) mod report;
mod sqlite;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use futures::future::LocalBoxFuture;
use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::auth::static_token::TokenHash;
use ordain_runtime::clock::Clock;
use ordain_store::backup::Draft;
use ordain_store::contents::Contents;
use ordain_store::repo::admin::static_tokens;
use ordain_store::repo::identity;
use ordain_store::{Store, StoreError, key_check};

use self::report::{print_access, print_lines, print_losses};
pub(super) use self::sqlite::lock as lock_sqlite;
use super::record::{dump, record_restored};
use super::{BackupError, Print, failed, open_url};
use crate::actors::central::ledger::Applied;
use crate::deployment::open_store;

const DRY_RUN_RESULT: &str = "the backup can be restored; nothing was changed";

/// Whose DNSSEC keys a zone gets if the backup lacks those in use.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeyChoice {
    /// Those of the ledger.
    #[default]
    Current,
    /// Those of the backup, if it has any.
    Backup,
}

/// The choices for [`restore`].
#[derive(Clone, Default)]
#[expect(missing_debug_implementations, reason = "the files may have private keys")]
#[non_exhaustive]
pub struct RestoreOptions {
    /// Only check and report.
    pub dry_run: bool,
    pub dnssec_keys: KeyChoice,
    /// Restore also if `[secrets] keys` does not open all secrets.
    pub ignores_secrets: bool,
    /// End every token, update key, share and transfer offer, and the TSIG keys that no server depends on.
    pub revokes_credentials: bool,
    /// The files that a rebuild has yet to create. One may be the second server's certificate.
    pub pending_files: BTreeMap<PathBuf, Vec<u8>>,
    /// Where the backup has come from, for `ordain status`, if its file is only a temporary copy.
    pub origin: Option<String>,
    /// A token, and the warning to print if the restored database lacks it.
    pub expected_token: Option<(TokenHash, String)>,
}

/// One run of the command.
struct Restore<'a> {
    config: &'a Settings,
    file: &'a Path,
    /// Where the backup has come from. It has no secret.
    origin: String,
    options: RestoreOptions,
    print: Print<'a>,
}

/// Replaces the configured database by `source`: a backup file, or the URL of another PostgreSQL database.
///
/// # Errors
/// If the backup is unusable, a service uses a SQLite database, or a write fails. The database is then unchanged.
#[inline(never)]
pub fn restore<'a>(
    config: &'a Settings,
    source: &'a Path,
    mut options: RestoreOptions,
    print: Print<'a>,
) -> LocalBoxFuture<'a, Result<(), BackupError>> {
    Box::pin(async move {
        let mut draft = None;
        if let Some(url) = source.to_str().filter(|text| text.contains("://")) {
            draft = Some(dump_url(config, url).await?);
            options.origin = Some(String::from("another database"));
        }
        let file = draft.as_ref().map_or(source, Draft::path);
        let path = std::path::absolute(file).map_err(failed("read", file))?;
        let origin = options.origin.take().unwrap_or_else(|| path.display().to_string());
        let restore = Restore { config, file: &path, origin, options, print };
        match &config.database.url {
            DatabaseUrl::SqliteFile(database) => restore.replace_sqlite(database).await,
            DatabaseUrl::Postgres(_) => restore.replace_postgres().await,
            DatabaseUrl::SqliteMemory => Err(refused("[database] url names a database in memory")),
        }
    })
}

/// Makes a backup of the database at `url`, in the working directory.
async fn dump_url(config: &Settings, url: &str) -> Result<Draft, BackupError> {
    let source = open_url(config, url).await?;
    if matches!(config.database.url, DatabaseUrl::Postgres(_)) {
        // An empty database has no identity.
        let actual =
            async |store: &Store| Some(store.read(|tx| Box::pin(identity::get(tx))).await.ok()?.actual);
        if let Some(own) = actual(&open_store(config).await?).await
            && actual(&source).await == Some(own)
        {
            return Err(refused("the backup is the database itself"));
        }
    }
    let here = Path::new(".");
    let draft = Draft::in_folder(here).map_err(failed("write to the working directory", here))?;
    dump(&source, &draft).await.map_err(|error| refused(format!("cannot read that URL: {error}")))?;
    Ok(draft)
}

pub(super) fn refused(reason: impl Into<String>) -> BackupError {
    BackupError::Refused(format!("{}; nothing was changed", reason.into()))
}

pub(super) async fn contents(store: &Store) -> Result<Contents, StoreError> {
    store.read(|tx| Box::pin(Contents::read(tx, Clock::system().now()))).await
}

impl Restore<'_> {
    /// Prints what the backup lacks. Returns the contents of the database that is replaced.
    async fn compare(
        &self,
        replaced: Option<&Store>,
        backup: &Store,
    ) -> Result<Option<Contents>, StoreError> {
        let Some(replaced) = replaced else {
            (self.print)("the database is missing or cannot be read, so what the backup lacks is unknown");
            return Ok(None);
        };
        let current = contents(replaced).await?;
        print_losses(&current, &contents(backup).await?, self.print);
        Ok(Some(current))
    }

    /// Fails unless the keys open the secrets of the prepared backup. Then prints what the ledger has changed in it.
    async fn check_secrets(&self, backup: &Store, applied: &Applied) -> Result<(), BackupError> {
        let secrets = key_check::unreadable_secrets(backup).await?.problems;
        secrets.iter().for_each(|problem| (self.print)(&format!("problem: {problem}")));
        if !secrets.is_empty() && !self.options.ignores_secrets {
            return Err(refused(
                "[secrets] keys does not fit the backup; correct that, or pass --ignore-secrets",
            ));
        }
        print_lines("", &applied.changes, self.print);
        print_lines("warning: ", &applied.failures, self.print);
        Ok(())
    }

    /// The last step on the prepared backup: prints who gains or loses access, and records its origin.
    async fn conclude(&self, backup: &Store, current: Option<&Contents>) -> Result<(), StoreError> {
        if let Some(current) = current {
            print_access(current, &contents(backup).await?, self.print);
        }
        if let Some((hash, warning)) = &self.options.expected_token
            && !backup.read(|tx| Box::pin(static_tokens::is_known(tx, hash))).await?
        {
            (self.print)(warning);
        }
        let origin = &self.origin;
        backup.transact(|tx| Box::pin(record_restored(tx, origin))).await
    }
}
