//! The requests with which DNSControl turns signing on and off.

use ordain::testing::{Spec, Wire};
use serde_json::json;

use super::{ORIGIN, ZONE, start, until_active};
use crate::support::client::{Client as _, Scope as _};

#[test]
fn new_key_signs_the_zone_and_its_deletion_stops_that() {
    Wire::Codec.run(async {
        let rig = start(Spec::all_in_one().over(&Wire::Codec), |_| ()).await;
        let member = rig.member();
        let keys = format!("{ZONE}/cryptokeys");
        member.get(&keys).await.is(404);
        let zone = member.zone(ORIGIN).await;
        let is_enabled = async || member.in_zone(&zone).read("/dnssec").await["enabled"] == true;
        assert_eq!(member.read(&keys).await, json!([]));

        let new = json!({"keytype": "csk", "active": true, "published": true});
        for refused in [json!({"keytype": "csk"}), json!({"active": true, "privatekey": "x"})] {
            member.post(&keys, refused).await.is(422).says("must be active");
        }
        assert!(!is_enabled().await);
        let key = member.post(&keys, &new).await.is(201).has("active", true).has("published", true);
        assert!(is_enabled().await);
        until_active(&rig, &zone).await;
        let path = format!("{keys}/{}", key["id"].as_u64().unwrap());
        assert_eq!(member.read(&path).await["dnskey"], key["dnskey"]);
        assert_eq!(member.read(&keys).await[0]["id"], key["id"]);
        member.post(&keys, &new).await.is(422).says("signed already");

        member.delete(&format!("{keys}/70000")).await.is(404);
        assert!(is_enabled().await);
        member.delete(&path).await.is(204);
        assert!(!is_enabled().await);
        assert_eq!(member.read(&keys).await, json!([]));
    });
}
