//! Sends the same dynamic updates to Ordain and to BIND, and compares the response codes and the transferred zones.
//!
//! `ORDAIN_UPDATE_SEED=7` runs another seed.

mod afterwards;
mod differences;
mod generator;
mod message;

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::json;
use tempfile::TempDir;

use self::generator::Generator;
use crate::support::bind::{Bind, KEY_NAME};
use crate::support::client::Client as _;
use crate::support::dnssec::{ORIGIN, output, transfer};
use crate::support::server::Server;
use crate::support::update::{create_key, create_zone};
use crate::support::wait;

const NOERROR: u8 = 0;
const FORMERR: u8 = 1;
const NXDOMAIN: u8 = 3;
const REFUSED: u8 = 5;
const NXRRSET: u8 = 8;

/// Ordain and BIND, each the primary of the same zone.
struct Pair {
    server: Server,
    zone: String,
    secret: String,
    bind: Bind,
    folder: TempDir,
}

fn serve(folder: &Path) -> Server {
    Server::serve(folder, "worker.batch_window = \"1ms\"\nworker.batch_window_max = \"1ms\"\n", |port| {
        format!(
            "- name: default\n  ns_records: [{{hostname: ns1.example.net., priority: 1}}, \
             {{hostname: ns2.example.net., priority: 2}}]\n  \
             nameservers: [{{host: 127.0.0.1, port: {port}}}]\n  targets: [{{type: native}}]\n"
        )
    })
}

impl Pair {
    fn start(is_signed: bool) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (server, bind) = (serve(folder.path()), Bind::start());
        let zone = create_zone(&server, ORIGIN);
        let secret = create_key(&server, &zone, &json!({"name": KEY_NAME}));
        server.until_status(&zone, "ACTIVE");
        std::fs::write(bind.folder().join("zone"), transfer(server.dns().port, ORIGIN).join("\n") + "\n")
            .unwrap();
        let policy = if is_signed { "dnssec-policy default;" } else { "" };
        let options = format!(
            "{{type primary; file \"zone\"; allow-update {{key {KEY_NAME};}}; check-names ignore; \
             check-integrity no; {policy}}};"
        );
        bind.control(&["addzone", ORIGIN, &options]).unwrap();
        if is_signed {
            server.put(&format!("{zone}/dnssec"), json!({"enabled": true})).is(200);
            server.until_status(&zone, "ACTIVE");
            wait::until("BIND to sign", || {
                transfer(bind.dns().port(), ORIGIN).iter().any(|line| line.contains(" RRSIG NSEC "))
            });
        }
        Self { server, zone, secret, bind, folder }
    }

    fn send_to_ordain(&self, update: &[String]) -> u8 {
        let code = message::send(self.server.dns().port, &self.secret, update);
        self.server.until_status(&self.zone, "ACTIVE");
        code
    }

    /// The response codes of Ordain and BIND.
    fn send(&self, update: &[String]) -> [u8; 2] {
        [self.send_to_ordain(update), message::send(self.bind.dns().port(), &self.bind.secret(), update)]
    }

    /// The zones of Ordain and BIND.
    fn contents(&self) -> [Vec<String>; 2] {
        [self.server.dns().port, self.bind.dns().port()].map(content)
    }

    /// The data of Ordain's first record of a type.
    fn data(&self, kind: &str) -> String {
        let (records, before) = (transfer(self.server.dns().port, ORIGIN), format!(" IN {kind} "));
        records.iter().find_map(|line| line.split_once(&before)).unwrap().1.to_owned()
    }
}

/// The sorted records of an AXFR as `NAME TTL TYPE DATA`, without the serial and what each signer generates. Names
/// are in lower case wherever their case does not count.
fn content(port: u16) -> Vec<String> {
    let record = |line: &String| {
        let words: Vec<&str> = line.splitn(5, ' ').collect();
        let [name, ttl, "IN", kind, data] = words[..] else { panic!("{line}") };
        let data = match kind {
            "RRSIG" | "NSEC" | "CDS" | "CDNSKEY" | "TYPE65534" => return None,
            "DNSKEY" if name == ORIGIN => return None,
            "SOA" => {
                let fields: Vec<&str> = data.split(' ').collect();
                [&fields[..2], &fields[3..]].concat().join(" ")
            }
            "NS" | "CNAME" | "DNAME" | "PTR" | "MX" | "SRV" | "NAPTR" | "RP" | "AFSDB" => data.to_lowercase(),
            _ => data.to_owned(),
        };
        Some(format!("{} {ttl} {kind} {data}", name.to_lowercase()))
    };
    let mut records: Vec<String> = transfer(port, ORIGIN).iter().filter_map(record).collect();
    records.sort();
    records
}

