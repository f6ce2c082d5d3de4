//! The default pool of a deployment without a pool file, served by the built-in name server.
//!
//! Invariants:
//! - A pool defined by an operator is never modified.
//! - The default pool tracks the DNS listen addresses, unless other processes may run name servers too.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use ordain_config::Settings;
use ordain_config::files::pool_file::{NameserverSpec, NsRecordSpec, PoolSpec, TargetSpec};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::pool::Pool;
use ordain_runtime::sync::listen::is_missing;
use ordain_store::repo::pools;
use ordain_store::{Store, StoreError};

const POOL_NAME: &str = "default";
/// NS record of the pool's zones, under a reserved TLD (RFC 6761).
pub(super) const NAMESERVER: &str = "ns1.ordain.test.";

/// Returns the spec of the default pool, or nothing if other pools exist or this process has no DNS listener.
pub(super) async fn desired_specs(
    store: &Store,
    config: &Settings,
    listening: &[SocketAddr],
) -> Result<Vec<PoolSpec>, StoreError> {
    let known = store.read(|tx| Box::pin(pools::list(tx))).await?;
    let is_default_pool = |pool: &Pool| {
        config.is_single_process()
            && pool.name == POOL_NAME
            && pool.targets.iter().all(|target| target.driver == "native")
    };
    if listening.is_empty() || !known.iter().all(is_default_pool) {
        return Ok(Vec::new());
    }
    // No change would become ACTIVE while it waits for an address that the host lacks.
    let present = listening.iter().filter(|at| !is_missing(**at));
    let nameservers = present.map(|at| NameserverSpec { at: reachable(*at), tsigkey_id: None }).collect();
    let ns_records = match known.first() {
        // Keep the existing NS records: the operator may have changed them.
        Some(_) => None,
        None => Name::parse(NAMESERVER).ok().map(|hostname| vec![NsRecordSpec { hostname, priority: 1 }]),
    };
    let target = TargetSpec {
        driver: "native".to_owned(),
        description: None,
        masters: Vec::new(),
        options: std::collections::BTreeMap::default(),
        tsigkey_id: None,
    };
    Ok(vec![PoolSpec {
        id: Some(config.central.default_pool_id),
        name: POOL_NAME.to_owned(),
        description: None,
        attributes: None,
        ns_records,
        nameservers: Some(nameservers),
        targets: Some(vec![target]),
        also_notifies: None,
        catalog_zone: None,
    }])
}

/// Replaces a wildcard listen address with loopback.
pub(super) fn reachable(at: SocketAddr) -> HostPort {
    let ip = match at.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        IpAddr::V6(ip) if ip.is_unspecified() => IpAddr::V6(Ipv6Addr::LOCALHOST),
        ip => ip,
    };
    HostPort::new(ip.to_string(), at.port())
}
