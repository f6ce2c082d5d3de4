//! Brings the new server's copies of the zones up to date, once it is in the pool.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, bail};
use ordain::deployment::Dependencies;
use ordain::internal::actors::central::pools::recheck;
use ordain::internal::deployment::verify::Verifier;
use ordain::internal::dns::client::{PollAnswer, SocketExchange, poll_serial};
use ordain_config::Settings;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::pool::Pool;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::status::Status;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_runtime::clock::Clock;
use ordain_store::repo::{pool_work, pools, zones};
use ordain_store::{Store, StoreError, Tx};
use tokio::time::{Instant, sleep};

use super::{POLL_INTERVAL, PROBE_TIMEOUT};
use crate::cli::init::edit::NS_JOINING;
use crate::cli::init::name_server::NameServer;
use crate::cli::init::remove::is_about;
use crate::cli::print_stdout;

const PAGE_SIZE: u32 = 500;
const NOT_APPLIED: &str = "the service has not applied the pool file";

/// Has every zone transferred whole, because an old copy may have other records under the same serial. Returns false,
/// and does nothing, until the pool has the server: only then do the new serials pass those of its copies.
pub(super) async fn renew_copies(
    store: &Store,
    config: &Settings,
    server: &NameServer,
    dns: &HostPort,
) -> anyhow::Result<bool> {
    let Some(pool) = store.read(|tx| Box::pin(pool_with(tx, config, dns))).await? else { return Ok(false) };
    recheck::retransfer(store, pool.id, Clock::system().now()).await?;
    print_stdout(format_args!("{} already has zones, so every zone is transferred again.\n", server.host()))?;
    Ok(true)
}

/// Prints the zones that the pool's servers have and the database lacks. Such a zone hides names of its parent. Returns
/// the number of problems.
pub(super) async fn report_unknown_zones(store: Store, config: &Settings) -> anyhow::Result<u64> {
    let pool = config.central.default_pool_id;
    let verifier = Verifier::new(store, config, Dependencies::real(), pool).await?;
    let verifier = verifier.with_context(|| format!("there is no pool {pool}"))?;
    let print = |line: &str| drop(print_stdout(format_args!("{line}\n")));
    let problems = verifier.find_unknown_zones(false, &print).await?;
    if problems > 0 {
        print(
            "Import the zones that you still need. `ordain pool verify --remove-unknown` removes the others.",
        );
    }
    Ok(problems)
}

/// Waits until the server has every zone, with its NS record. `old_token` is that of the server which it replaces: at the same address,
/// only the token shows whether the service has applied the new pool file.
pub(super) async fn await_zones(
    store: &Store,
    config: &Settings,
    server: &NameServer,
    dns: &HostPort,
    old_token: Option<&str>,
    mut has_old_copies: bool,
    limit: Duration,
) -> anyhow::Result<()> {
    let (deadline, host) = (Instant::now() + limit, server.host());
    let mut awaited = BTreeMap::new();
    loop {
        let pool = store.read(|tx| Box::pin(pool_with(tx, config, dns))).await?;
        let targets = pool.iter().flat_map(|pool| &pool.targets);
        let mut tokens = targets.filter_map(|target| target.options.get("auth_token"));
        let is_old_pool = tokens.any(|token| Some(token.as_str()) == old_token);
        if has_old_copies && !is_old_pool {
            has_old_copies = !renew_copies(store, config, server, dns).await?;
        }
        let served = if is_old_pool || has_old_copies {
            Err(String::from(NOT_APPLIED))
        } else if pool.as_ref().is_some_and(|pool| is_joining(pool, server)) {
            // Only the error needs the reason, whose search takes a query for each zone.
            let is_last = Instant::now() >= deadline;
            let lacking = if is_last {
                served_zones(store, config, dns, &mut BTreeMap::new()).await?.err()
            } else {
                None
            };
            Err(format!("not in the NS records yet: {}", lacking.as_deref().unwrap_or("a producer must run")))
        } else {
            served_zones(store, config, dns, &mut awaited).await?
        };
        match served {
            Ok(1) => return print_stdout(format_args!("{host} serves the zone.\n")),
            Ok(count) => return print_stdout(format_args!("{host} serves all {count} zones.\n")),
            Err(reason) if Instant::now() >= deadline => bail!(
                "{host} is in the pool, but {reason}. Ordain keeps trying; see `ordain zone show` and the logs of both \
                 servers, and check that {host} can reach its masters' DNS port over TCP"
            ),
            Err(_) => sleep(POLL_INTERVAL).await,
        }
    }
}

fn is_joining(pool: &Pool, server: &NameServer) -> bool {
    pool.attributes.iter().any(|(key, value)| key.starts_with(NS_JOINING) && is_about(value, &server.name))
}

