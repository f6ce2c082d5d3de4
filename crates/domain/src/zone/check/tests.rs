//! Tests of the checker, through the import of small zone files.

use std::sync::atomic::AtomicBool;

use super::CODES;
use crate::dns::zonefile::import::{Apex, Import, Rules};

/// An RSA key of 1024 bits, as DKIM publishes it.
const DKIM_KEY: &str = "MIGfMA0GCSqGSIb3DQEBAQUAA4GNADCBiQKBgQDBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwQIDAQAB";
const DS: &str = "DS 1 13 2 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/// The warnings for a zone with these lines, which are separated by ` | `.
fn warnings(zone: &str, lines: &str) -> Vec<String> {
    let lines = lines.replace(" | ", "\n").replace("KEY", DKIM_KEY).replace("CUT", &DKIM_KEY[..80]);
    let text = format!("$ORIGIN {zone}\n$TTL 300\n@ SOA ns.example. a.example. 1 1 1 1 1\n{lines}\n");
    let apex = Apex::find(&text, None).unwrap();
    let (_, report) = Import::check(text, &apex, &Rules::default(), &AtomicBool::new(false));
    assert_eq!(report.errors.listed(), [], "{lines}");
    report.warnings.listed().iter().map(ToString::to_string).collect()
}

fn codes(zone: &str, lines: &str) -> String {
    let code = |text: &String| {
        text.rsplit_once('[').map_or("none", |(_, code)| code.trim_end_matches(']')).to_owned()
    };
    warnings(zone, lines).iter().map(code).collect::<Vec<_>>().join(" ")
}

