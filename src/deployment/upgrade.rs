//! Migrates the schema, after it has saved the database as the earlier release has left it.
//!
//! Invariants:
//! - The file is named by the schema's version, so repeated attempts leave one file for each version.
//! - A backup that fails stops no upgrade. The earlier release is gone by then, and DNS must come back.

use std::io;
use std::path::{Path, PathBuf};

use ordain_config::{DatabaseUrl, Settings};
use ordain_store::Store;
use ordain_store::backup::{BackupFailure, Draft};
use tokio::task::spawn_blocking;

use super::StartError;

/// Migrates the schema to this binary's version, fenced by the token of the schema's lock if given. `report` gets the
/// backup's file, or a sentence about its failure, before the migration begins.
///
/// # Errors
/// If the migration fails.
pub async fn migrate(
    settings: &Settings,
    store: &Store,
    token: Option<u64>,
    report: fn(Result<String, String>),
) -> Result<(), StartError> {
    if let Some(version) = store.schema_version().await?.filter(|version| *version < Store::latest_version())
    {
        match Box::pin(back_up(settings, store, version)).await {
            Ok(Some(file)) => {
                report(Ok(format!("the database is saved with schema {version} as {}", file.display())));
            }
            Ok(None) => {}
            Err(error) => report(Err(format!(
                "cannot save the database before its upgrade, so only a backup of your own leads back to the earlier \
                 release: {error}"
            ))),
        }
    }
    match token {
        Some(token) => store.migrate_under(token).await?,
        None => store.migrate().await?,
    }
    Ok(())
}

/// Returns `None` if there is nothing to save.
async fn back_up(settings: &Settings, store: &Store, version: u32) -> Result<Option<PathBuf>, BackupFailure> {
    let Some(file) = file_of(settings, version)? else { return Ok(None) };
    let filled = fill(settings, store, &file).await;
    // Without a coordinator, another process may have begun to migrate, and has then saved the database itself.
    if store.schema_version().await? != Some(version) {
        return Ok(None);
    }
    // A file from an upgrade that was reverted must not pass for this one's.
    if filled.is_err() && file.exists() {
        std::fs::rename(&file, file.with_extension("outdated"))?;
    }
    let draft = filled?;
    let finish = spawn_blocking(move || draft.replace(&file).map(|()| file));
    Ok(Some(finish.await.map_err(io::Error::other)??))
}

fn file_of(settings: &Settings, version: u32) -> io::Result<Option<PathBuf>> {
    let ending = format!("-before-upgrade-v{version}.db");
    Ok(Some(match &settings.database.url {
        DatabaseUrl::SqliteMemory => return Ok(None),
        DatabaseUrl::SqliteFile(database) => {
            let mut name = database.file_stem().unwrap_or_default().to_owned();
            name.push(ending);
            std::path::absolute(database)?.with_file_name(name)
        }
        DatabaseUrl::Postgres(_) => {
            // No folder is created, because one of root's would be closed to the service.
            let mut folders =
                settings.state_folder_path().into_iter().flat_map(|folder| folder.ancestors().take(2));
            let folder = folders.find(|folder| folder.is_dir());
            folder
                .ok_or_else(|| io::Error::other("this process has no state folder"))?
                .join(format!("ordain{ending}"))
        }
    }))
}

async fn fill(settings: &Settings, store: &Store, file: &Path) -> Result<Draft, BackupFailure> {
    let draft = Draft::in_folder(file.parent().unwrap_or(file))?;
    if let DatabaseUrl::SqliteFile(database) = settings.database.url.clone() {
        let copy = spawn_blocking(move || draft.copy_sqlite(&database).map(|()| draft));
        return Ok(copy.await.map_err(io::Error::other)??);
    }
    draft.dump_postgres(store).await?;
    Ok(draft)
}
