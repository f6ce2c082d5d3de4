//! A host's record of the database whose zones it has served, so that it recognises an empty replacement.
//!
//! The record is the database's id, in a file in the state folder. Without that folder, it lasts only while the process
//! runs.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::service::guards::identity::{self, DatabaseIdentity};
use ordain_domain::service::problems::finding::Finding;
use ordain_store::repo::admin::deployment;
use ordain_store::{Store, StoreError};
use tempfile::NamedTempFile;

use super::comparison::own_user;
use crate::actors::mdns::local_copy::Place;

const FILE: &str = "database";

#[derive(Debug)]
pub(super) struct ServedDatabase {
    folder: Option<PathBuf>,
    /// The database's URL, without the password.
    location: String,
    pub(super) id: Option<String>,
}

impl ServedDatabase {
    pub(super) fn load(settings: &Settings) -> Self {
        let folder = state_folder(settings).cloned();
        let text = folder.as_ref().and_then(|folder| std::fs::read_to_string(folder.join(FILE)).ok());
        let id = text.map(|text| text.trim().to_owned()).filter(|id| !id.is_empty());
        Self { folder, location: own_user(settings).location, id }
    }

    /// Returns the problem if `found` is an empty replacement.
    pub(super) fn compare(&self, found: &DatabaseIdentity) -> Option<Finding> {
        let is_replaced = self.id.as_ref().is_some_and(|id| found.is_empty_replacement_of(id));
        is_replaced.then(|| identity::empty_replacement_finding(&self.location))
    }

    /// Records `found` if it has zones.
    pub(super) fn record(&mut self, found: &DatabaseIdentity) {
        let is_new = found.has_zones == Some(true) && found.deployment != self.id;
        let Some(id) = found.deployment.as_ref().filter(|_| is_new) else { return };
        self.id = Some(id.clone());
        if let Some(folder) = &self.folder
            && let Err(error) = write(folder, id)
        {
            tracing::warn!(%error, folder = %folder.display(), "failed to record the id of the database");
        }
    }
}

pub(super) fn state_folder(settings: &Settings) -> Option<&PathBuf> {
    settings.state_folder_path()
}

/// Where an mdns keeps its local copy, if it has one.
pub(super) fn copy_place(settings: &Settings) -> Option<Place> {
    let is_wanted = settings.mdns.local_copy && matches!(settings.database.url, DatabaseUrl::Postgres(_));
    let ServedDatabase { folder, id, .. } = ServedDatabase::load(settings);
    Some(Place { folder: folder.filter(|_| is_wanted)?, served: id })
}

fn write(folder: &Path, id: &str) -> io::Result<()> {
    std::fs::create_dir_all(folder)?;
    let mut file = NamedTempFile::new_in(folder)?;
    writeln!(file, "{id}")?;
    file.as_file().sync_all()?;
    file.persist(folder.join(FILE))?;
    Ok(())
}

pub(super) async fn read(store: &Store) -> Result<DatabaseIdentity, StoreError> {
    store.read(|tx| Box::pin(deployment::contents(tx))).await
}
