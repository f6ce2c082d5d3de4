//! `/v2/zones/{zone_id}/update_keys`: keys for dynamic updates.

use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::updates::ApplyUpdate;
use ordain::testing::Wire;
use ordain::transport::Cx;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::RData;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::zone::update::{Operation, Update};
use ordain_store::Mode;
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::{Caller, Rig, on_every_wire};

on_every_wire!(
    secret_is_shown_once,
    keys_of_all_own_zones_are_listed,
    invalid_keys_are_rejected,
    key_is_copied_without_showing_its_secret,
    only_the_owner_of_both_zones_copies_a_key,
    copy_needs_the_policy_on_both_zones,
    keys_end_with_the_ownership_or_the_zone,
    concurrent_updates_of_a_recordset_build_on_each_other
);

fn secret_is_shown_once(wire: &Wire) {
    wire.run(async {
        let rig = Rig::notifying(wire).await;
        let member = rig.member();
        let zone = member.zone("example.org.").await;
        let keys = format!("/v2/zones/{zone}/update_keys");
        let body = json!({"name": "Certbot", "names": ["_acme-challenge.*"], "types": ["TXT", "DHCID"]});
        let mut made = member.post(&keys, body).await;
        let one = format!("{keys}/{}", made.id());
        let url = format!("http://dns.example{one}");
        assert_eq!((made.status, made.header("Location")), (201, Some(url.as_str())));
        let secret = made.body.as_object_mut().unwrap().remove("secret").unwrap();
        let secret = secret.as_str().unwrap();
        assert_eq!(secret.len(), 44, "256 bits in base64");
        let expected = json!({
            "id": made.id(), "zone_id": zone, "project_id": "p1", "name": "Certbot", "algorithm": "hmac-sha256",
            "names": ["_acme-challenge.*"], "types": ["TXT", "DHCID"], "created_at": "2026-11-23T00:43:10.000000",
            "created_by": "noauth-user", "created_by_name": null, "token_created_by": null,
            "links": {"self": url, "zone": format!("http://dns.example/v2/zones/{zone}")},
        });
        assert_eq!((&made.body, &member.get(&one).await.body), (&expected, &expected));
        let open = member.post(&keys, json!({"name": "dhcp.example."})).await.body;
        assert!(open["names"].is_null() && open["types"].is_null() && open["secret"] != secret, "{open}");
        assert_eq!(member.get(&format!("{keys}?name=cert*")).await.body["update_keys"], json!([expected]));

        let other = member.zone("example.net.").await;
        let elsewhere = format!("/v2/zones/{other}/update_keys/{}", made.id());
        member.delete(&elsewhere).await.refused(404, "update_key_not_found");
        member.delete(&one).await.is(204);
        member.get(&one).await.refused(404, "update_key_not_found");
        let rest = member.get(&format!("{keys}?sort_key=name&marker={}", made.id())).await;
        assert_eq!(rest.column("update_keys", "name"), ["dhcp.example."]);

        let told = rig.told().await;
        let events: Vec<_> = told.iter().filter_map(|(event, _)| event.strip_prefix("dns.update_key.")).collect();
        assert_eq!(events, ["create", "create", "delete"]);
        assert!(!format!("{told:?}{:?}", rig.kept_outcomes().await).contains(secret));
    });
}

fn keys_of_all_own_zones_are_listed(wire: &Wire) {
    wire.run(async {
        const ALL: &str = "/v2/update_keys?sort_key=name";
        let rig = Rig::on(wire).await;
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let mut made = Vec::new();
        for (owner, name) in [(&one, "a.example."), (&two, "b.example."), (&one, "c.example.")] {
            let zone = format!("/v2/zones/{}", owner.zone(name).await);
            let id = owner.post(&format!("{zone}/update_keys"), json!({ "name": name })).await.id();
            made.push((zone, id));
        }
        let (zone, id) = &made[0];
        one.post(&format!("{zone}/shares"), json!({"target_project_id": "p2"})).await.is(201);
        assert_eq!(one.get(ALL).await.column("update_keys", "zone_name"), ["a.example.", "c.example."]);
        assert_eq!(two.get(ALL).await.column("update_keys", "zone_name"), ["b.example."]);
        let admin = rig.of("p9", "admin").with("X-Auth-All-Projects", "true");
        assert_eq!(admin.get(ALL).await.column("update_keys", "project_id"), ["p1", "p2", "p1"]);
        rig.of("p1", "guest").get(ALL).await.refused(403, "forbidden");

        one.delete(&format!("{zone}/update_keys/{id}")).await.is(204);
        let rest = format!("{ALL}&marker={id}");
        assert_eq!(one.get(&rest).await.column("update_keys", "name"), ["c.example."]);
        two.get(&rest).await.is(400);
    });
}

