//! A server's files inside its backup, in the table of a SQLite archive (<https://sqlite.org/sqlar.html>).
//!
//! Invariants:
//! - Only the configuration and the files that it or the pool file names are stored. Other files of that folder, such
//!   as an editor's copy, may hold the secrets key.
//! - The configuration is the first entry, and is stored without `[secrets] keys`.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Component, Path, PathBuf};

use anyhow::{Context as _, anyhow, ensure};
use ordain::internal::deployment::read_pools;
use ordain_config::Settings;
use ordain_runtime::clock::Clock;
use rusqlite::{Connection, OpenFlags, params};
use toml::{Table, Value};

use super::config_file::ConfigFile;

/// A regular file that only its owner can read.
const MODE: u32 = 0o100_600;

/// A file, with its absolute path.
pub(super) struct Entry {
    pub(super) path: PathBuf,
    pub(super) content: Vec<u8>,
}

pub(super) struct Archive {
    entries: Vec<Entry>,
    /// Why files could not be added. These are not errors, because they must not prevent the backup of the database.
    pub(super) problems: Vec<String>,
}

impl Archive {
    pub(super) fn collect(config_file: &Path, config: &Settings) -> anyhow::Result<Self> {
        let text = with_keys(&super::read(config_file)?, &[])?;
        let mut named = BTreeSet::from_iter(config.pools_file.iter().chain(&config.policy.file).cloned());
        named_files(&parse(&text)?, &mut named);
        let own = Entry { path: std::path::absolute(config_file)?, content: text.into_bytes() };
        let mut archive = Self { entries: vec![own], problems: Vec::new() };
        for folder in &config.policy.dirs {
            if let Some(entries) = archive.readable(folder, std::fs::read_dir(folder)) {
                named.extend(entries.flatten().map(|entry| entry.path()).filter(|path| path.is_file()));
            }
        }
        if let Some(file) = &config.pools_file
            && let Ok(text) = std::fs::read_to_string(file)
        {
            let pools = read_pools(&text).unwrap_or_else(|_| {
                archive.problems.push(format!("{} is invalid, so its files are unknown", file.display()));
                Vec::new()
            });
            let targets = pools.into_iter().flat_map(|pool| pool.targets.unwrap_or_default());
            let options = targets.flat_map(|target| target.options);
            let files = options.filter(|(name, _)| name.ends_with("file") || name.ends_with("cert"));
            named.extend(files.map(|(_, path)| PathBuf::from(path)));
        }
        for path in named {
            if !is_plain(&path) {
                archive.problems.push(format!("{} is not an absolute path without `..`", path.display()));
            } else if let Some(content) = archive.readable(&path, std::fs::read(&path)) {
                archive.entries.push(Entry { path, content });
            }
        }
        Ok(archive)
    }

    /// The files other than the configuration.
    pub(super) fn named_paths(&self) -> impl Iterator<Item = &Path> {
        self.entries.iter().skip(1).map(|entry| entry.path.as_path())
    }

    /// Returns what was read, and records a failure as a problem. A file that does not exist only gets a warning,
    /// because a new server does not need what this one lacks.
    fn readable<T>(&mut self, path: &Path, read: std::io::Result<T>) -> Option<T> {
        match &read {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                super::warn(format_args!("{} does not exist", path.display()));
            }
            Err(error) => self.problems.push(format!("cannot read {}: {error}", path.display())),
            Ok(_) => {}
        }
        read.ok()
    }

    pub(super) fn store(&self, backup: &Connection) -> rusqlite::Result<()> {
        backup.execute_batch(
            "CREATE TABLE sqlar (name TEXT PRIMARY KEY, mode INT, mtime INT, sz INT, data BLOB)",
        )?;
        let now = Clock::system().now().seconds();
        for Entry { path, content } in &self.entries {
            let path = path.to_string_lossy();
            let sql = "INSERT OR IGNORE INTO sqlar VALUES (?1, ?2, ?3, length(?4), ?4)";
            backup.execute(sql, params![path.trim_start_matches('/'), MODE, now, content])?;
        }
        Ok(())
    }
}

fn open(file: &Path) -> anyhow::Result<Connection> {
    Ok(Connection::open_with_flags(std::path::absolute(file)?, OpenFlags::SQLITE_OPEN_READ_ONLY)?)
}

/// Fails unless the backup is whole. SQLite reads the missing end of a page as zeros.
pub(super) fn open_checked(file: &Path) -> anyhow::Result<Connection> {
    let (size, backup) = (file.metadata()?.len(), open(file)?);
    let page_size: u32 = backup.query_row("PRAGMA page_size", [], |row| row.get(0))?;
    ensure!(size > 0 && size.is_multiple_of(page_size.into()), "it is cut short");
    let verdict: String = backup.query_row("PRAGMA integrity_check(1)", [], |row| row.get(0))?;
    ensure!(verdict == "ok", "it is damaged: {verdict}");
    Ok(backup)
}

/// Returns the configuration file of a backup, and its other files.
pub(super) fn read(backup: &Path) -> anyhow::Result<(Entry, Vec<Entry>)> {
    const NO_FILES: &str = "it was made without --archive; restore it with `ordain db restore`";
    let backup = open_checked(backup)?;
    ensure!(backup.prepare("SELECT 1 FROM sqlite_master WHERE name = 'sqlar'")?.exists([])?, NO_FILES);
    let mut query = backup.prepare("SELECT name, data FROM sqlar ORDER BY rowid")?;
    let rows = query.query_map([], |row| {
        Ok(Entry { path: Path::new("/").join(row.get::<_, String>(0)?), content: row.get(1)? })
    })?;
    let entries = rows.collect::<rusqlite::Result<Vec<Entry>>>()?;
    ensure!(entries.iter().all(|entry| is_plain(&entry.path)), "it has a file with `..` in its path");
    let mut entries = entries.into_iter();
    Ok((entries.next().context(NO_FILES)?, entries.collect()))
}

/// Returns the configuration with these `[secrets] keys` in place of its own.
pub(super) fn with_keys(text: &str, keys: &[String]) -> anyhow::Result<String> {
    const KEY: &str = "secrets.keys";
    let mut config = ConfigFile::parse(text)?;
    if config.has(KEY) || !keys.is_empty() {
        config.set_list(KEY, keys)?;
    }
    Ok(config.text())
}

fn parse(text: &str) -> anyhow::Result<Table> {
    // The parser's own message quotes the line, which may hold a key.
    toml::from_str(text).map_err(|error| anyhow!("invalid TOML: {}", error.message()))
}

/// Certificates, their keys and the like. `disable_by_file` is a switch, which a new server must not inherit.
fn named_files(table: &Table, found: &mut BTreeSet<PathBuf>) {
    for (key, value) in table {
        match value {
            Value::Table(inner) => named_files(inner, found),
            Value::String(path) if key.ends_with("_file") && key != "disable_by_file" => {
                found.insert(PathBuf::from(path));
            }
            _ => {}
        }
    }
}

pub(super) fn is_plain(path: &Path) -> bool {
    path.is_absolute() && path.components().all(|part| part != Component::ParentDir)
}
