//! Takes a joined server out of a pool, and entries out of the text of a pool file.
//!
//! Invariant: an edited file is parsed again, and must differ from the old one by exactly the removed entries.

use std::net::IpAddr;

use anyhow::ensure;
use ordain_config::files::pool_file::{PoolSpec, TargetSpec};
use ordain_domain::dns::name::Name;

use super::edit::{NS_ADDRESSES, only_pool};
use super::name_server::host_of;
use super::pool_editor::PoolEditor;

/// Removes a server's target, its attributes and its entry under `nameservers`. Its NS record stays. Returns the
/// addresses that only this server had.
pub(super) fn server(pool: &mut PoolEditor, name: &Name) -> anyhow::Result<Vec<IpAddr>> {
    let old = pool.spec()?;
    let at = target_of(&old, name).map(|target| target.to_target().notify_at());
    pool.remove(host_of(name), |pool| {
        pool.targets.iter_mut().for_each(|all| all.retain(|target| !is_target_of(target, name)));
        pool.nameservers.iter_mut().for_each(|all| all.retain(|one| Some(&one.at) != at.as_ref()));
        pool.attributes.iter_mut().for_each(|all| all.retain(|_, value| !is_about(value, name)));
    })?;
    let in_use = addresses(&pool.spec()?);
    Ok(addresses(&old).into_iter().filter(|ip| !in_use.contains(ip)).collect())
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

/// The target with which a server of this name has joined.
pub(super) fn target_of<'p>(pool: &'p PoolSpec, name: &Name) -> Option<&'p TargetSpec> {
    pool.targets.iter().flatten().find(|target| is_target_of(target, name))
}

pub(super) fn is_target_of(target: &TargetSpec, name: &Name) -> bool {
    target.driver == "designate" && target.description.as_deref() == Some(host_of(name))
}

/// True if this value of a pool's attribute begins with the server's name.
pub(super) fn is_about(attribute: &str, name: &Name) -> bool {
    attribute.split(' ').next() == Some(name.as_str())
}

/// The addresses in the attributes that begin with `prefix`.
pub(super) fn listed_addresses(pool: &PoolSpec, prefix: &str) -> Vec<IpAddr> {
    let values = pool.attributes.iter().flatten().filter(|(key, _)| key.starts_with(prefix));
    values.flat_map(|(_, value)| value.split(' ')).filter_map(|word| word.parse().ok()).collect()
}

/// The addresses of the pool's name servers.
pub(super) fn addresses(pool: &PoolSpec) -> Vec<IpAddr> {
    let polled = pool.nameservers.iter().flatten().filter_map(|one| one.at.host.parse().ok());
    listed_addresses(pool, NS_ADDRESSES).into_iter().chain(polled).collect()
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
