//! Runs the scripts that use the real oslo.messaging against the shared broker.

use std::path::Path;
use std::process::Command;

use super::rabbitmq::Rabbit;

/// The command for a script in `programs`, with the broker's URL as its first argument.
pub(crate) fn oslo(script: &str) -> Command {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let python = Command::new(root.join("scripts/lib/oslo_venv.sh")).output().unwrap();
    assert!(python.status.success(), "{}", String::from_utf8_lossy(&python.stderr));
    let mut command = Command::new(String::from_utf8(python.stdout).unwrap().trim());
    command.arg(root.join("tests/support/programs").join(script));
    command.arg(format!("rabbit://guest:guest@{}/", Rabbit::shared().address()));
    command
}
