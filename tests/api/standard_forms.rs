//! Standard names and presentation formats, the refusals that OpenStack's functional tests demand, and delegations.

use ordain::testing::Wire;
use ordain_domain::dns::record_type::RecordType;
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::{Rig, on_every_wire};
use crate::zone_tasks::imported;

on_every_wire!(
    standard_forms_are_accepted,
    refusals_of_the_functional_tests_name_their_rule,
    other_types_can_be_disabled,
    imported_data_can_be_sent_back,
    parent_holds_the_delegation_of_a_hosted_child,
);

const SHA256: &str = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff";

fn set(owner: &str, kind: &str, records: &[&str]) -> Value {
    let name = if owner == "@" { "example.org.".to_owned() } else { format!("{owner}.example.org.") };
    json!({"name": name, "type": kind, "records": records})
}

fn standard_forms_are_accepted(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let path = format!("/v2/zones/{}/recordsets", member.zone("example.org.").await);
        let (ds, smimea) =
            (format!("4711 13 2 {} {}", &SHA256[..56], &SHA256[56..]), format!("3 1 1 {SHA256}"));
        for (owner, kind, data) in [
            ("a", "HTTPS", r#"1 . alpn="h3,h2" ipv4hint="192.0.2.1" ohttp"#),
            ("a", "SVCB", r#"1 . alpn=dot,doq key65000="two words""#),
            ("64/27", "NS", "ns.example.net."),
            ("65", "CNAME", "65.64/27.2.0.192.in-addr.arpa."),
            ("_ipp._tcp", "PTR", r"Room\0324._ipp._tcp.example.org."),
            (r"Room\0324._ipp._tcp", "SRV", "0 0 631 printer.example.org."),
            ("*._udp", "SRV", "0 0 0 ."),
            ("a", "CAA", r#"128 future "any text""#),
            ("b", "CAA", r#"0 issue "ca.example; validation-methods=dns-01""#),
            ("a", "MX", "10\tmail.example.org."),
            ("a", "NAPTR", r#"1 1 "u" "E2U+sip" "!^.*$!sip:a b!" ."#),
            ("a", "SSHFP", "4 1 0011223344556677889900112233 445566778899"),
            ("a", "DS", ds.as_str()),
            ("a", "SMIMEA", smimea.as_str()),
            ("old", "DNAME", "new.example.net."),
            ("a", "LOC", "59 19 46 N 18 4 7 E 28m"),
            ("a", "HINFO", r#""ARM 64" Linux"#),
            ("a", "RP", r"first\.last.example.org. ."),
            ("a", "URI", r#"10 1 "https://example.org/""#),
            ("a", "OPENPGPKEY", "AAECAw=="),
            ("a", "DHCID", "AAIBY2/A"),
            ("a", "TYPE65280", r"\# 2 abcd"),
            ("a", "A", r"\# 4 c0000201"),
        ] {
            let got = member.post(&path, set(owner, kind, &[data])).await;
            let shown = (got.status, &got.body["type"], &got.body["records"]);
            assert_eq!(shown, (202, &json!(kind), &json!([data])), "{}", got.text);
        }
        for (filter, expected) in [("DS", vec!["DS"]), ("TYPE43", vec!["DS"]), ("DN*", vec!["DNAME"])] {
            assert_eq!(
                member.get(&format!("{path}?type={filter}")).await.column("recordsets", "type"),
                expected
            );
        }
        let zone = json!({"name": "64/27.2.0.192.in-addr.arpa.", "email": "o'neil+dns@example.org"});
        member.post("/v2/zones", zone).await.is(202);
    });
}

fn refusals_of_the_functional_tests_name_their_rule(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let path = format!("/v2/zones/{}/recordsets", member.zone("example.org.").await);
        let (short, tlsa, long) =
            (format!("3 1 1 {}", &SHA256[32..]), format!("3 1 1 {SHA256}"), "x".repeat(400));
        for (owner, kind, data, error, rule) in [
            ("@", "HTTPS", "1 web.example.org. alpn=unregistered", "invalid_object", "IANA's ALPN registry"),
            ("@", "HTTPS", "1 . alpn=\"h2,other\"", "invalid_object", "alpn other is not"),
            ("@", "HTTPS", "1 . port=https", "invalid_object", "a number is malformed"),
            ("@", "HTTPS", "1 . port=1 ech=abc//", "invalid_object", "base64"),
            (
                "@",
                "SVCB",
                "1 . ipv6hint=::1 mandatory=alpn,ipv4hint",
                "invalid_object",
                "parameter is missing",
            ),
            ("@", "SVCB", "1 . ipv4hint=host,192.0.2.1", "invalid_object", "address is malformed"),
            ("@", "SVCB", "1 . ipv6hint=host", "invalid_object", "address is malformed"),
            ("a", "TXT", "\\", "invalid_object", "backslash"),
            ("a", "TXT", "\\\\", "invalid_object", "backslash"),
            ("a", "TXT", "word\\", "invalid_object", "backslash"),
            ("a", "MX", " mail.example.org.", "invalid_object", "whitespace"),
            ("a", "MX", "-0 mail.example.org.", "invalid_object", "preference 0-65535"),
            ("a", "MX", "-1 mail.example.org.", "invalid_object", "preference 0-65535"),
            ("a", "SSHFP", "-0 0 0011223344", "invalid_object", "a number is malformed"),
            ("a", "SSHFP", "1 -1 0011223344", "invalid_object", "a number is malformed"),
            ("*", "NS", "ns.example.net.", "invalid_object", "cannot be a wildcard"),
            ("@", "CNAME", "a.example.net.", "invalid_recordset_location", "apex"),
            (
                "@",
                "CNAME",
                "a.example.net.",
                "invalid_recordset_location",
                "use A and AAAA, or ask the operator",
            ),
            ("_25._tcp", "TLSA", short.as_str(), "invalid_object", "64 hexadecimal digits"),
            ("@", "TLSA", tlsa.as_str(), "bad_request", "_<port>._<protocol>"),
            ("_65536._tcp", "TLSA", tlsa.as_str(), "bad_request", "_<port>._<protocol>"),
            // The remaining rules are those of DNS.
            ("a", "TXT", long.as_str(), "invalid_object", "at most 255 octets"),
            ("a", "TXT", "v=DMARC1; p=none", "invalid_object", "enclosed in double quotes"),
            ("a", "TXT", "\"v=DMARC1; p=none", "invalid_object", "must match"),
            ("a", "CAA", "0 issue ca.example;a=b", "invalid_object", "must be quoted"),
            ("a", "DS", "1 13 2 abcd", "invalid_object", "40, 64 or 96 digits"),
            ("a", "DS", "\\# 2 abcd", "invalid_object", "invalid length"),
            ("@", "DS", "1 13 9 abcd", "invalid_recordset_location", "parent zone"),
            ("a", "TYPE65280", "abcd", "invalid_object", "RFC 3597"),
            ("a", "RRSIG", "\\# 0", "invalid_object", "not a supported record type"),
            ("a", "TYPE255", "\\# 0", "invalid_object", "not a supported record type"),
        ] {
            let got = member.post(&path, set(owner, kind, &[data])).await.refused(400, error);
            assert!(got.text.contains(rule), "{kind} {data}: {}", got.text);
        }
        member.post(&path, set("a", "CNAME", &["a.", "b."])).await.refused(400, "bad_request");
        member.post(&path, set("a", "DNAME", &["a.", "b."])).await.refused(400, "invalid_object");
        for name in ["___", "a&b!", "word", ".a", ""] {
            let body = json!({"name": name, "email": "a@b.c"});
            member.post("/v2/zones", body).await.refused(400, "invalid_object");
        }
        for email in ["a#example.org", "42", "___", "", "*&^$"] {
            let body = json!({"name": "a.b.", "email": email});
            member.post("/v2/zones", body).await.refused(400, "invalid_object");
        }
        let file = "$ORIGIN @@\n@@ 60 SOA ns.@@ dns.@@ 1 1 1 1 1\n";
        assert_eq!(imported(&rig, &member, file).await["status"], "ERROR");
    });
}

fn other_types_can_be_disabled(wire: &Wire) {
    wire.run(async {
        let kept = vec![RecordType::A, RecordType::LOC];
        let rig = Rig::configured(wire, |config| config.central.supported_record_type = kept).await;
        let member = rig.member();
        let path = format!("/v2/zones/{}/recordsets", member.zone("example.org.").await);
        for (kind, status) in [("LOC", 201), ("DS", 400), ("TYPE43", 400), ("TYPE65280", 400)] {
            assert_eq!(member.post(&path, set("a", kind, &[])).await.status, status, "{kind}");
        }
        let done = imported(&rig, &member, "example.net. 60 SOA a. b. 1 2 3 4 5\na HINFO x y\n").await;
        assert!(done["message"].as_str().unwrap().starts_with("line 2: HINFO is not a supported"), "{done}");
    });
}

fn imported_data_can_be_sent_back(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let file = "example.org. 60 SOA a. root. 1 2 3 4 5\na+b HTTPS 1 . alpn=own\nany TLSA 3 1 1 ab\nvoip SRV 0 0 1 .\n";
        let zone = format!("/v2/zones/{}", imported(&rig, &member, file).await["zone_id"].as_str().unwrap());
        let email = member.get(&zone).await.body["email"].clone();
        assert_eq!(member.patch(&zone, json!({"email": email, "ttl": 90})).await.body["email"], "root.");
        for kind in ["HTTPS", "TLSA", "SRV"] {
            let set = member.get(&format!("{zone}/recordsets?type={kind}")).await.body["recordsets"][0].clone();
            let path = format!("{zone}/recordsets/{}", set["id"].as_str().unwrap());
            member.put(&path, json!({"name": set["name"], "records": set["records"], "ttl": 5})).await.is(202);
        }
        let change = |op: &str, data: &str| {
            json!({"changes": [{"op": op, "name": "a+b.example.org.", "type": "HTTPS", "records": [data]}]})
        };
        let changesets = format!("{zone}/changesets");
        member.post(&changesets, change("replace", "1 . alpn=own")).await.is(202);
        member.post(&changesets, change("replace", "2 . alpn=own")).await.refused(400, "invalid_changeset");
    });
}

fn parent_holds_the_delegation_of_a_hosted_child(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let zone = member.zone("example.org.").await;
        member.zone("lab.example.org.").await;
        let (path, glue) = (format!("/v2/zones/{zone}/recordsets"), set("ns.lab", "A", &["192.0.2.1"]));
        member.post(&path, glue.clone()).await.refused(400, "invalid_recordset_location");
        let ns = member.recordset(&zone, "lab.example.org.", "NS", &["ns.example.net."]).await;
        member.put(&format!("{path}/{ns}"), json!({"records": ["NS.lab.example.org."]})).await.is(202);
        member.post(&path, glue).await.is(202);
        member.recordset(&zone, "lab.example.org.", "DS", &[&format!("1 13 2 {SHA256}")]).await;
        for other in
            [set("www.lab", "A", &["192.0.2.1"]), set("ns.lab", "TXT", &["x"]), set("x.lab", "NS", &["a."])]
        {
            member.post(&path, other).await.refused(400, "invalid_recordset_location");
        }
        let upsert = |mut set: Value| {
            set["op"] = json!("upsert");
            set
        };
        let (changesets, second) =
            (format!("/v2/zones/{zone}/changesets"), upsert(set("ns2.lab", "AAAA", &["::1"])));
        member.post(&changesets, json!({"changes": [second]})).await.refused(400, "invalid_changeset");
        let both = json!({"changes": [second, upsert(set("lab", "NS", &["ns2.lab.example.org."]))]});
        member.post(&changesets, both).await.is(202);
        let alone = json!({"changes": [upsert(set("ns2.lab", "A", &["192.0.2.2"]))]});
        member.post(&changesets, alone).await.is(202);
    });
}
