//! Akamai driver: manages secondary zones through the Edge DNS API v2, with EdgeGrid request signatures.
//!
//! Invariant: a zone that is not a secondary zone is never changed or deleted.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use hyper::header::AUTHORIZATION;
use hyper::{Method, StatusCode};
use ordain_config::Password;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::pool::Target;
use ordain_domain::pool::ownership::Evidence;
use ordain_net::http::encoded;
use ordain_runtime::clock::Clock;
use ring::{digest, hmac};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use tokio::time::Instant;
use uuid::Uuid;

use super::guard::Guard;
use super::options::{Options, addresses, same_set, secret_header};
use super::rest::{MAX_CONCURRENT_CALLS, Response, RestClient};
use super::{Backend, BackendError, Call, Effect, ZoneSpec};

/// A deletion is a job, whose status is polled this often and this many times per attempt.
const DELETE_POLL_INTERVAL: Duration = Duration::from_secs(1);
const DELETE_POLLS: u32 = 10;

#[derive(Debug)]
pub(super) struct AkamaiV2 {
    client: RestClient,
    clock: Clock,
    origin: String,
    client_token: Password,
    client_secret: Password,
    access_token: Password,
    /// The query string that assigns a new zone to a contract and group.
    contract: String,
    masters: Vec<HostPort>,
    /// The key's name, algorithm and secret.
    tsig: Option<(String, String, Password)>,
    guard: Guard,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Zone {
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    masters: Vec<IpAddr>,
    tsig_key: Option<Value>,
    /// An update replaces the zone's settings, so the others are sent back.
    #[serde(flatten)]
    others: Map<String, Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct DeleteJob {
    request_id: String,
    #[serde(default)]
    is_complete: bool,
    #[serde(default)]
    failure_count: u32,
}

impl AkamaiV2 {
    pub(super) fn new(target: &Target, clock: Clock) -> Result<Self, BackendError> {
        let options = Options(target);
        options.expect_masters_on_port_53()?;
        let secret = |name: &str| options.required(name).map(|text| Password::from(text.to_owned()));
        let group = options.get("akamai_gid").map_or_else(String::new, |id| format!("&gid={}", encoded(id)));
        let key = options.all_or_none(["tsig_key_name", "tsig_key_algorithm", "tsig_key_secret"])?;
        Ok(Self {
            client: RestClient::new(options)?,
            clock,
            origin: options.url("akamai_host")?.0,
            client_token: secret("akamai_client_token")?,
            client_secret: secret("akamai_client_secret")?,
            access_token: secret("akamai_access_token")?,
            contract: format!("?contractId={}{group}", encoded(options.required("akamai_contract_id")?)),
            masters: options.masters()?,
            guard: Guard::new(target),
            tsig: key
                .map(|[name, algorithm, secret]| (name.into(), algorithm.into(), secret.to_owned().into())),
        })
    }

    /// Builds the EdgeGrid `Authorization` header. Bodies are far below the 128 KiB that the signature covers.
    fn authorization(&self, method: &Method, path: &str, body: Option<&Value>) -> String {
        let sign = |key: &str, text: &str| {
            BASE64.encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), text.as_bytes()))
        };
        let now = jiff::Timestamp::from_second(self.clock.now().seconds()).unwrap_or_default();
        let timestamp = now.strftime("%Y%m%dT%H:%M:%S+0000").to_string();
        let header = format!(
            "EG1-HMAC-SHA256 client_token={};access_token={};timestamp={timestamp};nonce={};",
            self.client_token.secret(),
            self.access_token.secret(),
            Uuid::new_v4()
        );
        let hash = |body: &Value| BASE64.encode(digest::digest(&digest::SHA256, body.to_string().as_bytes()));
        let hash = body.filter(|_| method == Method::POST).map(hash).unwrap_or_default();
        let (scheme, host) = self.origin.split_once("://").unwrap_or_default();
        let signed = [method.as_str(), scheme, host, path, "", &hash, &header].join("\t");
        format!("{header}signature={}", sign(&sign(self.client_secret.secret(), &timestamp), &signed))
    }

    async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Response, BackendError> {
        let path = format!("/config-dns/v2/zones{path}");
        let sign = || Ok(Some((AUTHORIZATION, secret_header(&self.authorization(&method, &path, body))?)));
        self.client.send_signed(&method, &format!("{}{path}", self.origin), sign, body).await
    }

    /// Returns the zone if it exists, or a conflict if it is not a secondary zone.
    async fn secondary(&self, zone: &ZoneSpec) -> Result<Option<Zone>, BackendError> {
        match self.send(Method::GET, &path_of(zone), None).await?.json_if_found::<Zone>()? {
            Some(found) if !found.kind.eq_ignore_ascii_case("secondary") => {
                Err(BackendError::not_secondary(zone))
            }
            found => Ok(found),
        }
    }

    /// Returns a conflict unless the zone is Ordain's.
    async fn expect_own(&self, zone: &ZoneSpec, call: Call<'_>, found: &Zone) -> Result<(), BackendError> {
        let masters: Vec<SocketAddr> = found.masters.iter().map(|ip| (*ip, HostPort::DNS).into()).collect();
        let is_marked = found.others.get("comment").and_then(Value::as_str) == Some(&comment(zone));
        self.guard.check_masters(zone, call, &masters, Evidence { is_marked, ..Evidence::default() }).await
    }

    /// Starts a deletion. Akamai's safety checks keep a zone that still gets queries, and not every account may skip them.
    async fn start_deletion(&self, zone: &ZoneSpec) -> Result<DeleteJob, BackendError> {
        let body = json!({ "zones": [zone.relative_name()] });
        let forced = self.send(Method::POST, "/delete-requests?bypassSafetyChecks=true", Some(&body)).await?;
        if !forced.is(StatusCode::FORBIDDEN) {
            return forced.json();
        }
        self.send(Method::POST, "/delete-requests", Some(&body)).await?.json()
    }
}

