//! `ordain status`: reads the state of a deployment from its database.
//!
//! Invariants:
//! - Nothing is changed or created, so root can run it on the files of the service's user.
//! - It needs neither a token nor a running service, and ends within a time limit.

mod report;

use std::io::ErrorKind;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use anyhow::Context as _;
use futures::future::LocalBoxFuture;
use tokio::net::TcpStream;
use tokio::time::timeout;

use self::report::Facts;
pub use self::report::Status;
use super::connect::open_database;
use crate::actors::central::{MAX_MISSED_HEARTBEATS, ns_addresses, read_findings, read_overview};
use crate::clock::Clock;
use crate::config::files::pool_file::PoolSpec;
use crate::config::{DatabaseUrl, Settings, TransportKind};
use crate::domain::pool::Pool;
use crate::domain::service::status::Health;
use crate::domain::service::verdict;
use crate::store::driver::SqliteDriver;
use crate::store::repo::admin::{backups, statuses};
use crate::store::repo::pools;
use crate::store::{Store, StoreError, Tx, Vault};

const TIME_LIMIT: Duration = Duration::from_secs(20);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Reads the status. Boxed, so that a calling crate does not compile it again.
#[inline(never)]
pub fn read(settings: &Settings) -> LocalBoxFuture<'_, Status> {
    Box::pin(async move {
        match timeout(TIME_LIMIT, gather(settings)).await {
            Ok(Ok(facts)) => Status::of(facts),
            Ok(Err(error)) => Status::unknown(format!("{error:#}")),
            Err(_elapsed) => {
                Status::unknown(format!("the database gave no answer within {} s", TIME_LIMIT.as_secs()))
            }
        }
    })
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

async fn gather(settings: &Settings) -> anyhow::Result<Facts> {
    let (store, interval) = (open(settings).await?, settings.heartbeat_interval);
    store.expect_schema().await.context("cannot read the database")?;
    let facts = store.read(|tx| Box::pin(read_facts(tx, interval))).await;
    let mut facts = facts.context("cannot read the database")?;
    if is_gone(settings).await {
        for one in facts.services.iter_mut().filter(|one| !one.is(Health::Stopped)) {
            one.status = Health::Down.as_str();
        }
    }
    Ok(facts)
}

async fn open(settings: &Settings) -> anyhow::Result<Store> {
    match &settings.database.url {
        DatabaseUrl::SqliteMemory => anyhow::bail!("the database is in the memory of its process"),
        DatabaseUrl::Postgres(_) => Ok(open_database(settings, false).await?),
        DatabaseUrl::SqliteFile(path) => {
            let advice = "run this as root or as the service's user, with the server's configuration";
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

async fn read_facts(tx: &mut dyn Tx, heartbeat_interval: Duration) -> Result<Facts, StoreError> {
    let now = statuses::now(tx, Clock::system().now()).await?;
    let since = now.minus(heartbeat_interval.saturating_mul(MAX_MISSED_HEARTBEATS));
    let instances = statuses::all(tx).await?;
    let mut findings = read_findings(tx, now, heartbeat_interval).await?;
    for pool in pools::list(tx).await? {
        findings.extend(
            ns_addresses::outdated(tx, pool.id, &pool.attributes, &ns_addresses::ns_names(&pool)).await?,
        );
    }
    Ok(Facts {
        services: verdict::services(&instances, since),
        overview: read_overview(tx, now).await?,
        findings,
        last_backup: backups::last(tx).await?,
    })
}

/// True if the deployment is one process on this host, and that refuses connections. Its heartbeats would show a crash
/// only later.
async fn is_gone(settings: &Settings) -> bool {
    let is_here = matches!(settings.database.url, DatabaseUrl::SqliteFile(_))
        && settings.transport.kind != TransportKind::Amqp;
    let Some(mut at) = settings.health.listen.first().copied().filter(|at| is_here && at.port() != 0) else {
        return false;
    };
    if at.ip().is_unspecified() {
        at.set_ip(if at.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
    }
    let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect(at)).await;
    matches!(connected, Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused)
}
