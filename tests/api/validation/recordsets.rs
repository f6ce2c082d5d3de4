//! Validation of recordsets and record data, tested through the API.

use ordain::testing::Wire;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{ProjectId, RecordsetId};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::{Recordset, Source};
use ordain_domain::zone::status::{Action, Outcome, Status};
use ordain_store::StoreError;
use ordain_store::repo::recordsets;
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::{Rig, on_every_wire};

on_every_wire!(
    valid_records_are_stored_verbatim,
    each_invalid_record_is_reported,
    invalid_fields_are_rejected,
    recordset_exceeding_dns_message_is_rejected,
    disabled_record_type_is_rejected,
    owner_name_rules_depend_on_type,
    cname_is_exclusive_and_single_valued,
    parent_rejects_names_in_child_zone,
    low_ttl_requires_permission,
    editing_managed_recordsets_requires_flag
);

/// Per record type: an owner name below `example.org.`, valid data (including unusual spellings) and invalid data.
const DATA: [(&str, &str, &[&str], &[&str]); 16] = [
    (
        "A",
        "a",
        &["192.0.2.1", "0.0.0.0"],
        &["192.0.2", "192.0.2.01", "192.0.2.256", " 192.0.2.1", "::1", "0x7f.1"],
    ),
    (
        "AAAA",
        "a",
        &["2001:DB8:0::1", "::ffff:1.2.3.4"],
        &["192.0.2.1", "fe80::1%eth0", "2001:db8::/32", ":::"],
    ),
    ("CNAME", "c", &["Target.Example.NET."], &["target", ".", "*.example.net.", "bücher.example."]),
    ("NS", "n", &["1.2.3.4.", "ns.example.net."], &["ns.example.net", ".", "-ns.example.net."]),
    ("PTR", "p", &["host.example.net."], &["host", "a..b.", "a b."]),
    ("MX", "a", &["0 .", "65535 Mail.example.net."], &["-1 a.", "65536 a.", "1 *.b.", "1 a"]),
    (
        "SRV",
        "_sip._tcp",
        &["00 010 05060 sip.example.net.", "0 0 0 ."],
        &["0 0 65536 a.", "0 0 a.", "0 0 1 a"],
    ),
    (
        "TXT",
        "a",
        &["word", "\"a\" \"b\"", "", "ü;\"x"],
        &["two words", "\"one", "one\"", "x\\", "a\nb", "\"a\" b"],
    ),
    ("SPF", "a", &["\"v=spf1 -all\""], &["v=spf1 -all", "\"v=spf1", "a\nb"]),
    (
        "SSHFP",
        "a",
        &["1 1 AAAAAAAAAAaaaaaaaaaa00000000001111111111", "6 0 0123456789"],
        &["256 1 aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", "1 0 abcde012345", "1 2 abcdef0123", "1 1 xyz"],
    ),
    (
        "NAPTR",
        "a",
        &["0 0 U E2U+sip !^.*$!sip:a@b! .", "1 1 \"\" \"\" \"\" a.", "0 0 u E2U+pstn:tel !^.*$!tel:1! ."],
        &["0 0 ! a !a!b! .", "0 0 u a !(!b! .", "0 0 u a !a!b .", "0 0 u a"],
    ),
    (
        "CAA",
        "a",
        &["0 issue ca.org; a=b", "128 iodef mailto:a.b@c", "0 issuemail \"ca.org\""],
        &["256 issue ca.org", "0 Issue a.", "0 issue a..b", "0 f-o a"],
    ),
    ("CERT", "a", &["PKIX 1 RSASHA256 Zm9 v", "1 1 8 Zm9v"], &["X 1 8 Zm9v", "1 1 8 Zm9", "1 65536 8 Zm9v"]),
    (
        "SVCB",
        "s",
        &["1 . port=00053 alpn=h2", "0 a.", "1 . alpn=h3-29"],
        &["1 . port=65536", "0 a. port=1", "1 . alpn=", "1 . port=1 port=2"],
    ),
    (
        "HTTPS",
        "s",
        &["1 . key667=x", "65535 a."],
        &["70000 a.", "1 a", "1 . mandatory=port", "1 . dohpath=/a"],
    ),
    ("TLSA", "_443._tcp", &["3 1 0\t( ab\ncd )"], &["3 1 1 abcd", "256 1 0 ab", "3 1 0 abc", "3 1 0"]),
];

