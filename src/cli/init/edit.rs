//! Adds a server to the text of the pool file and of the configuration, and keeps their comments.
//!
//! Invariant: an edited pool file is parsed again, and must differ from the old one by exactly the additions.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use anyhow::{Context as _, anyhow, ensure};
use ipnet::IpNet;
use ordain::internal::deployment::read_pools;
use ordain_config::files::pool_file::PoolSpec;

use super::name_server::NameServer;
use super::remove;
use super::templates::{self, list};
use crate::cli::config_file::ConfigFile;

/// The beginnings of the pool's attributes that are about one server each.
pub(super) const NS_ADDRESSES: &str = "ns_addresses_";
pub(super) const NS_JOINING: &str = "ns_joining_";
pub(super) const ALLOW_TRANSFER: &str = "allow_transfer_";

/// Lines of a pool file, by the key that they belong below.
pub(super) type Additions = BTreeMap<&'static str, String>;

/// Returns the configuration with `sources` in `[mdns] allow_transfer` and without the entries for exactly the addresses
/// `retired`, or `None` if that changes nothing.
pub(super) fn allow_transfer(
    text: &str,
    sources: &[IpAddr],
    retired: &[IpAddr],
) -> anyhow::Result<Option<String>> {
    const KEY: &str = "mdns.allow_transfer";
    let mut config = ConfigFile::parse(text)?;
    let allowed = config.settings()?.mdns.allow_transfer;
    let entry = |ip: &IpAddr| IpNet::from(*ip).to_string();
    let missing = sources.iter().filter(|ip| !allowed.iter().any(|network| network.contains(**ip)));
    let missing = Vec::from_iter(missing.map(entry));
    // A new key would replace the default list.
    ensure!(missing.is_empty() || config.has(KEY), "add {} to [mdns] allow_transfer first", list(&missing));
    let has_changed = config.change_list(KEY, &Vec::from_iter(retired.iter().map(entry)), &missing)?;
    config.settings()?;
    Ok(has_changed.then(|| config.text()))
}

/// Returns the pool file with the lines of `additions` below their keys. `host` is for the error.
pub(super) fn with_entries(text: &str, additions: &Additions, host: &str) -> anyhow::Result<String> {
    let expected = merged(only_pool(text)?, additions)?;
    let edited = additions.iter().try_fold(text.to_owned(), |text, (key, lines)| append(&text, key, lines));
    let edited = edited.filter(|edited| only_pool(edited).is_ok_and(|pool| pool == expected));
    edited.with_context(|| {
        let keys = Vec::from_iter(additions.keys().copied()).join(", ");
        format!(
            "{host} can be added only if these keys have one indented entry on each line below them: {keys}"
        )
    })
}

pub(super) fn only_pool(text: &str) -> anyhow::Result<PoolSpec> {
    let [pool] =
        <[PoolSpec; 1]>::try_from(read_pools(text)?).map_err(|_| anyhow!("it must have exactly one pool"))?;
    Ok(pool)
}

/// The lines that the pool lacks for a name server that is polled at `dns`, each with its key.
pub(super) fn server_entries(
    pool: &PoolSpec,
    server: &NameServer,
    dns: SocketAddr,
) -> anyhow::Result<Additions> {
    let mut found = Additions::new();
    let ns_records = pool.ns_records.as_deref().unwrap_or_default();
    if !ns_records.iter().any(|ns| ns.hostname == server.name) {
        let last = ns_records.iter().map(|ns| usize::from(ns.priority)).max().unwrap_or(0);
        found.insert("ns_records", templates::ns_record(server, last + 1));
    }
    let mut listed = pool.attributes.iter().flatten().filter(|(key, _)| key.starts_with(NS_ADDRESSES));
    if let Some((_, listed)) = listed.find(|(_, value)| remove::is_about(value, &server.name)) {
        let is_listed = |ip: &IpAddr| listed.split(' ').any(|word| word.parse::<IpAddr>().ok() == Some(*ip));
        ensure!(
            server.addresses.iter().any(is_listed),
            "it lists {listed:?}, but the server is at {}",
            server.joined_addresses(", ")
        );
    } else {
        add_attribute(&mut found, pool, NS_ADDRESSES, server, &server.joined_addresses(" "));
    }
    let is_polled = |host: &str, port| host.parse::<IpAddr>().ok() == Some(dns.ip()) && port == dns.port();
    if !pool.nameservers.iter().flatten().any(|one| is_polled(&one.at.host, one.at.port)) {
        found.insert("nameservers", templates::nameserver(dns));
    }
    Ok(found)
}

/// Adds an attribute about the server, with the first number that the pool has not used after `prefix`.
pub(super) fn add_attribute(
    additions: &mut Additions,
    pool: &PoolSpec,
    prefix: &str,
    server: &NameServer,
    value: &str,
) {
    let is_used =
        |number: &usize| pool.attributes.iter().any(|all| all.contains_key(&format!("{prefix}{number}")));
    let number = (1..usize::MAX).find(|number| !is_used(number)).unwrap_or_default();
    additions.entry("attributes").or_default().push_str(&templates::attribute(prefix, number, server, value));
}

pub(super) fn merged(mut pool: PoolSpec, additions: &Additions) -> anyhow::Result<PoolSpec> {
    fn extend<C: Default + IntoIterator + Extend<<C as IntoIterator>::Item>>(
        all: &mut Option<C>,
        more: Option<C>,
    ) {
        if let Some(more) = more {
            all.get_or_insert_default().extend(more);
        }
    }
    let snippet: String = additions.iter().map(|(key, lines)| format!("  {key}:\n{lines}")).collect();
    let more = only_pool(&format!("- name: new\n{snippet}"))?;
    extend(&mut pool.ns_records, more.ns_records);
    extend(&mut pool.attributes, more.attributes);
    extend(&mut pool.nameservers, more.nameservers);
    extend(&mut pool.targets, more.targets);
    Ok(pool)
}

/// Inserts lines at the end of the block below a key of the pool. A missing key is added at the end of the file.
fn append(text: &str, key: &str, new: &str) -> Option<String> {
    let lines: Vec<&str> = text.lines().collect();
    let heading = format!("  {key}:");
    let Some(start) = lines.iter().position(|line| line.starts_with(&heading)) else {
        return Some(format!("{}\n{heading}\n{new}", text.trim_end()));
    };
    let is_entry = |line: &str| line.starts_with("    ");
    let is_filler = |line: &str| line.trim().is_empty() || line.trim_start().starts_with('#');
    let block =
        lines.iter().enumerate().skip(start + 1).take_while(|(_, line)| is_entry(line) || is_filler(line));
    let (last, _) = block.filter(|(_, line)| is_entry(line)).last()?;
    let (before, after) = lines.split_at_checked(last + 1)?;
    let joined = |part: &[&str]| part.iter().map(|line| format!("{line}\n")).collect::<String>();
    Some(joined(before) + new + &joined(after))
}
