//! Generates requests for few zones and names, so that they often meet. It avoids the cases of `differences`.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use crate::support::powerdns::{NAME_SERVERS, ZONES, delete, replace, with};

const ZONE_NAMES: &[&str] =
    &["example.org.", "example.org.", "a_b.example.com.", "0/25.2.0.192.in-addr.arpa."];
const LABELS: &[&str] = &["", "www.", "WWW.", "a.www.", "*.", "*.apps.", "_sip._tcp.", "_443._tcp.", "0/27."];

/// `%` is a digit, `~` a host name, and `#` 32 octets in hexadecimal.
const RECORDS: &[(&str, &str)] = &[
    ("A", "192.0.2.%"),
    ("A", "192.0.2.%"),
    ("AAAA", "2001:db8::%"),
    ("CNAME", "~"),
    ("MX", "% ~"),
    ("PTR", "~"),
    ("TXT", r#""heritage=x,owner=%""#),
    ("TXT", r#""a;b (%)" "\"q\\" """#),
    ("TXT", r#""%##########""#),
    ("SPF", r#""v=spf1 ip4:192.0.2.% -all""#),
    ("CAA", r#"0 issue "ca%.example.net""#),
    ("NAPTR", r#"% 1 "S" "SIP+D2U" "" ~"#),
    ("SSHFP", "% 2 #"),
    ("HTTPS", "% ~ alpn=h2,h3 port=443"),
    ("HINFO", r#""RISC %" "none""#),
    ("URI", r#"% 1 "https://example.net/""#),
    ("LOC", "48 % 7.250 N 11 34 30.000 E 520.00m 1.00m 10000.00m 10.00m"),
];

pub(super) struct Request {
    pub(super) method: &'static str,
    pub(super) target: String,
    pub(super) body: Option<Value>,
}

pub(super) struct Generator(StdRng);

impl Generator {
    pub(super) fn new(seed: u64) -> Self {
        Self(StdRng::seed_from_u64(seed))
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        *items.choose(&mut self.0).unwrap()
    }

    pub(super) fn zone(&mut self) -> &'static str {
        self.pick(ZONE_NAMES)
    }

    /// A request about the zone at `path`. `current` is that zone, or an error.
    pub(super) fn request(&mut self, zone: &str, path: &str, current: &Value) -> Request {
        let path = if self.0.random_bool(0.2) { path.trim_end_matches('.') } else { path }.to_owned();
        let fields = json!({
            "kind": self.pick(&["Native", "master", "Primary"]),
            "account": self.pick(&["", "admin", "team b"]),
        });
        let is_missing = current["rrsets"].is_null();
        let (method, target, body) = match self.0.random_range(0..100) {
            roll if roll < 4 || is_missing && roll < 40 => {
                let rrsets: Vec<_> =
                    self.0.random_bool(0.5).then(|| self.replacement(zone)).into_iter().collect();
                let new = with(with(fields, "name", zone), "nameservers", NAME_SERVERS.to_vec());
                ("POST", ZONES.to_owned(), Some(with(new, "rrsets", rrsets)))
            }
            4..6 => ("DELETE", path, None),
            6..10 => ("PUT", path, Some(fields)),
            10..13 => ("GET", ZONES.to_owned(), None),
            13..15 => ("GET", format!("{ZONES}?zone={zone}"), None),
            15..17 => ("GET", format!("{path}?rrsets={}", self.pick(&["true", "false", "maybe"])), None),
            17..21 => {
                let kind = self.pick(&["", "&rrset_type=A"]);
                ("GET", format!("{path}?rrset_name=www.{zone}{kind}"), None)
            }
            21..23 => ("PUT", format!("{path}/notify"), None),
            _ => ("PATCH", path, Some(json!({"rrsets": self.changes(zone, current)}))),
        };
        Request { method, target, body }
    }

    fn changes(&mut self, zone: &str, current: &Value) -> Vec<Value> {
        let is_users = |set: &&Value| set["type"] != "SOA" && set["type"] != "NS";
        let stored: Vec<&Value> =
            current["rrsets"].as_array().into_iter().flatten().filter(is_users).collect();
        let old = stored.choose(&mut self.0).copied().cloned().unwrap_or_else(|| self.replacement(zone));
        let (name, kind) = (old["name"].as_str().unwrap(), old["type"].as_str().unwrap());
        // A deletion comes before what it makes room for.
        let mut changes = match self.0.random_range(0..12) {
            0 => vec![delete(name, kind)],
            1 => vec![replace(name, kind, &[])],
            2 => vec![with(old.clone(), "changetype", "delete"), with(old.clone(), "changetype", "Replace")],
            3 => vec![with(self.replacement(zone), "changetype", "DELETE")],
            4 if !stored.is_empty() => {
                let comments = self.comments();
                return vec![
                    json!({"name": name, "type": kind, "changetype": "REPLACE", "comments": comments}),
                ];
            }
            5 => {
                let name = format!("short-lived.{zone}");
                vec![replace(&name, "A", &["192.0.2.1"]), delete(&name, "A")]
            }
            _ => Vec::new(),
        };
        for _ in 0..self.0.random_range(0..3) {
            changes.push(self.replacement(zone));
        }
        if self.0.random_bool(0.15) {
            changes.push(self.invalid(zone));
        }
        changes
    }

    fn replacement(&mut self, zone: &str) -> Value {
        let label = self.pick(LABELS);
        let (kind, template) = match label {
            "_sip._tcp." => ("SRV", "0 % 5060 ~"),
            "_443._tcp." => ("TLSA", "% 1 1 #"),
            "0/27." if self.0.random_bool(0.5) => ("NS", "~"),
            _ => self.pick(RECORDS),
        };
        // Two CNAME records are an error.
        let count = if self.0.random_bool(0.25) { 2 } else { 1 };
        let first = self.0.random_range(1..3);
        let content = |digit: u8| {
            let filled = template.replace('~', "host%.example.net.").replace('#', &"0a".repeat(32));
            filled.replace('%', &digit.to_string())
        };
        let contents: Vec<String> = (first..first + count).map(content).collect();
        let contents: Vec<&str> = contents.iter().map(String::as_str).collect();
        let set = with(replace(&format!("{label}{zone}"), kind, &contents), "ttl", self.pick(&[0, 60, 3600]));
        if self.0.random_bool(0.2) { with(set, "comments", self.comments()) } else { set }
    }

    fn comments(&mut self) -> Value {
        match self.pick(&["", "first", "zw\u{f6}lf \"b\""]) {
            "" => json!([]),
            content => json!([{"content": content, "account": ""}]),
        }
    }

    fn invalid(&mut self, zone: &str) -> Value {
        let name = format!("invalid.{zone}");
        let valid = replace(&name, "A", &["192.0.2.1"]);
        let choices = [
            replace(&name, "A", &["192.0.2.256"]),
            replace(&name, "A", &["192.0.2.1", "192.0.2.1"]),
            replace(&name, "MX", &["10 relative"]),
            replace(&name, "TXT", &["unquoted"]),
            replace(&name, "TXT", &["\"open"]),
            replace(&name, "NONSENSE", &["1"]),
            replace(zone, "CNAME", &["host.example.net."]),
            replace("outside.example.", "A", &["192.0.2.1"]),
            replace(name.trim_end_matches('.'), "A", &["192.0.2.1"]),
            replace(&format!("a+b.{zone}"), "A", &["192.0.2.1"]),
            with(valid.clone(), "changetype", "UPSERT"),
            with(valid.clone(), "ttl", Value::Null),
            with(valid, "records", Value::Null),
        ];
        choices.choose(&mut self.0).unwrap().clone()
    }
}
