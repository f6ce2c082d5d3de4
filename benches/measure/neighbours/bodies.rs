//! Builds the bodies of the inputs, each as large as its limit allows.

use std::ops::Range;

use ordain_domain::dns::name::Name;
use serde_json::{Map, Value, json};

use super::scene::Scene;
use crate::files::head;

pub(super) const ZONE: &str = "z.example.";
pub(super) const LARGE_ZONE: &str = "large.example.";
pub(super) const SECONDARY_ZONE: &str = "secondary.example.";
/// The name above every [`deep`] name.
pub(super) const BRANCH: &str = "c.z.example.";
/// The recordsets that the default quota leaves beside SOA and NS.
pub(super) const SETS: usize = 498;
/// The character strings of the largest TXT record.
pub(super) const MAX_STRINGS: usize = 253;
pub(super) const NSEC3: &str = r#"{"enabled": true, "denial": "nsec3"}"#;

/// The default limits of bodies, less some room for what surrounds the repeated part.
pub(super) const BODY: usize = 112 * 1024 - 500;
pub(super) const CHANGESET: usize = 1000 * 1024 - 500;
pub(super) const IMPORT: usize = (128 << 20) - 1000;
pub(super) const PLAN: usize = (32 << 20) - 1000;
const UPDATE: usize = 65_535 - 600;

pub(super) fn of(value: &Value) -> Vec<u8> {
    value.to_string().into_bytes()
}

/// As many items as fit in `bytes` of a JSON array.
fn fitting(bytes: usize, item: impl Fn(usize) -> Value) -> Vec<Value> {
    let mut used = 0;
    let fits = |item: &Value| {
        used += item.to_string().len() + 1;
        used <= bytes
    };
    (0..).map(item).take_while(fits).collect()
}

/// A name of 120 labels, of which only those of [`BRANCH`] are common to two numbers.
pub(super) fn deep(number: usize) -> String {
    format!("{}{number}.{BRANCH}", "a.".repeat(116))
}

/// A TXT record of this many strings of 255 octets.
pub(super) fn text(strings: usize, variant: usize) -> String {
    vec![format!("\"{variant:a<255}\""); strings].join(" ")
}

/// The shortest distinct words.
pub(super) fn words(bytes: usize) -> Vec<Value> {
    fitting(bytes, |number| format!("{number:x}").into())
}

/// The shortest records that no type accepts.
pub(super) fn invalid(bytes: usize) -> Vec<Value> {
    fitting(bytes, |_| "\"".into())
}

/// The most values that a body can hold, in a member that no operation knows.
pub(super) fn nested(_: &Scene) -> Vec<u8> {
    of(&json!({"unknown": fitting(BODY, |_| json!({"": {"": {"": {"": 0}}}}))}))
}

pub(super) fn recordset(kind: &str, records: &[Value]) -> Vec<u8> {
    of(&json!({"name": deep(999), "type": kind, "records": records}))
}

pub(super) fn changes(items: impl IntoIterator<Item = Value>) -> Vec<u8> {
    of(&json!({"changes": Vec::from_iter(items)}))
}

pub(super) fn deep_sets(op: &str, count: usize, kind: &str, record: &str) -> Vec<u8> {
    changes((0..count).map(|at| json!({"op": op, "name": deep(at), "type": kind, "records": [record]})))
}

pub(super) fn text_sets(zone: &str, numbers: Range<usize>, record: &str) -> Vec<u8> {
    let item =
        |at| json!({"op": "upsert", "name": format!("{at}.{zone}"), "type": "TXT", "records": [record]});
    changes(numbers.map(item))
}

/// Gives each recordset of [`text_sets`] another record.
pub(super) fn rewrite(round: usize) -> Vec<u8> {
    text_sets(ZONE, 0..SETS, &text(7, round))
}

/// Deletes each recordset of [`text_sets`].
pub(super) fn delete_all(_: &Scene) -> Vec<u8> {
    changes((0..SETS).map(|at| json!({"op": "delete", "name": format!("{at}.{ZONE}"), "type": "TXT"})))
}

/// Replaces the records of a recordset that is given by id, so that only central can check them.
pub(super) fn by_id(scene: &Scene, records: &[Value]) -> Vec<u8> {
    changes([json!({"op": "replace", "id": scene.value("recordset_id"), "records": records})])
}

