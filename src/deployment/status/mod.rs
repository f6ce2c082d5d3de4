//! `ordain status`: reads the state of a deployment from its database, and from the health port on this host.
//! Without that port, it tries the broker itself.
//!
//! Invariants:
//! - Nothing is changed or created, so root can run it on the files of the service's user.
//! - It needs neither a token nor a running service, and ends within a time limit.

mod health_port;
mod over_api;
mod report;

use std::time::Duration;

use anyhow::Context as _;
use futures::future::LocalBoxFuture;
use ordain_config::files::pool_file::PoolSpec;
use ordain_config::{DatabaseUrl, Settings, TransportKind};
use ordain_domain::pool::Pool;
use ordain_domain::service::guards::freshness;
use ordain_domain::service::instances::status::Health;
use ordain_domain::service::instances::verdict;
use ordain_domain::service::problems::causes;
use ordain_domain::service::problems::finding::Finding;
use ordain_runtime::clock::Clock;
use ordain_store::driver::SqliteDriver;
use ordain_store::repo::admin::{alarms, backups, statuses};
use ordain_store::repo::pools;
use ordain_store::{Store, StoreError, Tx, Vault};
use tokio::time::timeout;

pub(super) use self::health_port::{Listed, LocalHealth};
use self::report::Details;
pub use self::report::Status;
use super::connect::open_database;
use super::doctor::broker_outage;
use crate::actors::central::{FindingsReader, ns_addresses, read_overview};

const DNS_PORT: u16 = 53;
const TIME_LIMIT: Duration = Duration::from_secs(20);

/// Reads the status. Boxed, so that a calling crate does not compile it again.
#[inline(never)]
pub fn read(settings: &Settings) -> LocalBoxFuture<'_, Status> {
    Box::pin(async move {
        let (read, asked) = tokio::join!(within_time_limit(gather(settings)), LocalHealth::ask(settings));
        let (mut stored, mut details) = match read {
            Ok((stored, details)) => (stored, Some(details)),
            Err(unreadable) => (vec![unreadable], None),
        };
        let name_servers = details.as_ref().map(|details| details.built_in.clone()).unwrap_or_default();
        let services =
            details.as_mut().and_then(|details| details.services.as_deref_mut()).unwrap_or_default();
        let own = services.iter().filter(|one| one.host == settings.node.host).cloned().collect();
        let has_broker = settings.transport.kind == TransportKind::Amqp;
        let lacks_central =
            has_broker && !services.iter().any(|one| one.service == "central" && one.is(Health::Up));
        // Without a health port, no process here can say that it has lost the broker.
        if has_broker && asked.is_none() {
            stored.extend(broker_outage(settings).await);
        }
        let listed = Listed { services: own, name_servers, lacks_central };
        let local = LocalHealth::conclude(asked, listed, settings).await;
        if local.is_deployment_stopped(settings) {
            for one in services.iter_mut().filter(|one| !one.is(Health::Stopped)) {
                one.status = Health::Down.as_str();
            }
        }
        Status::of(local.combine(stored, settings), details).with_dns(local.dns)
    })
}

/// Runs a read of the database. Its failure, or its taking too long, is a finding.
pub(super) async fn within_time_limit<T>(
    read: impl Future<Output = anyhow::Result<T>>,
) -> Result<T, Finding> {
    let problem = match timeout(TIME_LIMIT, read).await {
        Ok(Ok(found)) => return Ok(found),
        Ok(Err(error)) => match error.downcast_ref() {
            Some(&StoreError::Behind { found: 0, .. }) => return Err(causes::empty_database()),
            Some(&StoreError::Behind { found, wanted }) => {
                return Err(causes::old_schema(found, wanted));
            }
            Some(&StoreError::Ahead { found, wanted }) => return Err(causes::newer_schema(found, wanted)),
            _ => format!("{error:#}"),
        },
        Err(_elapsed) => format!("the database gave no answer within {} s", TIME_LIMIT.as_secs()),
    };
    Err(causes::unreadable_database(problem))
}

