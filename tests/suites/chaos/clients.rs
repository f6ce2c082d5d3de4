//! Simulated API clients that change zones and verify the results.
//!
//! Each client has its own zones, and its own names in one shared zone. It tracks the expected state in a [`Zone`]
//! model, and any unexpected 4xx response is a violation.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use actix_web::http::Method;
use hickory_proto::rr::RecordType;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::model::{Request, Set, Verdict, Zone, ZoneState};
use super::region::{Region, SERVERS};
use super::schedule_rng::ScheduleRng;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(70);
const NAMES_PER_ZONE: usize = 3;
const ZONES_PER_CLIENT: usize = 2;

pub(super) struct Client {
    region: Rc<Region>,
    number: usize,
    rng: ScheduleRng,
    last: usize,
    pub(super) zones: Vec<Zone>,
    pub(super) requests: Vec<Request>,
    /// Zones that a fault removed from a name server. Shared by all clients.
    lost_zones: Rc<RefCell<Vec<String>>>,
}

struct Response {
    verdict: Verdict,
    status: u16,
    request: Option<String>,
    body: Value,
}

impl Client {
    pub(super) fn new(
        region: &Rc<Region>,
        number: usize,
        rng: ScheduleRng,
        shared: &Zone,
        lost_zones: &Rc<RefCell<Vec<String>>>,
    ) -> Self {
        let (zones, requests) = (vec![shared.clone()], Vec::new());
        let (region, lost_zones) = (Rc::clone(region), Rc::clone(lost_zones));
        Self { region, number, rng, last: 0, zones, requests, lost_zones }
    }

    /// Performs `steps` random operations in sequence.
    pub(super) async fn run(mut self, steps: usize) -> Self {
        for _ in 0..steps {
            let pause =
                if self.rng.percent(40) { self.rng.millis(0..=50) } else { self.rng.millis(50..=2500) };
            sleep(pause).await;
            let at = self.rng.below(self.zones.len());
            match self.rng.below(100) {
                0..10 => self.create_zone().await,
                10..15 if at > 0 => self.delete_zone(at).await,
                15..40 => self.check_zone(at).await,
                _ => self.change_recordset(at).await,
            }
        }
        self
    }

    async fn call(&mut self, method: Method, target: &str, body: Option<&Value>) -> Option<Response> {
        let (api, life) = self.region.api(self.rng.below(16))?;
        let sent = timeout(REQUEST_TIMEOUT, api.send(method.clone(), target, body));
        let unknown = Response { verdict: Verdict::Unknown, status: 0, request: None, body: Value::Null };
        let reply = tokio::select! {
            biased;
            () = life.ended() => return Some(unknown),
            reply = sent => reply,
        };
        let trace = &self.region.trace;
        let reply = match reply {
            Ok(Ok(reply)) => reply,
            Ok(Err(failure)) => {
                trace.violation("A1", format_args!("{method} {target}: {failure}"));
                return Some(unknown);
            }
            Err(_) => {
                trace.violation("A2", format_args!("{method} {target} timed out"));
                return Some(unknown);
            }
        };
        let status = reply.status.as_u16();
        let verdict = match status {
            200..300 => Verdict::Done,
            400..500 => Verdict::Refused,
            _ => Verdict::Unknown,
        };
        let request = reply.headers.get("x-openstack-request-id").and_then(|id| id.to_str().ok());
        let body = serde_json::from_slice(&reply.body).unwrap_or(Value::Null);
        Some(Response { verdict, status, request: request.map(str::to_owned), body })
    }

    /// Sends a write request and traces its status. Returns `None` if no API is running.
    async fn change(&mut self, method: Method, target: &str, body: Option<&Value>) -> Option<Response> {
        let response = self.call(method.clone(), target, body).await?;
        let (number, status) = (self.number, response.status);
        let shown = body.map_or_else(String::new, Value::to_string);
        self.region.trace.change(format_args!("client {number}: {method} {target} {shown} -> {status}"));
        Some(response)
    }

    fn refused(&self, what: &str, response: &Response) {
        let (status, body) = (response.status, &response.body);
        self.region
            .trace
            .violation("O1", format_args!("client {}: {what} was rejected: {status} {body}", self.number));
    }

    async fn create_zone(&mut self) {
        let name = format!("c{}z{}.test.", self.number, self.rng.below(ZONES_PER_CLIENT));
        let known = self.zones.iter().rev().find(|zone| zone.name == name).map(|zone| zone.existence);
        if known.is_some_and(|existence| existence != ZoneState::Deleted) {
            return;
        }
        let body = json!({ "name": name, "email": "admin@example.org" });
        let Some(response) = self.change(Method::POST, "/v2/zones", Some(&body)).await else { return };
        let id = response.body.get("id").and_then(Value::as_str).unwrap_or_default().to_owned();
        match response.verdict {
            Verdict::Done => self.zones.push(Zone::of(name, id)),
            // An earlier zone with this name may still be pending deletion.
            Verdict::Refused if response.status == 409 && known.is_some() => {}
            Verdict::Refused => self.refused("zone creation", &response),
            Verdict::Unknown => {
                self.zones.push(Zone { id: None, existence: ZoneState::Unknown, ..Zone::of(name, id) });
            }
        }
    }

