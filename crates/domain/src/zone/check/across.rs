//! Checks the references between zone files that are applied together.

use std::collections::HashMap;

use super::targets::{Lack, Zone, requirements};
use super::{Excerpt, Set, Site, Stored};
use crate::dns::name::Name;
use crate::dns::zonefile::import::ImportedSet;
use crate::zone::mention::Role;

/// What a hosted zone can lack for a record of another zone.
const LACKS: [Lack; 6] =
    [Lack::Name, Lack::Address, Lack::OwnAddress, Lack::Policy, Lack::Sender, Lack::MailSenders];

/// A record of one file that needs a name in the zone of another.
#[derive(Debug)]
pub struct CrossReference {
    /// The index of the record's file.
    pub from: usize,
    /// The index of the target's file.
    pub to: usize,
    pub target: Name,
    /// Set if the target's file lacks what the record needs.
    pub warning: Option<String>,
    /// Otherwise, the warnings that the record can get until that file is applied.
    pub transient: Vec<String>,
}

/// Finds the references between `files`, each of which is a zone's name with its recordsets.
#[must_use]
pub fn cross_references(files: &[(Name, Vec<ImportedSet>)]) -> Vec<CrossReference> {
    let mut zones = HashMap::new();
    for (index, (apex, sets)) in files.iter().enumerate() {
        let stored = sets.iter().map(|set| Stored {
            name: set.name.clone(),
            kind: set.kind,
            records: set.records.clone(),
        });
        let mut contents = Excerpt::default();
        contents.add(Vec::new(), stored.collect(), Vec::new());
        zones.insert(apex.clone(), (index, Site::new(apex.clone(), None), contents));
    }
    let mut found = Vec::new();
    for (from, (_, sets)) in files.iter().enumerate() {
        for set in sets.iter().map(|set| Set::read(set.name.clone(), set.kind, &set.records)) {
            for (index, data) in set.records.iter().enumerate() {
                // A zone's NS records come from its pool, and not from its file.
                for needed in requirements(&set.name, data).iter().filter(|one| one.role != Role::Delegation)
                {
                    let target = &needed.name;
                    let closest = std::iter::successors(Some(target.clone()), Name::parent)
                        .find_map(|name| zones.get(&name));
                    let Some((to, site, contents)) = closest.filter(|(to, ..)| *to != from) else { continue };
                    let zone = Zone { site, contents, is_foreign: true };
                    let warning = zone.unmet(&set, data, needed).map(|one| one.at(index, data).to_string());
                    let lacks = LACKS.into_iter().filter(|_| warning.is_none());
                    let transient = lacks
                        .map(|lack| zone.warning(&set, target, lack).at(index, data).to_string())
                        .collect();
                    found.push(CrossReference { from, to: *to, target: target.clone(), warning, transient });
                }
            }
        }
    }
    found
}
