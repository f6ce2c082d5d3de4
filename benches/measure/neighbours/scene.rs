//! A server on SQLite, the project that sends the inputs, and the other project.
//!
//! Invariant: every address that the server is given, of a resolver, a master or Neutron, is the scene's own.

use std::net::SocketAddr;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::time::Instant;

use super::bodies::{self, SETS, ZONE};
use super::inputs::{Caller, Input};
use super::master::Master;
use super::{Pass, send};
use crate::support::neutron::Neutron;
use crate::support::ports::free_port;
use crate::support::server::{Server, configure};
use crate::support::tokens::{BY_TOKEN, Holder};
use crate::support::wait::LIMIT;

const SETTINGS: &str = r#"
api.powerdns = true
api.console = true
api.enable_api_admin = true
api.enabled_extensions_admin = ["reports", "quotas", "zones"]
metrics.on_api = true
worker.xfr.allow_masters = ["127.0.0.0/8"]
"#;
/// The quotas that `ordain init` sets.
const INIT_QUOTAS: &str = "central.quotas = { zones = 1000, zone_recordsets = 100000, zone_records = 100000, \
                           recordset_records = 500, api_export_size = 100000 }\n";
const MEMORY_CAP: &str = "--data=2147483648";
const OTHER_ZONE: &str = "other.example.";
const ACCEPTS: &str = "/v2/zones/tasks/transfer_accepts";
const PROJECT: &str = "costly";
const FLOATING_IP: &str = "5f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a";

/// What the project has before an input. Each kind includes the zone [`ZONE`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Zones {
    /// No recordsets. The inputs share one scene, so each makes the resources that it changes.
    Empty,
    /// No recordsets and a child zone, for an input that fills the zone.
    Unused,
    /// The zone is full of names of 120 labels.
    Deep,
    /// Like `Deep`, signed with NSEC3, which has a record for each of the 60 000 labels.
    Signed,
    /// The zone has as many bytes of records as the server accepts.
    Heavy,
    /// All ten zones are like that.
    AllHeavy,
    /// The inputs go to an imported zone of 95 000 records. It needs the quotas of [`Pass::Flood`].
    Large,
    /// A second server has a large zone, which the input creates as a secondary zone.
    Mirrored,
    /// Each recordset of the full zone was replaced 150 times, by change sets of 1 MB.
    Rewritten,
    /// Hundreds of each resource that has no quota, and as many tokens and update keys as allowed.
    Crowded,
}

#[derive(Debug)]
pub(super) struct Scene {
    pub(super) zones: Zones,
    pass: Pass,
    server: Server,
    dns: SocketAddr,
    tenant: Holder,
    admin: Holder,
    reader: Holder,
    neighbour: Holder,
    zone: String,
    /// The zone's serial before it was filled, or before its last 40 rewrites.
    first_serial: String,
    /// The path of the recordset that the other project writes.
    written: String,
    /// Makes names and addresses unique.
    counter: AtomicUsize,
    master: Option<Master>,
    _neutron: Option<Neutron>,
    _folder: TempDir,
}

impl Scene {
    pub(super) fn start(zones: Zones, pass: Pass) -> Self {
        let (folder, api, dns) = (tempfile::tempdir().unwrap(), free_port(), free_port());
        let mut settings = format!("{BY_TOKEN}{SETTINGS}alias.resolvers = [\"{dns}\"]\n");
        if pass == Pass::Flood {
            settings += INIT_QUOTAS;
        }
        let neutron = (zones == Zones::Empty).then(|| {
            let mut neutron = Neutron::start(folder.path());
            neutron.has(&[("one", &[(FLOATING_IP, "203.0.113.40", PROJECT)])]);
            settings += &format!("neutron.endpoints = [\"R1|{}\"]\n", neutron.url("one"));
            neutron
        });
        let config = configure(folder.path(), api, dns, &settings);
        let server = Server::configured(folder.path(), api, dns);
        let [tenant, admin, reader, neighbour] =
            [(PROJECT, "member"), (PROJECT, "admin"), (PROJECT, "reader"), ("other", "member")]
                .map(|(project, role)| Holder::of_static(api, &config, project, role));
        let (zone, other) = (tenant.zone(ZONE), neighbour.zone(OTHER_ZONE));
        let set = neighbour.recordset(&other, "www.other.example.", "TXT", "0");
        let mut scene = Self {
            zones,
            pass,
            server,
            dns,
            tenant,
            admin,
            reader,
            neighbour,
            zone,
            first_serial: String::new(),
            written: format!("/v2/zones/{other}/recordsets/{set}"),
            counter: AtomicUsize::new(1),
            master: (zones == Zones::Mirrored).then(Master::start),
            _neutron: neutron,
            _folder: folder,
        };
        scene.settle();
        scene.first_serial = scene.call("GET /v2/zones/{zone_id}", b"")["serial"].to_string();
        scene.fill();
        scene.settle();
        scene.restart();
        scene
    }

