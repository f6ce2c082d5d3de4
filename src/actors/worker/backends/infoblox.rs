//! Infoblox driver: manages zones through the WAPI of NIOS.
//!
//! The driver moves a zone to `ns_group` if the zone is in another group with external primaries.
//!
//! Without `dns_view`, Designate named its views `None.…`. The driver finds zones in those views too. If a project
//! has such a view, the driver adds the project's new zones there.
//!
//! The grid takes a zone's masters from a name server group, in which they are external primaries, so the driver manages
//! only the zone's group.
//!
//! Invariants:
//! - A zone whose primary is a grid member is never changed or deleted.
//! - Deleting a zone deletes no zone below it, although the grid does that by default.
//! - After a change, the driver reports success only once the grid was asked to restart its DNS service.

mod name;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use hyper::header::{AUTHORIZATION, COOKIE, HeaderValue, SET_COOKIE};
use hyper::{Method, StatusCode};
use ordain_domain::ids::ProjectId;
use ordain_domain::pool::Target;
use ordain_domain::pool::options::{CERT_PEM, KEY_PEM};
use ordain_net::http::encoded;
use ordain_net::tls::Pem;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::Instant;

use self::name::WapiName;
use super::guard::Guard;
use super::options::{Options, boolean, secret_header};
use super::rest::{MAX_CONCURRENT_CALLS, Response, RestClient};
use super::{Backend, BackendError, Call, Effect, ZoneSpec};

/// What Designate puts into a view's name in place of an option that is not set.
const UNSET_IN_DESIGNATE: &str = "None";

#[derive(Debug)]
pub(super) struct Infoblox {
    client: RestClient,
    base: String,
    /// Absent if a client certificate authenticates.
    basic_auth: Option<HeaderValue>,
    /// The session cookie, which saves the grid a login per request.
    cookie: parking_lot::Mutex<Option<HeaderValue>>,
    dns_view: String,
    /// What the names of the projects' DNS views may begin with, in order of preference. Empty unless each project has
    /// a network view and a DNS view of its own.
    project_view_prefixes: Vec<String>,
    network_view: String,
    ns_group: String,
    guard: Guard,
    /// The number of changes so far, and how many of them a restart has covered.
    changes: AtomicU64,
    restarted_after: Mutex<u64>,
    /// The grid did not permit the latest restart.
    is_restart_denied: AtomicBool,
}

/// Any WAPI object, with the fields that the driver reads.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Object {
    #[serde(rename = "_ref")]
    reference: String,
    name: String,
    fqdn: String,
    prefix: String,
    view: String,
    ns_group: String,
    primary_type: String,
}

impl Infoblox {
    pub(super) fn new(target: &Target) -> Result<Self, BackendError> {
        let options = Options(target);
        options.expect_masters_on_port_53()?;
        let base = if options.get("wapi_host").is_some() || options.get("wapi_url").is_none() {
            let version = options.get("wapi_version").unwrap_or("2.10");
            format!("{}/wapi/v{}", options.url("wapi_host")?.0, encoded(version))
        } else {
            options.url("wapi_url").map(|(origin, path)| origin + &path)?
        };
        let mut client = RestClient::new(options)?;
        // As in Designate, `sslverify` is a boolean or the path of a CA file.
        let ca_file = options.get("sslverify").filter(|text| boolean(text).is_none());
        client.tls.authorities = client.tls.authorities.take().or(ca_file.map(|file| Pem::File(file.into())));
        options.warn_if_unverified("sslverify", "api_ca_cert");
        client.tls.identity = options
            .pem("cert", CERT_PEM)
            .map(|cert| (cert.clone(), options.pem("key", KEY_PEM).unwrap_or(cert)));
        let basic_auth = if client.tls.identity.is_some() {
            None
        } else {
            let login = format!("{}:{}", options.required("username")?, options.required("password")?);
            Some(secret_header(&format!("Basic {}", BASE64.encode(login)))?)
        };
        let dns_view = options.get("dns_view").unwrap_or("default");
        let mut project_view_prefixes = Vec::new();
        if options.flag("multi_tenant")?.unwrap_or(false) {
            let designates = options.get("dns_view").is_none().then_some(UNSET_IN_DESIGNATE);
            project_view_prefixes
                .extend(designates.into_iter().chain([dns_view]).map(|view| format!("{view}.")));
        }
        Ok(Self {
            client,
            base,
            basic_auth,
            cookie: parking_lot::Mutex::default(),
            dns_view: dns_view.to_owned(),
            project_view_prefixes,
            network_view: options.get("network_view").unwrap_or("default").to_owned(),
            ns_group: options.required("ns_group")?.to_owned(),
            guard: Guard::new(target),
            changes: AtomicU64::new(0),
            restarted_after: Mutex::new(0),
            is_restart_denied: AtomicBool::new(false),
        })
    }

