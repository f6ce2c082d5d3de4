//! The manual's commands make a secondary zone primary. Its master is BIND 9.

use std::path::Path;
use std::process::{Command, Output};

use serde_json::json;

use crate::support::bind::Bind;
use crate::support::client::Client as _;
use crate::support::dnssec::{output, transfer, verify};
use crate::support::nameserver::manual_snippet;
use crate::support::part::program;
use crate::support::server::Server;

const ZONE: &str = "example.com.";
const FILE: &str =
    "$TTL 600\n@ SOA ns1 admin 2027010101 3600 600 86400 300\n@ NS ns1\nns1 A 192.0.2.53\nwww A 192.0.2.1\n";

/// Starts a server with a secondary zone of `master`, and returns it with the zone's path.
fn with_secondary(folder: &Path, master: &Bind) -> (Server, String) {
    let server = Server::serve_natively(folder, "[worker.xfr]\nallow_masters = [\"127.0.0.1/32\"]\n");
    let zone = json!({"name": ZONE, "type": "SECONDARY", "masters": [master.dns().to_string()]});
    let id = server.post("/v2/zones", &zone).is(202).id();
    (server, format!("/v2/zones/{id}"))
}

/// Runs the manual's block with this tag, with the folder of `master` as its key directory.
fn follow_manual(server: &Server, master: &Bind, tag: &str) -> Output {
    let commands = manual_snippet("reference/secondary-zones", tag).unwrap().replace("/var/cache/bind/", "");
    Command::new("sh")
        .args(["-c", &format!("ordain() {{ \"$PROGRAM\" \"$@\"; }}\n{commands}")])
        .env("PROGRAM", program())
        .env("ORDAIN_URL", format!("http://{}", server.api()))
        .current_dir(master.folder())
        .output()
        .unwrap()
}

fn is_refused(output: &Output, cause: &str) -> bool {
    !output.status.success() && String::from_utf8_lossy(&output.stderr).contains(cause)
}

#[test]
fn unsigned_zone_becomes_primary_once_it_is_transferred() {
    let (master, folder) = (Bind::start(), tempfile::tempdir().unwrap());
    let (server, zone) = with_secondary(folder.path(), &master);
    let refused = follow_manual(&server, &master, "primary");
    assert!(is_refused(&refused, "never transferred"), "{refused:?}");

    std::fs::write(master.folder().join("zone"), FILE).unwrap();
    master.control(&["addzone", ZONE, "{ type primary; file \"zone\"; notify no; };"]).unwrap();
    server.post_empty(&format!("{zone}/tasks/xfr")).is(202);
    server.until_status(&zone, "ACTIVE");
    let done = follow_manual(&server, &master, "primary");
    assert!(done.status.success(), "{done:?}");
    server.get(&zone).has("type", "PRIMARY").has("status", "ACTIVE");
}

#[test]
fn signed_zone_becomes_primary_only_with_its_keys() {
    let (master, folder) = (Bind::start(), tempfile::tempdir().unwrap());
    let keys = master.folder().display();
    std::fs::write(master.folder().join("zone"), FILE).unwrap();
    for role in ["-f KSK", ""] {
        output("dnssec-keygen", &format!("-q -K {keys} -a ECDSAP256SHA256 {role} {ZONE}"));
    }
    output("dnssec-signzone", &format!("-S -K {keys} -d {keys} -o {ZONE} -f {keys}/signed {keys}/zone"));
    master.control(&["addzone", ZONE, "{ type primary; file \"signed\"; notify no; };"]).unwrap();
    let (server, zone) = with_secondary(folder.path(), &master);
    server.until_status(&zone, "ACTIVE");
    let dnskeys = |port| {
        let lines = transfer(port, ZONE).into_iter();
        let mut keys =
            Vec::from_iter(lines.filter_map(|line| Some(line.split_once(" IN DNSKEY ")?.1.to_owned())));
        keys.sort();
        keys
    };

    let refused = follow_manual(&server, &master, "primary");
    assert!(is_refused(&refused, "--force"), "{refused:?}");
    server.get(&zone).has("type", "SECONDARY");

    let done = follow_manual(&server, &master, "signed");
    assert!(done.status.success(), "{done:?}");
    assert!(server.get(&zone).has("type", "PRIMARY")["serial"].as_u64() > Some(2_027_010_101));
    verify(folder.path(), ZONE, &transfer(server.dns().port, ZONE));
    assert_eq!(dnskeys(server.dns().port), dnskeys(master.dns().port()));
}
