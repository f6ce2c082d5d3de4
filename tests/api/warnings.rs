//! The zone checker's warnings in the responses to writes, and for whole zones. `domain::zone::check` tests the rules.

use ordain::testing::{Spec, Wire, World};
use serde_json::{Value, json};

use crate::support::changes::{delete, upsert};
use crate::support::client::{Client as _, Scope as _};
use crate::support::reply::Reply;
use crate::support::{Rig, on_every_wire};

const APEX: &str = "example.org.";
const MAIL: &str = "mail.example.org.";
const WWW: &str = "www.example.org.";

fn codes(reply: &Reply) -> Vec<String> {
    let line = |one: &Value| format!("{} {}", one["name"].as_str().unwrap(), one["code"].as_str().unwrap());
    reply.body["warnings"].as_array().into_iter().flatten().map(line).collect()
}

fn change_set_is_judged_by_its_result(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let zone = rig.member().zone(APEX).await;
        let api = rig.member().in_zone(&zone);
        let change = async |changes: &[Value], dry_run: bool| {
            api.post("/changesets", json!({"changes": changes, "dry_run": dry_run})).await.succeeds()
        };
        let mx = upsert(APEX, "MX", &["10 mail.example.org."]);
        let alone = change(std::slice::from_ref(&mx), true).await;
        assert_eq!(
            alone["warnings"],
            json!([{
                "code": "target_without_address", "name": APEX, "type": "MX", "record": "10 mail.example.org.",
                "harm": "the target has no A or AAAA record in this zone", "correction": "add it, or correct the target",
                "message": "example.org. MX 10 mail.example.org.: the target has no A or AAAA record in this zone; \
                            add it, or correct the target [target_without_address]",
            }])
        );
        let whole = [mx, upsert(MAIL, "A", &["192.0.2.1"]), upsert(WWW, "CNAME", &["MAIL.example.org."])];
        for dry_run in [true, false] {
            assert_eq!(change(&whole, dry_run).await.body.get("warnings"), None);
        }
        let swap = [delete(MAIL, "A"), upsert(MAIL, "CNAME", &[WWW])];
        assert_eq!(codes(&change(&swap, true).await), ["mail.example.org. cname_loop", "example.org. target_is_cname"]);
        let broken = ["example.org. target_without_address", "www.example.org. dangling_cname"];
        assert_eq!(codes(&change(&swap[..1], false).await), broken);
        assert_eq!(codes(&api.get("/warnings").await.has("marker", Value::Null)), broken);
        assert_eq!(codes(&change(&[upsert("other.example.org.", "A", &["192.0.2.1"])], false).await), [""; 0]);
        rig.of("p2", "member,reader").in_zone(&zone).get("/warnings").await.is(404);
    });
}

fn check_of_a_write_finds_large_recordsets_that_point_to_it(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let api = rig.member().in_zone(&rig.member().zone(APEX).await);
        let targets = (1..20).map(|n| format!("10 {0}.{0}.{n}.example.net.", "a".repeat(60)));
        let large: Vec<String> = targets.chain([format!("10 {MAIL}")]).collect();
        let large: Vec<&str> = large.iter().map(String::as_str).collect();
        let changes = [upsert(WWW, "MX", &large), upsert(APEX, "MX", &large[19..])];
        api.post("/changesets", json!({"changes": changes})).await.is(202);
        let cname = json!({"changes": [upsert(MAIL, "CNAME", &["example.net."])]});
        let expected = ["example.org. target_is_cname", "www.example.org. target_is_cname"];
        assert_eq!(codes(&api.post("/changesets", cname).await), expected);
    });
}

fn single_call_has_its_warnings_in_a_header(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let zone = rig.member().zone(APEX).await;
        let api = rig.member().in_zone(&zone);
        let create = async |name: &str, kind: &str, records: &[&str]| {
            api.post("/recordsets", json!({"name": name, "type": kind, "records": records})).await.is(202)
        };
        let code = |reply: &Reply| Some(reply.header("x-ordain-warning")?.rsplit_once(' ')?.1.to_owned());
        let spf = create(APEX, "TXT", &["\"v=spf1 mx -all\"", "\"v=spf1 a -all\""]).await;
        assert_eq!(code(&spf).unwrap(), "[two_spf_policies]");
        let path = format!("/recordsets/{}", spf.id());
        assert_eq!(api.read(&path).await, spf.body);
        assert_eq!(code(&api.put(&path, json!({"description": "two_spf_policies on purpose"})).await), None);

        assert_eq!(code(&create("kid.example.org.", "NS", &["ns.example.net."]).await), None);
        assert_eq!(
            code(&create("a.kid.example.org.", "A", &["192.0.2.1"]).await).unwrap(),
            "[below_delegation]"
        );
        let wildcard = create("*.apps.example.org.", "A", &["192.0.2.1"]).await;
        assert_eq!(code(&create("shop.apps.example.org.", "TXT", &["x"]).await).unwrap(), "[hides_wildcard]");
        assert_eq!(code(&create(WWW, "CNAME", &["x.apps.example.org."]).await), None);
        let deleted = api.delete(&format!("/recordsets/{}", wildcard.id())).await.is(202);
        assert_eq!(code(&deleted).unwrap(), "[dangling_cname]");
    });
}

