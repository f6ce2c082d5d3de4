//! Finding, replacing, merging, cloning and undoing, and the changes of all zones.

use std::process::{Command, Stdio};

use hickory_proto::rr::RecordType;
use serde_json::{Value, json};

use super::Shell;
use crate::support::activity;
use crate::support::client::{Client as _, Scope as _};
use crate::support::dns::answer;
use crate::support::server::{Server, run};
use crate::support::wait::{until, until_async};

impl Shell {
    fn with_zones(names: &[&str]) -> Self {
        let shell = Self::new();
        for name in names {
            let file = format!(
                "$ORIGIN {name}.\n$TTL 60\n@ SOA ns.example. a.example.org. 1 3600 600 86400 60\n@ A 192.0.2.1\n\
                 @ TXT site-verification=1\n@ TXT \"v=spf1 ip4:192.0.2.1 -all\"\nwww CNAME @\nnear A 192.0.2.10\n"
            );
            std::fs::write(shell.folder.path().join(name), file).unwrap();
        }
        shell.run(0, &format!("zone import {} --wait", names.join(" ")));
        shell
    }

    async fn served(&self, name: &str, kind: RecordType) -> String {
        answer(&self.server.dns(), name, kind, false).await.unwrap().join(", ")
    }
}

/// The arguments of the first command that `output` suggests.
fn suggested(output: &str) -> &str {
    output.split_once("ordain ").unwrap_or_else(|| panic!("{output}")).1.split(['`', '\n']).next().unwrap()
}

#[tokio::test]
async fn import_takes_the_project_from_a_file_only_when_an_admin_asks() {
    let mut shell = Shell::new();
    let config = shell.folder.path().join("ordain.toml");
    let token = |name: &str, project: &str, role: &str| {
        let config = config.to_str().unwrap();
        run(&["token", "create", name, "--project", project, "--roles", role, "--config", config]).unwrap()
    };
    let admin = token("root", "p0", "admin");
    let member = token("user", "p3", "member");
    for (name, owner) in [("a", "p1"), ("b", "p2"), ("c", "p1"), ("d", "")] {
        let file = format!(
            "$ORIGIN {name}.example.\n$TTL 60\n@ SOA ns.example. a.example.org. 1 3600 600 86400 60\n\
             ; ordain-project: {owner}\n"
        );
        std::fs::write(shell.folder.path().join(format!("{name}.zone")), file).unwrap();
    }
    shell.token = member;
    shell.run(1, "zone import a.zone --keep-projects");
    shell.token = admin;
    shell.expect(0, "zone import a.zone b.zone d.zone --keep-projects --wait", "d.zone names no project");
    shell.run(0, "zone import c.zone");
    for (name, owner) in [("a", "p1"), ("b", "p2"), ("c", "p0"), ("d", "p0")] {
        shell.token = token(name, owner, "member");
        assert_eq!(shell.json(&format!("zone show {name}.example"))["project_id"], owner);
    }
}

#[tokio::test]
async fn many_files_are_imported_and_exported_as_if_one_after_the_other() {
    let shell = Shell::configured("central.quotas.zones = 50");
    let others = (0..40).map(|number| format!("z{number:02}.example"));
    // A child follows its parent, and the last file repeats a zone.
    let zones = Vec::from_iter(["a.test", "sub.a.test"].map(String::from).into_iter().chain(others));
    let files = Vec::from_iter(zones.iter().chain(zones.last()).enumerate().map(|(number, zone)| {
        let text = format!(
            "$ORIGIN {zone}.\n$TTL 60\n@ SOA ns.example. a.example.org. 1 3600 600 86400 60\n@ A 192.0.2.{number}\n"
        );
        let file = format!("{number}.zone");
        std::fs::write(shell.folder.path().join(&file), text).unwrap();
        file
    }));
    let output = shell.run(1, &format!("zone import {} --wait", files.join(" ")));
    let rows =
        output.lines().filter_map(|line| line.split_whitespace().collect::<Vec<_>>().first_chunk().copied());
    let rows = Vec::from_iter(rows.filter(|[file, _]| file.ends_with(".zone")));
    let status = |number: usize| if number < zones.len() { "COMPLETE" } else { "ERROR" };
    let expected = files.iter().enumerate().map(|(number, file)| [file.as_str(), status(number)]);
    assert_eq!(rows, Vec::from_iter(expected), "{output}");

    let replaced = shell.run(0, "record replace 192.0.2.41 198.51.100.7 --yes --wait");
    assert!(replaced.contains("41 zones are UNCHANGED"), "{replaced}");
    assert_eq!(shell.served("z39.example.", RecordType::A).await, "198.51.100.7");
    shell.run(0, "zone export --all exported");
    for (number, zone) in zones.iter().enumerate().take(41) {
        let text =
            std::fs::read_to_string(shell.folder.path().join(format!("exported/{zone}.zone"))).unwrap();
        assert!(text.contains(&format!("192.0.2.{number}\n")), "{text}");
    }
}

