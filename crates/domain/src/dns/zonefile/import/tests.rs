//! Tests of import validation. The comparison with BIND is in `tests/servers/nameservers`.

use proptest::prelude::*;

use super::super::{Findings, MAX_FINDINGS};
use super::*;

/// Three lines, so the first line after it is line 4.
const HEAD: &str = "$ORIGIN example.net.\n$TTL 600\n@ SOA ns.example.com. dns 7 1h 15m 2w 90\n";

fn name(text: &str) -> Name {
    Name::parse(text).unwrap()
}

fn check(text: &str, given: Option<&str>, rules: &Rules) -> (Vec<String>, Report) {
    let apex = Apex::find(text, given.map(name).as_ref()).unwrap();
    let (import, report) = Import::check(text.to_owned(), &apex, rules, &AtomicBool::new(false));
    let mut lines = Vec::new();
    if let Some(mut import) = import {
        for ImportedSet { name, kind, ttl, records } in import.next_sets(usize::MAX, usize::MAX) {
            lines.push(format!("{name} {} {kind} {}", ttl.unwrap(), records.join(" | ")));
        }
        assert_eq!(lines.len() as u64, import.size().sets);
    }
    (lines, report)
}

fn body(text: &str) -> (Vec<String>, Report) {
    check(&format!("{HEAD}{text}"), None, &Rules::default())
}

#[track_caller]
fn assert_found(findings: &Findings, expected: &[(u32, &str)]) {
    let matches = |(finding, (line, text)): (&super::super::Finding, &(u32, &str))| {
        finding.line == Some(*line) && finding.message.contains(text)
    };
    let listed = findings.listed();
    assert!(listed.len() == expected.len() && listed.iter().zip(expected).all(matches), "{listed:#?}");
}

#[test]
fn zone_is_named_by_soa_origin_or_request() {
    let soa = "SOA ns.example.com. dns.example.com. 1 2 3 4 5\nwww.example.net. A 192.0.2.8\n";
    for (start, given, warnings) in [
        ("example.net. ", None, 0),
        ("$ORIGIN example.net.\n@ ", None, 0),
        ("$ORIGIN net.\nexample ", None, 0),
        ("$ORIGIN .\nexample.net ", None, 0),
        ("example.net. 9 TXT first\n ", None, 0),
        ("@ ", Some("example.net."), 0),
        ("example.net ", None, 1),
        ("example.net ", Some("example.net."), 1),
        ("$ORIGIN example.net.\nexample.net ", None, 1),
        ("$ORIGIN example.net\n@ ", None, 1),
    ] {
        let (lines, report) = check(&format!("{start}{soa}"), given, &Rules::default());
        assert!(lines.last().unwrap().starts_with("www.example.net. "), "{start}: {report:?}");
        assert_eq!(report.warnings.total(), warnings, "{start}: {report:?}");
    }
    let error = |start: &str, given: Option<Name>| {
        Apex::find(&format!("\n{start}{soa}"), given.as_ref()).unwrap_err()
    };
    let unnamed = error("@ ", None).to_string();
    assert!(unnamed.starts_with("line 2: ") && unnamed.contains("$ORIGIN") && unnamed.contains("?name="));
    assert!(error("a.example. ", Some(name("b.example."))).message.contains("the request names b.example."));
    assert!(error("home. ", None).message.starts_with("the zone's name home. is not allowed"));
    for given in [None, Some(name("example.net."))] {
        assert!(error("$ORIGIN .\n@ ", given).message.contains("the line '$ORIGIN .'"));
    }
}

#[test]
fn ttls_follow_bind() {
    let text = "example.net. SOA a. b. 1 2 3 4 45\na 7 A 192.0.2.1\nb A 192.0.2.1\nc 0 A 192.0.2.1\nc 9 A 192.0.2.2\n\
                a 8 A 192.0.2.2\nd 2147483648 A 192.0.2.1\n";
    let (lines, report) = check(text, None, &Rules::default());
    let expected = [
        "b.example.net. 45 A 192.0.2.1",
        "c.example.net. 0 A 192.0.2.1 | 192.0.2.2",
        "a.example.net. 8 A 192.0.2.1 | 192.0.2.2",
        "d.example.net. 0 A 192.0.2.1",
    ];
    assert_eq!(lines, expected);
    assert_found(
        &report.warnings,
        &[
            (2, "TTL 7 becomes 8"),
            (5, "TTL 9 becomes 0"),
            (7, "becomes 0"),
            (4, "[low_ttl]"),
            (7, "[low_ttl]"),
        ],
    );
}