/// What the server must have of one zone. The goal does not move, because a busy zone may never be ACTIVE.
#[derive(Clone, Copy)]
enum Awaited {
    Propagation(Generation),
    Serial(Serial),
    Nothing,
}

/// The number of the default pool's zones if the server has each as of the first call, or else what is missing.
async fn served_zones(
    store: &Store,
    config: &Settings,
    server: &HostPort,
    awaited: &mut BTreeMap<ZoneId, Awaited>,
) -> anyhow::Result<Result<usize, String>> {
    let Some(mut zones) = store.read(|tx| Box::pin(zones_of_pool(tx, config, server))).await? else {
        return Ok(Err(String::from(NOT_APPLIED)));
    };
    let exchange = SocketExchange::default();
    // A secondary zone whose master fails has nothing for any server.
    zones.retain(|zone| zone.kind != ZoneKind::Secondary || zone.progress.status != Status::Error);
    let mut inactive = None;
    for zone in &zones {
        let goal = awaited.entry(zone.id).or_insert(Awaited::Propagation(zone.progress.generation));
        if let Awaited::Propagation(generation) = *goal {
            if zone.progress.status != Status::Active && zone.progress.propagated < generation {
                inactive.get_or_insert(zone);
                continue;
            }
            *goal = Awaited::Serial(zone.serial);
        }
        let Awaited::Serial(wanted) = *goal else { continue };
        match poll_serial(&exchange, server, &zone.name, false, PROBE_TIMEOUT).await {
            PollAnswer::Serial(serial) if !wanted.is_newer_than(serial) => *goal = Awaited::Nothing,
            _ => return Ok(Err(format!("it does not serve the current version of {}", zone.name))),
        }
    }
    if let Some(zone) = inactive {
        return Ok(Err(format!("the zone {} is {}", zone.name, zone.progress.status.as_str())));
    }
    Ok(Ok(zones.len()))
}

/// Returns the default pool if it has the server.
async fn pool_with(
    tx: &mut dyn Tx,
    config: &Settings,
    server: &HostPort,
) -> Result<Option<Pool>, StoreError> {
    let pool = pools::get(tx, config.central.default_pool_id).await?;
    Ok(pool.filter(|pool| pool.targets.iter().any(|target| target.notify_at() == *server)))
}

/// Returns `None` until the pool has the server, and its zones have the pool's NS set.
async fn zones_of_pool(
    tx: &mut dyn Tx,
    config: &Settings,
    server: &HostPort,
) -> Result<Option<Vec<Zone>>, StoreError> {
    let Some(pool) = pool_with(tx, config, server).await? else { return Ok(None) };
    if pool_work::is_unfinished(tx, pool.id, pool.version).await? {
        return Ok(None);
    }
    live_zones(tx, pool.id).await.map(Some)
}

/// The zones that a pool's servers must serve.
pub(super) async fn live_zones(tx: &mut dyn Tx, pool: PoolId) -> Result<Vec<Zone>, StoreError> {
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let ids = zones::in_pool(tx, pool, after, PAGE_SIZE).await?;
        let Some(last) = ids.last() else { return Ok(found) };
        after = Some(*last);
        let page = zones::get_all(tx, &ids).await?.into_iter();
        found.extend(page.filter(|zone| zone.kind != ZoneKind::Catalog && !zone.progress.is_deleting()));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn pool_with_the_replaced_servers_token_is_not_applied_yet() {
        let store = Store::open("sqlite::memory:").await.unwrap();
        store.migrate().await.unwrap();
        let config = Settings::default();
        let id = config.central.default_pool_id;
        let now = Clock::system().now();
        let options = json!({"host": "127.0.0.1", "port": "53", "auth_token": "stored"});
        let pool = json!({
            "id": id, "name": "default", "version": 1, "created_at": now,
            "attributes": {}, "ns_records": [], "nameservers": [], "also_notifies": [],
            "targets": [{"id": id, "driver": "designate", "masters": [], "options": options}],
        });
        let pool = &serde_json::from_value::<Pool>(pool).unwrap();
        store.transact(|tx| Box::pin(pools::put(tx, pool, now))).await.unwrap();

        let server: NameServer = "ns2.example.org=127.0.0.1".parse().unwrap();
        let dns = HostPort::new("127.0.0.1", 53);
        let waited = await_zones(&store, &config, &server, &dns, Some("stored"), false, Duration::ZERO).await;
        assert!(waited.unwrap_err().to_string().contains(NOT_APPLIED));
        await_zones(&store, &config, &server, &dns, Some("earlier"), false, Duration::ZERO).await.unwrap();
    }
}