fn body(kind: &str, owner: &str, records: &Value) -> Value {
    json!({"name": format!("{owner}.example.org."), "type": kind, "records": records})
}

fn valid_records_are_stored_verbatim(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let zone = rig.member().zone("example.org.").await;
        let path = format!("/v2/zones/{zone}/recordsets");
        for (kind, owner, good, _) in DATA {
            let owner = format!("{owner}.{}", kind.to_ascii_lowercase());
            let records: Vec<&str> = if kind == "CNAME" { good[..1].to_vec() } else { good.to_vec() };
            let got = rig.member().post(&path, body(kind, &owner, &json!(records))).await;
            assert_eq!((got.status, &got.body["records"]), (202, &json!(records)), "{kind}: {}", got.text);
            let shown = rig.member().get(&format!("{path}/{}", got.id())).await;
            assert_eq!(shown.body["records"], json!(records), "{kind}");
            for record in records {
                let twice = json!({"records": [record, record]});
                let got = rig.member().put(&format!("{path}/{}", got.id()), twice).await;
                assert_eq!(
                    (got.status, &got.body["records"]),
                    (202, &json!([record])),
                    "{kind}: {}",
                    got.text
                );
            }
        }
        let numbers = body("TXT", "numbers", &json!([5, 1.5, true]));
        rig.member().post(&path, numbers).await.has("records", json!(["5", "1.5", "True"]));
    });
}

fn each_invalid_record_is_reported(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let zone = rig.member().zone("example.org.").await;
        let path = format!("/v2/zones/{zone}/recordsets");
        for (kind, owner, good, bad) in DATA {
            let mut records: Vec<Value> = bad.iter().map(|text| json!(text)).collect();
            records.push(json!(good[0]));
            records.extend([Value::Null, json!("a\0b"), json!("\"\0\"")]);
            let wrong = |(index, data): (usize, &Value)| {
                let shown = data.as_str().unwrap_or("None");
                json!({"path": ["records", index], "message": format!("'{shown}' is not a '{kind}' Record"),
                       "validator": "format", "validator_value": [kind]})
            };
            let findings: Vec<Value> =
                records.iter().enumerate().filter(|(index, _)| *index != bad.len()).map(wrong).collect();
            let got = rig.member().post(&path, body(kind, owner, &json!(records))).await;
            let got = got.refused(400, "invalid_object");
            // Each message continues with the rule.
            let mut errors = got.body["errors"].clone();
            for error in errors["errors"].as_array_mut().unwrap() {
                let (start, _rule) = error["message"].as_str().unwrap().split_once(" Record: ").unwrap();
                error["message"] = json!(format!("{start} Record"));
            }
            assert_eq!(errors, json!({"errors": findings}), "{kind}");
            let first = got["errors"]["errors"][0]["message"].as_str().unwrap();
            assert!(got["message"].as_str().unwrap().starts_with(first), "{got:?}");
        }
        let got = rig.member().post(&path, body("CAA", "a", &json!(["0 issue"]))).await;
        got.refused(400, "invalid_object").says("an IndexError error");
        let dns = body("SVCB", "_dns", &json!(["1 a.", "1 a. alpn=h2", "1 a. alpn=h2 dohpath=/q{?dns}"]));
        let got = rig.member().post(&path, dns).await;
        let paths: Vec<&Value> =
            got.body["errors"]["errors"].as_array().unwrap().iter().map(|error| &error["path"]).collect();
        assert_eq!(paths, [&json!(["records", 0]), &json!(["records", 1])]);
    });
}

