//! The configuration file of a command for which nothing names one.
//!
//! Invariant: a file that may exist but cannot be read is an error. The built-in defaults could mean another database.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use ordain_config::load::ConfigError;

/// The file of `ordain.service`.
const PACKAGE_FILE: &str = "/etc/ordain/ordain.toml";
/// The container image moves the file of `init` to its volume with this variable.
const INIT_VARIABLE: &str = "ORDAIN_INIT_CONFIG";
/// The container image names its own file with this variable.
const IMAGE_VARIABLE: &str = "ORDAIN_DEFAULT_CONFIG";

pub(super) fn variable(name: &str) -> Option<PathBuf> {
    std::env::var_os(name).filter(|path| !path.is_empty()).map(PathBuf::from)
}

/// Where `ordain init` writes the configuration unless the command names a file.
pub(super) fn of_init() -> PathBuf {
    variable(INIT_VARIABLE).unwrap_or_else(|| PathBuf::from(PACKAGE_FILE))
}

/// The file of every command in the container image: that of `init` on the volume, or else the image's own.
pub(super) fn of_image() -> Option<PathBuf> {
    let own = variable(IMAGE_VARIABLE)?;
    Some(variable(INIT_VARIABLE).filter(|file| may_exist(file)).unwrap_or(own))
}

/// Whether this is the container image.
pub(super) fn is_image() -> bool {
    variable(IMAGE_VARIABLE).is_some()
}

/// Whether this is the container image, and its commands will read the file at this absolute path once it exists.
pub(super) fn is_read_by_image(file: &Path) -> bool {
    let of_init = variable(INIT_VARIABLE).and_then(|path| std::path::absolute(path).ok());
    is_image() && of_init.as_deref() == Some(file)
}

/// Whether a file is in the directory from which the systemd units read their configuration.
pub(super) fn is_installed(file: &Path) -> bool {
    std::path::absolute(file).is_ok_and(|file| file.parent() == Path::new(PACKAGE_FILE).parent())
}

/// Whether the environment sets a key of the configuration.
pub(super) fn has_key_variables() -> bool {
    std::env::vars_os().any(|(name, _)| name.as_encoded_bytes().starts_with(b"ORDAIN__"))
}

/// True also for a dangling link, and in a directory that this user may not search.
pub(super) fn may_exist(file: &Path) -> bool {
    let is_absent = |error: io::Error| matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory);
    !file.symlink_metadata().is_err_and(is_absent)
}

/// Names a file that the command has chosen by itself, and explains a lack of permission.
pub(super) fn announce(file: &Path) -> Result<(), ConfigError> {
    super::database_name::print_as("configuration", file.display());
    if let Err(error) = std::fs::File::open(file)
        && error.kind() == ErrorKind::PermissionDenied
    {
        let advice = "run this as root or as the service's user, or name another file with --config";
        let source = io::Error::new(error.kind(), format!("{error}; {advice}"));
        return Err(ConfigError::Unreadable { path: file.to_owned(), source });
    }
    Ok(())
}
