//! One update key in several zones: each request reaches the zone that it names.

use std::net::SocketAddr;
use std::process::Command;

use serde_json::json;

use crate::support::client::{Client as _, Scope as _, Scoped};
use crate::support::server::Server;
use crate::support::update::{IN, Updater, txt};
use crate::support::wait::until;

const PUBLIC: &str = "0a0a0a0a-0000-4000-8000-000000000001";
const INNER: &str = "0a0a0a0a-0000-4000-8000-000000000002";
const REFUSED: u8 = 5;
const NOTAUTH: u8 = 9;

fn admin(server: &Server) -> Scoped<SocketAddr> {
    server.api().acting_as("p1", "admin,member,reader")
}

/// Creates a zone, and returns the path of its keys.
fn zone(server: &Server, name: &str, pool: &str) -> String {
    let zone = json!({"name": name, "email": "a@example.org", "attributes": {"pool_id": pool}});
    format!("/v2/zones/{}/update_keys", admin(server).post("/v2/zones", &zone).is(202).id())
}

#[tokio::test]
async fn one_key_serves_nested_zones_in_two_pools() {
    let folder = tempfile::tempdir().unwrap();
    let settings = format!(
        "[central]\ndefault_pool_id = \"{PUBLIC}\"\nscheduler_filters = [\"pool_id_attribute\"]\n\
         [secrets]\nkeys = [\"one:{}=\"]\n",
        "A".repeat(43)
    );
    let pool = |name: &str, id: &str| {
        format!(
            "- {{ name: {name}, id: {id}, ns_records: [{{ hostname: ns.{name}.test., priority: 1 }}] }}\n"
        )
    };
    let server = Server::serve(folder.path(), &settings, |_| pool("public", PUBLIC) + &pool("inner", INNER));
    let pool_key = json!({
        "name": "pool", "algorithm": "hmac-sha256", "secret": "c2VjcmV0IG9mIDE2IG9jdA==", "scope": "POOL",
        "resource_id": INNER,
    });
    admin(&server).post("/v2/tsigkeys", &pool_key).is(201);
    let names = ["m.example.org.", "example.org.", "z.m.example.org.", "a.m.example.org."];
    let keys: Vec<_> = names
        .iter()
        .zip([PUBLIC, PUBLIC, PUBLIC, INNER])
        .map(|(name, pool)| zone(&server, name, pool))
        .collect();
    let first = admin(&server).post(&keys[0], json!({"name": "k"})).is(201);
    let secret = first["secret"].as_str().unwrap();
    let add = async |zone: &str, label: &str| {
        let mut client = Updater::connect(server.dns().port, zone, "k", secret).await;
        client.send(&[], &[txt(&format!("{label}.{zone}"), IN, 60, &format!("in-{zone}"))]).await
    };
    let (port, key) = (server.dns().port.to_string(), format!("hmac-sha256:k:{secret}"));
    let dig = |name: &str, kind: &str| {
        let options = ["@127.0.0.1", "-p", &port, "-y", &key, "+noall", "+answer", "+authority", name, kind];
        String::from_utf8(Command::new("dig").args(options).output().unwrap().stdout).unwrap()
    };

    // This leaves the parent's key in the cache for the child's name.
    assert_eq!(add(names[2], "www").await, NOTAUTH);
    let copy = json!({"name": "k", "same_as": first["id"], "names": ["www.*"]});
    for path in &keys[1..] {
        admin(&server).post(path, &copy).is(201);
    }
    for name in names {
        assert_eq!(add(name, "www").await, 0, "{name}");
        assert_eq!(add(name, "other").await, if name == names[0] { 0 } else { REFUSED }, "{name}");
    }
    for name in names {
        until(name, || dig(name, "AXFR").contains(&format!("\"in-{name}\"")));
        for asked in [name.to_owned(), format!("new.{name}")] {
            let soa = dig(&asked, "SOA");
            assert!(soa.starts_with(name) && soa.contains("SOA"), "{asked}: {soa}");
        }
    }
    assert!(dig(names[2], "DS").starts_with(names[0]), "the parent answers for the DS record");

    // An equal key of the operator does not hide an update key.
    let pool_secret = pool_key["secret"].as_str().unwrap();
    let equal = json!({"name": "pool", "algorithm": "hmac-sha256", "secret": pool_secret});
    admin(&server).post(&keys[0], &equal).is(201);
    for (name, expected) in [(names[0], 0), (names[1], REFUSED)] {
        let mut client = Updater::connect(server.dns().port, name, "pool", pool_secret).await;
        assert_eq!(
            client.send(&[], &[txt(&format!("equal.{name}"), IN, 60, "equal")]).await,
            expected,
            "{name}"
        );
    }

    // Nothing in a request could choose between two zones of one name.
    let same_name_zone = zone(&server, names[2], INNER);
    assert_eq!(admin(&server).post(&same_name_zone, &copy).is(409)["type"], "duplicate_update_key");
    let own = admin(&server).post(&same_name_zone, json!({"name": "k"})).is(201);
    let mut client =
        Updater::connect(server.dns().port, names[2], "k", own["secret"].as_str().unwrap()).await;
    assert_eq!(client.send(&[], &[txt("inner.z.m.example.org.", IN, 60, "inner")]).await, 0);
    assert_eq!(add(names[2], "www.more").await, 0);
    until("the public zone's change", || dig(names[2], "AXFR").contains("www.more"));
    assert!(!dig(names[2], "AXFR").contains("inner"));

    let original = format!("{}/{}", keys[0], first["id"].as_str().unwrap());
    admin(&server).delete(&original).is(204);
    assert_eq!((add(names[0], "www").await, add(names[2], "www").await), (NOTAUTH, 0));
}
