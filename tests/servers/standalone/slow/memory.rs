//! Bodies that are many times larger once they are parsed, 64 at a time on each kind of route.

use std::thread;

use serde_json::{Value, json};

use crate::support::changes::upsert;
use crate::support::client::Client as _;
use crate::support::server::Server;
use crate::support::tokens::{BY_TOKEN, Holder};

const CLIENTS: usize = 64;
const MAX_RESIDENT_KIB: u64 = 600 << 10;

fn peak_resident_kib(server: &Server) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.pid().unwrap())).unwrap();
    let line = status.lines().find(|line| line.starts_with("VmHWM:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse().unwrap()
}

#[test]
fn waiting_bodies_take_little_memory_and_another_project_revokes_a_token() {
    let folder = tempfile::tempdir().unwrap();
    let settings = format!("{BY_TOKEN}api.powerdns = true\ntransport.call_timeout = '15s'\n");
    let server = Server::serve_natively(folder.path(), &settings);
    let config = folder.path().join("ordain.toml");
    let [owner, neighbour] =
        ["p1", "p2"].map(|project| Holder::of_static(server.api(), &config, project, "member"));
    let zone = format!("/v2/zones/{}", owner.zone("example.org."));
    let reader = owner.token(&json!({"name": "reader", "roles": ["reader"]}));

    let many = |count, item: Value| Value::from(vec![item; count]);
    let corrections = many(44_000, json!({"line": 1, "omit": true}));
    let texts = Vec::from_iter((10..190).map(|n| format!("{n:02x}")));
    let texts = Vec::from_iter(texts.iter().map(String::as_str));
    let items = Vec::from_iter((0..1000).map(|n| upsert(&format!("t{n}.example.org."), "TXT", &texts)));
    let rrset = json!({
        "name": "example.org.", "type": "A", "changetype": "DELETE", "ttl": many(60_000, json!({"": "123456789"}))
    });
    for (method, path, body, expected) in [
        ("POST", format!("{zone}/plans"), json!({"merge": {"snippet": "", "corrections": corrections}}), 200),
        ("POST", format!("{zone}/changesets"), json!({"changes": items}), 403),
        ("PATCH", zone.clone(), json!({"unknown": many(9900, json!({"": "123"}))}), 400),
        ("PATCH", "/api/v1/servers/localhost/zones/example.org.".to_owned(), json!({"rrsets": [rrset]}), 204),
    ] {
        let body = body.to_string();
        let headers = [("Content-Type", "application/json"), ("X-API-Key", owner.secret.as_str())];
        let send = || reader.request_raw(method, &path, &headers, &body).status;
        let token = neighbour.post("/v2/tokens", json!({"name": "leaked"})).is(201).id();
        let statuses = thread::scope(|scope| {
            let mut clients = Vec::from_iter((0..CLIENTS).map(|_| scope.spawn(send))).into_iter();
            let first = clients.next().unwrap().join().unwrap();
            neighbour.delete(&format!("/v2/tokens/{token}")).is(204);
            Vec::from_iter(clients.map(|client| client.join().unwrap()).chain([first]))
        });
        let is_answer = |status: &u16| [expected, 503, 504].contains(status);
        assert!(statuses.contains(&expected) && statuses.iter().all(is_answer), "{path}: {statuses:?}");
        let peak = peak_resident_kib(&server);
        assert!(peak < MAX_RESIDENT_KIB, "{path}: {peak} KiB");
    }
}
