//! Reconciles the pools in the database with the pool file or, without one, with the built-in name server.
//!
//! Invariants:
//! - Several processes may reconcile concurrently.
//! - A definition that a newer file has replaced is not applied again. No file is applied once the database alone keeps
//!   the pools.
//! - A process with neither a pool file nor a name server leaves the pools unchanged.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use ordain_config::files::pool_file::{self, PoolFileError, PoolSpec};
use ordain_config::{SchedulerFilter, Settings, ValidationError};
use ordain_domain::ids::PoolId;
use ordain_domain::pool;
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::service::problems::setup;
use ordain_runtime::clock::Clock;
use ordain_store::repo::pools;
use ordain_store::{Store, StoreError};

use super::{Dependencies, StartError, native_pool, pool_history, stored_pools};
use crate::actors::central::add_missing_delegations;
use crate::actors::central::pools::apply::{self, Change, Notices, Options, PoolUpdateError};
use crate::actors::worker::backends::Backends;

/// Bounds the retries when another process creates the same pool concurrently.
const MAX_ATTEMPTS: usize = 5;

/// Reads the pool file, if one is configured.
pub(super) fn specs(config: &Settings, backends: &Backends) -> Result<Option<Vec<PoolSpec>>, StartError> {
    let Some(path) = &config.pools_file else { return Ok(None) };
    let text = std::fs::read_to_string(path)
        .map_err(|source| StartError::PoolFile { path: path.display().to_string(), source })?;
    Ok(Some(read_with(&text, backends)?))
}

/// Parses a pool file with [`pool_file::parse`] and validates its targets against the built-in drivers.
///
/// # Errors
/// All format errors or, if there are none, all settings that the drivers do not support.
pub fn read(text: &str) -> Result<Vec<PoolSpec>, PoolFileError> {
    read_with(text, &Backends::standard(Clock::system()))
}

/// Like [`read`], with the given drivers.
///
/// # Errors
/// See [`read`].
pub fn read_with(text: &str, backends: &Backends) -> Result<Vec<PoolSpec>, PoolFileError> {
    let (specs, mut errors) = (pool_file::parse_with(text, &backends.names())?, Vec::new());
    for (at, spec) in specs.iter().enumerate() {
        for (number, target) in spec.targets.iter().flatten().enumerate() {
            if let Err(error) = backends.build_guarded(&target.to_target(), spec.catalog_zone.is_some()) {
                let path = format!("[{at}].targets[{number}].options");
                errors.push(ValidationError { path, problem: error.to_string() });
            }
        }
    }
    if errors.is_empty() { Ok(specs) } else { Err(PoolFileError::Mistakes { mistakes: errors }) }
}

/// Applies the pool file or, without one, ensures that the default pool exists. Returns the digest of each pool in
/// the file.
pub(super) async fn reconcile(
    store: &Store,
    dependencies: &Dependencies,
    config: &Settings,
    listening: &[SocketAddr],
    token: Option<u64>,
) -> Result<BTreeMap<String, String>, StartError> {
    add_missing_delegations(store, dependencies.clock).await?;
    if stored_pools::ignores_files(store).await? {
        return ignore_file(store, dependencies, config).await;
    }
    let (mut digests, mut specs) = (BTreeMap::new(), Vec::new());
    let Some((file, listed)) = config.pools_file.as_deref().zip(self::specs(config, &dependencies.backends)?)
    else {
        let specs = native_pool::desired_specs(store, config, listening).await?;
        return apply_specs(store, dependencies, config, &specs, token).await.map(|_| digests);
    };
    for spec in listed {
        if pool_history::is_outdated(store, config, file, &spec).await? {
            let finding = setup::pool_finding(&config.node.host, &spec.name);
            tracing::warn!(problem = finding.problem, fix = finding.fix, "pool left unchanged");
            digests.insert(spec.name, setup::OUTDATED.to_owned());
        } else {
            digests.insert(spec.name.clone(), pool_history::digest(&spec));
            specs.push(spec);
        }
    }
    if apply_specs(store, dependencies, config, &specs, token).await? {
        pool_history::record_pool_file(store, config, file, &specs, &[]).await?;
    }
    Ok(digests)
}

