//! The join code: all that the first server needs to know of a secondary one, as a line to copy.
//!
//! Invariant: it holds a token, so no error quotes it.

use std::net::{IpAddr, SocketAddr, UdpSocket};

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ordain_domain::auth::static_token::SecretToken;
use ordain_domain::ids::TargetId;
use ordain_domain::pool::Target;
use serde::{Deserialize, Serialize};

use super::Setup;
use super::add_server::host_port;

/// A changed format needs another prefix.
const PREFIX: &str = "ordain-join-1:";

#[derive(Serialize, Deserialize)]
pub(super) struct JoinCode {
    /// As for `--ns`.
    pub(super) server: String,
    /// Where the first server reaches its name server.
    pub(super) dns: SocketAddr,
    pub(super) api: SocketAddr,
    /// The addresses that its transfers may come from.
    pub(super) sources: Vec<IpAddr>,
    /// Where it reaches the first server's name server.
    pub(super) primary: SocketAddr,
    pub(super) token: String,
    /// The self-signed certificate of its API, in PEM.
    pub(super) certificate: String,
    /// False for a server that release 0.6.0 or earlier has set up, whose `allow_masters` has only `primary`.
    #[serde(default)]
    pub(super) takes_any_master: bool,
}

impl JoinCode {
    /// Makes a certificate for the API, and also returns its private key.
    pub(super) fn new(
        setup: &Setup,
        primary: SocketAddr,
        token: &SecretToken,
    ) -> anyhow::Result<(Self, String)> {
        let public = setup.own.address_like(primary.ip())?;
        let listener = setup.dns.iter().find(|at| at.is_ipv4() == public.is_ipv4()).or(setup.dns.first());
        let certified =
            rcgen::generate_simple_self_signed([public.to_string(), setup.own.host().to_owned()])?;
        let mut sources = setup.own.addresses.clone();
        // Behind NAT, the first server sees only the public address.
        sources.extend(source_towards(primary).filter(|ip| setup.local.has(public) && !sources.contains(ip)));
        let code = Self {
            server: format!("{}={}", setup.own.host(), setup.own.joined_addresses(",")),
            dns: SocketAddr::new(public, listener.context("there is no DNS address")?.port()),
            api: SocketAddr::new(public, setup.api.port()),
            sources,
            primary,
            token: token.reveal().to_owned(),
            certificate: certified.cert.pem(),
            takes_any_master: true,
        };
        Ok((code, certified.signing_key.serialize_pem()))
    }

    /// The server as a pool's target, for requests to its API before there is a pool.
    pub(super) fn target(&self) -> Target {
        let options = [
            ("endpoint", format!("https://{}", self.api)),
            ("auth_token", self.token.clone()),
            ("ca_pem", self.certificate.clone()),
        ];
        Target {
            id: TargetId::random(),
            driver: String::from("designate"),
            description: None,
            masters: vec![host_port(self.primary)],
            options: options.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
            tsigkey_id: None,
        }
    }

    pub(super) fn encode(&self) -> anyhow::Result<String> {
        Ok(format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(serde_json::to_vec(self)?)))
    }

    pub(super) fn decode(text: &str) -> anyhow::Result<Self> {
        let encoded = text.strip_prefix(PREFIX).with_context(|| {
            format!("a join code begins with {PREFIX} and comes from `ordain init --secondary-of` on the second server")
        })?;
        let code = URL_SAFE_NO_PAD.decode(encoded).ok().and_then(|json| serde_json::from_slice(&json).ok());
        code.context("the join code is incomplete or damaged; copy its whole line")
    }
}

/// The address that this host's routes choose for a server. Connecting a UDP socket sends nothing.
fn source_towards(server: SocketAddr) -> Option<IpAddr> {
    let socket = UdpSocket::bind(if server.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" }).ok()?;
    socket.connect(server).ok()?;
    Some(socket.local_addr().ok()?.ip())
}