fn pages_have_every_warning_once(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, |config| {
            (config.central.quotas.zone_recordsets, config.central.quotas.zone_records) = (-1, -1);
        })
        .await;
        let api = rig.member().in_zone(&rig.member().zone(APEX).await);
        let dangling = |n| upsert(&format!("n{n}.{APEX}"), "CNAME", &[MAIL]);
        let written =
            api.post("/changesets", json!({"changes": Vec::from_iter((0..450).map(dangling))})).await;
        assert_eq!(codes(&written)[100..], ["example.org. check_incomplete"]);
        let (mut all, mut path) = (Vec::new(), Some(String::from("/warnings")));
        while let Some(next) = path {
            let page = api.get(&next).await.is(200);
            all.extend(codes(&page));
            path = page["marker"].as_str().map(|marker| format!("/warnings?marker={marker}"));
        }
        all.dedup();
        assert_eq!(all.len(), 450);
        api.get("/warnings?marker=x").await.is(400).says("previous page");
    });
}

fn costly_recordsets_end_a_page_early_and_lose_no_warning(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let api = rig.member().in_zone(&rig.member().zone(APEX).await);
        // Only the last ones have a mistake, so no page ends because of its warnings.
        let set = |n| {
            let target = if n < 190 { "host.example.net." } else { MAIL };
            upsert(&format!("{}n{n:03}.{APEX}", "a.".repeat(40)), "CNAME", &[target])
        };
        api.post("/changesets", json!({"changes": Vec::from_iter((0..200).map(set))})).await.is(202);
        let (mut counts, mut path) = (Vec::new(), Some(String::from("/warnings")));
        while let Some(next) = path {
            let page = api.get(&next).await.is(200);
            counts.push(codes(&page).len());
            path = page["marker"].as_str().map(|marker| format!("/warnings?marker={marker}"));
        }
        assert!(counts.len() > 1 && counts.iter().sum::<usize>() == 10, "{counts:?}");
    });
}

fn check_of_a_zone_counts_as_a_search(wire: &Wire) {
    wire.run(async {
        let spec = Spec::held().over(wire).with_settings(|settings| {
            settings.central.searches.max_accepted_per_project = 0;
            settings.transport.call_timeout = std::time::Duration::from_secs(10);
        });
        let world = World::start(spec).await.unwrap();
        let rig = Rig { store: world.store().clone(), world };
        let api = rig.member().in_zone(&rig.member().zone(APEX).await);
        api.get("/recordsets").await.is(200);
        api.get("/warnings").await.refused(503, "overloaded").says("too many searches");
    });
}

fn other_zones_count_only_for_their_own_project(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let stranger = rig.of("p2", "member,reader");
        stranger.zone("example.com.").await;
        let other = rig.member().in_zone(&rig.member().zone("example.info.").await);
        let zone = rig.member().zone(APEX).await;
        let api = rig.member().in_zone(&zone);
        let changes = [
            upsert(APEX, "MX", &["10 mail.example.info.", "20 mail.example.com."]),
            upsert("api.dev.example.org.", "A", &["192.0.2.1"]),
        ];
        let missing = "example.org. missing_in_other_zone";
        assert_eq!(codes(&api.post("/changesets", json!({"changes": changes})).await), [missing]);

        let child_id = rig.member().zone("dev.example.org.").await;
        let child = rig.member().in_zone(&child_id);
        child.get("/nameservers/status").await.mentions("[below_child_zone]");
        let hidden = "api.dev.example.org. below_child_zone";
        assert_eq!(codes(&api.get("/warnings").await), [hidden, missing]);

        for shared in [&api, &child] {
            shared.post("/shares", json!({"target_project_id": "p2"})).await.succeeds();
        }
        assert_eq!(codes(&stranger.in_zone(&zone).get("/warnings").await.is(200)), [""; 0]);
        let status = stranger.in_zone(&child_id).read("/nameservers/status").await;
        assert_eq!(status.get("warnings"), None);

        let host = upsert("*.example.info.", "A", &["192.0.2.1"]);
        other.post("/changesets", json!({"changes": [host]})).await.is(202);
        assert_eq!(codes(&api.get("/warnings").await), [hidden]);
    });
}

on_every_wire!(
    other_zones_count_only_for_their_own_project,
    check_of_a_write_finds_large_recordsets_that_point_to_it,
    check_of_a_zone_counts_as_a_search,
    costly_recordsets_end_a_page_early_and_lose_no_warning,
    change_set_is_judged_by_its_result,
    single_call_has_its_warnings_in_a_header,
    pages_have_every_warning_once
);
