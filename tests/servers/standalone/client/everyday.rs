//! Single values, reverse zones, international names and quotas.

use hickory_proto::rr::RecordType;
use serde_json::json;

use super::Shell;
use crate::support::dns::answer;
use crate::support::server::run;

#[test]
fn values_are_added_and_removed_beside_others() {
    let shell = Shell::new();
    shell.run(0, "zone create example.org");
    shell.run(0, "record set example.org @ TXT \"v=spf1~-all\" --ttl 60 --description mail");
    shell.expect(0, "record add example.org example.org txt site=1", "TXT   60   \"v=spf1 -all\", site=1\n");
    shell.expect(0, "record add example.org @ TXT \"site=1\"", "unchanged");
    shell.expect(
        1,
        "record remove example.org @ TXT site=1 SITE=1",
        "has no record SITE=1; it has: \"v=spf1",
    );
    shell.expect(0, "record remove example.org @ TXT \"site=1\"", "60   \"v=spf1 -all\"\n");
    shell.expect(
        1,
        "record set example.org @ TXT new",
        "this would delete the SPF policy of example.org. TXT",
    );
    shell.expect(1, "record set --replace example.org @ TXT new", "this would delete the SPF policy");
    shell.run(0, "record add example.org @ TXT old");
    shell.run(0, "record remove example.org @ TXT \"v=spf1~-all\"");
    shell.expect(0, "record set example.org @ TXT new", "replaced: old (TTL 60) (description: mail)\n");
    let change = shell.json("record set example.org @ TXT newer")["changes"][0].take();
    assert_eq!((&change["op"], &change["old"]["records"]), (&json!("upsert"), &json!(["new"])));
    shell.expect(0, "record remove example.org @ TXT newer", "deleted");
    shell.expect(1, "record remove example.org @ TXT newer", "there is no recordset example.org. TXT");

    shell.expect(0, "record add example.org www.example.org AAAA 2001:db8::1", "created  www.example.org.  ");
    shell.expect(0, "record add example.org * AAAA 2001:db8::2", "created");
    shell.expect(0, "record add example.org * AAAA 2001:db8::3 --ttl 5", "5    2001:db8::2, 2001:db8::3\n");
    shell.expect(0, "record remove example.org WWW AAAA 2001:DB8:0::1", "deleted");
    assert!(shell.on_terminal("zone delete example.org", "n").contains("example.org. has 3 recordsets"));
    shell.expect(0, "zone delete example.org", "is being deleted");
}

#[test]
fn set_keeps_the_ttl_and_the_description_or_warns() {
    let shell = Shell::new();
    shell.run(0, "zone create example.org --ttl 1d");
    for set in ["record set example.org app A", "record set --replace example.org app A"] {
        shell.run(0, &format!("{set} 192.0.2.1 --ttl 300 --description shop"));
        assert!(!shell.run(0, &format!("{set} 192.0.2.2 --keep")).contains("warning"));
        let output = shell.run(0, &format!("{set} 192.0.2.3"));
        assert!(
            output.contains("rose from 300 to the zone's 86400") && output.contains("'shop' was dropped"),
            "{output}"
        );
    }
    shell.expect(0, "record add example.org proof TXT -hX7 --ttl 60", "60   -hX7\n");
}

#[test]
fn pasted_table_lowers_ttls_and_warnings_span_the_readable_zones() {
    let shell = Shell::new();
    shell.run(0, "zone create a.example");
    shell.run(0, "zone create b.example");
    shell.run(0, "record add a.example api.dev A 192.0.2.1");
    let table = "Type,Name,Value,TTL\nA,api.dev,192.0.2.1,77\nTXT,s._domainkey,k=rsa; p=QUJD,Auto\n";
    std::fs::write(shell.folder.path().join("table"), table).unwrap();
    shell.expect(0, "zone merge table a.example b.example --dry-run", "the same DKIM key");
    shell.expect(0, "zone merge table a.example --dry-run", "does not take the given TTL 77");
    std::fs::write(shell.folder.path().join("host"), "api.dev 77 A 192.0.2.1").unwrap();
    shell.expect(0, "zone merge host a.example --dry-run --fail-on-warnings", "note: api.dev.a.example. A");
    shell.run(0, "zone merge table a.example --replace --yes");
    assert_eq!(shell.json("record list a.example --type A")[0]["ttl"], 77);

    shell.expect(0, "zone create dev.a.example", "[below_child_zone]");
    shell.expect(0, "record add a.example @ MX 1~mial.b.example", "[missing_in_other_zone]");
    let token = shell.run(0, "token create narrow --zone a.example");
    let narrow = shell.run(0, &format!("zone check --hosted a.example --token {}", token.trim()));
    assert!(narrow.contains("was checked") && !narrow.contains("_zone]"), "{narrow}");
}

