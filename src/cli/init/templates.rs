//! The text of the configuration file and of the pool file.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::net::{IpAddr, SocketAddr};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ipnet::IpNet;

use super::Setup;
use super::edit::NS_ADDRESSES;
use super::name_server::{NameServer, from_here};
use crate::cli::default_files;

const MAX_NSID_LENGTH: usize = 128;
const SECONDARY: &str = "[central.quotas]
# The first server's quotas decide.
zones = -1
";

/// Quotes text for TOML and YAML. It must have no control characters.
pub(super) fn quoted(text: impl Display) -> String {
    serde_json::Value::from(text.to_string()).to_string()
}

pub(super) fn list<T: Display>(items: impl IntoIterator<Item = T>) -> String {
    format!("[{}]", Vec::from_iter(items.into_iter().map(quoted)).join(", "))
}

/// True if a public server listens only on loopback. The proxy before it forwards anyone's requests for transfers from
/// there.
fn has_proxy(setup: &Setup) -> bool {
    setup.dns.iter().all(|at| at.ip().is_loopback()) && !setup.own.addresses.iter().all(IpAddr::is_loopback)
}

pub(super) fn config(setup: &Setup) -> String {
    let (api, dns, health) = (list([setup.api]), list(&setup.dns), list([setup.health]));
    let tls = match &setup.tls {
        Some((cert, key)) => {
            format!("tls_cert_file = {}\ntls_key_file = {}", quoted(cert.display()), quoted(key.display()))
        }
        None => String::from(
            "# Before you open this to the network, set these two: tokens travel in a header.\n\
             #tls_cert_file = \"/etc/ordain/api-chain.pem\"\n#tls_key_file = \"/etc/ordain/api-key.pem\"",
        ),
    };
    let servers = setup.others.iter().chain([&setup.own]).flat_map(|server| server.addresses.iter().copied());
    let listeners = setup.dns.iter().map(|at| from_here(*at).ip());
    let trusted: BTreeSet<IpAddr> = servers.chain(listeners).chain(setup.primary.map(|at| at.ip())).collect();
    let public = trusted.iter().filter(|ip| !ip.is_loopback()).map(|ip| IpNet::from(*ip).to_string());
    let exempt = list(["127.0.0.0/8", "::1/128"].map(String::from).into_iter().chain(public.clone()));
    let allowed = if default_files::is_image() {
        // The container's engine may forward anyone's requests from loopback, or from the host's own address.
        let others = setup.others.iter().flat_map(|server| server.addresses.iter().copied());
        let others: BTreeSet<IpAddr> = others.chain(setup.primary.map(|at| at.ip())).collect();
        list(others.into_iter().filter(|ip| !ip.is_loopback()).map(IpNet::from))
    } else if has_proxy(setup) {
        list(public)
    } else {
        exempt.clone()
    };
    let (console, role) = match setup.primary {
        None => (true, first(setup)),
        Some(primary) => (false, secondary(setup, primary.ip())),
    };
    let key = quoted(format_args!(
        "key-{:08x}:{}",
        rand::random::<u32>(),
        STANDARD.encode(rand::random::<[u8; 32]>())
    ));
    let database = quoted(format_args!("sqlite:{}", setup.data_dir.join("ordain.db").display()));
    let state = quoted(setup.data_dir.join("coordinator").display());
    let nsid = quoted(String::from_iter(setup.own.host().chars().take(MAX_NSID_LENGTH)));
    let pools = quoted(setup.pool_file().display());
    let backup = match setup.has_daily_backups {
        true => "[backup]\n# One is made each day. An older one is a finding.\nmax_age = \"2d\"\n\n",
        false => "",
    };
    format!(
        r#"# Written by `ordain init`: one process with all services, on SQLite. `ordain config sample` describes every key, and
# `ordain config check` checks this file. Restart the service after a change.

[auth]
# Every request needs a token. `ordain token create` makes more.
strategy = "token"

[api]
listen = {api}
{tls}
# The web console, at /console/.
console = {console}
# No load balancer needs time to notice a shutdown.
drain_delay = "0s"
# Behind a reverse proxy, also set enable_proxy_headers_parsing and trusted_proxies. Only this header then names the client.
trusted_proxy_header = "X-Forwarded-For"

[mdns]
# The name server. If you change an address or a port, change it under `nameservers` in the pool file too.
listen = {dns}
# The addresses that may transfer whole zones. If a DNS proxy forwards queries from one of them, anyone may.
allow_transfer = {allowed}
# What `dig +nsid` shows. It tells apart the servers behind one address.
nsid = {nsid}

[mdns.rate_limit]
# Keeps forged queries from turning this server into an amplifier.
responses_per_second = 100
exempt = {exempt}

{role}
[secrets]
# Encrypts DNSSEC keys and other secrets in the database. Back it up: they are lost without it.
keys = [{key}]

[database]
url = {database}

{backup}[coordinator]
state_path = {state}

[pools]
file = {pools}

[health]
# /healthcheck and /metrics, without authentication.
listen = {health}
"#
    )
}

