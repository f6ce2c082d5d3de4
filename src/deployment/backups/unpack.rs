//! `ordain db unpack`: writes a backup of PostgreSQL into an empty database, for the release that has made its data.

use std::path::Path;

use futures::future::LocalBoxFuture;
use ordain_config::Settings;
use ordain_store::backup::Replacement;
use ordain_store::repo::admin::deployment;

use super::{BackupError, failed_with, open_dump, open_url};

/// Loads the backup `file` into the database at `url`, and leaves its schema as it is. Returns the schema's version.
///
/// # Errors
/// If the backup is unusable, or the database fails or has tables. The database is then unchanged.
#[inline(never)]
pub fn unpack<'a>(
    settings: &'a Settings,
    file: &'a Path,
    url: &'a str,
) -> LocalBoxFuture<'a, Result<u32, BackupError>> {
    Box::pin(async move {
        let refused = |reason: &str| BackupError::Refused(format!("{reason}; nothing was changed"));
        let dump = open_dump(file)?.ok_or_else(|| refused("that is no backup of PostgreSQL"))?;
        let target = open_url(settings, url).await?;
        if target.read(|tx| Box::pin(deployment::is_used(tx, false))).await? {
            return Err(refused("the target has tables, so create a new database"));
        }
        let replacement = Replacement::begin(&target).await?;
        let outcome = async {
            replacement.load_unchanged(&dump).await.map_err(failed_with("use the backup", file))?;
            replacement.stop_writes().await?;
            replacement.commit().await?;
            Ok(dump.version)
        }
        .await;
        replacement.end().await;
        outcome
    })
}
