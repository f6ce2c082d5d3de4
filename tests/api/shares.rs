//! `/v2/zones/{zone_id}/shares`: sharing zones with other projects.

use ordain::testing::{Spec, Wire, World, run};
use serde_json::json;

use crate::support::client::{Client as _, Scope as _};
use crate::support::zones::{add, callers, create};
use crate::support::{Rig, on_every_wire};

on_every_wire!(
    zone_is_shared_and_unshared,
    share_access_is_limited_to_its_projects,
    invalid_shares_are_rejected,
    unshare_fails_while_target_owns_subzone,
    shares_emit_notifications,
    former_owner_cannot_manage_shares,
    new_owner_ends_a_share_that_is_in_use,
    only_guests_keep_their_recordsets_in_a_transfer,
);

const UNKNOWN: &str = "11111111-2222-4333-8444-555555555555";

fn zone_is_shared_and_unshared(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let zone = member.zone("example.org.").await;
        let shares = format!("/v2/zones/{zone}/shares");
        let made = member.post(&shares, json!({"target_project_id": "p2"})).await;
        assert_eq!((made.status, made.header("Location")), (201, None), "{}", made.text);
        let id = made.id();
        let url = format!("http://dns.example{shares}/{id}");
        let expected = json!({
            "id": id, "zone_id": zone, "project_id": "p1", "target_project_id": "p2",
            "created_at": "2026-11-23T00:43:10.000000", "updated_at": null,
            "links": {"self": url, "zone": format!("http://dns.example/v2/zones/{zone}")},
        });
        assert_eq!(made.body, expected);
        assert_eq!(member.get(&format!("{shares}/{id}")).await.body, expected);
        let list = member.get(&shares).await.has("shared_zones", json!([expected]));
        member.get(&format!("{shares}?zone_id={zone}")).await.has("shared_zones", json!([expected]));
        assert!(list.body.get("metadata").is_none());
        assert_eq!(list.body["links"], json!({"self": format!("http://dns.example{shares}")}));
        assert_eq!(member.get(&format!("/v2/zones/{zone}")).await.body["shared"], json!(true));
        let other = rig.of("p2", "member,reader");
        assert_eq!(other.get("/v2/zones").await.column("zones", "id"), [zone.as_str()]);
        other.recordset(&zone, "www.example.org.", "A", &["192.0.2.1"]).await;

        member.delete(&format!("/v2/zones/{zone}")).await.refused(400, "zone_is_shared");
        let one = format!("{shares}/{id}");
        member.delete(&one).await.refused(400, "shared_zone_has_recordsets");
        let sets = other.get("/v2/recordsets").await.column("recordsets", "id");
        other.delete(&format!("/v2/zones/{zone}/recordsets/{}", sets[0])).await;
        assert_eq!(member.delete(&one).await.is(204).text, "");
        member.get(&one).await.refused_saying(404, "shared_zone_not_found", "Could not find SharedZone");
        other.get(&format!("/v2/zones/{zone}")).await.refused(404, "zone_not_found");
        member.delete(&format!("/v2/zones/{zone}")).await.is(202);
    });
}

fn share_access_is_limited_to_its_projects(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let zone = member.zone("example.org.").await;
        let shares = format!("/v2/zones/{zone}/shares");
        let with_two = member.post(&shares, json!({"target_project_id": "p2"})).await.id();
        let with_three = member.post(&shares, json!({"target_project_id": "p3"})).await.id();
        let two = rig.of("p2", "member,reader");
        assert_eq!(two.get(&shares).await.column("shared_zones", "id"), [with_two.as_str()]);
        two.get(&format!("{shares}/{with_two}")).await.refused(403, "forbidden");
        two.get(&format!("{shares}/{with_three}")).await.refused(404, "shared_zone_not_found");
        two.delete(&format!("{shares}/{with_two}")).await.refused(403, "forbidden");
        two.post(&shares, json!({"target_project_id": "p4"})).await.refused(403, "forbidden");
        two.get(&format!("{shares}?target_project_id=p3")).await.refused(403, "forbidden");
        rig.of("p1", "reader").get(&shares).await.refused(403, "forbidden");
        let body = json!({"target_project_id": "p4"});
        rig.of("p1", "reader").post(&shares, body).await.refused(403, "forbidden");
        let outsider = rig.of("p9", "member,reader");
        assert_eq!(outsider.get(&shares).await.body["shared_zones"], json!([]));
        outsider.get(&format!("{shares}/{with_two}")).await.refused(404, "shared_zone_not_found");
        outsider.delete(&format!("{shares}/{with_two}")).await.refused(404, "shared_zone_not_found");
        outsider.post(&shares, json!({"target_project_id": "p9"})).await.refused(404, "zone_not_found");
        assert_eq!(
            outsider.get(&format!("/v2/zones/{UNKNOWN}/shares")).await.body["shared_zones"],
            json!([])
        );
        let admin = rig.of("p9", "admin").with("X-Auth-All-Projects", "true");
        let all = admin.get(&format!("{shares}?sort_key=created_at&target_project_id=p*")).await;
        assert_eq!(all.column("shared_zones", "target_project_id").len(), 2);
        admin.delete(&format!("{shares}/{with_three}")).await.is(204);
    });
}

