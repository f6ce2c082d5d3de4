//! The zone checker: finds data that is legal, but almost surely not what its owner meant.
//!
//! [`by_itself`] judges one recordset, and [`in_zone`] judges it against the zone's other names. Both serve zone files,
//! hosted zones and the replies to writes. [`dependents`] judges what a change does to the records that depend on it.
//!
//! The check of a write is bounded. It covers the first 1000 recordsets of a change, or fewer if they have many
//! labels or targets. `store::repo::recordsets::dependents` bounds the search for dependent records. A single recordset
//! call for a name directly below the apex does not look for a delegation at that name, and compares addresses with the
//! pool's only for names that start with `ns` or `dns`.
//!
//! Invariants:
//! - A warning refuses nothing.
//! - The work for one recordset does not grow with the zone: other recordsets are only looked up by name.
//! - Nothing is said of names outside the zone and its [`neighbours`].
//! - No advice is given that most healthy zones would get.

pub(crate) mod across;
pub(crate) mod changes;
mod dependency;
pub(crate) mod dependents;
mod dkim;
mod dmarc;
mod excerpt;
mod mail;
pub(crate) mod neighbours;
mod private_key;
mod records;
mod remark;
pub(super) mod spf;
mod spf_lookups;
mod tags;
mod targets;
#[cfg(test)]
mod tests;
mod warning;
pub(crate) mod zone_dependents;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

pub(crate) use self::excerpt::{Excerpt, Stored};
pub(super) use self::mail::{is_dkim_key, text_of};
pub(crate) use self::records::is_reverse;
pub(super) use self::records::named_host;
pub(crate) use self::remark::Remark;
pub(crate) use self::targets::Contents;
pub(super) use self::targets::{ends_in_common_tld, has_label};
pub use self::warning::CODES;
pub(crate) use self::warning::{Code, Warning};
use crate::domain::dns::name::Name;
use crate::domain::dns::rdata::RData;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::ttl::Ttl;
use crate::domain::dns::zonefile::read_stored;
use crate::domain::zone::alias::ADDRESS_TYPES;

/// What the checks need to know of a zone as a whole.
#[derive(Debug, Clone)]
pub(crate) struct Site {
    pub(crate) apex: Name,
    /// The zone's own TTL, if it is known.
    pub(crate) ttl: Option<Ttl>,
    /// The addresses that the pool lists for its name servers, by the key of their names.
    pub(crate) name_servers: BTreeMap<String, BTreeSet<IpAddr>>,
    /// The [`neighbours`] that enclose an owner or a target, by their names. A file has none.
    pub(crate) neighbours: BTreeMap<Name, neighbours::Neighbour>,
    /// The names of the pool's name servers, if a delegation is checked. A file has none.
    pub(crate) pool_servers: Vec<Name>,
}

impl Site {
    pub(crate) const fn new(apex: Name, ttl: Option<Ttl>) -> Self {
        Self {
            apex,
            ttl,
            name_servers: BTreeMap::new(),
            neighbours: BTreeMap::new(),
            pool_servers: Vec::new(),
        }
    }

    /// True if `change` deletes addresses of a name server, which then gets those that the pool lists.
    pub(crate) fn restores_addresses(&self, change: &Set) -> bool {
        change.records.is_empty()
            && ADDRESS_TYPES.contains(&change.kind)
            && self.name_servers.contains_key(&change.name.key())
    }
}

/// A recordset with its parsed records.
#[derive(Debug, Clone)]
pub(crate) struct Set {
    pub(crate) name: Name,
    pub(crate) kind: RecordType,
    pub(crate) ttl: Option<Ttl>,
    pub(crate) records: Vec<RData>,
    /// A warning whose code is in it is left out.
    pub(crate) description: Option<String>,
}

impl Set {
    /// Parses stored records.
    pub(crate) fn read(name: Name, kind: RecordType, records: &[String]) -> Self {
        let records = records.iter().filter_map(|text| read_stored(kind, text).ok()).collect();
        Self { name, kind, ttl: None, records, description: None }
    }

    /// Removes the warnings that the recordset's owner has silenced.
    fn unsilenced(&self, mut warnings: Vec<Warning>) -> Vec<Warning> {
        warnings.retain(|warning| self.description.as_ref().is_none_or(|text| !text.contains(&warning.code)));
        warnings
    }
}

/// The warnings that a recordset deserves whatever else its zone holds.
pub(crate) fn by_itself(site: &Site, set: &Set) -> Vec<Warning> {
    let mut found = Vec::new();
    if !set.records.is_empty() {
        records::check(site, set, &mut found);
        mail::check(site, set, &mut found);
    }
    set.unsilenced(found)
}

/// The warnings that a recordset deserves because of the zone's other recordsets.
pub(crate) fn in_zone(site: &Site, set: &Set, contents: &dyn Contents) -> Vec<Warning> {
    let mut found = targets::check(site, set, contents);
    found.extend(spf_lookups::check_includes(site, set, contents));
    set.unsilenced(found)
}
