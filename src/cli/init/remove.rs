//! Takes a joined server out of the text of the pool file, so that another of its name can take its place.
//!
//! Invariant: the edited file is parsed again, and must differ from the old one by exactly that server's target, its
//! addresses and its entry under `nameservers`. Its NS record stays.

use std::net::IpAddr;

use anyhow::ensure;
use ordain::config::files::pool_file::{PoolSpec, TargetSpec};
use ordain::domain::dns::host_port::HostPort;

use super::edit::only_pool;
use super::join_code::JoinCode;
use super::name_server::NameServer;

/// Returns the pool file without the server's predecessor, and the addresses that only that one had.
pub(super) fn predecessor(
    text: &str,
    server: &NameServer,
    code: &JoinCode,
) -> anyhow::Result<(String, Vec<IpAddr>)> {
    let old = only_pool(text)?;
    let is_named = |target: &TargetSpec| is_target_of(target, server);
    let target = old.targets.iter().flatten().find(|target| is_named(target));
    if target.is_some_and(|target| target.options.get("auth_token") == Some(&code.token)) {
        return Ok((text.to_owned(), Vec::new()));
    }
    let at: Option<HostPort> = target.map(|target| target.to_target().notify_at());
    let edited = without_entries(text, server.host(), |pool| {
        pool.targets.iter_mut().for_each(|all| all.retain(|target| !is_named(target)));
        pool.nameservers.iter_mut().for_each(|all| all.retain(|one| Some(&one.at) != at.as_ref()));
        pool.attributes.iter_mut().for_each(|all| all.retain(|_, value| !server.is_named_in(value)));
    })?;
    let in_use = addresses(&only_pool(&edited)?);
    let is_retired = |ip: &IpAddr| !in_use.contains(ip) && !code.sources.contains(ip);
    Ok((edited, addresses(&old).into_iter().filter(is_retired).collect()))
}

/// Returns the pool file without the entries that `remove` takes out of a pool. `host` is for the error.
pub(super) fn without_entries(
    text: &str,
    host: &str,
    remove: impl Fn(&mut PoolSpec),
) -> anyhow::Result<String> {
    let without = |mut pool: PoolSpec| {
        remove(&mut pool);
        pool
    };
    let expected = without(only_pool(text)?);

    // An entry goes if the file is valid without it, and it holds nothing that must stay.
    let mut entries = entries(text);
    for index in (0..entries.len()).rev() {
        let mut fewer = entries.clone();
        let entry = fewer.remove(index);
        let changes_only_server = |pool: PoolSpec| {
            only_pool(&entries.concat()).is_ok_and(|before| before != pool) && without(pool) == expected
        };
        if starts_entry(&entry) && only_pool(&fewer.concat()).is_ok_and(changes_only_server) {
            entries = fewer;
        }
    }
    let edited = entries.concat();
    ensure!(
        only_pool(&edited).is_ok_and(|pool| pool == expected),
        "{host} can be replaced or removed only if each of its entries begins on a line of its own, indented by four spaces"
    );
    Ok(edited)
}

/// Fails if a joining server has the first server's name, whose addresses it would take over.
pub(super) fn expect_other_than_first(text: &str, server: &NameServer) -> anyhow::Result<()> {
    let pool = only_pool(text)?;
    let first = pool.ns_records.iter().flatten().min_by_key(|ns| ns.priority);
    let has_joined = pool.targets.iter().flatten().any(|target| is_target_of(target, server));
    ensure!(
        has_joined || first.is_none_or(|ns| ns.hostname != server.name),
        "that is the first server's name; set the second server up again with another name in --ns"
    );
    Ok(())
}

/// The token with which a server of this name has joined.
pub(super) fn token_of(text: &str, server: &NameServer) -> anyhow::Result<Option<String>> {
    let pool = only_pool(text)?;
    let target = pool.targets.iter().flatten().find(|target| is_target_of(target, server));
    Ok(target.and_then(|target| target.options.get("auth_token")).cloned())
}

pub(super) fn is_target_of(target: &TargetSpec, server: &NameServer) -> bool {
    target.driver == "designate" && target.description.as_deref() == Some(server.host())
}

fn addresses(pool: &PoolSpec) -> Vec<IpAddr> {
    let listed = pool.attributes.iter().flatten().flat_map(|(_, value)| value.split(' '));
    let polled = pool.nameservers.iter().flatten().map(|one| one.at.host.as_str());
    listed.chain(polled).filter_map(|word| word.parse().ok()).collect()
}

fn starts_entry(line: &str) -> bool {
    line.strip_prefix("    ").is_some_and(|rest| !rest.starts_with(' '))
}

/// Splits the text into lines, each together with the lines below it that are indented by more than an entry.
fn entries(text: &str) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    for line in text.split_inclusive('\n') {
        match found.last_mut() {
            Some(last) if line.starts_with("     ") => last.push_str(line),
            _ => found.push(line.to_owned()),
        }
    }
    found
}
