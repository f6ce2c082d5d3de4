//! Extended DNS Errors, EXPIRE, NSID and other details of the protocol, as dig and Unbound see them.

use std::sync::Arc;

use ordain::internal::dns::tsig::{Key, SignedBy};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::tsig_key::TsigAlgorithm;
use ordain_runtime::clock::Clock;
use serde_json::json;

use crate::nameservers::secondary::{create, until_serial};
use crate::nameservers::updates::Fixture;
use crate::support::bind::Bind;
use crate::support::client::Client as _;
use crate::support::dnssec::output;
use crate::support::server::Server;
use crate::support::unbound::Unbound;
use crate::support::update::{IN, Updater, create_key, txt};
use crate::support::wait::{LIMIT, until, until_some};

fn dig(port: u16, query: &str) -> String {
    let text = output("dig", &format!("@127.0.0.1 -p {port} +time=30 +comments {query}"));
    assert!(!text.contains("verify") && !text.contains("malformed"), "{text}");
    text
}

/// What dig prints for an EDNS option.
fn option<'t>(text: &'t str, name: &str) -> Option<&'t str> {
    text.lines().find_map(|line| line.strip_prefix(&format!("; {name}: ")))
}

fn expire(port: u16, query: &str) -> Option<u32> {
    let text = dig(port, &format!("+expire {query}"));
    option(&text, "EXPIRE").map(|value| value.split(' ').next().unwrap().parse().unwrap())
}

/// Creates an update key and returns dig's option for it.
fn key(fixture: &Fixture) -> String {
    format!("-y hmac-sha256:key:{}", create_key(&fixture.server, &fixture.zone, &json!({"name": "key"})))
}

fn add(fixture: &Fixture, label: &str, kind: &str, record: &str) {
    let set = json!({"name": format!("{label}.example.org."), "type": kind, "records": [record]});
    fixture.server.post(&format!("{}/recordsets", fixture.zone), &set).is(202);
    fixture.server.until_status(&fixture.zone, "ACTIVE");
}

#[test]
fn only_signers_get_the_text_of_an_error() {
    let fixture = Fixture::start("mdns.allow_transfer = []\n");
    add(&fixture, "a", "CNAME", "b.example.org.");
    add(&fixture, "b", "CNAME", "a.example.org.");
    let (port, key) = (fixture.server.dns().port, key(&fixture));
    for (query, error) in [
        ("example.org SOA", None),
        ("none.example.org A", None),
        ("example.net A", Some("20 (Not Authoritative)")),
        ("example.net AXFR", Some("20 (Not Authoritative)")),
        ("+noedns example.net A", None),
        ("example.org AXFR", Some("18 (Prohibited)")),
        ("example.org CH TXT", Some("21 (Not Supported)")),
        ("a.example.org A", None),
        ("KEY a.example.org A", Some("0 (Other): (the CNAME or DNAME records form a loop)")),
        (
            "KEY a.example.org AXFR",
            Some("20 (Not Authoritative): (the key opens no served zone of exactly this name)"),
        ),
    ] {
        let text = dig(port, &query.replace("KEY", &key));
        assert_eq!(option(&text, "EDE"), error, "{text}");
    }
}

#[test]
fn the_reason_for_a_refused_update_is_cut_to_fit() {
    let fixture = Fixture::start("");
    let key_name = vec!["k".repeat(50); 3].join(".");
    let secret = create_key(&fixture.server, &fixture.zone, &json!({"name": key_name, "names": ["www.*"]}));
    let key = Key::new(&key_name, TsigAlgorithm::HmacSha256, &secret).unwrap();
    let signer = SignedBy::new(Arc::new(key), Clock::system());
    let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.connect(("127.0.0.1", fixture.server.dns().port)).unwrap();
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    let name = format!("{}.example.org.", vec!["n".repeat(58); 4].join("."));
    let send = |payload: Option<u16>, is_signed: bool| {
        let header = [7, 5 << 11, 1, 0, 1, u16::from(payload.is_some())].map(u16::to_be_bytes);
        let zone = Name::parse("example.org.").unwrap().to_wire();
        let opt = payload.map(|payload| [&[0, 0, 41][..], &payload.to_be_bytes(), &[0; 6]].concat());
        let record = txt(&name, IN, 60, "text");
        let mut request =
            [header.as_flattened(), &zone, &[0, 6, 0, 1], &record, &opt.unwrap_or_default()].concat();
        let answers = is_signed.then(|| signer.sign(&mut request, 0));
        socket.send(&request).unwrap();
        let mut response = vec![0; 2000];
        let length = socket.recv(&mut response).unwrap();
        response.truncate(length);
        if let Some(mut answers) = answers {
            answers.check(&response).unwrap();
        }
        assert_eq!(response[3] & 0xf, 5, "REFUSED");
        response
    };
    let says = |response: &[u8], text: &str| String::from_utf8_lossy(response).contains(text);
    assert!(says(&send(Some(1232), true), &format!("{name} is not among the key's names")));
    let cut = send(Some(512), true);
    assert!(cut.len() == 512 && says(&cut, &name[..200]), "{cut:?}");
    assert_eq!(send(None, true)[11], 1, "without EDNS, the signature is the only additional record");
    assert!(send(Some(1232), false).ends_with(&[0, 6, 0, 15, 0, 2, 0, 18]), "only the code");
}

