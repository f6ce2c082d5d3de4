//! Keeps a secret on standard output from other users. A shell's `>` usually makes a file that everyone can read.

use std::fmt::Display;
use std::fs::{File, Permissions};
use std::io;
use std::os::fd::AsFd as _;
use std::os::unix::fs::PermissionsExt as _;

use super::database_name::print_as;

const OTHERS_MAY_READ: u32 = 0o004;

/// Like [`super::print_stdout`], for a text with a secret.
pub(super) fn print(text: impl Display) -> anyhow::Result<()> {
    protect();
    super::print_stdout(text)
}

/// Makes standard output private if it is a file that everyone can read. A file for one group keeps its mode.
///
/// A failure only warns, because a new secret is shown only once.
pub(super) fn protect() {
    let restrict = || {
        let file = File::from(io::stdout().as_fd().try_clone_to_owned()?);
        let metadata = file.metadata()?;
        if metadata.is_file() && metadata.permissions().mode() & OTHERS_MAY_READ != 0 {
            file.set_permissions(Permissions::from_mode(0o600))?;
            print_as("note", "the output has a secret, so only the file's owner may read it now");
        }
        io::Result::Ok(())
    };
    if let Err(error) = restrict() {
        super::warn(format_args!("the output has a secret, and its file could not be made private: {error}"));
    }
}
