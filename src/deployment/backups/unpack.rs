//! `ordain db unpack`: brings a backup into use without migrating it, for the release that has made its data.
//!
//! Invariant: that release knows no ledger, so a backup needs `force` if it lacks a key that a parent may name, or
//! has a credential that has ended since.

use std::collections::{HashMap, HashSet};
use std::fmt::Display;
use std::path::Path;

use futures::future::LocalBoxFuture;
use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::lifecycle::Lifecycle;
use ordain_domain::suggestion::printable;
use ordain_runtime::clock::Clock;
use ordain_store::backup::Replacement;
use ordain_store::repo::admin::{deployment, tsig_keys};
use ordain_store::repo::dnssec;
use ordain_store::{Store, StoreError, backup_sqlite};

use super::restore::report::{first_names, only_in};
use super::restore::{contents, lock_sqlite, refused};
use super::{BackupError, Print, PrivateCopy, failed, failed_with, open_dump, open_file, open_url};
use crate::deployment::open_store;

/// Loads a backup of PostgreSQL into the empty database at `url`, or puts one of SQLite in the configured database's
/// place. Its schema stays as it is.
///
/// # Errors
/// If the backup is unusable or would undo a key or a revocation, or the target fails or is in use. Nothing is then changed.
#[inline(never)]
pub fn unpack<'a>(
    settings: &'a Settings,
    file: &'a Path,
    url: Option<&'a str>,
    force: bool,
    print: Print<'a>,
) -> LocalBoxFuture<'a, Result<(), BackupError>> {
    Box::pin(async move {
        let unpack = Unpack { settings, file, force, print };
        match (url, &settings.database.url) {
            (Some(url), DatabaseUrl::Postgres(_)) => unpack.load_postgres(url).await,
            (Some(url), _) if force => unpack.load_postgres(url).await,
            (Some(_), _) => Err(unchecked("the configuration names no PostgreSQL database")),
            (None, DatabaseUrl::SqliteFile(database)) => unpack.replace_sqlite(database).await,
            (None, _) => Err(refused("name an empty PostgreSQL database with --to")),
        }
    })
}

struct Unpack<'a> {
    settings: &'a Settings,
    file: &'a Path,
    force: bool,
    print: Print<'a>,
}

