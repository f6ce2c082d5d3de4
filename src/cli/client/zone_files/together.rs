//! Judges the files of one `zone apply` by the state after the last of them. The server sees only one at a time.
//!
//! Invariant: a warning is dropped only if every file passes its dry run otherwise. So no file is applied that relies
//! on one which will be refused.

use std::collections::{HashMap, HashSet};

use ordain_domain::dns::name::Name;
use ordain_domain::dns::zonefile::import::{ImportedSet, cross_references};
use serde_json::Value;

use super::local::Reading;
use crate::cli::client::output::{items, text};

/// The dry run of one file against the hosted zones.
pub(super) struct DryRun {
    pub(super) plan: Value,
    pub(super) warnings: Vec<String>,
}

#[derive(Default)]
pub(super) struct Together {
    /// The server's warnings that another file of the run settles.
    pub(super) transient: HashSet<String>,
    /// The warnings that only the files together show, by the index of each file that they concern.
    pub(super) conflicts: HashMap<usize, Vec<String>>,
}

impl Together {
    /// `files` and `runs` have the same order.
    pub(super) fn judge(files: &[(Name, Vec<ImportedSet>)], runs: &[DryRun], reading: &Reading) -> Self {
        let mut conflicts: HashMap<usize, Vec<String>> = HashMap::new();
        let mut met = HashSet::new();
        for reference in cross_references(files) {
            met.extend(reference.transient.iter().map(|message| message.to_ascii_lowercase()));
            // A target that its file lacks may still be hosted, as a managed or an ignored recordset.
            let is_deleted = || runs.get(reference.to).is_some_and(|run| run.deletes_at(&reference.target));
            if let Some(warning) =
                reference.warning.as_ref().filter(|message| reading.shows(message) && is_deleted())
            {
                for index in [reference.from, reference.to] {
                    conflicts.entry(index).or_default().push(warning.clone());
                }
            }
        }
        // A recordset that another file changes is judged as that file has it.
        let is_settled = |own: &DryRun, warning: &str| {
            met.contains(&warning.to_ascii_lowercase())
                || !own.changes_subject_of(warning) && runs.iter().any(|run| run.changes_subject_of(warning))
        };
        let passes = conflicts.is_empty()
            && runs.iter().all(|run| run.warnings.iter().all(|warning| is_settled(run, warning)));
        let transient = runs.iter().filter(|_| passes).flat_map(|run| run.warnings.clone()).collect();
        Self { transient, conflicts }
    }
}

impl DryRun {
    fn deletes_at(&self, name: &Name) -> bool {
        items(&self.plan, "differences").iter().any(|one| {
            one.get("new").is_some_and(Value::is_null)
                && text(one, "name").eq_ignore_ascii_case(name.as_str())
        })
    }

    /// A warning of the checker starts with the name and the type of its recordset.
    fn changes_subject_of(&self, warning: &str) -> bool {
        let mut words = warning.split([' ', ':']);
        let name = words.next().unwrap_or_default();
        let kind = words.next().unwrap_or_default();
        items(&self.plan, "differences")
            .iter()
            .any(|one| text(one, "name").eq_ignore_ascii_case(name) && text(one, "type") == kind)
    }
}