fn recordset_exceeding_dns_message_is_rejected(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let zone = rig.member().zone("example.org.").await;
        let strings = vec![format!("\"{}\"", "x".repeat(250)); 20].join(" ");
        let records = |count: usize| -> Value {
            (0..count).map(|number| json!(format!("\"{number}\" {strings}"))).collect::<Vec<_>>().into()
        };
        let path = format!("/v2/zones/{zone}/recordsets");
        let made = rig.member().post(&path, body("TXT", "large", &records(12))).await.is(202);
        let message = "the records do not fit in one DNS message: the limit is 65000 octets";
        let more = json!({"records": records(13)});
        rig.member().put(&format!("{path}/{}", made.id()), more).await.refused_saying(
            400,
            "invalid_object",
            message,
        );
        let item = json!({"op": "create", "name": "b.example.org.", "type": "TXT", "records": records(13)});
        let got =
            rig.member().post(&format!("/v2/zones/{zone}/changesets"), json!({"changes": [item]})).await;
        got.refused(400, "invalid_changeset").mentions(message);
    });
}

fn invalid_fields_are_rejected(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let zone = rig.member().zone("example.org.").await;
        let path = format!("/v2/zones/{zone}/recordsets");
        let set = rig.member().recordset(&zone, "set.example.org.", "A", &["192.0.2.1"]).await;
        let long = |n: usize| "x".repeat(n);
        for (changes, detail) in [
            (json!({"name": "www.example.org"}), "Host name www.example.org does not end with a dot".into()),
            (json!({"name": 5}), "Host name 5 does not end with a dot".into()),
            (json!({"name": "a.*.example.org."}), "Host name a.*.example.org. is invalid".into()),
            (json!({"name": "*a.example.org."}), "Host name *a.example.org. is invalid".into()),
            (json!({"name": "**.example.org."}), "Host name **.example.org. is invalid".into()),
            (json!({"name": "bücher.example.org."}), "Host name bücher.example.org. is invalid".into()),
            (json!({"name": format!("{}.example.org.", long(64))}), format!("Host {} is too long", long(64))),
            (json!({"name": format!("{}ab.", "a.".repeat(127))}), "Value too long for name".into()),
            (json!({"name": "a\0.example.org."}), "A NUL character is not allowed in field name".into()),
            (json!({"name": null}), "Field `name' cannot be None".into()),
            (json!({"ttl": -1}), "Value must be >= 0 for field ttl".into()),
            (json!({"ttl": 2_147_483_648_u64}), "Value too high for ttl".into()),
            (json!({"ttl": "x"}), "invalid literal for int() with base 10: 'x'".into()),
            (json!({"ttl": "1\0"}), "invalid literal for int() with base 10: '1\0'".into()),
            (json!({"description": long(161)}), "Value too long for description".into()),
            (json!({"description": "a\0"}), "A NUL character is not allowed in field description".into()),
        ] {
            let mut body = body("A", "a", &json!(["192.0.2.1"]));
            for (member, value) in changes.as_object().unwrap() {
                body[member] = value.clone();
            }
            let message =
                format!("Provided object is not valid. Got a ValueError error with message {detail}");
            rig.member().post(&path, body).await.refused_explaining(400, "invalid_object", &message);
            if changes.get("name").is_none() {
                let got = rig.member().put(&format!("{path}/{set}"), changes).await;
                got.refused_saying(400, "invalid_object", &message);
            }
        }
        for (kind, flaw) in [
            (json!("a"), "'a' is not a valid record type"),
            (json!("A\0"), "'A\0' is not a valid record type"),
            (json!("ANAME"), "'ANAME' is not a valid record type"),
            (Value::Null, "'None' is not a valid record type"),
        ] {
            let got = rig.member().post(&path, json!({"name": "a.example.org.", "type": kind})).await;
            let got = got.refused(400, "invalid_object");
            let finding = json!({"path": ["recordset", "type"], "message": flaw, "validator": "value",
                                 "validator_value": [kind]});
            assert_eq!(got.body["errors"]["errors"], json!([finding]));
        }
        for (records, shown) in [(json!("192.0.2.1"), "192.0.2.1"), (Value::Null, "None"), (json!(5), "5")] {
            let got = rig.member().post(&path, body("A", "a", &records)).await.refused(400, "invalid_object");
            let finding = json!({"path": ["records"], "message": format!("'{shown}' is not a valid list of records"),
                                 "validator": "type", "validator_value": ["list"]});
            assert_eq!(got.body["errors"]["errors"], json!([finding]));
        }
        let nameless = rig.member().post(&path, json!({"type": "A", "records": []})).await;
        nameless.refused_saying(400, "invalid_object", "'name' is a required property");
        let kept = json!({"name": "kept.example.org.", "type": "A", "ttl": null, "description": null});
        rig.member().post(&path, kept).await.is(201);
        let most = json!({"name": "most.example.org.", "type": "A", "ttl": 2_147_483_647, "description": "ü".repeat(160)});
        rig.member().post(&path, most).await.is(201);
    });
}