#[test]
fn merge_shows_how_to_name_the_columns_that_it_does_not_recognize() {
    let shell = Shell::new();
    shell.run(0, "zone create a.example");
    let table = "Type,Name,Before,After\nA,www,192.0.2.1,192.0.2.2\n";
    std::fs::write(shell.folder.path().join("table"), table).unwrap();
    let advice = "'A', 'www', '192.0.2.1', '192.0.2.2'; add --columns type,name,ROLE,ROLE with";
    shell.expect(1, "zone merge table a.example --yes", advice);
    shell.expect(2, "zone merge table a.example --columns type,name,ROLE,ROLE", "expected one of name, type");
    shell.run(0, "zone merge --columns type,name,ignore,value table a.example --yes --fail-on-warnings");
    assert_eq!(shell.json("record list a.example --type A")[0]["records"][0], "192.0.2.2");
}

#[test]
fn each_error_of_a_merge_is_printed_once_in_its_own_line() {
    let shell = Shell::new();
    shell.run(0, "zone create a.example");
    std::fs::write(shell.folder.path().join("lines"), "a A one\nb A two\n").unwrap();
    let output = shell.run(1, "zone merge lines a.example --dry-run");
    let errors = Vec::from_iter(output.lines().filter(|line| line.contains("is not valid A data")));
    assert!(
        matches!(errors[..], [one, two] if one.starts_with("error: line 1:") && two.starts_with("error: line 2:")),
        "{output}"
    );
}

#[test]
fn child_zone_from_a_file_warns_of_the_records_that_it_hides() {
    let shell = Shell::new();
    shell.run(0, "zone create a.example");
    shell.run(0, "record add a.example delegated NS ns.example.net.");
    for (command, child, code) in [
        ("import", "imported", "[below_child_zone]"),
        ("apply", "applied", "[below_child_zone]"),
        ("import", "delegated", "[below_delegation]"),
    ] {
        shell.run(0, &format!("record add a.example www.{child} A 192.0.2.1"));
        let text = format!(
            "$ORIGIN {child}.a.example.\n@ 300 SOA ns.example. dns.a.example. 1 3600 600 86400 300\n"
        );
        std::fs::write(shell.folder.path().join("child"), text).unwrap();
        shell.expect(0, &format!("zone {command} child"), code);
    }
}

#[tokio::test]
async fn concurrent_writers_lose_no_value() {
    let shell = Shell::new();
    shell.run(0, "zone create example.org");
    let concurrently = |commands: Vec<(&str, u32)>| {
        std::thread::scope(|scope| {
            for (verb, n) in commands {
                let shell = &shell;
                scope.spawn(move || shell.run(0, &format!("record {verb} example.org www A 192.0.2.{n}")));
            }
        });
    };
    concurrently((10..18).map(|n| ("add", n)).collect());
    concurrently((10..18).flat_map(|n| [("remove", n), ("add", n + 10)]).collect());
    shell.run(0, "record add example.org www A 192.0.2.28 --wait");
    let served = answer(&shell.server.dns(), "www.example.org.", RecordType::A, false).await.unwrap();
    assert_eq!(served, Vec::from_iter((20..29).map(|n| format!("192.0.2.{n}"))));
}

