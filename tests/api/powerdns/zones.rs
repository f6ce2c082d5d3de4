//! Creating, finding, updating and deleting zones.

use hickory_proto::rr::RecordType;
use ordain::testing::{Spec, Wire};
use ordain_config::SchedulerFilter;
use ordain_domain::zone::status::Outcome;
use serde_json::{Value, json};

use super::{ORIGIN, WWW, ZONE, patch, records, replace, rig, start, until_active};
use crate::support::client::Client as _;
use crate::support::powerdns::ZONES;
use crate::support::{Caller, Rig, on_every_wire};

on_every_wire!(creation_is_atomic_and_fields_are_echoed);

fn new(name: &str) -> Value {
    json!({"name": name, "kind": "Native"})
}

async fn native(caller: Caller<'_>) -> Value {
    caller.get("/v2/zones").await.body["zones"].clone()
}

async fn listed(caller: Caller<'_>, query: &str) -> Vec<Value> {
    let list = caller.get(&format!("{ZONES}{query}")).await.body;
    list.as_array().unwrap().iter().map(|zone| zone["id"].clone()).collect()
}

fn creation_is_atomic_and_fields_are_echoed(wire: &Wire) {
    wire.run(async {
        let rig = rig(wire).await;
        let member = rig.member();
        let zone = |rrsets: &[Value]| {
            json!({"name": "Example.org.", "kind": "master", "account": "team", "catalog": "catalog.example.",
                "soa_edit_api": "default", "nameservers": ["ns.example.com."], "rrsets": rrsets})
        };
        let address = replace(WWW, "A", &["192.0.2.1"]);
        let conflict = zone(&[address.clone(), replace(WWW, "CNAME", &["host.example.net."])]);
        member.post(ZONES, conflict).await.is(422).says("RRset www.example.org. IN CNAME");
        assert_eq!(native(member).await, json!([]));

        let soa = replace(ORIGIN, "SOA", &["ns.example.com. a.example.com. 1 2 3 4 5"]);
        let servers = replace(ORIGIN, "NS", &["ns.example.com."]);
        let created = member.post(ZONES, zone(&[address, soa, servers])).await.is(201);
        assert!(!created.text.contains("ns.example.com."), "{created:?}");
        member.post(ZONES, new(ORIGIN)).await.is(409).says("Duplicate");
        assert_eq!(records(member).await, ["www.example.org. A 192.0.2.1"]);
        let stored = &native(member).await[0];
        assert_eq!(json!([stored["email"], stored["attributes"]]), json!(["hostmaster@example.org", {}]));

        let echoed = async || {
            let zone = member.get(ZONE).await.body;
            json!(["id", "kind", "account", "catalog", "soa_edit_api"].map(|field| &zone[field]))
        };
        assert_eq!(echoed().await, json!([ORIGIN, "Master", "team", "catalog.example.", "DEFAULT"]));
        let body = json!({"kind": "Native", "soa_edit_api": "", "masters": [], "dnssec": false});
        member.put(ZONE, body).await.is(204);
        assert_eq!(echoed().await, json!([ORIGIN, "Native", "team", "catalog.example.", null]));
    });
}