/// Describes each record in a hosted zone that gives a name server another address than the pool file does, with the
/// command that corrects it. The file need not be applied yet.
///
/// # Errors
/// If the database cannot be read.
#[inline(never)]
pub fn outdated_addresses<'a>(
    settings: &'a Settings,
    pool_file: &'a [PoolSpec],
) -> LocalBoxFuture<'a, anyhow::Result<Vec<String>>> {
    Box::pin(async move {
        let (store, mut found) = (open(settings).await?, Vec::new());
        let stored = store.read(|tx| Box::pin(pools::list(tx))).await?;
        for spec in pool_file {
            let is_same = |pool: &&Pool| spec.id.map_or(pool.name == spec.name, |id| id == pool.id);
            let (Some(pool), Some(attributes)) = (stored.iter().find(is_same), &spec.attributes) else {
                continue;
            };
            let names = &Vec::from_iter(spec.ns_records.iter().flatten().map(|ns| ns.hostname.clone()));
            found.extend(
                store.read(|tx| Box::pin(ns_addresses::outdated(tx, pool.id, attributes, names))).await?,
            );
        }
        Ok(found.iter().map(ToString::to_string).collect())
    })
}

async fn gather(settings: &Settings) -> anyhow::Result<(Vec<Finding>, Details)> {
    let (store, reader) = (open(settings).await?, FindingsReader::new(settings));
    store.expect_schema().await.context("cannot read the database")?;
    let details =
        store.read(|tx| Box::pin(read_details(tx, reader))).await.context("cannot read the database")?;
    let findings = reader.read(&store, Clock::system().now()).await.context("cannot read the database")?;
    Ok((findings, Details { backup_remark: backup_remark(settings), ..details }))
}

fn backup_remark(settings: &Settings) -> &'static str {
    match settings.max_backup_age().filter(|_| !settings.backups_await_a_zone()) {
        Some(_) => {
            "; `ordain db backup FOLDER` makes one, and ordain-db-backup.timer does so every night once it is enabled"
        }
        None if settings.backup.external => "; another program makes them",
        None => "",
    }
}

pub(super) async fn open(settings: &Settings) -> anyhow::Result<Store> {
    match &settings.database.url {
        DatabaseUrl::SqliteMemory => anyhow::bail!("the database is in the memory of its process"),
        DatabaseUrl::Postgres(_) => Ok(open_database(settings, false).await?),
        DatabaseUrl::SqliteFile(path) => {
            let advice = "run this as root or as the service's user, with the server's configuration; a new server \
                needs `ordain init` first";
            let failed = || format!("cannot read {} ({advice})", path.display());
            // The file is opened directly first, because SQLite's error would not name the cause, such as a missing
            // permission.
            drop(std::fs::File::open(path).with_context(failed)?);
            let driver = SqliteDriver::open_read_only(path).await.with_context(failed)?;
            let keys = settings.secrets.keys.iter().map(|key| (key.name.clone(), key.octets));
            Ok(Store::new(driver).with_vault(Vault::new(keys)))
        }
    }
}

async fn read_details(tx: &mut dyn Tx, reader: FindingsReader) -> Result<Details, StoreError> {
    let now = statuses::now(tx, Clock::system().now()).await?;
    let services = verdict::services(&statuses::all(tx).await?, now, reader.heartbeat_interval);
    let pools = pools::list(tx).await?;
    let not_watched = pools.iter().flat_map(Pool::not_watched).collect();
    let empty_pools = alarms::empty_pools(tx).await?;
    let details = Details::new(
        services,
        read_overview(tx, now).await?,
        not_watched,
        empty_pools,
        backups::last(tx).await?,
    );
    // On another port, a proxy may stand in front of the name server, with addresses of its own.
    let mut built_in = Vec::from_iter(freshness::servers(&pools).into_iter().flatten());
    built_in.retain(|at| at.port == DNS_PORT);
    // A target's server is another program, even on this host.
    for target in pools.iter().flat_map(|pool| &pool.targets).filter(|target| target.driver != "native") {
        built_in.retain(|at| *at != target.notify_at());
    }
    Ok(Details { built_in, ..details })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn fix_for_an_unreadable_database_fits_the_error() {
        let unavailable = |reason: &str| StoreError::Unavailable { reason: reason.into() };
        for (error, fix) in [
            (StoreError::Behind { found: 31, wanted: 32 }, "restart Ordain (central first)"),
            (StoreError::Ahead { found: 33, wanted: 32 }, "upgrade this host"),
            (StoreError::Behind { found: 0, wanted: 32 }, "[database] url"),
            (StoreError::Behind { found: 0, wanted: 32 }, "restore a backup"),
            (unavailable("connection refused"), "start or repair the database"),
            (unavailable("password authentication failed"), "correct the password"),
            (unavailable("password authentication failed"), "restart the process"),
            (unavailable("connection timed out"), "its name resolves"),
        ] {
            let found =
                within_time_limit::<()>(async { Err(error).context("cannot read") }).await.unwrap_err();
            assert!(found.fix.contains(fix), "{found:?}");
        }
    }
}
