//! Tests of the reader of snippets. [`layouts`] explains how their texts are written.

mod choice;
mod layouts;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use self::layouts::{REFUSED, TAKEN};
use super::*;
use crate::dns::hostname::parse_owner;
use crate::zone::record_rules::check_record;
use crate::zone::typed;

const APEX: &str = "example.org.";

fn text(lines: &str) -> String {
    lines.replace('→', "\t").replace(" | ", "\r\n").replace('¦', "|")
}

fn read_in(zone: &str, input: Input<'_>, warnings: &mut Findings) -> Result<Snippet, Vec<Finding>> {
    read(input, &Name::parse(zone).unwrap(), &HashSet::new(), warnings)
}

fn in_order(snippet: Snippet) -> Vec<ZoneRecord> {
    let mut records = Vec::from_iter(snippet.records.into_values().flat_map(BTreeMap::into_values).flatten());
    records.sort_by_key(|record| record.line);
    records
}

fn records(lines: &str) -> Result<Vec<ZoneRecord>, Vec<Finding>> {
    read_in(APEX, Input::from(&text(lines)), &mut Findings::default()).map(in_order)
}

fn printed(ZoneRecord { name, ttl, data, .. }: &ZoneRecord) -> String {
    let label = name.as_str().strip_suffix(".example.org.").unwrap_or("@");
    let ttl = ttl.map(|ttl| format!(" {ttl}")).unwrap_or_default();
    format!("{label}{ttl} {} {data}", data.record_type())
}

#[test]
fn layout_gives_its_records() {
    for (lines, expected) in TAKEN {
        let found = records(lines).map(|all| Vec::from_iter(all.iter().map(printed)).join(" | "));
        assert_eq!(found.as_deref(), Ok(*expected), "{lines}");
    }
}

#[test]
fn ambiguous_layout_is_refused_with_its_cause() {
    for (lines, cause) in REFUSED {
        let errors = records(lines).expect_err(lines);
        assert!(errors[0].line.is_some() && errors[0].message.contains(cause), "{lines}: {errors:?}");
    }
}

#[test]
fn doubtful_row_is_taken_with_a_warning() {
    let described = Some("seems to be a description");
    for (lines, expected) in [
        ("TXT→@→Site verification token", described),
        ("TXT→k._domainkey→Find this record in the control panel", described),
        ("¦ TXT ¦ k._domainkey ¦ *(valor largo del panel)* ¦", described),
        ("TXT @ YOUR_VERIFICATION_CODE", described),
        ("TXT @ proof=API_KEY", described),
        ("TXT @ 4f9a8b\u{2026}e1f2", described),
        ("TXT @ abc123...xyz789", described),
        ("MX @ 10 domain.tld", described),
        ("CNAME www your-site.pages.example", described),
        ("CNAME www USERNAME.pages.example", described),
        ("TXT _challenge-USERNAME 4f9a8b", described),
        ("Type→Name→Value→Actions | A→a→192.0.2.4→Delete | A→b→192.0.2.5→Delete", Some("read as a button")),
        ("Type→Name→Value→Note | MX→@→10 post.example→Remove any other MX", Some("may ask to delete")),
        ("Type→Name→Value→Note | A→@→192.0.2.4→Do not delete", Some("may ask to delete")),
        ("Delete any other records. | Type→Name→Value | A→@→192.0.2.4", Some("may ask to delete")),
        ("Type→Name→Value→Note | A→@→192.0.2.4→192.0.2.5", Some("may be the data")),
        ("Name→Type→Value | mg→MX→10 post.example | →TXT→v=spf1 -all", Some("is read as the zone")),
        ("Type→Name→Value | MX→留空→10 post.example", Some("a word for an empty name")),
        ("leer→MX→10→post.example", Some("a word for an empty name")),
        ("Type→Name→Value | A→büro.{zone}→192.0.2.4", None),
        ("büro A 192.0.2.4 | root→IN→A→192.0.2.4", None),
        ("Type→Name→Value→Current value→Actions | A→@→192.0.2.4→192.0.2.5→Edit Delete", None),
        (
            "TXT @ site-verification=Ab_key-4f9 | a TXT \"to be continued...\" | username CNAME yourls.example",
            None,
        ),
    ] {
        let mut warnings = Findings::default();
        assert!(read_in(APEX, Input::from(&text(lines)), &mut warnings).is_ok(), "{lines}");
        let found = Vec::from_iter(warnings.listed().iter().map(|warning| warning.message.as_str()));
        assert_eq!(found.len(), usize::from(expected.is_some()), "{lines}: {found:?}");
        assert!(
            found.iter().zip(expected).all(|(message, part)| message.contains(part)),
            "{lines}: {found:?}"
        );
    }
}

