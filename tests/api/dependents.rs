//! What a change does to the records that depend on it: correct edits get no warning, and harmful ones name the record.

use ordain::testing::Wire;
use serde_json::{Value, json};

use crate::support::changes::{delete, upsert};
use crate::support::client::{Client as _, Scope as _};
use crate::support::reply::Reply;
use crate::support::{Caller, Rig, on_every_wire};

on_every_wire!(
    harmful_edits_name_the_dependent_record,
    other_projects_and_guests_see_no_dependent_record,
    single_calls_have_warnings_and_notes_in_headers,
    zone_lists_the_records_of_other_zones_that_depend_on_it
);

/// The records of `ZONE`, in the form that [`item`] reads.
const ZONE: [&str; 17] = [
    "@ A 192.0.2.1",
    "@ AAAA 2001:db8::1",
    "@ MX 10 mail.ZONE.",
    r#"@ TXT "v=spf1 a mx include:_spf.ZONE -all" | "proof=1""#,
    r#"_spf TXT "v=spf1 ip4:198.51.100.0/24 -all""#,
    r#"_dmarc TXT "v=DMARC1; p=none""#,
    r#"mail._domainkey TXT "v=DKIM1; p=""#,
    r#"_acme-challenge.app TXT "token""#,
    "mail A 192.0.2.25",
    "relay A 192.0.2.26",
    "www CNAME ZONE.",
    "app A 192.0.2.3",
    "app AAAA 2001:db8::3",
    "app HTTPS 1 . ipv4hint=192.0.2.3",
    "api CNAME app.ZONE.",
    "old A 192.0.2.9",
    "db.lab A 192.0.2.4",
];
/// The records of `OTHER`, which uses the mail setup of `ZONE`.
const OTHER: [&str; 3] = [
    "@ MX 10 relay.ZONE.",
    r#"@ TXT "v=spf1 include:_sp" "f.ZONE -all""#,
    "mail._domainkey CNAME mail._domainkey.ZONE.",
];

/// The item for `NAME TYPE DATA | DATA`. Without data, it is a deletion.
fn item(origin: &str, text: &str) -> Value {
    let words = Vec::from_iter(text.splitn(3, ' '));
    let name = format!("{}.{origin}.", words[0]).replace("@.", "");
    match words.get(2) {
        Some(data) => upsert(&name, words[1], &Vec::from_iter(data.split(" | "))),
        None => delete(&name, words[1]),
    }
}

fn messages(reply: &Reply, list: &str) -> Vec<String> {
    let listed = reply.body[list].as_array().into_iter().flatten();
    listed.map(|one| one["message"].as_str().unwrap().to_owned()).collect()
}

async fn unlimited(wire: &Wire) -> Rig {
    Rig::configured(wire, |config| config.central.quotas.zones = -1).await
}

/// A pair of zones for one case.
struct Pair<'r> {
    caller: Caller<'r>,
    number: usize,
    id: String,
}

impl<'r> Pair<'r> {
    /// `OTHER` belongs to `neighbour`.
    async fn new(caller: Caller<'r>, neighbour: Caller<'r>, number: usize) -> Self {
        let id = caller.zone(&format!("z{number}.example.")).await;
        let other = neighbour.zone(&format!("o{number}.example.")).await;
        let pair = Self { caller, number, id };
        let zones =
            [(caller.in_zone(&pair.id), "ZONE", &ZONE[..]), (neighbour.in_zone(&other), "OTHER", &OTHER[..])];
        for (api, origin, records) in zones {
            let changes =
                Vec::from_iter(records.iter().map(|text| item(&pair.named(origin), &pair.named(text))));
            api.post("/changesets", json!({"changes": changes})).await.is(202);
        }
        pair
    }

    fn named(&self, text: &str) -> String {
        let number = self.number;
        text.replace("ZONE", &format!("z{number}.example")).replace("OTHER", &format!("o{number}.example"))
    }