    fn fill(&mut self) {
        let change = |body: Vec<u8>| drop(self.call("POST /v2/zones/{zone_id}/changesets", &body));
        match self.zones {
            Zones::Empty | Zones::Mirrored => {}
            Zones::Unused => drop(self.tenant.zone(&format!("child.{ZONE}"))),
            Zones::Deep => change(bodies::deep_sets("create", SETS, "TXT", "a")),
            Zones::Signed => {
                change(bodies::deep_sets("create", SETS, "TXT", "a"));
                self.call("PUT /v2/zones/{zone_id}/dnssec", bodies::NSEC3.as_bytes());
            }
            Zones::Heavy => self.fill_with_bytes(&self.zone, ZONE),
            Zones::AllHeavy => {
                self.fill_with_bytes(&self.zone, ZONE);
                for name in (1..10).map(|number| format!("z{number}.example.")) {
                    self.fill_with_bytes(&self.tenant.zone(&name), &name);
                }
            }
            Zones::Large => {
                self.call("POST /v2/zones/tasks/imports", &bodies::large_file());
                self.settle();
                let found = self.call(&format!("GET /v2/zones?name={}", bodies::LARGE_ZONE), b"");
                self.zone = text(&found["zones"][0]["id"]);
            }
            Zones::Rewritten => {
                // A project's share of the journal does not reach back to the first rewrite.
                (0..110).for_each(|round| change(bodies::rewrite(round)));
                self.settle();
                let serial = self.call("GET /v2/zones/{zone_id}", b"")["serial"].to_string();
                (110..150).for_each(|round| change(bodies::rewrite(round)));
                self.first_serial = serial;
            }
            Zones::Crowded => {
                for (name, count) in [
                    ("token_id", 98),
                    ("update_key_id", 100),
                    // The inputs add two, and a zone with more than 1000 cannot be transferred.
                    ("zone_share_id", 998),
                    ("export_id", 1000),
                    ("import_id", 200),
                    ("deleted_zone", 200),
                ] {
                    (0..count).for_each(|_| drop(self.value(name)));
                }
            }
        }
    }

    /// Adds the largest records until the server refuses them, and then smaller ones.
    fn fill_with_bytes(&self, zone: &str, name: &str) {
        let (request, mut count) = (format!("POST /v2/zones/{zone}/changesets"), 0);
        for (strings, step) in [(bodies::MAX_STRINGS, 15), (bodies::MAX_STRINGS, 1), (3, 100)] {
            while count < SETS {
                let end = SETS.min(count + step);
                let body = bodies::text_sets(name, count..end, &bodies::text(strings, 0));
                match send::http(self.tenant.api, &self.tenant.secret, &request, &body) {
                    (202, _) => count = end,
                    (413, _) => break,
                    other => panic!("{request}: {other:?}"),
                }
            }
        }
    }

