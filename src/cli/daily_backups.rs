//! The daily backups of a server on SQLite in the container image, which has no systemd timer.
//!
//! Invariant: they have a folder of their own, so their rotation deletes none that an operator has made.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use ordain_config::{DatabaseUrl, Settings};
use ordain_runtime::system::disk_space;

use super::default_files;

const INTERVAL: Duration = Duration::from_hours(24);
/// Also the pause after a failure.
const CHECK_INTERVAL: Duration = Duration::from_hours(1);
const MAX_BACKUPS: u64 = 14;
/// The backups take at most a quarter of the volume, so that they leave the database room to grow.
const DISK_SHARE: u64 = 4;

#[derive(Debug)]
pub(super) struct DailyBackups {
    config_file: PathBuf,
    database: PathBuf,
    folder: PathBuf,
}

impl DailyBackups {
    /// `None` outside the image, on PostgreSQL, and if another program makes the backups.
    pub(super) fn of_image(settings: &Settings, config_file: Option<PathBuf>) -> Option<Self> {
        let DatabaseUrl::SqliteFile(database) = &settings.database.url else { return None };
        let backups = Self {
            config_file: config_file?,
            database: database.clone(),
            folder: database.with_file_name("backups").join("daily"),
        };
        (default_files::is_image() && !settings.backup.external).then_some(backups)
    }

    /// Blocks its thread until the process ends.
    pub(super) fn run(self) {
        loop {
            if !has_recent_backup(&self.folder)
                && let Err(error) = self.back_up()
            {
                tracing::error!(%error, "failed to make the daily backup; retrying in an hour");
            }
            std::thread::sleep(CHECK_INTERVAL);
        }
    }

    /// Runs the command of the package's timer, in a process of its own, because it prints.
    fn back_up(&self) -> io::Result<()> {
        let mut command = Command::new(std::env::current_exe()?);
        let fitting = disk_space(&self.database)?.total / DISK_SHARE / self.database.metadata()?.len().max(1);
        command.args([
            "db",
            "backup",
            "--keep",
            &fitting.clamp(1, MAX_BACKUPS).to_string(),
            "--archive",
            "--config",
        ]);
        let output = command.arg(&self.config_file).arg(&self.folder).output()?;
        if !output.status.success() {
            return Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
        }
        tracing::info!(folder = %self.folder.display(), "made the daily backup");
        Ok(())
    }
}

fn has_recent_backup(folder: &Path) -> bool {
    folder.read_dir().into_iter().flatten().flatten().any(|entry| {
        let age = || entry.metadata().ok()?.modified().ok()?.elapsed().ok();
        entry.path().extension().is_some_and(|ending| ending == "db")
            && age().is_some_and(|age| age < INTERVAL)
    })
}
