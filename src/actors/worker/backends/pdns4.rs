//! PowerDNS driver: manages secondary zones through the HTTP API of PowerDNS Authoritative Server 4 or later.
//!
//! Invariant: a zone of another kind is never changed or deleted.

use std::net::SocketAddr;

use async_trait::async_trait;
use hyper::header::{HeaderName, HeaderValue};
use hyper::{Method, StatusCode};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::pool::Target;
use ordain_domain::pool::ownership::Evidence;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::guard::Guard;
use super::options::{Options, addresses, same_set};
use super::rest::{MAX_CONCURRENT_CALLS, Response, RestClient};
use super::{Backend, BackendError, Call, Effect, ZoneSpec};

#[derive(Debug)]
pub(super) struct Pdns4 {
    client: RestClient,
    zones_url: String,
    token: HeaderValue,
    masters: Vec<HostPort>,
    /// The id of the key, stored in PowerDNS, that signs its transfer requests.
    tsig_key: Option<String>,
    guard: Guard,
}

#[derive(Deserialize)]
struct Zone {
    #[serde(default)]
    name: String,
    kind: String,
    #[serde(default)]
    masters: Vec<String>,
    #[serde(default)]
    slave_tsig_key_ids: Vec<String>,
    /// Free text, in which the driver keeps the id of Ordain's zone.
    #[serde(default)]
    account: Option<String>,
}

impl Zone {
    fn is_secondary(&self) -> bool {
        matches!(self.kind.as_str(), "Slave" | "Secondary")
    }
}

impl Pdns4 {
    pub(super) fn new(target: &Target) -> Result<Self, BackendError> {
        let options = Options(target);
        let (origin, _ignored_path) = options.url("api_endpoint")?;
        Ok(Self {
            client: RestClient::new(options)?,
            zones_url: format!("{origin}/api/v1/servers/localhost/zones"),
            token: options.secret_header("api_token")?,
            masters: options.masters()?,
            guard: Guard::new(target),
            tsig_key: options.get("tsigkey_name").map(|name| object_id(&name.to_ascii_lowercase())),
        })
    }

    async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Response, BackendError> {
        let credential = (HeaderName::from_static("x-api-key"), self.token.clone());
        self.client.send(method, &format!("{}{path}", self.zones_url), Some(credential), body).await
    }

    /// The masters as PowerDNS prints them: without port 53.
    async fn printed_masters(&self) -> Result<Vec<String>, BackendError> {
        let masters = addresses(&self.masters).await?;
        Ok(masters.iter().map(|at| HostPort::new(at.ip().to_string(), at.port()).to_string()).collect())
    }

    /// Returns the zone if it exists, or a conflict if it is not a secondary zone.
    async fn secondary(&self, zone: &ZoneSpec) -> Result<Option<Zone>, BackendError> {
        let response = self.send(Method::GET, &format!("{}?rrsets=false", path_of(zone)), None).await?;
        // Versions before 4.2 answer 422 for an unknown zone.
        if response.is(StatusCode::UNPROCESSABLE_ENTITY) {
            return Ok(None);
        }
        match response.json_if_found::<Zone>()? {
            Some(found) if !found.is_secondary() => Err(BackendError::not_secondary(zone)),
            found => Ok(found),
        }
    }

    /// Returns a conflict unless the zone is Ordain's.
    async fn expect_own(&self, zone: &ZoneSpec, call: Call<'_>, found: &Zone) -> Result<(), BackendError> {
        let address = |text: &String| {
            let HostPort { host, port } = text.parse().ok()?;
            Some(SocketAddr::new(host.parse().ok()?, port))
        };
        let masters: Vec<SocketAddr> = found.masters.iter().filter_map(address).collect();
        let is_marked = found.account == Some(zone.id.to_string());
        self.guard.check_masters(zone, call, &masters, Evidence { is_marked, ..Evidence::default() }).await
    }
}

