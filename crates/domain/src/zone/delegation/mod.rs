//! The delegation of a hosted child zone: what its parent should hold, and what its owner must correct.
//!
//! A signed zone proves that a name without NS records is no zone, so validators would reject an undelegated child. An
//! outside name server that has only the parent would deny the child's names.
//!
//! Invariants:
//! - The result depends only on the present state of the zones, not on the event that led to it.
//! - A delegation is added only within one pool and project, or in place of a user's. It is then maintained while both
//!   zones share a pool, and handed to the parent's owner once they do not.
//! - The DS records are those that the child offers, which its rollover has made safe.

#[cfg(test)]
mod tests;

use super::Zone;
use super::managed::{Mode, Wanted};
use super::recordset::Recordset;
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::read_stored;
use crate::dnssec::key::Key;
use crate::ids::{PoolId, ProjectId, ZoneId};

/// A hosted zone, as far as its delegation depends on it.
#[derive(Debug, Clone)]
pub struct Child {
    pub name: Name,
    pub pool_id: PoolId,
    pub project_id: Option<ProjectId>,
    pub parent_id: Option<ZoneId>,
    /// The NS records at its apex.
    pub servers: Vec<String>,
    /// The data of the DS records that it offers.
    pub offered: Vec<String>,
    /// The keys that sign its DNSKEY set.
    pub keys: Vec<Key>,
    /// It publishes the keys of another signer, whose DS records may still be needed.
    pub has_extra_keys: bool,
}

/// One name in a parent zone, with the hosted zones of that name.
#[derive(Debug, Clone)]
pub struct Delegation {
    /// The parent's recordsets at the name.
    pub sets: Vec<Recordset>,
    /// The parent's highest zone cut or DNAME above the name. Resolvers never see what is below it.
    pub occluded_by: Option<(Name, RecordType)>,
    /// The parent has a DNAME anywhere above the name, so it may get no records there.
    pub is_below_dname: bool,
    /// A name between the parent's apex and this one with DS records. Validators expect a signed zone there.
    pub ds_above: Option<Name>,
    /// At most one per pool, oldest first, without those that are being deleted.
    pub zones: Vec<Child>,
}

impl Child {
    fn is_served_by(&self, host: &str) -> bool {
        self.servers.iter().any(|server| server.eq_ignore_ascii_case(host))
    }

    pub fn has_key_for(&self, ds: &str) -> bool {
        let names_a_key = |ds: Vec<u8>| self.keys.iter().any(|key| key.is_named_by(&ds, &self.name));
        read_stored(RecordType::DS, ds).is_ok_and(|data| names_a_key(data.to_wire()))
    }

    /// True if one of these DS records, of any digest type, names a key that it offers.
    fn offers_one_of(&self, records: &[String]) -> bool {
        let is_offered = |ds: &String| {
            let has_tag = |offered: &String| offered.split(' ').next() == ds.split_whitespace().next();
            self.offered.contains(ds) || self.offered.iter().any(has_tag) && self.has_key_for(ds)
        };
        records.iter().any(is_offered)
    }
}

impl Delegation {
    pub fn set(&self, kind: RecordType) -> Option<&Recordset> {
        self.sets.iter().find(|set| set.kind == kind)
    }

    fn served(&self, kind: RecordType) -> Option<&Recordset> {
        self.set(kind).filter(|set| !set.records.is_empty())
    }

    /// The parent's NS and DS recordsets.
    pub fn stored(&self) -> impl Iterator<Item = &Recordset> {
        self.sets.iter().filter(|set| matches!(set.kind, RecordType::Ns | RecordType::DS))
    }

    /// The managed recordsets that a parent which delegates its children should have at the name.
    pub fn wanted(&self, parent: &Zone) -> Vec<Wanted> {
        self.derive(parent, false)
    }

    /// Like [`Self::wanted`], when a user's NS records have just been removed. The managed ones take their place,
    /// whichever project has the child, or that child would fail validation.
    pub fn wanted_after_removal(&self, parent: &Zone) -> Vec<Wanted> {
        let takes_over = self.set(RecordType::Ns).is_none()
            && self.source(parent, true).is_some_and(|(_, mode)| mode == Mode::Maintain);
        self.derive(parent, takes_over)
    }

    fn derive(&self, parent: &Zone, takes_over: bool) -> Vec<Wanted> {
        let is_managed = takes_over || self.stored().any(|set| set.managed);
        let Some((child, mode)) = self.source(parent, is_managed) else { return Vec::new() };
        // A tenant's NS records may lead to other servers, which do not have the child's keys.
        let leads_here = self.set(RecordType::Ns).is_none_or(|set| {
            set.managed
                || (!set.records.is_empty() && set.records.iter().all(|host| child.is_served_by(host)))
        });
        let digests = if leads_here { child.offered.clone() } else { Vec::new() };
        let wanted =
            |(kind, records)| Wanted { mode: mode.clone(), ..Wanted::new(child.name.clone(), kind, records) };
        [(RecordType::Ns, child.servers.clone()), (RecordType::DS, digests)].map(wanted).into()
    }

