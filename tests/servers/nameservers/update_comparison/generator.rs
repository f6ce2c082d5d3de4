//! Generates updates at few names, so that they often meet. It avoids the cases of `differences`.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::support::dnssec::ORIGIN;

#[rustfmt::skip]
const NAMES: &[&str] = &[
    "@", "www", "WWW", "a.www", "alias", "*", "*.apps", "a-*.apps", "a.*.w", "a+b", "-x", "ca._dane", "_dns", "0/27",
    r"x\.y", r"Room\0324._ipp._tcp", r#"\000\255\"\;\$\@\\"#, "cut", "ns.cut",
];

/// `%` is a small number and `~` a domain name.
const RECORDS: &[&str] = &[
    "A 192.0.2.%",
    "A 192.0.2.%",
    "AAAA 2001:db8::%",
    "CNAME ~",
    "CNAME ~",
    "MX % ~",
    "SRV 0 % 443 ~",
    "PTR ~",
    r#"TXT "heritage=x,owner=%""#,
    r#"TXT "a;b (%)" "\"q\\\000\255" """#,
    r#"SPF "v=spf1" "%""#,
    r#"CAA 0 issue "not a domain %""#,
    r#"NAPTR % 1 "!" "E2U+sip" "" ~"#,
    "SSHFP 1 9 0%",
    "TLSA 3 1 1 0%",
    "SMIMEA 3 1 2 0%",
    "CERT 3 % 8 AAECAwQ=",
    "HTTPS 1 ~ alpn=own",
    "HTTPS 1 . ech key65535=%",
    "SVCB 0 ~ port=%",
    "SVCB 1 ~",
    "LOC 48 % 7.25 N 11 W 5m",
    r#"HINFO "RISC %" """#,
    "RP ~ ~",
    "AFSDB 1 ~",
    r#"URI % 1 "https://example.com/?a=b;c""#,
    "DHCID AAIBY2/%",
    "OPENPGPKEY AAE%",
    "WKS 192.0.2.1 6 2%",
    "APL 1:192.0.2.0/2%",
    "EUI48 00-00-5e-00-53-0%",
    r"NULL \# 0",
    r"TYPE65280 \# 2 410%",
];

const TARGETS: &[&str] =
    &["a.example.net.", "A.Example.NET.", ".", "a+b.example.net.", r"a\032b.", "www.example.org."];
const TTLS: &[u32] = &[0, 1, 60, 300, 3600, 3600, 86_400];

/// Each gets FORMERR or NOTZONE, as an operation and as a prerequisite: `NAME TYPE CLASS TTL [HEX]`.
const FAULTS: &[&str] = &[
    "www 1 255 60",
    "www 1 255 0 c0000201",
    "www 1 254 60 c0000201",
    "www 1 1 0 c00002",
    "www 1 1 0",
    "www 15 1 0 000a",
    "www 16 1 0 0561",
    "www 16 3 0 0161",
    "www 64 1 0 000100000300013f",
    "www 0 1 0",
    "www.example.net. 1 1 0 c0000201",
    "org. 255 255 0",
];
const FAULTY_OPERATIONS: &[&str] = &["www 255 1 60", "www 252 255 0", "www 255 254 0", "www 253 1 60"];

/// Operations on the apex that leave it as it is, and on names that are kept apart for DNAME and DS.
const SEQUENCES: &[&str] = &[
    "del @ NS|add @ 3600 NS ns1.example.net.|add @ 3600 NS ns2.example.net.",
    "del @ NS ns1.example.net.|del @ NS ns2.example.net.|add @ 3600 NS NS1.example.net.",
    "add @ 3600 NS x.invalid.|del @ NS ns1.example.net.|del @ NS ns2.example.net.|add @ 3600 NS ns2.example.net.|\
     add @ 3600 NS ns1.example.net.|del @ NS x.invalid.",
    "del @ NS|del @ NS other.example.net.",
    "del @ SOA",
    "del @ SOA a. b. 1 2 3 4 5",
    "add @ 60 SOA a. b. 1500000000 2 3 4 5",
    "add www 60 SOA a. b. 1 2 3 4 5",
    "add cut 300 NS ns%.cut.example.org.",
    "del cut NS",
    "add old 300 DNAME ~",
    "del old DNAME ~",
    "add secure 300 NS ~|add secure 300 DS % 13 1 0123456789abcdef0123456789abcdef01234567",
    "del secure",
];

