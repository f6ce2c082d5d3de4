//! Clients that change zones and look at what becomes of them.
//!
//! Each has zones of its own, and names of its own in a zone that all change.
//!
//! Invariants: a client knows what has to be there ([`Zone`]); what is not refused for a reason is done.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use actix_web::http::Method;
use hickory_proto::rr::RecordType;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::model::{Request, Set, Standing, Verdict, Zone};
use super::region::{Region, SERVERS};
use super::schedule_rng::Dice;
use crate::domain::dns::name::Name;
use crate::domain::dns::serial::Serial;

/// How long a client waits for an answer.
const PATIENCE: Duration = Duration::from_secs(70);
/// Names that a client has in a zone.
const NAMES: usize = 3;
/// Zones that a client has at a time.
const ZONES: usize = 2;

/// One client.
pub(super) struct Client {
    region: Rc<Region>,
    number: usize,
    dice: Dice,
    last: usize,
    pub(super) zones: Vec<Zone>,
    pub(super) requests: Vec<Request>,
    /// Zones whose servers were made to forget them, for all clients.
    forgotten: Rc<RefCell<Vec<String>>>,
}

/// What came of a request.
struct Answer {
    verdict: Verdict,
    status: u16,
    request: Option<String>,
    body: Value,
}

impl Client {
    pub(super) fn new(
        region: &Rc<Region>,
        number: usize,
        dice: Dice,
        shared: &Zone,
        forgotten: &Rc<RefCell<Vec<String>>>,
    ) -> Self {
        let (zones, requests) = (vec![shared.clone()], Vec::new());
        let (region, forgotten) = (Rc::clone(region), Rc::clone(forgotten));
        Self { region, number, dice, last: 0, zones, requests, forgotten }
    }

    /// Does `steps` things, one after the other.
    pub(super) async fn run(mut self, steps: usize) -> Self {
        for _ in 0..steps {
            let pause =
                if self.dice.percent(40) { self.dice.millis(0..=50) } else { self.dice.millis(50..=2500) };
            sleep(pause).await;
            let at = self.dice.below(self.zones.len());
            match self.dice.below(100) {
                0..10 => self.create_zone().await,
                10..15 if at > 0 => self.delete_zone(at).await,
                15..40 => self.look(at).await,
                _ => self.change_set(at).await,
            }
        }
        self
    }

    async fn ask(&mut self, method: Method, target: &str, body: Option<&Value>) -> Option<Answer> {
        let (api, life) = self.region.api(self.dice.below(16))?;
        let sent = timeout(PATIENCE, api.send(method.clone(), target, body));
        let unclear = Answer { verdict: Verdict::Unclear, status: 0, request: None, body: Value::Null };
        let reply = tokio::select! {
            biased;
            () = life.ended() => return Some(unclear),
            reply = sent => reply,
        };
        let trace = &self.region.trace;
        let reply = match reply {
            Ok(Ok(reply)) => reply,
            Ok(Err(failure)) => {
                trace.wrong("A1", format_args!("{method} {target}: {failure}"));
                return Some(unclear);
            }
            Err(_) => {
                trace.wrong("A2", format_args!("{method} {target} is not answered"));
                return Some(unclear);
            }
        };
        let status = reply.status.as_u16();
        let verdict = match status {
            200..300 => Verdict::Done,
            400..500 => Verdict::Refused,
            _ => Verdict::Unclear,
        };
        let request = reply.headers.get("x-openstack-request-id").and_then(|id| id.to_str().ok());
        let body = serde_json::from_slice(&reply.body).unwrap_or(Value::Null);
        Some(Answer { verdict, status, request: request.map(str::to_owned), body })
    }

    /// Asks for a change and says what became of it; `None` if nobody could be asked.
    async fn change(&mut self, method: Method, target: &str, body: Option<&Value>) -> Option<Answer> {
        let answer = self.ask(method.clone(), target, body).await?;
        let (number, status) = (self.number, answer.status);
        let shown = body.map_or_else(String::new, Value::to_string);
        self.region.trace.change(format_args!("client {number}: {method} {target} {shown} -> {status}"));
        Some(answer)
    }

    fn refused(&self, what: &str, answer: &Answer) {
        let (status, body) = (answer.status, &answer.body);
        self.region
            .trace
            .wrong("O1", format_args!("client {}: {what} is refused: {status} {body}", self.number));
    }

    async fn create_zone(&mut self) {
        let name = format!("c{}z{}.test.", self.number, self.dice.below(ZONES));
        let known = self.zones.iter().rev().find(|zone| zone.name == name).map(|zone| zone.standing);
        if known.is_some_and(|standing| standing != Standing::Gone) {
            return;
        }
        let body = json!({ "name": name, "email": "admin@example.org" });
        let Some(answer) = self.change(Method::POST, "/v2/zones", Some(&body)).await else { return };
        let id = answer.body.get("id").and_then(Value::as_str).unwrap_or_default().to_owned();
        match answer.verdict {
            Verdict::Done => self.zones.push(Zone::of(name, id)),
            // The one before it may still be on its way out.
            Verdict::Refused if answer.status == 409 && known.is_some() => {}
            Verdict::Refused => self.refused("a new zone", &answer),
            Verdict::Unclear => {
                self.zones.push(Zone { id: None, standing: Standing::Unclear, ..Zone::of(name, id) });
            }
        }
    }