#[test]
fn nsid_and_expire_come_with_answers_and_transfers() {
    let fixture =
        Fixture::start("mdns.nsid = \"ns1\"\n[central.quotas]\nzone_recordsets = -1\nzone_records = -1\n");
    let (server, key) = (&fixture.server, key(&fixture));
    // Large enough for the cache of packed messages, which must not keep a request's options.
    let hosts: String = (0..2500).map(|n| format!("host{n} A 192.0.2.1\n")).collect();
    let file = format!("$ORIGIN large.example.\n$TTL 300\n@ SOA ns.a. host.a. 1 2 3 86400 5\n{hosts}");
    let import = server.import(&file);
    server.until_status(&format!("/v2/zones/{}", import["zone_id"].as_str().unwrap()), "ACTIVE");
    let serial = &server.read(&fixture.zone)["serial"];
    for (query, has_nsid, has_expire) in [
        ("example.org SOA", true, true),
        ("+tcp example.org SOA", true, true),
        ("KEY example.org SOA", true, true),
        ("KEY example.org AXFR", true, true),
        ("large.example AXFR", true, true),
        ("large.example AXFR", true, true),
        (&format!("example.org IXFR={serial}"), true, true),
        (&format!("+notcp example.org IXFR={}", serial.as_u64().unwrap() - 1), false, true),
        ("example.org NS", true, false),
        ("www.example.org SOA", true, false),
        ("example.net SOA", true, false),
    ] {
        let query = query.replace("KEY", &key);
        let text = dig(server.dns().port, &format!("+nsid +expire {query}"));
        assert_eq!(option(&text, "NSID"), has_nsid.then_some("6e 73 31 (\"ns1\")"), "{query}");
        assert_eq!(option(&text, "EXPIRE"), has_expire.then_some("86400 (1 day)"), "{query}");
        let text = dig(server.dns().port, &query);
        assert_eq!((option(&text, "NSID"), option(&text, "EXPIRE")), (None, None), "{query}");
    }
}

#[test]
fn expire_of_a_secondary_zone_counts_down_from_the_last_refresh() {
    let (master, folder) = (Bind::start(), tempfile::tempdir().unwrap());
    let server = Server::serve_natively(folder.path(), crate::support::server::LOOPBACK_MASTERS);
    let text = "$TTL 300\n@ SOA ns.example.net. admin.example.org. 1 600 60 5000 60\n@ NS ns.example.net.\n";
    std::fs::write(master.folder().join("theirs.zone"), text).unwrap();
    master
        .control(&["addzone", "example.org", "{ type primary; file \"theirs.zone\"; notify no; };"])
        .unwrap();
    let zone = create(&server, &[format!("127.0.0.1:{}", master.dns().port())]);
    until_serial(&server, &zone, 1);
    let port = server.dns().port;
    let left = || expire(port, "example.org SOA").unwrap();
    until("the time to count down", || left() <= 4996);
    assert!((4900..=4996).contains(&expire(port, "example.org AXFR").unwrap()));
    let before = left();
    server.post_empty(&format!("{zone}/tasks/xfr")).is(202);
    until("a refresh that changes nothing to restart the time", || left() > before);
    assert_eq!(option(&dig(port, "+nsid example.org SOA"), "NSID"), None, "it is off by default");
}

#[test]
fn errors_without_a_question_keep_edns() {
    let fixture = Fixture::start("");
    for (query, status) in [("+opcode=2 example.org", "NOTIMP"), ("+header-only +nocookie", "FORMERR")] {
        let text = dig(fixture.server.dns().port, query);
        assert!(text.contains(&format!("status: {status}")) && text.contains("; EDNS: version: 0"), "{text}");
    }
}

#[test]
fn unbound_follows_a_dname_twice_and_truncation_keeps_nxdomain() {
    let fixture = Fixture::start("");
    add(&fixture, "old", "DNAME", "example.org.");
    add(&fixture, "www", "A", "192.0.2.1");
    let (server, port) = (&fixture.server, fixture.server.dns().port);
    let elsewhere = format!("example.net. DS 1 13 2 {}", "0".repeat(64));
    let unbound = Unbound::start(port, &elsewhere, &["example.org."]);
    assert_eq!(unbound.verdict("www.old.old.example.org A"), "NOERROR");

    server.put(&format!("{}/dnssec", fixture.zone), json!({"enabled": true, "denial": "nsec3"})).is(200);
    let long = vec!["n".repeat(50); 4].join(".");
    let truncated = until_some("a signed denial", || {
        Some(dig(port, &format!("+dnssec +bufsize=512 +ignore {long}.example.org A")))
            .filter(|text| text.contains(" tc "))
    });
    assert!(truncated.contains("status: NXDOMAIN"), "{truncated}");
}

/// nsupdate would switch to TCP.
#[tokio::test]
async fn an_update_of_60_kb_arrives_by_udp() {
    let fixture = Fixture::start("");
    let secret = create_key(&fixture.server, &fixture.zone, &json!({"name": "key"}));
    let mut client = Updater::connect(fixture.server.dns().port, "example.org.", "key", &secret).await;
    let record = |n: usize| txt(&format!("h{}.example.org.", n / 10), IN, 60, &format!("{n:0250}"));
    assert_eq!(
        client.send(&[], &(0..220).map(record).collect::<Vec<_>>()).await,
        0,
        "{}",
        fixture.server.log()
    );
    assert_eq!(fixture.records().len(), 22);
}
