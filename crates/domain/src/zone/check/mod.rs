//! The zone checker: finds data that is legal, but almost surely not what its owner meant.
//!
//! [`by_itself`] judges one recordset, and [`in_zone`] judges it against the zone's other names. Both serve zone files,
//! hosted zones and the replies to writes. [`losses`] judges what a change takes from its recordsets, and [`dependents`]
//! what it does to the records that depend on them.
//!
//! The creation of a single recordset directly below the apex does not look for a delegation at that name, and compares
//! addresses with the pool's only for names that start with `ns` or `dns`.
//!
//! Invariants:
//! - A warning refuses nothing.
//! - A check that meets a bound says so, with [`Warning::incomplete`].
//! - The work for one recordset does not grow with the zone: other recordsets are only looked up by name.
//! - Nothing is said of names outside the zone and its [`neighbours`].
//! - No advice is given that most healthy zones would get.

pub(crate) mod across;
pub mod changes;
mod dependency;
pub mod dependents;
mod dkim;
mod dmarc;
mod excerpt;
pub mod losses;
mod mail;
pub mod neighbours;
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
pub mod zone_dependents;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

pub use self::excerpt::{Excerpt, Stored};
pub use self::mail::is_spf_policy;
pub(super) use self::mail::{is_dkim_key, text_of, version_tag};
pub use self::records::is_reverse;
pub(super) use self::records::{CAA_TAGS, named_host};
pub(crate) use self::remark::Remark;
pub(crate) use self::targets::Contents;
pub(super) use self::targets::{ends_in_common_tld, has_label};
pub use self::warning::CODES;
pub use self::warning::{Code, Warning};
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::read_stored;
use crate::zone::alias::ADDRESS_TYPES;

/// What the checks need to know of a zone as a whole.
#[derive(Debug, Clone)]
pub struct Site {
    pub apex: Name,
    /// The zone's own TTL, if it is known.
    pub ttl: Option<Ttl>,
    /// The addresses that the pool lists for its name servers, by the key of their names.
    pub name_servers: BTreeMap<String, BTreeSet<IpAddr>>,
    /// The [`neighbours`] that enclose an owner or a target, by their names. A file has none.
    pub neighbours: BTreeMap<Name, neighbours::Neighbour>,
    /// The number of names at which a neighbour was looked for.
    pub neighbour_candidates: usize,
    /// The names of the pool's name servers, if a delegation is checked. A file has none.
    pub pool_servers: Vec<Name>,
}

impl Site {
    pub const fn new(apex: Name, ttl: Option<Ttl>) -> Self {
        Self {
            apex,
            ttl,
            name_servers: BTreeMap::new(),
            neighbours: BTreeMap::new(),
            neighbour_candidates: 0,
            pool_servers: Vec::new(),
        }
    }

    /// True if `change` deletes addresses of a name server, which then gets those that the pool lists.
    pub fn restores_addresses(&self, change: &Set) -> bool {
        change.records.is_empty()
            && ADDRESS_TYPES.contains(&change.kind)
            && self.name_servers.contains_key(&change.name.key())
    }
}

/// A recordset with its parsed records.
#[derive(Debug, Clone)]
pub struct Set {
    pub name: Name,
    pub kind: RecordType,
    pub ttl: Option<Ttl>,
    pub records: Vec<RData>,
    /// A warning whose code is in it is left out.
    pub description: Option<String>,
}

impl Set {
    /// Parses stored records.
    pub fn read(name: Name, kind: RecordType, records: &[String]) -> Self {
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
pub fn by_itself(site: &Site, set: &Set) -> Vec<Warning> {
    let mut found = Vec::new();
    if !set.records.is_empty() {
        records::check(site, set, &mut found);
        mail::check(site, set, &mut found);
    }
    set.unsilenced(found)
}

/// The warnings that a recordset deserves because of the zone's other recordsets.
pub fn in_zone(site: &Site, set: &Set, contents: &dyn Contents) -> Vec<Warning> {
    let mut found = targets::check(site, set, contents);
    found.extend(spf_lookups::check_includes(site, set, contents));
    set.unsilenced(found)
}
