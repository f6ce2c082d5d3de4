//! The PowerDNS API where it meets the rest of Ordain. `tests/servers/nameservers/powerdns_api` compares it with PowerDNS.

mod by_name;
mod cryptokeys;
mod rrsets;
mod zones;

use ordain::testing::{Spec, Wire, World};
use ordain_config::Settings;
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::reply::Reply;
use crate::support::{Caller, Rig};

const ZONE: &str = "/api/v1/servers/localhost/zones/example.org.";
const ORIGIN: &str = "example.org.";
const WWW: &str = "www.example.org.";

async fn rig(wire: &Wire) -> Rig {
    start(Spec::held().over(wire), |_| ()).await
}

async fn start(spec: Spec, change: impl FnOnce(&mut Settings)) -> Rig {
    let spec = spec.ns_records(&["ns1.example.net.", "ns2.example.net."]).with_settings(change);
    let world = World::start(spec.with_settings(|settings| settings.api.powerdns = true)).await.unwrap();
    Rig { store: world.store().clone(), world }
}

async fn until_active(rig: &Rig, zone: &str) {
    let path = format!("/v2/zones/{zone}");
    let is_active = async || Ok(rig.member().get(&path).await.body["status"] == "ACTIVE");
    rig.world.until("the zone to be ACTIVE", is_active).await.unwrap();
}

fn replace(name: &str, kind: &str, contents: &[&str]) -> Value {
    let records: Vec<_> = contents.iter().map(|content| json!({"content": content})).collect();
    json!({"name": name, "type": kind, "changetype": "REPLACE", "ttl": 3600, "records": records})
}

async fn patch(caller: Caller<'_>, rrsets: &[Value]) -> Reply {
    caller.patch(ZONE, json!({"rrsets": rrsets})).await
}

/// The records of `ZONE` as `NAME TYPE CONTENT`, without those of the pool.
async fn records(caller: Caller<'_>) -> Vec<String> {
    let zone = caller.read(ZONE).await;
    let mut lines = Vec::new();
    for set in zone["rrsets"].as_array().unwrap() {
        let [name, kind] = ["name", "type"].map(|member| set[member].as_str().unwrap());
        if name != ORIGIN || !matches!(kind, "SOA" | "NS") {
            let contents =
                set["records"].as_array().unwrap().iter().map(|record| record["content"].as_str().unwrap());
            lines.push(format!("{name} {kind} {}", contents.collect::<Vec<_>>().join(", ")));
        }
    }
    lines
}
