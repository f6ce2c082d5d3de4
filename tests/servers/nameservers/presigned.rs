//! Signed answers for a secondary zone that `dnssec-signzone` signed. They must equal those of its master, BIND 9, and
//! `delv` must validate them.

use std::process::Command;

use crate::nameservers::secondary::{create, until_serial};
use crate::support::bind::Bind;
use crate::support::client::Client as _;
use crate::support::server::{LOOPBACK_MASTERS, Server};

const ZONE: &str = r#"
@ NS ns1
@ MX 10 mail
ns1 A 192.0.2.53
mail A 192.0.2.25
WWW 60 A 192.0.2.80
www 7200 TXT "another TTL"
alias CNAME www
chain CNAME alias
lost CNAME nowhere
wild CNAME x.w
*.w A 192.0.2.99
a.b.w A 192.0.2.98
*.aw CNAME y.w
x.*.empty A 192.0.2.97
deep.down.there A 192.0.2.96
old DNAME w.example.org.
secure NS ns.secure
secure DS 12345 13 2 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
ns.secure A 192.0.2.153
plain NS ns.example.net.
far.away NS ns.example.net.
\000.z TXT "sorts first"
"#;
/// Without `q.empty`, whose wildcard is an empty non-terminal: BIND 9.18 omits the NSEC record that proves that.
const NAMES: &str = "@ wWw alias chain lost wild x.w x.y.w b.w c.b.w *.w q.aw there down.there no.there 0 nope \
                     a.b.nope zz z \\001.z x.old c.b.old old added";
const DELEGATED: &str = "secure x.secure ns.secure plain x.plain far.away away no.away";

fn absolute(name: &str) -> String {
    if name == "@" { "example.org.".to_owned() } else { format!("{name}.example.org.") }
}

/// Runs a program in the master's folder and returns all its output.
fn run(master: &Bind, program: &str, arguments: &str) -> String {
    let output = Command::new(program)
        .args(arguments.split_whitespace())
        .current_dir(master.folder())
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{program} {arguments}: {text}");
    text
}

fn sign(master: &Bind, serial: u32, options: &str, more: &str) {
    let text =
        format!("$TTL 600\n@ 900 SOA ns1 Admin.Example.NET. {serial} 3600 600 86400 300\n{ZONE}{more}");
    std::fs::write(master.folder().join("plain.zone"), text).unwrap();
    run(
        master,
        "dnssec-signzone",
        &format!("-S -z -n 1 -o example.org -f {serial}.zone {options} plain.zone"),
    );
    std::fs::rename(master.folder().join(format!("{serial}.zone")), master.folder().join("signed.zone"))
        .unwrap();
}

/// Each response as its sorted lines: status, flags and records, without the optional NS records of the apex.
fn responses(master: &Bind, port: u16, queries: &str) -> Vec<Vec<String>> {
    let options = "+norec +dnssec +nocookie +noall +comments +question +answer +authority";
    let text = run(master, "dig", &format!("@127.0.0.1 -p {port} {options} {queries}")).to_lowercase();
    let line = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words[..] {
            [";;", "->>header<<-", ..] => Some(words[5].to_owned()),
            [";;", "flags:", ..] => Some(line.split("query").next().unwrap().to_owned()),
            []
            | [";;" | ";", ..]
            | ["example.org.", _, _, "ns", ..]
            | ["example.org.", _, _, "rrsig", "ns", ..] => None,
            _ => Some(words.join(" ")),
        }
    };
    let sorted = |response: &str| {
        let mut lines: Vec<String> = response.lines().filter_map(line).collect();
        lines.sort();
        lines
    };
    text.split(";; got answer:").skip(1).map(sorted).collect()
}

fn transfer(master: &Bind, port: u16) -> Vec<String> {
    let text = run(master, "dig", &format!("@127.0.0.1 -p {port} +noall +answer example.org AXFR"));
    let mut records: Vec<String> = text.lines().map(str::to_lowercase).collect();
    records.sort();
    records
}