fn disabled_record_type_is_rejected(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, |config| {
            config.central.supported_record_type.retain(|kind| *kind != RecordType::Spf);
        })
        .await;
        let zone = rig.member().zone("example.org.").await;
        let got =
            rig.member().post(&format!("/v2/zones/{zone}/recordsets"), body("SPF", "a", &json!(["x"]))).await;
        let got = got.refused(400, "invalid_object");
        let finding = json!({"path": ["recordset", "type"], "message": "'SPF' is not a supported record type",
                             "validator": "value", "validator_value": ["SPF"]});
        assert_eq!(got.body["errors"]["errors"], json!([finding]));
    });
}

fn owner_name_rules_depend_on_type(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let zone = rig.member().zone("example.org.").await;
        let path = format!("/v2/zones/{zone}/recordsets");
        for (kind, _, good, _) in DATA {
            let at = |name: &str| json!({"name": name, "type": kind, "records": [good[0]]});
            let own = format!("*.{}.example.org.", kind.to_ascii_lowercase());
            let wildcard = rig.member().post(&path, at(&own)).await;
            match kind {
                "NS" | "SRV" => wildcard.refused_explaining(400, "invalid_object", "name is invalid"),
                "TLSA" => wildcard.refused(400, "bad_request"),
                _ => wildcard.is(202),
            };
            let apex = rig.member().post(&path, at("example.org.")).await;
            match kind {
                "CNAME" => apex.refused(400, "invalid_recordset_location"),
                "SRV" => apex.refused_explaining(400, "invalid_object", "name is invalid"),
                "TLSA" => apex.refused(400, "bad_request"),
                "NS" => apex.refused_explaining(409, "duplicate_recordset", "Duplicate RecordSet"),
                _ => apex.is(202),
            };
        }
        for name in ["_65536._tcp", "_000443._tcp", "443._tcp", "_443.tcp", "_443._t1"] {
            rig.member().post(&path, body("TLSA", name, &json!([]))).await.refused(400, "bad_request");
        }
        for name in ["_sip.tcp", "sip._tcp", "*.tcp", "_sip"] {
            let got = rig.member().post(&path, body("SRV", name, &json!([]))).await;
            got.refused_explaining(400, "invalid_object", "name is invalid");
        }
        let soa = json!({"name": "x.example.org.", "type": "SOA", "records": ["a. b. 1 2 3 4 5"]});
        rig.member().post(&path, soa).await.refused(400, "bad_request");
    });
}

fn cname_is_exclusive_and_single_valued(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let zone = rig.member().zone("example.org.").await;
        let path = format!("/v2/zones/{zone}/recordsets");
        let id = rig.member().recordset(&zone, "c.example.org.", "CNAME", &["a.example.net."]).await;
        let set = format!("{path}/{id}");
        let two = json!({"records": ["a.example.net.", "b.example.net."]});
        rig.member().put(&set, two).await.refused(400, "bad_request");
        rig.member().put(&set, json!({"records": ["b.example.net."]})).await.is(202);
        rig.member().post(&path, body("A", "C", &json!([]))).await.refused(400, "invalid_recordset_location");
        let got = rig.member().post(&path, body("CNAME", "C", &json!(["a."]))).await;
        got.refused(400, "invalid_recordset_location");
        rig.member().delete(&set).await;
        rig.member().recordset(&zone, "c.example.org.", "A", &["192.0.2.1"]).await;
    });
}

