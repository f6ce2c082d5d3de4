//! Decides what becomes of a host's version of a zone after the database has gone back.
//!
//! Invariants:
//! - A version that the database lacks is applied or saved, and never dropped.
//! - A version is applied by itself only if that cannot undo what a person has done since.

mod plan;
mod report;

use serde::{Deserialize, Serialize};

pub use self::plan::{Plan, plan};
pub use self::report::{Outcome, Recovered, findings, no_ledger_finding};
use super::generation::Generation;
use super::recordset::Recordset;
use super::{SoaTimers, Zone};
use crate::dns::host_port::HostPort;
use crate::dns::name::Name;
use crate::dns::rdata::{RData, Soa};
use crate::dns::record_type::RecordType;
use crate::dns::serial::Serial;
use crate::dns::soa::email_of;
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::read_stored;
use crate::ids::{PoolId, ProjectId, ZoneId};
use crate::pool::catalog;
use crate::time::Timestamp;

/// A version of a zone, as a host has served it. A saved one is stored data, so a new field needs a default.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Served {
    pub id: ZoneId,
    pub pool_id: PoolId,
    pub name: Name,
    /// `None` if the host has not learnt it yet.
    pub project: Option<ProjectId>,
    pub serial: Serial,
    pub generation: Generation,
    pub default_ttl: Ttl,
    /// Ordain has signed it.
    pub is_signed: bool,
    pub is_secondary: bool,
    /// Those of a secondary zone, if the host has learnt them.
    pub masters: Vec<HostPort>,
    /// With the aliases, and without what Ordain's signer has added. It has its DNSKEY set if no ledger
    /// vouches for the keys.
    pub sets: Vec<ServedSet>,
    /// The generation that the database had published when a name server's version was found. Later ones are changes
    /// since the loss.
    #[serde(default)]
    pub found_at: Option<Generation>,
    /// When the database was first used without this version, if a second server has shown that only later.
    #[serde(default)]
    pub lost_at: Option<Timestamp>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServedSet {
    pub name: Name,
    pub kind: RecordType,
    /// `None` for the zone's default.
    pub ttl: Option<Ttl>,
    pub records: Vec<String>,
    /// These are the NS or DS records of a zone that the host serves too.
    pub is_of_child: bool,
}

impl Served {
    pub fn at_apex(&self, kind: RecordType) -> &[String] {
        let set = self.sets.iter().find(|set| set.kind == kind && set.name == self.name);
        set.map_or(&[], |set| &set.records)
    }

    pub fn soa(&self) -> Option<Soa> {
        match read_stored(RecordType::Soa, self.at_apex(RecordType::Soa).first()?) {
            Ok(RData::Soa(soa)) => Some(soa),
            _ => None,
        }
    }

    /// True if the zone has this version's default TTL, contact and timers.
    pub fn has_soa_of(&self, zone: &Zone) -> bool {
        self.soa().is_some_and(|soa| {
            let SoaTimers { refresh, retry, expire, minimum } = zone.timers;
            (soa.refresh, soa.retry, soa.expire, soa.minimum) == (refresh, retry, expire, minimum)
                && email_of(&soa).eq_ignore_ascii_case(&zone.email)
                && self.default_ttl == zone.ttl
        })
    }

    /// Takes the recordset of this name and type from the database, whose recordsets of that name are `stored`. Beside
    /// a type that excludes others, the database decides about the whole name.
    pub fn keep(&mut self, name: &Name, kind: RecordType, stored: Vec<Recordset>) {
        let is_exclusive = |kind| [RecordType::Cname, RecordType::ALIAS].contains(&kind);
        let mut kinds = self.sets.iter().filter(|set| set.name == *name).map(|set| set.kind);
        let takes_name = kinds.any(is_exclusive) || stored.iter().any(|set| is_exclusive(set.kind));
        let is_zones_own = |kind: RecordType| {
            *name == self.name
                && (kind.is_signing_data() || [RecordType::Soa, RecordType::Ns].contains(&kind))
        };
        let is_kept = |other| (other == kind || takes_name) && !is_zones_own(other);
        let kept = stored.into_iter().filter(|set| is_kept(set.kind) && !set.records.is_empty());
        let kept = Vec::from_iter(kept.map(|Recordset { name, kind, ttl, records, .. }| ServedSet {
            name,
            kind,
            ttl,
            records,
            is_of_child: false,
        }));
        self.sets.retain(|set| set.name != *name || !is_kept(set.kind));
        self.sets.extend(kept);
    }

    /// The data of the DNSKEY records.
    pub fn dnskeys(&self) -> Vec<Vec<u8>> {
        let records = self.at_apex(RecordType::DNSKEY).iter();
        records.filter_map(|text| Some(read_stored(RecordType::DNSKEY, text).ok()?.to_wire())).collect()
    }

