//! An imported zone file must transfer the same records that `named-compilezone` reads from it.
//!
//! Zones are generated from a seed and written in varied spellings. `ORDAIN_IMPORT_SEEDS=100..900` runs other seeds.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::server::{Server, run};
use crate::support::zones::IMPORTS;

/// The name server of the default pool, so that the import replaces nothing.
const SERVER: &str = "ns1.ordain.test.";

const OWNERS: &[&str] = &[
    "@",
    "www",
    "WWW",
    "a.b",
    "*",
    "*.b",
    "_sip._udp",
    "0/27",
    r"Floor\0322._ipp._tcp",
    r"x\.y",
    "a+b",
    "-x",
    "bü",
    "7",
    "ns.cut",
];

/// `#` is a number, `~` a domain name, and `|` a place where whitespace is optional.
const RECORDS: &[&str] = &[
    "A 192.0.2.#",
    "A \\# 4 c000|0207",
    "AAAA 2001:DB8:0::#",
    "MX 0# ~",
    "SRV 0 # 443 ~",
    "PTR ~",
    r#"TXT "a;b (#)" word \"q\255 "" "é""#,
    "SPF v=spf1 #",
    r#"CAA 0 issue "ca.example; account-id=#""#,
    r#"CAA 128 Future "x y""#,
    r#"NAPTR # 1 "u" "E2U+sip" "!^(.*)$!sip:\\1@a b!" ~"#,
    "SSHFP 9 1 0123456789ABCDEF0123|456789abcdef01234567",
    "TLSA 3 1 # ab|cd",
    "SMIMEA 3 1 0 ab|cd",
    "CERT pgp # rsasha256 AAEC|AwQ=",
    r#"HTTPS # ~ alpn="h2,own" port=8443 ipv4hint=192.0.2.1,192.0.2.2 key65000="a b""#,
    "SVCB 0 ~ mandatory=key3 port=#",
    r#"SVCB 1 ~ ech="" key65535=#"#,
    "LOC 48 # 7.25 N 11 W -#.5m 2m 300 0.1m",
    "LOC 90 S 180 0 0 E 42849672.95",
    r#"HINFO "RISC #" Linux"#,
    "RP ~ ~",
    r#"URI # 1 "https://example.com/?a=b;c""#,
    "OPENPGPKEY AAEC|AwQ=",
    "DHCID AAIB|Y2/A",
    "AFSDB # ~",
    "KX # ~",
    "PX # ~ ~",
    "MINFO ~ ~",
    "WKS 192.0.2.1 6 25 #",
    "APL 1:192.0.2.0/24 !2:2001:db8::/32 1:0.0.0.0/0",
    "IPSECKEY # 3 2 ~ AAEC",
    "AMTRELAY # 1 2 2001:db8::1",
    "HIP 2 200100107B1A74DF AAEC ~ ~",
    "CSYNC # 3 A NS AAAA CAA",
    "EUI48 00-00-5e-00-53-2a",
    "L64 # 2001:db8:0:1",
    "NSAP 0x47.0005.80",
    r#"ISDN "15086#" "004""#,
    "KEY 256 3 8 AAEC",
    "NULL \\# 1 00",
    "TYPE65280 \\# 3 01|0203",
    "TYPE731 \\# 0",
];

struct Writer {
    rng: StdRng,
    zone: String,
    origin: String,
    owner: String,
    text: String,
}

impl Writer {
    fn pick<'a>(&mut self, choices: &[&'a str]) -> &'a str {
        choices.choose(&mut self.rng).unwrap()
    }

    /// Spells a name below the zone: absolute, or relative to the current origin.
    fn name(&mut self, relative: &str) -> String {
        let absolute = if relative == "@" { self.zone.clone() } else { format!("{relative}.{}", self.zone) };
        match absolute.strip_suffix(&format!(".{}", self.origin)) {
            _ if self.rng.random_ratio(1, 3) => absolute,
            Some(short) => short.to_owned(),
            None if absolute == self.origin => "@".to_owned(),
            None => absolute,
        }
    }

    fn record(&mut self, owner: &str, template: &str) {
        let is_inherited = self.owner == owner && self.rng.random();
        let name = if is_inherited { String::new() } else { self.name(owner) };
        owner.clone_into(&mut self.owner);
        let (ttl, class) =
            (self.pick(&["", "", "0", "90", "1h30M", "2w"]), self.pick(&["", "IN", "in", "CLASS1"]));
        let (first, second) = if self.rng.random() { (ttl, class) } else { (class, ttl) };
        let (kind, data) = template.split_once(' ').unwrap();
        let kind = if self.rng.random() { kind.to_lowercase() } else { kind.to_owned() };
        let (mut written, mut previous) = (String::new(), ' ');
        for c in data.chars() {
            match c {
                '#' if previous != '\\' => written += &self.rng.random_range(3..6).to_string(),
                '~' => {
                    let target = self.pick(&["@", "mail", "a.b", r"odd\032name", "1.0/27"]);
                    written += &self.name(target);
                }
                '|' => written += self.pick(&["", " "]),
                _ => written.push(c),
            }
            previous = c;
        }
        let (open, close) =
            *[("", ""), ("", " ; a \"note\" ("), ("( ; why\n\t", "\n)")].choose(&mut self.rng).unwrap();
        let (gap, end) =
            (self.pick(&[" ", "\t", "  \t"]), self.pick(&["\n", "\r\n", "\n\n", "\n; comment\n"]));
        write!(self.text, "{name}{gap}{first}{gap}{second} {kind}{gap}{open}{written}{close}{end}").unwrap();
    }
}

