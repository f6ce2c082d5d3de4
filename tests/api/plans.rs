//! `/v2/zones/tasks/plan`: comparing a zone file with its zone.

use ordain::testing::Wire;
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::reply::Reply;
use crate::support::{Caller, Rig, on_every_wire};

on_every_wire!(
    change_set_of_a_plan_fails_only_on_real_conflicts,
    each_project_plans_its_own_part_of_a_shared_zone,
    unusable_files_and_parameters_give_no_change_set,
    plan_stops_at_the_quotas_of_its_zone,
);

const SOA: &str = "$TTL 3600\n@ SOA ns.example. a.example.org. 1 3600 600 86400 3600\n";

async fn plan(caller: Caller<'_>, query: &str, records: &str) -> Reply {
    let file = format!("{SOA}{records}");
    caller.upload("POST", &format!("/v2/zones/tasks/plan?{query}"), "text/dns", file.as_bytes()).await
}

fn change_set_of_a_plan_fails_only_on_real_conflicts(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let zone = member.zone("example.org.").await;
        let www = member.recordset(&zone, "www.example.org.", "A", &["192.0.2.1"]).await;
        let www = format!("/v2/zones/{zone}/recordsets/{www}");
        member.recordset(&zone, "old.example.org.", "A", &["192.0.2.9"]).await;
        let (query, file) = ("file_name=example.org.zone&ignore=x+_acme*:TXT", "old CNAME www\nwww A 192.0.2.2\n A 192.0.2.1\n");
        let stale = plan(rig.of("p1", "reader"), query, file).await.body;
        let side = |records: &[&str]| json!({"ttl": 3600, "records": records});
        assert_eq!(
            stale["differences"],
            json!([
                {"op": "delete", "name": "old.example.org.", "type": "A", "lines": [], "old": side(&["192.0.2.9"]), "new": null},
                {"op": "replace", "name": "www.example.org.", "type": "A", "lines": [4, 5], "old": side(&["192.0.2.1"]),
                 "new": side(&["192.0.2.2", "192.0.2.1"])},
                {"op": "create", "name": "old.example.org.", "type": "CNAME", "lines": [3], "old": null, "new": side(&["www.example.org."])},
            ])
        );
        let changesets = format!("/v2/zones/{zone}/changesets");
        member.put(&www, json!({"description": "the shop"})).await;
        member.post(&changesets, stale["changeset"].clone()).await.refused(412, "invalid_changeset");

        let fresh = plan(member, query, file).await.body;
        member.recordset(&zone, "_acme-challenge.example.org.", "TXT", &["x"]).await;
        member.post(&changesets, fresh["changeset"].clone()).await.is(202);
        let stored = member.get(&www).await.body;
        assert_eq!((&stored["description"], &stored["ttl"]), (&json!("the shop"), &Value::Null));
        let again = plan(member, query, file).await.body;
        assert_eq!(again["summary"], json!({"create": 0, "replace": 0, "delete": 0, "unchanged": 2, "left_alone": 1}));
        assert_eq!(again["changeset"], Value::Null);
    });
}

fn each_project_plans_its_own_part_of_a_shared_zone(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (owner, guest) = (rig.member(), rig.of("p2", "member,reader"));
        let zone = owner.zone("example.org.").await;
        let hidden = plan(guest, "name=example.org", "").await.body;
        assert_eq!((&hidden["zone_id"], &hidden["zone_name"]), (&Value::Null, &json!("example.org.")));
        owner.post(&format!("/v2/zones/{zone}/shares"), json!({"target_project_id": "p2"})).await;
        owner.recordset(&zone, "a.example.org.", "TXT", &["x"]).await;
        guest.recordset(&zone, "b.example.org.", "TXT", &["x"]).await;
        let operator = rig.of("p3", "admin").with("X-Auth-All-Projects", "true");
        for (caller, option, deleted) in [
            (owner, "", "a.example.org."),
            (guest, "", "b.example.org."),
            (operator, "", "a.example.org."),
            (owner, "other_projects=true", "a.example.org. b.example.org."),
            (owner, "delete=false", ""),
        ] {
            let got = plan(caller, &format!("zone_id={zone}&{option}"), "").await;
            assert_eq!(got.column("differences", "name").join(" "), deleted);
            assert_eq!(got.body["mass_deletion"], !deleted.is_empty());
        }
    });
}

