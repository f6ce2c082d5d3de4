//! The limits that keep a request's work and memory small, whatever it contains.

use ordain::testing::Wire;
use serde_json::{Map, json};

use crate::support::{Rig, on_every_wire};
use crate::zone_tasks::imported;

on_every_wire!(
    first_hundred_invalid_records_are_reported,
    zone_has_at_most_hundred_attributes,
    import_stops_at_too_many_duplicates,
);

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
        let got = rig.member().post("/v2/zones", zone(101)).await;
        assert!(got.status == 400 && got.text.contains("at most 100 attributes"), "{}", got.text);
        assert_eq!(rig.member().post("/v2/zones", zone(100)).await.status, 202);
    });
}

fn import_stops_at_too_many_duplicates(wire: &Wire) {
    import_fails(wire, "$GENERATE 1-102000 a A 192.0.2.1\n", "more than 101000 records, counting duplicates");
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
