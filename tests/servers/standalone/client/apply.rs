//! `ordain zone apply` and `ordain zone export --all`.

use hickory_proto::rr::RecordType;

use super::Shell;
use crate::support::dns::answer;

const SOA: &str = "$TTL 60\n@ SOA ns.example. a.example.org. 1 3600 600 86400 60\n";

impl Shell {
    fn write_zone(&self, file: &str, records: &str) {
        std::fs::write(self.folder.path().join(file), format!("{SOA}{records}")).unwrap();
    }

    /// The number of changes in a zone's history.
    fn changes(&self, zone: &str) -> usize {
        self.json(&format!("zone history {zone}")).as_array().unwrap().len()
    }
}

#[tokio::test]
async fn file_creates_its_zone_and_then_changes_it_once() {
    let shell = Shell::new();
    let served = async |name| answer(&shell.server.dns(), name, RecordType::A, false).await.ok();
    shell.write_zone("example.org.zone", "www A 192.0.2.1\n A 192.0.2.2\nold A 192.0.2.9\n@ TXT same\n");
    shell.expect(3, "zone apply example.org.zone --dry-run --exit-code", "PLANNED  a new zone: 3 created");
    shell.expect(1, "zone show example.org", "there is no zone");
    shell.expect(0, "zone apply example.org.zone --wait", "example.org.  CREATED");
    shell.run(0, "zone dnssec enable example.org");
    shell.run(0, "record add example.org _acme-challenge TXT token --wait");

    shell.write_zone("example.org.zone", "www A 192.0.2.2\n A 192.0.2.3\nnew A 192.0.2.9\n@ TXT same\n");
    let apply = "zone apply example.org.zone --ignore _acme-challenge.*:TXT --exit-code";
    assert_eq!(
        shell.run(3, &format!("{apply} --dry-run")),
        "example.org.zone: example.org.\n\
         - old.example.org. 60 A 192.0.2.9\n\
         - www.example.org. 60 A 192.0.2.1\n  \
           www.example.org. 60 A 192.0.2.2\n\
         + www.example.org. 60 A 192.0.2.3\n\
         + new.example.org. 60 A 192.0.2.9\n\n\
         FILE              ZONE          STATUS   MESSAGE\n\
         example.org.zone  example.org.  PLANNED  1 deleted, 1 replaced, 1 created, 1 unchanged, 1 left alone\n"
    );
    assert_eq!(served("new.example.org.").await, None);
    shell.expect(3, &format!("{apply} --wait"), "APPLIED");
    assert_eq!(served("www.example.org.").await.unwrap(), ["192.0.2.2", "192.0.2.3"]);
    assert_eq!((served("old.example.org.").await, served("new.example.org.").await.is_some()), (None, true));
    shell.expect(0, apply, "UNCHANGED  3 unchanged, 1 left alone");
    let history = shell.json("zone history example.org");
    let sizes =
        history.as_array().unwrap().iter().map(|change| change["recordsets"].as_array().unwrap().len());
    assert_eq!(sizes.filter(|size| *size == 3).count(), 1, "{history}");
}

#[test]
fn failed_file_changes_nothing_and_the_others_go_on() {
    let shell = Shell::new();
    shell.write_zone("a.example", "$GENERATE 1-10 h$ A 192.0.2.$\n");
    shell.write_zone("db.b.example", "www A 192.0.2.1\n");
    shell.expect(0, "zone check db.b.example", "b.example. can be imported");
    shell.run(0, "zone import a.example db.b.example --wait");
    let before = shell.changes("a.example");

    shell.write_zone("a.example", "$GENERATE 1-6 h$ A 192.0.2.$\n");
    shell.write_zone("db.b.example", "www A 192.0.2.2\n");
    shell.write_zone("b.example.zone", "www A 192.0.2.3\n");
    shell.write_zone("unnamed", "");
    let output = shell.run(1, "zone apply a.example missing unnamed db.b.example b.example.zone --exit-code");
    for expected in [
        "the plan deletes 4 recordsets",
        "failed to read",
        "line 2: the file does not name its zone",
        "APPLIED  1 replaced",
        "db.b.example is for the same zone",
        "4 of 5 files failed",
    ] {
        assert!(output.contains(expected), "{expected}: {output}");
    }
    // Only the change set knows that this name has other records.
    shell.write_zone("a.example", "x TXT fine\ny TXT fine\nh1 CNAME x\n");
    for option in ["--dry-run", "--wait"] {
        let error = "nothing was changed: line 5: cannot create h1.a.example. CNAME";
        shell.expect(1, &format!("zone apply a.example --no-delete {option}"), error);
    }
    assert_eq!(shell.changes("a.example"), before);

    let id = shell.json("zone show a.example")["id"].take();
    let forced = shell.json(&format!("zone apply unnamed --force --zone {}", id.as_str().unwrap()));
    assert_eq!(
        (&forced[0]["status"], &forced[0]["plan"]["summary"]["delete"]),
        (&"APPLIED".into(), &10.into())
    );
    shell.expect(1, "zone apply unnamed a.example --zone a.example", "--zone needs exactly one file");
}

