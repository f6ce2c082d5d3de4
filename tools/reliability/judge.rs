//! The final check: every acknowledged change and confirmed notification is present once, and no zone is stuck.
//!
//! Invariants: the API and the name servers are read after all changes have settled. Every difference is reported.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::time::Duration;

use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::dns::{self, Content};
use crate::ledger::ZONE;
use crate::load::Load;
use crate::nova::Nova;
use crate::oracle::{Losses, Oracle, Records, Zone, ZoneState};
use crate::watch::Serials;

/// Longest that zones may need to settle after the last fault.
const SETTLE: Duration = Duration::from_secs(300);

#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub(crate) zones: usize,
    pub(crate) recordsets: usize,
    pub(crate) records: usize,
    /// Changes with an unknown outcome: applied, and not applied.
    pub(crate) unclear: (usize, usize),
    /// The same for notifications, by instance.
    pub(crate) unclear_instances: (usize, usize),
    pub(crate) losses: Losses,
    /// Zones that a restored database lacks and a name server still has.
    pub(crate) left_behind: usize,
    pub(crate) settled: Duration,
    pub(crate) wrong: Vec<String>,
}

/// Waits until every zone is ACTIVE or gone, then compares.
pub(crate) async fn judge(
    load: &Load,
    nova: &Nova,
    serials: &Serials,
    binds: &[SocketAddr],
) -> anyhow::Result<Findings> {
    let mut findings = Findings::default();
    let begun = Instant::now();
    nova.catch_up().await;
    let listed = loop {
        let listed = load.client.list("/v2/zones?limit=1000", "zones").await;
        match listed {
            Ok(zones) if zones.iter().all(|zone| zone["status"] == "ACTIVE") => break zones,
            Ok(zones) if begun.elapsed() > SETTLE => {
                for zone in zones.iter().filter(|zone| zone["status"] != "ACTIVE") {
                    findings.wrong.push(format!("stuck: {zone}"));
                }
                break zones;
            }
            Err(error) if begun.elapsed() > SETTLE => return Err(error),
            _ => sleep(Duration::from_millis(200)).await,
        }
    };
    findings.settled = begun.elapsed();
    let mut by_name: HashMap<String, Value> = HashMap::new();
    for zone in listed {
        let name = text(&zone["name"]);
        if by_name.insert(name.clone(), zone).is_some() {
            findings.wrong.push(format!("the zone {name} is there twice"));
        }
    }
    // The load has stopped, so the oracle can be taken.
    let oracle =
        std::mem::replace(&mut *load.oracle.lock(), Oracle::new(0, rand::SeedableRng::seed_from_u64(0)));
    findings.losses = oracle.losses;
    let instances = nova.zone();
    for zone in oracle.zones.iter().chain([&instances]) {
        let shown = by_name.remove(&zone.name);
        let expected = match zone.standing {
            ZoneState::There => Some(true),
            ZoneState::Gone => Some(false),
            ZoneState::Coming | ZoneState::Going | ZoneState::Unclear => None,
        };
        if expected.is_some_and(|expected| expected != shown.is_some()) {
            findings
                .wrong
                .push(format!("{} should be {:?}, the API shows {shown:?}", zone.name, zone.standing));
        }
        if expected.is_none() {
            let done = shown.is_some() != zone.id.is_some();
            *(if done { &mut findings.unclear.0 } else { &mut findings.unclear.1 }) += 1;
        }
        match shown {
            Some(shown) => compare(load, serials, binds, zone, &shown, &mut findings).await?,
            None => {
                let mut served = Vec::new();
                for bind in binds {
                    if let Some(serial) = dns::serial(*bind, &zone.name).await? {
                        served.push(format!("{} is gone, but {bind} shows serial {serial}", zone.name));
                    }
                }
                if zone.newer_than_backup {
                    // Ordain leaves these to the operator, who may want to transfer and import them.
                    findings.left_behind += usize::from(!served.is_empty());
                } else {
                    findings.wrong.append(&mut served);
                }
            }
        }
    }
    findings.wrong.extend(by_name.keys().map(|name| format!("unexpected zone {name}")));
    findings.wrong.append(&mut load.wrong.lock());
    Ok(findings)
}

/// Compares one zone's acknowledged changes with the API and with each name server.
async fn compare(
    load: &Load,
    serials: &Serials,
    binds: &[SocketAddr],
    zone: &Zone,
    shown: &Value,
    findings: &mut Findings,
) -> anyhow::Result<()> {
    let (id, name) = (text(&shown["id"]), &zone.name);
    if zone.id.as_ref().is_some_and(|known| *known != id) {
        findings.wrong.push(format!("{name} has another id: {id}"));
    }
    let mut recordsets: BTreeMap<(String, String), Records> = BTreeMap::new();
    let mut expected = Content::new();
    for recordset in load.client.list(&format!("/v2/zones/{id}/recordsets?limit=1000"), "recordsets").await? {
        let key = (text(&recordset["name"]), text(&recordset["type"]));
        if key.1 == "SOA" || key.1 == "NS" {
            continue;
        }
        if recordset["status"] != "ACTIVE" {
            findings.wrong.push(format!("stuck: {recordset}"));
        }
        let records: Vec<_> = recordset["records"].as_array().into_iter().flatten().map(text).collect();
        for record in &records {
            *expected.entry((key.0.clone(), key.1.clone(), record.clone())).or_default() += 1;
        }
        if recordsets.insert(key.clone(), records.into_iter().collect()).is_some() {
            findings.wrong.push(format!("{} {} is there twice", key.0, key.1));
        }
    }
    findings.zones += 1;
    findings.recordsets += recordsets.len();
    findings.records += expected.len();
    for slot in &zone.slots {
        let there = recordsets.remove(&(slot.name.clone(), slot.kind.to_owned()));
        match slot.states.iter().position(|state| *state == there) {
            None => {
                findings.wrong.push(format!("{} should be {:?} and is {there:?}", slot.name, slot.states));
            }
            Some(at) if slot.states.len() > 1 => {
                let unclear =
                    if name == ZONE { &mut findings.unclear_instances } else { &mut findings.unclear };
                *(if at > 0 { &mut unclear.0 } else { &mut unclear.1 }) += 1;
            }
            Some(_) => {}
        }
    }
    findings.wrong.extend(recordsets.keys().map(|key| format!("unexpected recordset {key:?}")));
    for bind in binds {
        let (serial, content) = match dns::transfer(*bind, name).await {
            Ok(got) => got,
            Err(error) => {
                findings.wrong.push(format!("{name} at {bind}: {error:#}"));
                continue;
            }
        };
        if shown["serial"] != serial {
            findings.wrong.push(format!("{name}: the API shows serial {}, {bind} {serial}", shown["serial"]));
        }
        findings.wrong.extend(serials.note(*bind, name, serial));
        for (record, times) in &content {
            if expected.get(record) != Some(times) {
                findings.wrong.push(format!("{bind} shows {record:?} {times} times, the API otherwise"));
            }
        }
        for record in expected.keys().filter(|record| !content.contains_key(*record)) {
            findings.wrong.push(format!("{bind} lacks {record:?}"));
        }
    }
    Ok(())
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