#[test]
fn every_bad_line_is_reported() {
    let errors =
        records(r#"a A x | b TXT ( "1" | "2" ) | c TXT "open | d A 192.0.2.4 | e MX 1"#).unwrap_err();
    assert_eq!(Vec::from_iter(errors.iter().filter_map(|error| error.line)), [1, 4, 6]);
}

#[test]
fn what_is_ignored_or_inferred_gets_a_note() {
    let notes = |lines: &str| {
        let snippet = read_in(APEX, Input::from(&text(lines)), &mut Findings::default()).unwrap();
        Vec::from_iter(snippet.notes.listed().iter().map(Finding::to_string))
    };
    assert_eq!(
        notes("Mail servers | Host→Priority→Exchange→Region | @→10→post.example→north"),
        [
            "line 1: 'Mail servers' is no record, and is ignored",
            "line 2: the column 'Exchange' is read as the value",
            "line 2: the column 'Region' is unknown, and is ignored",
            "line 3: no type is given, so the record is read as MX",
        ]
    );
    assert!(notes("Type→Name→Value→Status | A→@→192.0.2.4→Pending").is_empty());
}

#[test]
fn rows_are_returned_as_written_and_can_be_corrected() {
    let text =
        text("www.{zone}. 60 A 192.0.2.4 |   TXT {zone} | Host→Value | shop→site.example | old→192.0.2.400");
    let fields = |[name, kind, ttl, value]: [&str; 4]| Fields {
        name: name.into(),
        kind: kind.into(),
        ttl: ttl.into(),
        value: value.into(),
    };
    assert_eq!(
        understand(Input::from(&text), &Name::parse(APEX).unwrap(), |_, _| false).rows,
        [
            (1, fields(["www.{zone}.", "A", "60", "192.0.2.4"])),
            (2, fields(["www.{zone}.", "TXT", "60", "\"{zone}\""])),
            (4, fields(["shop", "", "", "site.example"])),
            (5, fields(["old", "", "", "192.0.2.400"])),
        ]
    );
    let corrections = [
        Correction { line: 4, fields: Some(fields(["shop", "cname", "5 min", "{zone}.site.example"])) },
        Correction { line: 1, fields: None },
        Correction { line: 5, fields: None },
    ];
    let read =
        |corrections| read_in(APEX, Input { corrections, ..Input::from(&text) }, &mut Findings::default());
    // A row in doubt stays refused until it is corrected itself.
    let errors = read(&corrections[..2]).map(in_order).unwrap_err();
    assert_eq!(Vec::from_iter(errors.iter().map(|error| error.line)), [Some(5)]);
    assert_eq!(
        Vec::from_iter(read(&corrections[..]).map(in_order).unwrap().iter().map(printed)),
        [r#"www 60 TXT "example.org""#, "shop 300 CNAME example.org.site.example."]
    );
}

#[test]
fn line_without_a_name_keeps_that_of_a_faulty_line_that_is_left_out() {
    let corrections = [Correction { line: 2, fields: None }];
    for (faulty, expected) in [
        ("www A 192.0.2.400", Some("www")),
        ("www.{zone}. 60 IN AX 192.0.2.5", Some("www")),
        ("www TXT \"open", Some("www")),
        ("  A 192.0.2.400", Some("shop")),
        ("A www 192.0.2.400", None),
        ("www 192.0.2.5", None),
    ] {
        let text = text(&format!("shop A 192.0.2.4 | {faulty} |   AAAA 2001:db8::5"));
        let input = Input { corrections: &corrections, ..Input::from(&text) };
        let read = read_in(APEX, input, &mut Findings::default()).map(in_order);
        match expected {
            Some(name) => assert_eq!(printed(&read.unwrap()[1]), format!("{name} AAAA 2001:db8::5")),
            None => assert!(read.unwrap_err()[0].message.contains("the faulty line above"), "{faulty}"),
        }
    }
}

#[test]
fn value_for_one_domain_is_doubted_in_others() {
    // Whether it warns in this zone alone, and whether it warns if other zones get it too.
    for (zone, line, expected) in [
        ("example.org.", "k._domainkey CNAME k.example.org.keys.post.example.", (false, true)),
        ("example.net.", "k._domainkey CNAME k.example.org.keys.post.example.", (true, false)),
        ("example.net.", "k._domainkey CNAME k-example-org._domainkey.t.post.example.", (true, false)),
        ("a-b.org.", "k._domainkey CNAME k-ab-org._domainkey.t.post.example.", (false, false)),
        ("example.net.", "k._domainkey CNAME k.{zone}.keys.post.example.", (false, false)),
        ("example.org.", "k._domainkey CNAME k._domainkey.example.org.", (false, false)),
        ("example.net.", "k._domainkey CNAME k._domainkey.example.org.", (false, false)),
        ("example.org.", "@ MX 0 example-org.in.post.example.", (false, true)),
        ("example.org.", "k._domainkey TXT k=rsa; p=QUJD", (false, true)),
        ("example.org.", "k._domainkey TXT k=rsa; p=", (false, false)),
    ] {
        let mut warnings = Findings::default();
        assert!(read_in(zone, Input::from(line), &mut warnings).is_ok(), "{line}");
        let zone = Name::parse(zone).unwrap();
        let if_shared =
            |is_written| understand(Input::from(line), &zone, |_, _| is_written).if_shared.total();
        assert_eq!((warnings.total() > 0, if_shared(true) > 0), expected, "{line} in {zone}");
        assert_eq!(if_shared(false), 0, "{line}");
    }
}

#[test]
fn lines_of_a_zone_file_keep_their_meaning() {
    let text = r#"; a comment, with "one quote
mx 300 A 192.0.2.4
  AAAA 2001:db8::4
A CNAME mx
host→CNAME→target
@→MX→3600→mx→; the last resort
$TTL 1h
txt→IN 60→TXT→"a;b"→"c,A,d" ; two strings
→TXT→3600
→TXT one\ word
s._domainkey→IN→TXT→( "k=rsa; " ; the key follows
→"p=QUJD" )  ; ----- DKIM key
_sip._tcp→SRV→100→200→5060→@
"My Desk._ipp._tcp" ( 60 IN
 SRV 0 0 631 mx )
sip→NAPTR→100→10 "u" "E2U+sip" "!^(.*)$!sip:\\1@a.example!" .
@ HTTPS 1 . alpn="h2,h3"
@→CAA→128→issue→"ca.example; a=b"
@ RP admin txt
raw TXT \# 2 0161
; ordain-alias: app ALIAS site.example.
$ORIGIN lab
$GENERATE 1-2 h$.rack A 192.0.2.$
@ CNAME h1.rack
"#;
    let file = crate::dns::zonefile::parse(&text.replace('→', "\t"), Some(&Name::parse(APEX).unwrap()));
    assert_eq!(records(text), Ok(file.unwrap().records));
}

#[test]
fn expansion_has_a_budget() {
    let strings = format!(" \"{}\"", " a".repeat(127)).repeat(240);
    for lines in [
        format!("$GENERATE 1-1000 @ TXT \"v=spf1\"{strings}"),
        ZONE.repeat(30_000),
        "x | ".repeat(2000),
        "# x | ".repeat(2000),
        format!("{};{}", "# x ( | ".repeat(900), "x".repeat(100_000)),
    ] {
        assert_eq!(records(&lines), Err(too_large()));
    }
    assert_eq!(records("$GENERATE 1-1000 h$ A 192.0.2.4").unwrap().len(), MAX_RECORDS);
}

/// A type, and a value that someone may type for it. Some are invalid.
fn typed_value() -> impl Strategy<Value = (&'static str, String)> {
    prop_oneof![
        (Just("A"), r"192\.0\.2\.[0-9]{1,3}"),
        (Just("AAAA"), "2001:db8::[0-9a-g]{1,4}"),
        (Just("CNAME"), r"@|w[a-cü!-]{1,4}(\.example\.?)?"),
        (Just("MX"), r"[1-9][0-9]{0,4} w[a-cü]{1,4}(\.example(\.org)?\.?)?"),
        (Just("CAA"), r#"0 issue "[a-c]{1,4}\.example""#),
        (Just("TXT"), r#"id=[a-zü0-9+/=,]{1,300}|"[a-z ;,()]{1,300}"( "[a-z]")?"#),
        (Just("TXT"), r"v=spf1( mx| include:[a-c]\.example){1,3} [~-]all|k=rsa; p=[A-Z]{4,400}"),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(256) })]

    #[test]
    fn merged_line_agrees_with_record_add(
        owner in r"(\*\.|_s\.)?h[a-cüB#-]{1,3}(\.example\.org\.?)?",
        (kind, value) in typed_value(),
    ) {
        let rtype = kind.parse().unwrap();
        let added = || {
            let name = parse_owner(&typed::owner(&owner, Some(rtype), APEX).ok()?, "name").ok()?;
            let data = check_record(rtype, Some(&name), &typed::record(rtype, &value, APEX).ok()?).ok()?;
            Some(vec![(name, Some(Ttl::from_wire(300)), data)])
        };
        for lines in [
            format!("{owner} 300 {kind} {value}"),
            format!("{owner}→{kind}→{value}→300"),
            format!("{kind}→{owner}→{value}→5 min"),
            format!("TTL,Value,Type,Name | 300,\"{}\",{kind},{owner}", value.replace('"', "\"\"")),
        ] {
            let parts = |record: ZoneRecord| (record.name, record.ttl, record.data);
            let merged = records(&lines).ok().map(|all| Vec::from_iter(all.into_iter().map(parts)));
            prop_assert_eq!(merged, added(), "{}", lines);
        }
    }

    #[test]
    fn damaged_layout_keeps_the_invariants(
        (lines, _) in select([TAKEN, REFUSED].concat()),
        at in 0..120_usize,
        noise in r#"[ \t\n,;:|*()"\\$@.1ü\u{a0}]{1,3}"#,
    ) {
        let mut text = Vec::from_iter(text(lines).replace('\r', "").chars());
        let at = at % text.len();
        text.splice(at..at, noise.chars());
        fuzz(&String::from_iter(text));
    }
}
