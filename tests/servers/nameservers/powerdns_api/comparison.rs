//! Sends the same requests to Ordain and to PowerDNS, and compares the statuses and the resulting zones.
//!
//! `ORDAIN_POWERDNS_SEED=7` runs another seed.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use tempfile::TempDir;

use super::generator::{Generator, Request};
use crate::support::client::Client as _;
use crate::support::nameserver::{NameServer, Product};
use crate::support::powerdns::{self, KeyHolder, ZONES, contents};
use crate::support::server::Server;

pub(super) struct Pair {
    pub(super) ordain: KeyHolder,
    pub(super) powerdns: KeyHolder,
    _running: (Server, NameServer, TempDir),
}

impl Pair {
    pub(super) fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (server, ordain) = powerdns::serve(folder.path(), None, "");
        let real = NameServer::start(Product::PowerDns, server.dns().port);
        let key = real.target()["options"]["api_token"].as_str().unwrap().to_owned();
        Self { ordain, powerdns: KeyHolder { at: real.control, key }, _running: (server, real, folder) }
    }
}

/// What must be equal in a zone or a list of zones.
fn comparable(body: &Value) -> Value {
    if let Some(zones) = body.as_array() {
        let by_id: BTreeMap<_, _> =
            zones.iter().map(|zone| (zone["id"].to_string(), comparable(zone))).collect();
        return json!(by_id);
    }
    // With a filter, PowerDNS 4.7 adds the comments of all other recordsets, without their records.
    let is_compared = |set: &&Value| set["type"] != "SOA" && set["records"] != json!([]);
    let rrsets = body["rrsets"].as_array().map(|sets| {
        let data = |set: &Value| json!([set["ttl"], contents(&set["records"]), contents(&set["comments"])]);
        let by_key = sets
            .iter()
            .filter(is_compared)
            .map(|set| (format!("{} {}", set["name"], set["type"]), data(set)));
        by_key.collect::<BTreeMap<_, _>>()
    });
    let fields =
        ["id", "name", "url", "kind", "account", "catalog", "masters", "dnssec"].map(|field| &body[field]);
    json!([fields, rrsets])
}

#[test]
fn three_hundred_requests_have_the_same_results() {
    let seed = std::env::var("ORDAIN_POWERDNS_SEED").map_or(1, |seed| seed.parse().unwrap());
    let (pair, mut generator) = (Pair::start(), Generator::new(seed));
    let (mut statuses, mut most_rrsets) = (BTreeSet::new(), 0);
    for number in 0..300 {
        let zone = generator.zone();
        let path = format!("{ZONES}/{}", zone.replace('/', "=2F"));
        let current = pair.powerdns.get(&path).body;
        most_rrsets = most_rrsets.max(current["rrsets"].as_array().map_or(0, Vec::len));
        let Request { method, target, body } = generator.request(zone, &path, &current);
        let place = format!("seed {seed}, request {number}: {method} {target} {}", json!(body));

        let [ours, theirs] =
            [&pair.ordain, &pair.powerdns].map(|api| api.request(method, &target, body.as_ref()));
        assert_eq!(ours.status, theirs.status, "{place}\nOrdain: {}\nPowerDNS: {}", ours.text, theirs.text);
        assert_eq!(ours.body["error"].is_string(), ours.status >= 400, "{place}: {}", ours.text);
        assert_eq!(comparable(&ours.body), comparable(&theirs.body), "{place}");
        statuses.insert(ours.status);

        let [ours, theirs] = [&pair.ordain, &pair.powerdns].map(|api| api.get(&path).body);
        assert_eq!(comparable(&ours), comparable(&theirs), "after {place}");
    }
    assert_eq!(Vec::from_iter(statuses), [200, 201, 204, 404, 409, 422]);
    assert!(most_rrsets > 10, "the zones stayed small: {most_rrsets}");
}
