//! The problems of a name server's local copy of the zones.

use std::path::Path;

use super::check::Check;
use super::finding::Finding;
use crate::domain::dns::name::Name;

const MAX_NAMED_ZONES: usize = 10;

pub(crate) fn failure_finding(file: &Path, error: &str) -> Finding {
    let problem = format!(
        "the local copy {} is not kept current, so DNS depends on the database: {error}",
        file.display()
    );
    let fix =
        "free or repair its disk, and let the service's user write to its folder; Ordain resumes by itself";
    Finding::new(Check::LocalCopy, problem, fix)
}

pub(crate) fn rebuilt_finding(file: &Path, reason: &str) -> Finding {
    let problem = format!("the local copy {} was unusable, and has been made anew: {reason}", file.display());
    let fix = "check its disk, unless the file was replaced or is from another release. The old file has the extension \
               .former, and you can delete it. This warning ends after ten minutes";
    Finding::new(Check::LocalCopy, problem, fix)
}

/// The finding for the zones that were saved in `folder`, if there are any.
pub(crate) fn lost_finding(folder: &Path, zones: &[Name]) -> Option<Finding> {
    let mut names = Vec::from_iter(zones.iter().take(MAX_NAMED_ZONES).map(Name::as_str)).join(", ");
    if zones.len() > MAX_NAMED_ZONES {
        names += " and more";
    }
    let folder = folder.display();
    let problem = format!("zones are saved in {folder}, because the database has lost them: {names}");
    let fix = format!(
        "bring back each zone that you need with `ordain zone import FILE`, as its project, and delete the other files \
         in {folder} on each host"
    );
    (!zones.is_empty()).then(|| Finding::new(Check::LostZones, problem, fix))
}
