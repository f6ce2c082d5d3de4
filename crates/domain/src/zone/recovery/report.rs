//! What a recovery tells the operator, until someone dismisses it.

use std::collections::BTreeSet;

use crate::dns::name::Name;
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;
use crate::zone::edit_id::EditId;

const MAX_NAMED_ZONES: usize = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The zone has the records of a host's version.
    Applied,
    /// The database had the records already, and only the serial has changed.
    Renewed,
    /// A host's version waits for a person.
    Saved,
    /// The database has a zone that the host had seen deleted.
    Returned,
}

impl Outcome {
    pub const ALL: [Self; 4] = [Self::Applied, Self::Renewed, Self::Saved, Self::Returned];

    /// The stored form.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Applied => "applied",
            Self::Renewed => "renewed",
            Self::Saved => "saved",
            Self::Returned => "returned",
        }
    }
}

/// What has been done with one zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recovered {
    pub name: Name,
    /// The host whose copy was read.
    pub host: String,
    pub outcome: Outcome,
    /// Why the version was saved.
    pub reason: Option<String>,
    pub edit: EditId,
}

/// `zones` may be the first of many, and `count` says how many have an outcome.
pub fn findings(zones: &[Recovered], count: impl Fn(Outcome) -> u64) -> Vec<Finding> {
    let finding = |outcome: Outcome| {
        let zones = Vec::from_iter(zones.iter().filter(|zone| zone.outcome == outcome));
        let edit = zones.first()?.edit;
        let hosts =
            Vec::from_iter(BTreeSet::from_iter(zones.iter().map(|zone| zone.host.as_str()))).join(", ");
        let names = Vec::from_iter(zones.iter().take(MAX_NAMED_ZONES).map(|zone| zone.name.as_str()));
        let more = if count(outcome) > names.len() as u64 { " and more" } else { "" };
        let list = format!("({}): {}{more}", count(outcome), names.join(", "));
        let (problem, fix) = match outcome {
            Outcome::Applied => (
                format!(
                    "the database had gone back, and zones were recovered from the local copy on {hosts} {list}"
                ),
                format!(
                    "replace the tokens, keys and shares that are newer than the backup, and run `ordain db recover \
                     --dismiss`. To take back the changes of their recordsets, run `ordain zone undo --edit {edit} --all-projects`"
                ),
            ),
            Outcome::Saved => (
                format!("versions of zones that the database lacks are saved from {hosts} {list}"),
                String::from("run `ordain db recover` to see them, and to apply or dismiss them"),
            ),
            Outcome::Returned => (
                format!("zones that were deleted after the backup are served again {list}"),
                String::from(
                    "delete them again with `ordain zone delete ZONE`, and run `ordain db recover --dismiss`",
                ),
            ),
            Outcome::Renewed => return None,
        };
        Some(Finding::new(Check::Recovery, problem, fix).about(outcome.as_str()))
    };
    Outcome::ALL.into_iter().filter_map(finding).collect()
}
