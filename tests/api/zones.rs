//! `/v2/zones`: operations, validation, listing and errors.

use ordain::actors::worker::api::PublishZone;
use ordain::testing::Wire;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{NameserverId, PoolId, ProjectId};
use ordain_domain::pool::threshold::Answer;
use ordain_domain::zone::status::Outcome;
use ordain_store::StoreError;
use ordain_store::repo::ownership::shares;
use ordain_store::repo::{nameserver_states, pools};
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::{Rig, on_every_wire};

on_every_wire!(
    create_returns_full_pending_zone,
    report_stores_name_server_answers,
    secondary_zone_has_masters,
    update_changes_only_given_fields,
    zone_is_deleted_after_servers_confirm,
    unknown_and_foreign_zones_return_404,
    access_depends_on_role,
    zone_name_rules_are_enforced,
    zones_of_different_projects_do_not_nest,
    subzones_and_shares_block_deletion,
    shared_zone_is_read_only_for_target,
    quotas_and_limits_are_enforced,
    pool_without_name_servers_rejects_zones,
    nameservers_lists_pool_ns_records,
    lists_are_paged_by_marker,
    lists_are_filtered
);

const UNKNOWN: &str = "/v2/zones/11111111-2222-4333-8444-555555555555";

fn zone_body(name: &str) -> Value {
    json!({"name": name, "email": "a@example.org"})
}

fn create_returns_full_pending_zone(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let got = rig.member().post("/v2/zones", zone_body("Example.org.")).await;
        let id = got.id();
        let text = format!(
            concat!(
                r#"{{"id":"{id}","pool_id":"794ccc2c-d751-44fe-b57f-8894c9f5c842","project_id":"p1","#,
                r#""name":"Example.org.","email":"a@example.org","description":null,"ttl":3600,"#,
                r#""serial":1795394590,"shared":false,"status":"PENDING","action":"CREATE","version":1,"#,
                r#""attributes":{{}},"type":"PRIMARY","masters":[],"#,
                r#""created_at":"2026-11-23T00:43:10.000000","updated_at":null,"transferred_at":null,"#,
                r#""links":{{"self":"http://dns.example/v2/zones/{id}"}}}}"#
            ),
            id = id
        );
        assert_eq!((got.status, &got.text), (202, &text));
        assert_eq!(got.header("Location"), Some(format!("http://dns.example/v2/zones/{id}").as_str()));
        rig.worker().answered::<PublishZone>(1).await;
        assert_eq!(rig.member().get(&format!("/v2/zones/{id}")).await.is(200).text, text);
        rig.report(&id, Outcome::Propagated).await;
        rig.member().get(&format!("/v2/zones/{id}")).await.has("status", "ACTIVE").has("action", "NONE");
    });
}

fn report_stores_name_server_answers(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let id = rig.member().post("/v2/zones", zone_body("example.org.")).await.id();
        let zone_id = id.parse().unwrap();
        let mut answers =
            vec![(NameserverId::random(), Answer::Unknown), (NameserverId::random(), Answer::NoZone)];
        answers.sort_by_key(|(server, _)| server.uuid());
        for answer in [Answer::Serial(Serial::new(7)), Answer::NoZone] {
            answers[0].1 = answer;
            rig.report_answers(&id, Outcome::Failed, answers.clone()).await;
            let noted = rig.store.read(|tx| Box::pin(nameserver_states::of_zone(tx, zone_id))).await;
            let noted = noted.map_err(|error: StoreError| error).unwrap();
            let noted: Vec<_> = noted.into_iter().map(|state| (state.nameserver_id, state.answer)).collect();
            assert_eq!(noted, answers);
        }
    });
}

fn secondary_zone_has_masters(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let body = json!({"name": "example.org.", "type": "SECONDARY", "description": "d",
                          "masters": ["192.0.2.1", "192.0.2.2:5354"], "attributes": {"tier": 1}});
        let got = rig.member().post("/v2/zones", body).await.is(202);
        for (member, value) in [
            ("type", json!("SECONDARY")),
            ("serial", json!(1)),
            ("email", json!("hostmaster@example.com")),
            ("masters", json!(["192.0.2.1", "192.0.2.2:5354"])),
            ("attributes", json!({"tier": "1"})),
            ("description", json!("d")),
        ] {
            assert_eq!(got.body[member], value, "{member}");
        }
    });
}

