//! Policy rules that call an external server (`http:` checks), tested with the real binary.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::thread;

use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};
use crate::support::reply::Reply;
use crate::support::server::Server;

/// A policy server that allows paths containing `/yes`, denies `/no`, sends a web page for `/page` and fails
/// otherwise. It runs until the test process exits.
struct Judge {
    at: SocketAddr,
    /// Path, content type and body of each request.
    asked: Arc<Mutex<Vec<[String; 3]>>>,
}

impl Judge {
    fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let judge = Self { at: listener.local_addr().unwrap(), asked: Arc::default() };
        let asked = Arc::clone(&judge.asked);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let asked = Arc::clone(&asked);
                thread::spawn(move || while answer(&stream, &asked).is_some() {});
            }
        });
        judge
    }

    fn asked(&self) -> Vec<[String; 3]> {
        std::mem::take(&mut self.asked.lock().unwrap())
    }
}

fn answer(mut stream: &TcpStream, asked: &Mutex<Vec<[String; 3]>>) -> Option<()> {
    let mut reader = BufReader::new(stream);
    let mut line = String::new();
    reader.read_line(&mut line).ok()?;
    let path = line.split(' ').nth(1)?.to_owned();
    let (mut length, mut kind) = (0, String::new());
    loop {
        line.clear();
        reader.read_line(&mut line).ok()?;
        let Some((name, value)) = line.trim().split_once(": ") else { break };
        match name.to_ascii_lowercase().as_str() {
            "content-length" => length = value.parse().ok()?,
            "content-type" => value.clone_into(&mut kind),
            _ => {}
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).ok()?;
    let (status, says) = match (path.contains("/yes"), path.contains("/no")) {
        (true, _) => ("200 OK", "\"True\""),
        (_, true) => ("200 OK", "False"),
        _ if path == "/page" => ("200 OK", "<html>Under maintenance</html>"),
        _ => ("500 Broken", "True"),
    };
    asked.lock().unwrap().push([path, kind, String::from_utf8(body).ok()?]);
    write!(stream, "HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{says}", says.len()).ok()
}

fn serve(folder: &Path, rules: &str, settings: &str) -> Server {
    let policy = folder.join("policy.yaml");
    std::fs::write(&policy, rules).unwrap();
    Server::serve_natively(folder, &format!("policy.file = \"{}\"\n{settings}", policy.display()))
}

fn create(server: &Server, name: &str, project: &str, more: &[(&str, &str)]) -> Reply {
    let new = json!({"name": name, "email": "a@example.org", "ttl": 300});
    let headers = [&[("X-Roles", "member,reader"), ("X-Auth-Project-ID", project)], more].concat();
    server.api().with_headers(&headers).post("/v2/zones", new)
}

#[test]
fn unknown_response_grants_nothing_even_after_not() {
    let (folder, at) = (tempfile::tempdir().unwrap(), Judge::start().at);
    let server = serve(folder.path(), &format!("create_zone: 'not http://{at}/%(project_id)s'\n"), "");
    create(&server, "a.example.", "no", &[]).is(202);
    create(&server, "b.example.", "page", &[]).is(403);
}

#[test]
fn policy_server_decides_access() {
    let folder = tempfile::tempdir().unwrap();
    let judge = Judge::start();
    let at = judge.at;
    let rules = format!(
        "create_zone: 'http://{at}/%(project_id)s'\n\
         update_zone: 'role:member and not http://{at}/no/%(zone_name)s and http://{at}/yes'\n\
         delete_zone: 'role:member or http://{at}/broken'\n\
         all_tenants: 'http://{at}/yes'\n"
    );
    let server = serve(folder.path(), &rules, "");

    let zone = create(&server, "a.example.", "yes-1", &[]).is(202).has("project_id", "yes-1");
    let asked = judge.asked();
    let [path, kind, body] = &asked[0];
    assert_eq!(
        (asked.len(), path.as_str(), kind.as_str()),
        (1, "/yes-1", "application/x-www-form-urlencoded")
    );
    let fields: Vec<_> = body.split('&').map(|field| field.split_once('=').unwrap().0).collect();
    assert_eq!(fields, ["rule", "target", "credentials"]);
    assert!(body.starts_with("rule=%22create_zone%22&") && body.contains("%22member%22"), "{body}");

    create(&server, "b.example.", "no-2", &[]).refused(403, "forbidden");
    // A failing server gives no decision, so the result is 503 instead of 403.
    create(&server, "c.example.", "other", &[]).refused(503, "policy_unavailable");

    // A rule with two remote checks, one of them negated, evaluated inside a transaction.
    judge.asked();
    let path = format!("/v2/zones/{}", zone["id"].as_str().unwrap());
    let member = [("X-Roles", "member,reader"), ("X-Auth-Project-ID", "yes-1")];
    server.api().with_headers(&member).patch(&path, json!({"ttl": 600})).is(202).has("ttl", 600);
    let paths: Vec<_> = judge.asked().into_iter().map(|[path, ..]| path).collect();
    assert_eq!(paths, ["/no/a.example.", "/yes"]);
    // The server is not called when local checks decide the rule.
    server.api().with_headers(&member).delete(&path).is(202);
    assert!(judge.asked().is_empty());
    // Rules that the API enforces also call the server.
    let all = [&member[..], &[("X-Auth-All-Projects", "true")]].concat();
    server.api().with_headers(&all).get("/v2/zones").is(200);
    assert_eq!(judge.asked().len(), 1);

    let config = folder.path().join("ordain.toml").display().to_string();
    let check = |project: &str| {
        let arguments = ["policy", "check", "create_zone", "--project", project, "--config", &config];
        let output = Command::new(env!("CARGO_BIN_EXE_ordain")).args(arguments).output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    assert_eq!(check("yes"), (Some(0), String::from("allowed\n")));
    assert_eq!(check("no"), (Some(1), String::from("forbidden\n")));
    assert_eq!(check("other"), (Some(1), String::new()));
}

#[test]
fn policy_requests_can_use_json() {
    let folder = tempfile::tempdir().unwrap();
    let judge = Judge::start();
    let rules = format!("create_zone: 'http://{}/yes'\n", judge.at);
    let server = serve(folder.path(), &rules, "policy.remote_content_type = \"application/json\"\n");
    create(&server, "a.example.", "p1", &[]).is(202);
    let [_, kind, body] = &judge.asked()[0];
    let body: Value = serde_json::from_str(body).unwrap();
    assert_eq!((kind.as_str(), &body["rule"]), ("application/json", &json!("create_zone")));
    assert_eq!(
        (&body["target"]["project_id"], &body["credentials"]["project_id"]),
        (&json!("p1"), &json!("p1"))
    );
    assert_eq!(body["credentials"]["roles"], json!(["member", "reader"]));
}

#[test]
fn each_change_in_changeset_is_checked() {
    let folder = tempfile::tempdir().unwrap();
    let judge = Judge::start();
    let rules = format!(
        "create_recordset: 'http://{0}/yes'\nupdate_recordset: 'http://{0}/yes/%(recordset_id)s'\n\
         delete_recordset: 'http://{0}/no/%(recordset_id)s'\n",
        judge.at
    );
    let server = serve(folder.path(), &rules, "");
    let zone = create(&server, "a.example.", "p1", &[]);
    let path = format!("/v2/zones/{}/changesets", zone["id"].as_str().unwrap());
    let apply = |op: &str, what: &Value| {
        let change = |host: usize| {
            let mut change = what.clone();
            change["op"] = json!(op);
            change["name"] = json!(format!("h{host}.a.example."));
            change["type"] = json!("A");
            change
        };
        let changes: Vec<_> = (1..=20).map(change).collect();
        let member = [("X-Roles", "member,reader"), ("X-Auth-Project-ID", "p1")];
        server.api().with_headers(&member).post(&path, json!({ "changes": changes }))
    };
    apply("create", &json!({"records": ["192.0.2.1"]})).is(202);
    judge.asked();
    let changed = apply("replace", &json!({"records": ["192.0.2.2"]}));
    assert_eq!((changed.status, judge.asked().len()), (202, 20), "{}", changed.text);
    let refused = apply("delete", &json!({}));
    assert_eq!((refused.status, judge.asked().len()), (403, 20), "{}", refused.text);
}

#[test]
fn recordset_policy_target_describes_zone_for_owner_and_guest() {
    let folder = tempfile::tempdir().unwrap();
    let judge = Judge::start();
    let fields = "%(project_id)s/%(zone_id)s/%(zone_name)s/%(zone_type)s/%(recordset_name)s/%(zone_shared)s";
    let server = serve(folder.path(), &format!("get_recordset: 'http://{}/yes/{fields}'\n", judge.at), "");
    let zone = create(&server, "a.example.", "owner", &[]);
    let id = zone["id"].as_str().unwrap();
    let ask = |project: &str, method: &str, path: &str, body: Option<&Value>| {
        let member = [("X-Roles", "member,reader"), ("X-Auth-Project-ID", project)];
        server.api().with_headers(&member).request(method, &format!("/v2/zones/{id}/{path}"), body)
    };
    ask("owner", "POST", "shares", Some(&json!({"target_project_id": "guest"}))).is(201);
    let new = json!({"name": "www.a.example.", "type": "A", "records": ["192.0.2.1"]});
    let set = ask("guest", "POST", "recordsets", Some(&new)).body;
    let path = format!("recordsets/{}", set["id"].as_str().unwrap());
    for (project, shared) in [("owner", "False"), ("guest", "True")] {
        ask(project, "GET", &path, None).is(200);
        assert_eq!(
            judge.asked()[0][0],
            format!("/yes/owner/{id}/a.example./PRIMARY/www.a.example./{shared}")
        );
    }
    assert_eq!(ask("unrelated", "GET", &path, None)["type"], "zone_not_found");
    assert!(judge.asked().is_empty());
}

#[test]
fn import_obeys_the_rule_for_creating_its_zone() {
    let (folder, at) = (tempfile::tempdir().unwrap(), Judge::start().at);
    let server = serve(folder.path(), &format!("create_zone: 'http://{at}/%(zone_name)s'\n"), "");
    let file = |name: &str| format!("$ORIGIN {name}\n$TTL 300\n@ SOA ns1 admin 7 3600 600 86400 300\n");
    server.import(&file("yes.example."));
    let id = server.post("/v2/zones/tasks/imports", json!({"zonefile": file("no.example.")})).is(202).id();
    let task = server.until(&format!("/v2/zones/tasks/imports/{id}"), |_, task| task["status"] != "PENDING");
    assert_eq!(task["status"], "ERROR", "{task}");
    assert_eq!(task["message"], "The policy rule create_zone does not allow you to create no.example.");
    assert_eq!(server.read("/v2/zones")["zones"].as_array().unwrap().len(), 1);
}

#[test]
fn rules_for_creating_see_the_new_name_in_lower_case() {
    let (folder, at) = (tempfile::tempdir().unwrap(), Judge::start().at);
    let rules = format!(
        "create_zone: 'http://{at}/%(zone_name)s'\ncreate_recordset: 'http://{at}/%(recordset_name)s'\n"
    );
    let server = serve(folder.path(), &rules, "");
    create(&server, "NO.example.", "p1", &[]).refused(403, "forbidden");
    let zone = create(&server, "yes.example.", "p1", &[]).is(202).id();
    let post = |path: &str, body: Value| {
        server.api().acting_as("p1", "member,reader").post(&format!("/v2/zones/{zone}/{path}"), body)
    };
    let set =
        |host: &str| json!({"name": format!("{host}.yes.example."), "type": "A", "records": ["192.0.2.1"]});
    post("recordsets", set("NO")).refused(403, "forbidden");
    post("recordsets", set("yes")).is(202);
    let changes = |hosts: [&str; 2]| {
        let changes = hosts.map(|host| {
            let mut change = set(host);
            change["op"] = json!("create");
            change
        });
        json!({ "changes": changes })
    };
    post("changesets", changes(["yes1", "No"])).is(403);
    post("changesets", changes(["yes1", "yes2"])).is(202);
}

#[test]
fn rules_see_the_abandoned_zone_and_the_id_of_a_tld() {
    let folder = tempfile::tempdir().unwrap();
    let rules = "abandon_zone: \"not 'a.example.':%(zone_name)s\"\nget_tld: 'not None:%(tld_id)s'\n";
    let server = serve(folder.path(), rules, "");
    let admin = server.api().acting_as("p1", "admin,member,reader");
    for (name, status) in [("a.example.", 403), ("b.example.", 204)] {
        let zone = create(&server, name, "p1", &[]).is(202).id();
        admin.post_empty(&format!("/v2/zones/{zone}/tasks/abandon")).is(status);
    }
    let tld = admin.post("/v2/tlds", json!({"name": "example"})).is(201).id();
    admin.get(&format!("/v2/tlds/{tld}")).is(200);
}

#[test]
fn rules_see_the_recipient_of_a_new_share_or_offer() {
    let folder = tempfile::tempdir().unwrap();
    let rule = "\"not 'outsider':%(target_project_id)s\"";
    let server =
        serve(folder.path(), &format!("share_zone: {rule}\ncreate_zone_transfer_request: {rule}\n"), "");
    let zone = create(&server, "a.example.", "p1", &[]).is(202).id();
    let owner = server.api().acting_as("p1", "member,reader");
    for path in ["shares", "tasks/transfer_requests"] {
        for (recipient, status) in [("outsider", 403), ("p2", 201)] {
            owner
                .post(&format!("/v2/zones/{zone}/{path}"), json!({"target_project_id": recipient}))
                .is(status);
        }
    }
}

#[test]
fn rule_for_creating_sees_the_type_of_the_zone() {
    let folder = tempfile::tempdir().unwrap();
    let server = serve(folder.path(), "create_zone: \"'PRIMARY':%(zone_type)s\"\n", "");
    create(&server, "a.example.", "p1", &[]).is(202);
    let secondary = json!({"name": "b.example.", "type": "SECONDARY", "masters": ["127.0.0.1:9"]});
    server.api().acting_as("p1", "member,reader").post("/v2/zones", secondary).refused(403, "forbidden");
}
