//! `/v2/zones/tasks/transfer_requests` and `…/transfer_accepts`: transferring zones between projects.

use ordain::testing::Wire;
use ordain_domain::zone::status::Outcome;
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::{Caller, Rig, on_every_wire};

on_every_wire!(
    zone_is_transferred_to_another_project,
    request_visibility_depends_on_project,
    offer_and_accept_name_the_shares,
    share_added_after_the_offer_stops_the_accept,
    subzone_that_stays_behind_is_named_and_cannot_be_added_late,
    subzone_in_another_pool_is_named_and_cannot_be_added_late,
    masters_are_named_and_cannot_be_added_late,
    request_is_updated_and_deleted,
    invalid_transfer_requests_are_rejected,
    invalid_accepts_are_rejected,
    zone_must_fit_the_quotas_of_its_new_owner,
    transfer_notifications_omit_keys,
    invalid_transfer_routes_are_rejected,
);

const REQUESTS: &str = "/v2/zones/tasks/transfer_requests";
const ACCEPTS: &str = "/v2/zones/tasks/transfer_accepts";
const UNKNOWN: &str = "11111111-2222-4333-8444-555555555555";

async fn offer(caller: &Caller<'_>, zone: &str, body: Value) -> Value {
    let got = caller.post(&format!("/v2/zones/{zone}/tasks/transfer_requests"), body).await.is(201);
    got.body
}

fn accepting(offer: &Value) -> Value {
    json!({"key": offer["key"], "zone_transfer_request_id": offer["id"]})
}

fn zone_is_transferred_to_another_project(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let zone = one.zone("example.org.").await;
        one.recordset(&zone, "www.example.org.", "A", &["192.0.2.1"]).await;
        let tsig = json!({"name": "outside", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "ZONE", "resource_id": zone});
        let tsig = format!("/v2/tsigkeys/{}", rig.of("p1", "admin").post("/v2/tsigkeys", tsig).await.id());
        let body = json!({"target_project_id": "p2", "description": "yours"});
        let made = one.post(&format!("/v2/zones/{zone}/tasks/transfer_requests"), body).await;
        let id = made.id();
        let url = format!("http://dns.example{REQUESTS}/{id}");
        assert_eq!((made.status, made.header("Location")), (201, Some(url.as_str())));
        let key = made.body["key"].as_str().unwrap();
        assert!(key.len() == 8 && key.bytes().all(|b| b.is_ascii_uppercase() || b.is_ascii_digit()), "{key}");
        assert_eq!(
            made.body,
            json!({
                "id": id, "zone_id": zone, "project_id": "p1", "target_project_id": "p2", "description": "yours",
                "key": key, "status": "ACTIVE", "zone_name": "example.org.",
                "created_at": "2026-11-23T00:43:10.000000", "updated_at": null, "links": {"self": url},
            })
        );
        rig.of("p2", "reader").post(ACCEPTS, accepting(&made.body)).await.refused(403, "forbidden");
        let accepted = two.post(ACCEPTS, accepting(&made.body)).await;
        let accept = accepted.id();
        let url = format!("http://dns.example{ACCEPTS}/{accept}");
        assert_eq!((accepted.status, accepted.header("Location")), (201, Some(url.as_str())));
        let mut expected = json!({
            "id": accept, "zone_transfer_request_id": id, "project_id": "p2", "key": key, "status": "COMPLETE",
            "zone_id": zone, "created_at": "2026-11-23T00:43:10.000000", "updated_at": null,
            "links": {"self": url, "zone": format!("http://dns.example/v2/zones/{zone}")},
        });
        assert_eq!(accepted.body, expected);
        expected["key"] = Value::Null;
        assert_eq!(two.get(&format!("{ACCEPTS}/{accept}")).await.body, expected);
        two.get(&format!("/v2/zones/{zone}")).await.has("project_id", "p2");
        rig.of("p1", "admin").get(&tsig).await.is(404);
        let sets = two.get("/v2/recordsets").await.has("metadata", json!({"total_count": 3}));
        assert!(sets.column("recordsets", "project_id").iter().all(|project| project == "p2"));
        one.get(&format!("/v2/zones/{zone}")).await.refused(404, "zone_not_found");
        assert_eq!(one.get(&format!("{REQUESTS}/{id}")).await.body["status"], json!("COMPLETE"));
        two.post(ACCEPTS, accepting(&made.body)).await.refused(400, "invalid_zone_transfer_request");
        // Only admins can list transfer accepts.
        two.get(ACCEPTS).await.refused(403, "forbidden");
        let list = rig.of("p2", "admin").get(&format!("{ACCEPTS}?status=COMPLETE&sort_key=id")).await;
        assert_eq!(list.column("transfer_accepts", "id"), [accept.as_str()]);
        assert_eq!(list.body["metadata"], json!({"total_count": 1}));
        // Deleting the request also deletes its accept.
        one.delete(&format!("{REQUESTS}/{id}")).await.is(204);
        two.get(&format!("{ACCEPTS}/{accept}")).await.refused_saying(
            404,
            "zone_transfer_accept_not_found",
            "Could not find ZoneTransferAccept",
        );
    });
}