fn update_changes_only_given_fields(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let id = member.zone("example.org.").await;
        let path = format!("/v2/zones/{id}");
        let early = member.patch(&path, json!({"description": "changed before propagation"})).await;
        early.has("status", "PENDING").has("action", "UPDATE");
        rig.report(&id, Outcome::Propagated).await;
        rig.wait(10).await;
        let before = member.get(&path).await.body;
        let body = json!({"email": "b@example.org", "ttl": 60, "description": "d", "name": "example.org."});
        let got = member.patch(&path, body).await.is(202);
        for (field, value) in [
            ("email", json!("b@example.org")),
            ("ttl", json!(60)),
            ("description", json!("d")),
            ("status", json!("PENDING")),
            ("action", json!("UPDATE")),
            ("serial", before["serial"].clone()),
            ("updated_at", json!("2026-11-23T00:43:20.000000")),
        ] {
            assert_eq!(got.body[field], value, "{field}");
        }
        assert!(got.body["version"].as_u64() > before["version"].as_u64());
        member.patch(&path, json!({})).await.is(202).has("status", "PENDING");
        let cleared = member.patch(&path, json!({"description": null, "attributes": {"a": "b"}})).await;
        cleared.has("description", Value::Null).has("attributes", json!({"a": "b"}));
    });
}

fn zone_is_deleted_after_servers_confirm(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let id = member.zone("example.org.").await;
        let path = format!("/v2/zones/{id}");
        for _ in 0..2 {
            member.delete(&path).await.is(202).has("status", "PENDING").has("action", "DELETE");
        }
        assert_eq!(member.get(&path).await.body["action"], json!("DELETE"));
        member.patch(&path, json!({"ttl": 5})).await.refused(400, "bad_request");
        member.patch(&path, json!({"colour": 5})).await.refused(400, "bad_request");
        let recordsets = format!("{path}/recordsets");
        let body = json!({"name": "a.example.org.", "type": "A", "records": ["192.0.2.1"]});
        member.post(&recordsets, body).await.refused(400, "bad_request");
        let again = member.post("/v2/zones", zone_body("example.org.")).await;
        again.refused(409, "duplicate_zone").says("Duplicate Zone: a deleted zone keeps its name until");
        rig.report(&id, Outcome::Propagated).await;
        member.get(&path).await.refused_saying(404, "zone_not_found", "Could not find Zone");
        member.zone("example.org.").await;
    });
}

fn unknown_and_foreign_zones_return_404(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let id = rig.member().zone("example.org.").await;
        let own = format!("/v2/zones/{id}");
        for (caller, path) in [
            (rig.member(), UNKNOWN),
            (rig.admin(), UNKNOWN),
            (rig.of("p2", "member,reader"), own.as_str()),
            (rig.of("p2", "admin"), own.as_str()),
        ] {
            for got in [
                caller.get(path).await,
                caller.delete(path).await,
                caller.patch(path, json!({"ttl": 5})).await,
                caller.get(&format!("{path}/nameservers")).await,
                caller.get(&format!("{path}/recordsets")).await,
            ] {
                got.refused_saying(404, "zone_not_found", "Could not find Zone");
            }
        }
        for header in ["X-Auth-All-Projects", "X-Auth-Sudo-Project-ID"] {
            let value = if header.contains("Sudo") { "p1" } else { "true" };
            rig.of("p2", "admin").with(header, value).get(&own).await.is(200);
        }
    });
}

fn access_depends_on_role(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let id = rig.member().zone("example.org.").await;
        let path = format!("/v2/zones/{id}");
        for roles in ["", "reader"] {
            let caller = rig.of("p1", roles);
            let expected = if roles.is_empty() { 403 } else { 200 };
            for path in [path.as_str(), "/v2/zones", &format!("{path}/nameservers")] {
                caller.get(path).await.is(expected);
            }
            for got in [caller.post("/v2/zones", zone_body("other.org.")).await, caller.delete(&path).await] {
                got.refused(403, "forbidden").says("The policy denies it");
            }
            caller.patch(&path, json!({"ttl": 5})).await.refused(403, "forbidden");
        }
        let body = zone_body("other.org.");
        rig.of("", "admin").post("/v2/zones", body).await.refused(401, "missing_project_id");
        let catalog = json!({"name": "c.org.", "type": "CATALOG", "email": "a@example.org"});
        let got = rig.admin().post("/v2/zones", catalog).await.refused(403, "forbidden");
        assert!(got.body["message"].is_string());
    });
}

fn zone_name_rules_are_enforced(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, |config| config.central.max_zone_name_len = 20).await;
        let (member, kind) = (rig.member(), "invalid_zone_name");
        let refused = |name: &'static str, message: &'static str| async move {
            member.post("/v2/zones", zone_body(name)).await.refused_saying(400, kind, message);
        };
        refused("a-rather-long-name.example.", "Name too long").await;
        refused(
            "org.",
            "More than one label is required: the name is not in [central.zones] one_label_names",
        )
        .await;
        for name in ["org", "co.uk"] {
            rig.admin().post("/v2/tlds", json!({"name": name})).await.is(201);
        }
        let pattern = json!({"pattern": "^(.+\\.)?evil\\.org\\.$"});
        rig.admin().post("/v2/blacklists", pattern).await.is(201);
        refused("example.com.", "Invalid TLD").await;
        refused("example.uk.", "Invalid TLD").await;
        refused("co.uk.", "Zone name cannot be the same as a TLD").await;
        refused("www.evil.org.", "Blacklisted zone name").await;
        member.zone("example.ORG.").await;
        member.zone("example.co.uk.").await;
        rig.admin().zone("evil.org.").await;
    });
}

