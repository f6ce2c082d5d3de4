//! Checks that the services could listen: the host has each address, and no other user's program has the port.
//!
//! Invariants:
//! - No configured port is bound, which could make a service fail that starts meanwhile.
//! - A socket of the service's user counts as the running service's, which a restart frees.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::unix::fs::MetadataExt as _;

use ordain_config::Settings;
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::suggestion::suggest;
use ordain_runtime::sync::listen::is_missing;

use super::{Report, user};
use crate::deployment::ServiceName;

const CHECK: Check = Check::Listeners;

/// A transport protocol, as `/proc/net` has it.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Protocol {
    name: &'static str,
    /// The state of a socket that waits for clients.
    listening: &'static str,
}

const TCP: Protocol = Protocol { name: "tcp", listening: "0A" };
const UDP: Protocol = Protocol { name: "udp", listening: "07" };

struct Listener {
    key: &'static str,
    protocol: Protocol,
    at: SocketAddr,
    /// The listener also takes IPv4: its address is the IPv6 wildcard, and its configuration key has no IPv4 address
    /// with that port.
    includes_v4: bool,
}

impl Listener {
    fn overlaps(&self, other: SocketAddr) -> bool {
        let (own, ip) = (self.at.ip(), other.ip());
        let is_wildcard = own.is_unspecified() || ip.is_unspecified();
        let shares_address = own == ip || self.includes_v4 || (own.is_ipv4() == ip.is_ipv4() && is_wildcard);
        self.at.port() != 0 && self.at.port() == other.port() && shares_address
    }
}

pub(super) fn check(settings: &Settings, services: &[ServiceName]) -> Report {
    let own = nix::unistd::geteuid().as_raw();
    // Root can examine the service of any user.
    let service = user::data(settings, services).map(|(_, owner)| owner.uid()).or((own != 0).then_some(own));
    let all = configured(settings, services);
    let judged = all.iter().enumerate().map(|(index, listener)| {
        let mut earlier = all.iter().take(index).filter(|other| other.protocol == listener.protocol);
        let twin = earlier.find(|other| other.overlaps(listener.at) || listener.overlaps(other.at));
        match twin.filter(|twin| twin.key != listener.key) {
            Some(twin) => Report::problem(
                CHECK,
                format!("{} {} overlaps {} {}", listener.key, listener.at, twin.key, twin.at),
                "give each its own port",
            ),
            None => judge(listener, own, service),
        }
    });
    judged.collect()
}

/// A finding for each listen address that the host lacks. A running process answers there once the address is back.
pub(in crate::deployment) fn missing_addresses(
    settings: &Settings,
    services: &[ServiceName],
) -> Vec<Finding> {
    let mut missing = BTreeMap::new();
    for listener in configured(settings, services).iter().filter(|listener| is_missing(listener.at)) {
        let (ip, key) = (listener.at.ip(), listener.key);
        let problem = format!("the address {ip} of {key} is missing, so nothing answers there");
        missing
            .entry(ip)
            .or_insert_with(|| Finding::new(CHECK, problem, address_fix(listener)).about(ip.to_string()));
    }
    missing.into_values().collect()
}

fn address_fix(Listener { key, at, .. }: &Listener) -> String {
    format!(
        "give this host the address, which needs no restart, or correct {key}; if the address has changed since \
         `ordain init`, `{}` corrects every place",
        suggest("ordain pool change-address {} NEW", &[&at.ip()])
    )
}

fn configured(settings: &Settings, services: &[ServiceName]) -> Vec<Listener> {
    let (api, mdns) = (services.contains(&ServiceName::Api), services.contains(&ServiceName::Mdns));
    let tls = &settings.mdns.tls;
    let keys = [
        (api, "[api] listen", TCP, &settings.api.listen),
        (mdns, "[mdns] listen", TCP, &settings.mdns.listen),
        (mdns, "[mdns] listen", UDP, &settings.mdns.listen),
        (mdns, "[mdns.tls] listen_tls", TCP, &tls.listen_tls),
        (mdns, "[mdns.tls] listen_https", TCP, &tls.listen_https),
        (mdns, "[mdns.tls] listen_quic", UDP, &tls.listen_quic),
        (true, "[health] listen", TCP, &settings.health.listen),
    ];
    let mut found = Vec::new();
    for (_, key, protocol, addresses) in keys.into_iter().filter(|(is_used, ..)| *is_used) {
        for &at in addresses {
            let has_v4 = addresses.iter().any(|other| other.is_ipv4() && other.port() == at.port());
            found.push(Listener { key, protocol, at, includes_v4: at.ip().is_unspecified() && !has_v4 });
        }
    }
    found
}