fn secondary(setup: &Setup, primary: IpAddr) -> String {
    if !setup.local.has(primary) {
        return String::from(SECONDARY);
    }
    let own = if primary.is_loopback() {
        vec!["127.0.0.0/8".into(), "::1/128".into()]
    } else {
        vec![IpNet::from(primary).to_string()]
    };
    let masters = list(["0.0.0.0/0", "::/0"].map(String::from).into_iter().chain(own));
    format!("{SECONDARY}\n[worker.xfr]\n# The first server is on this host.\nallow_masters = {masters}\n")
}

fn first(setup: &Setup) -> String {
    let (own, resolvers) = (&setup.own, list(&setup.resolvers));
    let domain = own.host().split_once('.').map(|(_, domain)| domain).filter(|domain| domain.contains('.'));
    let contact = quoted(format_args!("hostmaster@{}", domain.unwrap_or(own.host())));
    format!(
        "[central]
# The contact of zones that are created without one.
managed_resource_email = {contact}

[central.soa]
# A second server goes on answering for two weeks without this one.
expire = 1209600
# Resolvers cache the brief absence of a record for five minutes instead of an hour.
minimum = 300

[central.quotas]
# For each project; -1 means unlimited.
zones = 1000
zone_recordsets = 100000
zone_records = 100000
recordset_records = 100
api_export_size = 100000

[worker]
# A change is ACTIVE once all name servers have it or, after the wait, at least half of them.
threshold_percentage = 50
threshold_wait = \"3s\"

[delegation]
# Recursive resolvers, through which Ordain finds out what the registrars have published.
resolvers = {resolvers}
# `ordain status` reports a lost delegation, a wrong DS record or wrong glue.
check_interval = \"1d\"

[producer.journal_trim]
# How far the history and undo reach back.
time_threshold = \"90d\"

[producer.zone_purge]
# How long a deleted zone can be undeleted. Its history and its DNSSEC keys stay as long.
time_threshold = \"90d\"
"
    )
}

pub(super) fn pools<'a>(
    servers: impl Iterator<Item = &'a NameServer>,
    polled: impl Iterator<Item = SocketAddr>,
) -> String {
    let numbered = Vec::from_iter(servers.zip(1..));
    let servers = || numbered.iter().copied();
    let ns_records: String = servers().map(|(server, number)| ns_record(server, number)).collect();
    let addresses: String = servers()
        .map(|(server, number)| attribute(NS_ADDRESSES, number, server, &server.joined_addresses(" ")))
        .collect();
    let polled: String = polled.map(nameserver).collect();
    format!(
        "# Written by `ordain init`: the name servers of all zones. Reload the service after a change.
- name: default
  # The NS records of every primary zone.
  ns_records:
{ns_records}  # A zone that contains one of these names gets its addresses.
  attributes:
{addresses}  # These must serve a change before it is ACTIVE. This server's are in [mdns] listen.
  nameservers:
{polled}  # The servers that get the zones. `ordain pool add-server` adds one.
  targets:
    - type: native
"
    )
}

pub(super) fn ns_record(server: &NameServer, priority: usize) -> String {
    format!("    - {{ hostname: {}, priority: {priority} }}\n", quoted(&server.name))
}

/// The line of an attribute that says something about one server.
pub(super) fn attribute(prefix: &str, number: usize, server: &NameServer, value: &str) -> String {
    format!("    {prefix}{number}: {}\n", quoted(format_args!("{} {value}", server.name)))
}

pub(super) fn nameserver(at: SocketAddr) -> String {
    format!("    - {}\n", host_port(at))
}

pub(super) fn host_port(at: SocketAddr) -> String {
    format!("{{ host: {}, port: {} }}", quoted(at.ip()), at.port())
}
