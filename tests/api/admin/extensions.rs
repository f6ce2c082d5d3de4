//! The `/admin` extensions (reports, quotas, zone export), each enabled separately.

use ordain::testing::Wire;
use ordain_config::{AdminExtension, Settings};
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::{Rig, on_every_wire};

on_every_wire!(
    disabled_extensions_return_404,
    zones_records_and_projects_are_counted,
    tenant_report_lists_zones,
    links_percent_encode_project_id,
    admin_quotas_use_quota_wrapper,
    admin_exports_zone_of_any_project,
);

fn on(config: &mut Settings) {
    config.api.enable_api_admin = true;
    config.api.enabled_extensions_admin = AdminExtension::ALL.to_vec();
}

fn disabled_extensions_return_404(wire: &Wire) {
    wire.run(async {
        for extensions in [Vec::new(), vec![AdminExtension::Zones]] {
            let rig = Rig::configured(wire, |config| {
                config.api.enable_api_admin = !extensions.is_empty();
                config.api.enabled_extensions_admin = extensions.clone();
            })
            .await;
            let got = rig.admin().get("/admin/reports/counts").await;
            assert_eq!(
                (got.status, got.text.contains("admin API is off")),
                (404, extensions.is_empty()),
                "{}",
                got.text
            );
        }
    });
}

fn zones_records_and_projects_are_counted(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, on).await;
        let zone = rig.member().zone("a.example.").await;
        rig.member().recordset(&zone, "www.a.example.", "A", &["192.0.2.1", "192.0.2.2"]).await;
        rig.of("p2", "member,reader").zone("b.example.").await;
        let admin = rig.admin();
        let all = admin.with("X-Auth-All-Projects", "true");
        let counts = "/admin/reports/counts";
        let (own, every) = (admin.get(counts).await, all.get(counts).await);
        assert_eq!(own.body, json!({"counts": [{"zones": 1, "records": 5, "tenants": 1}]}), "{}", own.text);
        assert_eq!(every.body, json!({"counts": [{"zones": 2, "records": 8, "tenants": 2}]}));
        for (what, number) in [("zones", 2), ("records", 8), ("tenants", 2), ("zones_delayed_notify", 1)] {
            let got = all.get(&format!("{counts}/{what}")).await;
            assert_eq!(got.body, json!({"counts": [{what: number}]}));
        }
        admin.get(&format!("{counts}/apples")).await.refused(404, "report_not_found");
        for path in [counts, "/admin/reports/counts/zones", "/admin/reports/tenants"] {
            rig.member().get(path).await.refused(403, "forbidden");
        }
    });
}

fn tenant_report_lists_zones(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, on).await;
        for name in ["b.example.", "a.example."] {
            rig.member().zone(name).await;
        }
        rig.of("p2", "member,reader").zone("c.example.").await;
        let all = rig.admin().with("X-Auth-All-Projects", "true");
        let got = all.get("/admin/reports/tenants").await.is(200).has("metadata", json!({}));
        assert_eq!(got.column("tenants", "id"), ["p1", "p2"]);
        assert_eq!(got.body["tenants"][0]["zone_count"], json!(2));
        let one = all.get("/admin/reports/tenants/p1").await;
        one.has("id", "p1").has("zones_count", 2).has("zones", json!(["a.example.", "b.example."]));
        rig.member().get("/admin/reports/tenants/p1").await.refused(403, "forbidden");
    });
}

fn links_percent_encode_project_id(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, on).await;
        let got = rig.admin().get("/admin/reports/tenants/%C3%A9%20b").await.is(200).has("id", "é b");
        let link = got.body["links"]["self"].as_str().unwrap();
        assert!(link.ends_with("/v2/reports/tenants/%C3%A9%20b"), "{link}");
    });
}

fn admin_quotas_use_quota_wrapper(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, on).await;
        let admin = rig.admin();
        let path = "/admin/quotas/p1";
        assert_eq!(admin.get(path).await.body["quota"]["zones"], json!(10));
        let set = admin.patch(path, json!({"quota": {"zones": 3}})).await;
        assert_eq!((set.status, &set.body["quota"]["zones"]), (200, &json!(3)), "{}", set.text);
        let wrong = admin.patch(path, json!({"quota": {"zones": -1, "apples": 1}})).await.is(400);
        let mut paths: Vec<_> =
            wrong.body["errors"].as_array().unwrap().iter().map(|e| e["path"].as_str().unwrap()).collect();
        paths.sort_unstable();
        assert_eq!(paths, ["quota", "quota.zones"]);
        for body in [json!({}), json!({"quota": 1}), json!({"quota": {"zones": "x"}})] {
            admin.patch(path, body).await.is(400);
        }
        admin.delete(path).await.is(204);
        assert_eq!(admin.get(path).await.body["quota"]["zones"], json!(10));
        rig.member().patch(path, json!({"quota": {"zones": 3}})).await.refused(403, "forbidden");
        // Access to another project's quotas needs the all-projects permission here, but not the header.
        let other = "/admin/quotas/p2";
        let set = admin.patch(other, json!({"quota": {"zones": 4}})).await;
        assert_eq!((set.status, &set.body["quota"]["zones"]), (200, &json!(4)), "{}", set.text);
        assert_eq!(admin.get(other).await.body["quota"]["zones"], json!(4));
        rig.member().get(other).await.refused(403, "forbidden");
    });
}

fn admin_exports_zone_of_any_project(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, on).await;
        let zone = rig.of("p2", "member,reader").zone("a.example.").await;
        let path = format!("/admin/zones/export/{zone}");
        let admin = rig.admin();
        admin.get(&path).await.refused(404, "zone_not_found");
        let got = admin.with("X-Auth-All-Projects", "true").get(&path).await;
        assert!(got.status == 200 && got.text.starts_with("$ORIGIN a.example.\n"), "{}", got.text);
    });
}
