//! Infoblox driver: manages zones through the WAPI of NIOS.
//!
//! The grid takes a zone's masters from a name server group, in which they are external primaries, so the driver manages
//! only the zone's group.
//!
//! Invariants:
//! - A zone whose primary is a grid member is never changed or deleted.
//! - After a change, the driver reports success only once the grid was asked to restart its DNS service.

use std::net::{Ipv4Addr, Ipv6Addr};
use std::sync::atomic::{AtomicU64, Ordering};

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use hyper::header::{AUTHORIZATION, COOKIE, HeaderValue, SET_COOKIE};
use hyper::{Method, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::options::{Options, boolean, secret_header};
use super::rest::{MAX_CONCURRENT_CALLS, Response, RestClient};
use super::{Backend, BackendError, Effect, ZoneSpec};
use crate::domain::ids::ProjectId;
use crate::domain::pool::Target;
use crate::remote::http::encoded;

#[derive(Debug)]
pub(super) struct Infoblox {
    client: RestClient,
    base: String,
    /// Absent if a client certificate authenticates.
    basic_auth: Option<HeaderValue>,
    /// The session cookie, which saves the grid a login per request.
    cookie: parking_lot::Mutex<Option<HeaderValue>>,
    dns_view: String,
    network_view: String,
    ns_group: String,
    /// Each project has a network view and a DNS view of its own.
    multi_tenant: bool,
    /// The number of changes so far, and how many of them a restart has covered.
    changes: AtomicU64,
    restarted_after: Mutex<u64>,
}

/// Any WAPI object, with the fields that the driver reads.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Object {
    #[serde(rename = "_ref")]
    reference: String,
    name: String,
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
        client.ca_file = client.ca_file.or(ca_file.map(Into::into));
        options.warn_if_unverified("sslverify", "api_ca_cert");
        client.identity =
            options.path("cert").map(|cert| (cert.clone(), options.path("key").unwrap_or(cert)));
        let basic_auth = if client.identity.is_some() {
            None
        } else {
            let login = format!("{}:{}", options.required("username")?, options.required("password")?);
            Some(secret_header(&format!("Basic {}", BASE64.encode(login)))?)
        };
        Ok(Self {
            client,
            base,
            basic_auth,
            cookie: parking_lot::Mutex::default(),
            dns_view: options.get("dns_view").unwrap_or("default").to_owned(),
            network_view: options.get("network_view").unwrap_or("default").to_owned(),
            ns_group: options.required("ns_group")?.to_owned(),
            multi_tenant: options.flag("multi_tenant")?.unwrap_or(false),
            changes: AtomicU64::new(0),
            restarted_after: Mutex::new(0),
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
        let cookies = response.answer.headers.get_all(SET_COOKIE).iter();
        let mut cookies = cookies.filter_map(|value| value.to_str().ok()?.split(';').next());
        *self.cookie.lock() =
            cookies.find(|cookie| cookie.starts_with("ibapauth=")).and_then(|text| secret_header(text).ok());
        Ok(response)
    }

    async fn search(&self, query: &str) -> Result<Vec<Object>, BackendError> {
        self.send(Method::GET, query, None).await?.json()
    }

    /// Returns the zone if one of the target's views has it, or a conflict if it is not a secondary zone.
    async fn secondary(&self, zone: &ZoneSpec) -> Result<Option<Object>, BackendError> {
        let fqdn = encoded(&wapi_name(zone).0);
        let found =
            self.search(&format!("zone_auth?fqdn={fqdn}&_return_fields=view,ns_group,primary_type")).await?;
        // A zone stays in its first project's view if its owner changes.
        let is_ours = |view: &str| match view.strip_prefix(&self.dns_view) {
            Some(rest) => rest.is_empty() || self.multi_tenant && rest.starts_with('.'),
            None => false,
        };
        match found.into_iter().find(|found| is_ours(&found.view)) {
            Some(found) if found.primary_type != "External" && found.ns_group != self.ns_group => {
                Err(BackendError::not_secondary(zone))
            }
            found => Ok(found),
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
        let name = format!("{}.{network_view}", self.dns_view);
        if self.search(&format!("view?name={}", encoded(&name))).await?.is_empty() {
            let body = json!({ "name": name, "network_view": network_view });
            self.send(Method::POST, "view", Some(&body)).await?.success()?;
        }
        Ok(name)
    }

    async fn change(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Effect, BackendError> {
        // Counted before too, because a request without a response may have taken effect.
        self.changes.fetch_add(1, Ordering::SeqCst);
        self.send(method, path, body).await?.success()?;
        self.changes.fetch_add(1, Ordering::SeqCst);
        self.restart().await.map(|()| Effect::Changed)
    }

    /// Asks the grid to apply the changes so far, unless a restart has covered them. Concurrent callers share one.
    async fn restart(&self) -> Result<(), BackendError> {
        let needed = self.changes.load(Ordering::SeqCst);
        let mut restarted_after = self.restarted_after.lock().await;
        if *restarted_after >= needed {
            return Ok(());
        }
        let covered = self.changes.load(Ordering::SeqCst);
        let grid =
            self.search("grid").await?.pop().ok_or_else(|| BackendError::refused("there is no grid"))?;
        let body = json!({ "restart_option": "RESTART_IF_NEEDED", "mode": "GROUPED", "services": ["DNS"] });
        let path = format!("{}?_function=restartservices", grid.reference);
        self.send(Method::POST, &path, Some(&body)).await?.success()?;
        *restarted_after = covered;
        Ok(())
    }
}

#[async_trait]
impl Backend for Infoblox {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.ensure_owned_zone(zone, None).await
    }

    fn needs_owner(&self) -> bool {
        self.multi_tenant
    }

    async fn ensure_owned_zone(
        &self,
        zone: &ZoneSpec,
        owner: Option<&ProjectId>,
    ) -> Result<Effect, BackendError> {
        match self.secondary(zone).await? {
            Some(found) if found.ns_group == self.ns_group => {
                self.restart().await.map(|()| Effect::Unchanged)
            }
            Some(found) => {
                self.change(Method::PUT, &found.reference, Some(&json!({ "ns_group": self.ns_group }))).await
            }
            None => {
                let view = match owner.filter(|_| self.multi_tenant) {
                    Some(project) => self.view_of(project).await?,
                    None => self.dns_view.clone(),
                };
                let (fqdn, format) = wapi_name(zone);
                let body =
                    json!({ "fqdn": fqdn, "view": view, "ns_group": self.ns_group, "zone_format": format });
                self.change(Method::POST, "zone_auth", Some(&body)).await
            }
        }
    }

    fn max_concurrent_calls(&self) -> Option<usize> {
        Some(MAX_CONCURRENT_CALLS)
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, _hard_delete: bool) -> Result<Effect, BackendError> {
        match self.secondary(zone).await? {
            Some(found) => self.change(Method::DELETE, &found.reference, None).await,
            None => self.restart().await.map(|()| Effect::Unchanged),
        }
    }
}

/// The zone's `fqdn` and `zone_format` in WAPI, which names a reverse zone by its network.
fn wapi_name(zone: &ZoneSpec) -> (String, &'static str) {
    let name = zone.relative_name();
    if let Some(labels) = name.strip_suffix(".in-addr.arpa") {
        let network = prefix(labels, 10, 8, 32).map(|(bits, length)| {
            format!("{}/{length}", Ipv4Addr::from_bits(u32::try_from(bits).unwrap_or_default()))
        });
        (network.unwrap_or(name), "IPV4")
    } else if let Some(labels) = name.strip_suffix(".ip6.arpa") {
        let network = prefix(labels, 16, 4, 128)
            .map(|(bits, length)| format!("{}/{length}", Ipv6Addr::from_bits(bits)));
        (network.unwrap_or(name), "IPV6")
    } else {
        (name, "FORWARD")
    }
}

/// Reads the labels of a reverse zone as the leading bits of an address, and returns it with the prefix length.
fn prefix(labels: &str, radix: u32, label_bits: u32, address_bits: u32) -> Option<(u128, u32)> {
    labels.rsplit('.').try_fold((0, 0), |(bits, length), label| {
        let value = u128::from_str_radix(label, radix).ok().filter(|value| value >> label_bits == 0)?;
        let length = length + label_bits;
        Some((bits | value << address_bits.checked_sub(length)?, length))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::ids::ZoneId;

    #[test]
    fn reverse_zones_are_named_by_their_network() {
        for (name, fqdn, format) in [
            ("Example.org.", "example.org", "FORWARD"),
            ("2.0.192.in-addr.arpa.", "192.0.2.0/24", "IPV4"),
            ("10.in-addr.arpa.", "10.0.0.0/8", "IPV4"),
            ("0-25.2.0.192.in-addr.arpa.", "0-25.2.0.192.in-addr.arpa", "IPV4"),
            ("1.2.3.4.5.in-addr.arpa.", "1.2.3.4.5.in-addr.arpa", "IPV4"),
            ("8.b.d.0.1.0.0.2.ip6.arpa.", "2001:db8::/32", "IPV6"),
        ] {
            let zone = ZoneSpec { id: ZoneId::random(), name: name.parse().unwrap() };
            assert_eq!(wapi_name(&zone), (fqdn.to_owned(), format));
        }
    }
}
