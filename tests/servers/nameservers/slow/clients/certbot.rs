//! certbot's `dns-rfc2136` plugin, without an ACME server.

use super::setup::Setup;
use crate::support::dnssec::ORIGIN;

#[test]
fn plugin_adds_and_removes_challenges() {
    let setup = Setup::start("certbot", &[ORIGIN], "");
    setup.write("rfc2136.ini", &setup.recipe("certbot").replace("SECRET", &setup.secret));
    // Debian's packages are installed for its own interpreter.
    let plugin = format!(
        "/usr/bin/python3 '{}/tests/support/programs/certbot_plugin.py' rfc2136.ini",
        env!("CARGO_MANIFEST_DIR")
    );
    // A certificate for a name and its wildcard needs two records at one name.
    let name = "_acme-challenge.www.example.org";
    let records = ["first", "second"].map(|token| {
        setup.run(&format!("{plugin} perform {name} {token}"));
        format!("{name}. 120 TXT \"{token}\"")
    });
    setup.assert_serves(ORIGIN, &records);
    assert!(
        setup.try_run(&format!("{plugin} perform www.example.org third")).unwrap_err().contains("REFUSED")
    );
    setup.run(&format!("{plugin} cleanup {name} first"));
    setup.assert_serves(ORIGIN, &records[1..]);
    setup.run(&format!("{plugin} cleanup {name} second"));
    setup.assert_empty(ORIGIN);
}