fn invalid_shares_are_rejected(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let zone = member.zone("example.org.").await;
        let shares = format!("/v2/zones/{zone}/shares");
        for body in [
            json!({}),
            json!({"target_project_id": null}),
            json!({"target_project_id": "x".repeat(37)}),
            json!({"target_project_id": "p2", "project_id": "p3"}),
            json!({"target_project_id": "p2", "colour": 1}),
        ] {
            member.post(&shares, body).await.refused(400, "invalid_object");
        }
        member.post(&shares, json!({"target_project_id": "p1"})).await.refused(400, "bad_request");
        member.post(&shares, json!({"target_project_id": "p2"})).await.is(201);
        let again = member.post(&shares, json!({"target_project_id": "p2"})).await;
        again.refused_saying(409, "duplicate_shared_zone", "Duplicate SharedZone");
        member.get(&format!("{shares}?sort_key=id")).await.refused(400, "invalid_sort_key");
        member.get(&format!("{shares}?project_id=p1")).await.refused(400, "bad_request");
        let message = "Invalid UUID zone_share_id: x";
        member.get(&format!("{shares}/x")).await.refused_saying(400, "invalid_uuid", message);
        member.patch(&format!("{shares}/{UNKNOWN}"), json!({})).await.refused(405, "method_not_allowed");
        member.put(&shares, json!({})).await.refused(405, "method_not_allowed");
    });
}

fn unshare_fails_while_target_owns_subzone(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        // Give the other project a subzone by transferring it before the parent is shared.
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let zone = one.zone("example.org.").await;
        let below = one.zone("sub.example.org.").await;
        let offer = one.post(&format!("/v2/zones/{below}/tasks/transfer_requests"), json!({})).await;
        let accept = json!({"key": offer.body["key"], "zone_transfer_request_id": offer.id()});
        two.post("/v2/zones/tasks/transfer_accepts", accept).await.is(201);
        let shares = format!("/v2/zones/{zone}/shares");
        let id = one.post(&shares, json!({"target_project_id": "p2"})).await.id();
        one.delete(&format!("{shares}/{id}")).await.refused(400, "shared_zone_has_sub_zone");
    });
}

fn shares_emit_notifications(wire: &Wire) {
    wire.run(async {
        let rig = Rig::notifying(wire).await;
        let member = rig.member();
        let zone = member.zone("example.org.").await;
        let shares = format!("/v2/zones/{zone}/shares");
        let id = member.post(&shares, json!({"target_project_id": "p2"})).await.id();
        member.delete(&format!("{shares}/{id}")).await;
        let told = rig.told().await;
        let events: Vec<_> = told.iter().map(|(event, _)| event.as_str()).collect();
        assert_eq!(events, ["dns.zone.create", "dns.domain.create", "dns.zone.share", "dns.zone.unshare"]);
        assert_eq!(told[2].1["target_project_id"], json!("p2"));
    });
}

fn former_owner_cannot_manage_shares(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let zone = one.zone("example.org.").await;
        let shares = format!("/v2/zones/{zone}/shares");
        let share = format!("{shares}/{}", one.post(&shares, json!({"target_project_id": "p3"})).await.id());
        let offer = one.post(&format!("/v2/zones/{zone}/tasks/transfer_requests"), json!({})).await.body;
        let accepting = json!({"key": offer["key"], "zone_transfer_request_id": offer["id"]});
        two.post("/v2/zones/tasks/transfer_accepts", accepting).await.is(201);
        one.get(&shares).await.has("shared_zones", json!([]));
        one.get(&share).await.refused(404, "shared_zone_not_found");
        one.delete(&share).await.refused(404, "shared_zone_not_found");
        rig.of("p3", "member,reader").get(&format!("/v2/zones/{zone}")).await.is(200);
        two.delete(&share).await.is(204);
    });
}

