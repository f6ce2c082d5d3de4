//! Asks the process on this host for its state, because it may be unable to store what is wrong with it.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use hyper::header::{ACCEPT, HeaderValue};
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use ordain_config::{DatabaseUrl, Settings, TransportKind};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::service::instances::status::Health;
use ordain_domain::service::instances::verdict;
use ordain_domain::service::instances::verdict::HostService;
use ordain_domain::service::problems::causes;
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::service::problems::own_host::{self, DnsState, ProcessState};
use ordain_domain::service::problems::units;
use ordain_net::http::{HttpClient, HttpRequest};
use ordain_runtime::clock::Clock;
use ordain_runtime::health::STARTING;
use serde::Deserialize;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::deployment::ServiceName;
use crate::dns::client::{SocketExchange, is_answering};

const TIMEOUT: Duration = Duration::from_secs(5);

/// What this host shows of its process.
pub(in crate::deployment) struct LocalHealth {
    process: ProcessState,
    /// The failing conditions, with their reasons.
    failing: Vec<(String, String)>,
    /// `None` if the process has no name server, or that is unknown.
    pub(super) dns: Option<DnsState>,
    is_new: bool,
}

/// What the database says of this host.
#[derive(Debug, Default)]
pub(in crate::deployment) struct Listed {
    /// The services on this host.
    pub(super) services: Vec<HostService>,
    /// The addresses of the pools' built-in name servers, on any host.
    pub(super) name_servers: Vec<HostPort>,
    /// Heartbeats pass a broker, and no central is UP to store them. So silence says nothing about this host.
    pub(super) lacks_central: bool,
}

#[derive(Deserialize)]
struct Reply {
    reasons: Vec<Condition>,
    /// Missing unless the process has a name server with data.
    dns: Option<DnsState>,
}

#[derive(Deserialize)]
struct Condition {
    class: String,
    /// Empty if the condition holds.
    details: String,
}

impl LocalHealth {
    /// Asks at `[health] listen`. `None` if the configuration has no such address.
    pub(in crate::deployment) async fn ask(settings: &Settings) -> Option<Self> {
        let at = reachable(&settings.health.listen)?;
        let connected = timeout(TIMEOUT, TcpStream::connect(at)).await;
        let process = match connected {
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => ProcessState::Stopped,
            Err(_elapsed) => ProcessState::Silent(format!("at {at}: the connection has timed out")),
            Ok(_) => match get_health(at).await {
                Ok(reply) => return Some(Self::running(reply)),
                Err(error) => ProcessState::Silent(format!("at {at}: {error}")),
            },
        };
        Some(Self::without_reply(process))
    }

    fn running(Reply { reasons, dns }: Reply) -> Self {
        let mdns = reasons.iter().find(|one| one.class == ServiceName::Mdns.as_str());
        let has_started = mdns.map(|mdns| mdns.details.is_empty());
        let dns = dns.or(has_started.map(DnsState::answering));
        let failing = reasons.into_iter().filter(|one| !["", STARTING].contains(&one.details.as_str()));
        Self {
            process: ProcessState::Running,
            failing: failing.map(|one| (one.class, one.details)).collect(),
            dns,
            is_new: false,
        }
    }

    const fn without_reply(process: ProcessState) -> Self {
        Self { process, failing: Vec::new(), dns: None, is_new: false }
    }

    /// Completes what the health port has shown, by the heartbeats and by DNS queries.
    pub(in crate::deployment) async fn conclude(
        asked: Option<Self>,
        listed: Listed,
        settings: &Settings,
    ) -> Self {
        let trusts_silence = asked.is_some() || !listed.lacks_central;
        let has_ended =
            |one: &&HostService| one.is(Health::Stopped) || (one.is(Health::Down) && trusts_silence);
        let ended = Vec::from_iter(listed.services.iter().filter(has_ended));
        let have_all_ended = !ended.is_empty() && ended.len() == listed.services.len();
        let unasked = if have_all_ended && !settings.is_single_process() {
            ProcessState::Stopped
        } else {
            ProcessState::Running
        };
        let mut local = asked.unwrap_or_else(|| Self::without_reply(unasked));
        // A process whose start is stuck has sent no heartbeat yet, although it may answer DNS from its local copy.
        local.is_new = have_all_ended || listed.services.iter().any(|one| one.is_new);
        if local.process == ProcessState::Running {
            if local.dns.is_some_and(|dns| dns.answers)
                && let Some(at) = silent_own_address(&listed.name_servers).await
            {
                local.process = ProcessState::NotListening(at.to_string());
                local.dns = Some(DnsState::default());
            }
            return local;
        }
        let has_mdns = settings.transport.kind != TransportKind::Amqp
            || listed.services.iter().any(HostService::is_on_equal_host)
            || ended.iter().any(|one| one.service == ServiceName::Mdns.as_str());
        if let Some(at) = reachable(&settings.mdns.listen).filter(|_| has_mdns) {
            let at = HostPort::new(at.ip().to_string(), at.port());
            let answers = is_answering(&SocketExchange::default(), &at).await;
            local.dns = Some(DnsState::answering(answers));
        }
        // A closed port alone proves no stop: a unit may set another [health] listen, or the file may have been edited.
        let is_confirmed = !ended.is_empty()
            || local.dns.is_some_and(|dns| !dns.answers)
            || local.is_deployment_stopped(settings);
        if local.process == ProcessState::Stopped && !is_confirmed {
            local.process = ProcessState::Running;
        }
        local
    }

