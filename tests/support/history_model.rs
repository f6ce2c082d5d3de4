//! Random changes by three writers, against which rollbacks and undos are compared. It runs on each database.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use super::client::{Client as _, Scope as _};
use super::dnssec::transfer;
use super::reply::Reply;
use super::server::Server;

const WRITERS: u64 = 3;
const CHANGES_PER_WRITER: usize = 12;
const UNDONE_CHANGES: usize = 15;
const FIRST_TTL: u64 = 3600;

/// The name and the type of a recordset.
type Key = (String, String);

/// What the API shows of a zone. A recordset has its `ttl`, `records` and `description`.
#[derive(Debug, Clone, PartialEq)]
struct State {
    ttl: u64,
    sets: BTreeMap<Key, Value>,
}

#[derive(Debug)]
enum Change {
    Ttl(u64),
    /// `None` deletes a recordset.
    Sets(Vec<(Key, Option<Value>)>),
}

impl State {
    fn after(mut self, change: &Change) -> Self {
        match change {
            Change::Ttl(ttl) => self.ttl = *ttl,
            Change::Sets(sets) => {
                for (key, set) in sets.iter().cloned() {
                    match set {
                        Some(set) => self.sets.insert(key, set),
                        None => self.sets.remove(&key),
                    };
                }
            }
        }
        self
    }

    /// The lines of a transfer, without the SOA and NS records.
    fn served(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for ((name, kind), set) in &self.sets {
            let ttl = set["ttl"].as_u64().unwrap_or(self.ttl);
            let records = set["records"].as_array().unwrap().iter();
            lines.extend(records.map(|data| format!("{name} {ttl} IN {kind} {}", data.as_str().unwrap())));
        }
        lines.sort();
        lines
    }
}

/// Writes only its own names, so that it knows them whatever the others do.
struct Writer<'a> {
    api: SocketAddr,
    zone: &'a str,
    number: u64,
    rng: StdRng,
    own: State,
}

impl Writer<'_> {
    /// A state of the recordset that differs from its present one, often in one field only.
    fn next_state(&mut self, key: &Key) -> Option<Value> {
        let present = self.own.sets.get(key).cloned();
        let records = match key.1.as_str() {
            "A" => [json!([]), json!(["192.0.2.1"]), json!(["192.0.2.1", "192.0.2.2"])],
            _ => [json!([]), json!(["\"a\""]), json!(["\"b\""])],
        };
        let fields = [
            ("records", records),
            ("ttl", [Value::Null, json!(60), json!(90)]),
            ("description", [Value::Null, json!("one"), json!("two")]),
        ];
        loop {
            let mut set = present.clone().unwrap_or_else(|| json!({}));
            for (field, values) in &fields {
                if present.is_none() || self.rng.random_bool(0.35) {
                    set[field] = values.choose(&mut self.rng).unwrap().clone();
                }
            }
            let next = self.rng.random_bool(0.85).then_some(set);
            if next != present {
                return next;
            }
        }
    }

    /// Makes a random change, and returns it with the id of its request.
    fn write(&mut self) -> (String, Change) {
        let mut keys = Vec::new();
        for (label, kind) in [("a", "A"), ("a", "TXT"), ("b", "A")] {
            keys.push((format!("{label}{}.example.org.", self.number), kind.to_owned()));
        }
        let route = self.rng.random_range(0..6);
        let count = if route > 3 { self.rng.random_range(1..=keys.len()) } else { 1 };
        let chosen = Vec::from_iter(keys.sample(&mut self.rng, count).cloned());
        let sets = Vec::from_iter(chosen.into_iter().map(|key| {
            let next = self.next_state(&key);
            (key, next)
        }));
        let api = self.api.in_zone(self.zone);
        let (reply, change) = match route {
            0 => {
                let ttl = self.rng.random_range(100..1_000_000);
                (api.patch("", json!({"ttl": ttl})), Change::Ttl(ttl))
            }
            1..=3 => (self.single_call(&sets[0].0, sets[0].1.as_ref()), Change::Sets(sets)),
            _ => {
                let item = |(key, set): &(Key, Option<Value>)| {
                    let mut item = named(key, set.as_ref());
                    item["op"] = if set.is_some() { "upsert" } else { "delete" }.into();
                    item
                };
                let changes = Vec::from_iter(sets.iter().map(item));
                (api.post("/changesets", json!({"changes": changes})), Change::Sets(sets))
            }
        };
        self.own = self.own.clone().after(&change);
        (reply.succeeds().header("x-openstack-request-id").unwrap().to_owned(), change)
    }

    fn single_call(&self, key: &Key, set: Option<&Value>) -> Reply {
        let api = self.api.in_zone(self.zone);
        let ids = api.get(&format!("/recordsets?name={}&type={}", key.0, key.1)).column("recordsets", "id");
        match (ids.first(), set) {
            (None, _) => api.post("/recordsets", named(key, set)),
            (Some(id), Some(set)) => api.put(&format!("/recordsets/{id}"), set),
            (Some(id), None) => api.delete(&format!("/recordsets/{id}")),
        }
    }
}

