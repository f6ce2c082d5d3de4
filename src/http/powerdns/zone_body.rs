//! Parses the zone of a POST or PUT. Unknown members are ignored, and null counts as absent.
//!
//! Invariant: a member that would change what PowerDNS serves, and to whom, is refused if it has no effect here.

use std::collections::{BTreeMap, BTreeSet};

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::hostname::{check_email, parse_zone_name};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::ZoneKind;
use ordain_domain::zone::powerdns::{EchoedChanges, EchoedFields};
use serde::Deserialize;

use super::rrsets::{self, ChangeType, RrsetBody};
use crate::actors::central::api::powerdns::{CreatePowerdnsZone, ZoneSummary};
use crate::actors::central::api::zones::CreateZone;
use crate::http::error::ApiError;
use crate::http::v2::MAX_MASTERS;

/// Of `account` and `soa_edit_api`, in characters. PowerDNS's database schemas have the same limit for the first.
const MAX_ECHOED: usize = 40;
const SIGNING_ROUTE: &str = "PUT /v2/zones/{zone_id}/dnssec";

#[derive(Deserialize)]
pub(super) struct ZoneBody {
    name: Option<String>,
    kind: Option<String>,
    masters: Option<Vec<String>>,
    dnssec: Option<bool>,
    account: Option<String>,
    catalog: Option<String>,
    soa_edit_api: Option<String>,
    rrsets: Option<Vec<RrsetBody>>,
    zone: Option<String>,
    nsec3param: Option<String>,
    presigned: Option<bool>,
    master_tsig_key_ids: Option<Vec<String>>,
    slave_tsig_key_ids: Option<Vec<String>>,
}

impl ZoneBody {
    pub(super) fn rrsets(&self) -> &[RrsetBody] {
        self.rrsets.as_deref().unwrap_or_default()
    }

    pub(super) fn creation(&self, supported: &[RecordType]) -> Result<CreatePowerdnsZone, ApiError> {
        self.check_supported()?;
        let name = self.name.as_deref().ok_or_else(|| ApiError::bad_request("name is missing"))?;
        let name = parse_zone_name(name, "name").map_err(|error| ApiError::bad_request(error.explain()))?;
        let (kind, _) = self.kind()?.ok_or_else(|| ApiError::bad_request("kind is missing"))?;
        let masters = parse_masters(self.masters.as_deref().unwrap_or_default(), kind)?;
        if kind == ZoneKind::Secondary && !self.rrsets().is_empty() {
            return Err(ApiError::bad_request("A Slave zone gets its rrsets from its masters"));
        }
        let mut changes = rrsets::changes(self.rrsets(), &name, supported, Some(ChangeType::Replace))?;
        // The pool provides both. A tool that copies a zone sends those of its source.
        changes
            .retain(|change| !matches!(change.kind, RecordType::Soa | RecordType::Ns) || change.name != name);
        // Central has a default for a name that is no mail domain.
        let email = Some(format!("hostmaster@{}", name.key().trim_end_matches('.')))
            .filter(|email| kind == ZoneKind::Primary && check_email(email).is_ok());
        Ok(CreatePowerdnsZone {
            zone: CreateZone {
                name,
                kind,
                email,
                ttl: None,
                description: None,
                attributes: BTreeMap::new(),
                masters,
            },
            echoed: self.echoed()?.applied_to(EchoedFields::default()),
            sign: self.dnssec == Some(true),
            changes,
        })
    }

    /// The changes to `zone`, and its masters if they change.
    pub(super) fn update(
        &self,
        zone: &ZoneSummary,
    ) -> Result<(EchoedChanges, Option<Vec<HostPort>>), ApiError> {
        self.check_supported()?;
        if self.kind()?.is_some_and(|(kind, _)| kind != zone.kind) {
            return Err(ApiError::bad_request("kind cannot change between Slave and Native or Master"));
        }
        if self.dnssec.is_some_and(|dnssec| dnssec != zone.dnssec) {
            return Err(ApiError::bad_request(format!("dnssec cannot be changed here; use {SIGNING_ROUTE}")));
        }
        if !self.rrsets().is_empty() {
            return Err(ApiError::bad_request("rrsets cannot be changed with PUT; use PATCH"));
        }
        let masters = self.masters.as_deref().map(|masters| parse_masters(masters, zone.kind)).transpose()?;
        Ok((self.echoed()?, masters.filter(|masters| *masters != zone.masters)))
    }

    fn check_supported(&self) -> Result<(), ApiError> {
        let has_text = |text: Option<&str>| text.is_some_and(|text| !text.is_empty());
        let has_keys =
            self.master_tsig_key_ids.iter().chain(&self.slave_tsig_key_ids).any(|ids| !ids.is_empty());
        let members = [
            (has_text(self.zone.as_deref()), "zone", "POST /v2/zones/tasks/imports"),
            (has_text(self.nsec3param.as_deref()), "nsec3param", SIGNING_ROUTE),
            (self.presigned == Some(true), "presigned", "a Slave zone without it"),
            (has_keys, "a list of TSIG keys", "/v2/tsigkeys"),
        ];
        match members.into_iter().find(|(is_set, ..)| *is_set) {
            Some((_, member, instead)) => {
                Err(ApiError::bad_request(format!("Ordain does not implement {member}; use {instead}")))
            }
            None => Ok(()),
        }
    }

    /// The zone's type, and whether it is called Master.
    fn kind(&self) -> Result<Option<(ZoneKind, bool)>, ApiError> {
        let Some(kind) = &self.kind else { return Ok(None) };
        match kind.to_ascii_lowercase().as_str() {
            "native" => Ok(Some((ZoneKind::Primary, false))),
            "master" | "primary" => Ok(Some((ZoneKind::Primary, true))),
            "slave" | "secondary" => Ok(Some((ZoneKind::Secondary, false))),
            _ => Err(ApiError::bad_request(format!("kind must be Native, Master or Slave, not '{kind}'"))),
        }
    }

    fn echoed(&self) -> Result<EchoedChanges, ApiError> {
        for (member, text) in [("account", &self.account), ("soa_edit_api", &self.soa_edit_api)] {
            if text.as_ref().is_some_and(|text| text.chars().count() > MAX_ECHOED || text.contains('\0')) {
                let message = format!("{member} has at most {MAX_ECHOED} characters, and no U+0000");
                return Err(ApiError::bad_request(message));
            }
        }
        if let Some(Err(error)) = self.catalog.as_deref().filter(|text| !text.is_empty()).map(Name::parse) {
            return Err(ApiError::bad_request(format!("catalog is not a domain name: {error}")));
        }
        Ok(EchoedChanges {
            is_master: self.kind()?.map(|(_, is_master)| is_master),
            account: self.account.clone(),
            catalog: self.catalog.clone(),
            // octoDNS sends lower case, which DNSControl's library could not read.
            soa_edit_api: self.soa_edit_api.as_deref().map(str::to_ascii_uppercase),
        })
    }
}

fn parse_masters(texts: &[String], kind: ZoneKind) -> Result<Vec<HostPort>, ApiError> {
    if texts.is_empty() == (kind == ZoneKind::Secondary) || texts.len() > MAX_MASTERS {
        let message = format!("A Slave zone has 1 to {MAX_MASTERS} masters, and any other zone none");
        return Err(ApiError::bad_request(message));
    }
    let mut masters = texts
        .iter()
        .map(|text| HostPort::parse_master(text))
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| ApiError::bad_request(format!("masters: {error}")))?;
    let mut seen = BTreeSet::new();
    masters.retain(|master| seen.insert(master.clone()));
    Ok(masters)
}