fn invalid_keys_are_rejected(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let keys = format!("/v2/zones/{}/update_keys", member.zone("example.org.").await);
        for (body, kind, cause) in [
            (json!({}), "invalid_object", "required"),
            (json!({"name": "two words"}), "invalid_object", "labels"),
            (json!({"name": "k", "secret": "bWluZQ=="}), "invalid_object", "secret"),
            (json!({"name": "k", "names": []}), "invalid_object", "omit it"),
            (json!({"name": "k", "types": "TXT"}), "invalid_object", "must be a list"),
            (json!({"name": "k", "types": ["ANY"]}), "invalid_object", "not a record type"),
            (json!({"name": "k", "names": ["www.example.org"]}), "bad_request", "final dot"),
        ] {
            member.post(&keys, body).await.refused(400, kind).mentions(cause);
        }
        for number in 0..100 {
            member.post(&keys, json!({"name": format!("key{number}")})).await.is(201);
            if number == 0 {
                member.post(&keys, json!({"name": "KEY0."})).await.refused(409, "duplicate_update_key");
            }
        }
        member.post(&keys, json!({"name": "more"})).await.refused(413, "over_quota");
        let secondary = json!({"name": "example.net.", "type": "SECONDARY", "masters": ["192.0.2.1"]});
        let keys = format!("/v2/zones/{}/update_keys", member.post("/v2/zones", secondary).await.id());
        rig.admin().post(&keys, json!({"name": "k"})).await.refused(400, "bad_request");
    });
}

fn key_is_copied_without_showing_its_secret(wire: &Wire) {
    wire.run(async {
        let rig = Rig::notifying(wire).await;
        let member = rig.member();
        let (first, second) = (keys_of(member, "example.org.").await, keys_of(member, "example.net.").await);
        let source = member.post(&first, json!({"name": "k", "types": ["A"], "same_as": null})).await;
        for (name, same_as, status, kind) in [
            ("other", source.id(), 400, "bad_request"),
            ("k", String::from("k"), 400, "invalid_object"),
            ("k", source.body["zone_id"].as_str().unwrap().to_owned(), 404, "update_key_not_found"),
        ] {
            member.post(&second, json!({"name": name, "same_as": same_as})).await.refused(status, kind);
        }
        let body = json!({"name": "K.", "same_as": source.id(), "types": ["TXT"]});
        let copy = member.post(&second, body.clone()).await.is(201).has("types", json!(["TXT"]));
        assert_eq!(member.get(&format!("{second}/{}", copy.id())).await.body, copy.body);
        for keys in [&first, &second] {
            member.post(keys, body.clone()).await.refused(409, "duplicate_update_key");
        }
        let told = rig.told().await;
        assert_eq!(told.iter().filter(|(event, _)| event == "dns.update_key.create").count(), 2);
        let seen = format!("{}{told:?}{:?}", copy.text, rig.kept_outcomes().await);
        assert!(!seen.contains(source.body["secret"].as_str().unwrap()));
    });
}

/// Creates a zone, and returns the path of its keys.
async fn keys_of(owner: Caller<'_>, zone: &str) -> String {
    format!("/v2/zones/{}/update_keys", owner.zone(zone).await)
}

/// A deployment in which this rule decides who creates keys.
async fn rig_with_rule(wire: &Wire, rule: &str) -> (Rig, tempfile::TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("policy.yaml");
    std::fs::write(&file, json!({"create_update_key": rule}).to_string()).unwrap();
    (Rig::configured(wire, |config| config.policy.file = Some(file)).await, folder)
}