    /// Makes an edit of `ZONE` as the client does, and returns its warnings. A dry run must foresee them.
    async fn edit(&self, step: &str) -> Vec<String> {
        let api = self.caller.in_zone(&self.id);
        let step = self.named(step);
        let edit = match step.split_once(' ').unwrap() {
            ("merge", snippet) => Some(json!({"merge": {"snippet": snippet}})),
            ("replace", values) => {
                let (old, new) = values.split_once(' ').unwrap();
                Some(json!({"replace": {"old": old, "new": new}}))
            }
            _ => None,
        };
        let mut warnings = Vec::new();
        let mut body = if let Some(edit) = edit {
            let plan = api.post("/plans", edit).await.is(200).has("total_errors", 0);
            warnings = messages(&plan, "warnings");
            plan["changeset"].clone()
        } else {
            json!({"changes": [item(&self.named("ZONE"), &step)]})
        };
        body["dry_run"] = true.into();
        let tried = api.post("/changesets", &body).await.is(200);
        body["dry_run"] = false.into();
        let done = api.post("/changesets", &body).await.is(202);
        for list in ["warnings", "notes"] {
            assert_eq!(messages(&tried, list), messages(&done, list), "{step}");
        }
        warnings.extend(messages(&done, "warnings"));
        warnings.sort();
        warnings.dedup();
        warnings
    }

    /// Asserts that `found` has exactly the warnings that start and end like `expected`, which is sorted.
    fn assert_warnings(&self, found: &[String], expected: &[(&str, &str)]) {
        let fits = |(text, (record, code)): (&String, &(&str, &str))| {
            text.starts_with(&self.named(record)) && text.ends_with(&format!("[{code}]"))
        };
        assert!(
            found.len() == expected.len() && found.iter().zip(expected).all(fits),
            "{expected:?}: {found:#?}"
        );
    }

    async fn check(&self) -> Vec<String> {
        messages(&self.caller.in_zone(&self.id).get("/warnings").await.is(200), "warnings")
    }
}

