//! `ordain db restore`: replaces a SQLite database by a backup.
//!
//! Invariant: everything is checked and prepared on a private copy. The database is touched only by the last step.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use futures::future::LocalBoxFuture;
use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::dns::serial::Serial;
use ordain_domain::dnssec::newer_copy::breaks_validation;
use ordain_domain::ids::ZoneId;
use ordain_domain::suggestion::{printable, suggest};
use ordain_runtime::clock::Clock;
use ordain_store::contents::{Contents, StoredZone};
use ordain_store::repo::admin::deployment;
use ordain_store::sqlite_file::Unused;
use ordain_store::{backup_sqlite, key_check};

use super::record::record_restored;
use super::{BackupError, Print, PrivateCopy, failed};
use crate::actors::central::take_over_keys;

const MAX_PRINTED_NAMES: usize = 50;

/// Whose DNSSEC keys a zone gets if the backup lacks those in use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeyChoice {
    /// Those of the database that is replaced.
    Current,
    /// Those of the backup, if it has any.
    Backup,
}

/// The choices for [`restore`].
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct RestoreOptions {
    /// Only check and report.
    pub dry_run: bool,
    /// Without a choice, a restore that would lose keys is refused.
    pub dnssec_keys: Option<KeyChoice>,
    /// Restore also if `[secrets] keys` does not open all secrets.
    pub ignores_secrets: bool,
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
            return Err(refused("[database] url is not a SQLite file; restore PostgreSQL with pg_restore"));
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
        let other_keys =
            current.as_ref().map(|current| with_other_keys(current, &backup)).unwrap_or_default();
        let names = other_keys.iter().map(|(_, zone)| *zone);
        print_zones("are signed with DNSSEC keys that the backup lacks", names, print);
        match options.dnssec_keys {
            None if !other_keys.is_empty() && !options.dry_run => {
                return Err(refused(
                    "those zones would fail validation; pass --dnssec-keys current to sign the backup's records with \
                     the keys in use, or --dnssec-keys backup to lose the keys",
                ));
            }
            Some(KeyChoice::Current) if current.is_none() => {
                return Err(refused("no keys can be taken from a database that cannot be read"));
            }
            Some(KeyChoice::Current) => {
                for warning in
                    take_over_keys(&copy.store, Clock::system(), &other_keys).await.map_err(refused)?
                {
                    print(&format!("warning: {warning}"));
                }
            }
            _ => {}
        }
        let secrets = key_check::unreadable_secrets(&copy.store).await?.problems;
        secrets.iter().for_each(|problem| print(&format!("problem: {problem}")));
        if !secrets.is_empty() && !options.ignores_secrets {
            return Err(refused(
                "[secrets] keys does not fit the backup; correct that, or pass --ignore-secrets",
            ));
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
        if let Some(pools) = &config.pools_file {
            print(&format!(
                "at the start, {} replaces the backup's pools unless it is older than their file; first check \
                 that it lacks no name server: `{}`",
                pools.display(),
                suggest("ordain pool update --dry-run --file {}", &[&pools.display()])
            ));
        }
        print_revivals(current.as_ref(), &backup, print);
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

/// The zones that are in both databases and would fail validation with the backup's keys. Each is returned as the
/// current database has it, together with its id in the backup.
fn with_other_keys<'a>(current: &'a Contents, backup: &Contents) -> Vec<(ZoneId, &'a StoredZone)> {
    let keys =
        |zone: &StoredZone| zone.signing.as_ref().map(|state| state.lifecycle.dnskeys()).unwrap_or_default();
    // A zone may have been deleted and created again, with another id.
    let gone = backup.zones.iter().filter(|(id, _)| !current.zones.contains_key(id));
    let gone: BTreeMap<_, _> =
        gone.map(|(id, zone)| ((zone.name.to_ascii_lowercase(), &zone.project), (id, zone))).collect();
    let breaks = |(id, zone): (&ZoneId, &'a StoredZone)| {
        let same_name_zone = || gone.get(&(zone.name.to_ascii_lowercase(), &zone.project)).copied();
        let (backup_id, restored) = backup.zones.get_key_value(id).or_else(same_name_zone)?;
        // If the current database is older than the backup, its keys are not taken over: it may itself be an earlier
        // backup, whose keys the name servers no longer have.
        let is_older = match backup_id == id {
            true => Serial::new(restored.serial).is_newer_than(Serial::new(zone.serial)),
            false => restored.created_at > zone.created_at,
        };
        let states = zone.signing.as_ref().zip(restored.signing.as_ref());
        let fails = breaks_validation(&keys(zone), &keys(restored))
            || states.is_some_and(|(now, then)| now.lifecycle.conflicts_in_caches(&then.lifecycle));
        (!is_older && fails).then_some((*backup_id, zone))
    };
    let has_keys_in_use = |zone: &StoredZone| {
        !zone.is_held && zone.signing.as_ref().is_some_and(|state| state.signed.is_some())
    };
    current.zones.iter().filter(|(_, zone)| has_keys_in_use(zone)).filter_map(breaks).collect()
}

fn print_losses(current: &Contents, backup: &Contents, print: Print<'_>) {
    let created = current.zones.iter().filter(|(id, _)| !backup.zones.contains_key(id));
    print_zones("are not in the backup, and will be lost", created.map(|(_, zone)| zone), print);
    let changed = in_both(current, backup).filter(|(now, restored)| now.generation != restored.generation);
    print_zones("will lose the changes since the backup", changed.map(|(zone, _)| zone), print);
    let deleted = backup.zones.iter().filter(|(id, _)| !current.zones.contains_key(id));
    print_zones("were deleted after the backup, and will come back", deleted.map(|(_, zone)| zone), print);
    if let Some(lost) = only_in(current, backup) {
        print(&format!("created after the backup, and lost with it: {lost}"));
    }
}

fn print_revivals(current: Option<&Contents>, backup: &Contents, print: Print<'_>) {
    print(
        "tokens, update keys, TSIG keys and shares that were revoked after the backup work again, and zones that were \
         transferred have their earlier owners; repeat those changes",
    );
    let Some(current) = current else { return };
    if let Some(revived) = only_in(backup, current) {
        print(&format!("back in force: {revived}"));
    }
    let moved = in_both(current, backup).filter(|(now, restored)| now.project != restored.project);
    print_zones("are back with their earlier owners", moved.map(|(zone, _)| zone), print);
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