fn lines(update: &str) -> Vec<String> {
    update.split('|').map(str::to_owned).collect()
}

/// The records that only one side has, marked with `-` or `+`.
fn changes(before: &[String], after: &[String]) -> Vec<String> {
    let gone = before.iter().filter(|record| !after.contains(record)).map(|record| format!("-{record}"));
    gone.chain(after.iter().filter(|record| !before.contains(record)).map(|record| format!("+{record}")))
        .collect()
}

#[track_caller]
fn assert_same(ours: &[String], expected: &[String], context: &str) {
    assert!(ours == expected, "{context}\nOrdain differs: {:#?}", changes(expected, ours));
}

/// Sends 300 updates, and compares after each. Then the resulting zone must verify, or work in the API.
pub(crate) fn compare(is_signed: bool) {
    let seed = std::env::var("ORDAIN_UPDATE_SEED").map_or(u64::from(is_signed), |seed| seed.parse().unwrap());
    let (pair, mut generator) = (Pair::start(is_signed), Generator::new(seed, is_signed));
    let (mut zone, mut codes, mut changed) = (content(pair.bind.dns().port()), BTreeSet::new(), 0);
    for step in 0..300 {
        let update = generator.update(&zone);
        let context = format!("seed {seed}, update {step}:\n{}", update.join("\n"));
        let [ours, theirs] = pair.send(&update);
        assert_eq!(ours, theirs, "response codes of Ordain and BIND, {context}");
        codes.insert(ours);
        let [ours, theirs] = pair.contents();
        assert_same(&ours, &theirs, &context);
        changed += usize::from(theirs != zone);
        zone = theirs;
    }
    assert_eq!(Vec::from_iter(codes), [0, 1, 3, 6, 7, 8, 10], "the updates reach every response code");
    assert!(changed >= 100, "only {changed} updates changed the zone");
    if is_signed {
        let file = pair.folder.path().join("signed.zone");
        std::fs::write(&file, transfer(pair.server.dns().port, ORIGIN).join("\n") + "\n").unwrap();
        output("dnssec-verify", &format!("-z -o {ORIGIN} {}", file.display()));
    } else {
        afterwards::check(&pair);
    }
}

#[test]
fn generated_records_can_be_read_but_not_changed() {
    let pair = Pair::start(true);
    let key = pair.data("DNSKEY");
    for (update, expected) in [
        ("add www 60 HTTPS 1 a.|add www 60 HTTPS 1 A.|add @ 60 TXT x".to_owned(), NOERROR),
        (format!("yx @ DNSKEY {key}|yx www RRSIG|yx www NSEC|nx www DNSKEY"), NOERROR),
        ("yx @ DNSKEY 256 3 13 AAAA".to_owned(), NXRRSET),
        (format!("del @ DNSKEY {key}"), REFUSED),
        ("del www RRSIG".to_owned(), REFUSED),
        ("add @ 60 CDS 1 13 9 00".to_owned(), REFUSED),
    ] {
        assert_eq!(pair.send_to_ordain(&lines(&update)), expected, "{update}");
    }
    // BIND would delete its keys too, and refuses for that reason.
    assert_eq!(pair.send(&lines("del @")), [NOERROR, REFUSED]);
    let records = transfer(pair.server.dns().port, ORIGIN);
    assert_eq!(records.iter().filter(|line| line.contains(" IN HTTPS ")).count(), 2, "{records:#?}");
    assert_eq!(pair.data("DNSKEY"), key);
    crate::support::dnssec::verify(pair.folder.path(), ORIGIN, &records);
}

#[test]
fn what_updates_wrote_works_in_the_api() {
    let (pair, mut generator) = (Pair::start(false), Generator::new(2, false));
    let zone = content(pair.bind.dns().port());
    for _ in 0..40 {
        let [ours, theirs] = pair.send(&generator.update(&zone));
        assert_eq!(ours, theirs);
    }
    afterwards::check(&pair);
}