#[test]
fn correct_edits_have_no_warning() {
    #[rustfmt::skip]
    let cases: &[&[&str]] = &[
        &["new A 192.0.2.50"],
        &["old AAAA 2001:db8::9"],
        &["old A 192.0.2.50"],
        &["old A"],
        &["www CNAME"],
        &["www CNAME pages.example.net."],
        &["mail A 192.0.2.50"],
        &["@ A 192.0.2.50", "@ AAAA 2001:db8::50"],
        &["@ AAAA"],
        &["app A 192.0.2.3 | 192.0.2.50"],
        &["_acme-challenge.app TXT"],
        &[r#"@ TXT "v=spf1 a mx include:_spf.ZONE -all" | "proof=2""#],
        &[r#"_spf TXT "v=spf1 ip4:203.0.113.0/24 -all""#],
        &[r#"_spf TXT "v=spf1 include:spf.example.net -all""#],
        &["@ MX 10 mail.ZONE. | 20 relay.ZONE."],
        &["@ MX 10 relay.ZONE.", "mail A"],
        &["dev NS ns1.example.com. | ns2.example.com."],
        &["db.lab A", "lab NS ns.example.com."],
        &["_sip._tcp SRV 1 1 5060 app.ZONE."],
        &["* A 192.0.2.50", "old A"],
        &["api CNAME", "app HTTPS", "app A", "app AAAA"],
        &["replace 192.0.2.1 192.0.2.50", "replace 2001:db8::1 2001:db8::50"],
        &["replace 192.0.2.3 192.0.2.50", "replace 2001:db8::3 2001:db8::50"],
        &["replace 192.0.2.25 192.0.2.50"],
        &["replace 192.0.2.26 192.0.2.50"],
        &["replace mail.ZONE relay.ZONE"],
        &["merge @ MX 1 mx.example.net.\n@ TXT \"v=spf1 include:spf.example.net ~all\""],
        &["merge @ TXT \"v=spf1 include:news.example.net ?all\""],
        &["merge @ 300 TXT \"site-verification=abc\""],
        &["merge s1._domainkey CNAME s1.dkim.example.net.\ns2._domainkey CNAME s2.dkim.example.net."],
        &["merge www A 192.0.2.50"],
        &["merge old CNAME shops.example.net."],
        &["merge old 300 A 192.0.2.50"],
        &["merge _dmarc TXT \"v=DMARC1; p=reject\""],
        &["merge @ CAA 0 issue \"letsencrypt.org\""],
        &["merge autodiscover CNAME auto.example.net.\n_sip._tls SRV 100 1 443 sip.example.net."],
        &["merge app A 192.0.2.50\napp HTTPS 1 . ipv4hint=192.0.2.50"],
        &["merge mail A 192.0.2.50"],
        &[r#"@ TXT "v=spf1 a mx include:_spf.ZONE ~all""#, "merge @ A 203.0.113.1"],
    ];
    let wire = &Wire::Typed;
    wire.run(async {
        let rig = unlimited(wire).await;
        for (number, steps) in cases.iter().enumerate() {
            let pair = Pair::new(rig.member(), rig.member(), number).await;
            for step in *steps {
                assert_eq!(pair.edit(step).await, [""; 0], "{step}");
            }
            assert_eq!(pair.check().await, [""; 0], "{steps:?}");
        }
    });
}

fn harmful_edits_name_the_dependent_record(wire: &Wire) {
    /// A preparation, the edit, and each dependent record with its code.
    type Case = (Option<&'static str>, &'static str, &'static [(&'static str, &'static str)]);
    const POLICIES: &[(&str, &str)] =
        &[("OTHER. TXT", "missing_spf_policy"), ("ZONE. TXT", "missing_spf_policy")];
    const SENDER: Option<&str> = Some(r#"_spf TXT "v=spf1 a:old.ZONE -all""#);
    const MTA_STS: Option<&str> = Some(r#"_mta-sts TXT "v=STSv1; id=1""#);
    #[rustfmt::skip]
    let cases: &[Case] = &[
        (None, "_spf TXT", POLICIES),
        (None, r#"_spf TXT "moved""#, &[("_spf.ZONE. TXT", "lost_spf_senders"), ("OTHER. TXT", "missing_spf_policy"), ("ZONE. TXT", "missing_spf_policy")]),
        (None, r#"_spf TXT "v=spf1 a mx a a a a a a -all""#, &[("ZONE. TXT", "spf_lookups")]),
        (None, r#"_spf TXT "v=spf1 a mx a a a a a a a a -all""#, &[("OTHER. TXT", "spf_lookups"), ("ZONE. TXT", "spf_lookups")]),
        (None, "mail._domainkey TXT", &[("mail._domainkey.OTHER. CNAME", "missing_in_other_zone")]),
        (None, "relay A", &[("OTHER. MX", "missing_in_other_zone")]),
        (Some("* A 192.0.2.1"), "relay A", &[("OTHER. MX", "falls_to_wildcard")]),
        (Some("app AAAA"), "app A", &[("api.ZONE. CNAME", "target_without_address"), ("app.ZONE. HTTPS", "target_without_address")]),
        (None, "lab NS ns.example.com.", &[("db.lab.ZONE. A", "below_delegation")]),
        (None, "merge lab NS ns.example.com.", &[("db.lab.ZONE. A", "below_delegation")]),
        (None, "merge _domainkey NS ns.example.com.", &[("mail._domainkey.ZONE. TXT", "below_delegation")]),
        (None, "merge @ A 203.0.113.1", &[("ZONE. TXT", "moves_mail")]),
        (None, "@ A 203.0.113.1 | 203.0.113.2", &[("ZONE. TXT", "moves_mail")]),
        (None, "@ MX", &[("ZONE. MX", "lost_mail_servers")]),
        (Some(r#"new TXT "v=spf1 ip4:192.0.2.9 -all""#), r#"new TXT "proof=2""#, &[("new.ZONE. TXT", "lost_spf_senders")]),
        (None, "merge app A 203.0.113.1", &[("app.ZONE. HTTPS", "stale_hint")]),
        (None, "app A 203.0.113.1", &[("app.ZONE. HTTPS", "stale_hint")]),
        (MTA_STS, "merge @ MX 1 mx.example.net.", &[("_mta-sts.ZONE. TXT", "stale_mta_sts")]),
        (MTA_STS, "@ MX 1 mx.example.net.", &[("_mta-sts.ZONE. TXT", "stale_mta_sts")]),
        (None, "dev NS ns1.example.net.", &[("dev.ZONE. NS", "wrong_delegation")]),
        (None, r#"new TXT "v=spf1 include:OTHER a a a a a a a a a -all""#, &[("new.ZONE. TXT", "spf_lookups")]),
        (None, r#"new TXT "v=spf1 include:OTHER a a a a a a a a -all""#, &[]),
        (None, r#"_spf TXT "v=spf1 include:OTHER -all""#, &[("_spf.ZONE. TXT", "invalid_spf")]),
        (SENDER, "old A", &[("_spf.ZONE. TXT", "missing_spf_host")]),
    ];
    wire.run(async {
        let rig = unlimited(wire).await;
        for (number, (preparation, step, expected)) in cases.iter().enumerate() {
            let pair = Pair::new(rig.member(), rig.member(), number).await;
            if let Some(preparation) = preparation {
                pair.edit(preparation).await;
            }
            pair.assert_warnings(&pair.edit(step).await, expected);
        }
    });
}

#[test]
fn notes_name_an_spf_policy_that_an_edit_leaves_behind() {
    // The terms of the policy, the edit, and the text of its note.
    let cases = [
        ("ip4:192.0.2.25", "mail A 192.0.2.50", "the SPF policy still allows 192.0.2.25 instead"),
        ("ip4:192.0.2.0/24", "mail A 192.0.2.50", "check that the server there accepts it"),
    ];
    let wire = &Wire::Typed;
    wire.run(async {
        let rig = unlimited(wire).await;
        for (number, (terms, step, expected)) in cases.into_iter().enumerate() {
            let pair = Pair::new(rig.member(), rig.member(), number).await;
            pair.edit(&format!(r#"@ TXT "v=spf1 {terms} -all""#)).await;
            let change = json!({"changes": [item(&pair.named("ZONE"), step)]});
            let done = rig.member().in_zone(&pair.id).post("/changesets", change).await.is(202);
            let notes = messages(&done, "notes");
            assert!(matches!(&notes[..], [only] if only.contains(expected)), "{step}: {notes:?}");
        }
    });
}

#[test]
fn check_of_a_zone_finds_what_another_zone_has_lost() {
    let wire = &Wire::Typed;
    wire.run(async {
        let rig = Rig::on(wire).await;
        let pair = Pair::new(rig.member(), rig.member(), 0).await;
        pair.edit("_spf TXT").await;
        pair.assert_warnings(&pair.check().await, &[("ZONE. TXT", "missing_spf_policy")]);
        pair.edit(r#"@ TXT "v=spf1 include:gone.OTHER -all""#).await;
        pair.edit("s._domainkey CNAME gone._domainkey.OTHER.").await;
        let expected =
            [("s._domainkey.ZONE. CNAME", "missing_in_other_zone"), ("ZONE. TXT", "missing_spf_policy")];
        pair.assert_warnings(&pair.check().await, &expected);
    });
}

#[test]
fn deletion_of_a_delegation_names_its_ds_record() {
    let wire = &Wire::Typed;
    wire.run(async {
        let rig = Rig::on(wire).await;
        let pair = Pair::new(rig.member(), rig.member(), 0).await;
        pair.edit("dev NS ns.example.com.").await;
        assert_eq!(pair.edit(&format!("dev DS 1 13 2 {}", "ab".repeat(32))).await, [""; 0]);
        pair.assert_warnings(&pair.edit("dev NS").await, &[("dev.ZONE. DS", "ds_without_ns")]);
    });
}

#[test]
fn delegation_of_a_hosted_zone_must_name_its_servers() {
    let wire = &Wire::Typed;
    wire.run(async {
        let rig = Rig::on(wire).await;
        let pair = Pair::new(rig.member(), rig.member(), 0).await;
        rig.member().zone(&pair.named("dev.ZONE.")).await;
        let mistyped = pair.edit("dev NS ns1.example.net. | ns2.exmaple.net.").await;
        pair.assert_warnings(&mistyped, &[("dev.ZONE. NS ns2.exmaple.net.", "wrong_delegation")]);
        assert_eq!(pair.check().await, mistyped);
        assert_eq!(pair.edit("dev NS ns1.example.net. | ns2.example.net.").await, [""; 0]);
    });
}

fn other_projects_and_guests_see_no_dependent_record(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let stranger = rig.of("p2", "member,reader");
        let foreign = Pair::new(rig.member(), stranger, 0).await;
        let own = Pair::new(rig.member(), rig.member(), 1).await;
        assert_eq!(foreign.edit("relay A").await, [""; 0]);

        own.edit("relay A").await;
        rig.member().in_zone(&own.id).post("/shares", json!({"target_project_id": "p2"})).await.succeeds();
        let guest = Pair { caller: stranger, ..own };
        guest.edit("relay A 192.0.2.26").await;
        assert_eq!(guest.edit("relay A").await, [""; 0]);
    });
}

fn zone_lists_the_records_of_other_zones_that_depend_on_it(wire: &Wire) {
    wire.run(async {
        let rig = unlimited(wire).await;
        let pair = Pair::new(rig.member(), rig.member(), 0).await;
        pair.edit("lab NS ns.example.com.").await;
        rig.member().zone("dev.z0.example.").await;
        rig.member().zone("test.z0.example.").await;
        pair.edit("test NS ns1.example.net. | ns2.example.net.").await;
        let third = rig.member().zone("third.example.").await;
        let records = [
            "apex CNAME z0.example.",
            "delegated CNAME db.lab.z0.example.",
            "child CNAME www.dev.z0.example.",
            "delegated-child CNAME www.test.z0.example.",
            "alike CNAME xz0.example.",
            r#"text TXT "see z0.example""#,
        ];
        let changes = records.map(|text| item("third.example", text));
        rig.member().in_zone(&third).post("/changesets", json!({"changes": changes})).await.is(202);

        let found = rig.member().in_zone(&pair.id).get("/dependents").await.is(200).has("total", 5);
        let line = |one: &Value| ["name", "type", "record"].map(|key| one[key].as_str().unwrap()).join(" ");
        let mut lines = Vec::from_iter(found["dependents"].as_array().unwrap().iter().map(line));
        lines.sort();
        let expected = [
            "apex.third.example. CNAME z0.example.",
            "delegated.third.example. CNAME db.lab.z0.example.",
            "mail._domainkey.o0.example. CNAME mail._domainkey.z0.example.",
            "o0.example. MX 10 relay.z0.example.",
            r#"o0.example. TXT "v=spf1 include:_sp" "f.z0.example -all""#,
        ];
        assert_eq!(lines, expected);

        let stranger = rig.of("p2", "member,reader");
        let foreign = Pair::new(rig.member(), stranger, 1).await;
        rig.member().in_zone(&foreign.id).get("/dependents").await.is(200).has("total", 0);
        rig.member().in_zone(&pair.id).post("/shares", json!({"target_project_id": "p2"})).await.succeeds();
        stranger.in_zone(&pair.id).get("/dependents").await.is(200).has("total", 0);
    });
}

fn single_calls_have_warnings_and_notes_in_headers(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let pair = Pair::new(rig.member(), rig.member(), 0).await;
        let api = rig.member().in_zone(&pair.id);
        let path_of = async |kind: &str, name: &str| {
            let list = api.read(&pair.named(&format!("/recordsets?type={kind}&name={name}"))).await;
            format!("/recordsets/{}", list["recordsets"][0]["id"].as_str().unwrap())
        };
        let moved = api.put(&path_of("A", "ZONE.").await, json!({"records": ["192.0.2.50"]})).await.is(202);
        assert!(moved.header("x-ordain-note").is_some() && moved.header("x-ordain-warning").is_none());
        let key = api.delete(&path_of("TXT", "mail._domainkey.ZONE.").await).await.is(202);
        assert!(key.header("x-ordain-warning").unwrap().starts_with("mail._domainkey.o0.example. CNAME"));
        let mail = api.delete(&path_of("A", "mail.ZONE.").await).await.is(202);
        assert!(mail.header("x-ordain-warning").unwrap().starts_with("z0.example. MX"));
        let relay = api.delete(&path_of("A", "relay.ZONE.").await).await.is(202);
        assert!(relay.header("x-ordain-warning").unwrap().starts_with("o0.example. MX"));

        let change = json!({"changes": [item("z0.example", "app AAAA 2001:db8::50")]});
        let done = api.post("/changesets", change).await.is(202);
        pair.assert_warnings(&messages(&done, "notes"), &[("app.ZONE. A", "other_family")]);
    });
}
