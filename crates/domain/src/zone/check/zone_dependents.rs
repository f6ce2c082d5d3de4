//! Finds the records of other zones that lose their answers when a whole zone is deleted.

use serde::{Deserialize, Serialize};

use super::Set;
use super::dependency::dependencies;
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::zone::lookup::{self, Cut, Owners};

/// A record that depends on a name in another zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DependentRecord {
    pub name: Name,
    pub kind: RecordType,
    pub record: String,
}

/// The records of `set` that depend on a name of the zone `apex`, whose contents are `owners`.
pub fn among(apex: &Name, set: &Set, owners: &dyn Owners) -> Vec<DependentRecord> {
    let depends =
        |data: &&RData| dependencies(&set.name, data).iter().any(|one| is_of_zone(apex, &one.name, owners));
    let dependent =
        |data: &RData| DependentRecord { name: set.name.clone(), kind: set.kind, record: data.to_string() };
    set.records.iter().filter(depends).map(dependent).collect()
}

/// A name counts even while it has no records, as the target of an `_acme-challenge` CNAME mostly does. So does one
/// that is delegated to other servers, because the delegation goes with the zone.
fn is_of_zone(apex: &Name, name: &Name, owners: &dyn Owners) -> bool {
    if !name.is_within(apex) {
        return false;
    }
    match lookup::cut(apex, name, owners) {
        Some(Cut::ChildZone) => false,
        Some(Cut::Delegation(cut)) => !owners.is_child_zone(&cut),
        Some(Cut::Dname(_)) | None => true,
    }
}
