//! Convergence and consistency checks that run after all faults are healed.
//!
//! Only reads are sent, so the deployment has to recover on its own.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use actix_web::http::Method;
use hickory_proto::rr::{Record, RecordType};
use ordain::internal::dns::authority::TransportProtocol;
use ordain::internal::testing::net::{MdnsHandle, question};
use ordain::testing::{ApiClient, Failure};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType as Kind;
use serde_json::Value;
use tokio::time::{Instant, sleep, sleep_until};

use super::catalog_consumer::CATALOG;
use super::model::{Request, Verdict, Zone, ZoneState};
use super::region::{AUDIT_INTERVAL, Region, SERVERS};
use super::rollback::LABELS;
use super::servers::serial;
use super::{fail_over, foreign_zone};

const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The time that the producers may need to share out the shards again.
const AUDIT_SLACK: Duration = Duration::from_secs(4);
/// How long the audit stalls if a worker was killed while it handled a page.
const PASS_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Record data by name and type.
type Content = BTreeMap<(String, String), BTreeSet<String>>;

pub(super) struct FinalChecks<'a> {
    pub(super) region: &'a Rc<Region>,
    /// Each client's expected zones and request log.
    pub(super) known: &'a [(Vec<Zone>, Vec<Request>)],
    /// Zones that a restore may have left on the name servers.
    pub(super) left_behind: &'a BTreeSet<String>,
}

