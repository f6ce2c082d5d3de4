//! Opens the database for a command that only inspects it.
//!
//! Invariant: neither a file nor a schema is created. A database that does not exist yet reads as an empty one.

use ordain::internal::deployment::open_store;
use ordain_config::{DatabaseUrl, Settings};
use ordain_store::Store;

use super::default_files::may_exist;

/// Opens the database, whatever its schema.
pub(super) async fn open_unchecked(config: &Settings) -> anyhow::Result<Store> {
    match &config.database.url {
        DatabaseUrl::SqliteFile(path) if !may_exist(path) => Ok(open_store(&in_memory()).await?),
        _ => Ok(open_store(config).await?),
    }
}

/// Opens the database, and checks its schema's version.
pub(super) async fn open(config: &Settings) -> anyhow::Result<Store> {
    let store = open_unchecked(config).await?;
    if store.schema_version().await?.is_some() || !config.database.migrate {
        store.expect_schema().await?;
        return Ok(store);
    }
    super::warn("no server has used this database yet; if one runs, name its configuration with --config");
    let config = in_memory();
    let empty = open_store(&config).await?;
    super::migrate(&config, &empty).await?;
    Ok(empty)
}

fn in_memory() -> Settings {
    let mut config = Settings::default();
    config.database.url = DatabaseUrl::SqliteMemory;
    config
}
