//! A change gets the same remarks by every route. The console sends change sets.

use std::collections::BTreeSet;

use ordain_domain::zone::check::CODES;
use serde_json::{Value, json};

use super::Shell;
use crate::support::changes::upsert;
use crate::support::client::{Client as _, Scope as _};

const ZONE: &str = "example.org.";
const REVERSE: &str = "8.b.d.0.1.0.0.2.ip6.arpa.";
/// The label, the type and the data of each record of [`ZONE`].
const RECORDS: [[&str; 3]; 12] = [
    ["@", "A", "192.0.2.1"],
    ["@", "MX", "10 mail.example.org."],
    ["@", "TXT", r#""v=spf1 a ip4:192.0.2.25 include:spf.example.net -all""#],
    ["_dmarc", "TXT", r#""v=DMARC1; p=quarantine""#],
    ["mail", "A", "192.0.2.25"],
    ["app", "A", "192.0.2.3"],
    ["app", "HTTPS", "1 . ipv4hint=192.0.2.3"],
    ["shop", "A", "192.0.2.4"],
    ["shop", "MX", "0 shop.example.org."],
    ["www", "A", "192.0.2.5"],
    ["lab", "NS", "ns.example.net."],
    ["lab", "DS", "1 13 1 0123456789abcdef0123456789abcdef01234567"],
];

fn codes_in(text: &str) -> String {
    let found = CODES.iter().copied().filter(|code| text.contains(&format!("[{code}]")));
    Vec::from_iter(BTreeSet::from_iter(found)).join(" ")
}

/// Writes one recordset by each route, and returns the codes that each gives.
fn by_every_route(
    shell: &Shell,
    apex: &str,
    label: &str,
    kind: &str,
    records: &[&str],
) -> Vec<(&'static str, String)> {
    let id = shell.json(&format!("zone show {apex}"))["id"].as_str().unwrap().to_owned();
    let api = shell.server.api().with_token(shell.token.trim()).in_zone(&id);
    let start = api.read("/changes?sort_dir=desc")["changes"][0]["generation"].as_u64().unwrap_or(1);
    let name = format!("{label}.{apex}").replace("@.", "");
    let line = |[label, kind, data]: [&str; 3]| format!("{label} {kind} {data}\n");
    let snippet = String::from_iter(records.iter().map(|data| line([label, kind, data])));
    let others = RECORDS.into_iter().filter(|record| apex == ZONE && record[..2] != [label, kind]);
    let soa = "@ SOA ns.example. hostmaster.example.org. 1 3600 600 86400 3600";
    let file = format!("$ORIGIN {apex}\n$TTL 3600\n{soa}\n{}{snippet}", String::from_iter(others.map(line)));
    std::fs::write(shell.folder.path().join("snippet"), snippet).unwrap();
    std::fs::write(shell.folder.path().join("file"), file).unwrap();

    let single_call = || {
        let ids = api.get(&format!("/recordsets?name={name}&type={kind}")).column("recordsets", "id");
        let reply = match ids.first() {
            Some(id) => api.put(&format!("/recordsets/{id}"), json!({"records": records})),
            None => api.post("/recordsets", json!({"name": name, "type": kind, "records": records})),
        };
        format!("{:?}", reply.is(202).headers)
    };
    let change_set = || {
        api.post("/changesets", json!({"changes": [upsert(&name, kind, records)]})).is(202).body.to_string()
    };
    let values = Vec::from_iter(records.iter().map(|data| data.replace(' ', "~"))).join(" ");
    let routes: [(&str, &dyn Fn() -> String); 5] = [
        ("single call", &single_call),
        ("change set", &change_set),
        ("client", &|| shell.run(0, &format!("record set {apex} {name} {kind} {values}"))),
        ("merge", &|| shell.run(0, &format!("zone merge snippet {apex} --replace --yes"))),
        ("file", &|| shell.run(0, "zone apply file")),
    ];
    let run = |(route, write): (_, &dyn Fn() -> String)| {
        let codes = codes_in(&write());
        api.post("/tasks/rollback", json!({"change": start})).is(202);
        (route, codes)
    };
    routes.into_iter().map(run).collect()
}

#[test]
fn edit_gets_the_same_codes_by_every_route() {
    let digits = |count| vec!["1"; count].join(".");
    let [short, whole] = [23, 24].map(digits);
    #[rustfmt::skip]
    let cases: &[(&str, &str, &[&str], &str)] = &[
        // Harmful edits.
        ("@", "MX", &["50 backup.example.net."], "lost_mail_servers"),
        ("@", "MX", &["0 ."], "lost_mail_servers"),
        ("@", "CAA", &[r#"0 issue "digicert.com""#], "excluding_caa"),
        ("_dmarc", "TXT", &[r#""v=DMARC1; p=none""#], "unenforced_dmarc"),
        ("@", "TXT", &[r#""v=spf1 ip4:192.0.2.25 -all""#], "lost_spf_senders"),
        ("lab", "NS", &["ns.example.com."], "stale_ds"),
        ("app", "A", &["192.0.2.9"], "stale_hint"),
        ("@", "A", &["192.0.2.7", "192.0.2.8"], "moves_mail"),
        (&short, "PTR", &["a.example.org."], "unreachable_ptr"),
        // Correct edits, whose codes are those of notes.
        ("@", "MX", &["1 mx.example.net."], "replaced_mail_servers"),
        ("shop", "MX", &["10 mx.example.net."], "replaced_mail_servers"),
        ("@", "MX", &["10 mail.example.org.", "50 backup.example.net."], ""),
        ("@", "CAA", &[r#"0 issue "letsencrypt.org""#], "first_caa"),
        ("_dmarc", "TXT", &[r#""v=DMARC1; p=reject""#], "replaced_policy"),
        ("lab", "NS", &["ns.example.net.", "ns.example.com."], ""),
        ("mail", "A", &["192.0.2.26"], "follows_change"),
        ("shop", "A", &["192.0.2.7", "192.0.2.8"], "follows_change"),
        ("www", "A", &["192.0.2.6"], ""),
        (&whole, "PTR", &["a.example.org."], ""),
    ];
    let shell = Shell::new();
    shell.run(0, &format!("zone create {REVERSE}"));
    let id = shell.json(&format!("zone create {ZONE}"))["id"].as_str().unwrap().to_owned();
    let item =
        |[label, kind, data]: [&str; 3]| upsert(&format!("{label}.{ZONE}").replace("@.", ""), kind, &[data]);
    let changes: [Value; 12] = RECORDS.map(item);
    let api = shell.server.api().with_token(shell.token.trim());
    api.in_zone(&id).post("/changesets", json!({"changes": changes})).is(202);
    for (label, kind, records, expected) in cases {
        let apex = if *kind == "PTR" { REVERSE } else { ZONE };
        let found = by_every_route(&shell, apex, label, kind, records);
        assert!(found.iter().all(|(_, codes)| codes == expected), "{label} {kind} {records:?}: {found:?}");
    }

    std::fs::write(shell.folder.path().join("snippet"), "@ MX 50 backup.example.net.\n").unwrap();
    shell.expect(1, "zone merge snippet example.org --yes --fail-on-warnings", "--keep-mx");
    shell.run(0, "zone merge snippet example.org --yes --fail-on-warnings --keep-mx");
    shell.expect(0, "record list example.org --type MX", "10 mail.example.org., 50 backup.example.net.");
}

#[test]
fn history_shows_descriptions_and_the_ttl_and_a_rollback_names_a_change() {
    let shell = Shell::new();
    shell.run(0, "zone create example.org --ttl 60");
    shell.run(0, "record set example.org www A 192.0.2.1");
    shell.run(0, "record set example.org www A 192.0.2.1 --description web");
    shell.run(0, "zone set example.org --ttl 90");
    let history = shell.run(0, "zone history example.org --limit 2");
    assert!(history.contains("~ www.example.org. A description, from none to \"web\"\n"), "{history}");
    assert!(history.contains("~ the zone's TTL, from 60 to 90\n") && !history.contains("+ www"), "{history}");
    shell.expect(0, "zone undo example.org --yes", "~ the zone's TTL, from 90 to 60");
    shell.expect(0, "zone rollback example.org --change 4", "~ the zone's TTL, from 60 to 90");
    shell.expect(0, "zone rollback example.org --change 2", "updated");
    assert_eq!(shell.json("record list example.org --type A")[0]["description"], Value::Null);
    shell.run(0, "record set example.org site CNAME Pages.Example.net.");
    shell.run(0, "record set example.org site CNAME pages.example.net.");
    shell.expect(0, "zone undo example.org --yes", "+ site.example.org. 60 CNAME Pages.Example.net.");
    shell.expect(1, "zone rollback example.org 2", "--change");
    shell.expect(1, "zone rollback example.org --change 99", "has no change 99");
}