impl FinalChecks<'_> {
    pub(super) async fn check_all(&self) -> Result<(), Failure> {
        self.region.trace.note("all faults healed");
        self.region.heal();
        self.region.wait_all_serving().await;
        fail_over::check_resumed(self.region).await;
        let Some((api, _)) = self.region.api(0) else { return Err("no API is running".into()) };
        self.settled(&api).await?;
        // The writers that run during a restore may delete any zone, including the alias's.
        super::aliases::check_resolved(self.region, &api, self.known.is_empty()).await?;
        // Only the audit finds a zone that a server lost while it was ACTIVE.
        sleep(AUDIT_INTERVAL + AUDIT_SLACK).await;
        let mut zones = self.settled(&api).await?;
        if let Some(died_at) = self.region.worker_died_at.get()
            && !zones.iter().all(|zone| self.has_serial_everywhere(zone))
        {
            sleep_until(died_at + PASS_TIMEOUT + AUDIT_INTERVAL + AUDIT_SLACK).await;
            zones = self.settled(&api).await?;
        }
        let tenants = list(&api, &format!("/v2/zones?name={}", foreign_zone::ZONE), "zones").await?;
        foreign_zone::check(self.region, tenants.first().and_then(|zone| zone["status"].as_str()));
        self.servers(&api, &zones).await?;
        self.clients(&api, &zones).await?;
        self.history(&api, &zones).await
    }

    fn has_serial_everywhere(&self, zone: &Value) -> bool {
        let Ok(name) = Name::parse(&text(zone, "name")) else { return false };
        let serial =
            |server| self.region.server(server).serial(&name).map(|serial| u64::from(serial.number()));
        (1..=SERVERS).all(|server| serial(server) == zone["serial"].as_u64())
    }

    /// Waits until all zones are ACTIVE and returns them. The one with a foreign zone's name does not count.
    async fn settled(&self, api: &ApiClient) -> Result<Vec<Value>, Failure> {
        let end = Instant::now() + SETTLE_TIMEOUT;
        loop {
            let mut zones = list(api, "/v2/zones?limit=1000", "zones").await?;
            zones.retain(|zone| zone["name"] != foreign_zone::ZONE || zone["action"] == "DELETE");
            let unsettled: Vec<String> = zones
                .iter()
                .filter(|zone| zone["status"] != "ACTIVE")
                .map(|zone| {
                    format!("{} {}/{}", text(zone, "name"), text(zone, "action"), text(zone, "status"))
                })
                .collect();
            if unsettled.is_empty() {
                return Ok(zones);
            }
            if Instant::now() >= end {
                self.region
                    .trace
                    .violation("L1", format_args!("not settled within {SETTLE_TIMEOUT:?}: {unsettled:?}"));
                return Ok(zones);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Checks that each name server has exactly the records that the API shows.
    async fn servers(&self, api: &ApiClient, zones: &[Value]) -> Result<(), Failure> {
        let trace = &self.region.trace;
        let mut shown = BTreeMap::new();
        for zone in zones.iter().filter(|zone| zone["status"] == "ACTIVE") {
            let target = format!("/v2/zones/{}/recordsets?limit=1000", text(zone, "id"));
            let mut content = Content::new();
            for set in
                list(api, &target, "recordsets").await?.into_iter().filter(|set| set["type"] != "ALIAS")
            {
                let records = set["records"].as_array().into_iter().flatten().filter_map(Value::as_str);
                // A recovered TXT record has quotes, and the servers' text has none.
                let records = records.map(|record| record.trim_matches('"').to_owned());
                content.insert((text(&set, "name"), text(&set, "type")), records.collect());
            }
            shown.insert(Name::parse(&text(zone, "name"))?, (zone["serial"].as_u64(), content));
        }
        for (name, (_, content)) in &shown {
            self.caches(name, content).await?;
        }
        for server in 1..=SERVERS {
            let mut served = self.region.server(server).zones();
            for (name, (number, content)) in &shown {
                let records = served.remove(name).unwrap_or_default();
                if serial(&records).map(u64::from) != *number || by_set(&records) != *content {
                    let (has, records) = (serial(&records), by_set(&records));
                    trace.violation(
                        "E1",
                        format_args!("server {server} has {has:?} {records:?} of {name}, the API {number:?} {content:?}"),
                    );
                }
            }
            served.retain(|name, _| {
                ![CATALOG, foreign_zone::ZONE].contains(&name.as_str())
                    && !self.left_behind.contains(name.as_str())
            });
            if zones.iter().all(|zone| zone["status"] == "ACTIVE") && !served.is_empty() {
                trace.violation(
                    "E2",
                    format_args!("server {server} still has {:?}", served.keys().collect::<Vec<_>>()),
                );
            }
        }
        Ok(())
    }

    /// Checks what each mdns answers from memory. A transfer or an SOA query would make it read the database.
    async fn caches(&self, zone: &Name, content: &Content) -> Result<(), Failure> {
        for responder in self.region.responders() {
            let mdns = MdnsHandle::default();
            mdns.put(Some(responder));
            for label in LABELS {
                let name = Name::parse(&format!("{label}.{zone}"))?;
                let query = question(&name, RecordType::A).ok_or("invalid name")?;
                let answers = mdns.ask(&query, TransportProtocol::Udp).await;
                let served = answers.iter().flat_map(|message| &message.answers);
                let served: BTreeSet<String> = served.map(|record| record.data.to_string()).collect();
                let wanted = content.get(&(name.to_string(), "A".to_owned())).cloned().unwrap_or_default();
                if served != wanted {
                    self.region
                        .trace
                        .violation("E6", format_args!("mdns has {served:?} for {name}, not {wanted:?}"));
                }
            }
        }
        Ok(())
    }

    /// Checks that every acknowledged change is present. A change with an unknown outcome may be present or absent.
    async fn clients(&self, api: &ApiClient, zones: &[Value]) -> Result<(), Failure> {
        let trace = &self.region.trace;
        for zone in self.known.iter().flat_map(|(zones, _)| zones) {
            let found =
                zones.iter().find(|found| zone.id.as_ref().is_some_and(|id| found["id"] == id.as_str()));
            match (zone.existence, found) {
                (ZoneState::Exists, None) => trace.violation("E3", format_args!("{} is lost", zone.name)),
                (ZoneState::Deleted, Some(_)) => {
                    trace.violation("E4", format_args!("{} is still there", zone.name));
                }
                _ => {}
            }
            let Some(found) = found else { continue };
            let target = format!("/v2/zones/{}/recordsets?type=A&limit=1000", text(found, "id"));
            let present = list(api, &target, "recordsets").await?;
            for set in &zone.sets {
                let now = present.iter().find(|found| found["name"] == set.name.as_str());
                let now = now.and_then(|found| found["records"][0].as_str());
                if !set.allows(now) {
                    trace.violation("E5", format_args!("{} has {now:?}, not {:?}", set.name, set.states));
                }
            }
        }
        Ok(())
    }

    /// Checks that acknowledged changes were applied exactly once, and rejected ones never.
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
        let zone_exists = |request: &&Request| zones.iter().any(|zone| zone["id"] == request.zone.as_str());
        for request in self.known.iter().flat_map(|(_, requests)| requests).filter(zone_exists) {
            let times = done.get(&(request.zone.clone(), request.id.clone())).copied().unwrap_or_default();
            let is_right = match request.verdict {
                Verdict::Done => times == 1,
                Verdict::Refused => times == 0,
                Verdict::Unknown => times <= 1,
            };
            if !is_right {
                let Request { id, verdict, .. } = request;
                self.region
                    .trace
                    .violation("O2", format_args!("{id}, {verdict:?}, was applied {times} times"));
            }
        }
        Ok(())
    }
}

fn text(value: &Value, member: &str) -> String {
    value[member].as_str().unwrap_or_default().to_owned()
}

pub(super) async fn list(api: &ApiClient, target: &str, collection: &str) -> Result<Vec<Value>, Failure> {
    let (status, mut body) = api.json(Method::GET, target, None).await?;
    match body[collection].take() {
        Value::Array(items) if status == 200 => Ok(items),
        _ => Err(format!("GET {target}: {status} {body}").into()),
    }
}

fn by_set(records: &[Record]) -> Content {
    let mut content = Content::new();
    // The API does not list the records that signing adds.
    let is_listed = |record: &&Record| !Kind::from_number(record.record_type().into()).is_signing_data();
    for record in records.iter().filter(is_listed) {
        let key = (record.name.to_ascii().to_ascii_lowercase(), record.record_type().to_string());
        content.entry(key).or_default().insert(record.data.to_string());
    }
    content
}
