//! Conveniences that take names as text and give typed results: lists, lookups by name, imports and statuses.

use std::net::SocketAddr;

use std::time::Duration;

use ordain_domain::dns::record_type;
use ordain_net::http::encoded;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::client::parse;
use super::queries::NotServed;
use super::{
    ApiClient, Failure, FakeServer, Method, Name, RecordType, RecordsetView, ResponseCode, Status, World,
    WorldError, ZoneView,
};
use crate::deployment::mdns_handle::question;
use crate::dns::fake_server::socket::answer_resolver;

const IMPORTS: &str = "/v2/zones/tasks/imports";
const IMPORT_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Five minutes.
const MAX_IMPORT_POLLS: u32 = 30_000;

impl ApiClient {
    /// Lists all zones of the caller.
    ///
    /// # Errors
    /// If the API returns an error.
    pub async fn zones(&self) -> Result<Vec<ZoneView>, Failure> {
        self.list("/v2/zones?limit=max", "zones").await
    }

    /// Finds a zone by its name, with or without the final dot.
    ///
    /// # Errors
    /// If the name is invalid, or the API returns an error.
    pub async fn find_zone(&self, name: &str) -> Result<Option<ZoneView>, Failure> {
        let name = absolute(name)?;
        let target = format!("/v2/zones?limit=max&name={}", encoded(name.as_str()));
        let found: Vec<ZoneView> = self.list(&target, "zones").await?;
        Ok(found.into_iter().find(|zone| zone.name.eq_ignore_ascii_case(name.as_str())))
    }

    /// Lists all recordsets of the zone with this id.
    ///
    /// # Errors
    /// If the API returns an error.
    pub async fn recordsets(&self, zone: &str) -> Result<Vec<RecordsetView>, Failure> {
        self.list(&format!("/v2/zones/{zone}/recordsets?limit=max"), "recordsets").await
    }

    /// Finds a recordset of the zone with this id, by its full name and its type.
    ///
    /// # Errors
    /// If the name is outside the zone, as `www` is, if there is no such type, or if the API returns an error.
    pub async fn lookup_recordset(
        &self,
        zone: &str,
        name: &str,
        kind: &str,
    ) -> Result<Option<RecordsetView>, Failure> {
        let apex = self.zone(zone).await?.name;
        let owner = absolute(name)?;
        if !owner.is_within(&absolute(&apex)?) {
            return Err(format!("{name} is not in the zone {apex}; give the full name").into());
        }
        let known: record_type::RecordType =
            kind.parse().map_err(|_| format!("{kind:?} is no record type"))?;
        let filter = format!("name={}&type={}", encoded(owner.as_str()), encoded(&known.to_string()));
        let target = format!("/v2/zones/{zone}/recordsets?limit=max&{filter}");
        let found: Vec<RecordsetView> = self.list(&target, "recordsets").await?;
        Ok(found.into_iter().find(|set| set.name.eq_ignore_ascii_case(owner.as_str())))
    }

    /// Imports the text of a zone file, and returns the new zone.
    ///
    /// # Errors
    /// If the API returns an error, or the import fails.
    pub async fn import_zone(&self, text: &str) -> Result<ZoneView, Failure> {
        // No resolver is sent to a test world, so it may serve a signed zone's file unsigned.
        let forced = format!("{IMPORTS}?force=true");
        let reply = self.raw(Method::POST, &forced, &[("Content-Type", "text/dns")], text.to_owned()).await?;
        let target = format!("{IMPORTS}/{}", field(&parse(&Method::POST, IMPORTS, &reply)?, "id"));
        for _ in 0..MAX_IMPORT_POLLS {
            let task: Value = self.expect(Method::GET, &target, None).await?;
            match field(&task, "status") {
                "PENDING" => tokio::time::sleep(IMPORT_POLL_INTERVAL).await,
                "COMPLETE" => return self.zone(field(&task, "zone_id")).await,
                _ => return Err(format!("the import failed: {}", field(&task, "message")).into()),
            }
        }
        Err("timed out waiting for the import".into())
    }

