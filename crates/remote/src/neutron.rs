//! Neutron v2.0 client that lists a project's floating IPs.
//!
//! Requests use the caller's token, so Neutron enforces visibility. They also filter by project, since admins see all.
//!
//! Invariants:
//! - A list is complete or an error. One unresponsive region fails the whole call within the timeout.
//! - The token is sent only to configured endpoints or to those in its own catalogue.

use std::sync::{Arc, OnceLock};

use futures::{StreamExt as _, TryStreamExt as _};
use ordain_config::NeutronConfig;
use ordain_domain::auth::credentials::Catalogue;
use ordain_domain::ids::{FloatingIpId, ProjectId};
use ordain_domain::zone::floating_ip::{Address, FloatingIp};
use ordain_runtime::sync::fair_limit::{FairLimit, Limits};
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use serde::Deserialize;
use tokio::runtime::Handle;
use tokio::time::Instant;

use ordain_net::http::{HttpClient, HttpError, HttpRequest, HttpResponse, Token, TrustError, encoded};

/// Neutron's service type in the catalogue.
const SERVICE_TYPE: &str = "network";
const MAX_CONCURRENT_REGIONS: usize = 5;
const PAGE_SIZE: usize = 500;
const MAX_PAGES: usize = 1000;
const RETRY_DELAY: std::time::Duration = std::time::Duration::from_millis(100);

/// Floating IPs could not be fetched.
#[derive(Debug, thiserror::Error)]
pub enum NeutronError {
    /// Neither the configuration nor the caller's catalogue has a network endpoint.
    #[error("no network service endpoint found")]
    NoEndpoint,
    /// The requested region has no network endpoint.
    #[error("no network service endpoint in the requested region")]
    NoRegion,
    /// Neutron is unreachable or timed out.
    #[error("network service in {region} is unreachable: {cause}")]
    Silent { region: String, cause: HttpError },
    /// Neutron returned an unexpected status.
    #[error("network service in {region} returned status {status}")]
    Unexpected { region: String, status: u16 },
    /// The response could not be parsed.
    #[error("failed to parse network service response from {region}")]
    Unreadable { region: String },
    /// The HTTP client's TLS configuration could not be built.
    #[error("failed to set up TLS for the network service")]
    NoClient,
    /// The limit on concurrent requests was reached.
    #[error("too many network service requests in flight")]
    Busy,
}

/// The caller on whose behalf Neutron is queried.
#[derive(Debug, Clone)]
pub struct Asker {
    /// The caller's Keystone token, if any.
    pub token: Option<Token>,
    /// The service catalogue from the token.
    pub catalogue: Arc<Catalogue>,
    /// The project whose floating IPs are listed.
    pub project: ProjectId,
}

/// A Neutron client for all regions. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Neutron {
    /// Created on first use, or at start-up if a CA file has to be validated.
    http: Arc<OnceLock<Option<HttpClient>>>,
    config: Arc<NeutronConfig>,
    runtime: Handle,
    permits: FairLimit,
}

/// The Neutron endpoint of one region.
#[derive(Debug, Clone)]
struct Region {
    name: String,
    url: String,
}

#[derive(Deserialize)]
struct Listed {
    floatingips: Vec<Item>,
    #[serde(default, rename = "floatingips_links")]
    links: Vec<Link>,
}

#[derive(Deserialize)]
struct Item {
    id: String,
    floating_ip_address: String,
    project_id: Option<String>,
    tenant_id: Option<String>,
}

#[derive(Deserialize)]
struct Link {
    rel: String,
}

impl Neutron {
    /// Creates a client without contacting Neutron. Connections run on `runtime`.
    ///
    /// # Errors
    /// If the CA file cannot be loaded.
    pub fn new(config: NeutronConfig, runtime: Handle) -> Result<Self, TrustError> {
        let http = match &config.ca_file {
            Some(file) => OnceLock::from(Some(HttpClient::new(Some(file), config.timeout)?)),
            None => OnceLock::new(),
        };
        let permits = FairLimit::new(Limits { running: config.max_requests, ..Limits::NONE });
        Ok(Self { http: Arc::new(http), config: Arc::new(config), runtime, permits })
    }