#[tokio::test]
async fn networks_addresses_and_international_names_are_served() {
    let shell = Shell::new();
    let served = async |name: &str| answer(&shell.server.dns(), name, RecordType::PTR, false).await.unwrap();
    for (network, address) in [("192.0.2.0/24", "192.0.2.26"), ("2001:db8::/32", "2001:db8::26")] {
        shell.run(0, &format!("zone create {network}"));
        shell.run(0, &format!("record add {network} {address} PTR mail.example.org. --wait"));
        let name = hickory_proto::rr::Name::from(address.parse::<std::net::IpAddr>().unwrap());
        assert_eq!(served(&name.to_string()).await, ["mail.example.org."]);
    }
    shell.expect(1, "record add 192.0.2.0/24 192.0.3.1 PTR a.example.", "does not belong to the zone");
    shell.run(0, "zone create 0/26.100.51.198.in-addr.arpa");
    shell.expect(
        0,
        "record add 198.51.100.0/26 198.51.100.7 PTR a.example.",
        " 7.0/26.100.51.198.in-addr.arpa.",
    );

    assert_eq!(shell.json("zone create Bücher.example")["email"], "hostmaster@xn--bcher-kva.example");
    let set = "record set bücher.example größe.bücher.example MX 10~post.bücher.example.";
    shell.expect(0, set, "xn--gre-6ka8i.xn--bcher-kva.example.  MX    -    10 post.xn--bcher-kva.example.");
    shell.expect(1, "zone create 192.0.2.0", "give its network");
    assert!(!shell.run(1, "zone create a..example").contains("hostmaster"));
}

#[test]
fn admin_raises_the_quota_of_another_project() {
    let shell = Shell::new();
    let config = shell.folder.path().join("ordain.toml");
    let create = ["token", "create", "root", "--project", "ops", "--roles", "admin", "--config"];
    let admin = run(&[&create[..], &[config.to_str().unwrap()]].concat()).unwrap();
    let admin = format!("--project p1 --token {}", admin.trim());
    let defaults = shell.json("quota show");
    shell.expect(
        0,
        &format!("quota set --zones 0 --zone-records unlimited {admin}"),
        "zone_records       unlimited  ",
    );
    shell.expect(0, "quota show --project p1", "zones              0          0  ");
    shell.expect(1, "zone create example.org", "over_quota");
    shell.expect(1, "quota set --zones 5", "403");
    shell.run(2, "quota set");
    assert_eq!(shell.json(&format!("quota reset {admin}")), defaults);
    shell.run(0, "zone create example.org");
    shell.expect(0, "quota show", "2     example.org.\n");
}

#[test]
fn values_are_completed_as_in_the_console() {
    let shell = Shell::new();
    shell.run(0, "zone create example.org --ttl 1d");
    shell.expect(0, "record add example.org @ TXT v=spf1~mx~-all --ttl 1h", "3600  \"v=spf1 mx -all\"\n");
    shell.expect(0, "record add example.org @ TXT v=spf1~mx~-all", "unchanged");
    shell.expect(0, "record remove example.org @ TXT v=spf1~mx~-all", "deleted");
    shell.expect(0, &format!("record set example.org long TXT {}", "k".repeat(300)), "k\" \"k");
    shell.expect(0, "record set example.org www CNAME pages.example.net", "pages.example.net.\n");
    shell.expect(0, "record set example.org @ MX 10~mail", "10 mail.example.org.\n");
    shell.expect(1, "record set example.org @ MX 10~192.0.2.1", "192.0.2.1 is an address");
    shell.run(2, "record set example.org @ MX 10~mail --ttl 1x");

    shell.run(0, "zone set example.org --ttl 5m --email dns@bücher.example --description ours --wait");
    let zone = shell.json("zone set example.org --description=");
    let fields = json!([zone["ttl"], zone["email"], zone["description"]]);
    assert_eq!(fields, json!([300, "dns@xn--bcher-kva.example", null]));
    shell.run(2, "zone set example.org");

    let token = format!("\u{feff}{}\r\n", shell.token.trim());
    let token: Vec<u8> = token.encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(shell.folder.path().join("token"), token).unwrap();
    shell.run(0, "zone list --token wrong --token-file token");
}
