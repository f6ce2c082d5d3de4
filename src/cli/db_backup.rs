//! `ordain db backup`: to a file, to a folder that keeps the newest backups, or to standard output.
//!
//! Invariants:
//! - Old backups are deleted only after a complete new one is durable and checked, and never that one.
//! - Only regular files with the name that this command gives to backups of this database are deleted.
//! - With `-`, standard output gets the backup and nothing else.

use std::fs::{self, DirBuilder, File};
use std::io::{self, IsTerminal as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use clap::Args;
use nix::unistd::{Gid, Uid, geteuid};
use ordain::internal::deployment::backups::{dump_postgres, record_backup};
use ordain_config::{DatabaseUrl, Settings};
use ordain_runtime::clock::Clock;
use ordain_runtime::system::become_user;
use ordain_store::backup::Draft;

use super::archive::{Archive, open_checked};
use super::{Configured, database_name};

/// Sorts by time.
const TIME_FORMAT: &str = "%Y%m%dT%H%M%S%.3fZ";
/// What follows the prefix in a backup's name, with 0 for any digit.
const NAME_PATTERN: &str = "00000000T000000.000Z.db";

#[derive(Debug, Args)]
pub(super) struct Backup {
    /// The file to create, a folder for a file that is named by the time, or - for standard output.
    file: PathBuf,
    /// FILE is a folder, which is created if missing. Afterwards, delete all but this many backups of this database
    /// from it.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(1..))]
    keep: Option<u16>,
    /// Also store the configuration without its secrets key, and the files that it names, for `ordain init
    /// --from-backup`. A first server also sends such a backup to its second server.
    #[arg(long)]
    archive: bool,
    #[command(flatten)]
    from: Configured,
}

impl Backup {
    pub(super) fn run(self) -> anyhow::Result<()> {
        let config = self.from.load()?;
        ensure!(
            config.database.url != DatabaseUrl::SqliteMemory,
            "[database] url names a database in memory"
        );
        let mut archive = None;
        if self.archive {
            let file =
                self.from.toml_file().context("--archive needs a configuration file; pass --config")?;
            archive = Some(Archive::collect(&file, &config)?);
        }
        let written = match self.file.as_os_str() == "-" {
            true => self.to_stdout(&config, archive.as_ref()).map(|()| None),
            false => self.to_file(&config, archive.as_ref()).map(Some),
        };
        let source = database_name::of(&config.database.url);
        let file =
            written.with_context(|| format!("failed to back up {source} to {}", self.file.display()))?;
        let place =
            file.as_ref().map_or_else(|| String::from("standard output"), |file| file.display().to_string());
        // Only an archive can rebuild a server, so no other backup replaces the one on the second server.
        let sent = file.as_deref().filter(|_| self.archive);
        let print = |line: &str| drop(super::print_stdout(format_args!("{line}\n")));
        if let Err(error) =
            super::run_in_system(async { Ok(record_backup(&config, &place, sent, &print).await?) })
        {
            super::warn(format_args!(
                "the backup is complete, but `ordain status` will not show it: {error}"
            ));
        }
        Ok(())
    }

    /// Returns the backup's absolute path.
    fn to_file(&self, config: &Settings, archive: Option<&Archive>) -> anyhow::Result<PathBuf> {
        let services_own = match &config.database.url {
            DatabaseUrl::SqliteFile(database) => Some(database),
            _ => config.coordinator.state_path.as_ref(),
        };
        if let Some(path) = services_own {
            become_owner(path, &self.file).context("cannot act as the service's user")?;
        }
        let is_folder = self.keep.is_some() || self.file.is_dir();
        let draft = if is_folder {
            DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(&self.file)
                .context("cannot create that folder")?;
            Draft::in_folder(&self.file)?
        } else {
            Draft::for_file(&self.file)?
        };
        fill(&draft, config, archive)?;
        let prefix = name_prefix(&draft)?;
        let mut file = self.file.clone();
        if is_folder {
            let now = jiff::Timestamp::from_microsecond(Clock::system().now().micros())?;
            file.push(format!("{prefix}{}.db", now.strftime(TIME_FORMAT)));
        }
        draft.finish(&file)?;
        let source = database_name::of(&config.database.url);
        super::print_stdout(format_args!("{source} backed up to {}\n", file.display()))?;
        expect_complete(archive)?;
        if let Some(keep) = self.keep {
            rotate(&self.file, &prefix, &file, keep.into()).context("cannot delete the old backups")?;
        }
        Ok(std::path::absolute(&file)?)
    }

    /// Unlike for other output, a closed pipe is a failure, because the backup is then incomplete.
    fn to_stdout(&self, config: &Settings, archive: Option<&Archive>) -> anyhow::Result<()> {
        ensure!(self.keep.is_none(), "--keep needs a folder");
        ensure!(!io::stdout().is_terminal(), "standard output is a terminal; redirect it");
        super::secret_output::protect();
        let draft = Draft::in_folder(&std::env::temp_dir())?;
        fill(&draft, config, archive)?;
        let mut backup = File::open(draft.path())?;
        // The file is deleted now and read through its open handle, so that an interrupted copy leaves nothing behind.
        drop(draft);
        let mut output = io::stdout().lock();
        io::copy(&mut backup, &mut output)?;
        output.flush()?;
        expect_complete(archive)
    }
}

/// If root backs up into the service's data directory, the process goes on as the service's user, whose own backups
/// could not use a folder of root's. A link that this user has planted is then followed without root's rights.
/// `database` is the SQLite file or the state folder, which lie in that directory.
fn become_owner(database: &Path, target: &Path) -> io::Result<()> {
    let (database, target) = (std::path::absolute(database)?, std::path::absolute(target)?);
    let folder = database.parent().unwrap_or(&database);
    let Ok(inside) = target.strip_prefix(folder) else { return Ok(()) };
    let (Ok(owner), Ok(file)) = (folder.metadata(), database.metadata()) else { return Ok(()) };
    // A folder or a link that root has put there stays for root's use.
    let entry = inside.iter().next().and_then(|name| folder.join(name).symlink_metadata().ok());
    let is_services = file.uid() == owner.uid() && entry.is_none_or(|entry| entry.uid() == owner.uid());
    if geteuid().is_root() && owner.uid() != 0 && is_services {
        become_user(Uid::from_raw(owner.uid()), Gid::from_raw(owner.gid()), None)?;
    }
    Ok(())
}

fn fill(draft: &Draft, config: &Settings, archive: Option<&Archive>) -> anyhow::Result<()> {
    match &config.database.url {
        DatabaseUrl::SqliteFile(database) => draft.copy_sqlite(database)?,
        _ => super::run_in_system(async { Ok(dump_postgres(config, draft).await?) })?,
    }
    if let Some(archive) = archive {
        archive.store(&draft.connect()?)?;
    }
    Ok(())
}

fn expect_complete(archive: Option<&Archive>) -> anyhow::Result<()> {
    let problems = archive.map(|archive| archive.problems.join("; ")).unwrap_or_default();
    ensure!(problems.is_empty(), "the backup has the database, but lacks files: {problems}");
    Ok(())
}

/// The start of the names of this database's backups. It contains the database's id, so that rotation by another
/// server, or by a new and empty database, does not delete them.
fn name_prefix(draft: &Draft) -> anyhow::Result<String> {
    let id = draft.database_id()?.unwrap_or_else(|| String::from("unused"));
    Ok(format!("ordain-{}-", id.chars().filter(char::is_ascii_alphanumeric).take(8).collect::<String>()))
}

fn rotate(folder: &Path, prefix: &str, new: &Path, keep: usize) -> anyhow::Result<()> {
    open_checked(new).context("the new one is unusable")?;
    let mut old = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let has_our_name = entry.file_name().to_str().is_some_and(|name| is_backup_name(name, prefix));
        // The new backup is excluded by its path, because its name does not sort last if the clock has gone back.
        if has_our_name && entry.file_type()?.is_file() && entry.path() != new {
            old.push(entry.path());
        }
    }
    old.sort_unstable();
    for file in old.iter().rev().skip(keep.saturating_sub(1)) {
        fs::remove_file(file).with_context(|| file.display().to_string())?;
        super::print_stdout(format_args!("deleted {}\n", file.display()))?;
    }
    Ok(())
}

fn is_backup_name(name: &str, prefix: &str) -> bool {
    name.strip_prefix(prefix).is_some_and(|rest| {
        rest.chars().map(|c| if c.is_ascii_digit() { '0' } else { c }).eq(NAME_PATTERN.chars())
    })
}
