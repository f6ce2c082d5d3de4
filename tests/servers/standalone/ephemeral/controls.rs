//! One table of scenarios runs through a test world and through the control port, and has the same results in both.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use futures::executor::block_on;
use hickory_proto::rr::RecordType;
use ordain::testing::{Publishing, SharedWorld, Spec, Status, conforms};
use ordain_domain::dns::host_port::HostPort;
use serde_json::{Value, json};

use super::{Dev, SOA, address};
use crate::support::client::{Client as _, Request, Scope as _, Scoped};
use crate::support::dns::answer;
use crate::support::http::try_exchange;
use crate::support::reply::Reply;
use crate::support::wait::until;

const DAY: u64 = 86_400;
const RECORDSETS: &str = "/v2/zones/*/recordsets";

enum Controls {
    World(SharedWorld),
    Http { port: SocketAddr, _process: Dev },
}

/// A server with the zone example.org. and an admin's token, both of the project `test`.
struct Subject {
    controls: Controls,
    api: SocketAddr,
    dns: HostPort,
    token: String,
}

type Scenario = fn(&Subject) -> Value;

fn scenarios() -> Vec<(&'static str, Scenario, Value)> {
    let both_caller_and_body = json!([[503, null, true], [503, null, true], [202, "test", true]]);
    vec![
        ("two failures", two_failures, both_caller_and_body),
        ("the second request", second_request, json!([200, 429, "7", 200])),
        ("a lost response", lost_response, json!([true, [null], ["192.0.2.2"]])),
        ("a delay", delay, json!([202, true])),
        ("unused faults", unused_faults, json!([true, false, false])),
        ("no such route", no_such_route, json!([true, true])),
        ("held and failing", held_and_failing, json!(["PENDING", [], ["192.0.2.2"]])),
        ("held zones", held_zones, json!([[], ["192.0.2.1"], 1, []])),
        ("a failed deletion", failed_deletion, json!("DELETE")),
        ("skipped time", skipped_time, json!([200, 1, 401, 0, 200])),
        ("after a reset", after_a_reset, json!([0, false, ["192.0.2.1"], [], 200])),
    ]
}

fn two_failures(subject: &Subject) -> Value {
    subject.add_fault(&json!({"method": "POST", "path": RECORDSETS, "times": 2, "status": 503})).unwrap();
    subject.add_record().unwrap().refused(503, "injected_fault");
    subject.add_record().unwrap().is(503);
    subject.add_record().unwrap().is(202);
    let has_body = |post: &Value| post["body"].as_str().unwrap().contains("192.0.2.2");
    subject.posts().iter().map(|post| json!([post["status"], post["project"], has_body(post)])).collect()
}

fn second_request(subject: &Subject) -> Value {
    let fault = json!({
        "method": "GET", "path": "/v2/zones", "skip": 1, "times": 1,
        "status": 429, "headers": {"Retry-After": "7"}, "body": "",
    });
    subject.add_fault(&fault).unwrap();
    let [first, second, third] = [(); 3].map(|()| subject.client().get("/v2/zones"));
    json!([first.status, second.status, second.header("retry-after"), third.status])
}

fn lost_response(subject: &Subject) -> Value {
    subject.add_fault(&json!({"method": "POST", "path": RECORDSETS, "lose_response": true})).unwrap();
    let is_lost = subject.add_record().is_none();
    subject.await_status("ACTIVE");
    json!([
        is_lost,
        Vec::from_iter(subject.posts().iter().map(|post| &post["status"])),
        subject.served("new")
    ])
}

fn delay(subject: &Subject) -> Value {
    subject.add_fault(&json!({"method": "POST", "path": RECORDSETS, "times": 1, "delay_ms": 300})).unwrap();
    let status = subject.add_record().unwrap().status;
    subject.add_record().unwrap().is(409);
    let times = Vec::from_iter(subject.posts().iter().map(|post| post["time_ms"].as_u64().unwrap()));
    json!([status, times[1] - times[0] >= 300])
}

