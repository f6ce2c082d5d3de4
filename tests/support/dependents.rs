//! A check of the search for dependent records in a large estate. It runs on each database.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::Zone;
use ordain_store::repo::recordsets;
use ordain_store::{Store, fixtures};
use serde_json::json;

use super::changes::{delete, upsert};
use super::client::{Client as _, Scope as _};
use super::filled;
use super::server::Server;

/// The settings of the server.
pub(crate) const SETTINGS: &str = "central.quotas.zones = -1\n";
/// One of so many zones points to the hub's apex.
const BLOG_INTERVAL: u32 = 20;
const LISTED: u32 = 100;

/// Gives each zone two MX records, an SPF include and a CNAME that point into `hub.example.`.
async fn fill(store: &Store, zones: u32) {
    filled::zones(store, "p1", 0..zones, 1).await;
    for numbers in Vec::from_iter(0..zones).chunks(1000) {
        let mut sets = Vec::new();
        for &number in numbers {
            let apex = format!("z{number}.example.");
            let zone = Zone { id: filled::zone_id(number), ..fixtures::zone(&apex) };
            let mut add = |label: &str, kind, records: &[&str]| {
                sets.push(fixtures::set(&zone, &format!("{label}{apex}"), kind, records));
            };
            add("", RecordType::Mx, &["10 mx1.hub.example.", "20 MX2.Hub.Example."]);
            add("", RecordType::Txt, &[r#""v=spf1 include:_sp" "f.hub.example -all""#, r#""hub.example""#]);
            add("www.", RecordType::Cname, &["web.hub.example."]);
            add("alike.", RecordType::Cname, &["my-hub.example."]);
            if number % BLOG_INTERVAL == 0 {
                add("blog.", RecordType::Cname, &["hub.example."]);
            }
        }
        store.transact(|tx| Box::pin(recordsets::insert_many(tx, &sets))).await.unwrap();
    }
}

pub(crate) async fn all_are_named_or_the_result_says_otherwise(server: &Server, database: &str, zones: u32) {
    let owner = server.api().acting_as("p1", "member,reader");
    let id = owner.post("/v2/zones", json!({"name": "hub.example.", "email": "a@example.org"})).is(202).id();
    let hub = owner.in_zone(&id);
    let hosts = ["", "mx1.", "mx2.", "web.", "unused."];
    let mut changes =
        Vec::from(hosts.map(|label| upsert(&format!("{label}hub.example."), "A", &["192.0.2.1"])));
    changes.push(upsert("_spf.hub.example.", "TXT", &["\"v=spf1 ip4:192.0.2.1 -all\""]));
    changes.push(upsert("own.hub.example.", "CNAME", &["unused.hub.example."]));
    hub.post("/changesets", json!({"changes": changes})).is(202);
    let store = Store::open(database).await.unwrap();
    fill(&store, zones).await;

    let blogs = zones / BLOG_INTERVAL;
    let found = hub.get("/dependents").is(200);
    let is_whole = found["total"] == 4 * zones + blogs;
    assert_eq!(found["incomplete"].as_bool(), (!is_whole).then_some(true), "{}", found["total"]);
    assert!(is_whole || zones > 1000, "an estate within the quotas of `init` meets no bound");

    let codes_without = |name: &str, kind: &str| {
        let body = json!({"changes": [delete(name, kind)], "dry_run": true});
        hub.post("/changesets", body).is(200).column("warnings", "code")
    };
    for (name, kind, dependents) in [
        ("hub.example.", "A", blogs),
        ("mx2.hub.example.", "A", zones),
        ("_spf.hub.example.", "TXT", zones),
        ("unused.hub.example.", "A", 1),
    ] {
        let mut codes = codes_without(name, kind);
        if dependents > LISTED {
            assert_eq!(codes.pop().unwrap(), "check_incomplete", "{name}");
        } else {
            assert_eq!(codes.len(), dependents as usize, "{name}: {codes:?}");
        }
        assert!(codes.iter().all(|code| code != "check_incomplete"), "{name}: {codes:?}");
    }

    // The index follows an update and a deletion.
    let indexed = async || {
        let sql =
            "SELECT target FROM record_targets WHERE target IN ('example.hub.unused.', 'example.hub.own2.')";
        let rows = store.read(|tx| tx.query(sql.into(), Vec::new())).await.unwrap();
        Vec::from_iter(rows.into_iter().map(|mut row| row.text("target").unwrap()))
    };
    assert_eq!(indexed().await, ["example.hub.unused."]);
    let moved = upsert("own.hub.example.", "CNAME", &["own2.hub.example."]);
    hub.post("/changesets", json!({"changes": [moved]})).is(202);
    assert_eq!(indexed().await, ["example.hub.own2."]);
    hub.post("/changesets", json!({"changes": [delete("own.hub.example.", "CNAME")]})).is(202);
    assert_eq!(indexed().await, [""; 0]);
}