/// The most attributes that a zone can have, each of the greatest length.
pub(super) fn attributes() -> Map<String, Value> {
    (0..100).map(|number| (format!("{number:a<50}"), "\u{1}".repeat(50).into())).collect()
}

pub(super) fn zone_with(scene: &Scene, attributes: &Map<String, Value>) -> Vec<u8> {
    let name = format!("{}{}.example.", "a.".repeat(118), scene.value("unique"));
    of(&json!({"name": name, "email": "a@example.org", "attributes": attributes}))
}

pub(super) fn zone(scene: &Scene) -> Vec<u8> {
    zone_with(scene, &attributes())
}

pub(super) fn secondary(scene: &Scene) -> Vec<u8> {
    secondary_named(scene, SECONDARY_ZONE)
}

pub(super) fn secondary_named(scene: &Scene, name: &str) -> Vec<u8> {
    of(&json!({"name": name, "type": "SECONDARY", "masters": [scene.value("master")]}))
}

pub(super) fn tld(scene: &Scene) -> Vec<u8> {
    of(&json!({"name": format!("{}{}", "a.".repeat(120), scene.value("unique"))}))
}

/// A pattern that backtracks.
pub(super) fn blacklist(scene: &Scene) -> Vec<u8> {
    of(&json!({"pattern": format!(r"^(?=((a|\.)+)+\1b)\w{{1,15}}{}", scene.value("unique"))}))
}

pub(super) fn tsig_key(scene: &Scene) -> Vec<u8> {
    let (name, zone) = (scene.value("unique"), scene.value("zone_id"));
    let secret = "A".repeat(160);
    of(
        &json!({"name": name, "algorithm": "hmac-sha512", "secret": secret, "scope": "ZONE", "resource_id": zone}),
    )
}

pub(super) fn pool(scene: &Scene) -> Vec<u8> {
    let servers = fitting(BODY, |number| json!({"priority": 1, "hostname": format!("n{number}.example.")}));
    of(&json!({"name": scene.value("unique"), "ns_records": servers}))
}

/// Makes a pool with the key that it needs to take a zone.
pub(super) fn destination(scene: &Scene) -> Vec<u8> {
    let pool = scene.value("pool_id");
    let key = json!({"name": "k", "algorithm": "hmac-sha256", "secret": "AAAA", "scope": "POOL", "resource_id": pool});
    scene.call("POST /v2/tsigkeys", &of(&key));
    of(&json!({"pool_id": pool}))
}

pub(super) fn share(scene: &Scene) -> Vec<u8> {
    of(&json!({"target_project_id": scene.value("unique")}))
}

/// 64 patterns that each match a [`deep`] name almost everywhere. With `is_open`, the last matches every name.
fn patterns(labels: usize, first: usize, is_open: bool) -> Vec<String> {
    let pattern = |number| match is_open && number == 63 {
        true => "*".to_owned(),
        false => format!("*{}x{}*", "a.".repeat(labels), first + number),
    };
    (0..64).map(pattern).collect()
}

/// A token with 64 rules of 64 patterns.
pub(super) fn token(scene: &Scene) -> Vec<u8> {
    let rule =
        |at: usize| json!({"zone_id": scene.value("zone_id"), "names": patterns(8, at * 64, at == 63)});
    of(&json!({"name": scene.value("unique"), "rules": Vec::from_iter((0..64).map(rule))}))
}

pub(super) fn update_key(scene: &Scene) -> Vec<u8> {
    of(&json!({"name": scene.value("unique"), "names": patterns(60, 0, true)}))
}

/// The start of a zone file, and then `line` until the file has about this many bytes.
pub(super) fn repeated_file(zone: &str, bytes: usize, line: &[u8]) -> Vec<u8> {
    [head(zone).into_bytes(), line.repeat(bytes / line.len())].concat()
}

/// Like [`repeated_file`] as JSON, with lines that are comments.
pub(super) fn json_file(zone: &str, bytes: usize) -> Vec<u8> {
    let start = json!(head(zone)).to_string();
    let lines = format!(";{}\\n", "a".repeat(997)).repeat(bytes / 1000);
    format!("{{\"zonefile\": {}{lines}\"}}", start.trim_end_matches('"')).into_bytes()
}

