//! A client that changes its own zones and tracks their expected content.
//!
//! Invariants: acknowledged changes are applied and rejected ones are not. When a kill leaves the outcome of a change
//! unknown, the zone is not changed again and must end in the state before or after that change.

use std::fmt;
use std::net::SocketAddr;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use serde_json::{Value, json};

use super::draw::{self, Sets};
use super::http::{Heard, get, send};
use crate::support::wait::until_some;
use crate::support::zones::IMPORTS;

/// Maximum number of zones in use at a time.
const LIVE: usize = 5;

/// A zone and its possible states. `None` means that the zone does not exist.
#[derive(Debug)]
pub(crate) struct Zone {
    pub(crate) name: String,
    /// Empty if the API has not returned the zone's id.
    path: String,
    pub(crate) states: Vec<Option<Sets>>,
    /// The zone's content at some earlier serials.
    past: Vec<(u64, Sets)>,
}

#[derive(Debug)]
pub(crate) struct Operator {
    number: usize,
    api: SocketAddr,
    random: StdRng,
    zones: Vec<Zone>,
    /// Pending imports and the zones they will create.
    imports: Vec<(String, Zone)>,
    made: usize,
    done: std::collections::BTreeMap<&'static str, usize>,
}

impl Zone {
    fn new(name: String, path: String, states: Vec<Option<Sets>>) -> Self {
        Self { name, path, states, past: Vec::new() }
    }

    /// The zone's recordsets, if it exists and its state is known.
    fn sets(&self) -> Option<&Sets> {
        match self.states.as_slice() {
            [Some(sets)] => Some(sets),
            _ => None,
        }
    }

    /// The zone's API path.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    fn settle(&mut self, heard: &Heard, after: Option<Sets>) {
        match heard {
            Heard::Done(_) => self.states = vec![after],
            Heard::Refused(status, why) => panic!("{}: {status} {why}\n{:?}", self.name, self.states),
            Heard::Unclear => self.states.push(after),
        }
    }
}

impl Operator {
    pub(crate) fn new(number: usize, api: SocketAddr, random: StdRng) -> Self {
        Self { number, api, random, zones: vec![], imports: vec![], made: 0, done: Default::default() }
    }

    /// The names of this operator's zones.
    pub(crate) fn names(&self) -> impl Iterator<Item = String> {
        self.zones.iter().map(|zone| zone.name.clone())
    }

    /// Makes one random change.
    pub(crate) fn change(&mut self) {
        self.see_to_imports(false);
        let live: Vec<usize> = (0..self.zones.len()).filter(|at| self.zones[*at].sets().is_some()).collect();
        let (kind, is_room) = (self.random.random_range(0..100), live.len() + self.imports.len() < LIVE);
        let Some(at) = live.choose(&mut self.random).copied() else { return self.create() };
        self.remember(at);
        let what = match kind {
            0..8 if is_room => return self.create(),
            8..14 if is_room => return self.import(),
            0..18 => self.delete(at),
            18..23 => self.update(at),
            23..30 => self.roll_back(at),
            30..45 => self.change_many(at),
            _ => self.change_one(at),
        };
        *self.done.entry(what).or_default() += 1;
    }

    /// Returns a new name or reuses that of a deleted zone, whose last serial the name servers may still hold.
    fn free_name(&mut self) -> String {
        let gone = self.zones.iter().position(|zone| zone.states == [None]);
        if let Some(at) = gone.filter(|_| self.random.random_bool(0.5)) {
            let zone = self.zones.swap_remove(at);
            until_some(&format!("{} to be gone", zone.name), || {
                (get(self.api, &zone.path).status == 404).then_some(())
            });
            return zone.name;
        }
        self.made += 1;
        format!("zone{}.operator{}.example.", self.made, self.number)
    }

    fn create(&mut self) {
        let name = self.free_name();
        let body = json!({"name": name, "email": "admin@example.org", "ttl": 3600});
        let heard = send(self.api, "POST", "/v2/zones", &body);
        let mut zone = Zone::new(name, path_of("/v2/zones", &heard), vec![None]);
        zone.settle(&heard, Some(Sets::new()));
        self.zones.push(zone);
        *self.done.entry("zones made").or_default() += 1;
    }