fn zone_file(seed: u64, zone: &str) -> String {
    let (rng, zone) = (StdRng::seed_from_u64(seed), zone.to_owned());
    let mut out = Writer { rng, origin: zone.clone(), zone, owner: String::new(), text: String::new() };
    out.text = out.pick(&["", "$TTL 777\n", "$ttl 1d\n"]).to_owned();
    let mailbox = out.pick(&["root.", r"first\.last.example.com.", "dns+zones", "a@example.com."]);
    // The SOA and NS records share the zone's TTL.
    let ttl = out.pick(&["", "0", "4000"]);
    writeln!(out.text, "@ {ttl} SOA {SERVER} {mailbox} ( {} 2h 0 3w {seed} )\n {ttl} NS {SERVER}", seed + 1)
        .unwrap();
    let mut owner = "@";
    for number in 0..50 {
        match out.rng.random_range(0..20) {
            0 => {
                out.origin = out.pick(&["", "b.", "cut."]).to_owned() + &out.zone;
                writeln!(out.text, "$ORIGIN {}", out.origin).unwrap();
            }
            1 => writeln!(out.text, "$TTL {}", out.rng.random_range(0..9000)).unwrap(),
            2 => {
                let ttl = out.pick(&["", "55"]);
                writeln!(out.text, "$GENERATE 8-14/3 g{number}-${{2,3,x}} {ttl} MX \"$ m$\"").unwrap();
            }
            3 => {
                let alias = out.pick(&["CNAME ~", "DNAME ~"]);
                out.record(&format!("alias{number}"), alias);
            }
            4 => {
                out.record("cut", &format!("NS ns.cut.{}", out.zone));
                out.record("ns.cut", "A 192.0.2.#");
                let last =
                    out.pick(&["NS ~", "DS # ECDSAP256SHA256 1 0123456789abcdef0123|456789ABCDEF01234567"]);
                out.record("cut", last);
            }
            _ => {
                owner = if out.rng.random() { out.pick(OWNERS) } else { owner };
                let templates = if out.rng.random_ratio(1, 4) { &RECORDS[..2] } else { RECORDS };
                let template = out.pick(templates);
                out.record(owner, template);
            }
        }
    }
    out.text
}

/// The records that BIND reads from a file, with owners in lower case.
fn compiled(folder: &Path, zone: &str, text: &str) -> BTreeSet<String> {
    let (file, dump) = (folder.join("zone"), folder.join("dump"));
    std::fs::write(&file, text).unwrap();
    let output = Command::new("named-compilezone")
        .env("PATH", format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap_or_default()))
        .args(["-i", "none", "-k", "ignore", "-m", "ignore", "-n", "ignore", "-r", "ignore", "-o"])
        .args([dump.as_os_str(), zone.as_ref(), file.as_os_str()])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}\n{text}", String::from_utf8_lossy(&output.stdout));
    let record = |line: &str| {
        let (owner, rest) = line.split_once(char::is_whitespace).unwrap();
        format!("{} {}", owner.to_lowercase(), rest.split_whitespace().collect::<Vec<_>>().join(" "))
    };
    std::fs::read_to_string(dump).unwrap().lines().map(record).collect()
}

#[track_caller]
fn assert_same(ours: &BTreeSet<String>, expected: &BTreeSet<String>, context: &str) {
    let (extra, missing): (Vec<_>, Vec<_>) =
        (ours.difference(expected).collect(), expected.difference(ours).collect());
    assert!(extra.is_empty() && missing.is_empty(), "{context}\nextra: {extra:#?}\nmissing: {missing:#?}");
}

