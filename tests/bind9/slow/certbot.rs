//! certbot's `dns-rfc2136` plugin against mdns, with the credentials file that the manual shows.

use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::support::update::create_key;
use crate::updates::Fixture;

#[test]
fn plugin_adds_and_removes_challenges() {
    let (fixture, root) = (Fixture::start(""), Path::new(env!("CARGO_MANIFEST_DIR")));
    let body = json!({"name": "certbot-key", "names": ["_acme-challenge.*"], "types": ["TXT"]});
    let secret = create_key(&fixture.server, &fixture.zone, &body);
    let manual = std::fs::read_to_string(root.join("docs/dynamic-updates.md")).unwrap();
    let snippet = manual.split("```ini\n").nth(1).unwrap().split("```").next().unwrap();
    let port = fixture.server.dns().port.to_string();
    let text = snippet.replace("192.0.2.53", "127.0.0.1").replace("5354", &port).replace("SECRET", &secret);
    assert!(text.contains("dns_rfc2136_server = 127.0.0.1\n"), "{text}");
    let mut credentials = tempfile::NamedTempFile::new().unwrap();
    std::io::Write::write_all(&mut credentials, text.as_bytes()).unwrap();
    let plugin = |action: &str, name: &str, token: &str| {
        // Debian's packages are installed for its own interpreter.
        let mut python = Command::new("/usr/bin/python3");
        python.arg(root.join("tests/support/certbot_plugin.py")).arg(credentials.path());
        let output = python.args([action, name, token]).output().unwrap();
        if output.status.success() { Ok(()) } else { Err(String::from_utf8(output.stderr).unwrap()) }
    };
    // A certificate for a name and its wildcard needs two records at one name.
    let name = "_acme-challenge.www.example.org";
    for token in ["first", "second"] {
        plugin("perform", name, token).unwrap();
    }
    assert_eq!(fixture.records(), [format!("{name}. 120 TXT \"first\",\"second\"")]);
    assert!(plugin("perform", "www.example.org", "third").unwrap_err().contains("REFUSED"));
    plugin("cleanup", name, "first").unwrap();
    assert_eq!(fixture.records(), [format!("{name}. 120 TXT \"second\"")]);
    plugin("cleanup", name, "second").unwrap();
    assert_eq!(fixture.records(), [""; 0]);
}