#[async_trait]
impl Backend for AkamaiV2 {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.add_with(zone, Call::default()).await
    }

    async fn add_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        let masters: Vec<IpAddr> = addresses(&self.masters).await?.iter().map(SocketAddr::ip).collect();
        let key = self.tsig.as_ref().map(|(name, algorithm, secret)| {
            json!({ "name": name, "algorithm": algorithm, "secret": secret.secret() })
        });
        let (method, path, mut fields) = match self.secondary(zone).await? {
            Some(found) if same_set(&found.masters, &masters) && found.tsig_key == key => {
                return Ok(Effect::Unchanged);
            }
            Some(found) => {
                self.expect_own(zone, call, &found).await?;
                (Method::PUT, path_of(zone), found.others)
            }
            None => {
                let comment = ("comment".into(), comment(zone).into());
                (Method::POST, self.contract.clone(), Map::from_iter([comment]))
            }
        };
        fields.insert("zone".into(), zone.relative_name().into());
        fields.insert("type".into(), "SECONDARY".into());
        fields.insert("masters".into(), json!(masters));
        fields.extend(key.map(|key| ("tsigKey".into(), key)));
        self.send(method, &path, Some(&fields.into())).await?.success().map(|_| Effect::Changed)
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
        self.expect_own(zone, call, &found).await?;
        let path = format!("/delete-requests/{}", encoded(&self.start_deletion(zone).await?.request_id));
        for _ in 0..DELETE_POLLS {
            let job: DeleteJob = self.send(Method::GET, &path, None).await?.json()?;
            if job.is_complete && job.failure_count == 0 {
                return Ok(Effect::Changed);
            }
            if job.is_complete {
                let result: Value = self.send(Method::GET, &format!("{path}/result"), None).await?.json()?;
                let reason = result.pointer("/failedZones/0/failureReason").and_then(Value::as_str);
                return Err(BackendError::refused(format!(
                    "deletion failed: {}",
                    reason.unwrap_or("no reason")
                )));
            }
            tokio::time::sleep(DELETE_POLL_INTERVAL).await;
        }
        Err(BackendError::refused("the deletion has not finished yet"))
    }
}

fn path_of(zone: &ZoneSpec) -> String {
    format!("/{}", encoded(&zone.relative_name()))
}

fn comment(zone: &ZoneSpec) -> String {
    format!("Ordain zone {}", zone.id)
}
