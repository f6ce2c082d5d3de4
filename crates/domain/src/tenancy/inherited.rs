//! The access of third parties that goes with a zone to its new owner.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};

use crate::ids::{ProjectId, ShareId};

/// A zone with more shares cannot be transferred, which bounds what a request stores and a list returns.
pub const MAX_SHARES: usize = 1000;

/// What other parties hold of a zone at one time. It is stored as JSON.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inherited {
    pub shares: Vec<InheritedShare>,
    /// The data of the DNSKEY records of another signer.
    pub extra_dnskeys: Vec<String>,
    /// The names of other projects' zones: those directly below the zone and those of its name, in any pool.
    pub foreign_zones: Vec<String>,
    /// The masters, which only a secondary zone has. `None` if an earlier release recorded the offer.
    #[serde(default)]
    pub masters: Option<Vec<String>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InheritedShare {
    pub id: ShareId,
    /// `None` if the caller may not know it.
    pub target_project_id: Option<ProjectId>,
}

impl Inherited {
    /// Whether `offered` names every project, key, zone and master of this.
    pub fn is_within(&self, offered: &Self) -> bool {
        let projects: HashSet<_> = offered.shares.iter().map(|share| &share.target_project_id).collect();
        let zones: HashSet<_> = offered.foreign_zones.iter().collect();
        self.foreign_zones.iter().all(|zone| zones.contains(zone))
            && self.shares.iter().all(|share| projects.contains(&share.target_project_id))
            && self.extra_dnskeys.iter().all(|key| offered.extra_dnskeys.contains(key))
            && offered
                .masters
                .as_ref()
                .is_none_or(|named| self.masters.iter().flatten().all(|master| named.contains(master)))
    }

    pub fn hide_projects(&mut self) {
        for share in &mut self.shares {
            share.target_project_id = None;
        }
    }
}