    /// Returns the project's floating IPs and the names of the regions queried.
    ///
    /// # Errors
    /// If any region fails.
    pub async fn floating_ips(&self, caller: Asker) -> Result<(Vec<FloatingIp>, Vec<String>), NeutronError> {
        let regions = self.regions(&caller.catalogue)?;
        let names = regions.iter().map(|region| region.name.clone()).collect();
        let lists: Vec<Vec<FloatingIp>> = futures::stream::iter(regions)
            .map(|region| self.spawn_list(region, caller.clone(), None))
            .buffered(MAX_CONCURRENT_REGIONS)
            .try_collect()
            .await?;
        Ok((lists.into_iter().flatten().collect(), names))
    }

    /// Returns one of the project's floating IPs, or `None` if the region confirms that it does not exist.
    ///
    /// # Errors
    /// If the request fails, or the region has no known endpoint.
    pub async fn floating_ip(
        &self,
        caller: Asker,
        region: &str,
        id: FloatingIpId,
    ) -> Result<Option<FloatingIp>, NeutronError> {
        let Some(region) = self.regions(&caller.catalogue)?.into_iter().find(|known| known.name == region)
        else {
            return Err(NeutronError::NoRegion);
        };
        let found = self.spawn_list(region, caller, Some(id)).await?;
        Ok(found.into_iter().find(|ip| ip.id == id))
    }

    /// Returns one endpoint per region, from the configuration or, if that has none, from the catalogue.
    fn regions(&self, catalogue: &Catalogue) -> Result<Vec<Region>, NeutronError> {
        let configured = self.config.endpoints.iter().map(|at| (&at.region, &at.url));
        let listed =
            catalogue.find(SERVICE_TYPE, self.config.endpoint_type.word()).map(|at| (&at.region, &at.url));
        let mut regions: Vec<Region> = Vec::new();
        for (name, url) in configured.chain(listed.filter(|_| self.config.endpoints.is_empty())) {
            if regions.iter().all(|known| known.name != *name) {
                let url = url.trim_end_matches('/').trim_end_matches("/v2.0").to_owned();
                regions.push(Region { name: name.clone(), url });
            }
        }
        if regions.is_empty() { Err(NeutronError::NoEndpoint) } else { Ok(regions) }
    }

    /// Queries a region in a task on the client's runtime. The task continues if the caller is cancelled.
    async fn spawn_list(
        &self,
        region: Region,
        caller: Asker,
        only: Option<FloatingIpId>,
    ) -> Result<Vec<FloatingIp>, NeutronError> {
        // The projects' shares of the API bound the calls that wait.
        let deadline = Instant::now() + self.config.timeout;
        let Ok(permit) = self.permits.acquire(&caller.project, deadline).await else {
            return Err(NeutronError::Busy);
        };
        let (client, name) = (self.clone(), region.name.clone());
        let task = self.runtime.spawn_boxed(async move {
            let response = client.list_region(&region, &caller, only).await;
            drop(permit);
            response
        });
        task.await.unwrap_or(Err(NeutronError::Unreadable { region: name }))
    }

    async fn list_region(
        &self,
        region: &Region,
        caller: &Asker,
        only: Option<FloatingIpId>,
    ) -> Result<Vec<FloatingIp>, NeutronError> {
        let unreadable = || NeutronError::Unreadable { region: region.name.clone() };
        let limit = self.config.timeout;
        let all = async {
            let mut found: Vec<FloatingIp> = Vec::new();
            let mut marker: Option<String> = None;
            for _ in 0..MAX_PAGES {
                let response = self.page(region, caller, only, marker.as_deref()).await?;
                let page: Listed = serde_json::from_slice(&response.body).map_err(|_| unreadable())?;
                marker = page.floatingips.last().map(|item| item.id.clone());
                let has_more = page.links.iter().any(|link| link.rel == "next");
                for item in page.floatingips {
                    found.extend(read(item, region, &caller.project).ok_or_else(unreadable)?);
                }
                if !has_more || marker.is_none() {
                    return Ok(found);
                }
            }
            Err(unreadable())
        };
        let timed_out =
            || NeutronError::Silent { region: region.name.clone(), cause: HttpError::Timeout { limit } };
        tokio::time::timeout(limit, all).await.unwrap_or_else(|_| Err(timed_out()))
    }

