//! Zones and recordsets in the form of PowerDNS.
//!
//! Invariant: members are in alphabetical order, as in PowerDNS. acme.sh finds records by a regular expression that
//! needs `name` directly before `records`.

use std::borrow::Cow;

use ordain_domain::zone::ZoneKind;
use ordain_domain::zone::powerdns::content;
use serde::Serialize;

use super::{SERVER, zone_id};
use crate::actors::central::api::powerdns::{Rrset, ZoneSummary};

#[derive(Serialize)]
pub(super) struct ZoneView<'a> {
    account: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    api_rectify: Option<bool>,
    catalog: &'a str,
    dnssec: bool,
    edited_serial: u32,
    id: String,
    kind: &'static str,
    last_check: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    master_tsig_key_ids: Option<[(); 0]>,
    masters: Vec<String>,
    name: String,
    notified_serial: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    nsec3narrow: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    nsec3param: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rrsets: Option<Vec<RrsetView<'a>>>,
    serial: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    slave_tsig_key_ids: Option<[(); 0]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    soa_edit: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    soa_edit_api: Option<&'a str>,
    url: String,
}

#[derive(Serialize)]
struct RrsetView<'a> {
    comments: Vec<CommentView<'a>>,
    name: String,
    records: Vec<RecordView<'a>>,
    ttl: u32,
    #[serde(rename = "type")]
    kind: String,
}

#[derive(Serialize)]
struct CommentView<'a> {
    account: &'static str,
    content: &'a str,
    modified_at: i64,
}

#[derive(Serialize)]
struct RecordView<'a> {
    content: Cow<'a, str>,
    disabled: bool,
}

impl<'a> ZoneView<'a> {
    /// A zone by itself. Clients index the members that PowerDNS always sends, so those without a meaning here are
    /// constants.
    pub(super) fn of(zone: &'a ZoneSummary, rrsets: Option<&'a [Rrset]>) -> Self {
        Self {
            api_rectify: Some(false),
            master_tsig_key_ids: Some([]),
            nsec3narrow: Some(false),
            nsec3param: Some(""),
            rrsets: rrsets.map(|rrsets| rrsets.iter().map(RrsetView::of).collect()),
            slave_tsig_key_ids: Some([]),
            soa_edit: Some(""),
            ..Self::listed(zone)
        }
    }

    /// A zone in a list.
    pub(super) fn listed(zone: &'a ZoneSummary) -> Self {
        let (id, echoed) = (zone_id::encode(&zone.name), &zone.echoed);
        Self {
            account: &echoed.account,
            catalog: &echoed.catalog,
            dnssec: zone.dnssec,
            edited_serial: zone.serial.number(),
            url: format!("{SERVER}/zones/{id}"),
            id,
            kind: match zone.kind {
                ZoneKind::Secondary => "Slave",
                _ if echoed.is_master => "Master",
                _ => "Native",
            },
            masters: zone.masters.iter().map(ToString::to_string).collect(),
            name: zone.name.key(),
            serial: zone.serial.number(),
            last_check: 0,
            notified_serial: zone.serial.number(),
            api_rectify: None,
            master_tsig_key_ids: None,
            nsec3narrow: None,
            nsec3param: None,
            rrsets: None,
            slave_tsig_key_ids: None,
            soa_edit: None,
            // DNSControl's library refuses an empty one.
            soa_edit_api: Some(echoed.soa_edit_api.as_str()).filter(|text| !text.is_empty()),
        }
    }
}

impl<'a> RrsetView<'a> {
    fn of(set: &'a Rrset) -> Self {
        let comment =
            |content: &'a String| CommentView { account: "", content, modified_at: set.changed_at.seconds() };
        let record =
            |text: &'a String| RecordView { content: content::shown(set.kind, text), disabled: false };
        Self {
            comments: set.description.iter().filter(|text| !text.is_empty()).map(comment).collect(),
            name: set.name.key(),
            records: set.records.iter().map(record).collect(),
            ttl: set.ttl.seconds(),
            kind: set.kind.to_string(),
        }
    }
}