fn named((name, kind): &Key, set: Option<&Value>) -> Value {
    let mut body = set.cloned().unwrap_or_else(|| json!({}));
    body["name"] = name.as_str().into();
    body["type"] = kind.as_str().into();
    body
}

#[track_caller]
fn assert_state(server: &Server, zone: &str, expected: &State, step: &str) {
    let ttl = server.until_status(&format!("/v2/zones/{zone}"), "ACTIVE")["ttl"].as_u64().unwrap();
    let mut sets = BTreeMap::new();
    for set in server.api().in_zone(zone).read("/recordsets?limit=100")["recordsets"].as_array().unwrap() {
        let key = (set["name"].as_str().unwrap().to_owned(), set["type"].as_str().unwrap().to_owned());
        if key.0 != "example.org." {
            sets.insert(
                key,
                json!({"records": set["records"], "ttl": set["ttl"], "description": set["description"]}),
            );
        }
    }
    assert_eq!(&State { ttl, sets }, expected, "{step}");
    let mut lines = transfer(server.dns().port, "example.org.");
    assert!(lines[0].starts_with(&format!("example.org. {ttl} IN SOA ")), "{step}: {lines:?}");
    lines.retain(|line| !line.starts_with("example.org. "));
    lines.sort();
    assert_eq!(lines, expected.served(), "{step}");
}

fn undo_last(server: &Server, zone: &str) {
    let api = server.api().in_zone(zone);
    let plan = api.post("/plans", json!({"undo": {}})).is(200).has("total_errors", 0);
    api.post("/changesets", &plan["changeset"]).is(202);
}

pub(crate) fn rollbacks_and_undos_are_exact(server: &Server, seed: u64) {
    let body = json!({"name": "example.org.", "email": "a@example.org", "ttl": FIRST_TTL});
    let zone = &server.post("/v2/zones", body).is(202).id();
    let empty = State { ttl: FIRST_TTL, sets: BTreeMap::new() };
    let mut writers = Vec::from_iter((0..WRITERS).map(|number| Writer {
        api: server.api(),
        zone,
        number,
        rng: StdRng::seed_from_u64(seed * WRITERS + number),
        own: empty.clone(),
    }));
    let mut changes: BTreeMap<String, Change> = std::thread::scope(|scope| {
        let threads =
            Vec::from_iter(writers.iter_mut().map(|writer| {
                scope.spawn(|| Vec::from_iter((0..CHANGES_PER_WRITER).map(|_| writer.write())))
            }));
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });

    let api = server.api().in_zone(zone);
    let mut present = empty.clone();
    let mut states = vec![(1, empty)];
    for entry in api.read("/changes?limit=100")["changes"].as_array().unwrap() {
        if let Some(change) = entry["request_id"].as_str().and_then(|id| changes.remove(id)) {
            present = present.after(&change);
            states.push((entry["generation"].as_u64().unwrap(), present.clone()));
        }
    }
    assert!(changes.is_empty(), "seed {seed}: the history lacks {changes:?}");
    assert_state(server, zone, &present, "all changes");

    let writer = &mut writers[0];
    for _ in 0..UNDONE_CHANGES {
        writer.own = present.clone();
        let (_, change) = writer.write();
        undo_last(server, zone);
        assert_state(server, zone, &present, &format!("seed {seed}: undo of {change:?}"));
    }
    for (change, state) in states.sample(&mut writer.rng, states.len()) {
        let step = format!("seed {seed}: rollback to {change}");
        let status = if *state == present { 200 } else { 202 };
        api.post("/tasks/rollback", json!({"change": change})).is(status);
        assert_state(server, zone, state, &step);
        if status == 202 && writer.rng.random_bool(0.3) {
            undo_last(server, zone);
            assert_state(server, zone, &present, &format!("{step}, undone"));
        } else {
            present = state.clone();
        }
    }
    api.post("/tasks/rollback", json!({"change": 9999})).refused(409, "change_unreachable");
}
