//! The `token` auth strategy and the policy commands, tested with the real binary.

use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use crate::support::client::{Client as _, Scope as _};
use crate::support::reply::Reply;
use crate::support::server::{Server, run};
use serde_json::json;

fn list(server: &Server, headers: &[(&str, &str)]) -> Reply {
    server.api().with_headers(headers).get("/v2/zones")
}

fn config(folder: &Path) -> String {
    folder.join("ordain.toml").display().to_string()
}

#[test]
fn tokens_are_created_and_revoked_without_restart() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), "auth.strategy = \"token\"\n");
    let config = config(folder.path());
    let make = |more: &[&str]| run(&[&["token", "create", "--config", &config], more].concat());
    let member = make(&["ci", "--project", "p1"]).unwrap();
    let reader = make(&["watcher", "--project", "p1", "--roles", "reader", "--days", "2"]).unwrap();
    let admin = make(&["root", "--project", "p0", "--roles", "admin", "--user", "ada"]).unwrap();
    let [member, reader, admin] = [&member, &reader, &admin].map(|token| token.trim().to_owned());

    let refused = list(&server, &[("X-Roles", "admin"), ("X-Auth-Project-ID", "p1")]).is(401);
    assert!(refused.header("WWW-Authenticate").is_some());
    list(&server, &[("X-Auth-Token", "ordain_nonsense")]).is(401);

    let new = json!({"name": "example.org.", "email": "a@example.org"});
    let post = |token: &str| server.api().with_token(token).post("/v2/zones", &new);
    post(&reader).is(403);
    let made = post(&member);
    assert_eq!((made.status, &made.body["project_id"]), (202, &json!("p1")), "{}", made.text);
    assert_eq!(list(&server, &[("X-Auth-Token", &reader)])["zones"].as_array().unwrap().len(), 1);
    let everything = [("X-Auth-Token", admin.as_str()), ("X-Auth-All-Projects", "true")];
    assert_eq!(list(&server, &everything)["zones"].as_array().unwrap().len(), 1);

    // Names must be unique, and the list does not reveal tokens.
    assert!(make(&["ci", "--project", "p2"]).unwrap_err().contains("already"));
    assert!(make(&["", "--project", "p2"]).is_err());
    let listed = run(&["token", "list", "--config", &config]).unwrap();
    let lines: Vec<Vec<&str>> = listed.lines().map(|line| line.split('\t').collect()).collect();
    assert_eq!(lines[0][..4], ["ci", "ci", "p1", "member,reader"]);
    assert_eq!(lines[2][..4], ["root", "ada", "p0", "admin,member,reader"]);
    assert!(lines[0][5] == "never" && lines[1][5] != "never");
    assert!(![&member, &reader, &admin].iter().any(|token| listed.contains(*token)));

    run(&["token", "revoke", "ci", "--config", &config]).unwrap();
    assert!(run(&["token", "revoke", "ci", "--config", &config]).unwrap_err().contains("no token"));
    let mut looks = 0;
    while list(&server, &[("X-Auth-Token", &member)]).status != 401 {
        looks += 1;
        assert!(looks < 600, "the revoked token is still accepted");
        thread::sleep(Duration::from_millis(100));
    }
    list(&server, &[("X-Auth-Token", &reader)]).is(200);

    let log = server.log();
    assert!(log.contains("\"ada\"") && log.contains("request answered"), "{log}");
    let database = std::fs::read(folder.path().join("ordain.db")).unwrap();
    let wal = std::fs::read(folder.path().join("ordain.db-wal")).unwrap_or_default();
    let kept = |token: &str| {
        [&database, &wal].iter().any(|file| file.windows(token.len()).any(|w| w == token.as_bytes()))
    };
    assert!(![&member, &reader, &admin].iter().any(|token| log.contains(*token) || kept(token)));
}

#[test]
fn policy_is_listed_checked_and_reloaded() {
    let folder = tempfile::tempdir().unwrap();
    let policy = folder.path().join("policy.yaml");
    std::fs::write(&policy, "# ours\n\"get_tld\": \"role:reader\"\n").unwrap();
    let settings = format!("policy.file = \"{}\"\n", policy.display());
    let server = Server::serve_natively(folder.path(), &settings);
    let config = config(folder.path());
    let listed = run(&["policy", "list", "--config", &config]).unwrap();
    assert!(listed.contains(&format!("get_tld\trole:reader\t{}, line 2\n", policy.display())), "{listed}");
    assert!(listed.contains("\ncreate_tld\trole:admin\tbuilt in\n"), "{listed}");
    assert_eq!(run(&["policy", "list", "--changed", "--config", &config]).unwrap().lines().count(), 1);

    let check = |question: &[&str]| {
        let output = Command::new(env!("CARGO_BIN_EXE_ordain"))
            .args(["policy", "check", "--config", &config])
            .args(question)
            .output()
            .unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap().trim().to_owned())
    };
    let says = |code, word: &str| (code, word.to_owned());
    assert_eq!(check(&["get_tld", "--roles", "reader"]), says(0, "allowed"));
    assert_eq!(check(&["create_zone", "--roles", "member", "--project", "p"]), says(0, "allowed"));
    let foreign = ["create_zone", "--roles", "member", "--project", "p", "--target", "project_id=q"];
    assert_eq!(check(&foreign), says(1, "forbidden"));
    assert_eq!(check(&["get_tld", "--roles", "reader", "--scope", "system"]), says(1, "wrong scope"));
    assert_eq!(check(&["fly"]).0, 2, "no such rule");

    // SIGHUP reloads the file. An invalid file leaves the current policy in effect.
    let create = |name: &str| {
        let new = json!({"name": name, "email": "a@example.org"});
        let reader = [("X-Roles", "reader"), ("X-Auth-Project-ID", "p")];
        server.api().with_headers(&reader).post("/v2/zones", &new).status
    };
    let reload = |text: &str| {
        std::fs::write(&policy, text).unwrap();
        let pid = server.pid().unwrap().to_string();
        assert!(Command::new("kill").args(["-HUP", &pid]).status().unwrap().success());
    };
    assert_eq!(create("a.example."), 403);
    reload("create_zone: 'role:reader'\n");
    let mut looks = 0;
    while create("b.example.") == 403 {
        looks += 1;
        assert!(looks < 600, "the policy was not reloaded");
        thread::sleep(Duration::from_millis(100));
    }
    reload("create_zone: '!'\nget_zone: role:a: b\n");
    looks = 0;
    while !server.log().contains("reload failed") {
        looks += 1;
        assert!(looks < 600, "the policy error was not logged: {}", server.log());
        thread::sleep(Duration::from_millis(100));
    }
    assert_eq!(create("c.example."), 202);
    let told = run(&["config", "check", "--config", &config]).unwrap_err();
    assert!(told.contains("policy.yaml: line 2"), "{told}");
}
