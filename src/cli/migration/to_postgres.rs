//! Copies a deployment's SQLite database into an empty PostgreSQL database.

use ordain_config::{DatabaseUrl, PostgresUrl, Settings};
use ordain_runtime::clock::Clock;
use ordain_store::bulk::BulkLoad;
use ordain_store::repo::identity;
use ordain_store::{Mode, Store, StoreError, copy};

use super::MigrationError;
use super::source::unreadable;
use super::target::{needs_schema, open_for_bulk, refused, running_services};

/// Copies every table from the database of `config` to the one at `url`, and creates or completes its schema.
/// Calls `copied` with the name and number of rows of each table.
///
/// # Errors
/// If a database fails, the source is in use or has an outdated schema, or the target is not empty.
pub(crate) async fn to_postgres(
    config: &Settings,
    url: &str,
    mut copied: impl FnMut(&str, u64) + Send,
) -> Result<(), MigrationError> {
    match &config.database.url {
        DatabaseUrl::SqliteFile(path) if path.exists() => {}
        DatabaseUrl::SqliteFile(path) => {
            return Err(unreadable(format!("{} does not exist", path.display())));
        }
        _ => return Err(unreadable("[database] url is not a SQLite file")),
    }
    if !url.starts_with("postgresql://") && !url.starts_with("postgres://") {
        return Err(refused("expected postgresql://USER:PASSWORD@HOST/DATABASE"));
    }
    if let Some(problem) = Store::url_problem(url) {
        return Err(refused(problem));
    }
    let source = open_for_bulk(config).await?;
    source.expect_schema().await.map_err(|error| unreadable(error.to_string()))?;
    let mut from = source.begin(Mode::Read).await?;
    if let Some(problem) = running_services(&mut *from, Clock::system().now()).await? {
        return Err(unreadable(problem));
    }

    let mut config = config.clone();
    config.database.url = DatabaseUrl::Postgres(PostgresUrl::new(url.to_owned()));
    let target = open_for_bulk(&config).await?;
    if needs_schema(&target).await? {
        target.migrate().await?;
    }
    target.expect_schema().await.map_err(|error| match error {
        StoreError::Behind { .. } => refused("it is not empty: an earlier release has used it"),
        error => refused(error.to_string()),
    })?;
    let mut to = target.begin(Mode::Write).await?;
    let tables = copy::tables(&mut *from).await?;
    for table in &tables {
        // `ordain db migrate` may have left the token of its lock. The source's tokens replace it.
        if table.name == "fences" {
            table.clear(&mut *to).await?;
        } else if !table.is_empty_in(&mut *to).await? {
            return Err(refused(format!("it is not empty: the table {} has rows", table.name)));
        }
    }
    let mut load = BulkLoad::begin(&mut *to).await?;
    load.drop_indexes(&mut *to).await?;
    for table in &tables {
        copied(table.name, table.copy(&mut *from, &mut *to).await?);
    }
    load.end(&mut *to).await?;
    to.commit().await?;
    from.rollback().await;
    // The source is the way back. By then the name servers will have versions that it lacks.
    Ok(source.transact(|tx| Box::pin(identity::mark_as_backup(tx))).await?)
}
