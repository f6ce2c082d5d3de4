//! Checks the state folder of a central or an mdns, for the running process and for `ordain doctor`.
//!
//! Invariant: the check changes nothing.

use std::io;
use std::path::Path;

use nix::errno::Errno;
use nix::unistd::{AccessFlags, access};
use ordain_config::{Settings, StateFolder};
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::service::problems::state_folder::{missing_finding, taken_finding, unwritable_finding};

use super::ServiceName;

pub(super) fn finding(settings: &Settings, services: &[ServiceName]) -> Option<Finding> {
    let users = services.iter().copied().filter(|service| service.needs_database());
    let users = Vec::from_iter(users.map(ServiceName::as_str)).join(" and ");
    match &settings.state_folder {
        _ if users.is_empty() => None,
        StateFolder::Missing => Some(missing_finding(&users)),
        StateFolder::Taken(folder) => Some(taken_finding(&users, folder)),
        _ => {
            let folder = settings.state_folder_path()?;
            let error = check_writable(folder).err()?;
            Some(unwritable_finding(folder, &error.to_string()))
        }
    }
}

/// A folder that does not exist passes if it can be created.
fn check_writable(folder: &Path) -> io::Result<()> {
    for place in std::path::absolute(folder)?.ancestors() {
        // The dot makes a file in the folder's place an error.
        match access(&place.join("."), AccessFlags::W_OK | AccessFlags::X_OK) {
            Err(Errno::ENOENT) => {}
            checked => return checked.map_err(io::Error::from),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_central_or_mdns_without_a_usable_folder_is_a_problem() {
        let root = tempfile::tempdir().unwrap();
        let at = |name: &str| StateFolder::At(root.path().join(name));
        std::fs::write(root.path().join("file"), "").unwrap();
        for (folder, service, expected) in [
            (at(""), ServiceName::Central, None),
            (at("new/deeper"), ServiceName::Mdns, None),
            (at("file"), ServiceName::Central, Some("cannot be written")),
            (at("file/below"), ServiceName::Mdns, Some("cannot be written")),
            (StateFolder::Missing, ServiceName::Central, Some("of central has no state folder")),
            (StateFolder::Taken("/a".into()), ServiceName::Mdns, Some("another had /a")),
            (StateFolder::Missing, ServiceName::Worker, None),
            (StateFolder::Unneeded, ServiceName::Central, None),
            (StateFolder::OfCoordinator, ServiceName::Central, None),
        ] {
            let mut settings = Settings::default();
            settings.state_folder = folder.clone();
            let problem = finding(&settings, &[service]).map(|found| found.problem);
            assert_eq!(problem.is_some(), expected.is_some(), "{folder:?}: {problem:?}");
            assert!(problem.unwrap_or_default().contains(expected.unwrap_or_default()), "{folder:?}");
        }
        assert!(!root.path().join("new").exists());
    }
}
