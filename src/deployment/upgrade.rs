//! Migrates the schema, after it has saved the database as the earlier release has left it.
//!
//! Invariants:
//! - The file is named by the schema's version, so repeated attempts leave one file for each version.
//! - A backup that fails stops no upgrade. The earlier release is gone by then, and DNS must come back.

use std::io;
use std::path::PathBuf;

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
                report(Ok(format!("the database of the earlier release is saved as {}", file.display())))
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
    let ending = format!("-before-upgrade-v{version}.db");
    let (file, draft) = match settings.database.url.clone() {
        DatabaseUrl::SqliteMemory => return Ok(None),
        DatabaseUrl::SqliteFile(database) => {
            let mut name = database.file_stem().unwrap_or_default().to_owned();
            name.push(ending);
            let file = std::path::absolute(&database)?.with_file_name(name);
            let draft = Draft::in_folder(file.parent().unwrap_or(&file))?;
            let copy = spawn_blocking(move || draft.copy_sqlite(&database).map(|()| draft));
            (file, copy.await.map_err(io::Error::other)??)
        }
        DatabaseUrl::Postgres(_) => {
            // No folder is created, because one of root's would be closed to the service.
            let mut folders =
                settings.state_folder_path().into_iter().flat_map(|folder| folder.ancestors().take(2));
            let folder = folders.find(|folder| folder.is_dir());
            let folder = folder.ok_or_else(|| io::Error::other("this process has no state folder"))?;
            let draft = Draft::in_folder(folder)?;
            draft.dump_postgres(store).await?;
            (folder.join(format!("ordain{ending}")), draft)
        }
    };
    // Without a coordinator, another process may have begun to migrate, and has then saved the database itself.
    if store.schema_version().await? != Some(version) {
        return Ok(None);
    }
    let finish = spawn_blocking(move || draft.replace(&file).map(|()| file));
    Ok(Some(finish.await.map_err(io::Error::other)??))
}
