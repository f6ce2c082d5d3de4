//! Controls the package's systemd units.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, ensure};

const BACKUP_TIMER: &str = "ordain-db-backup.timer";

/// Runs `systemctl` with these arguments on the service, and waits for it.
pub(super) fn run(arguments: &[&str]) -> anyhow::Result<()> {
    run_on("ordain", arguments)
}

fn run_on(unit: &str, arguments: &[&str]) -> anyhow::Result<()> {
    let command = format!("systemctl {} {unit}", arguments.join(" "));
    let status = Command::new("systemctl").args(arguments).arg(unit).stdin(Stdio::null()).status();
    let status = status.with_context(|| format!("failed to run `{command}`"))?;
    ensure!(status.success(), "`{command}` failed; see `journalctl --unit {unit}`");
    Ok(())
}

/// Returns false, with a warning, if that fails. The timer starts with the service.
pub(super) fn enable_backups() -> bool {
    let enabled = run_on(BACKUP_TIMER, &["enable"]);
    enabled.inspect_err(|error| crate::cli::warn(format_args!("no backups are scheduled: {error:#}"))).is_ok()
}

/// The package and the tarball have it, and the image does not.
pub(super) fn has_backup_timer() -> bool {
    ["/lib", "/usr/local/lib"]
        .iter()
        .any(|lib| Path::new(lib).join("systemd/system").join(BACKUP_TIMER).exists())
}
