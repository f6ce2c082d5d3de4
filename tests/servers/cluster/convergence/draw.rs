//! Generates random recordsets of many types.

use std::collections::BTreeMap;

use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::{Value, json};

/// Number of recordset slots per zone. Each slot has a distinct (name, type) pair.
const SLOTS: usize = 24;
const KINDS: [&str; 12] =
    ["A", "AAAA", "TXT", "MX", "SRV", "CNAME", "NS", "CAA", "SSHFP", "PTR", "NAPTR", "SPF"];

/// The TTL and records of a recordset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Set {
    pub(crate) ttl: u32,
    pub(crate) records: Vec<String>,
}

/// The recordsets of a zone, by slot.
pub(crate) type Sets = BTreeMap<usize, Set>;

/// Picks a random slot.
pub(crate) fn slot(random: &mut StdRng) -> usize {
    random.random_range(0..SLOTS)
}

/// The record type of a slot.
pub(crate) const fn kind(slot: usize) -> &'static str {
    KINDS[slot % KINDS.len()]
}

/// The owner name of a slot.
pub(crate) fn name(slot: usize, zone: &str) -> String {
    match kind(slot) {
        "SRV" => format!("_s{slot}._tcp.{zone}"),
        // These types share an owner name.
        "A" | "AAAA" | "TXT" | "MX" | "CAA" | "SSHFP" => format!("host{}.{zone}", slot / KINDS.len()),
        _ => format!("name{slot}.{zone}"),
    }
}

/// Generates random content for a slot.
pub(crate) fn set(slot: usize, random: &mut StdRng) -> Set {
    let count = if kind(slot) == "CNAME" { 1 } else { random.random_range(1..=4) };
    let first: u16 = random.random();
    let records = (0..count).map(|at| record(kind(slot), first.wrapping_add(at))).collect();
    Set { ttl: random.random_range(1..=20) * 60, records }
}

fn record(kind: &str, n: u16) -> String {
    let [high, low] = n.to_be_bytes();
    match kind {
        "A" => format!("10.0.{high}.{low}"),
        "AAAA" => format!("2001:db8::{:x}", u32::from(n) + 1),
        "TXT" => format!(r#""a \"text\"; with number {n}" "and more""#),
        "MX" => format!("{low} mail{n}.example.net."),
        "SRV" => format!("{low} 5 443 server{n}.example.net."),
        "CAA" => format!(r#"0 issue "ca{n}.example.net""#),
        "SSHFP" => format!("4 2 {n:064x}"),
        "NAPTR" => format!(r#"{low} 10 "u" "E2U+sip" "!^.*$!sip:n{n}@example.net!" ."#),
        "SPF" => format!(r#""v=spf1 ip4:10.1.{high}.{low} -all""#),
        _ => format!("target{n}.example.net."),
    }
}

/// The request body that creates a recordset.
pub(crate) fn body(slot: usize, zone: &str, set: &Set) -> Value {
    json!({"name": name(slot, zone), "type": kind(slot), "ttl": set.ttl, "records": set.records})
}

/// Formats recordsets as zone file lines.
pub(crate) fn lines(zone: &str, sets: &Sets) -> String {
    let of = |(slot, set): (&usize, &Set)| {
        let head = format!("{} {} IN {}", name(*slot, zone), set.ttl, kind(*slot));
        set.records.iter().map(|data| format!("{head} {data}\n")).collect::<String>()
    };
    sets.iter().map(of).collect()
}