#[test]
fn each_mistake_gets_its_code() {
    let many = format!("@ TXT \"v=spf1 {}-all\"", "include:a.example ".repeat(11));
    let lone_ds = format!("kid {DS}");
    for (lines, expected) in [
        (r#"@ TXT "v=spf1 mx -all" | @ TXT "V=SPF1 a -all""#, "two_spf_policies"),
        (r#"@ TXT "v=spf1 ip:192.0.2.1 -all""#, "invalid_spf"),
        (r#"@ TXT "v=spf1 ip4:192.0.2.300 -all""#, "invalid_spf"),
        (r#"@ TXT "v=spf1 ip4:2001:db8::1 -all""#, "invalid_spf"),
        (r#"@ TXT "v=spf1 a:192.0.2.1 -all""#, "invalid_spf"),
        (r#"@ TXT "v=spf1 include:a.example" "-all ip4:192.0.2.1/33""#, "invalid_spf"),
        (r#"@ TXT "v=spf1 include:a.example" "include:b.example -all""#, "invalid_spf"),
        ("@ TXT v=spf1 mx ~all", "invalid_spf"),
        ("@ TXT v=spf1 | @ TXT mx | @ TXT ~all", "invalid_spf"),
        (r#"@ TXT "v=spf1 mx -all" | @ TXT include:a.example"#, "invalid_spf"),
        (&many, "spf_lookups"),
        (r#"@ TXT "v=spf1 mx +all""#, "spf_allows_all"),
        (r#"@ SPF "v=spf1 mx -all" | @ TXT other"#, "spf_type_only"),
        (r#"_dmarc TXT "v=DMARC1; p=none" | _dmarc TXT "v=DMARC1; p=reject""#, "two_dmarc_policies"),
        (r#"_dmarc TXT "p=none; v=DMARC1""#, "invalid_dmarc"),
        (r#"_dmarc TXT "v=DMARC1; p=rejct""#, "invalid_dmarc"),
        (r#"_dmarc TXT "v=DMARC1; p=none rua=mailto:a@example.org""#, "invalid_dmarc"),
        (r#"@ TXT "v=DMARC1; p=none""#, "misplaced_dmarc"),
        (r#"s._domainkey TXT "v=DKIM1; p=CUT""#, "invalid_dkim"),
        (r#"s._domainkey TXT "v=DKIM1; p=<your key>""#, "invalid_dkim"),
        (r#"s._domainkey TXT "p=KEY" | s._domainkey TXT "KEY""#, "invalid_dkim"),
        ("s._domainkey TXT v=DKIM1; p=KEY", "none invalid_dkim"),
        ("@ TXT \"\u{201c}v=spf1 mx -all\u{201d}\"", "odd_characters"),
        ("_dmarc TXT \"v=DMARC1;\u{a0}p=none\"", "odd_characters"),
        (r#"@ TXT "\"v=spf1 mx -all\"""#, "odd_characters"),
        (r#"@ TXT " v=spf1 mx -all""#, "odd_characters"),
        ("@ MX 0 . | @ MX 10 mx.example.net.", "null_mx"),
        ("@ MX 10 .", "null_mx"),
        ("www.example.org A 192.0.2.1", "missing_final_dot"),
        ("www CNAME example.org", "missing_final_dot"),
        ("* A 192.0.2.1 | shop CNAME shops.example.net", "missing_final_dot"),
        ("k1._domainkey CNAME dkim.example.net", "missing_final_dot"),
        ("* A 192.0.2.1 | @ MX 10 192.0.2.1", "address_as_target"),
        ("@ MX 10 192.0.2.1.", "address_as_target"),
        ("www CNAME 192.0.2.1", "address_as_target"),
        ("www CNAME 2001:db8::1", "address_as_target"),
        ("@ MX 10 mail.müller.example.", "non_ascii_target"),
        ("@ MX 10 mail | mail TXT text", "target_without_address"),
        ("_sip._tcp SRV 1 1 1 x.a | a A 192.0.2.1 | * A 192.0.2.1", "target_without_address"),
        ("@ MX 10 mail | mail CNAME mx.example.net.", "target_is_cname"),
        ("kid NS ns.kid | * A 192.0.2.1", "missing_glue"),
        ("shop CNAME shops.example.net", "dangling_cname"),
        ("a CNAME b | b CNAME c", "dangling_cname"),
        ("a CNAME b | b CNAME a | c CNAME a", "cname_loop cname_loop"),
        ("* CNAME nothing", "cname_loop"),
        ("kid NS ns.example. | www.kid A 192.0.2.1 | kid TXT text", "below_delegation below_delegation"),
        (&lone_ds, "ds_without_ns"),
        (r#"@ TXT "v=spf1 include:_spf.example.org -all""#, "missing_spf_policy"),
        (r#"@ TXT "v=spf1 redirect=a.example.org" | a TXT other"#, "missing_spf_policy"),
        (r#"@ TXT "v=spf1 redirect=a.example.org" | a TXT "v=spf1 -all""#, ""),
        (r#"@ TXT "v=spf1 a:relay.example.org -all""#, "missing_spf_host"),
        (r#"@ TXT "v=spf1 mx:a.example.org -all" | a A 192.0.2.1"#, "missing_spf_host"),
        (r#"@ TXT "v=spf1 a:a.example.org mx:b.example.org" | a AAAA ::1 | b MX 1 mx.example."#, ""),
        (r#"@ TXT "v=spf1 a mx a:example.org -all""#, ""),
        (r#"@ SPF "v=spf1 include:a.example -all" | @ TXT "v=spf1 mx -all""#, "spf_type_only"),
        (r#"@ SPF "v=spf1 MX ~all" | @ TXT "v=spf1 a mx -all""#, ""),
        (r"@ TYPE65401 \# 11 0161076578616d706c6500", "powerdns_alias"),
        (r#"@ CAA 0 isue "ca.example""#, "unknown_caa_tag"),
        (r#"@ CAA 0 issue "https://ca.example""#, "unusable_data"),
        ("_25._tcp TLSA 4 1 0 ab", "unusable_data"),
        ("_25._tcp TLSA 3 1 1 ab", "unusable_data"),
        ("@ HTTPS 0 a.example. | @ HTTPS 1 .", "unusable_data"),
        ("@ ALIAS lb.example.net | * A 192.0.2.1", "missing_final_dot"),
        ("@ ALIAS nosuch", "target_without_address"),
        ("@ ALIAS www | www CNAME lb.example.net.", ""),
        ("@ HTTPS 0 lb.example.net", "missing_final_dot"),
        (r#"@ TXT "v=spf1 include:%domain%.a.example""#, "invalid_spf"),
        (r#"@ TXT "v=spf1 include:Example.org""#, "invalid_spf"),
        (r#"s._domainkey TXT "k=rsa; p=KEY" | s._domainkey TXT "v=DKIM1; p=""#, "two_dkim_keys"),
        ("@ TXT \u{201c}proof\u{201d}", "copying_leftover"),
        ("@ TXT proof\u{200b}", "copying_leftover"),
        (r#"@ TXT "proof " | a TXT "proof\013""#, "copying_leftover copying_leftover"),
        ("www CNAME pages.example.net/.", "copying_leftover"),
        ("* A 192.0.2.1 | shop TXT proof", "hides_wildcard"),
        ("* CNAME a.example. | s1._domainkey.shop CNAME s1.a.example.", "hides_wildcard"),
        ("* A 192.0.2.1 | * TXT x | _a TXT x | shop A 192.0.2.1 | _a.shop TXT x | a.shop TXT x", ""),
        (r#"* A 192.0.2.1 | send MX 10 mx.example.net. | send TXT "v=spf1 -all""#, ""),
        ("* A 192.0.2.1 | shop MX 10 mx.example.net.", "hides_wildcard"),
        (r"www TYPE65402 \# 2 0001", "private_type"),
        ("www 0 A 192.0.2.1", "low_ttl"),
        ("www 1 A 192.0.2.1", "low_ttl"),
        ("www 2 A 192.0.2.1", ""),
        ("@ 5 MX 10 mx.example.net.", "low_ttl"),
    ] {
        assert_eq!(codes("example.org.", lines), expected, "{lines}");
    }
    let reverse = "2.0.192.in-addr.arpa.";
    for label in ["2.30", "256", "025"] {
        assert_eq!(codes(reverse, &format!("{label} PTR a.example.")), "unreachable_ptr");
    }
    assert_eq!(codes("0.2.0.192.in-addr.arpa.", "7 PTR a.example."), "");
    let empty = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
    assert_eq!(codes("example.org.", &format!("_443._tcp TLSA 3 1 1 {empty}")), "unusable_data");
    assert_eq!(
        codes(reverse, "7 PTR host.example.org | 192.0.2.8/32 PTR a.example."),
        "missing_final_dot address_as_name"
    );
}

#[test]
fn healthy_zones_get_no_warning() {
    let delegation =
        format!("kid NS ns.kid | kid {DS} | ns.kid AAAA 2001:db8::1 | @ MX 1 mx.kid | a CNAME b.kid");
    for lines in [
        r#"@ TXT "v=spf1 a mx/24 a:a.example/24//64 ptr ip4:192.0.2.0/24 ip6:2001:db8::/32 ?include:_spf.a.example ~all""#,
        r#"@ TXT "v=spf1 exists:%{i}._spf.%{d} x=y redirect=a.example" | @ TXT "spf2.0/pra ?all""#,
        r#"@ TXT "v=spf1 mx " "-all" | @ SPF "v=spf1 mx -all" | a TXT v=spf1"#,
        r#"_dmarc TXT "v=DMARC1; p=None; unknown=1;" | a.example._report._dmarc TXT v=DMARC1 | _dmarc TXT other"#,
        r#"_dmarc CNAME policy | policy TXT "v=DMARC1; p=none" | _dmarc.a TXT "v=DMARC1; rua=mailto:a@a.example""#,
        r#"a._domainkey TXT "v=DKIM1; k=rsa; " "p=KEY" | b._domainkey TXT "p=" | _domainkey TXT "o=~""#,
        r#"e._domainkey TXT "k=ed25519; p=AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=""#,
        "@ TXT \"Grüße\" | _ipp._tcp PTR B\\195\\188ro._ipp._tcp",
        "@ MX 0 . | _sip._tcp SRV 0 0 0 . | @ HTTPS 1 www | www CNAME @ | w CNAME www",
        "@ MX 10 mail | * A 192.0.2.1 | a CNAME x.y",
        "@ MX 10 mail | mail ALIAS mx.example.net.",
        "old DNAME example.net. | @ MX 10 mail.old",
        "_acme-challenge CNAME acme | next._domainkey CNAME later | _acme-challenge.a 0 TXT token",
        r#"@ CAA 0 issuemail "ca.example" | @ CAA 0 ISSUE ";" | _25._tcp TLSA 255 255 255 ab"#,
        "@ NS ns.kid | kid NS ns.example. | ns.kid A 192.0.2.1",
        "www 30 A 10.0.0.1 | example.org._report._dmarc TXT v=DMARC1 | myexample.org A 192.0.2.1",
        &delegation,
    ] {
        assert_eq!(warnings("example.org.", lines), [""; 0], "{lines}");
    }
    assert_eq!(codes("2.0.192.in-addr.arpa.", "70 CNAME 70.64/26 | 7 PTR host.example."), "");
}

#[test]
fn warning_has_the_line_the_record_the_harm_and_the_correction() {
    assert_eq!(
        warnings("example.org.", "@ MX 10 mx.example.net. | @ MX 20 mail.müller.example."),
        [
            "line 5: example.org. MX 20 mail.m\\195\\188ller.example.: the target has non-ASCII octets, and no host is \
          registered under such a name; write mail.xn--mller-kva.example. [non_ascii_target]"
        ]
    );
}

#[test]
fn manual_lists_every_code() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/zone-checks.md");
    let page = std::fs::read_to_string(path).unwrap();
    let (_, page) = page.split_once("## Warning codes").unwrap();
    let (page, _) = page.split_once("\n## ").unwrap();
    let listed =
        page.lines().filter_map(|line| line.strip_prefix("| `")?.split_once("` |")).map(|(code, _)| code);
    assert_eq!(listed.collect::<Vec<_>>(), CODES);
}