    async fn delete_zone(&mut self, at: usize) {
        let Some((target, _)) = self.target(at) else { return };
        let Some(response) = self.change(Method::DELETE, &target, None).await else { return };
        match response.verdict {
            Verdict::Done => self.zones[at].existence = ZoneState::Deleted,
            Verdict::Refused => self.refused("zone deletion", &response),
            Verdict::Unknown => self.zones[at].existence = ZoneState::Unknown,
        }
    }

    /// Returns the path and id of a zone, if it is known to exist.
    fn target(&self, at: usize) -> Option<(String, String)> {
        let zone = self.zones.get(at).filter(|zone| zone.existence == ZoneState::Exists)?;
        let id = zone.id.clone()?;
        Some((format!("/v2/zones/{id}"), id))
    }

    async fn change_recordset(&mut self, at: usize) {
        let Some((target, zone_id)) = self.target(at) else { return };
        let name = format!("c{}n{}.{}", self.number, self.rng.below(NAMES_PER_ZONE), self.zones[at].name);
        let sets = &mut self.zones[at].sets;
        let index = sets.iter().position(|set| set.name == name).unwrap_or_else(|| {
            sets.push(Set::new(name.clone()));
            sets.len() - 1
        });
        let set = sets[index].clone();
        if !set.is_certain() {
            return;
        }
        self.last += 1;
        let record = format!("10.{}.{}.{}", self.number, self.last / 256, self.last % 256);
        let removes = self.rng.percent(25);
        let (method, target, expected) = match (&set.id, removes) {
            (None, _) => (Method::POST, format!("{target}/recordsets"), Some(record)),
            (Some(id), false) => (Method::PUT, format!("{target}/recordsets/{id}"), Some(record)),
            (Some(id), true) => (Method::DELETE, format!("{target}/recordsets/{id}"), None),
        };
        let body = expected.as_ref().map(|record| match method {
            Method::POST => json!({ "name": name, "type": "A", "records": [record] }),
            _ => json!({ "records": [record] }),
        });
        let Some(response) = self.change(method, &target, body.as_ref()).await else { return };
        if response.verdict == Verdict::Refused {
            self.refused("recordset change", &response);
        }
        if let Some(id) = response.request.clone() {
            self.requests.push(Request { id, zone: zone_id, verdict: response.verdict });
        }
        let set = &mut self.zones[at].sets[index];
        if response.verdict == Verdict::Done {
            let id = response.body.get("id").and_then(Value::as_str).map(str::to_owned);
            set.id = if expected.is_some() { id } else { None };
        }
        set.settle(response.verdict, expected);
    }

    /// Reads a zone. Its serial must not decrease, and if it is ACTIVE, every server must have this client's
    /// acknowledged changes.
    async fn check_zone(&mut self, at: usize) {
        let Some((target, _)) = self.target(at) else { return };
        let Some(response) = self.call(Method::GET, &target, None).await else { return };
        match response.verdict {
            Verdict::Done => {}
            Verdict::Refused => return self.refused("zone read", &response),
            Verdict::Unknown => return,
        }
        let (trace, zone) = (&self.region.trace, &mut self.zones[at]);
        let number = response.body.get("serial").and_then(Value::as_u64).and_then(|n| u32::try_from(n).ok());
        let Some(shown) = number else { return };
        let before = zone.serial.replace(shown);
        if before.is_some_and(|before| !Serial::new(shown).is_at_least(Serial::new(before))) {
            trace.violation(
                "S1",
                format_args!("API serial of {} decreased from {before:?} to {shown}", zone.name),
            );
        }
        let is_active = response.body.get("status").and_then(Value::as_str) == Some("ACTIVE");
        if !is_active || self.lost_zones.borrow().contains(&zone.name) {
            return;
        }
        let Ok(origin) = Name::parse(&zone.name) else { return };
        for server in 1..=SERVERS {
            let fake = self.region.server(server);
            for set in zone.sets.iter().filter(|set| set.is_certain()) {
                let Ok(name) = Name::parse(&set.name) else { continue };
                let served = fake.records(&origin, &name, RecordType::A);
                let served = served.first().map(|record| record.data.to_string());
                if served.as_deref() != set.record() {
                    let (name, expected) = (&set.name, set.record());
                    trace.violation(
                        "Z2",
                        format_args!(
                            "{} is ACTIVE, but server {server} has {served:?} for {name}, not {expected:?}",
                            zone.name
                        ),
                    );
                }
            }
        }
    }
}