fn request_visibility_depends_on_project(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two, three) = (rig.member(), rig.of("p2", "member,reader"), rig.of("p3", "member,reader"));
        let (a, b) = (one.zone("a.example.").await, one.zone("b.example.").await);
        let meant = offer(&one, &a, json!({"target_project_id": "p2"})).await;
        rig.wait(1).await;
        let open = offer(&one, &b, Value::Null).await;
        let path = |offer: &Value| format!("{REQUESTS}/{}", offer["id"].as_str().unwrap());
        let own = one.get(REQUESTS).await;
        assert_eq!(own.column("transfer_requests", "zone_name"), ["a.example.", "b.example."]);
        assert!(own.body.get("metadata").is_none());
        assert_eq!(own.body["transfer_requests"][0], meant);
        let theirs = two.get(REQUESTS).await;
        assert_eq!(theirs.column("transfer_requests", "zone_id"), [a.as_str()]);
        let short = json!({
            "id": meant["id"], "zone_id": a, "description": null, "status": "ACTIVE", "zone_name": "a.example.",
            "links": meant["links"],
        });
        assert_eq!(theirs.body["transfer_requests"], json!([short]));
        assert_eq!(two.get(&path(&meant)).await.body, short);
        assert_eq!(three.get(REQUESTS).await.body["transfer_requests"], json!([]));
        three.get(&path(&meant)).await.refused(403, "forbidden");
        let untargeted = three.get(&path(&open)).await;
        assert_eq!((untargeted.status, untargeted.body.get("key")), (200, None));
        // With the key, a reader could give the zone to any project in which it is a member.
        let reader = rig.of("p1", "reader");
        assert_eq!(reader.get(&path(&open)).await.body, untargeted.body);
        assert_eq!(reader.get(REQUESTS).await.body["transfer_requests"], json!([short, untargeted.body]));
        let unknown = format!("{REQUESTS}/{UNKNOWN}");
        let message = "Could not find ZoneTransferRequest";
        three.get(&unknown).await.refused_saying(404, "zone_transfer_request_not_found", message);
        one.get(&format!("{REQUESTS}?status=COMPLETE")).await.has("transfer_requests", json!([]));
        let all = rig.of("p9", "admin").with("X-Auth-All-Projects", "1").get(REQUESTS).await;
        assert_eq!(all.column("transfer_requests", "key").len(), 2);
    });
}

async fn share(caller: &Caller<'_>, zone: &str, project: &str) -> Value {
    let id =
        caller.post(&format!("/v2/zones/{zone}/shares"), json!({ "target_project_id": project })).await.id();
    json!({"id": id, "target_project_id": project})
}

