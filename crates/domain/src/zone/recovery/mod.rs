//! Decides what becomes of a host's version of a zone after the database has gone back.
//!
//! Invariants:
//! - A version that the database lacks is applied or saved, and never dropped.
//! - A version is applied by itself only if that cannot undo what a person has done since.

mod plan;
mod report;

use serde::{Deserialize, Serialize};

pub use self::plan::{Plan, plan};
pub use self::report::{Outcome, Recovered, findings};
use super::generation::Generation;
use crate::dns::host_port::HostPort;
use crate::dns::name::Name;
use crate::dns::rdata::{RData, Soa};
use crate::dns::record_type::RecordType;
use crate::dns::serial::Serial;
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::read_stored;
use crate::ids::{PoolId, ProjectId, ZoneId};
use crate::pool::catalog;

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
    /// With the aliases, and without what Ordain's signer has added.
    pub sets: Vec<ServedSet>,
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

#[cfg(test)]
mod tests {
    use super::*;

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