    /// Sends a request with the session cookie, and with the credentials if there is none or it has expired.
    async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Response, BackendError> {
        let url = format!("{}/{path}", self.base);
        let cookie = self.cookie.lock().clone();
        if let Some(cookie) = cookie {
            let response = self.client.send(method.clone(), &url, Some((COOKIE, cookie)), body).await?;
            if !response.is(StatusCode::UNAUTHORIZED) {
                return Ok(response);
            }
        }
        let credential = self.basic_auth.clone().map(|value| (AUTHORIZATION, value));
        let response = self.client.send(method, &url, credential, body).await?;
        let cookies = response.http.headers.get_all(SET_COOKIE).iter();
        let mut cookies = cookies.filter_map(|value| value.to_str().ok()?.split(';').next());
        *self.cookie.lock() =
            cookies.find(|cookie| cookie.starts_with("ibapauth=")).and_then(|text| secret_header(text).ok());
        Ok(response)
    }

    async fn search(&self, query: &str) -> Result<Vec<Object>, BackendError> {
        self.send(Method::GET, query, None).await?.json()
    }

    /// Returns the zone's copies in the target's views: those in its group, or else a secondary zone of a group that the
    /// target adopts from. Any other zone of this name is a conflict.
    async fn secondaries(
        &self,
        zone: &ZoneSpec,
        name: &WapiName,
        call: Call<'_>,
    ) -> Result<Vec<Object>, BackendError> {
        let fields = "view,ns_group,primary_type,prefix";
        let mut found =
            self.search(&format!("zone_auth?fqdn={}&_return_fields={fields}", encoded(&name.fqdn))).await?;
        // A zone stays in its first project's view if its owner changes.
        found.retain(|found| {
            found.view == self.dns_view
                || self.project_view_prefixes.iter().any(|prefix| found.view.starts_with(prefix))
        });
        // Classless zones of different names can stand for the same network.
        let (named, renamed): (Vec<_>, Vec<_>) = found.into_iter().partition(|found| {
            name.prefix.as_ref().is_none_or(|prefix| found.prefix.eq_ignore_ascii_case(prefix))
        });
        let (ours, others): (Vec<_>, Vec<_>) =
            named.into_iter().partition(|found| found.ns_group == self.ns_group);
        if !ours.is_empty() {
            return Ok(ours);
        }
        match (others.into_iter().next(), renamed.first()) {
            (Some(found), _) if found.primary_type == "External" => {
                self.guard.check_sources(zone, call, std::slice::from_ref(&found.ns_group))?;
                Ok(vec![found])
            }
            (Some(_), _) => Err(BackendError::not_secondary(zone)),
            (None, Some(found)) => Err(BackendError::Conflict {
                name: zone.name.clone(),
                reason: format!("the network {} has a zone with the prefix {:?}", name.fqdn, found.prefix),
            }),
            (None, None) => Ok(Vec::new()),
        }
    }

    /// Returns the project's DNS view, creating it and its network view if needed. The names are Designate's.
    async fn view_of(&self, project: &ProjectId) -> Result<String, BackendError> {
        let query = format!("networkview?*TenantID={}&_return_fields=name", encoded(project.as_str()));
        let network_view = match self.search(&query).await?.pop() {
            Some(found) => found.name,
            None => {
                let name = format!("{}.{}", self.network_view, project.as_str());
                let body = json!({ "name": name, "extattrs": { "TenantID": { "value": project.as_str() } } });
                self.send(Method::POST, "networkview", Some(&body)).await?.success()?;
                name
            }
        };
        for prefix in &self.project_view_prefixes {
            let name = format!("{prefix}{network_view}");
            if !self.search(&format!("view?name={}", encoded(&name))).await?.is_empty() {
                return Ok(name);
            }
        }
        let name = format!("{}.{network_view}", self.dns_view);
        let body = json!({ "name": name, "network_view": network_view });
        self.send(Method::POST, "view", Some(&body)).await?.success()?;
        Ok(name)
    }

