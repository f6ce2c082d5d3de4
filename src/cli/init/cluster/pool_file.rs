//! Adds a cluster's host to the text of the pool file, or takes it out.
//!
//! Invariant: the result depends only on the text and the host, so that all hosts arrive at the same pool.

use std::net::SocketAddr;

use ordain::config::files::pool_file::PoolSpec;

use super::hosts::Host;
use crate::cli::init::add_server::host_port;
use crate::cli::init::{edit, remove};

/// Lists the host as a name server on `port`, and stops polling it at its `former` addresses. If the host has been a
/// secondary server, its target goes too.
pub(super) fn with_host(text: &str, host: &Host, port: u16, former: &[SocketAddr]) -> anyhow::Result<String> {
    let polled = SocketAddr::new(host.raft.ip(), port);
    let pool = edit::only_pool(text)?;
    let is_its_target = |target: &_| remove::is_target_of(target, &host.server);
    let targets = pool.targets.iter().flatten().filter(|target| is_its_target(target));
    let mut retired = Vec::from_iter(targets.map(|target| target.to_target().notify_at()));
    retired.extend(former.iter().copied().map(host_port));
    retired.retain(|at| *at != host_port(polled));

    let additions = edit::server_entries(&pool, &host.server, polled)?;
    let text = edit::with_entries(text, &additions, host.name())?;
    remove::without_entries(&text, host.name(), |pool: &mut PoolSpec| {
        pool.targets.iter_mut().for_each(|all| all.retain(|target| !is_its_target(target)));
        pool.nameservers.iter_mut().for_each(|all| all.retain(|one| !retired.contains(&one.at)));
    })
}

pub(super) fn without_host(text: &str, host: &Host, port: u16) -> anyhow::Result<String> {
    let polled = host_port(SocketAddr::new(host.raft.ip(), port));
    let server = &host.server;
    remove::without_entries(text, host.name(), |pool: &mut PoolSpec| {
        pool.ns_records.iter_mut().for_each(|all| all.retain(|ns| ns.hostname != server.name));
        pool.attributes.iter_mut().for_each(|all| all.retain(|_, value| !server.is_named_in(value)));
        pool.nameservers.iter_mut().for_each(|all| all.retain(|one| one.at != polled));
    })
}
