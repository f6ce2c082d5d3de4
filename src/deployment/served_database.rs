//! A host's memory of the database whose zones it has served, by which it recognises an empty or older replacement.
//!
//! It is kept in the state folder. Without that folder, only the id is remembered, and only while the process runs.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::service::guards::identity::DatabaseIdentity;
use ordain_store::driver::Primary;
use ordain_store::repo::admin::deployment;
use ordain_store::{Store, StoreError};
use serde::{Deserialize, Serialize};
use tempfile::NamedTempFile;

use crate::actors::mdns::local_copy::Place;

/// Has the id of the last database that had zones.
const ID_FILE: &str = "database";
const MEMORY_FILE: &str = "database.json";

/// What a host has read last of its database. A new field needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Remembered {
    pub(super) deployment: String,
    pub(super) mark: i64,
    pub(super) primary: Primary,
}

#[derive(Debug, Clone)]
pub(super) struct ServedDatabase {
    pub(super) folder: Option<PathBuf>,
    pub(super) id: Option<String>,
    pub(super) remembered: Remembered,
}

impl ServedDatabase {
    pub(super) fn load(settings: &Settings) -> Self {
        let folder = state_folder(settings).cloned();
        let read = |file| std::fs::read_to_string(folder.as_ref()?.join(file)).ok();
        let id = read(ID_FILE).map(|text| text.trim().to_owned()).filter(|id| !id.is_empty());
        let remembered =
            read(MEMORY_FILE).and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default();
        Self { folder, id, remembered }
    }

    /// The newest mark that this host has read of `found`.
    pub(super) fn mark_of(&self, found: &DatabaseIdentity) -> Option<i64> {
        (found.deployment.as_ref() == Some(&self.remembered.deployment)).then_some(self.remembered.mark)
    }

    /// Writes what differs from `old`. It blocks.
    pub(super) fn save(&self, old: &Self) -> io::Result<()> {
        let Some(folder) = &self.folder else { return Ok(()) };
        if let Some(id) = self.id.as_ref().filter(|_| self.id != old.id) {
            write(folder, ID_FILE, id)?;
        }
        if self.remembered != old.remembered {
            write(folder, MEMORY_FILE, &serde_json::to_string(&self.remembered)?)?;
        }
        Ok(())
    }
}

pub(super) fn state_folder(settings: &Settings) -> Option<&PathBuf> {
    settings.state_folder_path()
}

/// True if each mdns of the deployment should have a local copy.
pub(super) const fn wants_copy(settings: &Settings) -> bool {
    settings.mdns.local_copy && matches!(settings.database.url, DatabaseUrl::Postgres(_))
}

/// Where an mdns keeps its local copy, if it has one.
pub(super) fn copy_place(settings: &Settings) -> Option<Place> {
    let ServedDatabase { folder, id, .. } = ServedDatabase::load(settings);
    Some(Place { folder: folder.filter(|_| wants_copy(settings))?, served: id })
}

fn write(folder: &Path, name: &str, text: &str) -> io::Result<()> {
    std::fs::create_dir_all(folder)?;
    let mut file = NamedTempFile::new_in(folder)?;
    writeln!(file, "{text}")?;
    file.as_file().sync_all()?;
    file.persist(folder.join(name))?;
    Ok(())
}

pub(super) async fn read(store: &Store) -> Result<DatabaseIdentity, StoreError> {
    store.read(|tx| Box::pin(deployment::contents(tx))).await
}
