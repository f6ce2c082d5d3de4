//! `ordain db restore`: replaces a SQLite database by a backup.
//!
//! Invariants:
//! - Everything is checked and prepared on a private copy. The database is touched only by the last step.
//! - Access, keys and pools do not go back, as far as a ledger has survived.
//! - Records go back only over a database that is still whole. Otherwise the name servers' newer versions are applied.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use futures::future::LocalBoxFuture;
use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::ids::ProjectId;
use ordain_domain::pool::Pool;
use ordain_domain::suggestion::{printable, suggest};
use ordain_runtime::clock::Clock;
use ordain_store::contents::{Contents, StoredZone};
use ordain_store::repo::admin::deployment;
use ordain_store::repo::ledger::credentials;
use ordain_store::repo::{pools, recovery};
use ordain_store::sqlite_file::Unused;
use ordain_store::{Store, StoreError, backup_sqlite, key_check};

use super::ledger::Survivors;
use super::record::record_restored;
use super::{BackupError, Print, PrivateCopy, failed, ledger};
use crate::actors::central::repair::saving::Saver;
use crate::actors::unconfirmed::Unconfirmed;
use crate::deployment::recovery::save_lost_versions;
use crate::deployment::recovery::saved::{self, Choice};
use crate::deployment::{Dependencies, deposit};

const MAX_PRINTED_NAMES: usize = 50;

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
}

