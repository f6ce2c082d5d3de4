//! Recordsets: all records of one name and type.

use jiff::Timestamp;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::fields::{nullable, nullable_time, time};
use super::zones::zone_path;
use super::{path, strings};
use crate::{Action, Client, List, Method, Request, Result, Status};

/// All records of one name and type.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Recordset {
    /// Its id.
    pub id: String,
    /// The id of its zone.
    pub zone_id: String,
    /// The absolute name.
    pub name: String,
    /// The type, such as `A` or `TXT`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The records' data, as a zone file has it.
    pub records: Vec<String>,
    /// In seconds. `None` if the zone's TTL applies.
    #[serde(deserialize_with = "nullable")]
    pub ttl: Option<u32>,
    /// Free text.
    #[serde(deserialize_with = "nullable")]
    pub description: Option<String>,
    /// Whether the name servers have its last change.
    pub status: Status,
    /// The change that is on its way.
    pub action: Action,
    /// Rises with each change. [`Change::if_match`](crate::Change::if_match) takes it.
    pub version: u64,
    /// Only an ALIAS has it.
    pub alias: Option<Alias>,
    /// What Ordain's zone checker says about the write that this is the response to.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// When it was created.
    #[serde(deserialize_with = "time")]
    pub created_at: Timestamp,
    /// When it was last changed.
    #[serde(deserialize_with = "nullable_time")]
    pub updated_at: Option<Timestamp>,
}

/// What the lookup of an ALIAS's target has given.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Alias {
    /// `pending` until the first lookup has ended.
    pub state: String,
    /// The addresses that are served.
    pub addresses: Vec<String>,
    /// `None` if the last lookup has succeeded.
    pub error: Option<String>,
}

/// The whole content of a recordset.
#[derive(Debug, Clone, Serialize)]
#[must_use]
pub struct NewRecordset {
    name: String,
    #[serde(rename = "type")]
    kind: String,
    #[serde(flatten)]
    content: RecordsetUpdate,
}

impl NewRecordset {
    /// The name is absolute. A TXT record needs its quotes, as in a zone file.
    pub fn new(
        name: impl Into<String>,
        kind: impl Into<String>,
        records: impl IntoIterator<Item: Into<String>>,
    ) -> Self {
        Self { name: name.into(), kind: kind.into(), content: RecordsetUpdate::new().records(records) }
    }

    /// Sets a TTL of its own, in seconds.
    pub fn ttl(self, ttl: u32) -> Self {
        Self { content: self.content.ttl(Some(ttl)), ..self }
    }

    /// Sets the description.
    pub fn description(self, description: &str) -> Self {
        Self { content: self.content.description(Some(description)), ..self }
    }

    pub(super) fn without_content(name: String, kind: String) -> Self {
        Self { name, kind, content: RecordsetUpdate::new() }
    }
}

/// Changes of a recordset. What is not set stays.
#[derive(Debug, Clone, Default, Serialize)]
#[must_use]
pub struct RecordsetUpdate {
    #[serde(skip_serializing_if = "Option::is_none")]
    records: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl: Option<Option<u32>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<Option<String>>,
}

impl RecordsetUpdate {
    /// No changes yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Replaces all records.
    pub fn records(self, records: impl IntoIterator<Item: Into<String>>) -> Self {
        Self { records: Some(strings(records)), ..self }
    }

    /// Sets the TTL in seconds, or with `None` lets the zone's apply.
    pub fn ttl(self, ttl: Option<u32>) -> Self {
        Self { ttl: Some(ttl), ..self }
    }

    /// Sets or clears the description.
    pub fn description(self, description: Option<&str>) -> Self {
        Self { description: Some(description.map(str::to_owned)), ..self }
    }
}

fn collection(zone_id: &str) -> String {
    format!("{}/recordsets", zone_path(zone_id))
}

impl Client {
    /// Lists a zone's recordsets.
    pub fn recordsets(&self, zone_id: &str) -> List<Recordset> {
        self.list(collection(zone_id), "recordsets").largest_pages()
    }

    /// Reads a recordset.
    pub async fn recordset(&self, zone_id: &str, recordset_id: &str) -> Result<Recordset> {
        self.call(&Request::get(path(&collection(zone_id), recordset_id))).await
    }

    /// Finds the recordset of exactly this name and type. The name may lack its final dot.
    pub async fn find_recordset(&self, zone_id: &str, name: &str, kind: &str) -> Result<Option<Recordset>> {
        let name = format!("{}.", name.strip_suffix('.').unwrap_or(name));
        let mut found = self.recordsets(zone_id).with("name", &name).with("type", &kind.to_ascii_uppercase());
        // The filter takes the `*` of a wildcard's name for a pattern, so it also lists the names beside it.
        while let Some(recordset) = found.try_next().await? {
            if recordset.name.eq_ignore_ascii_case(&name) {
                return Ok(Some(recordset));
            }
        }
        Ok(None)
    }

    /// Creates a recordset. If the zone has one of that name and type, the error's kind is `duplicate_recordset`.
    pub async fn create_recordset(&self, zone_id: &str, recordset: &NewRecordset) -> Result<Recordset> {
        self.call(&Request::new(Method::POST, collection(zone_id)).json(recordset)?).await
    }

    /// Changes a recordset.
    pub async fn update_recordset(
        &self,
        zone_id: &str,
        recordset_id: &str,
        update: &RecordsetUpdate,
    ) -> Result<Recordset> {
        let request = Request::new(Method::PUT, path(&collection(zone_id), recordset_id));
        self.call(&request.json(update)?.repeatable(true)).await
    }

    /// Deletes a recordset.
    pub async fn delete_recordset(&self, zone_id: &str, recordset_id: &str) -> Result<()> {
        let request = Request::new(Method::DELETE, path(&collection(zone_id), recordset_id));
        self.call::<IgnoredAny>(&request).await.map(drop)
    }
}
