//! Random changes to a signed zone, and its verification with the tools of BIND and ldns.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use super::client::Client as _;
use super::server::Server;

pub(crate) const ORIGIN: &str = "example.org.";
const DS: &str = "12345 13 2 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/// Runs a program that must succeed, and returns its output.
pub(crate) fn output(program: &str, arguments: &str) -> String {
    let output = Command::new(program).args(arguments.split_whitespace()).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{program} {arguments}: {text}");
    text
}

/// The lines of an AXFR, without the second SOA record.
pub(crate) fn transfer(port: u16, zone: &str) -> Vec<String> {
    let text =
        output("dig", &format!("@127.0.0.1 -p {port} +noall +answer +onesoa +noidnout +time=30 {zone} AXFR"));
    // NSD resets connections as it reloads. dig then prints a notice, and tries again.
    let lines = text.lines().skip_while(|line| line.starts_with(";; communications error"));
    lines.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

/// Asserts that both tools accept the zone, with a week of validity left.
pub(crate) fn verify(folder: &Path, zone: &str, records: &[String]) {
    let (file, text) = (folder.join("signed.zone"), records.join("\n") + "\n");
    std::fs::write(&file, &text).unwrap();
    for (program, options) in
        [("dnssec-verify", ["-z", "-o", zone]), ("ldns-verify-zone", ["-e", "P7D", "-V2"])]
    {
        let done = Command::new(program).args(options).arg(&file).output().unwrap();
        let said = String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned();
        assert!(done.status.success(), "{program}: {said}\n{text}");
    }
}

/// Makes changes to the zone [`ORIGIN`] at few names, so that they often meet.
pub(crate) struct Changes(StdRng);

impl Changes {
    pub(crate) fn new(seed: u64) -> Self {
        Self(StdRng::seed_from_u64(seed))
    }

    /// Makes one accepted change: mostly a change set of one to three items, sometimes another default TTL.
    pub(crate) fn make(&mut self, server: &Server, zone: &str) {
        if self.0.random_ratio(1, 25) {
            server.patch(zone, json!({"ttl": self.0.random_range(60..7200)})).is(202);
            return;
        }
        let list = server.read(&format!("{zone}/recordsets?limit=max"));
        let sets = list["recordsets"].as_array().unwrap().iter();
        let is_own = |set: &&Value| set["type"] != "SOA" && (set["type"] != "NS" || set["name"] != ORIGIN);
        let sets: Vec<&Value> = sets.filter(is_own).collect();
        for _ in 0..200 {
            let items: Vec<Value> = (0..self.0.random_range(1..=3)).map(|_| self.item(&sets)).collect();
            let reply = server.post(&format!("{zone}/changesets"), json!({"changes": items}));
            assert!(reply.status < 500, "{reply:?}");
            if reply.status < 300 {
                return;
            }
        }
        panic!("no change set is accepted");
    }

    fn item(&mut self, sets: &[&Value]) -> Value {
        let rng = &mut self.0;
        if let Some(set) = sets.choose(rng).filter(|_| rng.random_range(0..30) < sets.len()) {
            return json!({"op": "delete", "name": set["name"], "type": set["type"]});
        }
        let labels: Vec<&str> =
            (0..rng.random_range(0..=3)).map(|_| *["a", "B", "_c"].choose(rng).unwrap()).collect();
        let below: String = labels.iter().map(|label| format!("{label}.")).collect();
        let name = format!("{}{below}{ORIGIN}", if rng.random_ratio(1, 6) { "*." } else { "" });
        let address = format!("192.0.2.{}", rng.random::<u8>());
        let delegates =
            |set: &&Value| set["type"] == "NS" && set["name"].as_str().unwrap().eq_ignore_ascii_case(&name);
        let (kind, records) = match rng.random_range(0..12) {
            _ if sets.iter().any(delegates) && rng.random() => ("DS", json!([DS])),
            0 | 1 if !labels.is_empty() => ("NS", json!(["NS.example.net."])),
            2 if labels.len() > 1 && !name.starts_with('*') => ("DNAME", json!(["Example.NET."])),
            3 => ("CNAME", json!(["Target.Example.NET."])),
            4 => ("MX", json!(["20 B.example.net.", "20 a.example.net.", "10 Z.example.net."])),
            5 => ("TXT", json!(["\"Longer Text\"", address])),
            6 => ("CAA", json!(["0 issue ca.example.net"])),
            _ => ("A", json!([address])),
        };
        let ttl = rng.random_bool(0.5).then(|| rng.random_range(1..86_400));
        json!({"op": "upsert", "name": name, "type": kind, "ttl": ttl, "records": records})
    }
}

/// The owner and data of each NSEC and NSEC3 record, and the owner and type of each signature.
fn chain(records: &[String]) -> BTreeSet<String> {
    let part = |line: &String| {
        let line = line.to_lowercase();
        match line.split(' ').collect::<Vec<_>>()[..] {
            [_, _, _, "nsec" | "nsec3", ..] => Some(line.clone()),
            [owner, ttl, _, "rrsig", covered, ..] => Some(format!("{owner} {ttl} {covered}")),
            _ => None,
        }
    };
    records.iter().filter_map(part).collect()
}

/// Signs the zone, and verifies it after each of `count` changes, before it calls `then` with its records. At the end,
/// signing the whole zone again must give the same chain.
pub(crate) fn change_and_verify(
    server: &Server,
    zone: &str,
    denial: &str,
    count: usize,
    then: impl Fn(&[String]),
) {
    let folder = tempfile::tempdir().unwrap();
    let configure = |denial: &str| {
        server.put(&format!("{zone}/dnssec"), json!({"enabled": true, "denial": denial})).is(200);
        server.until_status(zone, "ACTIVE");
        transfer(server.dns().port, ORIGIN)
    };
    let (mut records, mut changes) = (configure(denial), Changes::new(count as u64));
    for _ in 0..count {
        changes.make(server, zone);
        server.until_status(zone, "ACTIVE");
        records = transfer(server.dns().port, ORIGIN);
        verify(folder.path(), ORIGIN, &records);
        then(&records);
    }
    verify(folder.path(), ORIGIN, &configure(if denial == "nsec" { "nsec3" } else { "nsec" }));
    assert_eq!(chain(&configure(denial)), chain(&records));
}