fn check(master: &Bind, port: u16) {
    let records = transfer(master, port);
    assert_eq!(records, transfer(master, master.dns().port()));
    let hashed = records.iter().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let hashed = hashed.filter(|words| words[3] == "nsec3").map(|words| words[0].to_owned()).take(1);
    let names: Vec<String> =
        NAMES.split_whitespace().chain(DELEGATED.split(' ')).map(absolute).chain(hashed).collect();
    let queries: Vec<String> =
        names.iter().flat_map(|name| ["A", "MX", "DS"].map(|kind| format!("{name} {kind}"))).collect();
    for query in queries.chunks(12) {
        let query = query.join(" ");
        let [ours, theirs] = [port, master.dns().port()].map(|port| responses(master, port, &query));
        assert_eq!((ours.len(), theirs.len()), (query.split(' ').count() / 2, ours.len()));
        for (ours, theirs) in ours.iter().zip(&theirs) {
            assert_eq!(ours, theirs);
        }
    }
    let cases = "www/A www/MX chain/A lost/A wild/A q.aw/A x.y.w/A x.w/MX c.b.w/A there/A nope/A x.old/A plain/DS \
                 q.empty/A secure/DS far.away/DS @/DNSKEY";
    for (name, kind) in cases.split_whitespace().filter_map(|case| case.split_once('/')) {
        let arguments = format!("@127.0.0.1 -p {port} -a anchor +root=example.org {} {kind}", absolute(name));
        let verdict = run(master, "delv", &arguments);
        // Opt-out leaves the names that a record covers unproven.
        let opts_out = records.iter().any(|line| line.contains("nsec3\t1 1 ") || line.contains("nsec3 1 1 "));
        let is_valid = verdict.contains("fully validated") || opts_out && verdict.contains("unsigned answer");
        assert!(is_valid, "{name} {kind}: {verdict}");
    }
}

/// Signs the zone with each of the `dnssec-signzone` options in turn.
fn follow(versions: [&str; 2]) {
    let master = Bind::start();
    let folder = tempfile::tempdir().unwrap();
    let timers = "worker.xfr.min_interval = \"1s\"\n";
    let server = Server::serve_natively(folder.path(), &format!("{LOOPBACK_MASTERS}{timers}"));
    let key = run(&master, "dnssec-keygen", "-q -a ECDSAP256SHA256 -f KSK example.org");
    let ds = run(&master, "dnssec-dsfromkey", &format!("-2 {}.key", key.trim()));
    let [.., tag, algorithm, digest_type, digest] = ds.split_whitespace().collect::<Vec<_>>()[..] else {
        panic!()
    };
    let anchor =
        format!("trust-anchors {{ example.org. static-ds {tag} {algorithm} {digest_type} \"{digest}\"; }};");
    std::fs::write(master.folder().join("anchor"), anchor).unwrap();

    sign(&master, 1, versions[0], "");
    let settings = "{ type primary; file \"signed.zone\"; notify no; ixfr-from-differences yes; \
                    max-ixfr-ratio unlimited; check-names ignore; };";
    master.control(&["addzone", "example.org", settings]).unwrap();
    let zone = create(&server, &[master.dns().to_string()]);
    until_serial(&server, &zone, 1);
    check(&master, server.dns().port);

    // Enough names that the zone is no longer a small one.
    let more: String = (0..100).map(|n| format!("host-{n} A 192.0.2.{n}\n")).collect();
    sign(&master, 2, versions[1], &format!("added A 192.0.2.1\n{more}"));
    master.control(&["reload", "example.org"]).unwrap();
    server.until(&zone, |_, shown| {
        server.post_empty(&format!("{zone}/tasks/xfr"));
        shown["serial"] == 2
    });
    until_serial(&server, &zone, 2);
    check(&master, server.dns().port);
}

#[test]
fn nsec_then_nsec3() {
    follow(["", "-3 - -H 0"]);
}

#[test]
fn salted_nsec3_then_nsec() {
    follow(["-3 aabbccdd -H 5", ""]);
}

#[test]
fn nsec3_with_opt_out() {
    follow(["-3 - -H 0 -A", "-3 ab -H 1 -A"]);
}
