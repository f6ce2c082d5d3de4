//! The control port itself: its document, who may use it, and that only an ephemeral server has one.

use std::collections::BTreeSet;

use ordain::testing::conforms;
use serde_json::{Value, json};

use super::{Dev, address};
use crate::support::client::{Client as _, Scope as _};
use crate::support::wait::until;

#[test]
fn each_documented_operation_answers_as_documented_and_refuses_web_pages() {
    let mut server = Dev::start(&["--ephemeral", "--nameservers", "1"]);
    let (api, ready) = server.ready();
    let port = address(&ready["control_url"]);
    assert!(port.ip().is_loopback());
    let document = port.read("/openapi.json");
    let mut tried = BTreeSet::new();
    for (method, template, body, status) in [
        ("POST", "/faults", json!({"method": "PUT", "path": "/**", "status": 503}), 204),
        ("POST", "/faults", json!({"method": "PUT", "path": "/v2/zones?name=a", "status": 503}), 400),
        ("GET", "/faults/unused", Value::Null, 200),
        ("DELETE", "/faults", Value::Null, 204),
        ("GET", "/requests", Value::Null, 200),
        ("DELETE", "/requests", Value::Null, 204),
        ("PUT", "/publishing", json!({"mode": "held"}), 204),
        ("PUT", "/publishing", json!({"mode": "hold"}), 400),
        ("POST", "/time/skip", json!({"seconds": 1.5}), 200),
        ("POST", "/time/skip", json!({"seconds": -1}), 400),
        ("POST", "/publishing/wait", Value::Null, 204),
        ("DELETE", "/sessions", Value::Null, 409),
        ("PATCH", "/nameservers/{number}", json!({"lag_ms": 1, "behaviour": "silent"}), 204),
        ("PATCH", "/nameservers/{number}", json!({"lag": 1}), 400),
        ("GET", "/nameservers/{number}/queries", Value::Null, 200),
        ("DELETE", "/nameservers/{number}/queries", Value::Null, 204),
        ("POST", "/seed", Value::Null, 204),
        ("POST", "/reset", Value::Null, 204),
        ("GET", "/openapi.json", Value::Null, 200),
    ] {
        api.get("/v2/zones").is(200);
        let path = &template.replace("{number}", "1");
        let body = Some(&body).filter(|body| !body.is_null());
        port.with_headers(&[("Origin", "https://page.example")]).request(method, path, body).is(403);
        let reply = port.request(method, path, body).is(status);
        let mut declared =
            &document["paths"][template][method.to_lowercase()]["responses"][status.to_string()];
        if let Some(reference) = declared["$ref"].as_str() {
            declared = document.pointer(&reference[1..]).unwrap();
        }
        assert!(declared.is_object(), "{method} {path} does not declare {status}");
        if status != 204 {
            conforms(&document, &declared["content"]["application/json"]["schema"], &reply.body).unwrap();
        }
        tried.insert((method, template));
        // The API's own port has none of the controls.
        assert!(path == "/openapi.json" || api.request(method, path, body).status == 404, "{method} {path}");
    }
    assert_eq!(tried.len(), document.to_string().matches("operationId").count());
    assert!(port.get("/nameservers/2/queries").is(404)["message"].to_string().contains("--nameservers gave"));
}

#[test]
fn no_other_mode_has_controls() {
    let count_listeners = |server: &Dev| {
        let folder = format!("/proc/{}", server.child.id());
        let files = std::fs::read_dir(format!("{folder}/fd")).unwrap().flatten();
        let open = BTreeSet::from_iter(files.filter_map(|file| std::fs::read_link(file.path()).ok()));
        let table = std::fs::read_to_string(format!("{folder}/net/tcp")).unwrap();
        let rows = table.lines().map(|row| Vec::from_iter(row.split_whitespace()));
        let is_own = |inode: &str| open.contains(std::path::Path::new(&format!("socket:[{inode}]")));
        BTreeSet::from_iter(rows.filter(|row| row[3] == "0A" && is_own(row[9])).map(|row| row[1])).len()
    };
    let mut ephemeral = Dev::start(&["--ephemeral"]);
    let ordinary = Dev::start(&["--api", "127.0.0.1:0", "--dns", "127.0.0.1:0"]);
    ephemeral.ready();
    until("the greeting", || ordinary.read("out").contains("Ordain is ready"));
    // The kernel's table can omit rows while other tests open sockets.
    until("the listeners", || [count_listeners(&ordinary), count_listeners(&ephemeral)] == [2, 3]);

    // Only the two interfaces for tests give a deployment controls, so no setting can.
    let mut callers = Vec::new();
    let mut folders = vec![std::path::PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/src"))];
    while let Some(folder) = folders.pop() {
        for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
            let text = std::fs::read_to_string(&path).unwrap_or_default();
            if path.is_dir() && !path.ends_with("testing") {
                folders.push(path);
            } else if ["Controls::new(", "control::serve(", "EphemeralServer::start("]
                .iter()
                .any(|call| text.contains(call))
            {
                callers.push(path.file_name().unwrap().to_owned());
            }
        }
    }
    assert_eq!(callers, ["ephemeral.rs"; 2]);
}

#[test]
fn content_type_of_a_fault_replaces_the_default() {
    let mut server = Dev::start(&["--ephemeral"]);
    let (api, ready) = server.ready();
    let fault = json!({"method": "GET", "path": "/v2/zones", "status": 502, "headers": {"Content-Type": "text/html"}});
    address(&ready["control_url"]).post("/faults", fault).is(204);
    let reply = api.get("/v2/zones").is(502);
    let types = reply.headers.iter().filter(|(name, _)| name.eq_ignore_ascii_case("content-type"));
    assert_eq!(Vec::from_iter(types.map(|(_, value)| value.as_str())), ["text/html"]);
}

#[test]
fn given_address_needs_the_token_under_any_host_name() {
    assert!(!Dev::start(&["--ephemeral", "--control", "127.0.0.1:0"]).exit());
    let mut server =
        Dev::start(&["--ephemeral", "--require-token", "--token", "chosen", "--control", "127.0.0.2:0"]);
    let (api, ready) = server.ready();
    let port = address(&ready["control_url"]);
    assert_eq!((port.ip().to_string(), &ready["project"]), (String::from("127.0.0.2"), &json!("test")));
    port.get("/requests").is(401);
    port.with_token("chose").get("/requests").is(401);
    port.with_token("chosen").post_empty("/reset").is(204);
    api.with_headers(&[("X-API-Key", "chosen")]).get("/api/v1/servers/localhost/zones").is(200);
}
