//! Adds a secondary server to the text of the pool file and of the configuration, and keeps their comments.
//!
//! Invariant: an edited file is parsed again, and must differ from the old one by exactly the additions.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use anyhow::{Context as _, anyhow, ensure};
use ipnet::IpNet;
use ordain::config::Settings;
use ordain::config::files::pool_file::PoolSpec;
use ordain::config::load::ConfigError;
use ordain::deployment::read_pools;
use serde::Deserialize;
use toml::Spanned;

use super::join_code::JoinCode;
use super::name_server::NameServer;
use super::templates::{self, host_port, list, quoted};

/// Reads a configuration without the environment, which is not the service's.
pub(super) fn parse_config(text: &str) -> anyhow::Result<Settings> {
    // The parser's own message quotes the line, which may hold a key.
    let tree = toml::from_str(text).map_err(|error| {
        let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or(text);
        let line = before.split('\n').count();
        anyhow!("invalid TOML in line {line} of the configuration: {}", error.message())
    })?;
    Ok(Settings::from_tree(tree).map_err(|errors| ConfigError::Mistakes { mistakes: errors })?)
}

/// Returns the configuration with `sources` in `[mdns] allow_transfer` and without the entries for exactly the addresses
/// `retired`, or `None` if that changes nothing.
pub(super) fn allow_transfer(
    text: &str,
    sources: &[IpAddr],
    retired: &[IpAddr],
) -> anyhow::Result<Option<String>> {
    #[derive(Deserialize)]
    struct File {
        mdns: Mdns,
    }
    #[derive(Deserialize)]
    struct Mdns {
        allow_transfer: Spanned<Vec<String>>,
    }
    let allowed = parse_config(text)?.config.mdns.allow_transfer;
    let missing = sources.iter().filter(|ip| !allowed.iter().any(|network| network.contains(**ip)));
    let missing: Vec<String> = missing.map(|ip| IpNet::from(*ip).to_string()).collect();
    let file = toml::from_str::<File>(text).ok();
    let is_kept = |entry: &&String| !retired.iter().any(|ip| IpNet::from(*ip).to_string() == **entry);
    let keeps_all =
        file.iter().flat_map(|file| file.mdns.allow_transfer.get_ref()).all(|entry| is_kept(&entry));
    if missing.is_empty() && keeps_all {
        return Ok(None);
    }
    let old = file
        .with_context(|| format!("add {} to [mdns] allow_transfer first", list(&missing)))?
        .mdns
        .allow_transfer;
    let mut edited = text.to_owned();
    edited.replace_range(old.span(), &list(old.get_ref().iter().filter(is_kept).chain(&missing)));
    parse_config(&edited)?;
    Ok(Some(edited))
}

/// Returns the pool file with the server, or `None` if it has the server already.
pub(super) fn add_to_pool(
    text: &str,
    server: &NameServer,
    code: &JoinCode,
    certificate: &Path,
) -> anyhow::Result<Option<String>> {
    let old = only_pool(text)?;
    let (endpoint, host) = (format!("https://{}", code.api), server.host());
    if let Some(target) =
        old.targets.iter().flatten().find(|one| one.options.get("endpoint") == Some(&endpoint))
    {
        let is_same = target.options.get("auth_token") == Some(&code.token);
        ensure!(is_same, "it has {endpoint} with another token; if that server was rebuilt, pass --replace");
        return Ok(None);
    }
    let mut additions = server_entries(&old, server, code.dns)
        .map_err(|conflict| anyhow!("{conflict}; pass --replace, or use another name"))?;
    additions.push(("targets", target(server, code, certificate)));
    with_entries(text, &additions, host).map(Some)
}

/// Returns the pool file with the lines of `additions` below their keys. `host` is for the error.
pub(super) fn with_entries(text: &str, additions: &[(&str, String)], host: &str) -> anyhow::Result<String> {
    let old = only_pool(text)?;
    let snippet: String = additions.iter().map(|(key, lines)| format!("  {key}:\n{lines}")).collect();
    let expected = merged(old, only_pool(&format!("- name: new\n{snippet}"))?);
    let edited = additions.iter().try_fold(text.to_owned(), |text, (key, lines)| append(&text, key, lines));
    let edited = edited.filter(|edited| only_pool(edited).is_ok_and(|pool| pool == expected));
    edited.with_context(|| {
        let keys = Vec::from_iter(additions.iter().map(|(key, _)| *key)).join(", ");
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
) -> anyhow::Result<Vec<(&'static str, String)>> {
    let mut found = Vec::new();
    let ns_records = pool.ns_records.as_deref().unwrap_or_default();
    if !ns_records.iter().any(|ns| ns.hostname == server.name) {
        let last = ns_records.iter().map(|ns| usize::from(ns.priority)).max().unwrap_or(0);
        found.push(("ns_records", templates::ns_record(server, last + 1)));
    }
    let attributes = pool.attributes.clone().unwrap_or_default();
    if let Some(listed) = attributes.values().find(|value| server.is_named_in(value)) {
        let is_listed = |ip: &IpAddr| listed.split(' ').any(|word| word.parse::<IpAddr>().ok() == Some(*ip));
        ensure!(
            server.addresses.iter().any(is_listed),
            "it lists {listed:?}, but the server is at {}",
            server.joined_addresses(", ")
        );
    } else {
        let unused =
            (1..=attributes.len()).find(|number| !attributes.contains_key(&format!("ns_addresses_{number}")));
        found.push(("attributes", templates::ns_addresses(server, unused.unwrap_or(attributes.len() + 1))));
    }
    let is_polled = |host: &str, port| host.parse::<IpAddr>().ok() == Some(dns.ip()) && port == dns.port();
    if !pool.nameservers.iter().flatten().any(|one| is_polled(&one.at.host, one.at.port)) {
        found.push(("nameservers", templates::nameserver(dns)));
    }
    Ok(found)
}

fn target(server: &NameServer, code: &JoinCode, certificate: &Path) -> String {
    let (name, master) = (quoted(server.host()), host_port(code.primary));
    let (host, port) = (quoted(code.dns.ip()), code.dns.port());
    let (endpoint, token) = (quoted(format_args!("https://{}", code.api)), quoted(&code.token));
    let certificate = quoted(certificate.display());
    format!(
        "    - type: designate
      description: {name}
      masters: [{master}]
      options:
        host: {host}
        port: {port}
        endpoint: {endpoint}
        auth_token: {token}
        api_ca_cert: {certificate}
        dnssec: true
"
    )
}

fn merged(mut pool: PoolSpec, more: PoolSpec) -> PoolSpec {
    fn extend<C: Default + IntoIterator + Extend<<C as IntoIterator>::Item>>(
        all: &mut Option<C>,
        more: Option<C>,
    ) {
        if let Some(more) = more {
            all.get_or_insert_default().extend(more);
        }
    }
    extend(&mut pool.ns_records, more.ns_records);
    extend(&mut pool.attributes, more.attributes);
    extend(&mut pool.nameservers, more.nameservers);
    extend(&mut pool.targets, more.targets);
    pool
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
