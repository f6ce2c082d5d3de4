//! A test world or an ephemeral server, behind one set of calls.

use std::net::SocketAddr;
use std::time::Duration;

use futures::executor::block_on;
use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;
use ordain::testing::{Intercept, Publishing, ServerBehaviour, SharedWorld, Spec, Status};
use ordain_domain::dns::host_port::HostPort;
use serde_json::{Value, json};

use super::{Dev, SOA, address};
use crate::support::client::{Client as _, Request, Scope as _, Scoped};
use crate::support::dns::answer;
use crate::support::http::try_exchange;
use crate::support::reply::Reply;
use crate::support::wait::until;

pub(super) const DAY: u64 = 86_400;

enum Controls {
    World(SharedWorld),
    Http { port: SocketAddr, _process: Dev },
}

/// A server with the zone example.org. and an admin's token, both of the project `test`.
pub(super) struct Subject {
    controls: Controls,
    pub(super) api: SocketAddr,
    dns: HostPort,
    nameservers: Vec<HostPort>,
    pub(super) token: String,
}

impl Subject {
    pub(super) fn world(count: usize) -> Self {
        let spec = Spec::all_in_one().with_toml("auth.strategy = 'token'").unwrap().nameservers(count);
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
            let at = |number| HostPort::new("127.0.0.1", world.nameserver(number).addr().port());
            let nameservers = (1..=count).map(at).collect();
            Self { controls: Controls::World(world), api, dns, nameservers, token }
        })
    }

    pub(super) fn ephemeral(count: usize) -> Self {
        let count = format!("--nameservers={count}");
        let mut process =
            Dev::start(&["--ephemeral", "--require-token", "--zone-file", "../example.org.zone", &count]);
        let (api, ready) = process.ready();
        let at = |port: &Value| HostPort::new("127.0.0.1", u16::try_from(port.as_u64().unwrap()).unwrap());
        let dns = at(&ready["dns_port"]);
        let nameservers =
            ready["nameservers"].as_array().unwrap().iter().map(|server| at(&server["port"])).collect();
        let controls = Controls::Http { port: address(&ready["control_url"]), _process: process };
        Self { controls, api, dns, nameservers, token: ready["token"].as_str().unwrap().to_owned() }
    }

    pub(super) fn client(&self) -> Scoped<SocketAddr> {
        self.api.with_token(&self.token)
    }

    pub(super) fn token_for_a_day(&self) -> Scoped<SocketAddr> {
        let expiry = ordain_runtime::clock::Clock::system().now().plus(Duration::from_secs(DAY));
        let expiry = jiff::Timestamp::from_second(expiry.seconds()).unwrap().to_string();
        let token = self.client().post("/v2/tokens", json!({"name": "short", "expires_at": expiry})).is(201);
        self.api.with_token(token["token"].as_str().unwrap())
    }

    pub(super) fn zone(&self) -> String {
        format!("/v2/zones/{}", self.client().get("/v2/zones").column("zones", "id")[0])
    }

    pub(super) fn await_status(&self, status: &str) {
        until(status, || self.client().get("/v2/zones").column("zones", "status") == [status]);
    }

    /// `None` if no response arrives.
    pub(super) fn add_record(&self) -> Option<Reply> {
        let body = json!({"name": "new.example.org.", "type": "A", "records": ["192.0.2.2"]});
        let request = Request::new("POST", &format!("{}/recordsets", self.zone()), body.to_string().into());
        try_exchange(
            self.api,
            &request.with(&[("X-Auth-Token", &self.token), ("Content-Type", "application/json")]),
        )
    }

    pub(super) fn served(&self, label: &str) -> Vec<String> {
        self.ask(&format!("{label}.example.org."), RecordType::A)
    }

    pub(super) fn ask(&self, name: &str, kind: RecordType) -> Vec<String> {
        ask(&self.dns, name, kind).unwrap_or_default()
    }

    pub(super) fn add_fault(&self, fault: &Value) -> Result<(), String> {
        let world = match &self.controls {
            Controls::World(world) => world,
            Controls::Http { port, .. } => return accepted(port.post("/faults", fault), 400),
        };
        let text = |name: &str| fault[name].as_str();
        let count = |name: &str| fault[name].as_u64().map(|count| usize::try_from(count).unwrap());
        let pairs = |name: &str| {
            let pairs = fault[name].as_object().into_iter().flatten();
            Vec::from_iter(pairs.map(|(name, value)| (name.as_str(), value.as_str().unwrap())))
        };
        let chosen = match text("method") {
            Some(method) => world.intercept_route(method.parse().unwrap(), text("path").unwrap()),
            None => world.intercept_path(text("path").unwrap()),
        };
        let mut chosen = chosen.map_err(|error| error.to_string())?.skip(count("skip").unwrap_or(0));
        chosen = count("times").into_iter().fold(chosen, Intercept::times);
        chosen = text("project").into_iter().fold(chosen, Intercept::project);
        chosen = text("body_contains").into_iter().fold(chosen, Intercept::body_contains);
        chosen = pairs("query").into_iter().fold(chosen, |chosen, (name, value)| chosen.query(name, value));
        if fault["carry_out"] == true {
            chosen = chosen.carry_out();
        }
        let delay = Duration::from_millis(fault["delay_ms"].as_u64().unwrap_or(0));
        match (fault["status"].as_u64().map(|status| u16::try_from(status).unwrap()), text("body")) {
            (Some(status), Some(body)) => chosen.after(delay).respond_with(status, &pairs("headers"), body),
            (Some(status), None) => chosen.after(delay).respond(status),
            (None, _) if fault["lose_response"] == true => chosen.after(delay).lose_response(),
            (None, _) => chosen.delay(delay),
        }
        Ok(())
    }

    pub(super) fn has_unused_faults(&self) -> bool {
        match &self.controls {
            Controls::World(world) => world.check_faults_used().is_err(),
            Controls::Http { port, .. } => !port.get("/faults/unused").column("faults", "path").is_empty(),
        }
    }

    pub(super) fn posts(&self) -> Vec<Value> {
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

    pub(super) fn set_publishing(&self, mode: Publishing) {
        let name = format!("{mode:?}").to_lowercase();
        match &self.controls {
            Controls::World(world) => block_on(world.set_publishing(mode)).unwrap(),
            Controls::Http { port, .. } => drop(port.put("/publishing", json!({"mode": name})).is(204)),
        }
    }

    pub(super) fn skip_time(&self, seconds: u64) {
        match &self.controls {
            Controls::World(world) => block_on(world.skip_time(Duration::from_secs(seconds))).unwrap(),
            Controls::Http { port, .. } => drop(port.post("/time/skip", json!({"seconds": seconds})).is(200)),
        }
    }

    pub(super) fn reset(&self) {
        match &self.controls {
            Controls::World(world) => block_on(world.reset()).unwrap(),
            Controls::Http { port, .. } => drop(port.post_empty("/reset").is(204)),
        }
    }

    pub(super) fn millis_between_posts(&self) -> u64 {
        let times = Vec::from_iter(self.posts().iter().map(|post| post["time_ms"].as_u64().unwrap()));
        times[1] - times[0]
    }

    pub(super) fn clear_faults(&self) {
        match &self.controls {
            Controls::World(world) => world.clear_faults(),
            Controls::Http { port, .. } => drop(port.delete("/faults").is(204)),
        }
    }

    pub(super) fn end_sessions(&self) {
        match &self.controls {
            Controls::World(world) => world.end_sessions().unwrap(),
            Controls::Http { port, .. } => drop(port.delete("/sessions").is(204)),
        }
    }

    pub(super) fn wait_until_served(&self) -> Result<(), String> {
        match &self.controls {
            Controls::World(world) => block_on(world.wait_until_served()).map_err(|error| error.to_string()),
            Controls::Http { port, .. } => accepted(port.post_empty("/publishing/wait"), 409),
        }
    }

    pub(super) fn save_seed(&self) {
        match &self.controls {
            Controls::World(world) => block_on(world.save_seed()).unwrap(),
            Controls::Http { port, .. } => drop(port.post_empty("/seed").is(204)),
        }
    }

    /// The addresses that a fake name server gives, or its response code.
    pub(super) fn served_by(&self, number: usize, label: &str) -> Value {
        let found = ask(&self.nameservers[number - 1], &format!("{label}.example.org."), RecordType::A);
        found.map_or_else(|code| json!(format!("{code:?}")), |addresses| json!(addresses))
    }

    pub(super) fn set_lag(&self, number: usize, millis: u64) {
        match &self.controls {
            Controls::World(world) => world.nameserver(number).lag(Duration::from_millis(millis)),
            Controls::Http { port, .. } => {
                drop(port.patch(&format!("/nameservers/{number}"), json!({"lag_ms": millis})).is(204));
            }
        }
    }

    pub(super) fn set_behaviour(&self, number: usize, behaviour: ServerBehaviour) {
        let body = json!({"behaviour": format!("{behaviour:?}").to_lowercase()});
        match &self.controls {
            Controls::World(world) => world.nameserver(number).behave(behaviour),
            Controls::Http { port, .. } => drop(port.patch(&format!("/nameservers/{number}"), body).is(204)),
        }
    }

    pub(super) fn queries(&self, number: usize) -> Vec<String> {
        match &self.controls {
            Controls::World(world) => {
                let queries = world.nameserver(number).received_queries();
                queries.iter().map(|query| format!("{} {}", query.name, query.kind)).collect()
            }
            Controls::Http { port, .. } => {
                let list = port.get(&format!("/nameservers/{number}/queries"));
                let queries = list.column("queries", "name").into_iter().zip(list.column("queries", "type"));
                queries.map(|(name, kind)| format!("{name} {kind}")).collect()
            }
        }
    }

    pub(super) fn clear_queries(&self, number: usize) {
        match &self.controls {
            Controls::World(world) => world.nameserver(number).clear_queries(),
            Controls::Http { port, .. } => {
                drop(port.delete(&format!("/nameservers/{number}/queries")).is(204));
            }
        }
    }
}

fn ask(server: &HostPort, name: &str, kind: RecordType) -> Result<Vec<String>, ResponseCode> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(answer(server, name, kind, false))
}

/// The message of a refusal, which must have this status.
fn accepted(reply: Reply, refusal: u16) -> Result<(), String> {
    if reply.status == 204 { Ok(()) } else { Err(reply.is(refusal)["message"].to_string()) }
}
