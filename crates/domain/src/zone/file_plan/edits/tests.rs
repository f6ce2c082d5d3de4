//! Tables of zones before and after an edit. Undo needs a journal, so the API's tests cover it.

use super::*;
use crate::time::Timestamp;
use crate::zone::Zone;
use crate::zone::check::changes::{Edit, Reach};
use crate::zone::check::dependents::{Place, check_merged};
use crate::zone::check::{Excerpt, Site, Stored};
use crate::zone::edit::tests::zone;

/// A zone from records of the form `label TYPE data`, separated by ` | `.
fn named(origin: &str, records: &str) -> Current {
    let zone = Zone { name: Name::parse(origin).unwrap(), ..zone() };
    let mut sets: Vec<Recordset> = Vec::new();
    for record in records.split_terminator(" | ") {
        let [label, kind, data] = record.splitn(3, ' ').collect::<Vec<_>>()[..] else { panic!("{record}") };
        let name = Name::parse(format!("{label}.{origin}").trim_start_matches("@.")).unwrap();
        let new = Recordset::managed(&zone, name, kind.parse().unwrap(), Timestamp::default());
        match sets.iter_mut().find(|set| set.name == new.name && set.kind == new.kind) {
            Some(set) => set.records.push(data.into()),
            None => sets.push(Recordset { managed: label == "managed", records: vec![data.into()], ..new }),
        }
    }
    Current { zone, sets, children: Vec::new() }
}

fn holding(records: &str) -> Current {
    named("example.org.", records)
}

/// The zone's records after a plan, in the form that [`named`] reads: first those of the untouched recordsets.
fn after(current: &Current, plan: &Plan<'_>) -> String {
    let untouched =
        current.sets.iter().filter(|set| plan.differences.iter().all(|one| one.old != Some(*set)));
    let written =
        plan.differences.iter().filter_map(|one| Some((&one.name, one.kind, &one.new.as_ref()?.records)));
    let mut all = Vec::new();
    for (name, kind, records) in untouched.map(|set| (&set.name, set.kind, &set.records)).chain(written) {
        let label = name.as_str().strip_suffix(&format!(".{}", current.zone.name)).unwrap_or("@");
        all.extend(records.iter().map(|data| format!("{label} {kind} {data}")));
    }
    all.join(" | ")
}

fn warnings(plan: &Plan<'_>) -> Vec<String> {
    plan.warnings.listed().iter().map(|warning| warning.message.clone()).collect()
}

/// The warnings and then the notes, each after its level.
fn remarks(plan: &Plan<'_>) -> Vec<String> {
    let notes = plan.notes.listed().iter().map(|note| format!("note: {}", note.message));
    warnings(plan).into_iter().map(|text| format!("warning: {text}")).chain(notes).collect()
}

/// Asserts that a remark of the level before the colon has the text after it, and that a note comes without a warning.
fn assert_remark(plan: &Plan<'_>, expected: Option<&str>, case: &str) {
    let said = remarks(plan);
    let Some((level, text)) = expected.and_then(|expected| expected.split_once(": ")) else {
        return assert_eq!(said, [""; 0], "{case}");
    };
    assert!(said.iter().any(|one| one.starts_with(level) && one.contains(text)), "{case}: {said:?}");
    assert_eq!(plan.warnings.total() > 0, level == "warning", "{case}: {said:?}");
}

fn replaced<'a>(current: &'a Current, old: &str, new: &str) -> Plan<'a> {
    replace(current, None, &Mention::parse(old).unwrap(), &Mention::parse(new).unwrap())
}

/// Also asserts that a second merge changes nothing.
fn merged(before: &str, snippet: &str) -> String {
    let current = holding(before);
    let result = after(&current, &merge(&current, None, snippet, MergeOptions::default()).unwrap());
    assert_eq!(
        merge(&holding(&result), None, snippet, MergeOptions::default()).unwrap().total(),
        0,
        "{result}"
    );
    result
}

