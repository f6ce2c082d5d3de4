//! `/v2/quotas` and `/v2/quota_usage`: per-project quotas.

use ordain::testing::{Spec, Wire, World, run};
use ordain_config::QuotaDriver;
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::zones::{add, callers, create};
use crate::support::{Rig, on_every_wire};

on_every_wire!(
    quotas_are_shown_set_and_reset,
    quota_access_is_scoped_by_role_and_project,
    project_id_in_the_path_is_decoded_once,
    invalid_quotas_are_rejected,
    noop_driver_enforces_configured_quotas
);

const ALL: (&str, &str) = ("X-Auth-All-Projects", "true");

fn defaults() -> Value {
    json!({"zones": 10, "zone_recordsets": 500, "zone_records": 500, "recordset_records": 20,
        "api_export_size": 1000})
}

fn quotas_are_shown_set_and_reset(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (member, admin) = (rig.member(), rig.admin());
        for path in ["/v2/quotas", "/v2/quotas/p1"] {
            assert_eq!(member.get(path).await.is(200).body, defaults());
        }
        let mut expected = defaults();
        expected["zones"] = json!(1);
        expected["zone_records"] = json!(-1);
        let set = admin.patch("/v2/quotas/p1", json!({"zones": 1, "zone_records": "-1"})).await;
        assert_eq!((set.status, &set.body), (200, &expected), "{}", set.text);
        assert_eq!(member.get("/v2/quotas").await.body, expected);
        assert_eq!(member.get("/v2/limits").await.body["max_zones"], json!(1));
        member.zone("a.example.").await;
        let second = json!({"name": "b.example.", "email": "a@b.org"});
        member.post("/v2/zones", second.clone()).await.over_quota("zones");
        // A new zone already has two recordsets (SOA and NS).
        admin.patch("/v2/quotas/p1", json!({"zones": -1, "zone_recordsets": 1})).await;
        member.post("/v2/zones", second).await.over_quota("zone_recordsets");
        assert_eq!(rig.of("p2", "reader").get("/v2/quotas").await.body, defaults());
        assert_eq!(admin.delete("/v2/quotas/p1").await.is(204).text, "");
        assert_eq!(member.get("/v2/quotas").await.body, defaults());
    });
}

fn quota_access_is_scoped_by_role_and_project(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (member, admin) = (rig.member(), rig.admin());
        let body = || json!({"zones": 3});
        member.patch("/v2/quotas/p1", body()).await.refused(403, "forbidden");
        member.delete("/v2/quotas/p1").await.refused(403, "forbidden");
        member.get("/v2/quotas/p2").await.refused(403, "forbidden");
        rig.of("p1", "").get("/v2/quotas").await.refused(403, "forbidden");
        // Even an admin needs the all-projects or sudo header to access another project.
        admin.get("/v2/quotas/p2").await.refused(403, "forbidden");
        admin.patch("/v2/quotas/p2", body()).await.refused(403, "forbidden");
        admin.with(ALL.0, ALL.1).patch("/v2/quotas/p2", body()).await.is(200);
        assert_eq!(admin.with(ALL.0, ALL.1).get("/v2/quotas/p2").await.body["zones"], json!(3));
        let sudo = admin.with("X-Auth-Sudo-Project-ID", "p2");
        assert_eq!(sudo.get("/v2/quotas/p2").await.body["zones"], json!(3));
        assert_eq!(sudo.get("/v2/quotas").await.body["zones"], json!(3));
        assert_eq!(admin.delete("/v2/quotas/p2").await.status, 204, "reset needs no all-projects header");
        assert_eq!(sudo.get("/v2/quotas/p2").await.body, defaults());
        // A caller without a project has no quotas of its own.
        let unscoped = rig.of("", "admin");
        unscoped.get("/v2/quotas").await.refused(401, "missing_project_id");
        unscoped.patch("/v2/quotas/p2", body()).await.refused(401, "missing_project_id");
        unscoped.with(ALL.0, ALL.1).patch("/v2/quotas/p2", body()).await.is(200);
    });
}

fn project_id_in_the_path_is_decoded_once(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        for (project, encoded) in [("a+b", "a%2Bb"), ("a/b", "a%2fb"), ("a%2Bb", "a%252Bb"), ("c+d", "c+d")] {
            let (admin, path) = (rig.of(project, "admin"), format!("/v2/quotas/{encoded}"));
            let set = admin.patch(&path, json!({"zones": 3})).await;
            assert_eq!(set.status, 200, "{project}: {}", set.text);
            assert_eq!(admin.get("/v2/quotas").await.body["zones"], json!(3), "{project}");
            assert_eq!(admin.get(&path).await.body["zones"], json!(3), "{project}");
            assert_eq!(admin.delete(&path).await.status, 204, "{project}");
            assert_eq!(admin.get("/v2/quotas").await.body, defaults(), "{project}");
        }
    });
}