pub(super) fn file(zone: &str, rest: &str) -> Vec<u8> {
    (head(zone) + rest).into_bytes()
}

/// A full zone of the largest records.
pub(super) fn heavy_file(zone: &str) -> Vec<u8> {
    file(zone, &String::from_iter((0..SETS).map(|at| format!("{at} TXT {}\n", text(MAX_STRINGS, 0)))))
}

/// 95 000 MX records, whose long targets are all below `h` in the zone.
pub(super) fn large_file() -> Vec<u8> {
    let label = "a".repeat(40);
    let line = |at: usize| format!("m{} MX 10 {at}.{label}.{label}.h.{LARGE_ZONE}\n", at / 500);
    file(LARGE_ZONE, &String::from_iter((0..95_000).map(line)))
}

/// A file whose import keeps 100 errors and 100 warnings with long names.
pub(super) fn file_of_errors(_: &Scene) -> Vec<u8> {
    let lines = |at| format!("{} TXT a\n*.{}e.example. NS a\n", deep(at), "a.".repeat(118));
    file("e.example.", &String::from_iter((0..100).map(lines)))
}

pub(super) fn rrset(change: &str, name: &str, contents: impl IntoIterator<Item = usize>) -> Value {
    let records = contents.into_iter().map(|number| json!({"content": format!("\"{number}\"")}));
    json!({"name": name, "type": "TXT", "changetype": change, "ttl": 60, "records": Vec::from_iter(records)})
}

/// A REPLACE with `records` records, and then 999 EXTENDs of that recordset.
pub(super) fn replace_and_extend(records: usize) -> Vec<u8> {
    let name = format!("a.{ZONE}");
    let extends = (0..999).map(|number| rrset("EXTEND", &name, [records + number]));
    of(&json!({"rrsets": Vec::from_iter([rrset("REPLACE", &name, 0..records)].into_iter().chain(extends))}))
}

pub(super) fn rrsets(count: usize, item: impl Fn(usize) -> Value) -> Vec<u8> {
    of(&json!({"rrsets": Vec::from_iter((0..count).map(item))}))
}

/// A new zone of the PowerDNS API.
pub(super) fn powerdns_zone(rrsets: impl IntoIterator<Item = Value>) -> Vec<u8> {
    of(&json!({"name": "p.example.", "kind": "Native", "rrsets": Vec::from_iter(rrsets)}))
}

/// An unsigned update of up to `count` records, as many as fit. `record` gives the label that each has before one long
/// name, if any, and its type, class and data. With `are_prerequisites`, the records are in that section.
pub(super) fn update(
    count: usize,
    are_prerequisites: bool,
    record: impl Fn(usize) -> (Option<usize>, u16, u16, Vec<u8>),
) -> Vec<u8> {
    let mut body = [&Name::parse(ZONE).unwrap().to_wire()[..], &[0, 6, 0, 1]].concat();
    // The first record has the long name in full, and the others a pointer to it.
    let mut suffix = Name::parse(&deep(0)).unwrap().to_wire();
    let (mut pointer, mut written) = (None, 0);
    while body.len() < UPDATE && usize::from(written) < count {
        let (label, kind, class, data) = record(written.into());
        if let Some(label) = label.map(|number| number.to_string()) {
            body.push(u8::try_from(label.len()).unwrap());
            body.extend(label.as_bytes());
        }
        let at = *pointer.get_or_insert(0xc000 + 12 + u16::try_from(body.len() % 0x1000).unwrap());
        body.extend(std::mem::replace(&mut suffix, at.to_be_bytes().to_vec()));
        let ttl = if class == 1 && !are_prerequisites { 60 } else { 0 };
        body.extend([kind, class, 0, ttl, u16::try_from(data.len()).unwrap()].map(u16::to_be_bytes).concat());
        body.extend(data);
        written += 1;
    }
    let (prerequisites, operations) = if are_prerequisites { (written, 0) } else { (0, written) };
    [[1, 5 << 11, 1, prerequisites, operations, 0].map(u16::to_be_bytes).concat(), body].concat()
}

/// The data of an A record.
pub(super) fn address(number: usize) -> Vec<u8> {
    u32::try_from(number).unwrap().to_be_bytes().to_vec()
}