fn parent_rejects_names_in_child_zone(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let zone = rig.member().zone("example.org.").await;
        let id = rig.member().recordset(&zone, "www.sub.example.org.", "A", &["192.0.2.1"]).await;
        let child = rig.member().zone("Sub.example.org.").await;
        let path = format!("/v2/zones/{zone}/recordsets");
        for (kind, owner, data) in
            [("MX", "sub", "1 mail.example.net."), ("A", "SUB", "192.0.2.1"), ("TXT", "*.sub", "x")]
        {
            let got = rig.member().post(&path, body(kind, owner, &json!([data]))).await;
            got.refused(400, "invalid_recordset_location");
        }
        let got = rig.member().put(&format!("{path}/{id}"), json!({"records": ["192.0.2.2"]})).await;
        got.refused(400, "invalid_recordset_location");
        rig.member().delete(&format!("{path}/{id}")).await.is(202);
        rig.member().recordset(&zone, "xsub.example.org.", "A", &["192.0.2.1"]).await;
        rig.member().recordset(&zone, "example.org.", "A", &["192.0.2.1"]).await;
        rig.member().recordset(&child, "www.sub.EXAMPLE.org.", "A", &["192.0.2.1"]).await;
    });
}

fn low_ttl_requires_permission(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, |config| config.central.min_ttl = 60).await;
        let zone = rig.member().zone("example.org.").await;
        let path = format!("/v2/zones/{zone}/recordsets");
        let mut low = body("A", "a", &json!(["192.0.2.1"]));
        low["ttl"] = json!(59);
        let got = rig.member().post(&path, low.clone()).await.refused(400, "invalid_ttl");
        assert!(got.body["message"].as_str().unwrap().ends_with("60"), "{}", got.text);
        let id = rig.admin().post(&path, low).await.id();
        let set = format!("{path}/{id}");
        rig.member().put(&set, json!({"ttl": 0})).await.refused(400, "invalid_ttl");
        let kept = json!({"ttl": 59, "records": ["192.0.2.2"]});
        assert_eq!(rig.member().put(&set, kept).await.status, 202, "an unchanged TTL is not checked");
        rig.member().put(&set, json!({"ttl": 60})).await.is(202);
        rig.member().put(&set, json!({"ttl": null})).await.is(202);
    });
}

/// Recordsets created for floating IPs and from notifications are managed.
fn editing_managed_recordsets_requires_flag(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let zone = rig.member().zone("example.org.").await;
        rig.report(&zone, Outcome::Propagated).await;
        let managed = |name: &str| Recordset {
            id: RecordsetId::random(),
            zone_id: zone.parse().unwrap(),
            zone_name: Name::parse("example.org.").unwrap(),
            project_id: Some(ProjectId::new("p1")),
            name: Name::parse(name).unwrap(),
            kind: RecordType::Ptr,
            ttl: None,
            description: None,
            records: vec!["host.example.net.".into()],
            managed: true,
            source: Source::default(),
            generation: Generation::FIRST,
            change: Action::Create,
            action: Action::None,
            status: Status::Active,
            version: 1,
            created_at: rig.now(),
            updated_at: None,
        };
        let set = managed("1.example.org.");
        rig.store
            .transact(|tx| {
                let set = set.clone();
                Box::pin(async move { recordsets::insert(tx, &set).await })
            })
            .await
            .map_err(|error: StoreError| error)
            .unwrap();
        let path = format!("/v2/zones/{zone}/recordsets/{}", set.id);
        let flag = ("X-Designate-Edit-Managed-Records", "true");
        let changes = || json!({"records": ["other.example.net."]});
        for caller in [rig.member(), rig.admin()] {
            caller.put(&path, changes()).await.refused(400, "bad_request");
            caller.delete(&path).await.refused(400, "bad_request");
        }
        let member = rig.member().with(flag.0, flag.1);
        member.put(&path, changes()).await.refused(403, "forbidden");
        member.delete(&path).await.refused(403, "forbidden");
        let admin = rig.admin().with(flag.0, flag.1);
        admin.put(&path, changes()).await.is(202);
        rig.admin().delete(&format!("{path}?edit_managed_records=true")).await.is(202);
        let plain = rig.admin().recordset(&zone, "2.example.org.", "PTR", &["host.example.net."]).await;
        rig.member().delete(&format!("/v2/zones/{zone}/recordsets/{plain}")).await.is(202);
    });
}
