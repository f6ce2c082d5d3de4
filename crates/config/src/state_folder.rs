//! Where a central or an mdns keeps what must outlast its database.

use std::path::PathBuf;

use crate::Settings;

/// The state folder of a process. No key sets it: the binary chooses it, because it depends on the services.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum StateFolder {
    /// `[coordinator] state_path`, if that is set.
    OfCoordinator,
    /// This folder, which need not exist yet.
    At(PathBuf),
    /// None, because the database does not outlast the process.
    Unneeded,
    /// None, because nothing names a place for it.
    Missing,
    /// None, because another process was using this one at the start.
    Taken(PathBuf),
}

impl Settings {
    /// The path of the state folder, if the process has one.
    #[must_use]
    pub fn state_folder_path(&self) -> Option<&PathBuf> {
        match &self.state_folder {
            StateFolder::OfCoordinator => self.coordinator.state_path.as_ref(),
            StateFolder::At(folder) => Some(folder),
            StateFolder::Unneeded | StateFolder::Missing | StateFolder::Taken(_) => None,
        }
    }
}
