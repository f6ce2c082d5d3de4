//! The problems of the folder in which a central or an mdns keeps what must outlast its database.

use std::path::Path;

use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;

const RISK: &str = "so a restart can take an empty or older database for the current one";

/// `services` names the process, such as "central and mdns".
pub fn missing_finding(services: &str) -> Finding {
    let problem = format!("the process of {services} has no state folder, {RISK}");
    let fix = "set [coordinator] state_path to a folder that outlasts restarts, and restart the process";
    Finding::new(Check::LocalCopy, problem, fix).about(services)
}

pub fn taken_finding(services: &str, folder: &Path) -> Finding {
    let folder = folder.display();
    let problem =
        format!("a process of {services} has no state folder, because another had {folder}, {RISK}");
    let fix = "give each process a [coordinator] state_path of its own, and restart this one";
    Finding::new(Check::LocalCopy, problem, fix).about(services)
}

pub fn unwritable_finding(folder: &Path, error: &str) -> Finding {
    let folder = folder.display();
    let problem = format!("the state folder {folder} cannot be written, {RISK}: {error}");
    let fix = "let the service's user write to it, in a container on a volume; Ordain resumes by itself";
    Finding::new(Check::LocalCopy, problem, fix).about(folder.to_string())
}
