//! The API representation of a zone. Only these fields are exposed, in declaration order.

use std::collections::BTreeMap;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::ids::{PoolId, ProjectId, ZoneId};
use ordain_domain::zone::Zone;
use schemars::JsonSchema;
use serde::{Serialize, Serializer};

use super::dnssec::Summary;
use super::health::HealthView;
use crate::http::error::Printed;
use crate::http::link::{Link, Links};
use crate::http::openapi::{ActionSchema, Hosts, StatusSchema, ZoneKindSchema};
use crate::http::timestamp::ApiTime;

/// A DNS zone.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Zone")]
pub(crate) struct ZoneView<'a> {
    id: ZoneId,
    pool_id: PoolId,
    project_id: Option<&'a ProjectId>,
    /// The fully qualified name, with a trailing dot.
    #[schemars(example = "example.com.")]
    name: &'a str,
    /// The administrative contact. Required for a PRIMARY zone.
    #[schemars(example = "admin@example.com")]
    email: &'a str,
    description: Option<&'a str>,
    #[schemars(range(max = 2147483647), example = 3600)]
    ttl: u32,
    /// The SOA serial currently served in DNS.
    serial: u32,
    /// True if the zone is shared with other projects or with the caller.
    shared: bool,
    #[schemars(with = "StatusSchema")]
    status: &'static str,
    /// Why the zone is in ERROR, or why a secondary zone is PENDING or its last refresh failed. Present only then,
    /// and only when a single zone is shown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) status_reason: Option<String>,
    /// Present only in a list with `include=dnssec`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) dnssec: Option<Summary>,
    /// Present only in a list with `include=health`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) health: Option<HealthView>,
    /// The pending action.
    #[schemars(with = "ActionSchema")]
    action: &'static str,
    version: u64,
    /// Attributes that the scheduler uses to select a pool.
    #[schemars(title = "Attributes")]
    attributes: &'a BTreeMap<String, String>,
    #[serde(rename = "type")]
    #[schemars(with = "ZoneKindSchema")]
    kind: &'static str,
    /// The servers that a SECONDARY zone is transferred from.
    #[schemars(with = "Hosts")]
    masters: Masters<'a>,
    created_at: ApiTime,
    updated_at: Option<ApiTime>,
    transferred_at: Option<ApiTime>,
    links: Links<'a>,
}

impl<'a> ZoneView<'a> {
    pub(crate) fn of(zone: &'a Zone, base: &'a str) -> Self {
        Self {
            id: zone.id,
            pool_id: zone.pool_id,
            project_id: zone.project_id.as_ref(),
            name: zone.name.as_str(),
            email: &zone.email,
            description: zone.description.as_deref(),
            ttl: zone.ttl.seconds(),
            serial: zone.serial.number(),
            shared: zone.shared,
            status: zone.progress.status.as_str(),
            status_reason: None,
            dnssec: None,
            health: None,
            action: zone.progress.action.as_str(),
            version: zone.version,
            attributes: &zone.attributes,
            kind: zone.kind.as_str(),
            masters: Masters(&zone.masters),
            created_at: ApiTime(zone.created_at),
            updated_at: zone.updated_at.map(ApiTime),
            transferred_at: zone.transferred_at.map(ApiTime),
            links: Links::own(Link::zone(base, zone.id)),
        }
    }
}

struct Masters<'a>(&'a [HostPort]);

impl Serialize for Masters<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(Printed))
    }
}
