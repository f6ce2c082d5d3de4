//! Finds the configured files that root can read, and the service's user cannot.

use std::path::Path;

use nix::unistd::geteuid;
use ordain_config::Settings;

use super::{certificates, user, with_causes};
use crate::deployment::{ServiceName, check_files};

/// The `StateDirectory` of the systemd units. It shows the user of a service that has no data of its own.
const STATE_DIRECTORY: &str = "/var/lib/ordain";

/// The service's user cannot read some of the files that the configuration names.
#[derive(Debug, thiserror::Error)]
#[error(
    "the service runs as {user}, who cannot read all of its files:\n  {}\n\
     Give each file that user's group and mode 640, in a directory that the user may enter.\n\
     Copy certbot's files with a deploy hook, as docs/https.md shows.",
    problems.join("\n  ")
)]
#[non_exhaustive]
pub struct UnreadableFiles {
    user: String,
    problems: Vec<String>,
}

/// If this process runs as root, makes it the service's user for good, and reads the configured files again.
/// `installed` is the configuration file, if it is one that the systemd units read.
///
/// # Errors
/// If a file has a problem for that user which it does not have for root.
pub fn check_file_access(
    settings: &Settings,
    services: &[ServiceName],
    installed: Option<&Path>,
) -> Result<(), UnreadableFiles> {
    let owner = user::data(settings, services).map(|(_, owner)| owner);
    let owner = installed.and_then(|_| Path::new(STATE_DIRECTORY).metadata().ok()).or(owner);
    let Some(owner) = owner.filter(|_| geteuid().is_root()) else { return Ok(()) };
    let as_root = problems(settings, services, installed);
    // Root in a container may lack the right to become another user.
    if user::switch_to(&owner).is_err() {
        return Ok(());
    }
    let mut problems = problems(settings, services, installed);
    problems.retain(|problem| !as_root.contains(problem));
    if problems.is_empty() {
        Ok(())
    } else {
        Err(UnreadableFiles { user: user::name(geteuid().as_raw()), problems })
    }
}

fn problems(settings: &Settings, services: &[ServiceName], file: Option<&Path>) -> Vec<String> {
    let of_file =
        file.and_then(|file| Some(format!("{}: {}", file.display(), std::fs::File::open(file).err()?)));
    let of_certificates = certificates::findings(settings, services).into_iter().map(|one| one.problem);
    of_file.into_iter().chain(check_files(settings).err().map(with_causes)).chain(of_certificates).collect()
}
