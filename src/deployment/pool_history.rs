//! Records which pool files have been applied, so that a restart with an outdated file does not undo a newer one.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use ordain_config::Settings;
use ordain_config::files::pool_file::PoolSpec;
use ordain_config::files::pool_text::is_secret_option;
use ordain_domain::pool::Pool;
use ordain_domain::pool::definition::Definition;
use ordain_domain::service::problems::setup;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use ordain_store::repo::admin::deployment;
use ordain_store::repo::pools;
use ordain_store::{Store, StoreError};

use crate::actors::central::pools::apply::{self, Change, Options, PoolUpdateError};

/// The digest that stands for a deleted pool.
const DELETED: &str = "deleted";
/// 2000-01-01. Reproducible images give every file a time before it.
const EARLIEST_REAL_TIME: i64 = 946_684_800;

/// The digest of a pool's definition. It leaves out secrets, which could otherwise be guessed from it.
pub(super) fn digest(spec: &PoolSpec) -> String {
    let mut spec = spec.clone();
    for target in spec.targets.iter_mut().flatten() {
        target.options.retain(|option, _| !is_secret_option(option));
    }
    if let Some(catalog) = &mut spec.catalog_zone {
        catalog.tsig_key = None;
    }
    setup::digest(&serde_json::to_string(&spec).unwrap_or_default())
}

fn definition(config: &Settings, file: &Path, digest: String) -> Definition {
    let real = |path: &Path| std::fs::canonicalize(path).ok();
    let configured = config.pools_file.as_deref().filter(|configured| real(configured) == real(file));
    let modified = std::fs::metadata(file).ok().filter(|metadata| metadata.mtime() > EARLIEST_REAL_TIME);
    Definition {
        host: configured.map(|path| format!("{}:{}", config.node.host, path.display())).unwrap_or_default(),
        digest,
        modified_at: modified.map(|metadata| {
            Timestamp::from_micros(metadata.mtime().saturating_mul(1_000_000) + metadata.mtime_nsec() / 1000)
        }),
    }
}

/// True if this definition has ever been in force.
pub(super) async fn was_applied(store: &Store, spec: &PoolSpec) -> Result<bool, StoreError> {
    let applied = store.read(|tx| Box::pin(deployment::definitions(tx, &spec.name))).await?;
    let digest = digest(spec);
    Ok(applied.iter().any(|one| one.digest == digest))
}

/// Whether `spec`, from the configured `file`, must be skipped because its pool has a newer definition.
pub(super) async fn is_outdated(
    store: &Store,
    config: &Settings,
    file: &Path,
    spec: &PoolSpec,
) -> Result<bool, PoolUpdateError> {
    let read = store.read(|tx| {
        Box::pin(async move {
            let applied = deployment::definitions(tx, &spec.name).await?;
            Ok::<_, StoreError>((applied, pools::get_by_name(tx, &spec.name).await?))
        })
    });
    let (applied, pool) = read.await?;
    // Without a pool file, Ordain itself updates a pool of native targets.
    let by_operator = pool.filter(Pool::has_secondaries);
    let own = definition(config, file, digest(spec));
    if !own.is_outdated(&applied, by_operator.and_then(|pool| pool.updated_at)) {
        return Ok(false);
    }
    // A file that only lacks a newer key changes nothing, but applying it would record it as the definition in force.
    if own.was_replaced_by_a_host(&applied) {
        return Ok(true);
    }
    let options =
        Options { dry_run: true, default_pool: config.central.default_pool_id, ..Options::default() };
    match apply::apply(store, Clock::system(), std::slice::from_ref(spec), options).await {
        Ok(changes) => Ok(!changes.is_empty()),
        Err(PoolUpdateError::Store(error)) => Err(error.into()),
        // It does not even fit the pool any more.
        Err(_) => Ok(true),
    }
}

/// Records that `specs` from `file` have been applied, with `changes` as the result.
///
/// # Errors
/// If the database is unavailable.
pub async fn record_pool_file(
    store: &Store,
    config: &Settings,
    file: &Path,
    specs: &[PoolSpec],
    changes: &[Change],
) -> Result<(), StoreError> {
    let mut digests: BTreeMap<&str, String> =
        specs.iter().map(|spec| (spec.name.as_str(), digest(spec))).collect();
    for change in changes {
        if let Change::Deleted(pool) = change {
            digests.insert(&pool.name, DELETED.to_owned());
        }
    }
    for (pool, digest) in digests {
        let applied = definition(config, file, digest);
        store.transact(|tx| Box::pin(deployment::put_definition(tx, pool, &applied))).await?;
    }
    Ok(())
}
