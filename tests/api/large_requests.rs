//! The limits that keep a request's work and memory small, whatever it contains.

use ordain::testing::Wire;
use serde_json::{Map, Value, json};

use crate::support::client::Client as _;
use crate::support::zones::{IMPORTS, finished};
use crate::support::{Rig, on_every_wire};
use crate::zone_tasks::imported;

on_every_wire!(
    first_hundred_invalid_records_are_reported,
    zone_has_at_most_hundred_attributes,
    quota_of_records_limits_their_bytes,
    import_is_limited_in_bytes,
);

/// A TXT record of 65 779 bytes as JSON. 31 of them fit in a zone.
pub(crate) fn largest_text(letter: &str) -> String {
    vec![format!("\"{}\"", letter.repeat(255)); 253].join(" ")
}

fn first_hundred_invalid_records_are_reported(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (member, records) = (rig.member(), vec!["x"; 150]);
        let zone = member.zone("example.org.").await;
        let id = member.recordset(&zone, "www.example.org.", "A", &["192.0.2.1"]).await;
        for (list, body) in [
            ("recordsets", json!({"name": "example.org.", "type": "A", "records": records})),
            ("changesets", json!({"changes": [{"op": "replace", "id": id, "records": records}]})),
        ] {
            let got = member.post(&format!("/v2/zones/{zone}/{list}"), body).await;
            assert_eq!((got.status, got.body["errors"]["errors"].as_array().unwrap().len()), (400, 100));
        }
    });
}

fn zone_has_at_most_hundred_attributes(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let zone = |count: u32| {
            let attributes: Map<_, _> = (0..count).map(|key| (key.to_string(), json!("v"))).collect();
            json!({"name": "example.org.", "email": "a@example.org", "attributes": attributes})
        };
        rig.member().post("/v2/zones", zone(101)).await.is(400).mentions("at most 100 attributes");
        rig.member().post("/v2/zones", zone(100)).await.is(202);
    });
}

fn quota_of_records_limits_their_bytes(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (member, large) = (rig.member(), largest_text("a"));
        let id = member.zone("example.org.").await;
        let (sets, changesets) = (format!("/v2/zones/{id}/recordsets"), format!("/v2/zones/{id}/changesets"));
        let set = |at: u32| json!({"name": format!("{at}.example.org."), "type": "TXT", "records": [large]});
        let create = |at: u32| {
            let mut item = set(at);
            item["op"] = json!("create");
            item
        };
        for numbers in [0..15, 15..30, 30..31] {
            let changes: Vec<Value> = numbers.map(create).collect();
            member.post(&changesets, json!({"changes": changes})).await.is(202);
        }
        let small = member.recordset(&id, "small.example.org.", "TXT", &["a"]).await;
        for got in [
            member.post(&sets, set(31)).await,
            member.put(&format!("{sets}/{small}"), json!({"records": [large]})).await,
            member.post(&changesets, json!({"changes": [create(31)]})).await,
            member.post(&changesets, json!({"changes": [create(31)], "dry_run": true})).await,
        ] {
            let got = got.refused(413, "over_quota");
            assert!(got.text.contains("at most 2048000 bytes"), "{}", got.text);
        }
        let delete = json!({"op": "delete", "name": "0.example.org.", "type": "TXT"});
        member.post(&changesets, json!({"changes": [create(31), delete]})).await.is(202);

        let quotas = format!(
            "/v2/quotas/{}",
            member.get(&format!("/v2/zones/{id}")).await.body["project_id"].as_str().unwrap()
        );
        rig.admin().patch(&quotas, json!({"zone_records": 520})).await.is(200);
        member.post(&sets, set(32)).await.is(202);
        // The zone is now over the limit, which stops only more large records.
        rig.admin().delete(&quotas).await.is(204);
        member.recordset(&id, "other.example.org.", "TXT", &["a"]).await;
    });
}

fn import_is_limited_in_bytes(wire: &Wire) {
    let records: String = (0..32).map(|at| format!("t{at} TXT {}\n", largest_text("a"))).collect();
    import_fails(wire, &records, "at most 2048000 bytes");
}

#[test]
fn import_stops_at_too_many_duplicates() {
    import_fails(
        &Wire::Typed,
        "$GENERATE 1-102000 a A 192.0.2.1\n",
        "more than 101000 records, counting duplicates",
    );
}

#[test]
fn large_import_that_is_not_utf8_is_refused_with_the_remedy() {
    let file = [b"$ORIGIN example.org.\n; caf\xe9\n".to_vec(), vec![b';'; 32 << 20]].concat();
    Wire::Typed.run(async {
        let rig = Rig::on(&Wire::Typed).await;
        let id = rig.member().upload("POST", IMPORTS, "text/dns", &file).await.id();
        let task = finished(&rig.world, &rig.member(), &format!("{IMPORTS}/{id}")).await.unwrap();
        let cause = "at most 32 MiB with this quota of zone_records; convert it to UTF-8";
        assert!(task["message"].as_str().unwrap().contains(cause), "{task}");
    });
}

fn import_fails(wire: &Wire, records: &str, cause: &str) {
    let head = "$ORIGIN example.org.\n@ 300 SOA ns1.example.net. dns 5 7000 800 90000 120\n";
    wire.run(async {
        let rig = Rig::on(wire).await;
        let task = imported(&rig, &rig.member(), &format!("{head}{records}")).await;
        assert!(task["message"].as_str().unwrap().contains(cause), "{}", task["message"]);
        assert_eq!(rig.member().get("/v2/zones").await.body["zones"], json!([]));
    });
}
