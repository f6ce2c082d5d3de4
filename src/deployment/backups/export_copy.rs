//! `ordain db export-copy`: writes the zones of this host's local copy as zone files.

use std::path::Path;

use ordain_config::Settings;
use ordain_domain::service::problems::local_copy::Caveat;

use super::{BackupError, Print};
use crate::actors::mdns::local_copy::{FILE_NAME, export};
use crate::deployment::served_database::state_folder;

/// Writes a file for each zone into `target`, without the database.
///
/// # Errors
/// If this host has no copy, a file cannot be written, or a zone is damaged. The other zones are written in that case.
pub fn export_copy(settings: &Settings, target: &Path, print: Print<'_>) -> Result<(), BackupError> {
    let Some(folder) = state_folder(settings) else {
        return Err(BackupError::Refused(String::from(
            "no state folder was found; run this on a host of mdns, with its configuration, as root or as its user",
        )));
    };
    let file = folder.join(FILE_NAME);
    let file = file.display();
    let export = export(folder, target, settings.central.default_pool_id)
        .map_err(|error| BackupError::Refused(format!("cannot export {file}: {error}")))?
        .ok_or_else(|| {
            BackupError::Refused(format!(
                "{file} does not exist; only an mdns on PostgreSQL keeps a local copy"
            ))
        })?;
    let age = match export.confirmed_at {
        Some(at) => format!("the copy is from {}", at.to_text()),
        None => String::from("the copy was still being filled, so zones may be missing"),
    };
    print(&format!("{} zones written to {}; {age}", export.written, target.display()));
    for caveat in Caveat::ALL {
        let zones = export.caveats.iter().filter(|(_, has)| *has == caveat).map(|(name, _)| name.as_str());
        let zones = Vec::from_iter(zones);
        if !zones.is_empty() {
            print(&format!("{}: {}", caveat.advice(), zones.join(", ")));
        }
    }
    if export.failed.is_empty() {
        return Ok(());
    }
    let failed = Vec::from_iter(export.failed.iter().map(|(zone, error)| format!("{zone} ({error})")));
    Err(BackupError::Refused(format!("cannot read {}; export another host's copy", failed.join(", "))))
}