fn offer_and_accept_name_the_shares(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let (a, b) = (one.zone("a.example.").await, one.zone("b.example.").await);
        let path = |offer: &Value| format!("{REQUESTS}/{}", offer["id"].as_str().unwrap());
        let shares = json!([share(&one, &a, "p3").await]);
        // The share with the new owner ends.
        share(&one, &a, "p2").await;
        let made = offer(&one, &a, json!({"target_project_id": "p2"})).await;
        assert_eq!(made["shares"], shares);
        assert_eq!(two.get(&path(&made)).await.body["shares"], shares);
        assert_eq!(two.get(REQUESTS).await.body["transfer_requests"][0]["shares"], shares);
        assert_eq!(
            one.patch(&path(&made), json!({"shares": shares, "description": "x"})).await.body["shares"],
            shares
        );

        let accepted = two.post(ACCEPTS, accepting(&made)).await;
        assert_eq!(accepted.body["shares"], shares);
        share(&two, &a, "p4").await;
        assert_eq!(two.get(&format!("{ACCEPTS}/{}", accepted.id())).await.body["shares"], shares);
        assert_eq!(one.get(&path(&made)).await.body.get("shares"), None);
        let listed = rig.of("p2", "admin").get(ACCEPTS).await.body["transfer_accepts"][0].clone();
        assert_eq!((&listed["id"], listed.get("shares")), (&accepted.body["id"], None));

        let guest = share(&one, &b, "p3").await;
        let open = offer(&one, &b, Value::Null).await;
        assert_eq!(open["shares"], json!([guest]));
        assert_eq!(
            two.get(&path(&open)).await.body["shares"],
            json!([{"id": guest["id"], "target_project_id": null}])
        );
    });
}

fn share_added_after_the_offer_stops_the_accept(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let zone = one.zone("a.example.").await;
        let early = share(&one, &zone, "p3").await;
        let made = offer(&one, &zone, json!({})).await;
        let late = share(&one, &zone, "p4").await;
        two.post(ACCEPTS, accepting(&made)).await.refused(409, "zone_transfer_request_outdated");
        for share in [early, late] {
            one.delete(&format!("/v2/zones/{zone}/shares/{}", share["id"].as_str().unwrap())).await;
        }
        let accepted = two.post(ACCEPTS, accepting(&made)).await;
        assert_eq!((accepted.status, accepted.body.get("shares")), (201, None));
    });
}

fn subzone_that_stays_behind_is_named_and_cannot_be_added_late(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let zone = one.zone("a.example.").await;
        let first = offer(&one, &zone, json!({})).await;
        assert_eq!(first.get("foreign_zones"), None);
        one.zone("Login.a.example.").await;
        two.post(ACCEPTS, accepting(&first)).await.refused(409, "zone_transfer_request_outdated");

        one.delete(&format!("{REQUESTS}/{}", first["id"].as_str().unwrap())).await;
        let second = offer(&one, &zone, json!({"target_project_id": "p2"})).await;
        let shown = two.get(&format!("{REQUESTS}/{}", second["id"].as_str().unwrap())).await;
        let accepted = two.post(ACCEPTS, accepting(&second)).await;
        for body in [&second, &shown.body, &accepted.body] {
            assert_eq!(body["foreign_zones"], json!(["login.a.example."]), "{body}");
        }
    });
}

fn subzone_in_another_pool_is_named_and_cannot_be_added_late(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (admin, one, two) = (rig.admin(), rig.member(), rig.of("p2", "member,reader"));
        let pool = json!({"name": "other", "ns_records": [{"hostname": "ns1.other.net.", "priority": 10}]});
        let pool = admin.post("/v2/pools", pool).await.id();
        let key = json!({"name": "k", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL", "resource_id": pool});
        admin.post("/v2/tsigkeys", key).await.is(201);
        let zone = one.zone("a.example.").await;
        one.zone("same.a.example.").await;
        let first = offer(&one, &zone, json!({})).await;
        // Only the first is directly below the offered zone.
        for name in ["pay.a.example.", "deep.pay.a.example.", "deep.same.a.example."] {
            let path = format!("/v2/zones/{}/tasks/pool_move", one.zone(name).await);
            admin.post(&path, json!({"pool_id": pool})).await.is(202);
        }
        two.post(ACCEPTS, accepting(&first)).await.refused(409, "zone_transfer_request_outdated");

        one.delete(&format!("{REQUESTS}/{}", first["id"].as_str().unwrap())).await;
        let second = offer(&one, &zone, json!({})).await;
        let accepted = two.post(ACCEPTS, accepting(&second)).await;
        for body in [&second, &accepted.body] {
            assert_eq!(body["foreign_zones"], json!(["pay.a.example.", "same.a.example."]), "{body}");
        }
    });
}

