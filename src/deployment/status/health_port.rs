//! Asks the process on this host for its health, because it may be unable to store what is wrong with it.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use hyper::header::{ACCEPT, HeaderValue};
use serde::Deserialize;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::config::{DatabaseUrl, Settings, TransportKind};
use crate::domain::service::check::Check;
use crate::domain::service::finding::Finding;
use crate::domain::service::{causes, verdict};
use crate::health::STARTING;
use crate::remote::http::{HttpClient, HttpRequest};

const TIMEOUT: Duration = Duration::from_secs(5);

/// What `[health] listen` shows of the process.
pub(in crate::deployment) enum LocalHealth {
    /// Its failing conditions, with their reasons. Empty also if there is no process to ask.
    Failing(Vec<(String, String)>),
    /// It is the whole deployment, and refuses connections. Its heartbeats would show a crash only later.
    Gone,
    NoAnswer(Finding),
}

#[derive(Deserialize)]
struct Reply {
    reasons: Vec<Condition>,
}

#[derive(Deserialize)]
struct Condition {
    class: String,
    /// Empty if the condition holds.
    details: String,
}

impl LocalHealth {
    pub(in crate::deployment) async fn ask(settings: &Settings) -> Self {
        let Some(mut at) = settings.health.listen.first().copied().filter(|at| at.port() != 0) else {
            return Self::Failing(Vec::new());
        };
        if at.ip().is_unspecified() {
            at.set_ip(if at.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
        }
        let connected = timeout(TIMEOUT, TcpStream::connect(at)).await;
        if matches!(connected, Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused) {
            let is_alone = matches!(settings.database.url, DatabaseUrl::SqliteFile(_))
                && settings.transport.kind != TransportKind::Amqp;
            return if is_alone { Self::Gone } else { Self::Failing(Vec::new()) };
        }
        match failing_conditions(at).await {
            Ok(failing) => Self::Failing(failing),
            Err(error) => Self::NoAnswer(Finding::new(
                Check::Instance,
                format!(
                    "the process on {} does not answer its health check at {at}: {error}",
                    settings.node.host
                ),
                "restart it (`systemctl restart`), or correct [health] listen",
            )),
        }
    }

    /// Completes the problems that the database or central has given.
    pub(in crate::deployment) fn combine(
        self,
        mut stored: Vec<Finding>,
        settings: &Settings,
    ) -> Vec<Finding> {
        let mut failing = Vec::new();
        match self {
            Self::Failing(conditions) => failing = conditions,
            Self::Gone => {
                stored.retain(|one| !matches!(one.check, Check::Service | Check::Instance));
                stored.extend(verdict::service_findings(&[], false));
            }
            Self::NoAnswer(finding) => stored.push(finding),
        }
        causes::combine(Some(stored), &settings.node.host, &failing)
    }
}

async fn failing_conditions(at: SocketAddr) -> anyhow::Result<Vec<(String, String)>> {
    let request = HttpRequest {
        url: format!("http://{at}/healthcheck"),
        headers: vec![(ACCEPT, HeaderValue::from_static("application/json"))],
        ..HttpRequest::default()
    };
    let response = HttpClient::new(None, TIMEOUT)?.send(request).await?;
    let Reply { reasons } = serde_json::from_slice(&response.body)?;
    let failing = reasons.into_iter().filter(|one| !["", STARTING].contains(&one.details.as_str()));
    Ok(failing.map(|one| (one.class, one.details)).collect())
}