fn seeds() -> std::ops::Range<u64> {
    let seeds = std::env::var("ORDAIN_IMPORT_SEEDS").unwrap_or_else(|_| "0..12".to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    first.parse().unwrap()..end.parse().unwrap()
}

/// The records that a transfer of the zone gives.
fn transferred(server: &Server, folder: &Path, zone: &str) -> BTreeSet<String> {
    let port = server.dns().port.to_string();
    let transfer =
        Command::new("dig").args(["@127.0.0.1", "-p", &port, "+onesoa", zone, "AXFR"]).output().unwrap();
    compiled(folder, zone, &String::from_utf8(transfer.stdout).unwrap())
}

#[test]
fn import_transfer_and_export_equal_named_compilezone() {
    let folder = tempfile::tempdir().unwrap();
    let (server, folder) = (Server::dev(folder.path()), folder.path());
    for seed in seeds() {
        let zone = format!("seed{seed}.example.");
        let text = zone_file(seed, &zone);
        let (expected, context) = (compiled(folder, &zone, &text), format!("seed {seed}:\n{text}"));
        let import = server.post(&format!("{IMPORTS}?name={zone}"), json!({"zonefile": text})).is(202).id();
        let import = server.until_complete(&format!("{IMPORTS}/{import}"));
        let path = format!("/v2/zones/{}", import["zone_id"].as_str().unwrap());
        server.until_status(&path, "ACTIVE");
        assert_same(&transferred(&server, folder, &zone), &expected, &context);

        let export = server.post_empty(&format!("{path}/tasks/export")).is(202).id();
        let export = format!("/v2/zones/tasks/exports/{export}");
        server.until_complete(&export);
        let file = server.get(&format!("{export}/export")).text;
        assert_same(&compiled(folder, &zone, &file), &expected, &context);

        // A client can send back whatever it has read.
        let sets = server.read(&format!("{path}/recordsets?limit=max"));
        let is_generated = |set: &&serde_json::Value| set["ttl"].is_null();
        let item = |set: &serde_json::Value| json!({"op": "replace", "name": set["name"], "type": set["type"], "records": set["records"]});
        let changes: Vec<_> = sets["recordsets"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|set| !is_generated(set))
            .map(item)
            .collect();
        server.post(&format!("{path}/changesets"), json!({"dry_run": true, "changes": changes})).is(200);
    }
}

/// Each zone is created from one file and then changed to the file of another seed.
#[test]
fn applied_file_is_served_and_neither_it_nor_the_export_applies_again() {
    let folder = tempfile::tempdir().unwrap();
    let (server, folder) = (Server::dev(folder.path()), folder.path());
    let url = format!("http://{}", server.api());
    let ordain = |arguments: &[&str]| run(&[arguments, &["--url", &url]].concat());
    for seed in seeds() {
        let zone = format!("seed{seed}.example.");
        let file = folder.join(format!("{zone}zone"));
        let apply = |text: &str| {
            std::fs::write(&file, text).unwrap();
            let output = ordain(&["zone", "apply", file.to_str().unwrap(), "--json", "--wait", "--force"]);
            let output = output.unwrap_or_else(|error| panic!("seed {seed}: {error}\n{text}"));
            serde_json::from_str::<serde_json::Value>(&output).unwrap()[0].take()
        };
        let assert_settled = |text: &str| {
            let served = transferred(&server, folder, &zone);
            for text in [text, &ordain(&["zone", "export", &zone]).unwrap()] {
                let result = apply(text);
                assert_eq!(result["status"], "UNCHANGED", "seed {seed}: {result}\n{text}");
            }
            assert_same(&transferred(&server, folder, &zone), &served, text);
        };
        let first = zone_file(seed, &zone);
        assert_eq!(apply(&first)["status"], "CREATED");
        assert_settled(&first);

        // The API refuses some names and data that an import accepts. The second file leaves those out.
        let mut second = compiled(folder, &zone, &zone_file(seed + 1_000_000, &zone));
        let join = |records: &BTreeSet<String>| Vec::from_iter(records.clone()).join("\n");
        let request = json!({"zonefile": join(&second)});
        let mut plan = server.post("/v2/zones/tasks/plan", &request).is(200).body;
        assert_eq!(plan["errors"], json!([]), "seed {seed}");
        plan["changeset"]["dry_run"] = true.into();
        let changesets = format!("/v2/zones/{}/changesets", plan["zone_id"].as_str().unwrap());
        let refusal = server.post(&changesets, &plan["changeset"]).body;
        let lines = Vec::from_iter(second.clone());
        for error in refusal["errors"]["errors"].as_array().into_iter().flatten() {
            let at = |number: &serde_json::Value| usize::try_from(number.as_u64().unwrap()).unwrap();
            let refused = plan["differences"][at(&error["path"][1])]["lines"].as_array().unwrap();
            assert!(!refused.is_empty(), "seed {seed}: a deletion is refused: {error}");
            for line in refused {
                second.remove(&lines[at(line) - 1]);
            }
        }
        assert!(second.len() > 10, "seed {seed}: {refusal}");
        assert_eq!(apply(&join(&second))["status"], "APPLIED");
        let is_users = |line: &String| {
            !line.starts_with(&format!("{zone} "))
                || !["SOA", "NS"].contains(&line.split(' ').nth(3).unwrap())
        };
        let [served, expected]: [BTreeSet<String>; 2] = [transferred(&server, folder, &zone), second.clone()]
            .map(|records| records.into_iter().filter(is_users).collect());
        assert_same(&served, &expected, &format!("seed {seed}"));
        assert_settled(&join(&second));
    }
}