fn masters_are_named_and_cannot_be_added_late(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let one = rig.member();
        let two = rig.of("p2", "member,reader");
        let masters = json!(["198.51.100.1"]);
        let body = json!({"name": "a.example.", "type": "SECONDARY", "masters": masters});
        let zone = one.post("/v2/zones", body).await.id();
        let made = offer(&one, &zone, json!({"target_project_id": "p2"})).await;
        let shown = two.get(&format!("{REQUESTS}/{}", made["id"].as_str().unwrap())).await;
        assert_eq!(shown.body["masters"], masters);

        let path = format!("/v2/zones/{zone}");
        one.patch(&path, json!({"masters": ["198.51.100.2"]})).await.is(202);
        two.post(ACCEPTS, accepting(&made)).await.refused(409, "zone_transfer_request_outdated");
        one.patch(&path, json!({"masters": masters})).await.is(202);
        assert_eq!(two.post(ACCEPTS, accepting(&made)).await.body["masters"], masters);
    });
}

fn request_is_updated_and_deleted(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two, three) = (rig.member(), rig.of("p2", "member,reader"), rig.of("p3", "member,reader"));
        let zone = one.zone("a.example.").await;
        let made = offer(&one, &zone, json!({"target_project_id": "p2"})).await;
        let path = format!("{REQUESTS}/{}", made["id"].as_str().unwrap());
        let changed = one.patch(&path, json!({"description": "x", "target_project_id": "p2"})).await;
        assert_eq!((changed.status, &changed.body["description"]), (200, &json!("x")), "{}", changed.text);
        assert!(changed.body["updated_at"].is_string());
        one.patch(&path, json!({"target_project_id": "p3"})).await.refused(400, "invalid_object");
        one.patch(&path, json!({"zone_id": zone})).await.refused(400, "invalid_operation");
        one.patch(&path, json!({"description": "x".repeat(161)})).await.refused(400, "invalid_object");
        two.patch(&path, json!({"description": "y"})).await.refused(403, "forbidden");
        two.delete(&path).await.refused(403, "forbidden");
        three.delete(&path).await.refused(404, "zone_transfer_request_not_found");
        rig.of("p1", "reader").delete(&path).await.refused(403, "forbidden");
        assert_eq!(one.delete(&path).await.is(204).text, "");
        one.delete(&path).await.refused(404, "zone_transfer_request_not_found");
        // The request for a deleted zone is hidden but can still be deleted.
        let made = offer(&one, &zone, json!({"target_project_id": "p2"})).await;
        let path = format!("{REQUESTS}/{}", made["id"].as_str().unwrap());
        one.delete(&format!("/v2/zones/{zone}")).await.is(202);
        rig.report(&zone, Outcome::Propagated).await;
        one.get(&path).await.refused(404, "zone_transfer_request_not_found");
        three.delete(&path).await.refused(404, "zone_transfer_request_not_found");
        one.delete(&path).await.is(204);
    });
}

fn invalid_transfer_requests_are_rejected(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let one = rig.member();
        let zone = one.zone("a.example.").await;
        let path = format!("/v2/zones/{zone}/tasks/transfer_requests");
        for body in [
            json!({"description": "x".repeat(161)}),
            json!({"target_project_id": "x".repeat(37)}),
            json!({"key": "ABCDEFGH"}),
            json!({"colour": 1}),
        ] {
            one.post(&path, body).await.refused(400, "invalid_object");
        }
        one.post_empty(&path).await.refused(415, "unsupported_content_type");
        rig.of("p2", "member,reader").post(&path, json!({})).await.refused(404, "zone_not_found");
        rig.of("p1", "reader").post(&path, json!({})).await.refused(403, "forbidden");
        offer(&one, &zone, json!({})).await;
        let again = one.post(&path, json!({})).await.refused(409, "duplicate_zone_transfer_request");
        again.says("already has a transfer request");
        let deleting = one.zone("b.example.").await;
        one.delete(&format!("/v2/zones/{deleting}")).await;
        let path = format!("/v2/zones/{deleting}/tasks/transfer_requests");
        one.post(&path, json!({})).await.refused(400, "bad_request");
    });
}

