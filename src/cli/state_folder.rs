//! Chooses the state folder of a central or an mdns, and finds it again for the commands.
//!
//! Invariants:
//! - The choice needs no new setting, so an upgraded site gets its folders without an edit.
//! - An mdns keeps the folder that 0.7.0 gave it. A central without mdns has another, also if both read one file.
//! - A process locks its folder. One that finds it locked runs without a folder, and reports that.

use std::fs::{File, TryLockError};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use ordain::deployment::ServiceName;
use ordain_config::designate::COORDINATOR_FOLDER;
use ordain_config::{DatabaseUrl, Settings, StateFolder};

use super::{default_files, unit_files};

/// The `StateDirectory` of the packaged units, and the volume of the container image.
const PACKAGED: &str = "/var/lib/ordain";
/// The services that have a folder. A process with both uses that of the first.
const OWNERS: [ServiceName; 2] = [ServiceName::Mdns, ServiceName::Central];
/// Has the id of the process that last used the folder, and so the time of its start.
const LOCK_FILE: &str = "process.lock";
/// Shows the folder of an mdns of 0.7.0, which has no lock file.
const COPY_FILE: &str = "zones.db";
/// A process that was just killed can hold its lock a moment longer.
const LOCK_ATTEMPTS: u32 = 20;
const LOCK_PAUSE: Duration = Duration::from_millis(50);

/// What can name a folder, in the order of precedence.
#[derive(Debug, Clone, Default)]
struct Places {
    state_path: Option<PathBuf>,
    sqlite_file: Option<PathBuf>,
    /// The folder from systemd. It precedes Designate's, because the packaged units can write nowhere else.
    of_unit: Option<PathBuf>,
    of_designate: Option<PathBuf>,
    of_image: Option<PathBuf>,
}

impl Places {
    fn of(settings: &Settings) -> Self {
        let of_unit = std::env::var_os("STATE_DIRECTORY").and_then(|all| std::env::split_paths(&all).next());
        Self {
            state_path: settings.coordinator.state_path.clone(),
            sqlite_file: match &settings.database.url {
                DatabaseUrl::SqliteFile(file) => Some(file.clone()),
                _ => None,
            },
            of_unit: of_unit.filter(|folder| folder.is_absolute()),
            of_designate: settings.designate_state_path.clone(),
            of_image: default_files::is_image().then(|| PathBuf::from(PACKAGED)),
        }
    }

    fn folder(&self, owner: ServiceName) -> Option<PathBuf> {
        match self.state_path.clone().or_else(|| self.sqlite_file.as_deref().map(beside)) {
            Some(folder) if owner == ServiceName::Mdns => Some(folder),
            Some(folder) => Some(folder.join(owner.as_str())),
            None => {
                let parent = self.of_unit.as_ref().or(self.of_designate.as_ref()).or(self.of_image.as_ref());
                parent.map(|parent| parent.join(owner.as_str()))
            }
        }
    }

    /// The folders that the service may have chosen. A command does not know whether systemd has started it, nor
    /// whether it has a producer, and so has read Designate's `[coordination]`.
    fn candidates(&self, owner: ServiceName) -> Vec<PathBuf> {
        let mut state_paths = vec![self.state_path.clone()];
        if let Some(designate) = &self.of_designate {
            state_paths.extend([None, Some(designate.join(COORDINATOR_FOLDER))]);
        }
        let unit = self.of_unit.clone().unwrap_or_else(|| PathBuf::from(PACKAGED));
        let mut found = Vec::new();
        for state_path in state_paths {
            for of_unit in [None, Some(unit.clone())] {
                found.extend(Self { state_path: state_path.clone(), of_unit, ..self.clone() }.folder(owner));
            }
        }
        found
    }

    /// The folder that one of `owners` has used last, or else one that exists, or else the one that a start would choose.
    fn in_use(&self, owners: &[ServiceName]) -> Option<PathBuf> {
        let newest = owners.iter().find_map(|owner| {
            let candidates = self.candidates(*owner).into_iter();
            candidates.filter_map(|folder| Some((last_use(&folder)?, folder))).max()
        });
        let mut all = owners.iter().flat_map(|owner| self.candidates(*owner));
        let existing = newest.map(|(_, folder)| folder).or_else(|| all.find(|folder| folder.is_dir()));
        existing.or_else(|| self.folder(*owners.first()?))
    }
}

/// The name does not begin with the file's, so that `rm ordain.db*` neither fails on the folder nor removes it.
fn beside(database: &Path) -> PathBuf {
    let mut name = database.file_stem().unwrap_or_default().to_owned();
    name.push("-state");
    database.with_file_name(name)
}

fn last_use(folder: &Path) -> Option<SystemTime> {
    [LOCK_FILE, COPY_FILE].into_iter().find_map(|name| folder.join(name).metadata().ok()?.modified().ok())
}

fn owners_among(services: &[ServiceName]) -> Vec<ServiceName> {
    OWNERS.into_iter().filter(|owner| services.contains(owner)).collect()
}

fn is_in_memory(settings: &Settings) -> bool {
    matches!(settings.database.url, DatabaseUrl::SqliteMemory)
}

/// Sets the folder for a process that runs `services`. Returns its lock, which the process must keep.
#[must_use]
pub(super) fn provide(settings: &mut Settings, services: &[ServiceName]) -> Option<File> {
    let owner = *owners_among(services).first()?;
    if is_in_memory(settings) {
        settings.state_folder = StateFolder::Unneeded;
        return None;
    }
    let Some(folder) = Places::of(settings).folder(owner) else {
        settings.state_folder = StateFolder::Missing;
        return None;
    };
    // Such a process waits for the coordinator's own lock, and needs the folder once it takes over.
    let waits = services.contains(&ServiceName::Producer) && settings.coordinator.state_path.is_some();
    let locked = lock(&folder);
    // Any other failure shows in the periodic check of the folder, or is that of a file system without locks.
    let is_taken = matches!(locked, Err(TryLockError::WouldBlock)) && !waits;
    settings.state_folder = if is_taken { StateFolder::Taken(folder) } else { StateFolder::At(folder) };
    locked.ok()
}

