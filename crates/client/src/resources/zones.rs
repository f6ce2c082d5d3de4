//! Zones.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::fields::{nullable, nullable_time, time};
use super::{path, strings};
use crate::{Action, Client, Error, List, Method, Propagation, Request, Result, Status};

const ZONES: &str = "/v2/zones";

/// A zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Zone {
    /// Its id.
    pub id: String,
    /// The absolute name.
    pub name: String,
    /// Where its records come from.
    #[serde(rename = "type")]
    pub kind: ZoneKind,
    /// Whether the name servers have its last change.
    pub status: Status,
    /// The cause of an ERROR. Only Ordain sends it, and not in lists.
    pub status_reason: Option<String>,
    /// The change that is on its way.
    pub action: Action,
    /// The contact in its SOA record.
    pub email: String,
    /// The TTL of the recordsets that have none of their own, in seconds.
    pub ttl: u32,
    /// The serial of its SOA record.
    pub serial: u32,
    /// Free text.
    #[serde(deserialize_with = "nullable")]
    pub description: Option<String>,
    /// The servers that a secondary zone is transferred from.
    pub masters: Vec<String>,
    /// The attributes by which its pool was chosen.
    pub attributes: BTreeMap<String, String>,
    /// The pool of name servers that serves it.
    pub pool_id: String,
    /// `None` for a zone without an owner.
    pub project_id: Option<String>,
    /// Rises with each change.
    pub version: u64,
    /// When it was created.
    #[serde(deserialize_with = "time")]
    pub created_at: Timestamp,
    /// When it was last changed.
    #[serde(deserialize_with = "nullable_time")]
    pub updated_at: Option<Timestamp>,
}

/// Where a zone's records come from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
#[non_exhaustive]
pub enum ZoneKind {
    /// From the API.
    Primary,
    /// From its masters.
    Secondary,
    /// From the list of a pool's zones.
    Catalog,
    /// A type that this release does not know.
    #[serde(untagged)]
    Other(String),
}

/// A zone to create.
#[derive(Debug, Clone, Serialize)]
#[must_use]
pub struct NewZone {
    name: String,
    #[serde(rename = "type")]
    kind: ZoneKind,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    attributes: BTreeMap<String, String>,
    #[serde(flatten)]
    settings: ZoneUpdate,
}

impl NewZone {
    /// A zone whose records come from the API.
    pub fn primary(name: impl Into<String>, email: impl Into<String>) -> Self {
        let settings = ZoneUpdate::new().email(email);
        Self { name: name.into(), kind: ZoneKind::Primary, attributes: BTreeMap::new(), settings }
    }

    /// A zone that is transferred from these addresses, each with an optional port.
    pub fn secondary(name: impl Into<String>, masters: impl IntoIterator<Item: Into<String>>) -> Self {
        let settings = ZoneUpdate::new().masters(masters);
        Self { name: name.into(), kind: ZoneKind::Secondary, attributes: BTreeMap::new(), settings }
    }

    /// Sets the zone's TTL, in seconds.
    pub fn ttl(self, ttl: u32) -> Self {
        Self { settings: self.settings.ttl(ttl), ..self }
    }

    /// Sets the description.
    pub fn description(self, description: &str) -> Self {
        Self { settings: self.settings.description(Some(description)), ..self }
    }

    /// Adds an attribute by which the zone's pool is chosen.
    pub fn attribute(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.attributes.insert(name.into(), value.into());
        self
    }
}

/// Changes of a zone. What is not set stays.
#[derive(Debug, Clone, Default, Serialize)]
#[must_use]
pub struct ZoneUpdate {
    #[serde(skip_serializing_if = "Option::is_none")]
    email: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<Option<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    masters: Option<Vec<String>>,
}

impl ZoneUpdate {
    /// No changes yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the contact.
    pub fn email(self, email: impl Into<String>) -> Self {
        Self { email: Some(email.into()), ..self }
    }

    /// Sets the zone's TTL, in seconds.
    pub fn ttl(self, ttl: u32) -> Self {
        Self { ttl: Some(ttl), ..self }
    }

    /// Sets or clears the description.
    pub fn description(self, description: Option<&str>) -> Self {
        Self { description: Some(description.map(str::to_owned)), ..self }
    }

    /// Replaces the masters of a secondary zone.
    pub fn masters(self, masters: impl IntoIterator<Item: Into<String>>) -> Self {
        Self { masters: Some(strings(masters)), ..self }
    }
}

pub(super) fn zone_path(zone_id: &str) -> String {
    path(ZONES, zone_id)
}

impl Client {
    /// Lists the project's zones, and those that are shared with it.
    pub fn zones(&self) -> List<Zone> {
        self.list(ZONES, "zones").largest_pages()
    }

    /// Reads a zone.
    pub async fn zone(&self, zone_id: &str) -> Result<Zone> {
        self.call(&Request::get(zone_path(zone_id))).await
    }

    /// Finds the zone of exactly this name, with or without its final dot. Fails if several pools have one.
    pub async fn find_zone(&self, name: &str) -> Result<Option<Zone>> {
        let name = format!("{}.", name.strip_suffix('.').unwrap_or(name));
        let mut found = self.zones().with("name", &name).to_vec().await?;
        // The filter takes `*` for a wildcard.
        found.retain(|zone| zone.name.eq_ignore_ascii_case(&name));
        match found.len() {
            0 | 1 => Ok(found.pop()),
            count => Err(Error::Invalid(format!("{count} zones are named {name}; use an id"))),
        }
    }

    /// Creates a zone, which is PENDING at first.
    pub async fn create_zone(&self, zone: &NewZone) -> Result<Zone> {
        self.call(&Request::new(Method::POST, ZONES).json(zone)?).await
    }

    /// Changes a zone's settings.
    pub async fn update_zone(&self, zone_id: &str, update: &ZoneUpdate) -> Result<Zone> {
        self.call(&Request::new(Method::PATCH, zone_path(zone_id)).json(update)?.repeatable(true)).await
    }

    /// Begins to delete a zone with its records.
    pub async fn delete_zone(&self, zone_id: &str) -> Result<()> {
        self.call::<IgnoredAny>(&Request::new(Method::DELETE, zone_path(zone_id))).await.map(drop)
    }

    /// Waits until the name servers have every change so far of a zone and its recordsets. The zone is then ACTIVE, or
    /// PENDING if other writers have changed it since. A zone in ERROR gives [`Error::NotServed`].
    pub async fn wait_for_zone(&self, zone_id: &str) -> Result<Zone> {
        self.poll_zone(&zone_path(zone_id)).await
    }

    /// Waits until a deleted zone has left the name servers, so that its name is free.
    pub async fn wait_for_deletion(&self, zone_id: &str) -> Result<()> {
        match self.poll::<Zone>(&zone_path(zone_id)).await? {
            None | Some(Zone { status: Status::Deleted, .. }) => Ok(()),
            Some(zone) if zone.action != Action::Delete => {
                Err(Error::Invalid(format!("the zone {} is not being deleted", zone.name)))
            }
            Some(zone) => Err(Error::NotServed { status: zone.status, reason: zone.status_reason }),
        }
    }

    /// Reads the state of a zone on its name servers. Designate lacks this route.
    pub async fn propagation(&self, zone_id: &str) -> Result<Propagation> {
        self.propagation_at(&zone_path(zone_id)).await
    }
}