pub(super) struct Generator {
    rng: StdRng,
    is_signed: bool,
}

impl Generator {
    pub(super) fn new(seed: u64, is_signed: bool) -> Self {
        Self { rng: StdRng::seed_from_u64(seed), is_signed }
    }

    /// The next update for a zone with these records. It has at most one malformed record, which comes first.
    pub(super) fn update(&mut self, zone: &[String]) -> Vec<String> {
        let zone: Vec<Vec<&str>> = zone.iter().map(|line| line.splitn(4, ' ').collect()).collect();
        let zone: Vec<&[&str]> = zone.iter().map(Vec::as_slice).filter(|record| record[2] != "SOA").collect();
        let mut lines = Vec::new();
        match self.rng.random_range(0..36) {
            0 | 1 => lines.push(format!("prerequisite {}", self.pick(FAULTS))),
            2 | 3 => lines.push(format!("operation {}", self.pick(FAULTS))),
            4 => lines.push(format!("operation {}", self.pick(FAULTY_OPERATIONS))),
            5..18 => {
                lines.extend(self.prerequisite(&zone));
                if self.rng.random_ratio(1, 3) {
                    lines.push(format!("nx {}", self.name()));
                }
            }
            _ => {}
        }
        for _ in 0..self.rng.random_range(1..=5) {
            lines.extend(self.operation(&zone).split('|').map(str::to_owned));
        }
        lines
    }

    fn prerequisite(&mut self, zone: &[&[&str]]) -> Vec<String> {
        let (held, verb) = (self.pick(zone), self.pick(&["yx", "nx"]));
        let (name, kind) = (held[0], held[2]);
        let set = zone.iter().filter(|other| other[0] == name && other[2] == kind);
        let values = set.map(|record| format!("yx {name} {kind} {}", record[3]));
        vec![match self.rng.random_range(0..8) {
            0 => format!("{verb} {}", self.name()),
            1 => format!("{verb} {name} {kind}"),
            2 => format!("{verb} {name} {}", self.kind()),
            3 => format!("{verb} {} {}", self.pick(&["@", name]), self.pick(&["DNSKEY", "NSEC"])),
            4 => format!("yx {} {}", self.name(), self.record()),
            5 => return values.take(1).collect(),
            _ => return values.collect(),
        }]
    }

    fn operation(&mut self, zone: &[&[&str]]) -> String {
        let (held, name, ttl) = (self.pick(zone), self.name(), self.pick(TTLS));
        let is_free = held[2] != "NS" || held[0].starts_with("cut.");
        match self.rng.random_range(0..20) {
            0 | 1 => {
                let sequence = self.pick(SEQUENCES);
                self.fill(sequence)
            }
            2 if !self.is_signed || name != "@" => format!("del {name}"),
            3 => format!("del {name} {}", self.kind()),
            4 => format!("del {name} {}", self.record()),
            5 if is_free => format!("del {} {}", held[0], held[2]),
            6 | 7 if is_free => format!("del {} {} {}", held[0], held[2], held[3]),
            8 if is_free => format!("add {} {ttl} {} {}", held[0], held[2], held[3]),
            9..13 => {
                let same = RECORDS.iter().find(|record| record.split(' ').next() == Some(held[2]));
                match same {
                    Some(record) => format!("add {} {ttl} {}", held[0], self.fill(record)),
                    None => format!("del {name} CNAME"),
                }
            }
            13 if name != "@" => format!("del {name}|add {name} {ttl} CNAME {}", self.pick(TARGETS)),
            _ => format!("add {name} {ttl} {}", self.record()),
        }
    }

    fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        *from.choose(&mut self.rng).unwrap()
    }

    fn name(&mut self) -> String {
        match self.rng.random_ratio(1, 20) {
            true => long_name(),
            false => self.pick(NAMES).to_owned(),
        }
    }

    fn kind(&mut self) -> &'static str {
        self.pick(RECORDS).split(' ').next().unwrap()
    }

    fn record(&mut self) -> String {
        let template = self.pick(RECORDS);
        self.fill(template)
    }

    fn fill(&mut self, template: &str) -> String {
        template.replace('%', &self.rng.random_range(1..=3).to_string()).replace('~', self.pick(TARGETS))
    }
}

/// A name whose text has over 255 characters.
pub(super) fn long_name() -> String {
    format!("{}.{ORIGIN}", r"\200".repeat(63))
}
