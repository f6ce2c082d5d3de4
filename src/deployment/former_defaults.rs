//! Finds what a site relies on that was open by default up to release 0.7.0, and names the line that keeps it working.
//!
//! Invariants:
//! - If a zone would go offline, the schema is not migrated, so the former release can still start.
//! - Only tables that every release has are read, because this runs before the migration.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use futures::future::BoxFuture;
use ipnet::IpNet;
use ordain_config::{AuthStrategy, DatabaseUrl, Network, Settings, TransportKind};
use ordain_domain::pool::Pool;
use ordain_store::Store;
use ordain_store::repo::admin::tsig_keys;
use ordain_store::repo::{pools, refreshes};

use super::{ServiceName, StartError, connect};
use crate::actors::master_guard::{ALLOW_MASTERS, MasterGuard, OUTSIDE_MASTERS};
use crate::actors::mdns::PoolRule;
use crate::dns::client::server_addresses::ServerAddresses;

/// The schemas of the releases with open defaults.
const OPEN_SCHEMAS: RangeInclusive<u32> = 11..=35;
/// How long `ordain config check` waits for the database.
const DATABASE_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_NAMED_ZONES: usize = 5;

/// One thing that a former default has allowed.
struct Reliance {
    /// What stops working, and the line to add.
    message: String,
    /// A zone would certainly go offline, and the configuration does not say that this is meant.
    stops_upgrade: bool,
}

/// The warnings that need no database. `services` is `None` if the file may be meant for any process.
pub(super) fn of_configuration(settings: &Settings, services: Option<&[ServiceName]>) -> Vec<String> {
    let may_run = |service| services.is_none_or(|services| services.contains(&service));
    let mut warnings = Vec::new();
    let has_own_tokens = match settings.auth.strategy {
        AuthStrategy::Token => true,
        AuthStrategy::Keystone => settings.auth.tokens.accept_with_keystone,
        AuthStrategy::None => false,
    };
    let trusts_no_proxy = settings.api.links_from_any_address && settings.api.trusted_proxies.is_empty();
    if may_run(ServiceName::Api) && has_own_tokens && trusts_no_proxy {
        warnings.push(format!(
            "no proxy is listed, so a token's networks are compared with the proxy's address; add {}",
            settings.line("api.trusted_proxies", &["ADDRESS"])
        ));
    }
    if may_run(ServiceName::Api)
        && settings.api.enable_proxy_headers_parsing
        && settings.serves_only_local_clients()
    {
        warnings.push(String::from(
            "the API refuses requests through a proxy, because it has no [auth] strategy; add [auth] strategy = \"token\", \
             or strategy = \"none\" if the proxy authenticates the clients",
        ));
    }
    let is_open_to_all = settings.mdns.allow_transfer.iter().any(Network::has_every_address);
    if may_run(ServiceName::Mdns) && is_open_to_all && !settings.mdns.query_enforce_tsig {
        warnings.push(String::from(
            "[mdns] allow_transfer lets every address transfer every zone; list your name servers instead, or empty \
             the list and set allow_pool_servers = true",
        ));
    }
    warnings
}

/// For `ordain config check`: like [`check_before_migration`], for the configured database if that exists and answers.
///
/// # Errors
/// If the start would stop.
#[inline(never)] // See `Deployment::launch_boxed`.
pub fn check_database<'a>(
    settings: &'a Settings,
    services: Option<&'a [ServiceName]>,
) -> BoxFuture<'a, Result<Checked, StartError>> {
    Box::pin(async move {
        let has_database = match &settings.database.url {
            DatabaseUrl::SqliteFile(path) => path.metadata().is_ok_and(|file| file.len() > 0),
            DatabaseUrl::SqliteMemory => false,
            DatabaseUrl::Postgres(_) => true,
        };
        if !has_database || services.is_some_and(|all| !all.iter().any(|one| one.needs_database())) {
            return Ok(Checked::Warnings(Vec::new()));
        }
        let open = async {
            let store = connect::open_database(settings, true).await?;
            store.schema_version().await?;
            Ok::<_, StartError>(store)
        };
        match tokio::time::timeout(DATABASE_TIMEOUT, open).await {
            Ok(Ok(store)) => check_before_migration(settings, services, &store).await.map(Checked::Warnings),
            Ok(Err(error)) => Ok(Checked::Unread(error.to_string())),
            Err(_) => Ok(Checked::Unread(String::from("it does not answer"))),
        }
    })
}