fn lock(folder: &Path) -> Result<File, TryLockError> {
    std::fs::create_dir_all(folder).map_err(TryLockError::Error)?;
    let opened = File::options().append(true).create(true).open(folder.join(LOCK_FILE));
    let mut file = opened.map_err(TryLockError::Error)?;
    for _ in 0..LOCK_ATTEMPTS {
        match file.try_lock() {
            Ok(()) => {
                // A full disk must not cost the lock.
                drop(file.set_len(0).and_then(|()| writeln!(file, "{}", std::process::id())));
                return Ok(file);
            }
            Err(TryLockError::WouldBlock) => std::thread::sleep(LOCK_PAUSE),
            Err(error) => return Err(error),
        }
    }
    Err(TryLockError::WouldBlock)
}

/// Sets the folder for a command: that of this host's mdns, or else that of its central.
pub(super) fn find(settings: &mut Settings) {
    find_for(settings, &OWNERS, None);
}

/// Like [`find`], for a command that has not read the database's URL. Only PostgreSQL has a local copy.
pub(super) fn find_of_copy(settings: &mut Settings) {
    if let Some(folder) = (Places { sqlite_file: None, ..Places::of(settings) }).in_use(&OWNERS) {
        settings.state_folder = StateFolder::At(folder);
    }
}

/// Sets the folder for a command about the process that runs `services` from `file`, or is going to.
pub(super) fn find_for(settings: &mut Settings, services: &[ServiceName], file: Option<&Path>) {
    let mut places = Places::of(settings);
    if file.is_some_and(|file| unit_files::is_read_by(file, services)) && Path::new(PACKAGED).is_dir() {
        places.of_unit.get_or_insert_with(|| PathBuf::from(PACKAGED));
    }
    if is_in_memory(settings) {
        settings.state_folder = StateFolder::Unneeded;
    } else if let Some(folder) = places.in_use(&owners_among(services)) {
        settings.state_folder = StateFolder::At(folder);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_layout_gives_mdns_and_central_a_folder_each() {
        let path = |text: &str| Some(PathBuf::from(text));
        let image = Places { of_image: path("/image"), ..Places::default() };
        let designate = Places { of_designate: path("/designate"), ..image.clone() };
        let unit = Places { of_unit: path("/unit"), ..designate.clone() };
        let sqlite = Places { sqlite_file: path("/data/dns.db"), ..unit.clone() };
        let named = Places { state_path: path("/named"), ..sqlite.clone() };
        for (places, expected) in [
            (Places::default(), [None, None]),
            (image, [path("/image/mdns"), path("/image/central")]),
            (designate, [path("/designate/mdns"), path("/designate/central")]),
            (unit, [path("/unit/mdns"), path("/unit/central")]),
            (sqlite, [path("/data/dns-state"), path("/data/dns-state/central")]),
            (named, [path("/named"), path("/named/central")]),
        ] {
            assert_eq!(OWNERS.map(|owner| places.folder(owner)), expected, "{places:?}");
        }
    }

    #[test]
    fn command_finds_the_folder_that_a_service_has_used_last() {
        let root = tempfile::tempdir().unwrap();
        let at = |name: &str| root.path().join(name);
        let places = Places { of_unit: Some(at("unit")), of_designate: Some(at("d")), ..Places::default() };
        assert_eq!(places.in_use(&OWNERS), Some(at("unit/mdns")));
        for (seconds, folder, file, expected) in [
            (1, "d/central", LOCK_FILE, "d/central"),
            (2, "unit/mdns", COPY_FILE, "unit/mdns"),
            (3, "d/ordain-coordinator", "log", "unit/mdns"),
            (4, "d/mdns", LOCK_FILE, "d/mdns"),
            (5, "d/ordain-coordinator", LOCK_FILE, "d/ordain-coordinator"),
            (6, "unit/central", LOCK_FILE, "d/ordain-coordinator"),
        ] {
            std::fs::create_dir_all(at(folder)).unwrap();
            let file = File::create(at(folder).join(file)).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)).unwrap();
            assert_eq!(places.in_use(&OWNERS), Some(at(expected)), "{folder}");
        }
        assert_eq!(places.in_use(&[ServiceName::Central]), Some(at("unit/central")));
    }

    #[test]
    fn second_process_does_not_get_the_same_folder() {
        let root = tempfile::tempdir().unwrap();
        let start = |url: DatabaseUrl, services: &[ServiceName]| {
            let mut settings = Settings::default();
            settings.database.url = url;
            settings.coordinator.state_path = Some(root.path().to_owned());
            let lock = provide(&mut settings, services);
            (settings.state_folder, lock)
        };
        let file = || DatabaseUrl::SqliteFile("dns.db".into());
        let (own, central) = (root.path().to_owned(), root.path().join("central"));
        let (folder, _lock) = start(file(), &[ServiceName::Mdns]);
        assert_eq!(folder, StateFolder::At(own.clone()));
        assert_eq!(start(file(), &[ServiceName::Central]).0, StateFolder::At(central));
        assert_eq!(start(file(), &[ServiceName::Mdns]).0, StateFolder::Taken(own.clone()));
        assert_eq!(start(file(), ServiceName::ALL).0, StateFolder::At(own));
        assert_eq!(start(DatabaseUrl::SqliteMemory, ServiceName::ALL).0, StateFolder::Unneeded);
    }
}
