//! Controls the package's systemd units.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, ensure};

pub(super) const BACKUP_TIMER: &str = "ordain-db-backup.timer";

/// Runs `systemctl` with these arguments on the service, and waits for it.
pub(super) fn run(arguments: &[&str]) -> anyhow::Result<()> {
    run_on("ordain", arguments)
}

pub(super) fn run_on(unit: &str, arguments: &[&str]) -> anyhow::Result<()> {
    let command = format!("systemctl {} {unit}", arguments.join(" "));
    let status = Command::new("systemctl").args(arguments).arg(unit).stdin(Stdio::null()).status();
    let status = status.with_context(|| format!("failed to run `{command}`"))?;
    ensure!(status.success(), "`{command}` failed; see `journalctl --unit {unit}`");
    Ok(())
}

/// The package and the tarball have it, and the image does not.
pub(super) fn has_backup_timer() -> bool {
    ["/lib", "/usr/local/lib"]
        .iter()
        .any(|lib| Path::new(lib).join("systemd/system").join(BACKUP_TIMER).exists())
}