/// The result of [`check_database`].
#[derive(Debug)]
pub enum Checked {
    /// What the site may rely on.
    Warnings(Vec<String>),
    /// Why the database could not be read.
    Unread(String),
}

/// Returns warnings about a database that a release with open defaults has written. Any other database gets none.
///
/// # Errors
/// If a zone would go offline after the migration, or the database fails.
#[inline(never)] // See `Deployment::launch_boxed`.
pub fn check_before_migration<'a>(
    settings: &'a Settings,
    services: Option<&'a [ServiceName]>,
    store: &'a Store,
) -> BoxFuture<'a, Result<Vec<String>, StartError>> {
    Box::pin(async move {
        let is_former = store.schema_version().await?.is_some_and(|version| OPEN_SCHEMAS.contains(&version));
        if !is_former || settings.has_open_defaults() {
            return Ok(Vec::new());
        }
        let pools = match store.read(|tx| Box::pin(pools::list(tx))).await {
            // The migration refuses a damaged schema, and names the damage.
            Err(error) if !error.may_pass() => return Ok(Vec::new()),
            read => read?,
        };
        let mut found = transfers(settings, store, &pools).await?;
        // Without `services`, a file for AMQP may be central's alone, whose `[mdns]` means nothing.
        let is_whole = settings.transport.kind != TransportKind::Amqp;
        if services.map_or(is_whole, |services| services.contains(&ServiceName::Mdns)) {
            found.extend(hidden_pools(settings, store, &pools).await?);
        } else {
            found.extend(pools_of_other_processes(settings, store, &pools).await?);
        }
        if services.is_none_or(|services| services.contains(&ServiceName::Central)) {
            found.extend(masters(settings, store, &pools).await?);
        }
        let stops_upgrade = found.iter().any(|one| one.stops_upgrade);
        let messages = Vec::from_iter(found.into_iter().map(|one| one.message));
        if stops_upgrade { Err(StartError::FormerDefaults { messages }) } else { Ok(messages) }
    })
}

/// Under `designate.conf`, every address could transfer zones.
async fn transfers(settings: &Settings, store: &Store, pools: &[Pool]) -> Result<Vec<Reliance>, StartError> {
    let mdns = &settings.mdns;
    if !mdns.allow_pool_servers || !mdns.allow_transfer.is_empty() || mdns.query_enforce_tsig {
        return Ok(Vec::new());
    }
    let line = settings.line("mdns.allow_transfer", &["ADDRESS"]);
    let hosts = Vec::from_iter(BTreeSet::from_iter(pools.iter().flat_map(Pool::transferring_hosts)));
    let message = format!(
        "zone transfers without a TSIG key are now open only to the pools' servers ({}); if a name server transfers \
         from another address, add {line}",
        hosts.join(", ")
    );
    let mut found = vec![Reliance { message, stops_upgrade: false }];
    for pool in pools {
        let Some(target) = pool.targets.iter().find(|target| target.has_unknown_sources()) else { continue };
        let has_key = store.read(|tx| Box::pin(tsig_keys::pool_has_one(tx, pool.id))).await?;
        let message = format!(
            "the {} target of pool {} transfers from addresses that the pool does not name; unless it signs with \
             a TSIG key, add {line} to the file of every service",
            target.driver, pool.name
        );
        found.push(Reliance { message, stops_upgrade: !has_key });
    }
    Ok(found)
}

