//! NSD driver: adds and removes zones over the control protocol of `nsd-control`, one TLS connection per command.
//!
//! NSD takes a zone's masters from a pattern in its configuration, so the driver manages only the zone's pattern.
//!
//! Invariants:
//! - A zone that `nsd.conf` defines, or a primary zone, is never changed or deleted.
//! - A command's arguments contain no white space.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::pool::options::{CA_PEM, CERT_PEM, KEY_PEM};
use ordain_domain::pool::ownership::DEFAULT_NSD_PATTERN;
use ordain_domain::pool::{NSD_CONTROL_PORT, Target};
use ordain_net::tls::{ClientTls, Pem};
use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::OnceCell;
use tokio_rustls::TlsConnector;

use super::guard::Guard;
use super::options::{Options, invalid};
use super::{Backend, BackendError, Call, Effect, ZoneSpec};

/// NSD drops control connections beyond ten, and several workers share them.
const MAX_CONNECTIONS: usize = 2;
/// The status of a million zones fits.
const MAX_REPLY_BYTES: u64 = 256 << 20;

#[derive(Debug)]
pub(super) struct Nsd4 {
    at: HostPort,
    server_name: ServerName<'static>,
    pattern: String,
    guard: Guard,
    timeout: Duration,
    credentials: ClientTls,
    /// Loaded at the first command, because pools are validated on machines that lack the files.
    tls: OnceCell<Arc<rustls::ClientConfig>>,
}

impl Nsd4 {
    pub(super) fn new(target: &Target) -> Result<Self, BackendError> {
        let options = Options(target);
        let host = options.get("host").unwrap_or("127.0.0.1");
        let port = options.port("control_port")?.or(options.port("port")?).unwrap_or(NSD_CONTROL_PORT);
        let pattern = options.get("pattern").unwrap_or(DEFAULT_NSD_PATTERN);
        if !is_one_word(pattern) {
            return Err(invalid("pattern", pattern));
        }
        options.warn_if_unverified("verify_ssl", "ca_certs");
        options.warn_if_unverified("check_hostname", "ca_certs");
        let pem =
            |file, text, default: &str| options.pem(file, text).unwrap_or_else(|| Pem::File(default.into()));
        let authorities = pem("ca_certs", CA_PEM, "/etc/nsd/nsd_server.pem");
        let cert = pem("certfile", CERT_PEM, "/etc/nsd/nsd_control.pem");
        let key = pem("keyfile", KEY_PEM, "/etc/nsd/nsd_control.key");
        Ok(Self {
            at: HostPort::new(host, port),
            server_name: ServerName::try_from(host.to_owned()).map_err(|_| invalid("host", host))?,
            pattern: pattern.to_owned(),
            guard: Guard::new(target),
            timeout: options.timeout("timeout")?,
            credentials: ClientTls {
                authorities: Some(authorities),
                pinned: true,
                identity: Some((cert, key)),
            },
            tls: OnceCell::new(),
        })
    }

    async fn run(&self, command: &str) -> Result<String, BackendError> {
        let load = async || {
            let mut config = self.credentials.load().map_err(BackendError::misconfigured)?;
            // NSD issues session tickets, but fails a handshake that uses one.
            config.resumption = rustls::client::Resumption::disabled();
            Ok::<_, BackendError>(Arc::new(config))
        };
        let connector = TlsConnector::from(Arc::clone(self.tls.get_or_try_init(load).await?));
        let exchange = async {
            let stream = TcpStream::connect((self.at.host.as_str(), self.at.port)).await?;
            stream.set_nodelay(true)?;
            let mut stream = connector.connect(self.server_name.clone(), stream).await?;
            stream.write_all(format!("NSDCT1 {command}\n").as_bytes()).await?;
            stream.flush().await?;
            let mut reply = String::new();
            stream.take(MAX_REPLY_BYTES).read_to_string(&mut reply).await?;
            Ok::<_, io::Error>(reply)
        };
        let reply = tokio::time::timeout(self.timeout, exchange).await;
        let reply = reply.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        reply.map_err(|error| BackendError::unreachable(format!("NSD control at {}: {error}", self.at)))
    }