#[tokio::test]
async fn interrupted_import_says_which_zones_exist() {
    assert_interruption_is_reported("import", "COMPLETE").await;
}

#[tokio::test]
async fn interrupted_apply_says_which_zones_exist() {
    assert_interruption_is_reported("apply", "CREATED").await;
}

async fn assert_interruption_is_reported(verb: &str, success: &str) {
    // The rate limit keeps the command from ending before the signal.
    let shell = Shell::configured("central.quotas.zones = 200\napi.rate_limit = 20\napi.rate_burst = 20");
    let zones = Vec::from_iter((0..200).map(|number| format!("z{number:03}.example")));
    for zone in &zones {
        let text =
            format!("$ORIGIN {zone}.\n$TTL 60\n@ SOA ns.example. a.example.org. 1 3600 600 86400 60\n");
        std::fs::write(shell.folder.path().join(zone), text).unwrap();
    }
    let mut command = shell.command(&format!("zone {verb} {} --json", zones.join(" ")));
    let import = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let first = async || answer(&shell.server.dns(), "z000.example.", RecordType::SOA, false).await;
    until_async("the first zone", async || first().await.is_ok_and(|soa| !soa.is_empty())).await;
    assert!(Command::new("kill").args(["-INT", &import.id().to_string()]).status().unwrap().success());
    let output = import.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    let rows: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
    let (done, left): (Vec<_>, Vec<_>) = rows.iter().partition(|row| row["status"] == success);
    assert!(left.iter().all(|row| row["message"].as_str().unwrap().starts_with("not begun")), "{left:?}");
    assert_eq!((shell.json("zone list").as_array().unwrap().len(), rows.len()), (done.len(), zones.len()));
}

#[tokio::test]
async fn address_is_replaced_everywhere_after_one_review_and_undone_in_one_zone() {
    const REPLACE: &str = "record replace 192.0.2.1 198.51.100.7";
    let shell = Shell::with_zones(&["a.example", "b.example", "c.test"]);
    let found =
        |options: &str| shell.json(&format!("record find 192.0.2.1{options}")).as_array().unwrap().len();
    shell.expect(
        0,
        &format!("{REPLACE} --dry-run"),
        "- a.example. 60 A 192.0.2.1\n+ a.example. 60 A 198.51.100.7\n",
    );
    shell.expect(0, &format!("{REPLACE} --dry-run"), "Likewise in 2 more zones: b.example., c.test.\n");
    shell.expect(1, REPLACE, "use --yes");
    assert!(shell.on_terminal(REPLACE, "n").contains("Apply this to 3 zones?"));
    assert_eq!((found(""), found(" --zone *.example --zone a.example")), (6, 4));
    assert_eq!(shell.run(1, "record replace 192.0.2.1 ::1").lines().count(), 1);

    assert_eq!(shell.on_terminal(&format!("{REPLACE} --wait"), "y").matches("APPLIED").count(), 3);
    assert_eq!(shell.served("c.test.", RecordType::A).await, "198.51.100.7");
    assert_eq!(shell.run(0, REPLACE), "3 zones are UNCHANGED.\n");

    shell.expect(
        0,
        "zone history --all --name c.test --user ci --since 2020-01-01",
        "c.test.  change 2  by ci\n",
    );
    assert_eq!(shell.run(0, "zone history --all").matches("created the zone").count(), 3);
    shell.expect(0, "zone history --all --limit 2", "--limit lists more");
    shell.expect(0, "zone undo c.test --yes --wait", "change 2  by ci");
    assert_eq!(shell.served("c.test.", RecordType::A).await, "192.0.2.1");
    shell.expect(0, "zone undo c.test --change 2", "UNCHANGED");
    shell.run(0, &format!("record add a.example @ TXT v={}", "k".repeat(400)));
    shell.expect(1, "zone undo a.example --change 2 --yes", "a.example. TXT has changed since");
    assert!(shell.run(0, "zone history a.example").lines().all(|line| line.len() <= 80));
    assert_eq!(found(""), 2);
    shell.expect(1, "zone undo a.example b.example --change 2", "takes one zone");
    shell.expect(1, "zone undo *.example --yes", "name each zone");
    assert_eq!(shell.run(0, "zone undo b.example c.test --yes --wait").matches("APPLIED").count(), 2);
    assert_eq!(shell.served("b.example.", RecordType::A).await, "192.0.2.1");
    assert_eq!(shell.served("c.test.", RecordType::A).await, "198.51.100.7");
}