/// Every mdns showed every pool with a native target.
async fn hidden_pools(
    settings: &Settings,
    store: &Store,
    pools: &[Pool],
) -> Result<Option<Reliance>, StartError> {
    if settings.mdns.pools.is_some() {
        return Ok(None);
    }
    let with_zones = store.read(|tx| Box::pin(pools::with_zones(tx))).await?;
    let mut shown = Vec::new();
    let mut hidden = Vec::new();
    for (pool, summary) in pools.iter().zip(PoolRule::new(settings).summaries(pools).await) {
        if pool.id == settings.central.default_pool_id || summary.names_this_mdns {
            shown.push(pool.name.as_str());
        } else if pool.has_native_target() && with_zones.contains(&pool.id) {
            hidden.push(pool.name.as_str());
        }
    }
    if hidden.is_empty() {
        return Ok(None);
    }
    let message = format!(
        "this mdns has answered for the zones of pool {}, whose nameservers lack one of its addresses; to go on doing so, add \
         {}, and to stop, add {}",
        hidden.join(", "),
        settings.line("mdns.pools", &[shown.as_slice(), hidden.as_slice()].concat()),
        settings.line("mdns.pools", &shown)
    );
    Ok(Some(Reliance { message, stops_upgrade: true }))
}

/// Like [`hidden_pools`], for a process that does not know the addresses of mdns. An mdns that starts later finds the
/// schema migrated, and checks nothing.
async fn pools_of_other_processes(
    settings: &Settings,
    store: &Store,
    pools: &[Pool],
) -> Result<Option<Reliance>, StartError> {
    let with_zones = store.read(|tx| Box::pin(pools::with_zones(tx))).await?;
    let (mut shown, mut further) = (Vec::new(), Vec::new());
    for pool in pools {
        if pool.id == settings.central.default_pool_id {
            shown.push(pool.name.as_str());
        } else if pool.has_native_target() && with_zones.contains(&pool.id) {
            further.push(pool.name.as_str());
        }
    }
    if further.is_empty() || settings.mdns.pools.is_some() {
        return Ok(None);
    }
    shown.extend_from_slice(&further);
    let message = format!(
        "an upgraded mdns answers for pool {} only if the pool's nameservers name an address that it listens on; \
         for an mdns behind NAT or a balancer, first add {}",
        further.join(", "),
        settings.line("mdns.pools", &shown)
    );
    Ok(Some(Reliance { message, stops_upgrade: false }))
}

/// A master could have any address.
async fn masters(settings: &Settings, store: &Store, pools: &[Pool]) -> Result<Option<Reliance>, StartError> {
    let zones = store.read(|tx| Box::pin(refreshes::masters_of_transferred_zones(tx))).await?;
    if zones.is_empty() {
        return Ok(None);
    }
    let rule = MasterGuard::new(settings).rule(pools).await;
    let hosts = zones.iter().flat_map(|(_, masters)| masters).map(|master| master.host.clone());
    let addresses = ServerAddresses::default().of(hosts.collect()).await;
    let mut names = Vec::new();
    let mut needed = BTreeSet::new();
    for (name, masters) in &zones {
        let of_zone = masters.iter().filter_map(|master| addresses.get(&master.host)).flatten().copied();
        let formerly_allowed =
            Vec::from_iter(of_zone.filter(|address| settings.worker.xfr.lists_master(*address)));
        if rule.refuses_all(&formerly_allowed) {
            names.push(name.as_str());
            needed.extend(formerly_allowed);
        }
    }
    if names.is_empty() {
        return Ok(None);
    }
    let listed = settings.worker.xfr.allow_masters.as_ref();
    let mut blocks = match listed {
        Some(blocks) => blocks.iter().map(ToString::to_string).collect(),
        None => OUTSIDE_MASTERS.map(String::from).to_vec(),
    };
    blocks.extend(needed.into_iter().map(|address| IpNet::from(address).to_string()));
    let count = names.len();
    names.truncate(MAX_NAMED_ZONES);
    let mut message = format!(
        "{count} secondary zone(s), such as {}, would expire, because their masters are on loopback, link-local or \
         the deployment's own addresses; to keep them, give centrals and workers {}",
        names.join(", "),
        settings.line(ALLOW_MASTERS, &blocks)
    );
    if listed.is_none() {
        message +=
            &format!(", and to refuse those masters, {}", settings.line(ALLOW_MASTERS, &OUTSIDE_MASTERS));
    }
    Ok(Some(Reliance { message, stops_upgrade: listed.is_none() }))
}
