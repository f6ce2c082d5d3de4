//! Producers of the previous release are replaced one by one with this build.

use std::process::{Command, Stdio};

use crate::producers::replace_one_by_one;

#[tokio::test]
async fn upgrading_one_producer_keeps_the_leases_of_the_others() {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/lib/previous.sh");
    let output = Command::new(script).stderr(Stdio::inherit()).output().unwrap();
    assert!(output.status.success(), "cannot get the binary of the previous release");
    replace_one_by_one(String::from_utf8(output.stdout).unwrap().trim().to_owned()).await;
}