#[test]
fn whatever_is_dropped_or_changed_has_a_warning() {
    let long = "k".repeat(300);
    let (lines, report) = body(&format!(
        "a.example.com. A 192.0.2.1\nkey TXT \"{long}\" end\n@ DNSKEY 257 3 13 AAAA\n RRSIG A 13 2 (\n 1 x )\n\
         pc [AGE:12] 60 A 192.0.2.2\n@ WINS L2 C900 ( 192.0.2.3 )\nkey. 0 ANY TSIG x\nbü A 192.0.2.4\n\\052 A 192.0.2.5\n"
    ));
    assert_eq!(
        lines[0],
        format!("key.example.net. 600 TXT \"{}\" \"{}\" \"end\"", &long[..255], &long[255..])
    );
    assert_eq!(lines[1], "pc.example.net. 60 A 192.0.2.2");
    assert_found(
        &report.warnings,
        &[
            (4, "outside the zone"),
            (5, "was split"),
            (6, "2 DNSSEC records were not imported (1 DNSKEY, 1 RRSIG)"),
            (10, "WINS"),
            (11, "TSIG"),
            (12, "non-ASCII"),
            (13, "Route 53"),
        ],
    );
}

#[test]
fn at_sign_as_the_last_label_has_a_warning() {
    let (_, report) = body("a.@ TXT x\nb.\\@ TXT x\n@ TXT x\n");
    assert_found(&report.warnings, &[(4, "GoDaddy")]);
}

#[test]
fn signing_data_is_the_same_in_the_generic_form() {
    let signature = "\\# 22 00060d02 0000012c 6b3ed580 6b232600 d197 00 010203";
    let (key, parameters) = ("\\# 7 0101030d 010203", "\\# 5 0100000000");
    for records in [
        "@ RRSIG SOA 13 2 300 20270107000000 20261217000000 53655 . AQID\n@ DNSKEY 257 3 13 AQID\n\
         @ NSEC3PARAM 1 0 0 -\n"
            .to_owned(),
        format!("@ RRSIG {signature}\n@ DNSKEY {key}\n@ NSEC3PARAM {parameters}\n"),
        format!("@ TYPE46 {signature}\n@ TYPE48 {key}\n@ TYPE51 {parameters}\n"),
    ] {
        let (text, rules) = (format!("{HEAD}{records}"), Rules { is_signed: true, ..Rules::default() });
        let apex = Apex::find(&text, None).unwrap();
        let import = Import::check(text, &apex, &rules, &AtomicBool::new(false)).0.unwrap();
        let SigningData { dnskeys, signers, has_nsec3 } = import.signing_data();
        assert_eq!(*signers, BTreeSet::from([53655]), "{records}");
        assert_eq!(dnskeys[0].1, ["257", "3", "13", "AQID"], "{records}");
        assert!(*has_nsec3, "{records}");
    }
}

#[test]
fn every_error_is_reported_with_its_line() {
    let (lines, report) = body(
        "a A 192.0.2.999\nb TXT \"open\nc MX ( 10 \"open\n host )\nd BOGUS 1\n$INCLUDE x\ne CNAME a\ne TXT x\nf CNAME a\n\
         f CNAME b\n* NS a\n@ DS 1 8 9 00\ng SSHFP 1 2 00\nh SOA a b 1 2 3 4 5\ni..j A 192.0.2.1\n TXT same\nk CH TXT x\n",
    );
    assert!(lines.is_empty());
    assert_found(
        &report.errors,
        &[
            (4, "'192.0.2.999' is not valid A data: an address is malformed; expected an IPv4 address"),
            (5, "quote"),
            (6, "quote"),
            (8, "'BOGUS'"),
            (9, "$INCLUDE"),
            (11, "CNAME in line 10 and TXT in line 11"),
            (13, "only one CNAME"),
            (14, "wildcard"),
            (15, "parent zone"),
            (16, "64"),
            (17, "SOA record belongs at"),
            (18, "'i..j'"),
            (20, "class CH"),
        ],
    );
    let (_, report) = body(&"a A x\n".repeat(250));
    assert_eq!((report.errors.listed().len(), report.errors.total()), (MAX_FINDINGS, 250));
}

#[test]
fn transfer_that_broke_off_is_refused_unless_a_later_try_succeeded() {
    let (record, rules) = ("www A 192.0.2.1\n", Rules::default());
    for failure in [";; communications error to 192.0.2.53#53: end of file\n", "; Transfer failed.\n"] {
        let (lines, report) = body(&format!("{record}{failure};; no servers could be reached\n"));
        assert!(lines.is_empty());
        assert_found(&report.errors, &[(5, "the transfer broke off")]);
        for first_try in [failure.to_owned(), format!("{HEAD}{record}{failure}")] {
            let (lines, report) = check(&format!("{first_try}{HEAD}{record}"), None, &rules);
            assert_eq!(lines, ["www.example.net. 600 A 192.0.2.1"], "{report:?}");
        }
    }
}

