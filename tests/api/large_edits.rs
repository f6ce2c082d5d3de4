//! Only the zone's quotas bound the size of an edit.

use ordain::testing::Wire;
use serde_json::{Value, json};

use crate::support::Rig;
use crate::support::changes::{delete, upsert};
use crate::support::client::{Client as _, Scope as _};

const SETS: usize = 1200;

#[test]
fn edits_of_over_1000_recordsets_are_atomic() {
    let wire = &Wire::Codec;
    wire.run(async {
        let rig = Rig::configured(wire, |config| {
            config.central.quotas.zone_recordsets = 1300;
            config.central.quotas.zone_records = 1300;
        })
        .await;
        let member = rig.member();
        let id = member.zone("example.org.").await;
        let api = member.in_zone(&id);
        let count = async |id: &str, data: &str| {
            let list = member.in_zone(id).read(&format!("/recordsets?limit=1&data={data}")).await;
            list["metadata"]["total_count"].clone()
        };
        let items = |count: usize| {
            Vec::from_iter((0..count).map(|at| upsert(&format!("h{at}.example.org."), "A", &["192.0.2.1"])))
        };
        // The spaces make the body too large to be parsed as a whole.
        let send = async |changes: Vec<Value>, other: &str| {
            let body = format!(
                r#"{{{other}"changes": [{}{}}}"#,
                " ".repeat(1 << 20),
                &json!(changes).to_string()[1..]
            );
            api.upload("POST", "/changesets", "application/json", body).await
        };
        send(items(1301), "").await.refused(413, "over_quota");
        // The quota is checked before the items are, so that no project holds the database for more than its quota.
        let missing = (0..1400).map(|at| delete(&format!("h{at}.example.org."), "A"));
        send(missing.collect(), "").await.refused(413, "over_quota");
        send([items(SETS), vec![delete("none.example.org.", "A")]].concat(), "").await.is(404);
        send([items(SETS), vec![json!({"op": "other"})]].concat(), "").await.is(400);
        send(items(SETS), r#""unknown": 1,"#).await.is(400);
        send(items(SETS), r#""dry_run": true,"#).await.is(200);
        assert_eq!(count(&id, "192.0.2.1").await, 0);
        let done = send(items(SETS), "").await.is(202);
        assert_eq!((done["changes"].as_array().unwrap().len(), &done["warnings"]), (SETS, &Value::Null));

        let edit = async |edit: Value, target: &str| {
            let plan = api.post("/plans", edit).await.is(200).has("total_errors", 0);
            member.in_zone(target).post("/changesets", &plan["changeset"]).await.is(202);
        };
        edit(json!({"replace": {"old": "192.0.2.1", "new": "192.0.2.2"}}), &id).await;
        assert_eq!(count(&id, "192.0.2.2").await, SETS);
        edit(json!({"undo": {}}), &id).await;
        assert_eq!(count(&id, "192.0.2.1").await, SETS);
        let copy = member.zone("example.com.").await;
        edit(json!({"copy": {"name": "example.com."}}), &copy).await;
        assert_eq!(count(&copy, "192.0.2.1").await, SETS);
    });
}

/// In a large zone, a merge and an undo load only the names that they read.
#[test]
fn plan_does_not_depend_on_the_size_of_the_zone() {
    const SNIPPETS: [&str; 9] = [
        "*.apps A 192.0.2.9",
        "WWW A 192.0.2.9",
        "www CNAME other.example.net.",
        "alias A 192.0.2.9",
        "host.child A 192.0.2.9",
        "host.moved A 192.0.2.9",
        "mail CNAME other.example.net.",
        "@ MX 10 other.example.net.",
        "@ TXT \"v=spf1 include:news.example.net -all\"",
    ];
    let wire = &Wire::Codec;
    wire.run(async {
        let rig = Rig::configured(wire, |config| {
            config.central.quotas.zone_recordsets = 1300;
            config.central.quotas.zone_records = 1300;
        })
        .await;
        let member = rig.member();
        let id = member.zone("example.org.").await;
        let api = member.in_zone(&id);
        let write =
            async |changes: Vec<Value>| api.post("/changesets", json!({"changes": changes})).await.is(202);
        write(vec![
            upsert("*.apps.example.org.", "A", &["192.0.2.1"]),
            upsert("one.apps.example.org.", "A", &["192.0.2.2"]),
            upsert("www.example.org.", "A", &["192.0.2.3"]),
            upsert("alias.example.org.", "CNAME", &["www.example.org."]),
            upsert("child.example.org.", "NS", &["ns.example.net."]),
            upsert("moved.example.org.", "DNAME", &["example.net."]),
            upsert("mail.example.org.", "A", &["192.0.2.4"]),
            upsert("example.org.", "MX", &["10 mail.example.org."]),
            upsert("example.org.", "TXT", &["\"v=spf1 mx a:www.example.org -all\""]),
        ])
        .await;
        write(vec![upsert("*.apps.example.org.", "A", &["192.0.2.5"]), delete("www.example.org.", "A")])
            .await;
        write(vec![upsert("www.example.org.", "A", &["192.0.2.6"])]).await;
        let merges = [false, true].into_iter().flat_map(|replace| {
            SNIPPETS.map(|snippet| json!({"merge": {"snippet": snippet, "replace": replace}}))
        });
        let edits =
            Vec::from_iter(merges.chain([3, 4].map(|change| json!({"undo": {"generation": change}}))));
        let plans = async || {
            let mut plans = Vec::new();
            for edit in &edits {
                let plan = api.post("/plans", edit).await.is(200);
                let parts = ["/changeset/changes", "/errors", "/warnings", "/notes"];
                plans.push((edit, parts.map(|part| plan.body.pointer(part).cloned())));
            }
            plans
        };
        let small = plans().await;
        for part in 0..3 {
            let has_items = |found: &Option<Value>| found.as_ref().is_some_and(|list| !list[0].is_null());
            assert!(small.iter().any(|(_, parts)| has_items(&parts[part])), "no plan has part {part}");
        }
        write(Vec::from_iter(
            (0..SETS).map(|at| upsert(&format!("h{at}.example.org."), "A", &["192.0.2.7"])),
        ))
        .await;
        for (large, small) in plans().await.iter().zip(&small) {
            assert_eq!(large, small);
        }
    });
}
