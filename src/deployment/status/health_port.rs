//! Asks the process on this host for its state, because it may be unable to store what is wrong with it.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use hyper::header::{ACCEPT, HeaderValue};
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use serde::Deserialize;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::config::{DatabaseUrl, Settings, TransportKind};
use crate::deployment::ServiceName;
use crate::dns::client::{SocketExchange, is_answering};
use crate::domain::dns::host_port::HostPort;
use crate::domain::service::check::Check;
use crate::domain::service::finding::Finding;
use crate::domain::service::own_host::{self, DnsState, ProcessState};
use crate::domain::service::{causes, verdict};
use crate::health::STARTING;
use crate::remote::http::{HttpClient, HttpRequest};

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
    has_services: bool,
    has_mdns: bool,
    /// It has services, and none of them runs.
    is_stopped: bool,
    /// One of its services has started within the last minute.
    pub(super) is_new: bool,
    /// The addresses of the pools' built-in name servers, on any host.
    pub(super) name_servers: Vec<HostPort>,
}

impl Listed {
    /// Takes the name of each service on this host, and whether that runs.
    pub(in crate::deployment) fn of<'a>(services: impl Iterator<Item = (&'a str, bool)>) -> Self {
        let services = Vec::from_iter(services);
        Self {
            has_services: !services.is_empty(),
            has_mdns: services.iter().any(|(name, _)| *name == ServiceName::Mdns.as_str()),
            is_stopped: !services.is_empty() && services.iter().all(|(_, runs)| !runs),
            ..Self::default()
        }
    }
}

#[derive(Deserialize)]
struct Reply {
    reasons: Vec<Condition>,
    /// Releases up to 0.6.0 do not send it.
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
        let dns = dns.or(has_started.map(|answers| DnsState { answers, data_age_seconds: None }));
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

    /// Completes what the health port has shown, by the heartbeats and, if the process did not reply, by a DNS query.
    pub(in crate::deployment) async fn conclude(
        asked: Option<Self>,
        listed: Listed,
        settings: &Settings,
    ) -> Self {
        let has_broker = settings.transport.kind == TransportKind::Amqp;
        let mut local = match asked {
            // A split deployment's configuration may be used on a machine that runs none of its services.
            Some(local) if local.process == ProcessState::Stopped && has_broker && !listed.has_services => {
                Self::without_reply(ProcessState::Running)
            }
            Some(local) => local,
            None if listed.is_stopped && !settings.is_single_process() => {
                Self::without_reply(ProcessState::Stopped)
            }
            None => Self::without_reply(ProcessState::Running),
        };
        if local.process != ProcessState::Running
            && (listed.has_mdns || !has_broker)
            && let Some(at) = reachable(&settings.mdns.listen)
        {
            let at = HostPort::new(at.ip().to_string(), at.port());
            let answers = is_answering(&SocketExchange::default(), &at).await;
            local.dns = Some(DnsState { answers, data_age_seconds: None });
        } else if local.dns.is_some_and(|dns| dns.answers)
            && let Some(at) = silent_own_address(&listed.name_servers).await
        {
            local.process = ProcessState::NotListening(at.to_string());
            local.dns = Some(DnsState::default());
        }
        Self { is_new: listed.is_new, ..local }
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
            stored.extend(own_host::finding(host, &self.process, self.dns));
        }
        if self.is_new {
            stored.extend(causes::after_start(&stored, host, &self.failing));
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