    async fn list<T: DeserializeOwned>(&self, first: &str, key: &str) -> Result<Vec<T>, Failure> {
        let (mut items, mut target) = (Vec::new(), first.to_owned());
        loop {
            let page: Value = self.expect(Method::GET, &target, None).await?;
            let found = page.get(key).and_then(Value::as_array).ok_or("the response has no list")?;
            items.extend_from_slice(found);
            match found.last().filter(|_| page.pointer("/links/next").is_some()) {
                Some(last) => target = format!("{first}&marker={}", field(last, "id")),
                None => return Ok(serde_json::from_value(items.into())?),
            }
        }
    }
}

impl ZoneView {
    /// Whether the zone has this status.
    #[must_use]
    pub fn is(&self, status: Status) -> bool {
        self.status == status.as_str()
    }
}

impl RecordsetView {
    /// Whether the recordset has this status.
    #[must_use]
    pub fn is(&self, status: Status) -> bool {
        self.status == status.as_str()
    }
}

impl World {
    /// Returns an API client that acts as a member of `project`. See [`ApiClient::caller`].
    #[must_use]
    pub fn member_of(&self, project: &str) -> ApiClient {
        self.api().clone().member_of(project)
    }

    /// Returns an admin's client that sees the zones of all projects, so that none escapes a check for leftovers.
    #[must_use]
    pub fn all_projects(&self) -> ApiClient {
        self.api().clone().with("X-Auth-All-Projects", "true")
    }
}

impl FakeServer {
    /// Where this server answers over UDP and TCP. It serves its own copy of each zone, so a resolver sees the effect of
    /// [`Self::lag`] and [`Self::behave`].
    ///
    /// # Panics
    /// Unless the world is in [real time](super::Spec::real_time).
    #[must_use]
    #[track_caller]
    #[expect(clippy::expect_used, reason = "a panic fails the test")]
    pub fn addr(&self) -> SocketAddr {
        *self.address.get().expect("addr needs a world with Spec::real_time")
    }

    /// Returns the sorted record data that the server holds at exactly this name, in the closest of its zones.
    ///
    /// # Errors
    /// If the name is invalid, or in none of the server's zones.
    pub fn resolve(&self, name: &str, kind: RecordType) -> Result<Vec<String>, Failure> {
        let name = absolute(name)?;
        let zone = [name.clone()].into_iter().chain(name.ancestors()).find(|zone| self.has_zone(zone));
        let zone =
            zone.ok_or_else(|| NotServed(format!("the name server has no zone that contains {name}")))?;
        let mut data: Vec<String> =
            self.records(&zone, &name, kind).iter().map(|one| one.data.to_string()).collect();
        data.sort();
        Ok(data)
    }

    /// Queries the server as a client of its socket would, and returns the sorted record data. Unlike
    /// [`Self::resolve`], it follows CNAMEs and wildcards, and counts in [`Self::queries`].
    ///
    /// # Errors
    /// If the name is invalid or in none of the server's zones, or the server fails, refuses or is silent.
    pub fn lookup(&self, name: &str, kind: RecordType) -> Result<Vec<String>, WorldError> {
        let query = question(&absolute(name)?, kind).ok_or_else(|| Failure::from("invalid name"))?;
        let not_served =
            |why: &str| Failure::from(NotServed(format!("the name server does not serve {name}: {why}")));
        let response = answer_resolver(self, &query).ok_or_else(|| not_served("it is silent"))?;
        let code = response.metadata.response_code;
        if ![ResponseCode::NoError, ResponseCode::NXDomain].contains(&code) {
            return Err(not_served(&code.to_string()).into());
        }
        let mut data: Vec<String> = response.answers.iter().map(|record| record.data.to_string()).collect();
        data.sort();
        Ok(data)
    }

    /// Returns the serial of a zone, if the server has transferred it.
    ///
    /// # Errors
    /// If the name is invalid.
    pub fn serial_of(&self, zone: &str) -> Result<Option<u32>, Failure> {
        Ok(self.serial(&absolute(zone)?).map(ordain_domain::dns::serial::Serial::number))
    }
}

pub(super) fn absolute(name: &str) -> Result<Name, Failure> {
    Ok(Name::parse(&format!("{}.", name.strip_suffix('.').unwrap_or(name)))?)
}

fn field<'a>(item: &'a Value, name: &str) -> &'a str {
    item.get(name).and_then(Value::as_str).unwrap_or_default()
}