#[tokio::test]
async fn merge_goes_on_after_a_zone_that_fails() {
    let shell = Shell::with_zones(&["a.example", "b.example"]);
    let snippet =
        "@ MX 1 mx.mail.example.\r\n@ TXT \"v=spf1 include:mail.example ~all\"\r\nftp CNAME nowhere";
    std::fs::write(shell.folder.path().join("mail"), snippet).unwrap();
    shell.run(0, "record add a.example @ TXT v=spf1~mx");
    shell.expect(0, "zone merge mail b.example --dry-run", "warning: ftp.b.example.");
    let output = shell.run(1, "zone merge mail * --yes --wait");
    for expected in
        ["a.example.  ERROR", "several SPF policies", "b.example.  APPLIED", "1 of 2 zones failed"]
    {
        assert!(output.contains(expected), "{output}");
    }
    assert_eq!(shell.served("a.example.", RecordType::MX).await, "");
    let texts = shell.served("b.example.", RecordType::TXT).await;
    assert_eq!(texts, "site-verification=1, v=spf1 ip4:192.0.2.1 include:mail.example -all");
    assert_eq!(shell.json("zone merge mail b.example")[0]["status"], "UNCHANGED");
}

#[tokio::test]
async fn zone_is_cloned_once_and_its_cname_becomes_an_address() {
    const CLONE: &str = "zone create new.test --like a.example";
    let shell = Shell::with_zones(&["a.example"]);
    shell.expect(0, &format!("{CLONE} --dry-run"), "verification string");
    shell.expect(1, "zone create new.test --dry-run", "needs --like");
    shell.expect(0, &format!("{CLONE} --yes --wait"), "CREATED");
    assert_eq!(shell.served("www.new.test.", RecordType::CNAME).await, "new.test.");
    assert_eq!(shell.json("zone show new.test")["ttl"], 60);
    shell.expect(0, CLONE, "UNCHANGED");
    for (kind, data) in [(RecordType::A, "192.0.2.5"), (RecordType::CNAME, "b.example.")] {
        shell.expect(0, &format!("record set new.test www {kind} {data} --replace --wait"), "deleted");
        assert_eq!(shell.served("www.new.test.", kind).await, data);
    }
    shell.run(1, "record set new.test www TXT x --replace");
    shell.run(0, "record add new.test near TXT x");
    shell.run(1, "record set new.test near CNAME b.example. --replace");
    shell.expect(1, &format!("{CLONE} --yes"), "has other records");
}

#[test]
fn token_with_rules_edits_and_undoes_only_its_own_part() {
    let shell = Shell::with_zones(&["a.example", "b.example"]);
    let token = shell.run(0, "token create narrow --zone a.example --names near.*");
    let narrow = |code, command: &str, expected: &str| {
        let output = shell.run(code, &format!("{command} --token {}", token.trim()));
        assert!(output.contains(expected) && !output.contains("b.example"), "{output}");
    };
    narrow(0, "zone history --all", "No changes");
    narrow(0, "record find 192.0.2.10", "near.a.example.");
    narrow(1, "record replace 192.0.2.1 192.0.2.2 --yes", "No rule of this token");
    narrow(0, "record replace 192.0.2.10 192.0.2.2 --yes", "APPLIED");
    narrow(0, "zone history --all --user narrow", "by token:narrow");
    narrow(0, "zone history --all --name near", "near.a.example.");
    narrow(1, "zone history --all --name @", "needs a full name");
    narrow(0, "zone undo a.example --yes", "APPLIED");
    narrow(1, "zone create c.example --like a.example --yes", "403");
}

