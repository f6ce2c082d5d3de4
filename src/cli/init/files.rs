//! Creates a set of files, all or none, with the owners and modes that the service needs.
//!
//! Invariants:
//! - The service's user is the owner of the data directory.
//! - A file appears under its name only when it is complete, and is never readable by other users.

use std::fs::{self, DirBuilder, Permissions};
use std::io::Write as _;
use std::os::unix::fs::{
    DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown,
};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};
use tempfile::NamedTempFile;

#[derive(Debug, Clone, Copy)]
pub(super) enum Access {
    /// Only the user that runs the command.
    Operator,
    ServiceReads,
    ServiceOwns,
}

pub(super) struct NewFiles<'a> {
    data_dir: &'a Path,
    files: Vec<(PathBuf, Vec<u8>, Access)>,
}

impl<'a> NewFiles<'a> {
    pub(super) const fn new(data_dir: &'a Path) -> Self {
        Self { data_dir, files: Vec::new() }
    }

    pub(super) fn add(&mut self, path: PathBuf, content: impl Into<Vec<u8>>, access: Access) {
        self.files.push((path, content.into(), access));
    }

    /// Lists the files for the operator.
    pub(super) fn summary(&self) -> String {
        let lines: String = self.paths().map(|path| format!("  {}\n", path.display())).collect();
        format!("Created:\n{lines}\n")
    }

    fn paths(&self) -> impl Iterator<Item = &PathBuf> {
        self.files.iter().map(|(path, ..)| path)
    }

    /// Creates the files in order, with their directories. After a failure, removes what it created.
    pub(super) fn create(&self) -> anyhow::Result<()> {
        self.create_after(|| Ok(()))
    }

    /// Like [`Self::create`]. It runs `step` once the files are known to be writable, and before they appear.
    pub(super) fn create_after(&self, step: impl FnOnce() -> anyhow::Result<()>) -> anyhow::Result<()> {
        expect_absent(self.paths())?;
        let mut created = Vec::new();
        let outcome = self.create_all(&mut created, step);
        if outcome.is_err() {
            for path in created.iter().rev() {
                if let Err(error) = if path.is_dir() { fs::remove_dir(path) } else { fs::remove_file(path) } {
                    crate::cli::warn(format_args!("failed to remove {}: {error}", path.display()));
                }
            }
        }
        outcome
    }

    fn create_all(
        &self,
        created: &mut Vec<PathBuf>,
        step: impl FnOnce() -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        create_dir(self.data_dir, 0o700, created)?;
        let service = fs::metadata(self.data_dir)?;
        let mut staged = Vec::new();
        for (path, content, access) in &self.files {
            // The service may be another user. The files have modes of their own.
            create_dir(folder_of(path), 0o755, created)?;
            let file = stage(path, content)?;
            let is_other_user = file.as_file().metadata()?.uid() != service.uid();
            let (user, group, mode) = match access {
                Access::ServiceOwns if is_other_user => (Some(service.uid()), Some(service.gid()), 0o600),
                Access::ServiceReads if is_other_user => (None, Some(service.gid()), 0o640),
                _ => (None, None, 0o600),
            };
            set_access(&file, user, group, mode).with_context(|| {
                format!("failed to give {} to the owner of {}", path.display(), self.data_dir.display())
            })?;
            staged.push((path, file));
        }
        step()?;
        for (path, file) in staged {
            // The error holds the temporary file, which must be gone before its directory is removed.
            let persisted = file.persist_noclobber(path).map_err(|failed| failed.error);
            persisted.with_context(|| format!("failed to create {}", path.display()))?;
            created.push(path.clone());
            sync_folder_of(path)?;
        }
        Ok(())
    }
}

/// Fails if any of the paths exists, also as a dangling link.
pub(super) fn expect_absent<'a>(paths: impl Iterator<Item = &'a PathBuf>) -> anyhow::Result<()> {
    let found: Vec<_> =
        paths.filter(|path| path.symlink_metadata().is_ok()).map(|path| path.to_string_lossy()).collect();
    ensure!(
        found.is_empty(),
        "nothing was written, because init replaces no file; these exist: {}",
        found.join(", ")
    );
    Ok(())
}

