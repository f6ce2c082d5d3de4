//! Starts the log of a command, on standard error or in a file.
//!
//! Invariants:
//! - The file is appended to, and reopened when its path leads elsewhere, so logrotate needs no signal.
//! - Lines that the file does not take go to standard error.

use std::fs::{self, File};
use std::io::{self, IsTerminal as _, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

use anyhow::Context as _;
use ordain_config::Settings;
use ordain_runtime::telemetry::{self, Logging};

use super::lossy_log::{LastLines, LossyLog};

/// `program` names the file if only a directory is configured.
pub(super) fn start(settings: &Settings, program: &str) -> anyhow::Result<Logging> {
    let Some(path) = settings.log.path(program) else { return Ok(telemetry::init(&settings.log)?) };
    let mut file = LogFile { path, open: None, is_failing: false };
    file.append(&[]).with_context(|| format!("failed to open the log file {}", file.path.display()))?;
    Ok(telemetry::init_with_writer(&settings.log, file)?)
}

/// Like [`start`], but it drops lines instead of waiting for a full pipe.
pub(super) fn start_for_child(
    settings: &Settings,
    program: &str,
) -> anyhow::Result<(Logging, Option<LastLines>)> {
    if settings.log.path(program).is_some() || io::stderr().is_terminal() {
        return Ok((start(settings, program)?, None));
    }
    let (writer, last_lines) = LossyLog::to_stderr().context("failed to start the log")?;
    Ok((telemetry::init_with_writer(&settings.log, writer)?, Some(last_lines)))
}

struct LogFile {
    path: PathBuf,
    /// The file, with its device and inode.
    open: Option<(File, (u64, u64))>,
    is_failing: bool,
}

impl LogFile {
    fn append(&mut self, lines: &[u8]) -> io::Result<()> {
        let identity = |metadata: fs::Metadata| (metadata.dev(), metadata.ino());
        let at_path = fs::metadata(&self.path).map(identity).ok();
        let (mut file, id) = match self.open.take() {
            Some((file, id)) if Some(id) == at_path => (file, id),
            _ => {
                let file = File::options().create(true).append(true).open(&self.path)?;
                let id = identity(file.metadata()?);
                (file, id)
            }
        };
        file.write_all(lines)?;
        self.open = Some((file, id));
        Ok(())
    }
}

impl Write for LogFile {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        let outcome = self.append(lines);
        let was_failing = std::mem::replace(&mut self.is_failing, outcome.is_err());
        if let Err(error) = outcome {
            if !was_failing {
                let path = self.path.display();
                super::warn(format_args!("failed to write to {path}, so the log goes here: {error}"));
            }
            io::stderr().write_all(lines)?;
        }
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_file_follows_truncation_renaming_and_a_missing_directory() {
        let folder = tempfile::tempdir().unwrap();
        let (logs, moved) = (folder.path().join("logs"), folder.path().join("moved"));
        let (path, read) = (logs.join("a.log"), |path: &PathBuf| fs::read_to_string(path).unwrap());
        fs::create_dir(&logs).unwrap();
        fs::write(&path, "0\n").unwrap();
        let mut log = LogFile { path: path.clone(), open: None, is_failing: false };
        log.write_all(b"1\n").unwrap();
        assert_eq!(read(&path), "0\n1\n");
        // logrotate's `copytruncate`, then its `create`.
        fs::write(&path, "").unwrap();
        log.write_all(b"2\n").unwrap();
        fs::rename(&path, &moved).unwrap();
        fs::write(&path, "").unwrap();
        log.write_all(b"3\n").unwrap();
        assert_eq!([read(&moved), read(&path)], ["2\n", "3\n"]);

        fs::remove_dir_all(&logs).unwrap();
        log.write_all(b"4\n").unwrap();
        assert!(log.is_failing);
        fs::create_dir(&logs).unwrap();
        log.write_all(b"5\n").unwrap();
        assert_eq!(read(&path), "5\n");
        assert!(!log.is_failing);
    }
}
