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
    /// A version waits for a person.
    Saved,
    /// A host's version is saved, because applying it has failed. The hosts serve it, and the zone is not published.
    Failed,
    /// A name server's version could not be transferred. The zone is not published, because that would replace it.
    Unsaved,
    /// The database has a zone that the host had seen deleted.
    Returned,
}

impl Outcome {
    pub const ALL: [Self; 6] =
        [Self::Applied, Self::Renewed, Self::Saved, Self::Failed, Self::Unsaved, Self::Returned];

    /// True if the entry has the version's records.
    pub const fn has_version(self) -> bool {
        matches!(self, Self::Saved | Self::Failed)
    }

    /// The stored form.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Applied => "applied",
            Self::Renewed => "renewed",
            Self::Saved => "saved",
            Self::Failed => "failed",
            Self::Unsaved => "unsaved",
            Self::Returned => "returned",
        }
    }
}

/// What has been done with one zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recovered {
    pub name: Name,
    /// The host whose copy was read, or the name server.
    pub host: String,
    pub outcome: Outcome,
    /// Why the version was not applied, or not saved.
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
            Outcome::Failed => (
                format!(
                    "zones take no changes, because their newest versions from {hosts} cannot be recovered {list}"
                ),
                String::from("run `ordain db recover` to see why, and to apply or dismiss those versions"),
            ),
            Outcome::Unsaved => (
                format!(
                    "zones take no changes, because their newer versions on {hosts} cannot be saved {list}"
                ),
                String::from(
                    "let central's host transfer them from there. Or give them up with `ordain db recover ZONE --dismiss`",
                ),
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

pub fn no_ledger_finding() -> Finding {
    Finding::new(
        Check::Recovery,
        "a backup was restored and no ledger has survived, so credentials that were revoked since work again",
        "start the second server, if one is down. Otherwise `ordain db recover` lists them. Add --revoke-credentials to end them all, or --dismiss to keep them",
    )
    .about("ledger")
}
