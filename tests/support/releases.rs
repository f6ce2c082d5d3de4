//! The binaries of the releases.

use std::process::{Command, Stdio};

/// The path of a release's binary, which is built on first use.
pub(crate) fn binary(release: &str) -> String {
    let mut script = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/lib/previous.sh"));
    let output = script.env("ORDAIN_RELEASE", release).stderr(Stdio::inherit()).output().unwrap();
    assert!(output.status.success(), "cannot get the binary of release {release}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}