/// Returns [`setup::IGNORED`] for each pool that was edited in a file which is no longer applied.
async fn ignore_file(
    store: &Store,
    dependencies: &Dependencies,
    config: &Settings,
) -> Result<BTreeMap<String, String>, StartError> {
    let mut digests = BTreeMap::new();
    for spec in specs(config, &dependencies.backends)?.unwrap_or_default() {
        if !pool_history::was_applied(store, &spec).await? {
            let finding = setup::ignored_file_finding(&config.node.host, &spec.name);
            tracing::warn!(problem = finding.problem, fix = finding.fix, "pool left unchanged");
            digests.insert(spec.name, setup::IGNORED.to_owned());
        }
    }
    Ok(digests)
}

/// Returns false if the update of another process has overtaken this one.
async fn apply_specs(
    store: &Store,
    dependencies: &Dependencies,
    config: &Settings,
    specs: &[PoolSpec],
    token: Option<u64>,
) -> Result<bool, StartError> {
    let options = Options {
        default_pool: config.central.default_pool_id,
        token,
        notices: Notices::new(&config.notifications, &config.node.host),
        ..Options::default()
    };
    let mut attempts = 1..=MAX_ATTEMPTS;
    let changes = loop {
        attempts.next();
        match apply::apply_visiting(
            store,
            dependencies.clock,
            specs,
            options.clone(),
            apply::Visit::AfterChange,
        )
        .await
        {
            Err(PoolUpdateError::Store(StoreError::Unique { .. })) if !attempts.is_empty() => {}
            Err(PoolUpdateError::Overtaken { name }) => {
                tracing::info!(
                    pool = name,
                    "pool update skipped: another process updated the pool in the meantime"
                );
                return Ok(false);
            }
            // A server that refused to start would answer nothing.
            Err(error @ PoolUpdateError::NoAddress { .. }) => {
                tracing::error!(%error, "the pool file is not applied");
                return Ok(false);
            }
            result => break result?,
        }
    };
    for change in changes {
        match change {
            Change::Created(pool) => tracing::info!(pool = pool.name, "pool created"),
            Change::Updated { pool, zones } => {
                tracing::info!(pool = pool.name, zones = zones.len(), "pool updated");
            }
            Change::Deleted(pool) => tracing::info!(pool = pool.name, "pool deleted"),
        }
    }
    let known = store.read(|tx| Box::pin(pools::list(tx))).await?;
    for warning in known.iter().flat_map(|pool| pool::options::warnings(&pool.name, &pool.targets)) {
        tracing::warn!(warning, "doubtful pool option");
    }
    let ids: Vec<PoolId> = known.iter().map(|pool| pool.id).collect();
    if let Some(problem) = missing_default(config, &ids, "in the database") {
        tracing::warn!(%problem, "default pool is missing");
    }
    Ok(true)
}

/// The warning if the scheduler needs the default pool, and there are only other pools.
pub(super) fn missing_default(config: &Settings, ids: &[PoolId], place: &str) -> Option<Finding> {
    let (default, first) = (config.central.default_pool_id, ids.first()?);
    let needs_it = |filter| matches!(filter, &SchedulerFilter::DefaultPool | &SchedulerFilter::Fallback);
    (config.central.scheduler_filters.iter().any(needs_it) && !ids.contains(&default)).then(|| {
        Finding::new(
            Check::Pools,
            format!(
                "no pool {place} has the default_pool_id {default}, so new zones get no_valid_pool_found"
            ),
            format!("set [central] default_pool_id to the id of a pool, such as {first}"),
        )
    })
}