fn new_owner_ends_a_share_that_is_in_use(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two, guest) = (rig.member(), rig.of("p2", "member,reader"), rig.of("p3", "member,reader"));
        let (zone, below) = (one.zone("example.org.").await, one.zone("sub.example.org.").await);
        let shares = format!("/v2/zones/{zone}/shares");
        let share = format!("{shares}/{}", one.post(&shares, json!({"target_project_id": "p3"})).await.id());
        for (zone, taker) in [(&below, &guest), (&zone, &two)] {
            let offer = one.post(&format!("/v2/zones/{zone}/tasks/transfer_requests"), json!({})).await.body;
            let accepting = json!({"key": offer["key"], "zone_transfer_request_id": offer["id"]});
            taker.post("/v2/zones/tasks/transfer_accepts", accepting).await.is(201);
        }
        guest.recordset(&zone, "example.org.", "MX", &["10 mail.example.net."]).await;
        two.delete(&share).await.is(204);
        guest.get(&format!("/v2/zones/{zone}")).await.refused(404, "zone_not_found");
        assert_eq!(guest.get("/v2/zones").await.column("zones", "id"), [below.as_str()]);
        assert_eq!(guest.get("/v2/recordsets?type=MX").await.body["metadata"], json!({"total_count": 0}));
        assert_eq!(two.get("/v2/recordsets?type=MX").await.column("recordsets", "project_id"), ["p2"]);
    });
}

fn only_guests_keep_their_recordsets_in_a_transfer(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two, guest) = (rig.member(), rig.of("p2", "member,reader"), rig.of("p3", "member,reader"));
        let admin = rig.of("p9", "admin").with("X-Auth-All-Projects", "1");
        let zone = one.zone("example.org.").await;
        one.post(&format!("/v2/zones/{zone}/shares"), json!({"target_project_id": "p3"})).await.is(201);
        for (caller, name) in
            [(&one, "a.example.org."), (&admin, "b.example.org."), (&guest, "c.example.org.")]
        {
            caller.recordset(&zone, name, "A", &["192.0.2.1"]).await;
        }
        let offer = one.post(&format!("/v2/zones/{zone}/tasks/transfer_requests"), json!({})).await.body;
        let accepting = json!({"key": offer["key"], "zone_transfer_request_id": offer["id"]});
        two.post("/v2/zones/tasks/transfer_accepts", accepting).await.is(201);
        let path = format!("/v2/zones/{zone}/recordsets");
        let sets = two.get(&format!("{path}?type=A&sort_key=name")).await;
        assert_eq!(sets.column("recordsets", "project_id"), ["p2", "p2", "p3"]);
        let own = sets.body["recordsets"][2]["id"].as_str().unwrap();
        guest.put(&format!("{path}/{own}"), json!({"ttl": 60})).await.is(202);
    });
}

#[test]
fn refusal_in_a_shared_zone_says_what_a_share_allows() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, guest) = (callers(&world).0, world.member_of("p2"));
        let zone = create(&world, &owner, "example.org.").await?;
        owner.in_zone(&zone).post("/shares", json!({"target_project_id": "p2"})).await.is(201);
        let id = add(&owner, &zone, "example.org.", "A", "192.0.2.1").await;
        let (set, cause) = (format!("/v2/zones/{zone}/recordsets/{id}"), "only shared with your project");
        guest.put(&set, json!({"ttl": 60})).await.is(403).mentions(cause);
        let changes = json!({"changes": [{"op": "delete", "id": id}]});
        guest.in_zone(&zone).post("/changesets", &changes).await.is(403).mentions(cause);
        guest.in_zone(&zone).patch("/soa", json!({})).await.is(403).mentions("rule update_zone_soa");
        let reader = world.api().clone().caller("p1", "reader");
        reader.delete(&set).await.is(403).says("The policy denies it");
        Ok(())
    });
}