#[test]
fn values_are_replaced_as_data() {
    let (v4, v6) = (("192.0.2.1", "198.51.100.7"), ("2001:db8:0::01", "2001:db8::7"));
    let host = ("Old.example.net", "new.example.net.");
    #[rustfmt::skip]
    let cases = [
        (v4, "a A 192.0.2.1 | a A 192.0.2.10", "a A 198.51.100.7 | a A 192.0.2.10"),
        (v4, "a A 198.51.100.7 | a A 192.0.2.1", "a A 198.51.100.7"),
        (v4, r#"@ TXT "v=spf1 ip4:192.0.2.10 ~IP4:192.0.2.1/32 -all""#, r#"@ TXT "v=spf1 ip4:192.0.2.10 ~IP4:198.51.100.7/32 -all""#),
        (v4, r#"@ TXT "v=spf1 ip4:192.0" ".2.1 ip4:198.51.100.7" | @ TXT ip4:192.0.2.1"#, r#"@ TXT "v=spf1 ip4:198.51.100.7" | @ TXT ip4:192.0.2.1"#),
        (v4, "@ HTTPS 1 . ipv4hint=192.0.2.1,192.0.2.10,198.51.100.7", "@ HTTPS 1 . ipv4hint=198.51.100.7,192.0.2.10"),
        (v6, "a AAAA 2001:DB8:0:0:0:0:0:1 | a AAAA 2001:DB8::0:10", "a AAAA 2001:db8::7 | a AAAA 2001:DB8::0:10"),
        (v6, r#"@ SPF "v=spf1 ip6:2001:0db8::0.0.0.1""#, r#"@ SPF "v=spf1 ip6:2001:db8::7""#),
        (v6, "a SVCB 1 . ipv6hint=2001:db8::1", "a SVCB 1 . ipv6hint=2001:db8::7"),
        (host, "@ MX 1 OLD.example.net. | @ MX 2 a.old.example.net.", "@ MX 1 new.example.net. | @ MX 2 a.old.example.net."),
        (host, "a CNAME old.example.net.", "a CNAME new.example.net."),
        (host, "a ALIAS old.example.net.", "a ALIAS new.example.net."),
        (host, "_a._tcp SRV 1 2 3 old.example.net.", "_a._tcp SRV 1 2 3 new.example.net."),
        (host, "a HTTPS 0 old.example.net.", "a HTTPS 0 new.example.net."),
        (host, r#"@ TXT "v=spf1 a:old.example.net/24 mx:bold.example.net redirect=old.example.net.""#, r#"@ TXT "v=spf1 a:new.example.net/24 mx:bold.example.net redirect=new.example.net""#),
        (("bücher.example", "b.example"), "a CNAME xn--bcher-kva.example.", "a CNAME b.example."),
    ];
    for ((old, new), before, expected) in cases {
        let current = holding(before);
        assert_eq!(after(&current, &replaced(&current, old, new)), expected);
        assert_eq!(replaced(&holding(expected), old, new).total(), 0, "{expected}");
    }
}

#[test]
fn networks_and_managed_records_are_reported_and_stay() {
    let current = holding(r#"@ TXT "v=spf1 ip4:192.0.2.1/24 -all" | managed A 192.0.2.1"#);
    let plan = replaced(&current, "192.0.2.1", "192.0.2.2");
    let expected = [
        "warning: managed.example.org. A keeps 192.0.2.1, because the service manages it",
        "note: example.org. TXT has a network that contains 192.0.2.1; the network is not changed",
    ];
    assert_eq!(remarks(&plan), expected);
    assert_eq!(plan.total(), 0);
    let outside = replaced(&current, "192.0.2.1", "198.51.100.7");
    assert_remark(&outside, Some("warning: does not allow 198.51.100.7"), "another network");
}

#[test]
fn only_addresses_and_full_host_names_are_values() {
    for text in [
        "",
        ".",
        "www",
        "192.0.2",
        "192.0.2.300",
        "192.0.2.0/24",
        "*.example.org",
        "a..example",
        "a.example -all",
    ] {
        assert!(Mention::parse(text).is_err(), "{text}");
    }
}

#[test]
fn snippet_displaces_only_what_conflicts() {
    #[rustfmt::skip]
    let cases = [
        ("@ A 192.0.2.1 | @ MX 5 old.example.", "@ MX 1 mx", "@ A 192.0.2.1 | @ MX 1 mx.example.org."),
        ("a TXT x | a A 192.0.2.1 | a AAAA ::1", "a A 192.0.2.2", "a TXT x | a A 192.0.2.2"),
        ("a A 192.0.2.1 | a AAAA ::1", "a AAAA ::2", "a A 192.0.2.1 | a AAAA ::2"),
        ("a A 192.0.2.1", "a AAAA ::1", "a A 192.0.2.1 | a AAAA ::1"),
        ("a ALIAS b.example.", "a AAAA ::1", "a AAAA ::1"),
        ("a TXT x | a A 192.0.2.1", "A CNAME b.example.", "A CNAME b.example."),
        ("a CNAME b.example.", "a TXT x\na TXT x\na A 192.0.2.1", r#"a A 192.0.2.1 | a TXT "x""#),
        ("@ TXT site=1 | @ TXT x", "@ TXT site=2\n@ TXT x", r#"@ TXT site=1 | @ TXT x | @ TXT "site=2""#),
        (r#"d TXT "v=DMARC1; p=none" | d TXT v=other"#, r#"d TXT "v=dmarc1;p=reject""#, r#"d TXT v=other | d TXT "v=dmarc1;p=reject""#),
        ("@ CAA 0 issue a.example", "@ CAA 0 issue b.example", r#"@ CAA 0 issue a.example | @ CAA 0 issue "b.example""#),
        ("s._domainkey TXT p=AB | s._domainkey TXT rest", "s._domainkey TXT k=rsa; p=CD", r#"s._domainkey TXT "k=rsa; p=CD""#),
        ("", "a CNAME b.{zone}", "a CNAME b.example.org."),
        ("", "@ MX 0 {zone-with-hyphens}.mail.example.", "@ MX 0 example-org.mail.example."),
        ("", "a.b CNAME a.{zone}.mail.example.", "a.b CNAME a.example.org.mail.example."),
        ("", "a.b A 192.0.2.1\n@ MX 1 a.b.{zone}.", "@ MX 1 a.b.example.org. | a.b A 192.0.2.1"),
        ("@ TXT x", r#"@ TXT "v=spf1 mx ~all""#, r#"@ TXT x | @ TXT "v=spf1 mx ~all""#),
    ];
    for (before, snippet, expected) in cases {
        assert_eq!(merged(before, snippet), expected);
    }
}

#[test]
fn merge_can_add_a_mail_server() {
    let cases = [
        ("@ MX 10 a.example.", "@ MX 50 b.example.", "@ MX 10 a.example. | @ MX 50 b.example."),
        (
            "@ MX 10 a.example. | @ MX 20 b.example.",
            "@ MX 50 b.example.",
            "@ MX 10 a.example. | @ MX 50 b.example.",
        ),
        ("@ MX 0 .", "@ MX 50 b.example.", "@ MX 50 b.example."),
    ];
    for (before, snippet, expected) in cases {
        let current = holding(before);
        let plan = merge(&current, None, snippet, MergeOptions { replace: false, keep_mx: true }).unwrap();
        assert_eq!(after(&current, &plan), expected);
        assert_remark(&plan, None, snippet);
    }
}

#[test]
fn merge_warns_of_what_is_lost() {
    #[rustfmt::skip]
    let cases = [
        ("a AAAA ::1", "a A 192.0.2.1", Some("note: AAAA: it is deleted")),
        ("s._domainkey TXT p=AB", "s._domainkey TXT p=CD", Some("warning: loses its present DKIM key")),
        ("@ MX 0 example.org. | @ A 192.0.2.1", "@ A 192.0.2.2", Some("warning: incoming mail goes")),
        ("@ MX 0 example.org. | @ A 192.0.2.1", "@ A 192.0.2.2\n@ MX 0 b.example", Some("note: no longer reaches example.org.")),
        ("@ MX 0 a.example.", "@ MX 32767 proof.invalid", Some("warning: incoming mail stops")),
        ("a A 192.0.2.1", "a 77 A 192.0.2.1", Some("note: does not take the given TTL 77")),
        ("", "a 77 A 192.0.2.1\na 88 A 192.0.2.2", Some("note: TTL 88, and has 77")),
        ("", "mail.example.com TXT x", Some("warning: another domain")),
        ("", "em7.example.de TXT x", Some("warning: another domain")),
        ("", "email.mg TXT x\ns._domainkey.mg TXT x", None),
        (r#"@ TXT "v=spf1 mx -all""#, "@ TXT v=spf1 -all", Some("note: allows no sender; with --replace")),
        (r#"@ TXT "v=spf1 mx ~all""#, "@ TXT v=spf1 mx -all", Some("note: does not take '-all'")),
        (r#"@ TXT "v=spf1 a mx -all""#, "@ TXT v=spf1 a ~all\n@ TXT v=spf1 mx ~all", Some("note: take '~all' from")),
        (r#"@ TXT "v=spf1 ?a""#, "@ TXT v=spf1 a", Some("note: does not take 'a'")),
        (r#"@ TXT "v=spf1 mx""#, "@ TXT v=spf1 include:a.example", Some("note: lookups is unchecked")),
        (r#"@ TXT "v=spf1 +include:A.example.""#, "@ TXT v=spf1 redirect=a.example", None),
        ("a TXT x", "a CNAME b", Some("warning: TXT: it is deleted")),
        ("", "@ CAA 0 issue a.example", Some("warning: only the authorities that it names")),
        ("", "@ CAA 0 issuewild a.example", Some("warning: name letsencrypt.org too")),
        ("", "@ CAA 0 issue letsencrypt.org\n@ CAA 0 issuewild a.example", Some("warning: name letsencrypt.org too")),
        ("", "@ CAA 0 issue a.example\n@ CAA 0 issuewild letsencrypt.org", Some("warning: name letsencrypt.org too")),
        ("", "@ CAA 0 issue a.example\n@ CAA 0 issue letsencrypt.org", Some("note: only the authorities that it names")),
        ("", r#"@ CAA 0 issue "letsencrypt.org; validationmethods=dns-01""#, Some("note: only the authorities")),
        ("", r#"@ CAA 0 iodef "mailto:caa@example.org""#, Some("note: restricts no authority")),
        ("@ CAA 0 issue b.example", "@ CAA 0 issue a.example", None),
        ("a CNAME b.example.", "a A 192.0.2.1", Some("note: CNAME: it is deleted")),
        ("a CNAME b.example.", "a A 192.0.2.1\na AAAA ::1", Some("note: CNAME: it is deleted")),
        ("a CNAME b.example.", "a AAAA ::1", Some("warning: IPv4 clients cannot")),
        ("a ALIAS b.example.", "a AAAA ::1", Some("warning: IPv4 clients cannot")),
        (r#"d TXT "v=DMARC1; p=reject""#, r#"d TXT "v=DMARC1; p=none""#, Some("warning: no longer enforced")),
        (r#"d TXT "v=DMARC1; p=none""#, r#"d TXT "v=DMARC1; p=reject""#, Some("note: same v= tag")),
        (r#"d TXT "v=DMARC1; p=reject""#, "d TXT x", None),
        ("", r#"a._report._dmarc TXT "v=DMARC1;""#, None),
        (r#"@ TXT "v=spf1 mx""#, r#"@ TXT "v=spf1 a""#, None),
        (r#"@ MX 1 a.example. | @ TXT "v=spf1 +MX -all""#, "@ MX 1 b", Some("note: now allows b.example.org")),
        (r#"@ MX 1 a.example. | @ TXT "v=spf1 mx -all""#, "@ MX 0 .", Some("warning: incoming mail stops")),
        (r#"@ A 192.0.2.1 | @ TXT "v=spf1 a""#, "@ A 192.0.2.2\n@ TXT x", Some("warning: from 192.0.2.1 is no longer")),
        (r#"@ A 192.0.2.1 | @ TXT "v=spf1 a ip4:192.0.2.0/31""#, "@ A 192.0.2.2", Some("note: now allows 192.0.2.2")),
        (r#"@ A 192.0.2.1 | m A 192.0.2.1 | @ MX 1 m.example.org. | @ TXT "v=spf1 a mx""#, "@ A 192.0.2.2", Some("note: now allows")),
        ("@ A 192.0.2.1 | @ HTTPS 1 . ipv4hint=192.0.2.1", "@ A 192.0.2.2", Some("warning: [stale_hint]")),
        ("@ A 192.0.2.1 | @ HTTPS 1 . ipv4hint=192.0.2.1", "@ A 192.0.2.1\n@ A 192.0.2.2", None),
        ("@ MX 1 a.example. | _mta-sts TXT v=STSv1", "@ MX 1 b.example.", Some("warning: [stale_mta_sts]")),
        ("@ MX 1 a.example. | _mta-sts TXT v=STSv1", "@ MX 5 a.example.", None),
        ("db.lab A 192.0.2.1", "lab NS ns.example.", Some("warning: db.lab.example.org. A")),
        ("ns.lab A 192.0.2.1", "lab NS ns.lab.example.org.", None),
        (r#"@ MX 1 a.example. | @ TXT "v=spf1 mx:c.example""#, "@ MX 1 b", Some("note: no longer reaches a.example.")),
    ];
    for (before, snippet, warning) in cases {
        let current = holding(before);
        let plan = merge(&current, None, snippet, MergeOptions::default()).unwrap();
        assert_remark(&with_dependents(&current, plan), warning, snippet);
    }
}

/// Adds the remarks about the zone's other records, as the API does with central's search.
fn with_dependents<'a>(current: &Current, mut plan: Plan<'a>) -> Plan<'a> {
    let edits = Vec::from_iter(plan.changes().map(|(before, after)| Edit::new(before, after.parse())));
    let (site, reach) = (Site::new(current.zone.name.clone(), None), Reach::of(&current.zone.name, &edits));
    let mut excerpt = Excerpt::default();
    edits.iter().for_each(|edit| excerpt.change(edit));
    let kept = current.sets.iter().filter(|set| plan.differences.iter().all(|one| one.old != Some(*set)));
    let kept = kept.map(|set| (Changed::of(set, false).parse(), Place::SameZone));
    let changed = edits.iter().map(|edit| (edit.after.clone(), Place::Changed));
    for (set, place) in Vec::from_iter(changed.chain(kept).filter(|(set, _)| reach.concerns(set))) {
        loop {
            let remarks = check_merged(&site, &set, place, &excerpt);
            let names = excerpt.take_missing();
            if names.is_empty() {
                break plan.add_remarks(remarks);
            }
            let at_names = current.sets.iter().filter(|set| names.contains(&set.name));
            let stored = |set: &Recordset| Stored {
                name: set.name.clone(),
                kind: set.kind,
                records: set.records.clone(),
            };
            let loaded = at_names.map(stored).collect();
            excerpt.add(names, loaded, Vec::new());
        }
    }
    plan
}

#[test]
fn replace_lets_the_snippets_policy_and_ttls_win() {
    let current = holding(r#"@ TXT proof | @ TXT "v=spf1 mx ~all" | @ TXT "v=spf1 a" | a A 192.0.2.1"#);
    let plan = merge(
        &current,
        None,
        "@ TXT v=spf1 -all\na 77 A 192.0.2.1",
        MergeOptions { replace: true, keep_mx: false },
    )
    .unwrap();
    assert_eq!(after(&current, &plan), r#"@ TXT proof | @ TXT "v=spf1 -all" | a A 192.0.2.1"#);
    let ttls = Vec::from_iter(plan.differences.iter().map(|one| one.new.as_ref().unwrap().ttl));
    assert_eq!(ttls, [current.sets[0].ttl, Some(Ttl::from_wire(77))]);
    assert!(matches!(&warnings(&plan)[..], [only] if only.contains("loses terms of its SPF policy")));
}

#[test]
fn automatic_ttl_gets_one_warning_if_it_is_taken() {
    let current = holding("old A 192.0.2.1");
    for (snippet, replace, line) in [
        ("c 2 IN A 192.0.2.1\nb 1 IN A 192.0.2.1\na 1 IN A 192.0.2.1", false, Some(2)),
        ("Type,Name,Content,TTL\nA,www,192.0.2.1,1", false, Some(2)),
        ("old 1 IN A 192.0.2.2", true, Some(1)),
        ("old 1 IN A 192.0.2.2", false, None),
        ("_acme-challenge 1 IN TXT proof", false, None),
    ] {
        let plan = merge(&current, None, snippet, MergeOptions { replace, keep_mx: false }).unwrap();
        let low = plan.warnings.listed().iter().filter(|warning| warning.message.ends_with("[low_ttl]"));
        assert_eq!(Vec::from_iter(low.map(|warning| warning.line.unwrap())), line.as_slice(), "{snippet}");
    }
}

#[test]
fn hyphenated_name_of_a_zone_with_a_hyphen_is_doubted() {
    let current = named("a-b.example.", "");
    let plan =
        merge(&current, None, "@ MX 0 {zone-with-hyphens}.post.example", MergeOptions::default()).unwrap();
    assert!(warnings(&plan).concat().contains("became a-b-example"));
}

#[test]
fn merge_warns_of_a_name_that_is_relative_to_a_parent_domain() {
    let twice = Some("warning: subdomain twice");
    for (zone, snippet, expected) in [
        ("lab.example.org.", "send.lab TXT x", twice),
        ("lab.example.org.", "lab TXT x", twice),
        ("a.lab.example.org.", "send.a.lab TXT x", twice),
        ("lab.example.org.", "send TXT x\nmylab TXT x", None),
        ("shop.example.", "shop TXT x", None),
    ] {
        assert_remark(
            &merge(&named(zone, ""), None, snippet, MergeOptions::default()).unwrap(),
            expected,
            snippet,
        );
    }
}

#[test]
fn copy_into_a_child_zone_warns_of_what_it_hides() {
    let source = holding("api.dev A 192.0.2.1 | www A 192.0.2.1");
    let said = warnings(&copy(&source, &named("dev.example.org.", "")).unwrap());
    assert!(
        matches!(&said[..], [only] if only.starts_with("api.dev.") && only.ends_with("[below_child_zone]"))
    );
}

#[test]
fn spf_policy_gains_senders_and_keeps_its_end() {
    let policy = |terms: &str| format!("@ TXT \"v=spf1 {terms}\"");
    for (own, given, expected) in [
        ("mx -all", "include:a.example ~all", "mx include:a.example -all"),
        ("-ALL a", "a +all mx", "a -ALL a"),
        ("+Include:A.example.  ?all", "include:a.example -all", "+Include:A.example.  ?all"),
        ("mx redirect=b.example", "a ~all", "mx a redirect=b.example"),
        ("-all exp=e.example", "redirect=a.example exp=f.example", "include:a.example -all exp=e.example"),
        ("mx", "a -all", "mx a"),
    ] {
        let result = merged(&format!("@ TXT proof | {}", policy(own)), &policy(given));
        assert_eq!(result, format!("@ TXT proof | {}", policy(expected)));
    }
    let many = Vec::from_iter((100..115).map(|host| format!("ip4:192.0.2.{host}"))).join(" ");
    let long = merged(&policy(&format!("{many} -all")), &policy("include:a.example"));
    assert_eq!(long.matches("\" \"").count(), 1);
    assert_eq!(long.replace("\" \"", ""), policy(&format!("{many} include:a.example -all")));
}

#[test]
fn unusable_snippets_are_refused() {
    let current = holding(
        r#"@ TXT "v=spf1 a" | @ TXT "v=spf1 mx" | managed A 192.0.2.1 | www CNAME b.example. | ci.lab TXT x"#,
    );
    for (snippet, line, reason) in [
        ("@ TXT \"v=spf1 a\"", Some(1), "several SPF policies"),
        (r#"a TXT "v=spf1" "mx""#, Some(1), "one pair of quotes"),
        ("k._domainkey TXT p=AB\nk._domainkey TXT p=CD", Some(1), "several DKIM keys"),
        ("\na A nonsense", Some(2), "A"),
        ("a.example.net. A 192.0.2.1", Some(1), "outside the zone"),
        ("@ NS a.example.", Some(1), "apex"),
        ("managed CNAME a", None, "the service manages it"),
        ("www TXT x", Some(1), "has a CNAME"),
        ("_dmarc TXT \"v=DMARC1\"; p=reject", Some(1), "quote the whole text"),
        ("k._domainkey TXT ( v=DKIM1; p=MIGf\n)", Some(1), "quote the whole text"),
        ("a TXT \"x\" ; a comment\nk._domainkey TXT k=rsa ; p=MIGf", Some(2), "quote the whole text"),
        ("a CNAME ci.lab", Some(1), "lacks its final dot"),
        ("@ MX 0 <token>.mail.example.", Some(1), "has a placeholder"),
        ("a CNAME a.@.mail.example.", Some(1), "has a placeholder"),
        ("MX 1 mail.example.", Some(1), "write NAME [TTL] TYPE VALUE"),
        ("; nothing", None, "no records"),
        ("$GENERATE 0-1000 a$ A 192.0.2.1", None, "more than 1000"),
    ] {
        let error = merge(&current, None, snippet, MergeOptions::default()).unwrap_err().remove(0);
        assert!(error.line == line && error.message.contains(reason), "{snippet}: {error}");
    }
}

#[test]
fn copy_renames_what_is_in_the_zone_and_warns_of_what_is_bound_to_it() {
    #[rustfmt::skip]
    let cases = [
        ("@ MX 1 Mail.Example.org. | @ MX 2 myexample.com.", "@ MX 1 Mail.new.test. | @ MX 2 myexample.com.", None),
        ("*.a CNAME example.org. | managed A 192.0.2.1", "*.a CNAME new.test.", None),
        (r#"@ TXT "v=spf1 include:_spf.example.org -all""#, r#"@ TXT "v=spf1 include:_spf.new.test -all""#, None),
        ("_acme-challenge.a TXT x", "", Some("note: is not copied")),
        ("a CNAME managed.example.org. | managed A 192.0.2.1", "a CNAME managed.new.test.", Some("warning: are not copied")),
        ("a CNAME b.managed.example.org. | managed NS ns.example.", "a CNAME b.managed.new.test.", Some("warning: are not copied")),
        ("lab NS ns.example. | a CNAME ci.lab.example.org.", "a CNAME ci.lab.new.test.", Some("warning: are not copied")),
        ("a DS 1 13 9 00", "", Some("note: is not copied")),
        ("s._domainkey TXT p=x", "s._domainkey TXT p=x", Some("warning: DKIM")),
        ("@ TXT site-verification=x", "@ TXT site-verification=x", Some("note: verification string")),
        ("@ MX 0 example-org.mail.example.", "@ MX 0 example-org.mail.example.", Some("warning: still names example.org")),
    ];
    for (records, expected, warning) in cases {
        let (source, empty) = (holding(records), named("new.test.", ""));
        let plan = copy(&source, &empty).unwrap();
        assert_eq!(after(&empty, &plan), expected);
        assert_remark(&plan, warning, records);
        assert_eq!(copy(&source, &named("new.test.", expected)).unwrap().total(), 0);
        assert!(copy(&source, &named("new.test.", "@ MX 9 other.example.")).is_err());
    }
}