    /// True if the process is the whole deployment on SQLite, and is stopped. Its heartbeats show a crash only later.
    pub(super) fn is_deployment_stopped(&self, settings: &Settings) -> bool {
        self.process == ProcessState::Stopped
            && matches!(settings.database.url, DatabaseUrl::SqliteFile(_))
            && settings.transport.kind != TransportKind::Amqp
    }

    /// Completes the problems that the database or central has given.
    pub(in crate::deployment) fn combine(
        &self,
        mut stored: Vec<Finding>,
        settings: &Settings,
    ) -> Vec<Finding> {
        let host = &settings.node.host;
        if self.is_deployment_stopped(settings) {
            stored.retain(|one| !matches!(one.check, Check::Service | Check::Instance));
            stored.extend(verdict::service_findings(&[], false));
        } else {
            let own = own_host::finding(host, &self.process, self.dns);
            // A stop that the heartbeats have shown meanwhile is listed once.
            let is_listed = self.process == ProcessState::Stopped
                && stored.iter().any(|one| {
                    one.check == Check::Instance && one.subject.rsplit(' ').next() == Some(host.as_str())
                });
            stored.extend(own.filter(|own| own.check == Check::Dns || !is_listed));
        }
        if let Some(dns) = self.dns.filter(|_| stored.iter().any(|one| one.check == Check::Database)) {
            stored.extend(own_host::expiry_finding(host, dns, Clock::system().now()));
        }
        if stored.iter().all(|one| one.check != Check::LocalCopy) {
            stored.extend(self.dns.and_then(|dns| own_host::damage_finding(host, dns)));
        }
        if self.is_new {
            stored.extend(causes::after_start(&stored, host, &self.failing));
        }
        if settings.has_designate_units() {
            units::name_designates(&mut stored);
        }
        causes::combine(Some(stored), host, &self.failing)
    }
}

/// Queries those of the name servers whose address this machine has, and returns one that does not answer. Loopback
/// addresses are left out, because several hosts of a test cluster can share them.
async fn silent_own_address(name_servers: &[HostPort]) -> Option<&HostPort> {
    let ip_of = |interface: InterfaceAddress| {
        let address = interface.address?;
        let v4 = address.as_sockaddr_in().map(|address| IpAddr::from(address.ip()));
        v4.or_else(|| address.as_sockaddr_in6().map(|address| IpAddr::from(address.ip())))
    };
    let own = Vec::from_iter(getifaddrs().ok()?.filter_map(ip_of).filter(|ip| !ip.is_loopback()));
    for at in name_servers.iter().filter(|at| at.host.parse().is_ok_and(|ip| own.contains(&ip))) {
        if !is_answering(&SocketExchange::default(), at).await {
            return Some(at);
        }
    }
    None
}

/// The first of these listen addresses, with loopback in place of a wildcard.
fn reachable(listen: &[SocketAddr]) -> Option<SocketAddr> {
    let mut at = listen.first().copied().filter(|at| at.port() != 0)?;
    if at.ip().is_unspecified() {
        at.set_ip(if at.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
    }
    Some(at)
}

async fn get_health(at: SocketAddr) -> anyhow::Result<Reply> {
    let request = HttpRequest {
        url: format!("http://{at}/healthcheck"),
        headers: vec![(ACCEPT, HeaderValue::from_static("application/json"))],
        ..HttpRequest::default()
    };
    let response = HttpClient::new(None, TIMEOUT)?.send(request).await?;
    Ok(serde_json::from_slice(&response.body)?)
}

#[cfg(test)]
mod tests {
    use ordain_domain::service::instances::capabilities::Capabilities;

    use super::*;

    #[tokio::test]
    async fn silence_shows_a_stop_only_while_a_central_stores_heartbeats() {
        let mut settings = Settings::default();
        settings.transport.kind = TransportKind::Amqp;
        for (health, lacks_central, expected) in [
            (Health::Down, false, ProcessState::Stopped),
            (Health::Down, true, ProcessState::Running),
            (Health::Stopped, true, ProcessState::Stopped),
        ] {
            let services = vec![HostService {
                service: String::from("worker"),
                host: String::from("a"),
                status: health.as_str(),
                is_missing: true,
                is_new: false,
                capabilities: Capabilities::default(),
            }];
            let listed = Listed { services, lacks_central, ..Listed::default() };
            let local = LocalHealth::conclude(None, listed, &settings).await;
            assert_eq!(local.process, expected, "{health:?} {lacks_central}");
        }
    }
}