#[async_trait]
impl Backend for Pdns4 {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.add_with(zone, Call::default()).await
    }

    async fn add_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        let masters = self.printed_masters().await?;
        let (keys, path) = (self.tsig_key.as_slice(), path_of(zone));
        let wanted = |account: &str| {
            json!({
                "name": zone.name.key(), "kind": "Slave", "masters": masters, "slave_tsig_key_ids": keys,
                "account": account,
            })
        };
        let mark = zone.id.to_string();
        // Most zones are new, so try that first. Versions before 4.2 answer 422 if the zone exists.
        let response = self.send(Method::POST, "", Some(&wanted(&mark))).await?;
        if (response.is(StatusCode::CONFLICT) || response.is(StatusCode::UNPROCESSABLE_ENTITY))
            && let Some(found) = self.secondary(zone).await?
        {
            if same_set(&found.masters, &masters) && same_set(&found.slave_tsig_key_ids, keys) {
                // A zone from an earlier release gets its mark now, in case its masters are wrong later.
                if self.guard.is_on && found.account.is_none_or(|account| account.is_empty()) {
                    drop(self.send(Method::PUT, &path, Some(&wanted(&mark))).await);
                }
                return Ok(Effect::Unchanged);
            }
            self.expect_own(zone, call, &found).await?;
            let account = found.account.filter(|account| !account.is_empty()).unwrap_or(mark);
            self.send(Method::PUT, &path, Some(&wanted(&account))).await?.success()?;
            // A forced transfer would also replace a newer version, which may have keys that a restore has lost.
            return Ok(Effect::Changed);
        }
        response.success()?;
        // Only saves time: the NOTIFY that follows, or the server's next cycle, starts the transfer too.
        drop(self.send(Method::PUT, &format!("{path}/axfr-retrieve"), None).await);
        Ok(Effect::Changed)
    }

    async fn retransfer(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.send(Method::PUT, &format!("{}/axfr-retrieve", path_of(zone)), None).await?.success()?;
        Ok(Effect::Changed)
    }

    async fn list_zones(&self) -> Result<Option<Vec<Name>>, BackendError> {
        let masters = self.printed_masters().await?;
        let Some(zones) =
            self.send(Method::GET, "?dnssec=false", None).await?.json_if_found::<Vec<Zone>>()?
        else {
            return Ok(None);
        };
        let ours = zones.iter().filter(|zone| zone.is_secondary() && same_set(&zone.masters, &masters));
        Ok(Some(ours.filter_map(|zone| Name::parse(&zone.name).ok()).collect()))
    }

    fn paused_until(&self) -> Option<Instant> {
        self.client.rate_limit.paused_until()
    }

    async fn shown_masters(&self, zone: &ZoneSpec) -> Result<Vec<HostPort>, BackendError> {
        let masters = self.secondary(zone).await?.into_iter().flat_map(|found| found.masters);
        Ok(masters.filter_map(|master| master.parse().ok()).collect())
    }

    async fn probe(&self, zone: &ZoneSpec) -> Result<bool, BackendError> {
        // A list, because a server whose API is off also answers 404 for a zone.
        let query = format!("?zone={}&dnssec=false", zone.name.key());
        self.send(Method::GET, &query, None).await?.json::<Vec<Zone>>().map(|_| true)
    }

    fn max_concurrent_calls(&self) -> Option<usize> {
        Some(MAX_CONCURRENT_CALLS)
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Result<Effect, BackendError> {
        self.remove_with(zone, Call::removal(hard_delete)).await
    }

    async fn remove_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        let Some(found) = self.secondary(zone).await? else { return Ok(Effect::Unchanged) };
        self.expect_own(zone, call, &found).await?;
        self.send(Method::DELETE, &path_of(zone), None).await?.deleted()
    }
}

fn path_of(zone: &ZoneSpec) -> String {
    format!("/{}", object_id(&zone.name.key()))
}

/// The id of a zone or key: its absolute name, with `=XX` for each octet that is not safe in a URL.
fn object_id(name: &str) -> String {
    let escape = |byte: u8| match byte {
        b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-' => char::from(byte).to_string(),
        _ => format!("={byte:02X}"),
    };
    name.trim_end_matches('.').bytes().map(escape).chain([String::from(".")]).collect()
}
