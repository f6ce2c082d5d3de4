//! The manual's commands make a secondary zone primary, unless that could change its pool or empty it.

use std::path::Path;
use std::process::{Command, Output};

use serde_json::json;

use crate::support::client::Client as _;
use crate::support::nameserver::manual_snippet;
use crate::support::part::program;
use crate::support::server::Server;
use crate::support::update::create_zone;

const ZONE: &str = "example.com.";
const DEFAULT: &str = "794ccc2c-d751-44fe-b57f-8894c9f5c842";
const INNER: &str = "0a0a0a0a-0000-4000-8000-000000000002";

/// Starts a server that has [`ZONE`], and returns it with its address.
fn start_master(folder: &Path) -> (Server, String) {
    let master = Server::serve_natively(folder, "");
    master.until_status(&create_zone(&master, ZONE), "ACTIVE");
    let address = format!("127.0.0.1:{}", master.dns().port);
    (master, address)
}

fn follow_manual(server: &Server, folder: &Path) -> Output {
    let commands = manual_snippet("reference/secondary-zones", "primary").unwrap();
    Command::new("sh")
        .args(["-c", &format!("ordain() {{ \"$PROGRAM\" \"$@\"; }}\n{commands}")])
        .env("PROGRAM", program())
        .env("ORDAIN_URL", format!("http://{}", server.api()))
        .current_dir(folder)
        .output()
        .unwrap()
}

#[test]
fn zone_of_the_default_pool_becomes_primary() {
    let [theirs, ours] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (_master, address) = start_master(theirs.path());
    let server = Server::serve_natively(ours.path(), "");
    let zone = json!({"name": ZONE, "type": "SECONDARY", "masters": [address]});
    let id = server.post("/v2/zones", &zone).is(202).id();
    server.until_status(&format!("/v2/zones/{id}"), "ACTIVE");

    let output = follow_manual(&server, ours.path());
    assert!(output.status.success(), "{output:?}");
    assert_eq!(server.get("/v2/zones").column("zones", "type"), ["PRIMARY"]);
}

#[test]
fn zone_of_another_pool_is_not_deleted() {
    let [theirs, ours] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (_master, address) = start_master(theirs.path());
    let settings = "[central]\nscheduler_filters = [\"pool_id_attribute\", \"in_doubt_default_pool\"]\n";
    let pool = |name: &str, id: &str| {
        format!("- {{ name: {name}, id: {id}, ns_records: [{{ hostname: ns.test., priority: 1 }}] }}\n")
    };
    let server = Server::serve(ours.path(), settings, |_| pool("default", DEFAULT) + &pool("inner", INNER));
    let secret = "c2VjcmV0IG9mIDE2IG9jdA==";
    let key = json!({"name": "k", "algorithm": "hmac-sha256", "secret": secret, "scope": "POOL", "resource_id": INNER});
    server.post("/v2/tsigkeys", &key).is(201);
    let zone =
        json!({"name": ZONE, "type": "SECONDARY", "masters": [address], "attributes": {"pool_id": INNER}});
    let id = server.post("/v2/zones", &zone).is(202).id();

    let output = follow_manual(&server, ours.path());
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && said.contains("another pool"), "{output:?}");
    assert_eq!(server.get("/v2/zones").column("zones", "id"), [id]);
}

#[test]
fn zone_that_was_never_transferred_is_not_deleted() {
    let [theirs, ours] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let master_without_zone = Server::serve_natively(theirs.path(), "");
    let address = format!("127.0.0.1:{}", master_without_zone.dns().port);
    let server = Server::serve_natively(ours.path(), "");
    let zone = json!({"name": ZONE, "type": "SECONDARY", "masters": [address]});
    let id = server.post("/v2/zones", &zone).is(202).id();

    let output = follow_manual(&server, ours.path());
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && said.contains("never transferred"), "{output:?}");
    assert_eq!(server.get("/v2/zones").column("zones", "id"), [id]);
}
