//! The state folder of an mdns whose configuration names none. It lies in the folder that systemd gives the service, so
//! an upgraded site gets its local copy without an edit.

use std::path::{Path, PathBuf};

use ordain_config::{DatabaseUrl, Settings};

/// The `StateDirectory` of the packaged units.
const PACKAGED: &str = "/var/lib/ordain";
const NAME: &str = "mdns";

/// Sets the folder for a process that runs mdns.
pub(super) fn provide(settings: &mut Settings) {
    if matches!(settings.database.url, DatabaseUrl::Postgres(_)) {
        settings.mdns_state_path = of_unit();
    }
}

/// Sets the folder for a command, if a service has created it.
pub(super) fn find(settings: &mut Settings) {
    let folder = of_unit().unwrap_or_else(|| Path::new(PACKAGED).join(NAME));
    settings.mdns_state_path = folder.is_dir().then_some(folder);
}

fn of_unit() -> Option<PathBuf> {
    let first = std::env::split_paths(&std::env::var_os("STATE_DIRECTORY")?).next()?;
    first.is_absolute().then(|| first.join(NAME))
}