/// Replaces the configured database by the backup in `file`, and keeps the old one under another name.
///
/// # Errors
/// If the backup is unusable, a service uses the database, or a file cannot be written. The database is then unchanged.
#[inline(never)]
pub fn restore<'a>(
    config: &'a Settings,
    file: &'a Path,
    options: RestoreOptions,
    print: Print<'a>,
) -> LocalBoxFuture<'a, Result<(), BackupError>> {
    Box::pin(async move {
        let DatabaseUrl::SqliteFile(path) = &config.database.url else {
            return Err(refused(
                "[database] url is not a SQLite file; load a dump with pg_restore, and pass its URL",
            ));
        };
        print(&format!("database: {}", path.display()));
        let database = lock(path, file)?;
        // Leftovers go first, because the new copy may need their space.
        if !options.dry_run
            && let Err(error) = PrivateCopy::remove_leftovers(database.folder(), file)
        {
            print(&format!("warning: cannot delete old folders {}*: {error}", PrivateCopy::PREFIX));
        }
        let copy = PrivateCopy::of(config, file, database.folder()).await?;
        let copied = copy.folder.path().join(PrivateCopy::FILE);
        let backup = Contents::of_file(&copied).map_err(failed("read", file))?;
        let current = Contents::of_unused(&database);
        match &current {
            Some(current) => print_losses(current, &backup, print),
            None => print("the database is missing or cannot be read, so what the backup lacks is unknown"),
        }
        let clock = Clock::system();
        let began_at = clock.now();
        let (deposit, failures) = deposit::newest(&copy.store, clock, &options.pending_files).await?;
        print_lines("warning: ", &failures, print);
        let Survivors { facts, is_whole } =
            ledger::read(config, &database, &copy.store, &deposit, print).await?;
        let has_ledger = !facts.is_empty();
        if is_whole {
            copy.store.transact(|tx| Box::pin(recovery::go_back(tx))).await?;
        } else {
            let saver =
                Saver::new(Dependencies::real().name_servers(config, &copy.store, Unconfirmed::default()));
            save_lost_versions(&copy.store, clock, &saver, &deposit, None).await?;
        }
        let applied = ledger::apply(&copy.store, facts, options.dnssec_keys, current.as_ref()).await?;
        let secrets = key_check::unreadable_secrets(&copy.store).await?.problems;
        secrets.iter().for_each(|problem| print(&format!("problem: {problem}")));
        if !secrets.is_empty() && !options.ignores_secrets {
            return Err(refused(
                "[secrets] keys does not fit the backup; correct that, or pass --ignore-secrets",
            ));
        }
        print_lines("", &applied.changes, print);
        print_lines("warning: ", &applied.failures, print);
        if is_whole {
            // Signing may have used up the first announcement, and the start records a gap of its own.
            copy.store.transact(|tx| Box::pin(recovery::go_back(tx))).await?;
        } else {
            let pools = copy.store.read(|tx| Box::pin(pools::list(tx))).await?;
            if deposit.notes.is_empty() && pools.iter().any(Pool::has_secondaries) {
                print(
                    "warning: a name server that cannot list its zones, such as BIND, may have some that are newer than \
                     the backup; create each again, and `ordain db recover` then offers its records",
                );
            }
            // Servers that follow a catalog would drop a zone that stayed saved for lack of an owner.
            let choice = Choice { project: Some(ProjectId::new("admin")), ..Choice::default() };
            saved::apply(&copy.store, &choice, began_at, print).await?;
        }
        if options.revokes_credentials {
            revoke_all(&copy.store, print).await?;
        } else if !has_ledger {
            print_credentials(&copy.store, print).await?;
            copy.store.transact(|tx| Box::pin(recovery::set_lacks_ledger(tx, true))).await?;
        }
        if let Some(current) = &current {
            print_access(current, &Contents::of_file(&copied).map_err(failed("read", file))?, print);
        }
        if options.dry_run {
            print("the backup can be restored; nothing was changed");
            return Ok(());
        }
        copy.store.transact(|tx| Box::pin(deployment::forget_hosts(tx))).await?;
        let place = &std::path::absolute(file).map_err(failed("read", file))?.display().to_string();
        copy.store.transact(|tx| Box::pin(record_restored(tx, place))).await?;
        // The private copy is backed up once more. That gives a single file which is durable and marked as a backup,
        // whatever schema version the original had.
        let ready = copy.folder.path().join("ready.db");
        backup_sqlite(&copied, &ready).map_err(failed("write", &ready))?;
        let suffix = format!(".before-restore-{}", Clock::system().now().millis());
        if let Some(aside) = database.replace(&ready, &suffix).map_err(failed("replace", path))? {
            print(&format!("the old database is now {}", aside.display()));
        }
        print(&format!("restored {}; start Ordain now", file.display()));
        if let Some(pools) = config.pools_file.as_ref().filter(|_| !has_ledger) {
            print(&format!(
                "at the start, {} replaces the backup's pools unless it is older than their file; first check \
                 that it lacks no name server: `{}`",
                pools.display(),
                suggest("ordain pool update --dry-run --file {}", &[&pools.display()])
            ));
        }
        Ok(())
    })
}

fn refused(reason: impl Into<String>) -> BackupError {
    BackupError::Refused(format!("{}; nothing was changed", reason.into()))
}

fn lock(database: &Path, backup: &Path) -> Result<Unused, BackupError> {
    let backup = backup.canonicalize().map_err(failed("read the backup", backup))?;
    if database.canonicalize().is_ok_and(|database| database == backup) {
        return Err(refused("the backup is the database itself"));
    }
    Unused::lock(database).map_err(|error| match error.kind() {
        ErrorKind::ResourceBusy => {
            refused(format!("a process is using {}; stop Ordain first", database.display()))
        }
        _ => failed("open", database)(error),
    })
}

pub(in crate::deployment) async fn revoke_all(store: &Store, print: Print<'_>) -> Result<(), StoreError> {
    let ended = store.transact(|tx| Box::pin(credentials::end_all(tx))).await?;
    print(&format!("revoked {}", counted(&ended)));
    let kept = store.read(|tx| Box::pin(credentials::in_force(tx, Clock::system().now()))).await?;
    if !kept.is_empty() {
        print(&format!(
            "warning: zone transfers need these keys, so replace their secrets yourself {}",
            counted(&kept)
        ));
    }
    Ok(())
}