#[test]
fn transfer_by_kdig_needs_its_closing_soa_record() {
    let begun = format!(";; AXFR for example.net.\n{HEAD}www A 192.0.2.1\n");
    let errors = |text: &str| check(text, None, &Rules::default()).1.errors;
    assert_found(&errors(&begun), &[(1, "closing SOA record")]);
    assert_found(&errors(&begun.repeat(2)), &[(6, "closing SOA record")]);
    assert_found(&errors(&format!("{begun}{HEAD}")), &[]);
    assert_found(&errors(&format!("{begun}{begun}{HEAD}")), &[]);
}

#[test]
fn limits_end_the_scan_early() {
    let rules = Rules { quotas: Quotas::default(), ..Rules::default() };
    let limited = |text: &str| check(&format!("{HEAD}{text}\nlast A x\n"), None, &rules).1.errors;
    let many = limited("$GENERATE 1-900000 h$ A 192.0.2.1");
    assert_found(&many, &[(4, "zone_recordsets. The zone has at least 501 recordsets")]);
    assert_found(&limited(&format!("t TXT {}", "\"a\" ".repeat(70_000))), &[(4, "longer than 65535 octets")]);
    assert_found(&limited(&format!("t TXT {}", "a".repeat(300_000))), &[(4, "longer than 65535 octets")]);
    assert_found(
        &limited("$GENERATE 1-3000000000 h$ A 192.0.2.1"),
        &[(4, "the limit is 1000000"), (5, "'x'")],
    );
    let set = "recordset_records. t.example.net. TXT has 25 records; the limit is 20";
    assert_found(&limited("$GENERATE 1-25 t TXT $"), &[(4, set), (5, "'x'")]);
    // Duplicates count once.
    assert_found(&limited(&"t TXT same\n".repeat(1200)), &[(1205, "'x'")]);
}

#[test]
fn parent_keeps_only_the_delegation_of_a_hosted_child() {
    let rules = Rules { children: vec![name("lab.example.net.")], ..Rules::default() };
    let text = format!("{HEAD}ns.lab A 192.0.2.1\nlab NS ns.lab\nlab DS 1 8 9 ab\nwww.lab A 192.0.2.2\n");
    let (lines, report) = check(&text, None, &rules);
    assert_eq!(lines.len(), 3, "{lines:?}");
    assert_found(&report.warnings, &[(7, "child zone lab.example.net.")]);
}

#[test]
fn records_are_reread_under_their_own_origin_and_owner() {
    let (lines, _) =
        body("a RRSIG x\n$ORIGIN sub\n MX 1 m\n$GENERATE 1-2 g$ CNAME t$\n$ORIGIN example.net.\nA MX 2 m\n");
    let expected = [
        "g1.sub.example.net. 600 CNAME t1.sub.example.net.",
        "g2.sub.example.net. 600 CNAME t2.sub.example.net.",
        "a.example.net. 600 MX 1 m.sub.example.net. | 2 m.example.net.",
    ];
    assert_eq!(lines, expected);
}

#[test]
fn long_generate_directive_counts_for_each_of_its_records() {
    let (_, report) =
        body(&format!("$GENERATE 1-300 h$.example.com. A 192.0.2.1 ;{}\n", "x".repeat(1 << 20)));
    assert_found(&report.errors, &[(4, "$GENERATE may produce at most")]);
}

#[test]
fn owner_behind_a_parenthesis_is_inherited() {
    let (lines, _) = body("( ; comment\n www A 192.0.2.1 )\n A 192.0.2.2\n");
    assert_eq!(lines, ["www.example.net. 600 A 192.0.2.1 | 192.0.2.2"]);
}

#[test]
fn cancellation_is_an_error() {
    let (text, rules) = (format!("{HEAD}a A 192.0.2.1\n"), Rules::default());
    let apex = Apex::find(&text, None).unwrap();
    assert!(Import::check(text, &apex, &rules, &AtomicBool::new(true)).0.is_none());
}

proptest! {
    #[test]
    fn arbitrary_words_never_panic(
        words in prop::collection::vec(
            prop::sample::select(vec![
                " ", " ", "\n", "\r", "(", ")", ";", "\"", "\\", "@", "a", " TXT ", " LOC ", " CNAME ", "5", "$ORIGIN ",
                "$GENERATE 1-2 ", "$", "a.", "ä", "N",
            ]),
            0..40,
        ),
    ) {
        body(&words.concat());
    }
}
