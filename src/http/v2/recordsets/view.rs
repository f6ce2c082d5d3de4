//! The API representation of a recordset. Only these fields are exposed, in declaration order.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{ProjectId, RecordsetId, ZoneId};
use ordain_domain::zone::recordset::Recordset;
use schemars::JsonSchema;
use serde::Serialize;

use super::access::AccessView;
use super::alias::AliasView;
use crate::http::error::Printed;
use crate::http::link::{Link, Links};
use crate::http::openapi::{ActionSchema, RecordTypeSchema, StatusSchema};
use crate::http::timestamp::ApiTime;

/// A recordset: all records with the same name and type.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Recordset")]
pub(crate) struct RecordsetView<'a> {
    id: RecordsetId,
    zone_id: ZoneId,
    project_id: Option<&'a ProjectId>,
    /// The fully qualified name, with a trailing dot.
    #[schemars(example = "www.example.com.")]
    name: &'a str,
    zone_name: &'a str,
    #[serde(rename = "type")]
    #[schemars(with = "RecordTypeSchema")]
    kind: Printed<RecordType>,
    /// The data of each record, in zone file format.
    #[schemars(example = ["192.0.2.1"])]
    records: &'a [String],
    description: Option<&'a str>,
    /// TTL in seconds. Null means the zone's TTL.
    #[schemars(range(max = 2147483647))]
    ttl: Option<u32>,
    #[schemars(with = "StatusSchema")]
    status: &'static str,
    /// The first 100 recordsets that are not served because of this DNAME. Present only if there are any, and only when
    /// a single recordset is shown in its zone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) warnings: Option<Vec<String>>,
    /// The state of an ALIAS. Present only when such a recordset is shown or listed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) alias: Option<AliasView>,
    /// Present only in the list of a zone's recordsets, with `include=access`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) access: Option<AccessView>,
    /// The pending action.
    #[schemars(with = "ActionSchema")]
    action: &'static str,
    version: u64,
    created_at: ApiTime,
    updated_at: Option<ApiTime>,
    links: Links<'a>,
}

impl<'a> RecordsetView<'a> {
    pub(crate) fn of(recordset: &'a Recordset, base: &'a str) -> Self {
        Self {
            id: recordset.id,
            zone_id: recordset.zone_id,
            project_id: recordset.project_id.as_ref(),
            name: recordset.name.as_str(),
            zone_name: recordset.zone_name.as_str(),
            kind: Printed(recordset.kind),
            records: &recordset.records,
            description: recordset.description.as_deref(),
            ttl: recordset.ttl.map(Ttl::seconds),
            status: recordset.status.as_str(),
            warnings: None,
            alias: None,
            access: None,
            action: recordset.action.as_str(),
            version: recordset.version,
            created_at: ApiTime(recordset.created_at),
            updated_at: recordset.updated_at.map(ApiTime),
            links: Links::own(link(recordset, base)),
        }
    }
}

pub(super) fn link<'a>(recordset: &Recordset, base: &'a str) -> Link<'a> {
    Link::in_zone(base, recordset.zone_id, "/recordsets", recordset.id.uuid())
}