/// `own` is the user of this process, and `service` that of the service if it is known.
fn judge(listener: &Listener, own: u32, service: Option<u32>) -> Report {
    let Listener { key, protocol, at, .. } = *listener;
    let mut any_port = at;
    any_port.set_port(0);
    if let Err(error) = UdpSocket::bind(any_port) {
        return Report::problem(CHECK, format!("{key} {at} cannot be bound: {error}"), address_fix(listener));
    }
    let place = format!("{key} {at}/{}", protocol.name);
    let mut holders = match sockets(protocol) {
        Ok(sockets) => sockets,
        Err(error) => return Report::skipped(CHECK, format!("{place}: /proc/net cannot be read: {error}")),
    };
    holders.retain(|(held, _)| listener.overlaps(*held));
    let Some(&(held, uid)) = holders.iter().find(|(_, uid)| *uid != own && Some(*uid) != service) else {
        let state = if holders.is_empty() { "is free" } else { "is held by the service's own user" };
        return Report::passed(CHECK, format!("{place} {state}"));
    };
    let taken = format!("{place} is in use: a program of {} listens on {held}", user::name(uid));
    match service {
        Some(_) => {
            Report::problem(CHECK, taken, format!("stop that program, or set {key} to other addresses"))
        }
        None => Report::skipped(CHECK, format!("{taken}, which may be the service")),
    }
}

/// The listening sockets of this network namespace, with their users.
fn sockets(protocol: Protocol) -> std::io::Result<Vec<(SocketAddr, u32)>> {
    let v4 = std::fs::read_to_string(format!("/proc/net/{}", protocol.name))?;
    // A kernel without IPv6 lacks the file.
    let v6 = std::fs::read_to_string(format!("/proc/net/{}6", protocol.name)).unwrap_or_default();
    Ok(v4.lines().chain(v6.lines()).filter_map(|row| parse_socket(row, protocol)).collect())
}

/// An address is written as hexadecimal 32-bit words in the host's byte order.
fn parse_socket(row: &str, protocol: Protocol) -> Option<(SocketAddr, u32)> {
    let mut columns = row.split_whitespace();
    let (address, port) = columns.nth(1)?.split_once(':')?;
    if columns.nth(1)? != protocol.listening {
        return None;
    }
    let mut octets = Vec::new();
    for start in (0..address.len()).step_by(8) {
        octets.extend(u32::from_str_radix(address.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }
    let ip = match <[u8; 4]>::try_from(octets.as_slice()) {
        Ok(v4) => IpAddr::from(v4),
        Err(_) => IpAddr::from(<[u8; 16]>::try_from(octets.as_slice()).ok()?).to_canonical(),
    };
    Some((SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?), columns.nth(3)?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_socket_of_another_known_user_is_a_problem() {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let (held, holder) = (socket.local_addr().unwrap(), nix::unistd::geteuid().as_raw());
        let other = holder + 1;
        let is_clean = |ip: [u8; 4], service| {
            let at = SocketAddr::from((ip, held.port()));
            judge(&Listener { key: "key", protocol: UDP, at, includes_v4: false }, other, service).is_clean()
        };
        for ip in [[127, 0, 0, 1], [0, 0, 0, 0]] {
            assert!(!is_clean(ip, Some(other)), "{ip:?}");
            assert!(is_clean(ip, Some(holder)) && is_clean(ip, None), "{ip:?}");
        }
        assert!(is_clean([127, 0, 0, 2], Some(other)));
    }

    #[test]
    fn ipv6_rows_are_read_and_connections_are_left_out() {
        let one = u32::from_ne_bytes([0, 0, 0, 1]);
        let row =
            |state: &str| format!("0: {:024}{one:08X}:0035 {:032}:0000 {state} 0:0 0:0 0 101 0 7", 0, 0);
        assert_eq!(parse_socket(&row("0A"), TCP), Some(("[::1]:53".parse().unwrap(), 101)));
        assert_eq!(parse_socket(&row("01"), TCP), None);
    }
}