    /// Fetches one page, retrying on connection failures and on 502, 503 and 504.
    async fn page(
        &self,
        region: &Region,
        caller: &Asker,
        only: Option<FloatingIpId>,
        marker: Option<&str>,
    ) -> Result<HttpResponse, NeutronError> {
        let mut url = format!(
            "{}/v2.0/floatingips?project_id={}&fields=id&fields=floating_ip_address&fields=project_id\
             &sort_key=id&sort_dir=asc&limit={PAGE_SIZE}",
            region.url,
            encoded(caller.project.as_str())
        );
        if let Some(id) = only {
            url.push_str(&format!("&id={id}"));
        }
        if let Some(marker) = marker {
            url.push_str(&format!("&marker={}", encoded(marker)));
        }
        let client = || HttpClient::new(None, self.config.timeout).ok();
        let Some(http) = self.http.get_or_init(client) else { return Err(NeutronError::NoClient) };
        let mut tries = 0;
        loop {
            let headers = caller.token.iter().map(Token::header).collect();
            let result = http.send(HttpRequest { url: url.clone(), headers, ..HttpRequest::default() }).await;
            let is_transient = match &result {
                Ok(response) => matches!(response.status.as_u16(), 502..=504),
                Err(HttpError::NotConnected { .. } | HttpError::Failed { .. }) => true,
                Err(HttpError::Timeout { .. } | HttpError::Address) => false,
            };
            if is_transient && tries < self.config.retries {
                tries += 1;
                tokio::time::sleep(RETRY_DELAY).await;
                continue;
            }
            let response =
                result.map_err(|cause| NeutronError::Silent { region: region.name.clone(), cause })?;
            return match response.status.as_u16() {
                200 => Ok(response),
                status => Err(NeutronError::Unexpected { region: region.name.clone(), status }),
            };
        }
    }
}

/// Returns `None` for a malformed item and `Some(None)` for one owned by another project.
fn read(item: Item, region: &Region, project: &ProjectId) -> Option<Option<FloatingIp>> {
    let mut owners = item.project_id.into_iter().chain(item.tenant_id);
    if owners.any(|owner| owner != project.as_str()) {
        return Some(None);
    }
    let address: std::net::IpAddr = item.floating_ip_address.parse().ok()?;
    Some(Some(FloatingIp {
        region: region.name.clone(),
        id: item.id.parse().ok()?,
        address: Address::from(address),
    }))
}

#[cfg(test)]
mod tests {
    use ordain_config::RegionUrl;

    use super::*;

    #[test]
    fn foreign_ip_is_skipped_and_malformed_ip_is_an_error() {
        let region = Region { name: "R".into(), url: String::new() };
        let project = ProjectId::new("p");
        let item = |id: &str, address: &str, owner: Option<&str>| Item {
            id: id.into(),
            floating_ip_address: address.into(),
            project_id: owner.map(str::to_owned),
            tenant_id: None,
        };
        let id = "5f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a";
        assert!(read(item(id, "203.0.113.4", Some("p")), &region, &project).unwrap().is_some());
        assert!(read(item(id, "2001:db8::4", None), &region, &project).unwrap().is_some());
        assert!(read(item(id, "203.0.113.4", Some("q")), &region, &project).unwrap().is_none());
        assert!(read(item("x", "203.0.113.4", Some("p")), &region, &project).is_none());
        assert!(read(item(id, "203.0.113", Some("p")), &region, &project).is_none());
    }

    /// An unknown region must not be reported as "not found", which would delete the PTR record.
    #[tokio::test]
    async fn unknown_region_is_an_error() {
        let endpoints = vec![RegionUrl { region: "R1".into(), url: "http://127.0.0.1:1".into() }];
        let config = NeutronConfig { endpoints, ..ordain_config::Settings::default().neutron };
        let neutron = Neutron::new(config, Handle::current()).unwrap();
        let caller = Asker { token: None, catalogue: Arc::default(), project: ProjectId::new("p") };
        let outcome = neutron.floating_ip(caller, "R9", FloatingIpId::random()).await;
        assert!(matches!(outcome, Err(NeutronError::NoRegion)), "{outcome:?}");
    }
}