fn unusable_files_and_parameters_give_no_change_set(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, |config| config.central.max_changeset_items = 3).await;
        let member = rig.member();
        let zone = member.zone("example.org.").await;
        let long = format!("$GENERATE 1-3 t$ TXT \"{}\"\n", format!("{} ", "x".repeat(250)).repeat(200));
        for (query, records, error) in [
            ("", "", "the file does not name its zone"),
            ("name=example.org", "a A 192.0.2.1\nb A 192.0.2\n", "'192.0.2' is not valid A data"),
            ("name=example.org", "$GENERATE 1-4 h$ A 192.0.2.$\n", "4 recordsets differ"),
            ("name=example.org", long.as_str(), "the changed recordsets take"),
        ] {
            let got = plan(member, query, records).await;
            assert!(got.column("errors", "message")[0].starts_with(error), "{}", got.text);
            assert_eq!(got.body["changeset"], Value::Null);
        }
        let by_id = format!("/v2/zones/tasks/plan?zone_id={zone}");
        for (file, error) in
            [("", "An SOA record is required"), ("example.net. SOA . . 1 1 1 1 1", "the SOA record is for")]
        {
            let got = member.post(&by_id, json!({"zonefile": file})).await;
            assert!(got.column("errors", "message")[0].starts_with(error), "{}", got.text);
        }
        member.post(&by_id, json!({"zonefile": SOA, "delete": false})).await.refused(400, "bad_request");
        for query in ["no_delete=true", "delete=no", "ignore=a&ignore=b", "ignore=a:TEXT"] {
            plan(member, query, "").await.refused(400, "bad_request");
        }
        member.delete(&format!("/v2/zones/{zone}")).await;
        plan(member, "name=example.org", "").await.refused_saying(
            400,
            "bad_request",
            "example.org. is being deleted",
        );
    });
}

fn plan_stops_at_the_quotas_of_its_zone(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (owner, guest) = (rig.member(), rig.of("p2", "member,reader"));
        let zone = owner.zone("example.org.").await;
        let hosts = |count: u32| format!("$GENERATE 1-{count} h$ A 192.0.2.1\n");
        for query in ["name=example.org", "name=new.example"] {
            let got = plan(rig.of("p1", "reader"), query, &hosts(999_000)).await;
            let error = got.column("errors", "message").remove(0);
            assert!(
                error.starts_with("Quota exceeded for zone_record") && error.contains("at least"),
                "{error}"
            );
            assert_eq!(got.body["differences"], json!([]));
        }

        let by_id = format!("zone_id={zone}");
        owner.post(&format!("/v2/zones/{zone}/shares"), json!({"target_project_id": "p2"})).await;
        let set_quota = async |limit: u32| {
            let quotas = json!({"zone_records": limit, "zone_recordsets": limit});
            rig.admin().patch("/v2/quotas/p1", quotas).await.is(200);
        };
        set_quota(1000).await;
        assert_eq!(plan(guest, &by_id, &hosts(600)).await.body["summary"]["create"], 600);

        let changeset = plan(owner, &by_id, &hosts(10)).await.body["changeset"].clone();
        owner.post(&format!("/v2/zones/{zone}/changesets"), changeset).await.is(202);
        set_quota(3).await;
        assert_eq!(plan(owner, &by_id, &hosts(10)).await.body["summary"]["unchanged"], 10);
    });
}

#[test]
fn file_that_is_too_large_for_the_quota_is_not_read_to_its_end() {
    Wire::Codec.run(async {
        let rig = Rig::on(&Wire::Codec).await;
        let got = plan(rig.member(), "name=example.org", &";".repeat(33 << 20)).await;
        got.refused(413, "over_quota").mentions("more than 32 MiB");
    });
}