    async fn delete_zone(&mut self, at: usize) {
        let Some((target, _)) = self.target(at) else { return };
        let Some(answer) = self.change(Method::DELETE, &target, None).await else { return };
        match answer.verdict {
            Verdict::Done => self.zones[at].standing = Standing::Gone,
            Verdict::Refused => self.refused("a deletion", &answer),
            Verdict::Unclear => self.zones[at].standing = Standing::Unclear,
        }
    }

    /// The path of a zone that is there for certain, and its id.
    fn target(&self, at: usize) -> Option<(String, String)> {
        let zone = self.zones.get(at).filter(|zone| zone.standing == Standing::There)?;
        let id = zone.id.clone()?;
        Some((format!("/v2/zones/{id}"), id))
    }

    async fn change_set(&mut self, at: usize) {
        let Some((target, zone_id)) = self.target(at) else { return };
        let name = format!("c{}n{}.{}", self.number, self.dice.below(NAMES), self.zones[at].name);
        let sets = &mut self.zones[at].sets;
        let place = sets.iter().position(|set| set.name == name).unwrap_or_else(|| {
            sets.push(Set::new(name.clone()));
            sets.len() - 1
        });
        let set = sets[place].clone();
        if !set.is_clear() {
            return;
        }
        self.last += 1;
        let record = format!("10.{}.{}.{}", self.number, self.last / 256, self.last % 256);
        let removes = self.dice.percent(25);
        let (method, target, wanted) = match (&set.id, removes) {
            (None, _) => (Method::POST, format!("{target}/recordsets"), Some(record)),
            (Some(id), false) => (Method::PUT, format!("{target}/recordsets/{id}"), Some(record)),
            (Some(id), true) => (Method::DELETE, format!("{target}/recordsets/{id}"), None),
        };
        let body = wanted.as_ref().map(|record| match method {
            Method::POST => json!({ "name": name, "type": "A", "records": [record] }),
            _ => json!({ "records": [record] }),
        });
        let Some(answer) = self.change(method, &target, body.as_ref()).await else { return };
        if answer.verdict == Verdict::Refused {
            self.refused("a change of a recordset", &answer);
        }
        if let Some(id) = answer.request.clone() {
            self.requests.push(Request { id, zone: zone_id, verdict: answer.verdict });
        }
        let set = &mut self.zones[at].sets[place];
        if answer.verdict == Verdict::Done {
            let id = answer.body.get("id").and_then(Value::as_str).map(str::to_owned);
            set.id = if wanted.is_some() { id } else { None };
        }
        set.settle(answer.verdict, wanted);
    }

    /// Looks at a zone: its serial may not go back, and if it is ACTIVE, every server has what this client was told is done.
    async fn look(&mut self, at: usize) {
        let Some((target, _)) = self.target(at) else { return };
        let Some(answer) = self.ask(Method::GET, &target, None).await else { return };
        match answer.verdict {
            Verdict::Done => {}
            Verdict::Refused => return self.refused("a look at a zone", &answer),
            Verdict::Unclear => return,
        }
        let (trace, zone) = (&self.region.trace, &mut self.zones[at]);
        let number = answer.body.get("serial").and_then(Value::as_u64).and_then(|n| u32::try_from(n).ok());
        let Some(shown) = number else { return };
        let before = zone.serial.replace(shown);
        if before.is_some_and(|before| !Serial::new(shown).is_at_least(Serial::new(before))) {
            trace.wrong("S1", format_args!("{} goes back from {before:?} to {shown} on the API", zone.name));
        }
        let is_active = answer.body.get("status").and_then(Value::as_str) == Some("ACTIVE");
        if !is_active || self.forgotten.borrow().contains(&zone.name) {
            return;
        }
        let Ok(origin) = Name::parse(&zone.name) else { return };
        for server in 1..=SERVERS {
            let fake = self.region.server(server);
            for set in zone.sets.iter().filter(|set| set.is_clear()) {
                let Ok(name) = Name::parse(&set.name) else { continue };
                let held = fake.records(&origin, &name, RecordType::A);
                let held = held.first().map(|record| record.data.to_string());
                if held.as_deref() != set.record() {
                    let (name, wanted) = (&set.name, set.record());
                    trace.wrong(
                        "Z2",
                        format_args!(
                            "{} is ACTIVE, but server {server} has {held:?} for {name}, not {wanted:?}",
                            zone.name
                        ),
                    );
                }
            }
        }
    }
}