    fn import(&mut self) {
        let name = self.free_name();
        let slots = (0..self.random.random_range(1..30)).map(|_| draw::slot(&mut self.random));
        let sets: Sets =
            slots.collect::<Vec<_>>().into_iter().map(|at| (at, draw::set(at, &mut self.random))).collect();
        let head = format!(
            "$ORIGIN {name}\n$TTL 3600\n@ IN SOA ns.example.net. admin.example.org. 7 3600 600 86400 60\n"
        );
        let heard = send(self.api, "POST", IMPORTS, &json!({"zonefile": head + &draw::lines(&name, &sets)}));
        let path = path_of(IMPORTS, &heard);
        let mut zone = Zone::new(name, String::new(), vec![None]);
        zone.settle(&heard, Some(sets));
        match path.is_empty() {
            true => self.zones.push(zone),
            false => self.imports.push((path, zone)),
        }
        *self.done.entry("imports").or_default() += 1;
    }

    /// Adopts the zones of finished imports. Every import must succeed.
    fn see_to_imports(&mut self, wait: bool) {
        for (path, mut zone) in std::mem::take(&mut self.imports) {
            let ended = || Some(get(self.api, &path).body).filter(|shown| shown["status"] != "PENDING");
            let Some(shown) = (if wait { Some(until_some(&path, ended)) } else { ended() }) else {
                self.imports.push((path, zone));
                continue;
            };
            assert_eq!(shown["status"], "COMPLETE", "{}: {shown}", zone.name);
            zone.path = format!("/v2/zones/{}", shown["zone_id"].as_str().unwrap());
            self.zones.push(zone);
        }
    }

