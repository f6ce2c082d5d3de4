//! What a zone brings from its old server. `tests/start_pages/from_bind.py` has the cases that need BIND and a parent.

use serde_json::{Value, json};

use super::Shell;

const HEAD: &str =
    "$TTL 3600\n@ SOA ns.old.example. admin.old.example. 1 3600 600 86400 60\n@ NS ns.old.example.\n";
const SECRET: &str = "MDEyMzQ1Njc4OWFiY2RlZg==";

fn write(shell: &Shell, file: &str, records: impl AsRef<[u8]>) {
    std::fs::write(shell.folder.path().join(file), [HEAD.as_bytes(), records.as_ref()].concat()).unwrap();
}

fn field(shell: &Shell, name: &str, field: &str) -> Value {
    shell.json(&format!("record list example.org --name {name}"))[0][field].clone()
}

#[test]
fn trailing_comments_become_descriptions() {
    let shell = Shell::new();
    let long = format!("long A 192.0.2.1 ; {}\n", "ü".repeat(200));
    let records =
        b"; heading\nbare A 192.0.2.1\nwww A 192.0.2.1 ;; one\r\n A 192.0.2.2 ; two\n A 192.0.2.3 ; one\n\
        txt TXT ( \"a;b\" ; inner\n ) ; B\xfcro\tC:\\dns\ncf A 192.0.2.1 ; shop cf_tags=cf-proxied:false\n";
    write(&shell, "example.org", [records, long.as_bytes()].concat());
    shell.run(0, "zone import example.org");
    let found = ["bare", "www", "txt", "cf", "long"].map(|name| field(&shell, name, "description"));
    assert_eq!(json!(found), json!([null, "one; two", "Büro C:\\dns", "shop", "ü".repeat(160)]));

    // An earlier release stored no descriptions, so a comment must not be a difference.
    write(&shell, "example.org", "bare A 192.0.2.1 ; added\ncf A 192.0.2.1 ; other\n");
    shell.expect(0, "zone apply example.org --no-delete --exit-code", "UNCHANGED");
    write(&shell, "example.org", "bare A 192.0.2.2 ; added\ncf A 192.0.2.2 ; other\nnew A 192.0.2.2 ; new\n");
    shell.run(0, "zone apply example.org --no-delete");
    assert_eq!(
        ["bare", "cf", "new"].map(|name| field(&shell, name, "description")),
        ["added", "shop", "new"]
    );
}

#[test]
fn exports_of_providers_get_one_warning_for_each_feature() {
    let shell = Shell::new();
    for (records, expected) in [
        ("a 1 A 192.0.2.1\nb 1 A 192.0.2.1", Some("line 4: each TTL of 1")),
        (
            "a A 192.0.2.1 ; cf_tags=cf-proxied:true\nb AAAA 100:: ; cf_tags=cf-proxied:true",
            Some("proxies (2, such as a."),
        ),
        ("a A 192.0.2.1 ; AWS routing=\"WEIGHTED\" weight=0", Some("routing policy of Route 53 (1,")),
        ("_dmarc TXT v=DMARC1; p=reject", Some("'; p=reject' is a comment")),
        ("_mta-sts TXT v=STSv1 ;id=7", Some("';id=7' is a comment")),
        ("a TXT \"v=STSv1\"; id=7\nb TXT word ; owner=ops\nc TXT k=v; old entry", None),
        ("a A 192.0.2.1 ; cf_tags=cf-proxied:false\n_acme-challenge 1 TXT token", None),
    ] {
        write(&shell, "example.org", records);
        let text = shell.run(0, "zone check example.org");
        assert_eq!(text.matches("warning: ").count(), usize::from(expected.is_some()), "{text}");
        assert!(text.contains(expected.unwrap_or_default()), "{text}");
    }
}

#[test]
fn warning_that_files_share_is_printed_once() {
    let shell = Shell::new();
    for (file, records) in [("a.example", ""), ("b.example", "www CNAME gone\n"), ("c.example", "")] {
        write(&shell, file, records);
    }
    for command in ["import", "apply"] {
        let text = shell.run(0, &format!("zone {command} a.example b.example c.example"));
        assert_eq!(text.matches("NS records (").count(), 1, "{text}");
        assert!(text.contains("in a.example b.example c.example\n"), "{text}");
        assert!(text.contains("b.example: warning: line 4: www.b.example."), "{text}");
    }
    shell.expect(1, "zone delegation --all", "[delegation] resolvers is not set");
}

#[test]
fn own_ttls_are_counted_and_removed_on_request() {
    let shell = Shell::new();
    write(&shell, "example.org", "www A 192.0.2.1 ; shop\nodd\\;name 60 TXT a\n");
    shell.run(0, "zone import example.org");
    shell.run(0, "record set example.org follows A 192.0.2.2");
    shell.expect(0, "zone set example.org --ttl 300", "keep their own TTL: 2.");
    assert_eq!(field(&shell, "www", "ttl"), 3600);
    // The delegation of a child is managed.
    shell.run(0, "zone create child.example.org --ttl 77");
    shell.expect(0, "zone set example.org --ttl 300 --all-records --wait", "follow the zone's TTL: 2 of");
    assert_eq!(["ttl", "description"].map(|name| field(&shell, "www", name)), [Value::Null, "shop".into()]);
}

#[test]
fn update_key_is_read_from_a_file_and_never_printed() {
    let shell = Shell::new();
    shell.run(0, "zone create example.org");
    let key = |name, algorithm, secret| {
        format!("key {name} {{\r\n algorithm {algorithm}; secret \"{secret}\"; }};\n")
    };
    for (text, code, expected) in [
        (key("other", "hmac-md5", SECRET), 1, "it has no key dhcp"),
        (key("dhcp", "hmac-sha256-128", SECRET), 1, "its algorithm is none of"),
        (key("dhcp", "hmac-md5", "c2hvcnQ="), 1, "16 to 512 octets"),
        (key("dhcp", "hmac-md5", "!"), 1, "not base64"),
        (SECRET.to_owned(), 1, "malformed near line 1"),
        (
            key("other", "hmac-sha1", SECRET) + &key("DHCP.", "HMAC-MD5.SIG-ALG.REG.INT", SECRET),
            0,
            "hmac-md5",
        ),
    ] {
        std::fs::write(shell.folder.path().join("keys"), text).unwrap();
        let output = shell.run(code, "zone update-key create example.org dhcp --tsig-key keys");
        assert!(output.contains(expected) && !output.contains(SECRET), "{output}");
    }
    shell.expect(1, "zone set example.org --master 127.0.0.1:9", "need a secondary zone");
}
