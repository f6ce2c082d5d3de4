//! `/v2/zones/{zone_id}/update_keys`: keys for dynamic updates.

use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::updates::ApplyUpdate;
use ordain::domain::dns::name::Name;
use ordain::domain::dns::rdata::RData;
use ordain::domain::dns::record_type::RecordType;
use ordain::domain::dns::ttl::Ttl;
use ordain::domain::zone::update::{Operation, Update};
use ordain::store::Mode;
use ordain::testing::Wire;
use ordain::transport::Cx;
use serde_json::json;

use crate::support::{Rig, on_every_wire};

on_every_wire!(
    secret_is_shown_once,
    invalid_keys_are_rejected,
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
        assert_eq!((made.status, made.location.as_deref()), (201, Some(url.as_str())));
        let secret = made.body.as_object_mut().unwrap().remove("secret").unwrap();
        let secret = secret.as_str().unwrap();
        assert_eq!(secret.len(), 44, "256 bits in base64");
        let expected = json!({
            "id": made.id(), "zone_id": zone, "project_id": "p1", "name": "Certbot", "algorithm": "hmac-sha256",
            "names": ["_acme-challenge.*"], "types": ["TXT", "DHCID"], "created_at": "2026-11-23T00:43:10.000000",
            "links": {"self": url, "zone": format!("http://dns.example/v2/zones/{zone}")},
        });
        assert_eq!((&made.body, &member.get(&one).await.body), (&expected, &expected));
        let open = member.post(&keys, json!({"name": "dhcp.example."})).await.body;
        assert!(open["names"].is_null() && open["types"].is_null() && open["secret"] != secret, "{open}");
        assert_eq!(member.get(&format!("{keys}?name=cert*")).await.body["update_keys"], json!([expected]));

        let other = member.zone("example.net.").await;
        let elsewhere = format!("/v2/zones/{other}/update_keys/{}", made.id());
        member.delete(&elsewhere).await.refused(404, "update_key_not_found");
        assert_eq!(member.delete(&one).await.status, 204);
        member.get(&one).await.refused(404, "update_key_not_found");
        let rest = member.get(&format!("{keys}?sort_key=name&marker={}", made.id())).await;
        assert_eq!(rest.column("update_keys", "name"), ["dhcp.example."]);

        let told = rig.told().await;
        let events: Vec<_> = told.iter().filter_map(|(event, _)| event.strip_prefix("dns.update_key.")).collect();
        assert_eq!(events, ["create", "create", "delete"]);
        assert!(!format!("{told:?}{:?}", rig.kept_outcomes().await).contains(secret));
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
            let got = member.post(&keys, body).await;
            got.refused(400, kind);
            assert!(got.text.contains(cause), "{}", got.text);
        }
        for number in 0..100 {
            assert_eq!(member.post(&keys, json!({"name": format!("key{number}")})).await.status, 201);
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
        assert_eq!(two.post("/v2/zones/tasks/transfer_accepts", accept).await.status, 201);
        assert_eq!(stored().await, 0);
        assert_eq!(two.post(&keys, key.clone()).await.status, 201);
        assert_eq!(two.delete(&zone).await.status, 202);
        assert_eq!(stored().await, 0);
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