#[test]
fn revocation_names_the_keys_that_it_ends_and_the_tokens_that_stay() {
    let shell = Shell::with_zones(&["a.example"]);
    let ada = shell.run(0, "token create ada");
    shell.run(0, &format!("zone update-key create a.example laptop --token {}", ada.trim()));
    shell.run(0, "zone update-key create a.example own");
    shell.run(0, "token create bob");
    let eve = shell.run(0, "token create eve");
    shell.run(0, &format!("zone update-key create a.example robot --token {}", eve.trim()));
    assert_eq!(shell.run(0, "token revoke eve --keep-keys"), "");
    shell.expect(0, "zone update-key delete --created-by eve", "robot");
    let output = shell.run(0, suggested(&shell.run(1, "token revoke --created-by ada")));
    assert!(
        output.contains("deleted the update key laptop of a.example.") && output.lines().count() == 1,
        "{output}"
    );
    shell.expect(1, "zone update-key delete --created-by ada", "no update key");
    let output = shell.run(0, "token revoke ci --config ordain.toml");
    assert!(
        output.contains("token bob")
            && output.contains("deleted the update key own")
            && !output.contains("laptop"),
        "{output}"
    );
}

#[tokio::test]
async fn pages_of_changes_are_complete_in_a_full_journal() {
    let folder = tempfile::tempdir().unwrap();
    let url = format!("sqlite:{}/ordain.db", folder.path().display());
    activity::pages_are_complete_in_a_full_journal(&Server::on_database(folder.path(), &url), &url).await;
}

#[test]
fn creation_and_deletion_reach_no_transfer() {
    let shell = Shell::with_zones(&["a.example"]);
    let port = shell.server.dns().port.to_string();
    for address in ["192.0.2.5", "192.0.2.6"] {
        let since = format!("IXFR={}", shell.json("zone show a.example")["serial"]);
        shell.run(0, &format!("record set a.example near A {address} --wait"));
        let dig =
            Command::new("dig").args(["@127.0.0.1", "-p", &port, "+short", "a.example", &since]).output();
        let records = String::from_utf8(dig.unwrap().stdout).unwrap();
        // Four SOA records frame the old and the new address.
        assert!(records.lines().count() == 6 && records.contains(address), "{records}");
        shell.run(0, "zone delete a.example --wait");
        shell.run(0, "zone undelete a.example --wait");
    }
}

#[test]
fn update_key_of_another_zone_is_named_in_the_log() {
    let shell = Shell::with_zones(&["a.example", "b.example"]);
    let key = shell.json("zone update-key create a.example laptop");
    let key = format!("hmac-sha256:laptop:{}", key["secret"].as_str().unwrap());
    let port = shell.server.dns().port.to_string();
    Command::new("dig").args(["@127.0.0.1", "-p", &port, "-y", &key, "b.example", "SOA"]).output().unwrap();
    let parts = ["TSIG verification failed", "laptop.", "b.example.", "hmac-sha256.", "BADKEY"];
    until("the log line", || {
        shell.server.log().lines().any(|line| parts.iter().all(|part| line.contains(part)))
    });
}

#[test]
fn revocation_leaves_the_key_of_another_projects_token_of_that_name() {
    let shell = Shell::with_zones(&["a.example"]);
    let mut secrets = Vec::new();
    for (project, roles) in [("p1", "admin"), ("p2", "member")] {
        let create =
            format!("token create {project} --project {project} --roles {roles} --config ordain.toml");
        std::fs::write(shell.folder.path().join(project), shell.run(0, &create).lines().next().unwrap())
            .unwrap();
        secrets.push(shell.run(0, &format!("token create office;~laptop --token-file {project}")));
    }
    shell.run(0, "zone create b.example --token-file p2");
    for (zone, secret) in ["a.example", "b.example"].iter().zip(&secrets) {
        shell.run(0, &format!("zone update-key create {zone} key --token {}", secret.trim()));
    }
    let token = shell.json("token show office;~laptop --token-file p2");
    let id = token["id"].as_str().unwrap();
    let output = shell.run(0, &format!("token revoke {id} --all-projects --token-file p1"));
    let left = shell.run(0, "zone update-key list --all-projects --token-file p1");
    assert!(left.contains("a.example") && !left.contains("b.example"), "{output}{left}");
}