fn invalid_quotas_are_rejected(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let admin = rig.admin();
        for (body, message) in [
            (
                json!({"zone": 1}),
                "Provided object does not match schema. Keys ['zone'] are not valid for quota".to_owned(),
            ),
            (json!({"zones": -2}), value("Value must be >= -1 for field zones")),
            (json!({"zones": 2_147_483_648_u64}), value("Value too high for zones")),
            (json!({"zones": "many"}), value("invalid literal for int() with base 10: 'many'")),
            (json!({"zones": null}), value("Field `zones' cannot be None")),
        ] {
            admin.patch("/v2/quotas/p1", body).await.refused_saying(400, "invalid_object", &message);
        }
        assert_eq!(admin.get("/v2/quotas").await.body, defaults());
        for (method, path) in [
            ("PATCH", "/v2/quotas"),
            ("DELETE", "/v2/quotas"),
            ("PUT", "/v2/quotas/p1"),
            ("POST", "/v2/quotas"),
        ] {
            admin.request(method, path, Some(&json!({}))).await.refused(405, "method_not_allowed");
        }
    });
}

fn noop_driver_enforces_configured_quotas(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, |config| {
            config.central.quota_driver = QuotaDriver::Noop;
            config.central.quotas.zones = 1;
        })
        .await;
        let (member, admin) = (rig.member(), rig.admin());
        let mut expected = defaults();
        expected["zones"] = json!(1);
        let set = admin.patch("/v2/quotas/p1", json!({"zones": 5, "recordset_records": 0})).await;
        assert_eq!((set.status, &set.body), (200, &expected));
        assert_eq!(member.get("/v2/quotas").await.body, expected);
        assert_eq!(member.get("/v2/limits").await.body["max_zones"], json!(1));
        member.zone("a.example.").await;
        let second = json!({"name": "b.example.", "email": "a@b.org"});
        member.post("/v2/zones", second).await.over_quota("zones");
    });
}

fn value(detail: &str) -> String {
    format!("Provided object is not valid. Got a ValueError error with message {detail}")
}

#[test]
fn quota_usage_is_what_the_limits_are_compared_with() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, admin) = callers(&world);
        assert_eq!(
            owner.read("/v2/quota_usage").await["zone_records"],
            json!({"limit": 500, "used": 0, "zone": null})
        );
        create(&world, &world.member_of("p2"), "example.com.").await?;
        create(&world, &owner, "a.example.").await?;
        let zone = create(&world, &owner, "example.org.").await?;
        add(&owner, &zone, "example.org.", "A", "192.0.2.1").await;
        let usage = owner.read("/v2/quota_usage/p1").await;
        let used =
            ["zones", "zone_recordsets", "zone_records", "api_export_size"].map(|name| &usage[name]["used"]);
        assert_eq!(used, [2, 3, 1, 3]);
        assert_eq!(usage["zone_records"]["zone"]["name"], "example.org.");

        let limits = json!({"zones": 2, "zone_records": 1, "recordset_records": 1, "api_export_size": 2});
        admin.patch("/v2/quotas/p1", &limits).await.is(200);
        let set = json!({"name": "example.org.", "type": "TXT", "records": ["a", "b"]});
        for (path, body, start) in [
            (
                "/v2/zones".to_owned(),
                json!({"name": "b.example.", "email": "a@example.org"}),
                "zones. The limit is 2 zones per project.",
            ),
            (
                format!("/v2/zones/{zone}/recordsets"),
                set,
                "zone_records, recordset_records. The limit is 1 records per zone and 1 records per recordset.",
            ),
            (
                format!("/v2/zones/{zone}/tasks/export"),
                Value::Null,
                "api_export_size. The limit is 2 recordsets per export.",
            ),
        ] {
            let reply = owner.request("POST", &path, Some(&body).filter(|body| !body.is_null())).await;
            let message = format!(
                "Quota exceeded for {start} An administrator can raise a project's quota with `ordain quota set`, \
                 or the default in [central.quotas]."
            );
            reply.refused_saying(413, "over_quota", &message);
        }
        Ok(())
    });
}