#[test]
fn is_off_by_default_and_names_what_it_lacks() {
    Wire::Codec.run(async {
        Rig::on(&Wire::Codec).await.member().get(ZONES).await.refused(404, "not_found").says("API is off");
        let rig = rig(&Wire::Codec).await;
        let member = rig.member().with("X-API-Key", "anything");
        member.post(ZONES, new(ORIGIN)).await.is(201);
        for path in [format!("{ZONE}/metadata"), "/api/v1/servers/other".to_owned()] {
            member.get(&path).await.is(404).says("does not implement");
        }
        member.post(ZONE, json!({})).await.is(405).says("does not implement POST");
        member.get(&format!("{ZONES}/a..b")).await.is(422).says("a..b");
        member.upload("PATCH", ZONE, "application/x-www-form-urlencoded", br#"{"rrsets": []}"#).await.is(204);
        member.patch(ZONE, json!({})).await.is(422).says("rrsets");
        for (member_name, value, text) in [
            ("zone", json!("@ 60 A 192.0.2.1"), "imports"),
            ("nsec3param", json!("1 0 0 -"), "dnssec"),
            ("presigned", json!(true), "presigned"),
            ("master_tsig_key_ids", json!(["key."]), "tsigkeys"),
            ("masters", json!(["192.0.2.1"]), "Slave"),
            ("account", json!("x".repeat(41)), "account"),
            ("catalog", json!("relative"), "catalog"),
        ] {
            let mut body = new("example.com.");
            body[member_name] = value;
            member.post(ZONES, body.clone()).await.is(422).says(text);
            member.put(ZONE, body).await.is(422).says(text);
        }
        member.put(ZONE, json!({"rrsets": [replace(WWW, "A", &["192.0.2.1"])]})).await.is(422).says("PATCH");
    });
}

#[test]
fn ids_are_escaped_and_lists_show_only_own_zones() {
    Wire::Codec.run(async {
        let rig = rig(&Wire::Codec).await;
        let member = rig.member();
        member.post(ZONES, new("0/25.a_b.example.")).await.is(201);
        member.post(ZONES, new(ORIGIN)).await.is(201);
        rig.of("p2", "member,reader").post(ZONES, new("example.com.")).await.is(201);
        let id = "0=2F25.a=5Fb.example.";
        for spelling in [id, "0=2f25.A_B.example", "0%2F25.a_b.example./"] {
            assert_eq!(member.get(&format!("{ZONES}/{spelling}")).await.body["url"], format!("{ZONES}/{id}"));
        }
        assert_eq!(listed(member, "").await, [id, ORIGIN]);
        assert_eq!(listed(member, "?zone=EXAMPLE.org.").await, [ORIGIN]);
        assert!(listed(member, "?zone=*.org.").await.is_empty());
        rig.admin().get(&format!("{ZONES}/example.com.")).await.is(404);
    });
}

#[test]
fn slave_is_a_secondary_zone() {
    Wire::Codec.run(async {
        let rig = rig(&Wire::Codec).await;
        let member = rig.member();
        let zone = json!({"name": ORIGIN, "kind": "Slave", "masters": ["127.0.0.1:53"]});
        assert_eq!(member.post(ZONES, zone).await.body["masters"], json!(["127.0.0.1"]));
        member.put(ZONE, json!({"kind": "secondary", "masters": ["127.0.0.1:5300"]})).await.is(204);
        let stored = &native(member).await[0];
        assert_eq!(json!([stored["type"], stored["masters"]]), json!(["SECONDARY", ["127.0.0.1:5300"]]));
        assert_eq!(member.get(ZONE).await.body["kind"], "Slave");
        member.put(ZONE, json!({"masters": []})).await.is(422).says("masters");
        patch(member, &[replace(WWW, "A", &["192.0.2.1"])]).await.is(403);
    });
}

#[test]
fn zone_being_deleted_is_gone_and_undelete_restores_its_fields() {
    Wire::Codec.run(async {
        let rig = rig(&Wire::Codec).await;
        let member = rig.member();
        member.post(ZONES, json!({"name": ORIGIN, "kind": "Master", "account": "team"})).await.is(201);
        let id = native(member).await[0]["id"].as_str().unwrap().to_owned();
        member.delete(ZONE).await.is(204);
        for answer in [member.get(ZONE).await, member.delete(ZONE).await, patch(member, &[]).await] {
            answer.is(404);
        }
        assert!(listed(member, "").await.is_empty());
        member.post(ZONES, new(ORIGIN)).await.is(409).says("still being removed");

        rig.report(&id, Outcome::Propagated).await;
        member.post_empty(&format!("/v2/zones/{id}/tasks/undelete")).await.is(202);
        assert_eq!(member.get(ZONE).await.body["account"], "team");
    });
}

#[test]
fn zone_can_be_replaced_without_a_pause_and_signed_from_the_start() {
    Wire::Codec.run(async {
        let rig = start(Spec::all_in_one(), |_| ()).await;
        let member = rig.member();
        member.post(ZONES, json!({"name": ORIGIN, "kind": "Master", "account": "old"})).await.is(201);
        member.delete(ZONE).await.is(204);
        let rrsets = [replace(WWW, "A", &["192.0.2.1"])];
        let body = json!({"name": ORIGIN, "kind": "Native", "dnssec": true, "rrsets": rrsets});
        let created = member.post(ZONES, body).await;
        let created = created.is(201);
        assert_eq!(json!([created.body["account"], created.body["dnssec"]]), json!(["", true]));
        until_active(&rig, native(member).await[0]["id"].as_str().unwrap()).await;
        assert_eq!(rig.world.resolve(WWW, RecordType::A).await.unwrap(), ["192.0.2.1"]);
        assert!(!rig.world.dig(ORIGIN, RecordType::DNSKEY).await.unwrap().answers.is_empty(), "no DNSKEY");
        assert_eq!(records(member).await, ["www.example.org. A 192.0.2.1"]);
        member.put(ZONE, json!({"dnssec": false})).await.is(422).says("/dnssec");
    });
}

#[test]
fn name_in_several_pools_means_the_default_pool() {
    Wire::Codec.run(async {
        let filters = vec![SchedulerFilter::PoolIdAttribute, SchedulerFilter::InDoubtDefaultPool];
        let rig = start(Spec::held(), |settings| settings.central.scheduler_filters = filters).await;
        let admin = rig.admin();
        let in_new_pool = async |name: &str| {
            let ns_records = [json!({"priority": 1, "hostname": format!("ns.{name}.example.")})];
            let pool = admin.post("/v2/pools", json!({"name": name, "ns_records": ns_records})).await.id();
            let key = json!({"name": name, "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL",
                "resource_id": pool});
            admin.post("/v2/tsigkeys", key).await.is(201);
            let zone = json!({"name": ORIGIN, "email": "a@example.org", "attributes": {"pool_id": pool}});
            admin.post("/v2/zones", zone).await.is(202);
        };
        in_new_pool("inside").await;
        assert!(admin.get(ZONE).await.text.contains("ns.inside.example."));
        admin.post(ZONES, new(ORIGIN)).await.is(409);
        in_new_pool("outside").await;
        admin.get(ZONE).await.is(422).says("several pools");
        admin.delete(ZONE).await.is(422);

        admin.zone(ORIGIN).await;
        assert!(admin.get(ZONE).await.text.contains("ns1.example.net."));
        assert_eq!(listed(admin, "").await, [ORIGIN]);
    });
}