fn only_the_owner_of_both_zones_copies_a_key(wire: &Wire) {
    wire.run(async {
        let (rig, _folder) = rig_with_rule(wire, "@").await;
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let (first, second) = (keys_of(one, "example.org.").await, keys_of(one, "example.net.").await);
        let foreign = keys_of(two, "example.com.").await;
        let copy = json!({"name": "k", "same_as": one.post(&first, json!({"name": "k"})).await.id()});
        let refused = async |caller: Caller<'_>, keys: &str, body: &Value| {
            caller.post(keys, body.clone()).await.refused(404, "update_key_not_found");
        };
        refused(two, &foreign, &copy).await;
        refused(rig.admin().with("X-Auth-All-Projects", "true"), &foreign, &copy).await;
        for keys in [&first, &second] {
            one.post(&keys.replace("update_keys", "shares"), json!({"target_project_id": "p2"}))
                .await
                .is(201);
        }
        refused(two, &foreign, &copy).await;
        refused(two, &second, &copy).await;

        let offer = one.post(&first.replace("update_keys", "tasks/transfer_requests"), json!({})).await.body;
        let accept = json!({"key": offer["key"], "zone_transfer_request_id": offer["id"]});
        two.post("/v2/zones/tasks/transfer_accepts", accept).await.is(201);
        refused(one, &second, &copy).await;
        refused(two, &foreign, &copy).await;
        let theirs = json!({"name": "k", "same_as": two.post(&first, json!({"name": "k"})).await.id()});
        refused(one, &second, &theirs).await;
        two.post(&foreign, theirs).await.is(201);
    });
}

fn copy_needs_the_policy_on_both_zones(wire: &Wire) {
    wire.run(async {
        let (rig, _folder) = rig_with_rule(wire, "role:admin or not 'closed.example.':%(zone_name)s").await;
        let (member, admin) = (rig.member(), rig.admin());
        let (open, closed) =
            (keys_of(member, "open.example.").await, keys_of(member, "closed.example.").await);
        for (name, from, to) in [("a", &open, &closed), ("b", &closed, &open)] {
            let copy = json!({"name": name, "same_as": admin.post(from, json!({"name": name})).await.id()});
            member.post(to, copy.clone()).await.refused(403, "forbidden");
            admin.post(to, copy).await.is(201);
        }
        member.post(&open, json!({"name": "c"})).await.is(201);
    });
}

fn keys_end_with_the_ownership_or_the_zone(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let zone = format!("/v2/zones/{}", one.zone("example.org.").await);
        let (keys, key) = (format!("{zone}/update_keys"), json!({"name": "k"}));
        let stored = async || {
            let mut tx = rig.store.begin(Mode::Read).await.unwrap();
            tx.query("SELECT id FROM update_keys".into(), Vec::new()).await.unwrap().len()
        };
        one.post(&keys, key.clone()).await;
        assert_eq!(stored().await, 1);
        let offer = one.post(&format!("{zone}/tasks/transfer_requests"), json!({})).await.body;
        let accept = json!({"key": offer["key"], "zone_transfer_request_id": offer["id"]});
        two.post("/v2/zones/tasks/transfer_accepts", accept).await.is(201);
        assert_eq!(stored().await, 0);
        two.post(&keys, key.clone()).await.is(201);
        two.delete(&zone).await.is(202);
        assert_eq!(two.read(&keys).await["update_keys"], json!([]));
        two.post(&keys, key).await.refused(400, "bad_request");
    });
}

fn concurrent_updates_of_a_recordset_build_on_each_other(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let zone = member.zone("example.org.").await;
        let key = member.post(&format!("/v2/zones/{zone}/update_keys"), json!({"name": "k"})).await.id();
        let central = rig.world.service::<Central>();
        let cx = Cx::system(Duration::from_secs(30));
        let addresses = ["192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4"];
        // They share a transaction, so the later ones change a recordset whose insert is still buffered.
        let calls = addresses.map(|address| {
            let add = Operation::Add(Ttl::from_wire(3600), RData::parse(RecordType::A, address).unwrap());
            let operations = vec![(Name::parse("www.example.org.").unwrap(), add)];
            let update = Update { prerequisites: Vec::new(), operations };
            central
                .call(&cx, ApplyUpdate { zone_id: zone.parse().unwrap(), key: key.parse().unwrap(), update })
        });
        for outcome in futures::future::join_all(calls).await {
            assert_eq!(outcome.unwrap(), None);
        }
        let found = member.get(&format!("/v2/zones/{zone}/recordsets?type=A")).await;
        let set = &found.body["recordsets"][0];
        assert_eq!(set["records"].as_array().unwrap().len(), addresses.len(), "{set}");
        assert_eq!(set["version"], addresses.len());
        let history = member.get(&format!("/v2/zones/{zone}/changes")).await;
        assert_eq!(history.body["changes"].as_array().unwrap().len(), addresses.len());
    });
}