fn unused_faults(subject: &Subject) -> Value {
    subject.add_fault(&json!({"method": "GET", "path": "/v2/pools", "status": 500})).unwrap();
    let before = subject.has_unused_faults();
    subject.client().get("/v2/pools").is(500);
    let after = subject.has_unused_faults();
    subject.add_fault(&json!({"method": "DELETE", "path": "/**", "status": 500})).unwrap();
    match &subject.controls {
        Controls::World(world) => world.clear_faults(),
        Controls::Http { port, .. } => drop(port.delete("/faults").is(204)),
    }
    json!([before, after, subject.has_unused_faults()])
}

fn no_such_route(subject: &Subject) -> Value {
    let refusal = |method, path| {
        subject.add_fault(&json!({"method": method, "path": path, "status": 500})).unwrap_err()
    };
    json!([
        refusal("POST", "/zones/*/recordsets").contains("the API has no such path"),
        refusal("PATCH", "/v2/zones/*/recordsets/*").contains("takes only DELETE, GET, PUT"),
    ])
}

fn held_and_failing(subject: &Subject) -> Value {
    subject.set_publishing(Publishing::Held);
    subject.add_record().unwrap().is(202);
    // This also runs the recovery of lagging zones, which must not get past the hold.
    subject.skip_time(3600);
    let status = subject.client().get(&subject.zone())["status"].clone();
    let while_held = subject.served("new");
    subject.set_publishing(Publishing::Failing);
    subject.await_status("ERROR");
    subject.set_publishing(Publishing::Normal);
    subject.await_status("ACTIVE");
    json!([status, while_held, subject.served("new")])
}

fn held_zones(subject: &Subject) -> Value {
    subject.set_publishing(Publishing::Held);
    subject.client().delete(&subject.zone()).is(202);
    subject.client().post("/v2/zones", json!({"name": "example.net.", "email": "a@example.net"})).is(202);
    // This also makes the name server look for changes.
    subject.skip_time(0);
    let while_held = (subject.ask("example.net.", RecordType::NS), subject.served("www"));
    subject.set_publishing(Publishing::Normal);
    subject.await_status("ACTIVE");
    json!([
        while_held.0,
        while_held.1,
        subject.ask("example.net.", RecordType::NS).len(),
        subject.served("www")
    ])
}

fn failed_deletion(subject: &Subject) -> Value {
    let zone = subject.zone();
    subject.set_publishing(Publishing::Failing);
    subject.client().delete(&zone).is(202);
    subject.await_status("ERROR");
    let action = subject.client().get(&zone)["action"].clone();
    subject.set_publishing(Publishing::Normal);
    until("the zone to be gone", || subject.client().get(&zone).status == 404);
    action
}

fn skipped_time(subject: &Subject) -> Value {
    let short = subject.token_for_a_day();
    let zone = subject.zone();
    subject.client().delete(&zone).is(202);
    until("the zone to be gone", || subject.client().get(&zone).status == 404);
    let count_deleted = || subject.client().get("/v2/deleted_zones").column("zones", "id").len();
    let before = (short.get("/v2/zones").status, count_deleted());
    subject.skip_time(9 * DAY);
    let after = (short.get("/v2/zones").status, count_deleted());
    json!([before.0, before.1, after.0, after.1, subject.client().get("/healthcheck").status])
}

fn after_a_reset(subject: &Subject) -> Value {
    subject.add_record().unwrap().is(202);
    subject.await_status("ACTIVE");
    subject.add_fault(&json!({"method": "GET", "path": "/**", "status": 500})).unwrap();
    subject.set_publishing(Publishing::Held);
    subject.skip_time(9 * DAY);
    subject.reset();
    let state = (subject.posts().len(), subject.has_unused_faults());
    let served = (subject.served("www"), subject.served("new"));
    subject.add_record().unwrap().is(202);
    subject.await_status("ACTIVE");
    json!([state.0, state.1, served.0, served.1, subject.token_for_a_day().get("/v2/zones").status])
}