    /// Sends a request that needs a [restart](Self::restart) afterwards.
    async fn change(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Response, BackendError> {
        // Counted before too, because a request without a response may have taken effect.
        self.changes.fetch_add(1, Ordering::SeqCst);
        let response = self.send(method, path, body).await;
        self.changes.fetch_add(1, Ordering::SeqCst);
        response
    }

    /// Deletes a zone and leaves the zones below it. If WAPI rejects the argument for that, there must be none.
    async fn delete(&self, zone: &ZoneSpec, found: &Object) -> Result<(), BackendError> {
        let response =
            self.change(Method::DELETE, &format!("{}?remove_subzones=false", found.reference), None).await?;
        if !response.is(StatusCode::BAD_REQUEST) {
            return response.success().map(drop);
        }
        // Unlike `fqdn`, `parent` takes the DNS name of a reverse zone.
        let filter = format!("parent={}&view={}", encoded(&zone.relative_name()), encoded(&found.view));
        for kind in ["zone_auth", "zone_delegated", "zone_forward", "zone_stub"] {
            let query = format!("{kind}?{filter}&_return_fields=fqdn&_max_results=1");
            if let Some(child) = self.search(&query).await?.pop() {
                return Err(BackendError::refused(format!(
                    "the grid rejects remove_subzones=false, and would delete the child zone {} too; raise \
                     wapi_version, or remove only this zone in Grid Manager",
                    child.fqdn
                )));
            }
        }
        self.change(Method::DELETE, &found.reference, None).await?.success().map(drop)
    }

    /// Asks the grid to apply the changes so far, unless a restart has covered them. Concurrent callers share one.
    ///
    /// An account may lack the permission, on a grid that restarts by other means. That is no error, because the polls
    /// of the name servers show whether a change has arrived.
    async fn restart(&self) -> Result<(), BackendError> {
        let needed = self.changes.load(Ordering::SeqCst);
        let mut restarted_after = self.restarted_after.lock().await;
        if *restarted_after >= needed {
            return Ok(());
        }
        let covered = self.changes.load(Ordering::SeqCst);
        let denial = self.request_restart().await?;
        let was_denied = self.is_restart_denied.swap(denial.is_some(), Ordering::SeqCst);
        match denial {
            None => *restarted_after = covered,
            Some(reason) if !was_denied => tracing::warn!(
                reason,
                "Infoblox did not permit a restart of DNS; zones are added and removed at the grid's next restart"
            ),
            Some(_) => {}
        }
        Ok(())
    }

    /// Returns the reason if the grid does not permit it.
    async fn request_restart(&self) -> Result<Option<String>, BackendError> {
        let mut response = self.send(Method::GET, "grid", None).await?;
        if response.success().is_ok() {
            let Some(grid) = response.json::<Vec<Object>>()?.pop() else {
                return Ok(Some(String::from("the account cannot read the grid object")));
            };
            let body =
                json!({ "restart_option": "RESTART_IF_NEEDED", "mode": "GROUPED", "services": ["DNS"] });
            let path = format!("{}?_function=restartservices", grid.reference);
            response = self.send(Method::POST, &path, Some(&body)).await?;
        }
        match response.success() {
            Err(error) if response.is(StatusCode::BAD_REQUEST) || response.is(StatusCode::FORBIDDEN) => {
                Ok(Some(error.to_string()))
            }
            result => result.map(|_| None),
        }
    }
}

#[async_trait]
impl Backend for Infoblox {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.ensure_owned_zone(zone, None).await
    }

    fn needs_owner(&self) -> bool {
        !self.project_view_prefixes.is_empty()
    }

    async fn ensure_owned_zone(
        &self,
        zone: &ZoneSpec,
        owner: Option<&ProjectId>,
    ) -> Result<Effect, BackendError> {
        self.add_with(zone, Call { owner, ..Call::default() }).await
    }

    async fn add_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        let name = WapiName::of(&zone.relative_name()).ok_or_else(|| {
            BackendError::refused(
                "Infoblox cannot have a zone of this name: it is not the usual name of a network",
            )
        })?;
        let response = match self.secondaries(zone, &name, call).await?.first() {
            Some(found) if found.ns_group == self.ns_group => {
                return self.restart().await.map(|()| Effect::Unchanged);
            }
            Some(found) => {
                self.change(Method::PUT, &found.reference, Some(&json!({ "ns_group": self.ns_group })))
                    .await?
            }
            None => {
                let view = match call.owner.filter(|_| self.needs_owner()) {
                    Some(project) => self.view_of(project).await?,
                    None => self.dns_view.clone(),
                };
                let WapiName { fqdn, zone_format, prefix } = name;
                let mut body = json!({ "fqdn": fqdn, "view": view, "ns_group": self.ns_group, "zone_format": zone_format });
                if let (Some(fields), Some(prefix)) = (body.as_object_mut(), prefix) {
                    fields.insert("prefix".into(), prefix.into());
                }
                self.change(Method::POST, "zone_auth", Some(&body)).await?
            }
        };
        response.success()?;
        self.restart().await.map(|()| Effect::Changed)
    }

    fn paused_until(&self) -> Option<Instant> {
        self.client.rate_limit.paused_until()
    }

    async fn probe(&self, zone: &ZoneSpec) -> Result<bool, BackendError> {
        self.search(&format!("zone_auth?fqdn={}&_return_fields=view", encoded(&zone.relative_name())))
            .await
            .map(|_| true)
    }

    fn max_concurrent_calls(&self) -> Option<usize> {
        Some(MAX_CONCURRENT_CALLS)
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Result<Effect, BackendError> {
        self.remove_with(zone, Call::removal(hard_delete)).await
    }

    async fn remove_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        let Some(name) = WapiName::of(&zone.relative_name()) else { return Ok(Effect::Unchanged) };
        let copies = self.secondaries(zone, &name, call).await?;
        for found in &copies {
            self.delete(zone, found).await?;
        }
        self.restart().await?;
        Ok(if copies.is_empty() { Effect::Unchanged } else { Effect::Changed })
    }
}