pub(in crate::deployment) async fn print_credentials(
    store: &Store,
    print: Print<'_>,
) -> Result<(), StoreError> {
    print(
        "warning: no ledger has survived, so revocations, transfers and new DNSSEC keys since the backup are unknown",
    );
    let found = store.read(|tx| Box::pin(credentials::in_force(tx, Clock::system().now()))).await?;
    if !found.is_empty() {
        print(&format!("warning: these credentials will work {}", counted(&found)));
        print("warning: to revoke them all, run `ordain db recover --revoke-credentials`");
    }
    Ok(())
}

/// Formats a list, such as "(2): a, b".
fn counted(names: &[String]) -> String {
    let list = first_names(names.iter().map(String::as_str).collect(), ", ");
    format!("({}): {}", names.len(), printable(&list))
}

fn print_lines(prefix: &str, lines: &[String], print: Print<'_>) {
    for line in lines.iter().take(MAX_PRINTED_NAMES) {
        print(&format!("{prefix}{}", printable(line)));
    }
    if lines.len() > MAX_PRINTED_NAMES {
        print(&format!("{prefix}and {} more", lines.len() - MAX_PRINTED_NAMES));
    }
}

fn print_losses(current: &Contents, backup: &Contents, print: Print<'_>) {
    let created = current.zones.iter().filter(|(id, _)| !backup.zones.contains_key(id));
    print_zones("are not in the backup, and will be lost", created.map(|(_, zone)| zone), print);
    let changed = in_both(current, backup).filter(|(now, restored)| now.generation != restored.generation);
    print_zones("will lose the changes since the backup", changed.map(|(zone, _)| zone), print);
    let deleted = backup.zones.iter().filter(|(id, _)| !current.zones.contains_key(id));
    print_zones("were deleted after the backup, and will come back", deleted.map(|(_, zone)| zone), print);
}

/// Compares who has access before and after the restore. Access returns if the database that is replaced is the older
/// one, or if it ended before that database had a ledger.
fn print_access(current: &Contents, restored: &Contents, print: Print<'_>) {
    if let Some(lost) = only_in(current, restored) {
        print(&format!("in force now, and lost with the restore: {lost}"));
    }
    if let Some(revived) = only_in(restored, current) {
        print(&format!("back in force: {revived}"));
    }
}

fn in_both<'a>(
    one: &'a Contents,
    other: &'a Contents,
) -> impl Iterator<Item = (&'a StoredZone, &'a StoredZone)> {
    one.zones.iter().filter_map(|(id, zone)| Some((zone, other.zones.get(id)?)))
}

/// Lists the tokens, keys and shares that only `one` has, such as "TSIG keys: 2 (a, b), shares: 1 (example.org. with shop)".
fn only_in(one: &Contents, other: &Contents) -> Option<String> {
    let mut parts = Vec::new();
    for (kind, all) in &one.access {
        let theirs = other.access.get(kind);
        let own = all.iter().filter(|(id, _)| theirs.is_none_or(|theirs| !theirs.contains_key(*id)));
        let names: Vec<&str> = own.map(|(_, name)| name.as_str()).collect();
        if !names.is_empty() {
            let count = names.len();
            parts.push(format!("{kind}: {count} ({})", printable(&first_names(names, ", "))));
        }
    }
    (!parts.is_empty()).then(|| parts.join(", "))
}

fn print_zones<'a>(what: &str, zones: impl Iterator<Item = &'a StoredZone>, print: Print<'_>) {
    let names: Vec<&str> = zones.map(|zone| zone.name.as_str()).collect();
    let count = names.len();
    if count > 0 {
        print(&format!("zones that {what} ({count}): {}", first_names(names, " ")));
    }
}

/// Sorts and joins names. An ellipsis stands for those beyond the limit.
fn first_names(mut names: Vec<&str>, separator: &str) -> String {
    names.sort_unstable();
    if names.len() > MAX_PRINTED_NAMES {
        names.truncate(MAX_PRINTED_NAMES);
        names.push("…");
    }
    names.join(separator)
}