    /// Returns a function that sends the input, with all that it refers to made beforehand.
    pub(super) fn prepare(&self, input: &Input) -> Box<dyn Fn() -> (u16, String) + Sync> {
        let (api, dns, body) = (self.tenant.api, self.dns, (input.body)(self));
        if input.operation() == "UPDATE" {
            let key = self.call("POST /v2/zones/{zone_id}/update_keys", &bodies::update_key(self));
            let [name, secret] = ["name", "secret"].map(|field| key[field].as_str().unwrap().to_owned());
            return Box::new(move || (send::update(dns, &name, &secret, body.clone()), String::new()));
        }
        let token = match input.caller {
            Caller::Member => self.tenant.secret.clone(),
            Caller::Admin => self.admin.secret.clone(),
            Caller::Reader => self.reader.secret.clone(),
            Caller::Other => self.neighbour.secret.clone(),
            Caller::Ruled => text(&self.call("POST /v2/tokens", &bodies::token(self))["token"]),
        };
        let request = self.expand(input.request);
        Box::new(move || send::http(api, &token, &request, &body))
    }

    /// Replaces each `{name}` by its [value](Self::value).
    fn expand(&self, template: &str) -> String {
        let part = |part: &str| match part.split_once('}') {
            Some((name, rest)) => self.value(name) + rest,
            None => part.to_owned(),
        };
        template.split('{').map(part).collect()
    }

    /// Sends a request that must succeed, as an administrator of the project.
    pub(super) fn call(&self, request: &str, body: &[u8]) -> Value {
        let (status, text) = send::http(self.admin.api, &self.admin.secret, &self.expand(request), body);
        assert!(status < 300, "{request}: {status} {text:.1000}");
        serde_json::from_str(&text).unwrap_or_default()
    }

    /// The value of a placeholder. Most are the id of a resource that is made for the occasion.
    pub(super) fn value(&self, name: &str) -> String {
        let made = |request: &str, body: Vec<u8>| text(&self.call(request, &body)["id"]);
        let first = |request: &str, list: &str| text(&self.call(request, b"")[list][0]["id"]);
        let settled = |id: String| {
            self.settle();
            id
        };
        match name {
            "zone_id" => self.zone.clone(),
            "zone_name" => ZONE.to_owned(),
            "project_id" => PROJECT.to_owned(),
            "what" => "records".to_owned(),
            "floatingip_id" => format!("R1:{FLOATING_IP}"),
            "first_serial" => self.first_serial.clone(),
            "master" => self.master.as_ref().map_or(self.dns, |master| master.dns).to_string(),
            "unique" => format!("u{}", self.counter.fetch_add(1, Ordering::Relaxed)),
            "pattern" => format!("*{}b*", "a".repeat(250)),
            "name_pattern" => format!("{}*b*", "*a.".repeat(62)),
            "ignore" => vec![format!("*{}b*", "a.".repeat(100)); 100].join("+"),
            "long_query" => (0..5000).map(|number| format!("{number:x}&")).collect(),
            "recordset_id" => first("GET /v2/zones/{zone_id}/recordsets?type=TXT&limit=1", "recordsets"),
            "service_id" => first("GET /v2/service_statuses", "service_statuses"),
            "secondary_zone" => {
                let name = format!("{}.example.", self.value("unique"));
                made("POST /v2/zones", bodies::secondary_named(self, &name))
            }
            "tld_id" => made("POST /v2/tlds", bodies::tld(self)),
            "blacklist_id" => made("POST /v2/blacklists", bodies::blacklist(self)),
            "tsigkey_id" => made("POST /v2/tsigkeys", bodies::tsig_key(self)),
            "pool_id" => made("POST /v2/pools", bodies::pool(self)),
            "token_id" => made("POST /v2/tokens", bodies::token(self)),
            "update_key_id" => made("POST /v2/zones/{zone_id}/update_keys", bodies::update_key(self)),
            "zone_share_id" => made("POST /v2/zones/{zone_id}/shares", bodies::share(self)),
            "import_id" => made("POST /v2/zones/tasks/imports", bodies::file_of_errors(self)),
            "export_id" => made("POST /v2/zones/{zone_id}/tasks/export", Vec::new()),
            "complete_export" => settled(self.value("export_id")),
            "zone_transfer_request_id" => text(&self.offer()["id"]),
            "transfer_accept_id" => {
                let accepted = self.neighbour.expect(201, "POST", ACCEPTS, Some(&self.acceptance()));
                text(&accepted["id"])
            }
            "deleted_zone" | "deleted_zone_id" => {
                let is_new = name == "deleted_zone";
                let id = if is_new { made("POST /v2/zones", bodies::zone(self)) } else { self.zone.clone() };
                self.call(&format!("POST /v2/zones/{id}/tasks/abandon"), b"");
                id
            }
            _ => panic!("unknown placeholder {name}"),
        }
    }

