//! Designate driver: manages SECONDARY zones in another Designate or Ordain through its REST API.
//!
//! Designate acts on a NOTIFY only if the sender is a master and answers on port 53. So while a name server stays
//! behind, the driver also calls `tasks/xfr`, first after two seconds.
//!
//! Invariant: a primary zone, or a zone of another project, is never changed or deleted.

use async_trait::async_trait;
use hyper::header::{DATE, HeaderName, HeaderValue};
use hyper::{Method, StatusCode};
use jiff::fmt::rfc2822::DateTimeParser;
use ordain_config::{KeystoneConfig, Settings};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::pool::Target;
use ordain_domain::service::deposit::{Change, Page};
use ordain_domain::time::Timestamp;
use ordain_net::http::{ProxyError, encoded};
use ordain_remote::keystone::{Keystone, KeystoneError};
use ordain_runtime::clock::Clock;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::OnceCell;
use tokio::time::Instant;

use super::guard::Guard;
use super::options::{Options, same_set};
use super::rest::{MAX_CONCURRENT_CALLS, Response, RestClient};
use super::{Backend, BackendError, Call, Effect, ZoneSpec};

#[derive(Debug)]
pub(super) struct Designate {
    client: RestClient,
    access: Access,
    masters: Vec<HostPort>,
    guard: Guard,
}

#[derive(Debug)]
enum Access {
    /// A fixed endpoint and token.
    Token(String, HeaderValue),
    Password(Box<Login>),
}

#[derive(Debug)]
struct Login {
    config: KeystoneConfig,
    clock: Clock,
    /// Overrides the service catalog.
    endpoint: Option<String>,
    region: Option<String>,
    keystone: OnceCell<Keystone>,
}

#[derive(Deserialize)]
struct Zones {
    zones: Vec<Zone>,
}

#[derive(Deserialize)]
struct Zone {
    id: String,
    name: String,
    #[serde(rename = "type")]
    kind: String,
    action: String,
    masters: Vec<String>,
}

/// True for a target as `ordain pool add-server` writes it.
pub(crate) fn is_second_server(target: &Target) -> bool {
    target.driver == "designate" && Options(target).get("auth_token").is_some()
}

/// The time in the `Date` header of a second server's response, whatever its status.
pub(crate) async fn second_server_time(target: &Target, clock: Clock) -> Option<Timestamp> {
    let server = Designate::new(target, clock).ok()?;
    let response = server.send(Method::GET, "?limit=1", None).await.ok()?;
    let date = DateTimeParser::new().parse_timestamp(response.http.headers.get(DATE)?.as_bytes()).ok()?;
    Some(Timestamp::from_micros(date.as_microsecond()))
}

/// The deposit of this deployment on a second server.
#[derive(Debug)]
pub(crate) struct DepositClient {
    server: Designate,
    path: String,
}

impl DepositClient {
    pub(crate) fn new(target: &Target, id: &str, clock: Clock) -> Result<Self, BackendError> {
        Ok(Self { server: Designate::new(target, clock)?, path: format!("deposits/{}", encoded(id)) })
    }

    /// Returns the head, and with `after` the next entries. `None` if the server keeps no deposits, as Designate.
    pub(crate) async fn read(&self, after: Option<&str>) -> Result<Option<Page>, BackendError> {
        let query = after.map(|name| format!("?after={}", encoded(name))).unwrap_or_default();
        self.server.send_to(Method::GET, &format!("{}{query}", self.path), None).await?.json_if_found()
    }

    /// Returns false if the deposit has another head than the change expects.
    pub(crate) async fn write(&self, change: &Change) -> Result<bool, BackendError> {
        #[derive(Deserialize)]
        struct Written {
            is_stored: bool,
        }
        let response = self.server.send_to(Method::POST, &self.path, Some(&json!(change))).await?;
        Ok(response.json::<Written>()?.is_stored)
    }
}

impl Designate {
    pub(super) fn new(target: &Target, clock: Clock) -> Result<Self, BackendError> {
        let options = Options(target);
        let url = |name: &str| options.url(name).map(|(origin, path)| origin + &path);
        let access = if options.get("auth_token").is_some() {
            Access::Token(url("endpoint")?, options.secret_header("auth_token")?)
        } else {
            let text = |name: &str| options.get(name).map(str::to_owned);
            let config = KeystoneConfig {
                auth_url: url("auth_url")?,
                username: options.required("username")?.to_owned(),
                password: options.required("password")?.to_owned().into(),
                project_name: options.required("project_name")?.to_owned(),
                user_domain_name: text("user_domain_name").unwrap_or_else(|| "Default".into()),
                project_domain_name: text("project_domain_name").unwrap_or_else(|| "Default".into()),
                user_domain_id: text("user_domain_id"),
                project_domain_id: text("project_domain_id"),
                service_type: text("service_type").unwrap_or_else(|| "dns".into()),
                ..Settings::default().auth.keystone
            };
            let endpoint = options.get("endpoint").map(|_| url("endpoint")).transpose()?;
            let (region, keystone) = (text("region_name"), OnceCell::new());
            Access::Password(Box::new(Login { config, clock, endpoint, region, keystone }))
        };
        Ok(Self {
            client: RestClient::new(options)?,
            access,
            masters: options.masters()?,
            guard: Guard::new(target),
        })
    }