fn zones_of_different_projects_do_not_nest(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two) = (rig.member(), rig.of("p2", "admin,member"));
        one.zone("example.org.").await;
        let same = one.post("/v2/zones", zone_body("EXAMPLE.org.")).await;
        same.refused_saying(409, "duplicate_zone", "Duplicate Zone");
        two.post("/v2/zones", zone_body("example.org.")).await.refused(409, "duplicate_zone");
        two.post("/v2/zones", zone_body("sub.example.org.")).await.refused(403, "illegal_child");
        two.post("/v2/zones", zone_body("a.b.example.org.")).await.refused(403, "illegal_child");
        two.zone("deep.example.net.").await;
        one.post("/v2/zones", zone_body("example.net.")).await.refused(403, "illegal_parent");
        one.zone("notexample.org.").await;
        one.zone("sub.example.org.").await;
    });
}

fn subzones_and_shares_block_deletion(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let child = member.zone("sub.example.org.").await;
        let parent = member.zone("example.org.").await;
        let path = format!("/v2/zones/{parent}");
        member.delete(&path).await.refused(400, "zone_has_sub_zone");
        member.delete(&format!("/v2/zones/{child}")).await;
        rig.report(&child, Outcome::Propagated).await;
        share(&rig, &parent, "p2").await;
        assert_eq!(member.get(&path).await.body["shared"], json!(true));
        member.delete(&path).await.refused(400, "zone_is_shared");
        member.with("X-Designate-Delete-Shares", "true").delete(&path).await.is(202).has("shared", false);
    });
}

async fn share(rig: &Rig, zone: &str, target: &str) {
    let (zone, now) = (zone.parse().unwrap(), rig.now());
    let (owner, target) = (ProjectId::new("p1"), ProjectId::new(target));
    rig.store
        .transact(|tx| {
            let (owner, target) = (owner.clone(), target.clone());
            Box::pin(
                async move { shares::insert(tx, uuid::Uuid::new_v4(), zone, &owner, &target, now).await },
            )
        })
        .await
        .map_err(|error: StoreError| error)
        .unwrap();
}

fn shared_zone_is_read_only_for_target(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let id = rig.member().zone("example.org.").await;
        share(&rig, &id, "p2").await;
        let path = format!("/v2/zones/{id}");
        let other = rig.of("p2", "member,reader");
        other.get(&path).await.is(200).has("shared", true);
        assert_eq!(other.get("/v2/zones").await.column("zones", "id"), [id.as_str()]);
        other.patch(&path, json!({"ttl": 5})).await.refused(403, "forbidden");
        other.delete(&path).await.refused(403, "forbidden");
        other.get(&format!("{path}/nameservers")).await.refused(403, "forbidden");
        other.post("/v2/zones", zone_body("sub.example.org.")).await.refused(403, "illegal_child");
        rig.of("p3", "member,reader").get(&path).await.refused(404, "zone_not_found");
    });
}

fn quotas_and_limits_are_enforced(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, |config| {
            config.central.quotas.zones = 1;
            config.central.min_ttl = 60;
        })
        .await;
        let member = rig.member();
        let mut low = zone_body("a.org.");
        low["ttl"] = json!(59);
        let got = member.post("/v2/zones", low.clone()).await.refused(400, "invalid_ttl");
        assert!(got.body["message"].as_str().unwrap().ends_with("60"), "{}", got.text);
        rig.of("p2", "admin").post("/v2/zones", low).await.is(202);
        let id = member.zone("b.org.").await;
        member.patch(&format!("/v2/zones/{id}"), json!({"ttl": 1})).await.refused(400, "invalid_ttl");
        member.post("/v2/zones", zone_body("c.org.")).await.over_quota("zones");
        assert_eq!(member.get("/v2/limits").await.body["max_zones"], json!(1));
    });
}

fn pool_without_name_servers_rejects_zones(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let now = rig.now();
        rig.store
            .transact(|tx| {
                Box::pin(async move {
                    let mut pool = pools::get(tx, PoolId::DEFAULT).await?.unwrap();
                    pool.ns_records.clear();
                    pools::put(tx, &pool, now).await.map(drop)
                })
            })
            .await
            .map_err(|error: StoreError| error)
            .unwrap();
        rig.member().post("/v2/zones", zone_body("a.org.")).await.refused(500, "no_servers_configured");
        rig.store
            .transact(|tx| Box::pin(async move { pools::delete(tx, PoolId::DEFAULT).await.map(drop) }))
            .await
            .map_err(|error: StoreError| error)
            .unwrap();
        let message = &format!(
            "There are no pools that matched your request: no pool has the default_pool_id {}",
            PoolId::DEFAULT
        );
        let got = rig.member().post("/v2/zones", zone_body("a.org.")).await;
        got.refused_saying(404, "no_valid_pool_found", message);
    });
}

