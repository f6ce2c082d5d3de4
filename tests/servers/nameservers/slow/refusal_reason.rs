//! The manual's script that shows why an update is refused.

use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::nameservers::updates::Fixture;
use crate::support::update::create_key;

#[test]
fn dnspython_prints_the_reason() {
    let (fixture, root) = (Fixture::start(""), Path::new(env!("CARGO_MANIFEST_DIR")));
    let body = json!({"name": "certbot-key", "names": ["_acme-challenge.*"]});
    let secret = create_key(&fixture.server, &fixture.zone, &body);
    let manual = std::fs::read_to_string(root.join("docs/reference/dynamic-updates.md")).unwrap();
    let section = manual.split("## Why an update was refused").nth(1).unwrap();
    let block = |start: &str| section.split(start).nth(1).unwrap().split("```").next().unwrap();
    let port = fixture.server.dns().port.to_string();
    let script = block("```python\n")
        .replace("192.0.2.53", "127.0.0.1")
        .replace("5354", &port)
        .replace("SECRET", &secret);
    // Debian's packages are installed for its own interpreter.
    let output = Command::new("/usr/bin/python3").args(["-c", &script]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    // Versions of dnspython differ in how they print the code.
    let (_, reason) = block("```text\n").split_once(": ").unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).ends_with(reason), "{output:?}");
}