    /// Runs a command that changes a zone.
    async fn change(&self, command: &str) -> Result<Effect, BackendError> {
        let reply = self.run(command).await?;
        match reply.lines().last() {
            Some("ok") => Ok(Effect::Changed),
            _ => Err(refused(&reply)),
        }
    }

    /// Returns the zone's pattern if the zone exists, or a conflict if it was not added as a secondary zone.
    async fn pattern_of(&self, zone: &ZoneSpec) -> Result<Option<String>, BackendError> {
        let reply = self.run(&format!("zonestatus {}", argument(zone)?)).await?;
        let field = |name: &str| reply.lines().find_map(|line| line.trim().strip_prefix(name));
        match (field("state: "), field("pattern: ")) {
            (None, _) if reply.contains("not configured") => Ok(None),
            (None, _) => Err(refused(&reply)),
            (Some("master" | "primary"), _) => Err(BackendError::not_secondary(zone)),
            (Some(_), Some(pattern)) => Ok(Some(pattern.to_owned())),
            (Some(_), None) => {
                Err(BackendError::Conflict { name: zone.name.clone(), reason: "nsd.conf defines it".into() })
            }
        }
    }
}

#[async_trait]
impl Backend for Nsd4 {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.add_with(zone, Call::default()).await
    }

    async fn add_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        let arguments = format!("{} {}", argument(zone)?, self.pattern);
        // Most zones are new, so try that first.
        let reply = self.run(&format!("addzone {arguments}")).await?;
        if reply.trim() == "ok" {
            return Ok(Effect::Changed);
        }
        if !reply.contains("already exists") {
            return Err(refused(&reply));
        }
        match self.pattern_of(zone).await? {
            Some(pattern) if pattern == self.pattern => Ok(Effect::Unchanged),
            Some(pattern) => {
                self.guard.check_sources(zone, call, &[pattern])?;
                self.change(&format!("changezone {arguments}")).await
            }
            None => Err(BackendError::refused("the zone was removed while it was being added")),
        }
    }

    async fn retransfer(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.change(&format!("force_transfer {}", argument(zone)?)).await
    }

    async fn list_zones(&self) -> Result<Option<Vec<Name>>, BackendError> {
        let reply = self.run("zonestatus").await?;
        if reply.starts_with("error") {
            return Err(refused(&reply));
        }
        // Each zone has a line with its name, followed by indented fields.
        let (mut zones, mut name) = (Vec::new(), None);
        for line in reply.lines() {
            if let Some(text) = line.strip_prefix("zone:") {
                name = Name::parse(&format!("{}.", text.trim().trim_end_matches('.'))).ok();
            } else if line.trim().strip_prefix("pattern: ") == Some(&self.pattern) {
                zones.extend(name.take());
            }
        }
        Ok(Some(zones))
    }

    async fn probe(&self, zone: &ZoneSpec) -> Result<bool, BackendError> {
        self.pattern_of(zone).await.map(|_| true)
    }

    fn max_concurrent_calls(&self) -> Option<usize> {
        Some(MAX_CONNECTIONS)
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Result<Effect, BackendError> {
        self.remove_with(zone, Call::removal(hard_delete)).await
    }

    async fn remove_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        let Some(pattern) = self.pattern_of(zone).await? else { return Ok(Effect::Unchanged) };
        self.guard.check_sources(zone, call, &[pattern])?;
        self.change(&format!("delzone {}", argument(zone)?)).await
    }
}

fn argument(zone: &ZoneSpec) -> Result<&str, BackendError> {
    let name = zone.name.as_str();
    if is_one_word(name) { Ok(name) } else { Err(invalid("zone name for NSD", name)) }
}

fn is_one_word(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_graphic())
}

fn refused(reply: &str) -> BackendError {
    BackendError::refused(format!("NSD replied {:?}", reply.trim()))
}