/// Writes a file in one step, with the owner and the mode of the file `like`, which may be the one that it replaces.
pub(super) fn write_like(path: &Path, content: &str, like: &Path) -> anyhow::Result<()> {
    let model = fs::metadata(like).with_context(|| format!("failed to read {}", like.display()))?;
    // A link stays a link.
    let path = &fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let file = stage(path, content.as_bytes())?;
    set_access(&file, Some(model.uid()), Some(model.gid()), model.mode() & 0o777)
        .with_context(|| format!("failed to set the owner of {}", path.display()))?;
    file.persist(path).with_context(|| format!("failed to write {}", path.display()))?;
    sync_folder_of(path)
}

/// Writes a file in one step, for this user alone.
pub(super) fn write_private(path: &Path, content: &str) -> anyhow::Result<()> {
    let file = stage(path, content.as_bytes())?;
    file.persist(path).with_context(|| format!("failed to write {}", path.display()))?;
    sync_folder_of(path)
}

/// Writes the content to a temporary file beside `path`, with mode 0600.
fn stage(path: &Path, content: &[u8]) -> anyhow::Result<NamedTempFile> {
    let write = || {
        let mut file = NamedTempFile::new_in(folder_of(path))?;
        file.write_all(content)?;
        file.as_file().sync_all().map(|()| file)
    };
    write().with_context(|| format!("failed to write {}", path.display()))
}

/// Fails if the service's user cannot read one of the operator's files, such as a TLS key that only root can read.
///
/// A child process tests that, because a change of user cannot be undone. If that process cannot run, the file passes.
pub(super) fn expect_service_can_read(file: &Path, data_dir: &Path) -> anyhow::Result<()> {
    let Ok(service) = fs::metadata(data_dir) else { return Ok(()) };
    let mut test = Command::new("setpriv");
    test.arg(format!("--reuid={}", service.uid())).arg(format!("--regid={}", service.gid()));
    test.args(["--init-groups", "test", "!", "-r"]).arg(std::path::absolute(file)?);
    let is_denied = file.exists() && test.output().is_ok_and(|output| output.status.success());
    ensure!(
        !is_denied,
        "the service runs as the owner of {}, who cannot read {}; give the file that user's group and mode 640, in a \
         directory that the user may enter",
        data_dir.display(),
        file.display()
    );
    Ok(())
}

fn set_access(file: &NamedTempFile, user: Option<u32>, group: Option<u32>, mode: u32) -> std::io::Result<()> {
    fchown(file.as_file(), user, group)?;
    file.as_file().set_permissions(Permissions::from_mode(mode))
}

fn create_dir(folder: &Path, mode: u32, created: &mut Vec<PathBuf>) -> anyhow::Result<()> {
    if folder.is_dir() {
        return Ok(());
    }
    if let Some(parent) = folder.parent() {
        create_dir(parent, 0o755, created)?;
    }
    let made = DirBuilder::new().mode(mode).create(folder);
    made.with_context(|| format!("failed to create the directory {}", folder.display()))?;
    created.push(folder.to_owned());
    // The umask may have taken away the service's access. A link that has replaced the directory is not followed.
    let flags = nix::libc::O_DIRECTORY | nix::libc::O_NOFOLLOW;
    let opened = fs::File::options().read(true).custom_flags(flags).open(folder);
    let set = opened.and_then(|opened| opened.set_permissions(Permissions::from_mode(mode)));
    set.with_context(|| format!("failed to set the mode of {}", folder.display()))?;
    // Otherwise a power cut could drop the directory, with the synced files in it.
    sync_folder_of(folder)
}

fn sync_folder_of(path: &Path) -> anyhow::Result<()> {
    let synced = fs::File::open(folder_of(path)).and_then(|folder| folder.sync_all());
    synced.with_context(|| format!("failed to sync the directory of {}", path.display()))
}

fn folder_of(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}
