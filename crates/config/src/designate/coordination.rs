//! Maps `[coordination] backend_url = raft://[:SECRET@]HOST:PORT,…[?KEY=VALUE&…]` to the embedded Raft cluster.
//!
//! Invariants: the same URL works on every host, because a producer finds its own entry. Other services do not use it.

use std::net::{SocketAddr, ToSocketAddrs as _, UdpSocket};

use data_encoding::HEXLOWER;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::connections::state_path;
use super::mapper::{Found, Mapper, text};
use super::{COORDINATOR_FOLDER, Role};
use crate::BrokerUrl;
use crate::load::host_name;
use crate::parse::broker_url::decode;

pub(super) const KIND: &str = "coordinator.kind";
pub(super) const LISTEN: &str = "coordinator.raft.listen";
const PEERS: &str = "coordinator.raft.peers";
const SECRET: &str = "coordinator.raft.secret";
const ADVERTISE: &str = "coordinator.raft.advertise";
/// The keys of `[coordinator.raft]` that can be parameters of the URL.
const PARAMETERS: [&str; 8] =
    ["listen", "advertise", "name", "cluster", "secret", "ca_file", "cert_file", "key_file"];
const TOOZ: &str = "a producer cannot use a tooz backend, because Ordain has its own lock manager. List the 1, 3 or 5 \
    producers: backend_url = raft://host:port,host:port,host:port";

pub(super) fn map(m: &mut Mapper, role: Role, is_overridden: impl Fn(&str) -> bool) {
    if role == Role::Unused {
        // Marks the option as used, whatever its value.
        m.options.all("coordination", "backend_url");
        return;
    }
    let Some(Found { place, value }) = m.get(("coordination", "backend_url"), KIND, text) else { return };
    let Some(rest) = value.strip_prefix("raft://") else { return m.fail(KIND, &place, TOOZ) };
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (login, peers) = rest.rsplit_once('@').unwrap_or(("", rest));
    let peers: Vec<&str> =
        peers.trim_end_matches('/').split(',').map(str::trim).filter(|peer| !peer.is_empty()).collect();
    m.set_from(KIND, &place, "raft");
    m.set_from(PEERS, &place, peers.clone());
    let directory = format!("{}/{COORDINATOR_FOLDER}", state_path(m));
    m.set("coordinator.state_path", directory);
    let secret = login.split_once(':').map_or(login, |(_, secret)| secret);
    let parameters = query
        .split('&')
        .filter(|pair| !pair.is_empty())
        .map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    for (name, value) in parameters.chain((!secret.is_empty()).then_some(("secret", secret))) {
        match decode(value) {
            Ok(value) if PARAMETERS.contains(&name) => {
                m.set_from(&format!("coordinator.raft.{name}"), &place, value);
            }
            Ok(_) => m.fail(PEERS, &place, format!("unknown parameter; known: {}", PARAMETERS.join(", "))),
            Err(problem) => m.fail(PEERS, &place, problem),
        }
    }
    let is_set = |m: &Mapper, key: &str| m.origins.contains_key(key) || is_overridden(key);
    if !is_set(m, SECRET) && !is_set(m, "coordinator.raft.cert_file") {
        let secret = secret_of_broker(m);
        m.set_from(SECRET, &place, secret);
        m.warn(
            &place,
            "the cluster's secret is derived from the broker password; set its own with raft://:SECRET@…",
        );
    }
    if role != Role::Client && !is_set(m, LISTEN) {
        match own_entry(m, &peers) {
            Ok((peer, address)) => {
                m.set_from(LISTEN, &place, address.to_string());
                if !is_set(m, ADVERTISE) {
                    m.set_from(ADVERTISE, &place, peer);
                }
            }
            Err(0) => {
                m.warn(&place, "no entry is an address of this host, so a producer here is only a client");
            }
            Err(_) => m.fail(
                LISTEN,
                &place,
                "several entries are on this host; append ?listen=IP:PORT to choose one",
            ),
        }
    }
}

/// A secret that all producers know. It ignores hosts and their order, which may differ between the files.
fn secret_of_broker(m: &Mapper) -> String {
    let urls = m.tree.pointer("/transport/amqp/urls").and_then(Value::as_array).into_iter().flatten();
    let passwords =
        urls.filter_map(|url| Some(BrokerUrl::parse(url.as_str()?)?.uri().authority.userinfo.password));
    HEXLOWER.encode(&Sha256::digest(format!("ordain raft secret {}", passwords.min().unwrap_or_default())))
}

/// Finds the peer that this host can bind, preferring the one named like `[DEFAULT] host`. The error is the number of
/// candidates.
fn own_entry<'p>(m: &Mapper, peers: &[&'p str]) -> Result<(&'p str, SocketAddr), usize> {
    let host = m.tree.pointer("/node/host").and_then(Value::as_str).map(str::to_owned).or_else(host_name);
    // With `ip_nonlocal_bind`, common beside a load balancer, any address can be bound. A route to a local address
    // starts at that address, and finding the route sends nothing.
    let is_local = |address: &SocketAddr| {
        let any = if address.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" };
        let source = UdpSocket::bind(any)
            .and_then(|socket| socket.connect(address).and_then(|()| socket.local_addr()));
        address.ip().is_loopback() || source.is_ok_and(|source| source.ip() == address.ip())
    };
    let local = |peer: &&'p str| {
        // Distributions map the host's own name to a loopback address, which peers cannot reach.
        let address = peer
            .to_socket_addrs()
            .ok()?
            .filter(is_local)
            .min_by_key(|at| (at.ip().is_loopback(), at.is_ipv6()))?;
        let is_alias = address.ip().is_loopback()
            && peer.parse::<SocketAddr>().is_err()
            && !peer.starts_with("localhost:");
        Some((*peer, if is_alias { SocketAddr::from(([0, 0, 0, 0], address.port())) } else { address }))
    };
    let mut candidates: Vec<(&str, SocketAddr)> = peers.iter().filter_map(local).collect();
    let is_named = |(peer, _): &(&str, SocketAddr)| {
        peer.rsplit_once(':').map(|(name, _)| name.trim_matches(['[', ']'])) == host.as_deref()
    };
    if candidates.iter().any(is_named) {
        candidates.retain(is_named);
    }
    match candidates.as_slice() {
        [own] => Ok(*own),
        others => Err(others.len()),
    }
}
