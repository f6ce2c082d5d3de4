//! NS1 driver: manages secondary zones through the REST API of IBM NS1 Connect.
//!
//! Invariant: a zone that is not a secondary zone is never changed or deleted.

use std::net::{IpAddr, SocketAddr};

use async_trait::async_trait;
use hyper::Method;
use hyper::header::{HeaderName, HeaderValue};
use ordain_config::Password;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::pool::Target;
use ordain_domain::pool::ownership::Evidence;
use ordain_net::http::encoded;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::guard::Guard;
use super::options::{Options, addresses, same_set};
use super::rest::{MAX_CONCURRENT_CALLS, Response, RestClient};
use super::{Backend, BackendError, Call, Effect, ZoneSpec};

#[derive(Debug)]
pub(super) struct Ns1 {
    client: RestClient,
    origin: String,
    token: HeaderValue,
    masters: Vec<HostPort>,
    tsig: Tsig,
    tsig_secret: Option<Password>,
    guard: Guard,
}

#[derive(Deserialize)]
struct Zone {
    secondary: Option<Secondary>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Secondary {
    enabled: bool,
    primary_ip: Option<IpAddr>,
    primary_port: Option<u16>,
    other_ips: Vec<IpAddr>,
    other_ports: Vec<u16>,
    tsig: Option<Tsig>,
}

/// A TSIG key without its secret, which NS1 returns only encrypted.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Tsig {
    enabled: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    hash: Option<String>,
}

impl Secondary {
    fn masters(&self) -> Vec<SocketAddr> {
        let ports = self.other_ports.iter().copied().chain(std::iter::repeat(HostPort::DNS));
        let first = self.primary_ip.map(|ip| (ip, self.primary_port.unwrap_or(HostPort::DNS)));
        first.into_iter().chain(self.other_ips.iter().copied().zip(ports)).map(SocketAddr::from).collect()
    }

    fn signs_with(&self, wanted: &Tsig) -> bool {
        self.tsig.as_ref().filter(|tsig| tsig.enabled).unwrap_or(&Tsig::default()) == wanted
    }
}

impl Ns1 {
    pub(super) fn new(target: &Target) -> Result<Self, BackendError> {
        let options = Options(target);
        let key = options.all_or_none(["tsigkey_name", "tsigkey_hash", "tsigkey_value"])?;
        Ok(Self {
            client: RestClient::new(options)?,
            origin: options.url("api_endpoint")?.0,
            token: options.secret_header("api_token")?,
            masters: options.masters()?,
            guard: Guard::new(target),
            tsig: Tsig {
                enabled: key.is_some(),
                name: key.map(|[name, ..]| name.to_owned()),
                hash: key.map(|[_, hash, _]| hash.to_owned()),
            },
            tsig_secret: key.map(|[.., secret]| secret.to_owned().into()),
        })
    }

    async fn send(
        &self,
        method: Method,
        zone: &ZoneSpec,
        body: Option<&Value>,
    ) -> Result<Response, BackendError> {
        let query = if method == Method::GET { "?records=false" } else { "" };
        let url = format!("{}/v1/zones/{}{query}", self.origin, encoded(&zone.relative_name()));
        let credential = (HeaderName::from_static("x-nsone-key"), self.token.clone());
        self.client.send(method, &url, Some(credential), body).await
    }

    /// Returns the zone's settings if it exists, or a conflict if it is not a secondary zone.
    async fn secondary(&self, zone: &ZoneSpec) -> Result<Option<Secondary>, BackendError> {
        match self.send(Method::GET, zone, None).await?.json_if_found()? {
            None => Ok(None),
            Some(Zone { secondary: Some(secondary) }) if secondary.enabled => Ok(Some(secondary)),
            Some(_) => Err(BackendError::not_secondary(zone)),
        }
    }
}

#[async_trait]
impl Backend for Ns1 {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.add_with(zone, Call::default()).await
    }

    async fn add_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        let masters = addresses(&self.masters).await?;
        let method = match self.secondary(zone).await? {
            Some(found) if same_set(&found.masters(), &masters) && found.signs_with(&self.tsig) => {
                return Ok(Effect::Unchanged);
            }
            // In this API, PUT creates and POST updates.
            Some(found) => {
                self.guard.check_masters(zone, call, &found.masters(), Evidence::default()).await?;
                Method::POST
            }
            None => Method::PUT,
        };
        let (first, others) =
            masters.split_first().ok_or_else(|| BackendError::unreachable("no master has an address"))?;
        let mut tsig = json!(self.tsig);
        if let (Some(fields), Some(secret)) = (tsig.as_object_mut(), &self.tsig_secret) {
            fields.insert("key".into(), secret.secret().into());
        }
        let body = json!({ "zone": zone.relative_name(), "secondary": {
            "enabled": true,
            "primary_ip": first.ip(),
            "primary_port": first.port(),
            "other_ips": others.iter().map(SocketAddr::ip).collect::<Vec<_>>(),
            "other_ports": others.iter().map(SocketAddr::port).collect::<Vec<_>>(),
            "tsig": tsig,
        }});
        self.send(method, zone, Some(&body)).await?.success().map(|_| Effect::Changed)
    }

    fn paused_until(&self) -> Option<Instant> {
        self.client.rate_limit.paused_until()
    }

    async fn probe(&self, zone: &ZoneSpec) -> Result<bool, BackendError> {
        self.secondary(zone).await.map(|_| true)
    }

    fn max_concurrent_calls(&self) -> Option<usize> {
        Some(MAX_CONCURRENT_CALLS)
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Result<Effect, BackendError> {
        self.remove_with(zone, Call::removal(hard_delete)).await
    }

    async fn remove_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        let Some(found) = self.secondary(zone).await? else { return Ok(Effect::Unchanged) };
        self.guard.check_masters(zone, call, &found.masters(), Evidence::default()).await?;
        self.send(Method::DELETE, zone, None).await?.deleted()
    }
}
