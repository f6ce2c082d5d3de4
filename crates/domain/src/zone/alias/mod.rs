//! ALIAS recordsets: a source of managed A and AAAA recordsets, which hold the addresses of another name.
//!
//! Invariants:
//! - An ALIAS is never served. Its record is stored as a plain name, which releases that do not know the type cannot
//!   parse, so they skip it too.
//! - The A and AAAA recordsets at the name of an ALIAS are its addresses, and have its TTL and project.
//! - An ALIAS without addresses has a managed PTR recordset, its placeholder, unless its name exists without one.
//!   Otherwise resolvers would get NXDOMAIN for the name, or the answers of a wildcard. The type is PTR, because every
//!   name server stores it, Designate included, and clients do not query it at a host name.

pub mod refresh;
#[cfg(test)]
mod tests;

use std::net::IpAddr;

use thiserror::Error;

use super::managed::{self, Wanted, Write};
use super::ownership::{Manager, give_to_alias};
use super::recordset::Recordset;
use super::{Zone, ZoneKind};
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::read_stored;
use crate::time::Timestamp;

/// The types of the recordsets that hold an alias's addresses.
pub const ADDRESS_TYPES: [RecordType; 2] = [RecordType::A, RecordType::Aaaa];
/// The types of all its managed recordsets.
pub const DERIVED_TYPES: [RecordType; 3] = [RecordType::A, RecordType::Aaaa, RecordType::Ptr];
/// The record of a placeholder.
pub const PLACEHOLDER: &str = "alias-without-addresses.invalid.";
/// Maximum addresses of each type.
pub const MAX_ADDRESSES: usize = 64;

/// Why a recordset may not be written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum AliasError {
    #[error("ALIAS records are switched off: the operator has not set [alias] resolvers")]
    SwitchedOff,
    #[error("Only a primary zone can have ALIAS records")]
    NotPrimary,
    #[error("An ALIAS recordset must have exactly one record")]
    NotSingle,
    #[error("The record of an ALIAS must be one absolute name, such as app.example.net.")]
    NotAName,
    #[error("An ALIAS cannot have its own name as its target")]
    OwnName,
    #[error(
        "An ALIAS provides the A and AAAA records of its name, so there can be no others; one change set can \
         replace either by the other"
    )]
    BesideAddresses,
}

impl AliasError {
    /// The error's `type` string in the API.
    pub const fn kind(self) -> &'static str {
        match self {
            Self::NotAName => "invalid_object",
            Self::BesideAddresses => "invalid_recordset_location",
            Self::SwitchedOff | Self::NotPrimary | Self::NotSingle | Self::OwnName => "bad_request",
        }
    }
}

/// Whether these are the records of a placeholder.
pub fn is_placeholder(kind: RecordType, records: &[String]) -> bool {
    kind == RecordType::Ptr && records == [PLACEHOLDER]
}

/// Whether this is one of the managed recordsets of an ALIAS.
pub fn is_derived(set: &Recordset) -> bool {
    Manager::of(set) == Manager::Alias
}

/// The target in the records of an ALIAS at `name`. The generic format is refused.
pub fn target(name: &Name, records: &[String]) -> Result<Name, AliasError> {
    let [text] = records else { return Err(AliasError::NotSingle) };
    let target = Name::parse(text).ok().filter(|target| !target.is_root()).ok_or(AliasError::NotAName)?;
    if target == *name { Err(AliasError::OwnName) } else { Ok(target) }
}

/// Checks a recordset of any type, which replaces `before`. `neighbours` are the other types at its name.
pub fn check(
    zone: &Zone,
    before: Option<&Recordset>,
    set: &Recordset,
    neighbours: &[RecordType],
    is_enabled: bool,
) -> Result<(), AliasError> {
    if set.kind == RecordType::ALIAS {
        if zone.kind != ZoneKind::Primary {
            return Err(AliasError::NotPrimary);
        }
        if !is_enabled && before.is_none_or(|before| before.records != set.records) {
            return Err(AliasError::SwitchedOff);
        }
        target(&set.name, &set.records)?;
    }
    if rivals(before, set, neighbours).is_empty() { Ok(()) } else { Err(AliasError::BesideAddresses) }
}

/// The neighbours that cause [`AliasError::BesideAddresses`].
pub fn rivals(before: Option<&Recordset>, set: &Recordset, neighbours: &[RecordType]) -> Vec<RecordType> {
    let conflicts = |kind: &RecordType| {
        if set.kind == RecordType::ALIAS {
            // If the name already has an ALIAS, its A and AAAA records come from that ALIAS, so they are no conflict.
            before.is_none() && ADDRESS_TYPES.contains(kind)
        } else {
            ADDRESS_TYPES.contains(&set.kind) && *kind == RecordType::ALIAS
        }
    };
    neighbours.iter().copied().filter(conflicts).collect()
}

/// The position of a write within its change. An ALIAS frees its name first, and takes it over last.
pub fn write_order(before: Option<&Recordset>, after: Option<&Recordset>) -> i8 {
    match before.or(after).is_some_and(|set| set.kind == RecordType::ALIAS) {
        true if after.is_none() => -1,
        true => 1,
        false => 0,
    }
}

/// The addresses in stored records, sorted.
pub fn addresses<'a>(sets: impl IntoIterator<Item = (RecordType, &'a Vec<String>)>) -> Vec<IpAddr> {
    let mut found = Vec::new();
    for (kind, records) in sets {
        found.extend(records.iter().filter_map(|text| match read_stored(kind, text) {
            Ok(RData::A(address)) => Some(IpAddr::V4(address)),
            Ok(RData::Aaaa(address)) => Some(IpAddr::V6(address)),
            _ => None,
        }));
    }
    found.sort_unstable();
    found.dedup();
    found
}

/// The record type that holds an address.
pub const fn type_of(address: &IpAddr) -> RecordType {
    if address.is_ipv4() { RecordType::A } else { RecordType::Aaaa }
}

/// The writes that give `alias` these addresses. `stored` has the recordsets of [`DERIVED_TYPES`] at its name.
pub fn writes(
    zone: &Zone,
    alias: &Recordset,
    mut stored: Vec<Recordset>,
    addresses: &[IpAddr],
    now: Timestamp,
) -> Vec<Write> {
    let wanted = ADDRESS_TYPES.map(|kind| {
        let records = addresses.iter().filter(|address| type_of(address) == kind).map(ToString::to_string);
        Wanted { ttl: alias.ttl, ..Wanted::new(alias.name.clone(), kind, records.collect()) }
    });
    let mut wanted = Vec::from(wanted);
    let is_other_ptr = |set: &Recordset| set.kind == RecordType::Ptr && !is_derived(set);
    if addresses.is_empty() && alias.name != zone.name && !stored.iter().any(is_other_ptr) {
        let placeholder = Wanted::new(alias.name.clone(), RecordType::Ptr, vec![PLACEHOLDER.to_owned()]);
        wanted.push(Wanted { ttl: alias.ttl, ..placeholder });
    }
    stored.retain(|set| !is_other_ptr(set));
    let own = |set| Recordset { project_id: alias.project_id.clone(), ..give_to_alias(set) };
    let planned = managed::plan(zone, stored, wanted, now);
    planned.into_iter().map(|write| Write { before: write.before, after: write.after.map(own) }).collect()
}
