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