fn invalid_accepts_are_rejected(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two, three) = (rig.member(), rig.of("p2", "member,reader"), rig.of("p3", "member,reader"));
        let zone = one.zone("a.example.").await;
        let made = offer(&one, &zone, json!({"target_project_id": "p2"})).await;
        for body in [json!({}), json!({"key": "ABCDEFGH"}), json!({"zone_transfer_request_id": made["id"]})] {
            two.post(ACCEPTS, body).await.refused(400, "invalid_object");
        }
        let unknown = json!({"key": "ABCDEFGH", "zone_transfer_request_id": UNKNOWN});
        two.post(ACCEPTS, unknown).await.refused(404, "zone_transfer_request_not_found");
        three.post(ACCEPTS, accepting(&made)).await.refused(403, "forbidden");
        one.post(ACCEPTS, accepting(&made)).await.refused(403, "forbidden");
        let wrong = json!({"key": "ABCDEFGH", "zone_transfer_request_id": made["id"]});
        two.post(ACCEPTS, wrong).await.refused(403, "invalid_key");
        rig.of("p2", "admin").patch("/v2/quotas/p2", json!({"zones": 0})).await;
        two.post(ACCEPTS, accepting(&made)).await.refused(413, "over_quota");
        // The failed attempts changed nothing.
        assert_eq!(one.get(&format!("/v2/zones/{zone}")).await.body["project_id"], json!("p1"));
        rig.of("p2", "admin").delete("/v2/quotas/p2").await;
        two.post(ACCEPTS, accepting(&made)).await.is(201);
    });
}

fn zone_must_fit_the_quotas_of_its_new_owner(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two, admin) = (rig.member(), rig.of("p2", "member,reader"), rig.of("p2", "admin"));
        let zone = one.zone("a.example.").await;
        one.recordset(&zone, "www.a.example.", "A", &["192.0.2.1", "192.0.2.2"]).await;
        let made = offer(&one, &zone, json!({})).await;
        for (quota, needed) in [("zone_recordsets", 3), ("zone_records", 2), ("recordset_records", 2)] {
            admin.patch("/v2/quotas/p2", json!({quota: needed - 1})).await;
            let refused = two.post(ACCEPTS, accepting(&made)).await;
            let refused = refused.refused(413, "over_quota");
            assert!(refused.text.contains(quota), "{}", refused.text);
            admin.patch("/v2/quotas/p2", json!({quota: needed})).await;
        }
        two.post(ACCEPTS, accepting(&made)).await.is(201);
    });
}

fn transfer_notifications_omit_keys(wire: &Wire) {
    wire.run(async {
        let rig = Rig::notifying(wire).await;
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let zone = one.zone("a.example.").await;
        let made = offer(&one, &zone, json!({})).await;
        let path = format!("{REQUESTS}/{}", made["id"].as_str().unwrap());
        one.patch(&path, json!({"description": "x"})).await;
        two.post(ACCEPTS, accepting(&made)).await;
        one.delete(&path).await;
        let told = rig.told().await;
        let events: Vec<_> = told.iter().skip(2).map(|(event, _)| event.as_str()).collect();
        assert_eq!(
            events,
            [
                "dns.zone_transfer_request.create",
                "dns.zone_transfer_request.update",
                "dns.zone_transfer_accept.create",
                "dns.zone_transfer_request.delete"
            ]
        );
        let key = made["key"].as_str().unwrap();
        assert!(told.iter().all(|(_, payload)| !payload.to_string().contains(key)));
    });
}

fn invalid_transfer_routes_are_rejected(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let admin = rig.admin();
        for task in ["transfer_requests", "transfer_accepts"] {
            admin.get(&format!("/v2/zones/{UNKNOWN}/tasks/{task}")).await.refused(404, "not_found");
        }
        let missing = admin.post(REQUESTS, json!({})).await.refused(404, "not_found");
        missing.says("lacks an id");
        admin.put(&format!("{REQUESTS}/{UNKNOWN}"), json!({})).await.refused(405, "method_not_allowed");
        for method in ["PUT", "PATCH", "DELETE"] {
            let got = admin.request(method, &format!("{ACCEPTS}/{UNKNOWN}"), Some(&json!({}))).await;
            got.refused(405, "method_not_allowed");
        }
        let message = "Invalid UUID zone_transfer_request_id: x";
        admin.get(&format!("{REQUESTS}/x")).await.refused_saying(400, "invalid_uuid", message);
    });
}