#[test]
fn exports_of_all_zones_apply_without_a_change() {
    let shell = Shell::new();
    for command in [
        "zone create example.org",
        "record add example.org www.lab AAAA 2001:DB8:0::1 --ttl 5",
        "record add example.org @ TXT a;b",
        "zone dnssec enable example.org",
        "zone create lab.example.org",
        "zone create 198.51.100.64/26",
        &format!("zone create example.net --master {}", shell.server.dns()),
    ] {
        shell.run(0, command);
    }
    shell.expect(0, "zone export --all out/zones", "SKIPPED   not a primary zone");
    let exported = shell.json("zone export --all out/zones");
    let files: Vec<&str> =
        exported.as_array().unwrap().iter().filter_map(|one| one["file"].as_str()).collect();
    assert_eq!(files[0], "out/zones/64_26.100.51.198.in-addr.arpa.zone");
    assert_eq!(std::fs::read_dir(shell.folder.path().join("out/zones")).unwrap().count(), 3);
    for result in shell.json(&format!("zone apply {} --exit-code", files.join(" "))).as_array().unwrap() {
        // The child zone hides www.lab, which is the only thing to warn of.
        let warnings = result["plan"]["warnings"].as_array().unwrap();
        assert_eq!(warnings.len(), usize::from(result["zone"] == "example.org."), "{result}");
        assert!(warnings.iter().all(|one| one["message"].as_str().unwrap().ends_with("[below_delegation]")));
    }
    shell.write_zone("example.net", "");
    shell.expect(1, "zone apply example.net", "example.net. is not a primary zone");
    shell.run(2, "zone export");
}

#[test]
fn token_with_rules_applies_a_file_within_them() {
    let shell = Shell::new();
    shell.write_zone("example.org", "www A 192.0.2.1\nold.lab A 192.0.2.2\n");
    shell.write_zone("example.net", "secret A 192.0.2.1\n");
    shell.run(0, "zone apply example.org example.net");
    let token = shell.run(0, "token create lab --zone example.org --names *.lab.example.org.");
    let token = format!("--token {}", token.trim());

    shell.write_zone("example.org", "www A 192.0.2.3\nnew.lab A 192.0.2.2\n");
    let refused = shell.run(1, &format!("zone apply example.org {token}"));
    assert!(
        refused.contains("line 3: cannot replace www.example.org. A") && refused.contains("use --ignore"),
        "{refused}"
    );
    shell.expect(
        0,
        &format!("zone apply example.org --ignore www {token}"),
        "1 deleted, 1 created, 1 left alone",
    );
    shell.expect(0, &format!("record add example.org new.lab A 192.0.2.4 {token}"), "192.0.2.2, 192.0.2.4");

    shell.write_zone("example.net", "");
    let id = shell.json("zone show example.net")["id"].take();
    for zone in ["example.net", id.as_str().unwrap()] {
        assert!(!shell.run(1, &format!("zone apply example.net --zone {zone} {token}")).contains("secret"));
    }
}

#[test]
fn export_can_be_applied_whatever_an_import_has_created() {
    let shell = Shell::new();
    let odd =
        "a-* TXT owner\nblocked CNAME .\nempty CNAME *.\nx HTTPS 2 . alpn=own\nplain SRV 1 1 1 a.example.\n";
    shell.write_zone("example.org", odd);
    shell.run(0, "zone import example.org");
    let export = shell.run(0, "zone export example.org");
    std::fs::write(shell.folder.path().join("export"), &export).unwrap();
    shell.write_zone("example.org", "");
    shell.run(0, "zone apply example.org --force");
    shell.expect(1, "record add example.org blocked CNAME .", "cannot be the root");
    shell.expect(0, "zone apply export", "5 created");
    shell.expect(0, "zone apply export --exit-code", "[unusable_data]");
}