    /// Returns the API's address and a token other than `expired`.
    async fn session(&self, expired: Option<&HeaderValue>) -> Result<(String, HeaderValue), BackendError> {
        let login = match &self.access {
            Access::Token(endpoint, token) => return Ok((endpoint.clone(), token.clone())),
            Access::Password(login) => login,
        };
        let http = self.client.http().await?;
        let connect = async || Keystone::over(http.clone(), login.config.clone(), login.clock);
        let session = login.keystone.get_or_init(connect).await.session(expired).await;
        let (token, catalog) = session.map_err(|error| match error {
            KeystoneError::Stranger { .. } => BackendError::misconfigured(error),
            _ => BackendError::unreachable(format!("{}: {error}", login.config.auth_url)),
        })?;
        let service = &login.config.service_type;
        let mut listed = catalog.find(service, "public");
        let listed = listed.find(|found| login.region.as_ref().is_none_or(|region| *region == found.region));
        let endpoint = login.endpoint.clone().or_else(|| listed.map(|found| found.url.clone()));
        let missing = || format!("the service catalog has no public {service} endpoint in the region");
        Ok((endpoint.ok_or_else(|| BackendError::misconfigured(missing()))?, token))
    }

    /// Sends a request below `/v2/zones`.
    async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Response, BackendError> {
        self.send_to(method, &format!("zones{path}"), body).await
    }

    /// Sends a request below `/v2/`, and once more with a new token after a 401.
    async fn send_to(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Response, BackendError> {
        let mut expired = None;
        loop {
            let (endpoint, token) = self.session(expired.as_ref()).await?;
            let url = format!("{}/v2/{path}", endpoint.trim_end_matches('/').trim_end_matches("/v2"));
            let credential = (HeaderName::from_static("x-auth-token"), token.clone());
            let response = self.client.send(method.clone(), &url, Some(credential), body).await?;
            if !response.is(StatusCode::UNAUTHORIZED) || expired.replace(token).is_some() {
                ProxyError::check(&method, &url, &response.http).map_err(BackendError::refused)?;
                return Ok(response);
            }
        }
    }

    fn has_our_masters(&self, zone: &Zone) -> bool {
        let stored: Vec<HostPort> = zone.masters.iter().filter_map(|at| at.parse().ok()).collect();
        same_set(&stored, &self.masters)
    }

    /// Returns the project's zone of this name, or a conflict if it is not a secondary zone.
    async fn secondary(&self, zone: &ZoneSpec) -> Result<Option<Zone>, BackendError> {
        let query = format!("?name={}", encoded(zone.name.as_str()));
        let Zones { zones } = self.send(Method::GET, &query, None).await?.json()?;
        // The filter is a pattern, so it can match other zones.
        match zones.into_iter().find(|found| found.name.eq_ignore_ascii_case(zone.name.as_str())) {
            Some(found) if found.kind != "SECONDARY" => Err(BackendError::not_secondary(zone)),
            found => Ok(found),
        }
    }
}

#[async_trait]
impl Backend for Designate {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.add_with(zone, Call::default()).await
    }

    async fn add_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        let masters: Vec<String> = self.masters.iter().map(HostPort::to_string).collect();
        let response = match self.secondary(zone).await? {
            None => {
                let body = json!({ "name": zone.name.as_str(), "type": "SECONDARY", "masters": masters });
                self.send(Method::POST, "", Some(&body)).await?
            }
            Some(found) if found.action == "DELETE" => {
                return Err(BackendError::refused("an earlier zone of this name is still being deleted"));
            }
            Some(found) => {
                if self.has_our_masters(&found) {
                    return Ok(Effect::Unchanged);
                }
                self.guard.check_sources(zone, call, &found.masters)?;
                let body = json!({ "masters": masters });
                self.send(Method::PATCH, &format!("/{}", encoded(&found.id)), Some(&body)).await?
            }
        };
        response.success().map(|_| Effect::Changed)
    }

    async fn retransfer(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        let Some(found) = self.secondary(zone).await? else { return Ok(Effect::Unchanged) };
        let path = format!("/{}/tasks/xfr", encoded(&found.id));
        self.send(Method::POST, &path, None).await?.success().map(|_| Effect::Changed)
    }

    async fn list_zones(&self) -> Result<Option<Vec<Name>>, BackendError> {
        let (mut names, mut marker) = (Vec::new(), String::new());
        loop {
            let query = format!("?type=SECONDARY&limit=max{marker}");
            let Zones { zones } = self.send(Method::GET, &query, None).await?.json()?;
            let Some(last) = zones.last() else { return Ok(Some(names)) };
            let next = format!("&marker={}", encoded(&last.id));
            if next == marker {
                return Err(BackendError::unreachable("the list of zones does not advance"));
            }
            marker = next;
            // A zone that the database lacks keeps the masters that it had when it was lost.
            let ours =
                zones.iter().filter(|zone| zone.action != "DELETE" && self.guard.had_all(&zone.masters));
            names.extend(ours.filter_map(|zone| Name::parse(&zone.name).ok()));
        }
    }

    /// After a NOTIFY, Designate asks the sender for the serial on port 53, whatever the port of its master.
    fn needs_transfer_request(&self) -> bool {
        true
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
        match self.secondary(zone).await? {
            Some(found) if found.action != "DELETE" => {
                self.guard.check_sources(zone, call, &found.masters)?;
                self.send(Method::DELETE, &format!("/{}", encoded(&found.id)), None).await?.deleted()
            }
            _ => Ok(Effect::Unchanged),
        }
    }
}