impl Subject {
    fn world() -> Self {
        let spec = Spec::all_in_one().with_toml("auth.strategy = 'token'").unwrap();
        block_on(async {
            let world = SharedWorld::start(spec).await.unwrap();
            world.sign_in("test").await.unwrap();
            let file = format!("$ORIGIN example.org.\n{SOA}www A 192.0.2.1\n");
            let zone = world.api().import_zone(&file).await.unwrap();
            world.await_zone(&zone.id, Status::Active).await.unwrap();
            let token = world.create_token("test", "admin").await.unwrap();
            world.save_seed().await.unwrap();
            let api = address(&world.api_url().into());
            let dns = HostPort::new("127.0.0.1", world.dns_addr().port());
            Self { controls: Controls::World(world), api, dns, token }
        })
    }

    fn ephemeral() -> Self {
        let mut process =
            Dev::start(&["--ephemeral", "--require-token", "--zone-file", "../example.org.zone"]);
        let (api, ready) = process.ready();
        let dns = HostPort::new("127.0.0.1", u16::try_from(ready["dns_port"].as_u64().unwrap()).unwrap());
        let controls = Controls::Http { port: address(&ready["control_url"]), _process: process };
        Self { controls, api, dns, token: ready["token"].as_str().unwrap().to_owned() }
    }

    fn client(&self) -> Scoped<SocketAddr> {
        self.api.with_token(&self.token)
    }

    fn token_for_a_day(&self) -> Scoped<SocketAddr> {
        let expiry = ordain_runtime::clock::Clock::system().now().plus(Duration::from_secs(DAY));
        let expiry = jiff::Timestamp::from_second(expiry.seconds()).unwrap().to_string();
        let token = self.client().post("/v2/tokens", json!({"name": "short", "expires_at": expiry})).is(201);
        self.api.with_token(token["token"].as_str().unwrap())
    }

    fn zone(&self) -> String {
        format!("/v2/zones/{}", self.client().get("/v2/zones").column("zones", "id")[0])
    }

    fn await_status(&self, status: &str) {
        until(status, || self.client().get("/v2/zones").column("zones", "status") == [status]);
    }

    /// `None` if no response arrives.
    fn add_record(&self) -> Option<Reply> {
        let body = json!({"name": "new.example.org.", "type": "A", "records": ["192.0.2.2"]});
        let request = Request::new("POST", &format!("{}/recordsets", self.zone()), body.to_string().into());
        try_exchange(
            self.api,
            &request.with(&[("X-Auth-Token", &self.token), ("Content-Type", "application/json")]),
        )
    }

    fn served(&self, label: &str) -> Vec<String> {
        self.ask(&format!("{label}.example.org."), RecordType::A)
    }