    pub fn name_servers(&self) -> Vec<Name> {
        self.at_apex(RecordType::Ns).iter().filter_map(|text| Name::parse(text).ok()).collect()
    }

    pub fn is_catalog(&self) -> bool {
        self.at_apex(RecordType::Ns) == [catalog::NAME_SERVER]
    }
}

/// How the database has the zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stored {
    /// It has the host's version, or a successor of it.
    Current,
    /// It has published nothing since it went back, so its version is certainly older.
    Older,
    /// It has published a version since it went back, without a user's change.
    Republished,
    /// A user has changed the zone, or created another of its name, since the database went back.
    Edited,
    /// The zone was deleted after the database went back.
    Deleted,
    Absent,
}

/// How far a host's copy can be trusted to be the newest state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Witness {
    /// It was current when the database was lost.
    Current,
    /// It was not kept current before that, so it may have zones that were deleted and purged.
    Stale,
    /// Its host has returned so late that the history may no longer show what people have done since.
    Late,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Treatment {
    Skip,
    Apply,
    /// A person decides, for this reason.
    Save(&'static str),
}

/// `earlier` is the generation of a version that has been dealt with.
pub fn treat(served: Generation, earlier: Option<Generation>, stored: Stored, witness: Witness) -> Treatment {
    match (stored, witness) {
        (Stored::Current, _) => Treatment::Skip,
        _ if earlier >= Some(served) => Treatment::Skip,
        (Stored::Edited, _) => Treatment::Save("the zone has changed since the database went back"),
        (Stored::Deleted, _) => Treatment::Save("the zone is deleted in the database"),
        (Stored::Absent, _) if earlier.is_some() => Treatment::Save("the zone is gone from the database"),
        (Stored::Republished | Stored::Absent, Witness::Late) => {
            Treatment::Save("its host returned long after the database went back")
        }
        (Stored::Republished | Stored::Absent, Witness::Stale) => {
            Treatment::Save("its host's local copy was not current")
        }
        (Stored::Older | Stored::Republished | Stored::Absent, _) => Treatment::Apply,
    }
}

/// How a name server has come to be ahead of a zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    /// A person has gone back to a backup, and has the replaced database.
    Deliberate,
    /// The hosts have repaired the database from a local copy, which can lack the last second.
    Recovered,
    /// The database has gone back, and nothing else may have the version.
    Unrecovered,
    /// Nothing shows that the database has gone back. The server may have had another primary.
    Unexplained,
}

/// What must happen before a name server's newer version is replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Duty {
    Nothing,
    TryToSave,
    /// If the version cannot be saved, the zone waits for a person.
    Save,
}

/// A server outside the pool owes Ordain no transfer, and may count its own serials.
pub const fn duty(loss: Loss, is_outside: bool) -> Duty {
    match (loss, is_outside) {
        (Loss::Deliberate, _) | (Loss::Unexplained, true) => Duty::Nothing,
        (Loss::Unrecovered, false) => Duty::Save,
        (Loss::Recovered | Loss::Unrecovered | Loss::Unexplained, _) => Duty::TryToSave,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_copy_of_a_lost_version_holds_its_zone() {
        for (loss, inside, outside) in [
            (Loss::Deliberate, Duty::Nothing, Duty::Nothing),
            (Loss::Recovered, Duty::TryToSave, Duty::TryToSave),
            (Loss::Unrecovered, Duty::Save, Duty::TryToSave),
            (Loss::Unexplained, Duty::TryToSave, Duty::Nothing),
        ] {
            assert_eq!([duty(loss, false), duty(loss, true)], [inside, outside], "{loss:?}");
        }
    }

    #[test]
    fn a_version_is_applied_only_where_it_undoes_nothing() {
        // The columns are a current, a stale and a late copy.
        for (stored, earlier, row) in [
            (Stored::Current, None, "skip skip skip"),
            (Stored::Older, None, "apply apply apply"),
            (Stored::Republished, None, "apply save save"),
            (Stored::Republished, Some(4), "apply save save"),
            (Stored::Republished, Some(5), "skip skip skip"),
            (Stored::Edited, None, "save save save"),
            (Stored::Edited, Some(6), "skip skip skip"),
            (Stored::Deleted, None, "save save save"),
            (Stored::Absent, None, "apply save save"),
            (Stored::Absent, Some(4), "save save save"),
            (Stored::Absent, Some(5), "skip skip skip"),
        ] {
            let cell =
                |witness| match treat(Generation::new(5), earlier.map(Generation::new), stored, witness) {
                    Treatment::Skip => "skip",
                    Treatment::Apply => "apply",
                    Treatment::Save(_) => "save",
                };
            let cells = [Witness::Current, Witness::Stale, Witness::Late].map(cell);
            assert_eq!(cells.join(" "), row, "{stored:?} {earlier:?}");
        }
    }
}