    /// The zone from which the delegation is derived. `is_managed` says that the service maintains it already.
    fn source(&self, parent: &Zone, is_managed: bool) -> Option<(&Child, Mode)> {
        if self.set(RecordType::Cname).is_some() {
            return None;
        }
        // A delegation that already conflicts with a DNAME is maintained, but none is added.
        let is_blocked = match self.served(RecordType::Ns) {
            Some(_) => self.is_below_dname && !is_managed,
            None => self.is_below_dname || self.served(RecordType::DNAME).is_some(),
        };
        if is_blocked {
            return None;
        }
        let is_own = |child: &&Child| child.project_id == parent.project_id;
        // Below a zone cut, a closer zone has taken the delegation over.
        let is_in_use = is_managed && self.occluded_by.is_none();
        match self.zones.iter().find(|child| child.pool_id == parent.pool_id) {
            Some(child) if child.parent_id == Some(parent.id) => {
                (is_managed || is_own(&child)).then_some((child, Mode::Maintain))
            }
            Some(child) => is_in_use.then_some((child, Mode::Maintain)),
            None => {
                let child = self.zones.iter().find(is_own).or_else(|| self.zones.first())?;
                is_in_use.then_some((child, Mode::GiveToUser))
            }
        }
    }

    /// True if these DS records would make a child fail that the parent's servers answer for, whatever the NS records
    /// say. Other DS records cannot make it worse if those of a user fit no key already.
    pub fn is_broken_by(&self, parent: &Zone, records: &[String]) -> bool {
        let is_at_risk = |child: &Child| {
            child.pool_id == parent.pool_id
                && !child.has_extra_keys
                && self.served(RecordType::DS).is_none_or(|set| child.offers_one_of(&set.records))
        };
        !records.is_empty()
            && self.zones.iter().any(|child| is_at_risk(child) && !child.offers_one_of(records))
    }

    /// True if resolvers find the delegation here, and it fits the keys that `child` has.
    pub fn fits(&self, child: &Child) -> bool {
        self.occluded_by.is_none()
            && match self.served(RecordType::DS) {
                Some(set) => set.records.iter().any(|ds| child.has_key_for(ds)),
                None => self.served(RecordType::Ns).is_some_and(|set| set.managed),
            }
    }

    /// What keeps `child` from validating, as sentences for its owner. `parent` is the closest hosted zone above it.
    pub fn warnings(&self, child: &Child, parent: &Name, is_signed: bool) -> Vec<String> {
        match &self.occluded_by {
            Some(_) if !is_signed => return Vec::new(),
            Some((at, RecordType::Ns)) => {
                return vec![format!(
                    "{parent} delegates {at} to a zone that is not hosted here. Delegate this zone in that one, \
                     or delete those NS records"
                )];
            }
            Some((at, kind)) => {
                return vec![format!("The {kind} record at {at} in {parent} hides this zone. Delete it")];
            }
            None => {}
        }
        let misplaced = |at| format!("{parent} has DS records at {at}, which is no zone. Delete them");
        let mut warnings = Vec::from_iter(self.ds_above.as_ref().filter(|_| is_signed).map(misplaced));
        let servers = child.servers.join(" ");
        match self.served(RecordType::Ns) {
            _ if !is_signed => {}
            None if self.set(RecordType::Cname).is_some() => warnings.push(format!(
                "{parent} is signed and has a CNAME recordset instead of NS records for this zone. Delete it"
            )),
            None if self.served(RecordType::DNAME).is_some() => warnings.push(format!(
                "{parent} is signed and has a DNAME recordset instead of NS records for this zone. Delete it"
            )),
            None => warnings.push(format!(
                "{parent} is signed and has no NS records for this zone. Add them there: {servers}"
            )),
            Some(set) if set.managed || set.records.iter().all(|host| child.is_served_by(host)) => {}
            Some(_) => warnings.push(format!(
                "The NS records for this zone in {parent} name other servers. Replace them with: {servers}"
            )),
        }
        let is_stale = |set: &Recordset| !set.managed && !set.records.iter().any(|ds| child.has_key_for(ds));
        if self.served(RecordType::DS).is_some_and(is_stale) {
            let remedy = match (child.has_extra_keys, child.offered.is_empty()) {
                (true, _) => "Add those in ds before its name servers change",
                (false, true) => "Delete them",
                (false, false) => "Delete them, or replace them with those in ds",
            };
            warnings
                .push(format!("The DS records for this zone in {parent} match none of its keys. {remedy}"));
        }
        warnings
    }
}
