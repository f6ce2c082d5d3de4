//! Makes the checks run as the service's user, because root can read files that the service cannot.
//!
//! Invariant: the service's user is the owner of its data, as `ordain init` assumes.

use std::ffi::CString;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use nix::unistd::{self, Gid, Uid, User};
use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::service::problems::check::Check;
use ordain_runtime::system::become_user;

use super::Report;
use crate::deployment::ServiceName;

const CHECK: Check = Check::User;

/// If this process runs as root, makes it the owner of the services' data, and checks that it can still read the
/// configuration `file`. This cannot be undone, and applies to all threads.
pub fn become_service_user(settings: &Settings, services: &[ServiceName], file: Option<&Path>) -> Report {
    if !unistd::geteuid().is_root() {
        return Report::default();
    }
    let skipped = |reason: &str| {
        let advice =
            "if the service has another user, run this as that user, who may not read all that root can";
        Report::skipped(CHECK, format!("the checks ran as root, because {reason}; {advice}"))
    };
    let (place, owner) = match data(settings, services) {
        Some((place, owner)) if owner.uid() != 0 => (place.display(), owner),
        Some((place, _)) => return skipped(&format!("root owns {}", place.display())),
        None => return skipped("no data directory shows the service's user"),
    };
    // The configuration is checked only if it is a regular file, because a pipe cannot be opened again.
    let file = file.filter(|file| file.is_file());
    let name = name(owner.uid());
    if let Err(error) = switch_to(&owner) {
        return skipped(&format!("they cannot run as {name}: {error}"));
    }
    let mut report = Report::passed(CHECK, format!("the checks ran as {name}, who owns {place}"));
    if let Some(file) = file
        && let Err(error) = std::fs::File::open(file)
    {
        let problem = format!("{name} cannot read {}: {error}", file.display());
        report.add(Report::problem(CHECK, problem, "give the file that user's group and mode 640"));
    }
    report
}

/// The directory or file of the services' data whose owner is their user. That is root only if root owns all of them.
pub(super) fn data<'a>(settings: &'a Settings, services: &[ServiceName]) -> Option<(&'a Path, Metadata)> {
    let path = match &settings.database.url {
        DatabaseUrl::SqliteFile(file) if services.iter().any(|one| one.needs_database()) => file.as_path(),
        _ => settings.coordinator.state_path.as_deref()?,
    };
    let folder =
        path.parent().map(|folder| if folder.as_os_str().is_empty() { Path::new(".") } else { folder });
    let found = folder.into_iter().chain([path]).filter_map(|place| Some((place, place.metadata().ok()?)));
    found.min_by_key(|(_, owner)| owner.uid() == 0)
}

/// The user's name, or the id if it has none.
pub(super) fn name(uid: u32) -> String {
    account(uid).map_or_else(|| format!("user {uid}"), |user| user.name)
}

fn account(uid: u32) -> Option<User> {
    User::from_uid(Uid::from_raw(uid)).ok().flatten()
}

/// Takes the user's groups too, as systemd does. Certificates are often shared through one.
pub(super) fn switch_to(owner: &Metadata) -> nix::Result<()> {
    let account = account(owner.uid());
    let group = account.as_ref().map_or(Gid::from_raw(owner.gid()), |user| user.gid);
    let name = account.and_then(|user| CString::new(user.name).ok());
    become_user(Uid::from_raw(owner.uid()), group, name.as_deref())
}
