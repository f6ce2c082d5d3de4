//! What has to be true once nothing is broken any more.
//!
//! Invariants: nobody helps: until everything has settled nothing is asked for but what is there.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use actix_web::http::Method;
use hickory_proto::rr::Record;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::model::{Request, Standing, Verdict, Zone};
use super::region::{Region, SERVERS};
use super::servers::serial;
use crate::domain::dns::name::Name;
use crate::testing::{ApiClient, Failure};

/// Within this time everything has to have settled.
const SETTLES: Duration = Duration::from_secs(60);
/// The pause between two looks.
const GLANCE: Duration = Duration::from_millis(500);

/// Records by name and type.
type Content = BTreeMap<(String, String), BTreeSet<String>>;

/// Judges a region that was repaired.
pub(super) struct Judge<'a> {
    pub(super) region: &'a Rc<Region>,
    /// What each client knows.
    pub(super) known: &'a [(Vec<Zone>, Vec<Request>)],
    /// Zones that a server was made to forget: it is told of them again by their next change.
    pub(super) forgotten: &'a [String],
}

impl Judge<'_> {
    pub(super) async fn judge(&self) -> Result<(), Failure> {
        let Some((api, _)) = self.region.api(0) else { return Err("there is no API".into()) };
        self.settled(&api).await?;
        for zone in list(&api, "/v2/zones?limit=1000", "zones").await? {
            if self.forgotten.iter().any(|name| zone["name"] == name.as_str()) {
                let target = format!("/v2/zones/{}", text(&zone, "id"));
                api.json(Method::PATCH, &target, Some(&json!({ "ttl": 4000 }))).await?;
            }
        }
        let zones = self.settled(&api).await?;
        self.servers(&api, &zones).await?;
        self.clients(&api, &zones).await?;
        self.history(&api, &zones).await
    }

    /// The zones, once all of them are ACTIVE.
    async fn settled(&self, api: &ApiClient) -> Result<Vec<Value>, Failure> {
        let end = Instant::now() + SETTLES;
        loop {
            let zones = list(api, "/v2/zones?limit=1000", "zones").await?;
            let open: Vec<String> = zones
                .iter()
                .filter(|zone| zone["status"] != "ACTIVE")
                .map(|zone| {
                    format!("{} {}/{}", text(zone, "name"), text(zone, "action"), text(zone, "status"))
                })
                .collect();
            if open.is_empty() {
                return Ok(zones);
            }
            if Instant::now() >= end {
                self.region.trace.wrong("L1", format_args!("not settled within {SETTLES:?}: {open:?}"));
                return Ok(zones);
            }
            sleep(GLANCE).await;
        }
    }

    /// Each server has what the API shows, record by record, and nothing else.
    async fn servers(&self, api: &ApiClient, zones: &[Value]) -> Result<(), Failure> {
        let trace = &self.region.trace;
        let mut shown = BTreeMap::new();
        for zone in zones.iter().filter(|zone| zone["status"] == "ACTIVE") {
            let target = format!("/v2/zones/{}/recordsets?limit=1000", text(zone, "id"));
            let mut content = Content::new();
            for set in list(api, &target, "recordsets").await? {
                let records = set["records"].as_array().into_iter().flatten().filter_map(Value::as_str);
                content
                    .insert((text(&set, "name"), text(&set, "type")), records.map(str::to_owned).collect());
            }
            shown.insert(Name::parse(&text(zone, "name"))?, (zone["serial"].as_u64(), content));
        }
        for server in 1..=SERVERS {
            let mut held = self.region.server(server).zones();
            for (name, (number, content)) in &shown {
                let records = held.remove(name).unwrap_or_default();
                if serial(&records).map(u64::from) != *number || by_set(&records) != *content {
                    let (has, records) = (serial(&records), by_set(&records));
                    trace.wrong(
                        "E1",
                        format_args!("server {server} has {has:?} {records:?} of {name}, the API {number:?} {content:?}"),
                    );
                }
            }
            if zones.iter().all(|zone| zone["status"] == "ACTIVE") && !held.is_empty() {
                trace.wrong(
                    "E2",
                    format_args!("server {server} still has {:?}", held.keys().collect::<Vec<_>>()),
                );
            }
        }
        Ok(())
    }

    /// What was acknowledged is there, and what was not is there or not.
    async fn clients(&self, api: &ApiClient, zones: &[Value]) -> Result<(), Failure> {
        let trace = &self.region.trace;
        for zone in self.known.iter().flat_map(|(zones, _)| zones) {
            let found =
                zones.iter().find(|found| zone.id.as_ref().is_some_and(|id| found["id"] == id.as_str()));
            match (zone.standing, found) {
                (Standing::There, None) => trace.wrong("E3", format_args!("{} is lost", zone.name)),
                (Standing::Gone, Some(_)) => trace.wrong("E4", format_args!("{} is still there", zone.name)),
                _ => {}
            }
            let Some(found) = found else { continue };
            let target = format!("/v2/zones/{}/recordsets?type=A&limit=1000", text(found, "id"));
            let there = list(api, &target, "recordsets").await?;
            for set in &zone.sets {
                let now = there.iter().find(|found| found["name"] == set.name.as_str());
                let now = now.and_then(|found| found["records"][0].as_str());
                if !set.allows(now) {
                    trace.wrong("E5", format_args!("{} has {now:?}, not {:?}", set.name, set.states));
                }
            }
        }
        Ok(())
    }

    /// Each change that was acknowledged was done once, each that was refused never.
    async fn history(&self, api: &ApiClient, zones: &[Value]) -> Result<(), Failure> {
        let mut done: BTreeMap<(String, String), usize> = BTreeMap::new();
        for zone in zones {
            let id = text(zone, "id");
            for change in list(api, &format!("/v2/zones/{id}/changes?limit=1000"), "changes").await? {
                if let Some(request) = change["request_id"].as_str() {
                    *done.entry((id.clone(), request.to_owned())).or_default() += 1;
                }
            }
        }
        let is_there = |request: &&Request| zones.iter().any(|zone| zone["id"] == request.zone.as_str());
        for request in self.known.iter().flat_map(|(_, requests)| requests).filter(is_there) {
            let times = done.get(&(request.zone.clone(), request.id.clone())).copied().unwrap_or_default();
            let is_right = match request.verdict {
                Verdict::Done => times == 1,
                Verdict::Refused => times == 0,
                Verdict::Unclear => times <= 1,
            };
            if !is_right {
                let Request { id, verdict, .. } = request;
                self.region.trace.wrong("O2", format_args!("{id}, {verdict:?}, was done {times} times"));
            }
        }
        Ok(())
    }
}

fn text(value: &Value, member: &str) -> String {
    value[member].as_str().unwrap_or_default().to_owned()
}

async fn list(api: &ApiClient, target: &str, collection: &str) -> Result<Vec<Value>, Failure> {
    let (status, mut body) = api.json(Method::GET, target, None).await?;
    match body[collection].take() {
        Value::Array(items) if status == 200 => Ok(items),
        _ => Err(format!("GET {target}: {status} {body}").into()),
    }
}

fn by_set(records: &[Record]) -> Content {
    let mut content = Content::new();
    for record in records {
        let place = (record.name.to_ascii().to_ascii_lowercase(), record.record_type().to_string());
        content.entry(place).or_default().insert(record.data.to_string());
    }
    content
}