#[tokio::test]
async fn printed_undo_takes_only_its_edit_and_can_be_repeated() {
    let shell = Shell::with_zones(&["a.example", "b.example", "c.example"]);
    let ada = shell.run(0, "token create ada");
    let as_ada = |command: &str| shell.run(0, &format!("{command} --token {}", ada.trim()));
    std::fs::write(shell.folder.path().join("mail"), "@ TXT \"v=spf1 include:mail.example ~all\"").unwrap();
    // The second policy makes the merge fail in this zone.
    as_ada("record add c.example @ TXT v=spf1~mx");
    let output = shell.run(1, "zone merge mail * --yes");
    let undo = format!("{} --yes --wait", suggested(output.split_once("To undo this").unwrap().1));
    as_ada("record add a.example @ TXT token=2");
    shell.expect(0, "zone undo a.example --dry-run", "by another author, token:ada");
    shell.expect(1, "zone undo a.example --yes --fail-on-warnings", "nothing was changed");
    let asked = shell.on_terminal("zone undo a.example", "n");
    assert!(asked.contains("token:ada\r\nApply this to 1 zone despite 1 warning?"), "{asked}");

    let output = shell.run(0, &undo);
    assert!(output.matches("APPLIED").count() == 2 && !output.contains("c.example"), "{output}");
    let texts = shell.served("a.example.", RecordType::TXT).await;
    assert!(texts.contains("token=2") && texts.contains("ip4:192.0.2.1 -all"), "{texts}");
    shell.expect(0, "zone undo b.example --dry-run", "this undoes an undo");
    // The same records, merged again, are another edit.
    as_ada("zone merge mail b.example --yes");
    shell.expect(0, &undo, "2 zones are UNCHANGED");
    shell.expect(1, "zone undo --edit 0123456789ab000", "has no edit");
    shell.expect(0, "zone history a.example --no-update-keys", "\n  edit ");
    shell.expect(0, "zone history --all --no-update-keys", "\n  edit ");
}

#[test]
fn pattern_selects_neither_shared_zones_nor_reverse_zones_for_a_merge() {
    let shell = Shell::with_zones(&["a.example"]);
    shell.run(0, "zone create 2.0.192.in-addr.arpa --email a@example.org");
    let token = shell.run(0, "token create owner --project p2 --config ordain.toml");
    let owner = shell.server.api().with_token(token.lines().next().unwrap());
    let id = owner.post("/v2/zones", json!({"name": "b.example.", "email": "a@example.org"})).id();
    owner.in_zone(&id).post("/shares", json!({"target_project_id": "p1"})).succeeds();
    std::fs::write(shell.folder.path().join("note"), "note TXT x").unwrap();
    for (given, selected) in
        [("*", "a.example."), ("b.example", "b.example."), ("*.arpa", "2.0.192.in-addr.arpa.")]
    {
        let rows = shell.json(&format!("zone merge note {given} --dry-run"));
        assert!(rows.as_array().unwrap().len() == 1 && rows[0]["zone"] == selected, "{rows}");
    }
    shell.expect(1, "zone merge note b.*le --dry-run", "only shared or reverse zones");
    shell.expect(0, "zone merge note * --dry-run", "name them: 2.0.192.in-addr.arpa., b.example.\n");
    shell.expect(0, "zone merge note * b.example --dry-run", "name them: 2.0.192.in-addr.arpa.\n");

    // A replacement reaches the caller's own recordsets in a shared zone.
    shell.run(0, "record set b.example app A 192.0.2.99");
    shell.run(0, "record replace 192.0.2.99 198.51.100.7 --yes");
    assert_eq!(shell.json("record find 198.51.100.7")[0]["name"], "app.b.example.");
}

#[test]
fn search_and_an_admins_undo_reach_other_projects_recordsets() {
    let shell = Shell::with_zones(&["a.example"]);
    let token = |options: &str| {
        let printed = shell.run(0, &format!("token create {options} --config ordain.toml"));
        printed.lines().next().unwrap().to_owned()
    };
    let zone = shell.server.api().with_token(&token("owner --project p2"));
    let id = zone.post("/v2/zones", json!({"name": "b.example.", "email": "a@example.org"})).id();
    let zone = zone.in_zone(&id);
    zone.post("/shares", json!({"target_project_id": "p1"})).succeeds();
    zone.post("/recordsets", json!({"name": "www.b.example.", "type": "A", "records": ["192.0.2.99"]}))
        .is(202);
    shell.run(0, "record set b.example app A 192.0.2.99");
    let found = || shell.json("record find 192.0.2.99").as_array().unwrap().len();
    assert_eq!(found(), 2);

    let undo = format!("zone undo b.example --yes --token {}", token("root --project p3 --roles admin"));
    shell.run(1, &undo);
    shell.run(0, &format!("{undo} --all-projects"));
    assert_eq!(found(), 1);
}
