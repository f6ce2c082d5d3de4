//! Follows the pools, whose names and servers decide what unsigned requests see, and who may transfer.
//!
//! Invariants: reads are serialized, so an older one never replaces a newer one. A pool is logged once each time it
//! becomes hidden.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

use ordain_config::Settings;
use ordain_domain::ids::PoolId;
use ordain_domain::pool::Pool;
use ordain_domain::pool::visibility::{self, PoolSummary, Visibility};
use ordain_store::repo::admin::tsig_keys;
use ordain_store::repo::pools::{self, Stamp};
use ordain_store::{Store, StoreError};
use tokio::sync::Mutex;

use crate::dns::authority::zone_table::ZoneTable;
use crate::dns::client::server_addresses::{self, Addresses, ServerAddresses};

/// What the pools' servers mean to one mdns.
#[derive(Debug)]
pub(crate) struct PoolRule {
    listen: Vec<SocketAddr>,
    default: PoolId,
    /// `[mdns] pools` decides which pools are visible.
    has_list: bool,
    shows_every_native_pool: bool,
    allows_pool_servers: bool,
    addresses: ServerAddresses,
}

impl PoolRule {
    pub(crate) fn new(settings: &Settings) -> Self {
        Self {
            listen: settings.mdns.listen.clone(),
            default: settings.central.default_pool_id,
            has_list: settings.mdns.pools.is_some(),
            shows_every_native_pool: settings.has_open_defaults(),
            allows_pool_servers: settings.mdns.allow_pool_servers,
            addresses: ServerAddresses::default(),
        }
    }

    /// Returns one summary for each pool, in their order. It resolves only the names that a decision depends on.
    pub(crate) async fn summaries(&self, pools: &[Pool]) -> Vec<PoolSummary> {
        let default = pools.iter().find(|pool| pool.id == self.default);
        let mut hosts = BTreeSet::new();
        for pool in pools {
            hosts.extend(self.transferring_hosts(pool));
            if self.depends_on_nameservers(pool) {
                let servers = [pool].into_iter().chain(default).flat_map(|pool| &pool.nameservers);
                hosts.extend(servers.map(|server| server.at.host.clone()));
            }
        }
        let addresses = self.addresses.of(hosts).await;
        pools.iter().map(|pool| self.summary(pool, default, &addresses)).collect()
    }

    fn summary(&self, pool: &Pool, default: Option<&Pool>, addresses: &Addresses) -> PoolSummary {
        let mut secondaries = visibility::secondaries(&pool.attributes);
        secondaries
            .extend(self.transferring_hosts(pool).iter().filter_map(|host| addresses.get(host)).flatten());
        let names_this_mdns = match self.depends_on_nameservers(pool) {
            true => {
                let servers = |pool| servers_of(pool, addresses);
                let own = server_addresses::of_interfaces();
                visibility::names_mdns(
                    &servers(pool),
                    &default.map(servers).unwrap_or_default(),
                    &self.listen,
                    &own,
                )
            }
            false => pool.has_native_target(),
        };
        PoolSummary { id: pool.id, name: pool.name.clone(), names_this_mdns, secondaries }
    }

    fn transferring_hosts(&self, pool: &Pool) -> Vec<String> {
        if self.allows_pool_servers { pool.transferring_hosts() } else { Vec::new() }
    }

    fn depends_on_nameservers(&self, pool: &Pool) -> bool {
        !self.has_list && !self.shows_every_native_pool && pool.id != self.default && pool.has_native_target()
    }
}

fn servers_of(pool: &Pool, addresses: &Addresses) -> Vec<SocketAddr> {
    let mut servers = Vec::new();
    for at in pool.nameservers.iter().map(|server| &server.at) {
        servers.extend(addresses.get(&at.host).into_iter().flatten().map(|ip| SocketAddr::new(*ip, at.port)));
    }
    servers
}

#[derive(Debug)]
pub(super) struct PoolWatcher {
    rule: PoolRule,
    /// The pools as they were last read.
    last: Mutex<(Vec<Stamp>, Vec<Pool>)>,
}

impl PoolWatcher {
    pub(super) fn new(rule: PoolRule) -> Self {
        Self { rule, last: Mutex::default() }
    }

    /// Reads the pools, and updates the table's filter if they or their servers' addresses changed.
    pub(super) async fn refresh(&self, store: &Store, zone_table: &ZoneTable) -> Result<(), StoreError> {
        let mut last = self.last.lock().await;
        let stamps = store.read(|tx| Box::pin(pools::stamps(tx))).await?;
        if stamps != last.0 {
            let mut pools = store.read(|tx| Box::pin(pools::list(tx))).await?;
            pools.sort_by(|one, other| one.name.cmp(&other.name));
            *last = (stamps, pools);
        }
        let found = self.rule.summaries(&last.1).await;
        let old = zone_table.filter().visibility();
        if old.pools() == found.as_slice() {
            return Ok(());
        }
        let new = Arc::new(old.with_pools(found));
        zone_table.filter().set_visibility(Arc::clone(&new));
        log_changes(store, &old, &new).await
    }
}

async fn log_changes(store: &Store, old: &Visibility, new: &Visibility) -> Result<(), StoreError> {
    let is_visible = |pool: &&PoolSummary| new.rank(pool.id).is_some();
    let (visible, hidden): (Vec<_>, Vec<_>) = new.pools().iter().partition(is_visible);
    let names: Vec<&str> = visible.iter().map(|pool| pool.name.as_str()).collect();
    tracing::info!(pools = ?names, "pools served to unsigned requests");
    for entry in new.unmatched() {
        tracing::warn!(entry, "[mdns] pools names a pool that does not exist");
    }
    for pool in hidden {
        let (id, name) = (pool.id, pool.name.as_str());
        if old.rank(id).is_none() && !old.is_undecided(id) {
            continue;
        }
        if store.read(|tx| Box::pin(tsig_keys::pool_has_one(tx, id))).await? {
            tracing::info!(
                pool = name,
                "pool is hidden from unsigned requests; its name servers must sign with its TSIG key, unless \
                 you add it to [mdns] pools"
            );
        } else {
            tracing::warn!(
                pool = name,
                "pool is hidden from unsigned requests and has no TSIG key, so its name servers cannot \
                 transfer its zones from this mdns; give them a key of scope POOL, or add the pool to \
                 [mdns] pools"
            );
        }
    }
    Ok(())
}
