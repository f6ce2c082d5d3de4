//! The layouts in which providers publish records, with invented data. `→` is a tab, `¦` is a bar, and ` | `
//! separates lines.

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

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

#[rustfmt::skip]
const TAKEN: &[(&str, &str)] = &[
    // Tables with a header row.
    ("Name/Host/Alias→Time to Live (TTL)→Record Type→Priority→Value/Answer/Destination | @→3600→MX→1→in.post.example", "@ 3600 MX 1 in.post.example."),
    ("Type→Priority→Host name→Points to address or value→TTL | MX→0→@→{zone-with-hyphens}.post.example→1 Hour", "@ 3600 MX 0 example-org.post.example."),
    ("Type→TXT name→TXT value→TTL | TXT→@→ID=ab4711→3600", r#"@ 3600 TXT "ID=ab4711""#),
    ("Type→Service→Protocol→Port→Weight→Priority→TTL→Name→Target | SRV→_sip→_tls→443→1→100→1 Hour→@→talk.example", "_sip._tls 3600 SRV 100 1 443 talk.example."),
    ("Type→Hostname→Enter This Value→Current Value | TXT→s._domainkey.mg.example.org→k=rsa; p=QUJD→none", r#"s._domainkey.mg TXT "k=rsa; p=QUJD""#),
    ("Type→Hostname→Destination→Priority→TTL | MX→@→a.post.example→10→3600 | CNAME→auto→post.example→N/A→300", "@ 3600 MX 10 a.post.example. | auto 300 CNAME post.example."),
    ("Type→Name→Content→Proxy status→TTL | A→www→192.0.2.4→DNS only→Auto", "www A 192.0.2.4"),
    ("Type→Host→Value→TTL | A Record→@→192.0.2.4→30 min | CNAME Record→www→@→Automatic", "@ 1800 A 192.0.2.4 | www CNAME example.org."),
    ("Hostname→Type→Add this value | bounces→CNAME→send.example", "bounces CNAME send.example."),
    ("Status→Type→Host→Value | Pending→CNAME→em7.example.org→u7.send.example", "em7 CNAME u7.send.example."),
    ("Host→Type→Value→Priority | www→CNAME→site.example | →MX→post.example→90", "www CNAME site.example. | @ MX 90 post.example."),
    ("→Hostname→Type→Value | Bounces→back→CNAME→post.example", "back CNAME post.example."),
    ("Type   Name   Value            TTL | TXT    @      v=spf1 mx -all   1 hour", r#"@ 3600 TXT "v=spf1 mx -all""#),
    ("Type→Name→Value | A→a→192.0.2.4 |  | Value→Name→Type | two words→b→TXT", r#"a A 192.0.2.4 | b TXT "two words""#),
    // Downloads as CSV.
    ("\u{feff}Type,Name,Value | CNAME,k1._domainkey.example.org,k1.keys.example", "k1._domainkey CNAME k1.keys.example."),
    (r#""Name","Type","Value" | "example.org.","TXT","""v=spf1 mx ~all""""#, r#"@ TXT "v=spf1 mx ~all""#),
    (r#"name,type,content,ttl,prio | _dmarc,txt,"v=DMARC1; rua=mailto:a@a.example,mailto:b@a.example",600,0"#, r#"_dmarc 600 TXT "v=DMARC1; rua=mailto:a@a.example,mailto:b@a.example""#),
    (r#""Name"→"Type"→"Value" | ""→"TXT"→"two words""#, r#"@ TXT "two words""#),
    ("MX, @, post.example, 10", "@ MX 10 post.example."),
    ("www,300,A,192.0.2.4 | ,TXT,proof=1", r#"www 300 A 192.0.2.4 | @ TXT "proof=1""#),
    // Rows without their header.
    ("@→TXT→proof=abc→3600", r#"@ 3600 TXT "proof=abc""#),
    (r#"@→TXT→3600→"v=spf1 mx -all""#, r#"@ 3600 TXT "v=spf1 mx -all""#),
    ("@→MX→10 post.example→45000", "@ 45000 MX 10 post.example."),
    ("@→MX→post.example→20", "@ MX 20 post.example."),
    ("MX→@→post.example→10→3600", "@ 3600 MX 10 post.example."),
    ("MX→@→3600→10→post.example", "@ 3600 MX 10 post.example."),
    ("A→www→192.0.2.4 | TXT→→proof=1→-→Auto", r#"www A 192.0.2.4 | @ TXT "proof=1""#),
    ("TXT→mg→v=spf1 include:post.example ~all", r#"mg TXT "v=spf1 include:post.example ~all""#),
    ("CNAME Record→www→site.example→30 min", "www 1800 CNAME site.example."),
    ("SRV→_imaps._tcp→0 1 993 post.example→3600", "_imaps._tcp 3600 SRV 0 1 993 post.example."),
    (r#"CAA→@→0 issue "ca.example"→300"#, r#"@ 300 CAA 0 issue "ca.example""#),
    // A class shows that the lines are no rows.
    ("www→IN→A→192.0.2.5 | →AAAA→2001:db8::5", "www A 192.0.2.5 | www AAAA 2001:db8::5"),
    // Lines in a page of instructions.
    ("A @ 192.0.2.4 | A mx 192.0.2.5", "@ A 192.0.2.4 | mx A 192.0.2.5"),
    ("example.org MX 1 in.post.example", "@ MX 1 in.post.example."),
    ("@ TXT v=spf1 include:post.example ~all", r#"@ TXT "v=spf1 include:post.example ~all""#),
    ("_dmarc TXT v=DMARC1; p=reject;", r#"_dmarc TXT "v=DMARC1; p=reject;""#),
    ("büro CNAME bücher.example", "xn--bro-hoa CNAME xn--bcher-kva.example."),
    ("@\u{a0} A\u{a0}192.0.2.4", "@ A 192.0.2.4"),
    // Titles that are unknown, or in another language.
    ("Type→Name→Value→Region | A→@→192.0.2.4→north", "@ A 192.0.2.4"),
    ("# Name→Type→Contents→Comments | www→A→192.0.2.4→the shop", "www A 192.0.2.4"),
    ("Domain Name,Record Name,Record Type,Record Value | *.example.org,_k.example.org.,CNAME,_v.ca.example.", "_k CNAME _v.ca.example."),
    ("Domain→Subdomain→Type→Target | example.org→shop→CNAME→site.example", "shop CNAME site.example."),
    ("Domain→TTL→Eintrag→Priorität→Ziel | leer lassen→1 Stunde→MX→5→post.example.", "@ 3600 MX 5 post.example."),
    ("Nimi→Kesto→Tyyppi→Sija→Arvo | @→3600→MX→10→post.example | _dmarc→300→TXT→→v=DMARC1; p=none", r#"@ 3600 MX 10 post.example. | _dmarc 300 TXT "v=DMARC1; p=none""#),
    // Tables that lack a column.
    ("Host→Priority→Mail server | @→10→post.example", "@ MX 10 post.example."),
    ("Priority→Server | 10→a.post.example | 20→b.post.example", "@ MX 10 a.post.example. | @ MX 20 b.post.example."),
    ("Service→Protocol→Priority→Weight→Port→Target | _sip→tls→100→1→443→talk.example", "_sip._tls SRV 100 1 443 talk.example."),
    ("Host→Value | @→192.0.2.4 | @→proof=1 | k._domainkey→k.keys.example", r#"@ A 192.0.2.4 | @ TXT "proof=1" | k._domainkey CNAME k.keys.example."#),
    ("CNAME records | Host→Points to | www→site.example", "www CNAME site.example."),
    // Cells with remarks.
    ("Type→Name→Value→TTL | CNAME (Alias)→www→site.example→3600 (or the default) | SPF (TXT)→Blank or @→v=spf1 -all→", r#"www 3600 CNAME site.example. | @ TXT "v=spf1 -all""#),
    ("Type→Name→Value | A→Leave blank→192.0.2.4 | MX→mg→post.example (priority 10)", "@ A 192.0.2.4 | mg MX 10 post.example."),
    ("Type→Name→Value | TXT→@→proof=1 <br> Copy this exactly as it is.", r#"@ TXT "proof=1""#),
    ("CNAME (Alias)→www→site.example | Blank or @→3600→MX→1→post.example", "www CNAME site.example. | @ 3600 MX 1 post.example."),
    ("CNAME→7301942→proof.example", "7301942 CNAME proof.example."),
    // Bars and semicolons.
    (r"¦ **Type** ¦ Name ¦ Value ¦ | ¦:--¦---¦---¦ | ¦ **Mail** ¦ | ¦ TXT ¦ \_dmarc ¦ `v=DMARC1; p=none` ¦ | ¦ A ¦ `*` ¦ 192.0.2.4 ¦", r#"_dmarc TXT "v=DMARC1; p=none" | * A 192.0.2.4"#),
    ("Name ¦ Type ¦ Value | ---¦---¦--- | *leave blank* ¦ TXT ¦ a\\¦b=1", r#"@ TXT "a|b=1""#),
    ("¦ TXT→¦ @→¦ proof=1 ¦", r#"@ TXT "proof=1""#),
    (r#"sep=; | Name;Typ;Wert | ;a;192.0.2.4 | ;; | ; a comment | _dmarc;TXT;"v=DMARC1; p=none""#, r#"@ A 192.0.2.4 | _dmarc TXT "v=DMARC1; p=none""#),
    (";TXT;proof=1 | www;A;192.0.2.4", r#"@ TXT "proof=1" | www A 192.0.2.4"#),
    // One cell to a line.
    ("Type→Host→Value | CNAME |  | www |  | site.example |  | TXT→ | @ | →v=spf1 mx -all", r#"www CNAME site.example. | @ TXT "v=spf1 mx -all""#),
    ("Type | Name | Priority | Value | Status | MX | @ | 10 | post.example | Pending | CNAME | 4711 | site.example | Copy | Verified", "@ MX 10 post.example. | 4711 CNAME site.example."),
    // Labelled lines.
    ("Type: TXT | Name: @ | Value: proof=1", r#"@ TXT "proof=1""#),
    ("- **Type:** `A` | - **Host**: @ (or leave empty) | - Proxy: off | - Points to: 192.0.2.4 | Type: A | Host: b | Value: 192.0.2.5 | TTL: 60", "@ A 192.0.2.4 | b 60 A 192.0.2.5"),
    ("Host name:   k._domainkey | Points to address or value:   k.keys.example |  | TTL: 300 | Host: b | Value: 192.0.2.5", "k._domainkey CNAME k.keys.example. | b 300 A 192.0.2.5"),
    ("a. Typ: TXT | b. Name: @ | c. Wert: \u{201e}v=spf1 -all\u{201c}", r#"@ TXT "v=spf1 -all""#),
    ("Type: A, Host: www, Value: 192.0.2.4, TTL: 30 min", "www 1800 A 192.0.2.4"),
    ("Type | CNAME | Name | www | Value | site.example", "www CNAME site.example."),
    ("Field→Value | Record type→MX | Host→@ | Priority→0 | Points to→post.example", "@ MX 0 post.example."),
    // Headings, sentences and indentation.
    ("DNS records for example.org,, | Exported,2031-01-02, | ,, | Type,Name,Value | A,@,192.0.2.4 | Changes take an hour.", "@ A 192.0.2.4"),
    ("DMARC TXT record | _dmarc TXT v=DMARC1; p=none | TXT record for SPF | ## Web | www A 192.0.2.4", r#"_dmarc TXT "v=DMARC1; p=none" | www A 192.0.2.4"#),
    ("Shop CNAME site | CNAME Record www shop | host→CNAME target | Type→Name→Value | A→@→192.0.2.4", "Shop CNAME site.example.org. | www CNAME shop.example.org. | host CNAME target.example.org. | @ A 192.0.2.4"),
    ("# Name   Type   Value | @   IN MX 10   post.example.", "@ MX 10 post.example."),
    ("  www A 192.0.2.4 |     AAAA 2001:db8::4 |   7301942 CNAME proof.example.", "www A 192.0.2.4 | www AAAA 2001:db8::4 | 7301942 CNAME proof.example."),
    ("→TXT→@→proof=1 | →A→www→192.0.2.4", r#"@ TXT "proof=1" | www A 192.0.2.4"#),
    // Data that looks like a mark, a label or a heading, and a comment that looks like a row.
    ("Type: TXT | Name: n | Value: a**b`c, note: call first", r#"n TXT "a**b`c, note: call first""#),
    ("a A 192.0.2.4 |   MX 10 entry", "a A 192.0.2.4 | a MX 10 entry.example.org."),
    (";old;A;192.0.2.5 | a A 192.0.2.4", "a A 192.0.2.4"),
    ("SPF Setup | Add this TXT record: | Type: TXT | Host: @ | Value: proof=1", r#"@ TXT "proof=1""#),
    ("1) CNAME | www CNAME site.example | Tracking CNAME (optional) | t CNAME site.example", "www CNAME site.example. | t CNAME site.example."),
    ("MX records for mg.example.org | Type→Name→Value→TTL | MX→mg→10 post.example→Auto/Default", "mg MX 10 post.example."),
    // Ignored cells and headings that leave the meaning as it is.
    ("Type→Name→Value→Actions | A→a→192.0.2.4→Edit Delete | A→b→192.0.2.5→Edit", "a A 192.0.2.4 | b A 192.0.2.5"),
    ("Remove the old records, and add these: | Type→Name→Value→Note | A→a→192.0.2.4→old shop", "a A 192.0.2.4"),
    ("Delete your MX records. | Add these: | Type→Name→Value | MX→@→10 post.example", "@ MX 10 post.example."),
    ("Type→Name→Old value→Value | A→@→192.0.2.5→192.0.2.4", "@ A 192.0.2.4"),
    ("Type→Name→Value→Full name | CNAME→www→site.example→www.example.org", "www CNAME site.example."),
    ("Name→Type→Value | www→A→192.0.2.4 | →A→192.0.2.4 | _k→TXT→a=1 | →TXT→b=1", r#"www A 192.0.2.4 | @ A 192.0.2.4 | _k TXT "a=1" | @ TXT "b=1""#),
    ("k._domainkey CNAME k.example | Priority→Server | 10→post.example", "k._domainkey CNAME k.example. | @ MX 10 post.example."),
    // Brackets that are no placeholders.
    (r#"a TXT "env=[prod]" | b TXT "owner=<team-a>" | c TXT "u=https://a.example/{id}""#, r#"a TXT "env=[prod]" | b TXT "owner=<team-a>" | c TXT "u=https://a.example/{id}""#),
    ("Name→Type→Value | a→TXT→site=Oslo (main office) | b→TXT→(unused) | c→TXT→HardCopy", r#"a TXT "site=Oslo (main office)" | b TXT "(unused)" | c TXT "HardCopy""#),
    (r#"a TXT "note=to be continued..." | b CNAME parkyourdomain.example."#, r#"a TXT "note=to be continued..." | b CNAME parkyourdomain.example."#),
    (r#"a TXT "<b>bold</b>" | b TXT "id={0f3a-77}" | c TXT "a note (short)" | d TXT "\060token>""#, r#"a TXT "<b>bold</b>" | b TXT "id={0f3a-77}" | c TXT "a note (short)" | d TXT "<token>""#),
];

#[rustfmt::skip]
const REFUSED: &[(&str, &str)] = &[
    ("Type,Name,Value | TXT,_dmarc,v=DMARC1; rua=mailto:a@a.example,mailto:b@a.example", "quote a value with commas"),
    ("Type→Name→Status→Value→TTL | TXT→@→proof=1→3600", "the row has 4 cells"),
    ("Type→Name→Value→Priority→TTL | TXT→@→proof=1→3600", "TXT has no priority"),
    ("Type→Name→Value→TTL | A→@→192.0.2.4→lowest", "is not a TTL"),
    ("Type→Name→Value | URL Redirect→@→site.example", "is not a record type"),
    ("Type→Name→Value | A→Your own domain→192.0.2.4", "@ for itself"),
    ("www→A→192.0.2.4 | →MX→10 post.example", "may mean the zone or www.example.org."),
    ("www→A→192.0.2.4→3600 | →TXT→proof=1", "may mean the zone or www.example.org."),
    ("@ TXT ID=ab4711 3600", "may be a TTL"),
    ("TXT @ ID=ab4711 1 Hour", "may be a TTL"),
    ("s._domainkey TXT k=rsa; p=QUJD 3600", "may be a TTL"),
    (r#"@ TXT "ID=ab4711" 3600"#, "outside its quotes"),
    ("@→TXT→4711→3600", "add a header row"),
    ("TXT→@→proof=1→Pending", "add a header row"),
    ("MX→@→post.example→3600", "add a header row"),
    ("A 3600 192.0.2.4", "lacks a name"),
    ("CNAME ns site.example.", "the name or the type"),
    ("@ MX post.example", "expected <"),
    ("@ TXT \u{201c}v=spf1 mx -all\u{201d}", "curly quotes"),
    ("@ TXT two words", "quote the whole text"),
    ("TXT @ proof=1 Pending", "quote the whole text"),
    ("_dmarc TXT v=DMARC1; p=none ; for now", "quote the whole text"),
    ("shop CNAME https://shops.example/", "is a URL"),
    ("_sip._tls.@ SRV 1 1 443 talk.example", "placeholder"),
    ("<selector>._domainkey TXT p=QUJD", "placeholder"),
    ("#www A 192.0.2.4", "is invalid"),
    ("@ TXT v=spf1 include:%domain%.post.example", "no valid term"),
    ("@ TXT v=spf1 include:{domain}.post.example", "no valid term"),
    ("@ TXT v=spf1 redirect={zone}", "includes itself"),
    ("ci.lab A 192.0.2.4 | build CNAME ci.lab", "write ci.lab. or ci.lab.example.org."),
    ("$ORIGIN {zone}. | @ MX 1 post.example", "lacks its final dot"),
    ("$INCLUDE other", "not allowed"),
    // Columns.
    ("Type→Host→Name→Value | A→a→b→192.0.2.4", "'Host' and 'Name' may both hold the name"),
    ("Type→Name→Before→After | A→@→192.0.2.4→192.0.2.5", "which column holds the value"),
    ("Prefix→Priority→Server | send→10→post.example", "'Prefix' may hold the name"),
    ("Domain→Name→Type→Value | example.net→www→A→192.0.2.4", "is for example.net"),
    ("Host→Value | www→site.example", "no type is given"),
    ("Protocol→Priority→Weight→Port→Target | _tls→1→1→443→talk.example", "no name is given"),
    ("Type→Value | TXT→proof=1", "no name is given"),
    ("Type→Name→Value | A→root→192.0.2.4", "@ for itself"),
    ("Type→Name→Value | A→* or @→192.0.2.4", "@ for itself"),
    ("Type→Name→Value | A (or AAAA)→@→192.0.2.4", "is not a record type"),
    ("Type;Name;Value;Note | TXT;k._domainkey;k=rsa; p=QUJD", "continue in the next cell"),
    ("¦ Type ¦ Name ¦ Value ¦ TTL ¦ | ¦ TXT ¦ proof ¦ 3600 ¦", "the row has 3 cells"),
    ("Type→Domain→Prefix→Target | A→example.org→shop→192.0.2.4", "'Prefix' may hold the name"),
    ("Name→IP→IPv6 | www→192.0.2.4→2001:db8::4", "'IPv6' may hold further values"),
    ("¦ Type ¦ Name ¦ Value ¦ Note ¦ | ¦ TXT ¦ n ¦ a¦b ¦ ¦", "quote a value with bars"),
    ("Name→Value | n→2031 edition", "no type is given"),
    // Cells.
    ("Type→Name→Value | A→@→192.0.2.4 <br> 192.0.2.5", "the value has several lines"),
    ("Type→Name→Value | TXT→k._domainkey→p=QUJD <br> REVG", "the value has several lines"),
    ("Type→Name→Value | TXT→@→proof=1Copy", "label of a button"),
    ("Type→Name→Value | TXT→@→\u{ab}one\u{bb} or \u{ab}two\u{bb}", "curly quotes"),
    ("Type→Name→Value | TXT→_dmarc→v=DMARC1; p=none (optional)", "end in a remark"),
    ("CNAME→3600→site.example", "lacks a name"),
    ("Type→Name→Value→TTL | TXT | proof | 3600 | TXT | other | 3600", "do not fit the table's columns"),
    ("Type→Name→Value | TXT | k._domainkey | p=QUJD | REVGSElK0", "do not fit the table's columns"),
    ("Type→Name→Value | TXT→k._domainkey→p=QUJD | XkwIDAQAB", "do not fit the table's columns"),
    ("Type: TXT | Name: k._domainkey | Value: p=QUJD | AQAB", "a known type"),
    ("Type→Name→Value→Note | TXT | k._domainkey | p=QUJD | REVG0000", "do not fit the table's columns"),
    ("Name→Type→Value→Note | a | A | 192.0.2.4 | 192.0.2.5", "do not fit the table's columns"),
    // Labels, prose and indentation.
    ("Type: MX | Host: send | Value: 10 a.post.example | Value: 20 b.post.example | Type: MX", "no name is given"),
    ("Type: MX | Host: @ | Value: 10 a.post.example | Backup: 20 b.post.example", "lacks a name"),
    ("Type: TXT | Host: @ | Value: Paste the code here", "an instruction"),
    ("Type: A | Host: @ | Value: 192.0.2.4 |  | TTL: 300", "lack a part"),
    ("www CNAM site | Type→Name→Value | A→@→192.0.2.4", "a known type"),
    ("Point www to 192.0.2.4 | Type→Name→Value | A→@→192.0.2.4", "a known type"),
    ("www A 192.0.2.4 |   A 192.0.2.5 192.0.2.6", "is not valid A data"),
    ("  300 A 192.0.2.4", "has no name"),
    // Rows that are not to be added.
    ("¦ Action ¦ Type ¦ Host ¦ Value ¦ TTL ¦ | ¦ Delete ¦ A ¦ @ ¦ 192.0.2.4 ¦ ¦", "'Delete' marks the row"),
    ("Type→Name→Value→Actions | A→@→192.0.2.4 | A→@→192.0.2.5→Remove", "'Remove' marks the row"),
    ("Type→Name→Value→Status | A→@→192.0.2.4→Old", "'Old' marks the row"),
    ("Typ→Name→Wert→Hinweis | A→@→192.0.2.4→bitte löschen", "marks the row"),
    ("Type→Name→Value→Delete? | A→@→192.0.2.4→yes", "marks the row"),
    ("Type: A | Host: @ | Value: 192.0.2.4 | Action: Delete", "marks the row"),
    ("Add these records | Type→Name→Value | A→@→192.0.2.4 | Remove these records | Type→Name→Value | A→@→192.0.2.5", "'Remove these records' marks"),
    ("Remove these records before you add any other: | @ A 192.0.2.4", "marks the row"),
    ("## Current records | ### Web | @ A 192.0.2.4 | ## New records | @ A 192.0.2.5", "'Current records' marks"),
    ("删除以下记录 | 类型→名称→值 | A→@→192.0.2.4", "marks the row"),
    ("Type→Name→Old value | A→@→192.0.2.4", "'Old value' marks"),
    // Other data in an ignored column.
    ("Type→Name→Value→New value | TXT→@→one→two", "'two' may be the data"),
    ("Type→Name→Value→Should be | A→@→192.0.2.4→192.0.2.5", "may be the data"),
    ("Type→Name→Value→Change to | CNAME→www→site.example→@", "may be the data"),
    ("Type→Name→Value→Afterwards | MX→@→10 a.example→10 b.example", "may be the data"),
    // A missing name beside a subdomain.
    ("Name→Type→Value | mg→MX→10 a.post.example | →MX→10 b.post.example", "the zone or mg.example.org."),
    ("Type→Name→Value | TXT→mg.example.org→v=spf1 -all | Priority→Server | 10→post.example", "the zone or mg.example.org."),
    ("Priority→Server | 10→post.example | Type→Name→Value | CNAME→k._domainkey.mg→k.example", "the zone or mg.example.org."),
    ("MX records for mg.example.org | Priority→Server | 10→post.example", "the zone or mg.example.org"),
    // Placeholders.
    ("TXT→@→code:<token>", "has a placeholder"),
    (r#"k._domainkey TXT "k=rsa; p=<public-key>""#, "has a placeholder"),
    (r#"@ TXT "[your code]""#, "has a placeholder"),
    ("Type→Name→Value | TXT→@→(from the dashboard)", "has a placeholder"),
    ("k._domainkey TXT k=rsa; p=QUJD...", "has a placeholder"),
    ("k._domainkey CNAME k.YourDomain.com.keys.example.", "placeholder for your domain"),
    ("@ MX 0 your-domain-com.post.example.", "placeholder for your domain"),
    ("_dmarc TXT v=DMARC1; rua=mailto:a@yourdomain.com", "placeholder for your domain"),
];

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
    let read = |corrections| read_in(APEX, Input { text: &text, corrections }, &mut Findings::default());
    // A row in doubt stays refused until it is corrected itself.
    let errors = read(&corrections[..2]).map(in_order).unwrap_err();
    assert_eq!(Vec::from_iter(errors.iter().map(|error| error.line)), [Some(5)]);
    assert_eq!(
        Vec::from_iter(read(&corrections[..]).map(in_order).unwrap().iter().map(printed)),
        [r#"www 60 TXT "example.org""#, "shop 300 CNAME example.org.site.example."]
    );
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
