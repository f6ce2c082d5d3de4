//! Makes a cluster's first pool. Adds a host to the pool and to the masters of its edges, or takes it out.
//!
//! Invariant: the result depends only on the pool and the host, so that all hosts arrive at the same pool file.

use std::net::{IpAddr, SocketAddr};

use ordain_config::files::pool_file::{PoolSpec, TargetSpec};
use ordain_domain::dns::host_port::HostPort;

use super::hosts::{Host, Hosts};
use crate::cli::init::add_server::host_port;
use crate::cli::init::pool_editor::PoolEditor;
use crate::cli::init::{edit, remove, templates};

/// A pool whose name servers are these hosts, on `port`.
pub(super) fn of_hosts(hosts: &Hosts, port: u16) -> anyhow::Result<PoolSpec> {
    let polled = hosts.all.iter().map(|host| SocketAddr::new(host.raft.ip(), port));
    edit::only_pool(&templates::pools(hosts.all.iter().map(|host| &host.server), polled))
}

/// Lists the host as a name server on `port`, and stops polling it at its `former` addresses. If the host has been a
/// secondary server, its target goes too.
pub(super) fn add_host(
    pool: &mut PoolEditor,
    host: &Host,
    port: u16,
    former: &[SocketAddr],
) -> anyhow::Result<()> {
    let polled = SocketAddr::new(host.raft.ip(), port);
    let before = pool.spec()?;
    let name = &host.server.name;
    let mut retired =
        Vec::from_iter(remove::target_of(&before, name).map(|target| target.to_target().notify_at()));
    retired.extend(former.iter().copied().map(host_port));
    retired.retain(|at| *at != host_port(polled));

    pool.add(&edit::server_entries(&before, &host.server, polled)?, host.name())?;
    pool.remove(host.name(), |spec: &mut PoolSpec| {
        spec.targets.iter_mut().for_each(|all| all.retain(|target| !remove::is_target_of(target, name)));
        spec.nameservers.iter_mut().for_each(|all| all.retain(|one| !retired.contains(&one.at)));
    })?;
    let public = remove::listed_addresses(&before, edit::NS_ADDRESSES);
    for edge in edges(pool) {
        let Some(example) = edge.masters.iter().find_map(|at| at.host.parse::<IpAddr>().ok()) else {
            continue;
        };
        let master = host
            .address_like(example, !public.contains(&example))
            .map(|ip| host_port(SocketAddr::new(ip, port)));
        if let Some(master) = master.filter(|master| !edge.masters.contains(master)) {
            edge.masters.push(master);
        }
    }
    Ok(())
}

pub(super) fn remove_host(pool: &mut PoolEditor, host: &Host, port: u16) -> anyhow::Result<()> {
    let polled = host_port(SocketAddr::new(host.raft.ip(), port));
    let name = &host.server.name;
    pool.remove(host.name(), |spec: &mut PoolSpec| {
        spec.ns_records.iter_mut().for_each(|all| all.retain(|ns| ns.hostname != *name));
        spec.attributes.iter_mut().for_each(|all| all.retain(|_, value| !remove::is_about(value, name)));
        spec.nameservers.iter_mut().for_each(|all| all.retain(|one| one.at != polled));
    })?;
    let is_the_host = |at: &HostPort| at.host.parse().is_ok_and(|ip| host.addresses().contains(&ip));
    for edge in edges(pool) {
        edge.masters.retain(|at| !is_the_host(at));
    }
    Ok(())
}

/// The targets that `ordain pool add-server` has added to the cluster. One from before a conversion accepts only its
/// first master, and has no attribute that allows its transfers.
fn edges(pool: &mut PoolEditor) -> Vec<&mut TargetSpec> {
    let Some(PoolSpec { attributes, targets, .. }) = pool.in_database() else { return Vec::new() };
    let allowed = attributes.iter().flatten().filter(|(key, _)| key.starts_with(edit::ALLOW_TRANSFER));
    let names = Vec::from_iter(allowed.filter_map(|(_, value)| value.split(' ').next()?.parse().ok()));
    targets
        .iter_mut()
        .flatten()
        .filter(|target| names.iter().any(|name| remove::is_target_of(target, name)))
        .collect()
}