    /// Offers the zone to all projects, instead of any earlier offer.
    fn offer(&self) -> Value {
        let open = self.call("GET /v2/zones/tasks/transfer_requests?status=ACTIVE", b"");
        for request in open["transfer_requests"].as_array().unwrap() {
            self.call(&format!("DELETE /v2/zones/tasks/transfer_requests/{}", text(&request["id"])), b"");
        }
        self.call("POST /v2/zones/{zone_id}/tasks/transfer_requests", b"{}")
    }

    /// The body that accepts a new offer of the zone.
    pub(super) fn acceptance(&self) -> Value {
        let offer = self.offer();
        json!({"key": offer["key"], "zone_transfer_request_id": offer["id"]})
    }

    /// Waits until the project has no pending import, export or zone. A secondary zone counts only if it has a master.
    pub(super) fn settle(&self) {
        // 32 of the largest imports take minutes.
        let deadline = Instant::now() + 5 * LIMIT;
        let zones = if self.master.is_some() { "zones?" } else { "zones?type=PRIMARY&" };
        for list in ["zones/tasks/imports?", "zones/tasks/exports?", zones] {
            let request = format!("GET /v2/{list}status=PENDING&limit=1");
            while self.call(&request, b"")["metadata"]["total_count"] != 0 {
                assert!(Instant::now() < deadline, "{request} stays non-empty");
                thread::sleep(Duration::from_millis(20));
            }
        }
    }

    /// The present state of an import that `response` shows as pending, or else the response.
    pub(super) fn final_state(&self, response: String) -> String {
        let task: Value = serde_json::from_str(&response).unwrap_or_default();
        match task["links"]["self"].as_str().is_some_and(|link| link.contains("/imports/")) {
            true => self.call(&format!("GET /v2/zones/tasks/imports/{}", text(&task["id"])), b"").to_string(),
            false => response,
        }
    }

    /// Changes the other project's recordset. Returns the response if that is refused.
    pub(super) fn write_as_neighbour(&self) -> Result<(), String> {
        let body = json!({"records": [self.value("unique")]});
        self.send_as_neighbour("PUT", body.to_string().as_bytes())
    }

    pub(super) fn read_as_neighbour(&self) -> Result<(), String> {
        self.send_as_neighbour("GET", b"")
    }

    pub(super) fn query_as_neighbour(&self) -> Result<(), String> {
        send::soa_query(self.dns, OTHER_ZONE)
    }

    fn send_as_neighbour(&self, method: &str, body: &[u8]) -> Result<(), String> {
        let request = format!("{method} {}", self.written);
        match send::http(self.neighbour.api, &self.neighbour.secret, &request, body) {
            (200 | 202, _) => Ok(()),
            (status, text) => Err(format!("{method} got {status} {text}")),
        }
    }

    /// Starts a new process, and waits until it has stopped loading zones.
    pub(super) fn restart(&mut self) {
        self.server.kill();
        self.server.start_again();
        if self.pass == Pass::Flood {
            let capped =
                Command::new("prlimit").args([MEMORY_CAP, "--pid", &self.pid().to_string()]).status();
            assert!(capped.unwrap().success());
        }
        self.write_as_neighbour().unwrap();
        let mut before = 0;
        while self.memory_kib("VmHWM") > before + 256 {
            before = self.memory_kib("VmHWM");
            thread::sleep(Duration::from_millis(100));
        }
    }

    pub(super) fn pid(&self) -> u32 {
        self.server.pid().unwrap()
    }

    pub(super) fn memory_kib(&self, figure: &str) -> u64 {
        crate::start::memory_kib(self.pid(), figure)
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}