fn nameservers_lists_pool_ns_records(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let id = rig.member().zone("example.org.").await;
        let got = rig.member().get(&format!("/v2/zones/{id}/nameservers")).await;
        let expected = r#"{"nameservers":[{"hostname":"ns1.example.net.","priority":1},{"hostname":"ns2.example.net.","priority":2}]}"#;
        assert_eq!((got.status, got.text.as_str()), (200, expected));
    });
}

fn lists_are_paged_by_marker(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        for name in ["c.org.", "a.org.", "b.org."] {
            member.zone(name).await;
            rig.wait(1).await;
        }
        rig.of("p2", "member").zone("d.org.").await;
        let all = member.get("/v2/zones").await;
        assert_eq!(all.column("zones", "name"), ["c.org.", "a.org.", "b.org."], "by creation");
        assert_eq!(all.body["metadata"], json!({"total_count": 3}));
        assert_eq!(all.body["links"], json!({"self": "http://dns.example/v2/zones"}));

        let first = member.get("/v2/zones?limit=2&sort_key=name&sort_dir=desc").await;
        assert_eq!(first.column("zones", "name"), ["c.org.", "b.org."]);
        assert_eq!(first.body["metadata"], json!({"total_count": 3}));
        let next = first.body["links"]["next"].as_str().unwrap();
        let marker = first.column("zones", "id")[1].clone();
        let query = format!("limit=2&sort_key=name&sort_dir=desc&marker={marker}");
        assert_eq!(next, format!("http://dns.example/v2/zones?{query}"));
        let second = member.get(&format!("/v2/zones?{query}")).await;
        assert_eq!(second.column("zones", "name"), ["a.org."]);
        assert!(second.body["links"].get("next").is_none());
        let full = member.get("/v2/zones?limit=3").await;
        assert!(full.body["links"]["next"].is_string(), "a full last page still has a next link");
        let unknown = "/v2/zones?marker=11111111-2222-4333-8444-555555555555";
        member.get(unknown).await.refused(400, "marker_not_found");
        let everything = rig.admin().get("/v2/zones?all_projects=true&limit=max").await;
        assert_eq!(everything.column("zones", "name").len(), 4);
        for key in ["id", "updated_at", "tenant_id", "serial", "ttl", "status", "created_at"] {
            let sorted = member.get(&format!("/v2/zones?sort_key={key}&limit=1")).await;
            let marker = sorted.column("zones", "id")[0].clone();
            let rest = member.get(&format!("/v2/zones?sort_key={key}&marker={marker}")).await;
            let mut ids = rest.column("zones", "id");
            assert_eq!((ids.len(), ids.contains(&marker)), (2, false), "{key}");
            ids.push(marker);
            let (mut ids, mut all) = (ids, all.column("zones", "id"));
            ids.sort();
            all.sort();
            assert_eq!(ids, all, "{key}");
        }
    });
}

fn lists_are_filtered(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let id = member.zone("One.example.org.").await;
        member.patch(&format!("/v2/zones/{id}"), json!({"description": "the first", "ttl": 60})).await;
        rig.wait(1).await;
        let two = member.zone("two.example.org.").await;
        rig.report(&two, Outcome::Propagated).await;
        rig.wait(1).await;
        let secondary = json!({"name": "three.example.net.", "type": "SECONDARY", "masters": ["192.0.2.1"]});
        member.post("/v2/zones", secondary).await;
        for (query, names) in [
            ("name=one.example.org.", vec!["One.example.org."]),
            ("name=*.example.org.", vec!["One.example.org.", "two.example.org."]),
            ("name=*e*.net.", vec!["three.example.net."]),
            ("name=example.org.", vec![]),
            ("type=SECONDARY", vec!["three.example.net."]),
            ("type=OTHER", vec![]),
            ("status=ACTIVE", vec!["two.example.org."]),
            ("status=NONSENSE", vec![]),
            ("description=the*", vec!["One.example.org."]),
            ("description=", vec![]),
            ("ttl=60", vec!["One.example.org."]),
            ("ttl=abc", vec![]),
            ("email=a@example.org&type=PRIMARY", vec!["One.example.org.", "two.example.org."]),
        ] {
            let got = member.get(&format!("/v2/zones?{query}")).await;
            assert_eq!(got.column("zones", "name"), names, "{query}");
            assert_eq!(got.body["metadata"]["total_count"], json!(names.len()), "{query}");
        }
    });
}