impl Unpack<'_> {
    async fn load_postgres(&self, url: &str) -> Result<(), BackupError> {
        let Self { settings, file, print, .. } = self;
        let dump = open_dump(file)?.ok_or_else(|| refused("that is no backup of PostgreSQL"))?;
        let target = open_url(settings, url).await?;
        if target.read(|tx| Box::pin(deployment::is_used(tx, false))).await? {
            return Err(refused("the target has tables, so create a new database"));
        }
        if !self.force {
            self.expect_no_harm(&open_store(settings).await?, &std::env::temp_dir()).await?;
        }
        let replacement = Replacement::begin(&target).await?;
        let outcome = async {
            replacement.load_unchanged(&dump).await.map_err(failed_with("use the backup", file))?;
            replacement.stop_writes().await?;
            Ok::<_, BackupError>(replacement.commit().await?)
        }
        .await;
        replacement.end().await;
        outcome.map(|()| print(&format!("unpacked, with schema version {}", dump.version)))
    }

    async fn replace_sqlite(&self, path: &Path) -> Result<(), BackupError> {
        let Self { settings, file, print, .. } = self;
        if open_dump(file)?.is_some() {
            return Err(refused("that is a backup of PostgreSQL, so name an empty database with --to"));
        }
        let database = lock_sqlite(path, file)?
            .ok_or_else(|| refused(format!("a process is using {}; stop Ordain first", path.display())))?;
        // No copy is migrated here, because a migration that fails is a reason to revert.
        let folder = PrivateCopy::new_folder(database.folder())?;
        let [ready, checked, upgraded] =
            ["ready.db", "checked.db", "upgraded.db"].map(|name| folder.path().join(name));
        backup_sqlite(file, &checked).map_err(failed("copy", file))?;
        if open_file(settings, &checked).await?.schema_version().await?.is_none() {
            return Err(refused(format!("{} is not a database of Ordain", file.display())));
        }
        if !self.force {
            if !database.copy_to(&upgraded).map_err(failed("write", &upgraded))? {
                return Err(unchecked("the database is missing or damaged"));
            }
            self.expect_no_harm(&open_file(settings, &upgraded).await?, folder.path()).await?;
        }
        backup_sqlite(file, &ready).map_err(failed("write", &ready))?;
        let suffix = format!(".before-unpack-{}", Clock::system().now().millis());
        if let Some(aside) = database.replace(&ready, &suffix).map_err(failed("replace", path))? {
            print(&format!("the upgraded database is now {}", aside.display()));
        }
        print("unpacked; install the old release now, because this one would upgrade the database again");
        Ok(())
    }

    /// Compares the backup, of which `folder` gets a copy, with `upgraded`. One refusal names all that `force` accepts.
    async fn expect_no_harm(&self, upgraded: &Store, folder: &Path) -> Result<(), BackupError> {
        match upgraded.schema_version().await.map_err(unchecked)? {
            None => return Err(unchecked("the configured database is empty")),
            // The upgrade has failed, so this release has changed nothing.
            Some(version) if version < Store::latest_version() => return Ok(()),
            Some(_) => {}
        }
        let backup = PrivateCopy::of(self.settings, self.file, folder).await.map_err(unchecked)?;
        let mut harms = Vec::new();
        if let Some(zones) = zones_that_lose_keys(upgraded, &backup.store).await.map_err(unchecked)? {
            harms.push(format!(
                "zones would fail validation, because the backup lacks their key-signing keys ({zones}); unless their \
                 parents have no DS records of those, run `ordain zone dnssec disable ZONE` for each while this \
                 release is running, and wait until it is unsigned"
            ));
        }
        if let Some(revived) = only_in(&contents(&backup.store).await?, &contents(upgraded).await?) {
            harms.push(format!(
                "credentials that have ended would work again ({revived}); revoke them once the old release runs"
            ));
        }
        if let Some(keys) = replaced_secrets(upgraded, &backup.store).await.map_err(unchecked)? {
            harms.push(format!(
                "TSIG keys would get their earlier secrets ({keys}); replace those once the old release runs"
            ));
        }
        match harms.is_empty() {
            true => Ok(()),
            false => Err(refused(format!("{}; to go on, add --force", harms.join("; also, ")))),
        }
    }
}

/// Names the zones of `upgraded` with a key that their parent may name, and that `backup` lacks.
async fn zones_that_lose_keys(upgraded: &Store, backup: &Store) -> Result<Option<String>, StoreError> {
    let mut signed = upgraded.read(|tx| Box::pin(dnssec::of_live_zones(tx))).await?;
    let saved = backup.read(|tx| Box::pin(dnssec::of_live_zones(tx))).await?;
    let saved: HashSet<_> = saved.iter().flat_map(entry_keys).collect();
    signed.retain(|zone| zone.1.may_have_ds() && !entry_keys(zone).all(|key| saved.contains(&key)));
    let names = Vec::from_iter(signed.iter().map(|(name, _)| name.as_str()));
    Ok((!names.is_empty()).then(|| first_names(names, " ")))
}

/// Names the TSIG keys that have another secret in `backup`.
async fn replaced_secrets(upgraded: &Store, backup: &Store) -> Result<Option<String>, StoreError> {
    let current = upgraded.read(|tx| Box::pin(tsig_keys::all(tx, u32::MAX))).await?;
    let saved = backup.read(|tx| Box::pin(tsig_keys::all(tx, u32::MAX))).await?;
    let saved: HashMap<_, _> = saved.iter().map(|key| (key.id, &key.secret)).collect();
    let replaced = current.iter().filter(|key| saved.get(&key.id).is_some_and(|old| **old != key.secret));
    let names = Vec::from_iter(replaced.map(|key| key.name.as_str()));
    Ok((!names.is_empty()).then(|| printable(&first_names(names, ", "))))
}

fn unchecked(cause: impl Display) -> BackupError {
    refused(format!(
        "cannot compare the keys and credentials in use with the backup: {cause}; to go on, add --force"
    ))
}

/// The keys that a DS record can name, each with its zone.
fn entry_keys((zone, lifecycle): &(Name, Lifecycle)) -> impl Iterator<Item = (&Name, Vec<u8>)> {
    let keys = lifecycle.keys.iter().filter(|(key, _)| key.role.signs_keys());
    keys.map(move |(key, _)| (zone, key.dnskey()))
}