    fn ask(&self, name: &str, kind: RecordType) -> Vec<String> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(answer(&self.dns, name, kind, false)).unwrap_or_default()
    }

    fn add_fault(&self, fault: &Value) -> Result<(), String> {
        let world = match &self.controls {
            Controls::World(world) => world,
            Controls::Http { port, .. } => {
                let reply = port.post("/faults", fault);
                return if reply.status == 204 { Ok(()) } else { Err(reply.is(400)["message"].to_string()) };
            }
        };
        let text = |name: &str| fault[name].as_str().unwrap();
        let count =
            |name: &str, default| fault[name].as_u64().map_or(default, |n| usize::try_from(n).unwrap());
        let chosen = world.intercept_route(text("method").parse().unwrap(), text("path"));
        let chosen = chosen
            .map_err(|error| error.to_string())?
            .skip(count("skip", 0))
            .times(count("times", usize::MAX));
        let status = fault["status"].as_u64().map(|status| u16::try_from(status).unwrap());
        match (status, fault["headers"].as_object(), fault["delay_ms"].as_u64()) {
            (Some(status), Some(headers), _) => {
                let headers = headers.iter().map(|(name, value)| (name.as_str(), value.as_str().unwrap()));
                chosen.respond_with(status, &Vec::from_iter(headers), text("body"));
            }
            (Some(status), None, _) => chosen.respond(status),
            (None, _, Some(millis)) => chosen.delay(Duration::from_millis(millis)),
            (None, _, None) => chosen.lose_response(),
        }
        Ok(())
    }

    fn has_unused_faults(&self) -> bool {
        match &self.controls {
            Controls::World(world) => world.check_faults_used().is_err(),
            Controls::Http { port, .. } => !port.get("/faults/unused").column("faults", "path").is_empty(),
        }
    }

    fn posts(&self) -> Vec<Value> {
        let all = match &self.controls {
            Controls::World(world) => Vec::from_iter(world.requests().into_iter().map(|one| {
                json!({
                    "method": one.method.as_str(), "status": one.status, "project": one.project,
                    "body": String::from_utf8(one.body).unwrap(), "time_ms": one.time.millis(),
                })
            })),
            Controls::Http { port, .. } => port.get("/requests")["requests"].as_array().unwrap().clone(),
        };
        all.into_iter().filter(|request| request["method"] == "POST").collect()
    }

    fn set_publishing(&self, mode: Publishing) {
        let name = format!("{mode:?}").to_lowercase();
        match &self.controls {
            Controls::World(world) => block_on(world.set_publishing(mode)).unwrap(),
            Controls::Http { port, .. } => drop(port.put("/publishing", json!({"mode": name})).is(204)),
        }
    }

    fn skip_time(&self, seconds: u64) {
        match &self.controls {
            Controls::World(world) => block_on(world.skip_time(Duration::from_secs(seconds))).unwrap(),
            Controls::Http { port, .. } => drop(port.post("/time/skip", json!({"seconds": seconds})).is(200)),
        }
    }

    fn reset(&self) {
        match &self.controls {
            Controls::World(world) => block_on(world.reset()).unwrap(),
            Controls::Http { port, .. } => drop(port.post_empty("/reset").is(204)),
        }
    }

    fn run_scenarios(&self) {
        for (name, scenario, expected) in scenarios() {
            assert_eq!(scenario(self), expected, "{name}");
            self.reset();
        }
    }
}

#[test]
fn scenarios_in_a_world() {
    Subject::world().run_scenarios();
}

#[test]
fn scenarios_over_http() {
    Subject::ephemeral().run_scenarios();
}

#[test]
fn each_documented_operation_answers_as_documented_and_refuses_web_pages() {
    let mut server = Dev::start(&["--ephemeral"]);
    let (api, ready) = server.ready();
    let port = address(&ready["control_url"]);
    assert!(port.ip().is_loopback());
    let document = port.read("/openapi.json");
    let mut tried = BTreeSet::new();
    for (method, path, body, status) in [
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
        ("POST", "/reset", Value::Null, 204),
        ("GET", "/openapi.json", Value::Null, 200),
    ] {
        api.get("/v2/zones").is(200);
        let body = Some(&body).filter(|body| !body.is_null());
        port.with_headers(&[("Origin", "https://page.example")]).request(method, path, body).is(403);
        let reply = port.request(method, path, body).is(status);
        let mut declared = &document["paths"][path][method.to_lowercase()]["responses"][status.to_string()];
        if let Some(reference) = declared["$ref"].as_str() {
            declared = document.pointer(&reference[1..]).unwrap();
        }
        assert!(declared.is_object(), "{method} {path} does not declare {status}");
        if status != 204 {
            conforms(&document, &declared["content"]["application/json"]["schema"], &reply.body).unwrap();
        }
        tried.insert((method, path));
        // The API's own port has none of the controls.
        assert!(path == "/openapi.json" || api.request(method, path, body).status == 404, "{method} {path}");
    }
    let paths = document["paths"].as_object().unwrap();
    assert_eq!(tried.len(), paths.values().map(|methods| methods.as_object().unwrap().len()).sum::<usize>());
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