    fn delete(&mut self, at: usize) -> &'static str {
        let heard = send(self.api, "DELETE", &self.zones[at].path, &Value::Null);
        self.zones[at].settle(&heard, None);
        "zones deleted"
    }

    /// Changes zone fields that do not affect the tracked recordsets.
    fn update(&mut self, at: usize) -> &'static str {
        let number: u32 = self.random.random_range(1..=9);
        let body = match self.random.random_range(0..3) {
            0 => json!({"ttl": number * 600}),
            1 => json!({"email": format!("admin{number}@example.org")}),
            _ => json!({"description": format!("number {number}"), "ttl": 3600}),
        };
        let heard = send(self.api, "PATCH", &self.zones[at].path, &body);
        assert!(!matches!(heard, Heard::Refused(..)), "{heard:?}");
        "zones updated"
    }

    /// Rolls a zone back to an earlier serial, unless that serial has left its history.
    fn roll_back(&mut self, at: usize) -> &'static str {
        let zone = &mut self.zones[at];
        let Some((serial, then)) = zone.past.choose(&mut self.random).cloned() else {
            return self.change_one(at);
        };
        let heard =
            send(self.api, "POST", &format!("{}/tasks/rollback", zone.path), &json!({"serial": serial}));
        match heard {
            Heard::Refused(409, why) if why.contains("serial_unreachable") => "rollbacks refused",
            heard => {
                zone.settle(&heard, Some(then));
                "rollbacks"
            }
        }
    }

    fn change_many(&mut self, at: usize) -> &'static str {
        let zone = &mut self.zones[at];
        let mut sets = zone.sets().cloned().unwrap_or_default();
        let mut slots: Vec<usize> =
            (0..self.random.random_range(2..8)).map(|_| draw::slot(&mut self.random)).collect();
        slots.sort_unstable();
        slots.dedup();
        let mut items = Vec::new();
        for slot in slots {
            let new = draw::set(slot, &mut self.random);
            let mut item = draw::body(slot, &zone.name, &new);
            let op = match (sets.contains_key(&slot), self.random.random_range(0..3)) {
                (true, 0) => "delete",
                (true, 1) => "replace",
                (false, 0..2) => "create",
                _ => "upsert",
            };
            item["op"] = op.into();
            if op == "delete" {
                item = json!({"op": op, "name": item["name"], "type": item["type"]});
                sets.remove(&slot);
            } else {
                sets.insert(slot, new);
            }
            items.push(item);
        }
        let heard = send(self.api, "POST", &format!("{}/changesets", zone.path), &json!({"changes": items}));
        zone.settle(&heard, Some(sets));
        "change sets"
    }

    fn change_one(&mut self, at: usize) -> &'static str {
        let (api, zone, slot) = (self.api, &mut self.zones[at], draw::slot(&mut self.random));
        let (mut sets, new) = (zone.sets().cloned().unwrap_or_default(), draw::set(slot, &mut self.random));
        let recordsets = format!("{}/recordsets", zone.path);
        let mut body = draw::body(slot, &zone.name, &new);
        if sets.insert(slot, new).is_none() {
            let heard = send(api, "POST", &recordsets, &body);
            zone.settle(&heard, Some(sets));
            return "recordsets made";
        }
        let query = format!("{recordsets}?name={}&type={}", draw::name(slot, &zone.name), draw::kind(slot));
        let found = get(api, &query).body;
        let id = found["recordsets"][0]["id"].as_str();
        let path = format!("{recordsets}/{}", id.unwrap_or_else(|| panic!("{query} is missing: {found}")));
        if self.random.random_bool(0.35) {
            let heard = send(api, "DELETE", &path, &Value::Null);
            sets.remove(&slot);
            zone.settle(&heard, Some(sets));
            return "recordsets deleted";
        }
        body.as_object_mut().unwrap().retain(|key, _| key == "ttl" || key == "records");
        let heard = send(api, "PUT", &path, &body);
        zone.settle(&heard, Some(sets));
        "recordsets replaced"
    }

    /// Records the zone's content and serial as a rollback target, if the zone is ACTIVE.
    fn remember(&mut self, at: usize) {
        let zone = &mut self.zones[at];
        let Some(sets) = zone.sets().cloned().filter(|_| self.random.random_bool(0.5)) else { return };
        let shown = get(self.api, &zone.path).body;
        if shown["status"] == "ACTIVE" {
            zone.past.push((shown["serial"].as_u64().unwrap(), sets));
        }
    }

    /// Waits, without intervening, until no zone is pending. Returns the zones with their remaining possible states.
    pub(crate) fn settled(&mut self) -> Vec<Zone> {
        self.see_to_imports(true);
        let api = self.api;
        for zone in &mut self.zones {
            if zone.path.is_empty() {
                // Whether the zone exists is only certain once no creation or import can be in flight.
                nothing_is_stuck(api);
                let found = get(api, &format!("/v2/zones?name={}", zone.name)).body;
                match found["zones"][0]["id"].as_str() {
                    Some(id) => zone.path = format!("/v2/zones/{id}"),
                    None => {
                        assert!(zone.states.contains(&None), "{} is missing", zone.name);
                        zone.states = vec![None];
                        continue;
                    }
                }
            }
            let is_there = until_some(&format!("{} to settle", zone.path), || {
                let shown = get(api, &zone.path);
                match shown.body["status"].as_str() {
                    _ if shown.status == 404 => Some(false),
                    Some("ACTIVE") => Some(true),
                    _ => None,
                }
            });
            zone.states.retain(|state| state.is_some() == is_there);
            assert!(!zone.states.is_empty(), "{}: unexpected state (exists: {is_there})", zone.name);
        }
        std::mem::take(&mut self.zones)
    }
}

impl fmt::Display for Operator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let doubtful = self.zones.iter().filter(|zone| zone.states.len() > 1).count();
        write!(f, "operator {}: {:?}, {doubtful} zones with an answer missing", self.number, self.done)
    }
}

fn path_of(collection: &str, heard: &Heard) -> String {
    match heard {
        Heard::Done(body) => format!("{collection}/{}", body["id"].as_str().unwrap()),
        _ => String::new(),
    }
}

/// Waits until no zone, recordset or import is PENDING or in ERROR.
pub(crate) fn nothing_is_stuck(api: SocketAddr) {
    for (path, collection) in [(IMPORTS, "imports"), ("/v2/zones", "zones"), ("/v2/recordsets", "recordsets")]
    {
        for status in ["PENDING", "ERROR"] {
            let path = format!("{path}?status={status}&limit=1");
            until_some(&path, || (get(api, &path).body[collection] == json!([])).then_some(()));
        }
    }
}
