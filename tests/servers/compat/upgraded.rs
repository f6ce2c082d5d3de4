//! The current binary on a copy of a release's data, and the checks of what it answers and goes on to do.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use crate::compat::fixture::{self, FORMER_DEFAULTS, Release, V0_1, differences, dig, ordain, output};
use crate::support::client::Client as _;
use crate::support::events::instance_deleted;
use crate::support::neutron::Neutron;
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::reply::Reply;
use crate::support::unbound::Unbound;
use crate::support::wait::eventually;

/// As in the pool files since 0.2.0.
const CATALOG_KEY: &str = "hmac-sha256:catalog.example.net:Y2F0YWxvZy1zZWNyZXQtb2YtdGhlLWZpeHR1cmU=";
/// Differences that come from the time since a fixture was recorded.
const EFFECTS_OF_AGE: [&str; 4] = [
    "dnssec.error was null, is \"Signatures have expired",
    "alias.error was null, is \"The lookup is overdue",
    "alias.error was \"The target has no addresses\", is \"The lookup is overdue",
    "alias.state was \"resolved\", is \"failing\"",
];
/// The one sentence for people that has changed since the releases.
const REWORDED: &str = "next_step.action was \"The DS record is offered, once caches have dropped the unsigned zone\", \
                        is \"The DS record will be offered, once caches have dropped the unsigned zone\"";

/// The current binary on a copy of a fixture.
pub(crate) struct Upgraded {
    release: Release,
    folder: PathBuf,
    settings: String,
    api: SocketAddr,
    dns: SocketAddr,
    /// The first line of the record: tokens, pools and other facts about the data.
    facts: Value,
    answers: Vec<Value>,
    _neutron: Neutron,
    _resolver: Option<Unbound>,
}

impl Upgraded {
    pub(crate) fn new(release: Release, folder: &Path, record: &str, database: &str) -> Self {
        let mut answers = release.json_lines(record);
        let facts = answers.remove(0);
        let mut neutron = Neutron::start(folder);
        let ip = |field: &str| facts["floating_ip"][field].as_str().unwrap();
        neutron.has(&[("R1", &[(ip("id"), ip("floating_ip_address"), ip("project_id"))])]);
        let api = free_port();
        let dns = free_port();
        let mut settings = format!(
            "api.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\ndatabase.url = \"{database}\"\n\
             coordinator.state_path = \"{}/coordinator\"\nneutron.endpoints = [\"R1|{}\"]\n{FORMER_DEFAULTS}{}",
            folder.display(),
            neutron.url("R1"),
            release.text("ordain.toml")
        );
        let resolver = release.is_since_0_3().then(|| Unbound::start(dns.port(), "", &[]));
        if let Some(resolver) = &resolver {
            settings = format!("alias.resolvers = [\"127.0.0.1:{}\"]\n{settings}", resolver.port());
        }
        Self {
            release,
            folder: folder.to_owned(),
            settings,
            api,
            dns,
            facts,
            answers,
            _neutron: neutron,
            _resolver: resolver,
        }
    }

    fn request(&self, caller: &str, method: &str, path: &str, body: &str) -> Reply {
        let token = self.facts["tokens"][caller].as_str().unwrap();
        let all_projects = if caller == "admin" { "True" } else { "False" };
        let token_header = if path.starts_with("/api/") { "X-API-Key" } else { "X-Auth-Token" };
        let headers = [(token_header, token), ("X-Auth-All-Projects", all_projects)];
        self.api.request_raw(method, path, &headers, body)
    }

    fn write(&self, caller: &str, path: &str, body: &Value) {
        self.request(caller, "POST", path, &body.to_string()).succeeds();
    }

    fn list(&self, path: &str, field: &str) -> Vec<Value> {
        let mut page = self.request("admin", "GET", path, "").is(200).body;
        serde_json::from_value(page[field].take()).unwrap()
    }

    /// Repeats every recorded request, and then lifts a zone's hold and points the pools at this test's name server.
    pub(crate) async fn assert_recorded_answers(&self) {
        let mut server = Part::start(&self.folder, "reader", "api,central,mdns", &self.settings);
        fixture::until_serving(&mut server, self.api).await;
        let mut found = Vec::new();
        for recorded in &self.answers {
            if let Some(path) = recorded["get"].as_str() {
                let reply = self.request(recorded["caller"].as_str().unwrap(), "GET", path, "");
                let body = serde_json::from_str(&reply.text).unwrap_or_else(|_| reply.text.as_str().into());
                found.extend(differences(
                    &format!("status of {path}"),
                    &recorded["status"],
                    &reply.status.into(),
                ));
                found.extend(differences(path, &recorded["body"], &body));
            } else {
                let query = strings(&recorded["dig"]);
                found.extend(differences(
                    &query.join(" "),
                    &recorded["lines"],
                    &dig(self.dns, &query).into(),
                ));
            }
        }
        let pools = output(ordain(&["pool", "generate", "--config"]).arg(server.config()));
        let yaml = |text: &str| serde_yaml_ng::from_str::<Value>(text).unwrap();
        found.extend(differences("pools", &yaml(self.facts["pools"].as_str().unwrap()), &yaml(&pools)));
        if let Some(backup) = self.facts.get("last_backup") {
            // The exit code reports the held zone and the services that do not run.
            let status = ordain(&["status", "--json", "--config"]).arg(server.config()).output().unwrap();
            let status: Value = serde_json::from_slice(&status.stdout).unwrap();
            found.extend(differences("last_backup", backup, &status["last_backup"]));
        }
        found.retain(|difference| !EFFECTS_OF_AGE.iter().any(|effect| difference.contains(effect)));
        found.retain(|difference| !difference.ends_with(REWORDED));
        assert!(found.is_empty(), "{}", found.join("\n"));

        // The name server decrypts the sealed secrets, too.
        let keys = self.list("/v2/tsigkeys", "tsigkeys");
        for (name, zone) in [("zone-key", "example.org."), ("pool-key", "gold.example.net.")] {
            let secret = keys.iter().find(|key| key["name"] == name).unwrap()["secret"].as_str().unwrap();
            let signed = dig(self.dns, &["-y", &format!("hmac-sha256:{name}:{secret}"), zone, "SOA"]);
            assert_eq!((signed.len(), signed), (1, dig(self.dns, &[zone, "SOA"])), "{name}");
        }

        if let Some(zone) = self.facts["held_zone"].as_str() {
            self.write("admin", &format!("{zone}/dnssec/confirm_key_loss"), &json!({}));
        }
        let file = self.folder.join("pools.yaml");
        let pools = self.release.text("pools.yaml").replace("DNS_PORT", &self.dns.port().to_string());
        std::fs::write(&file, pools).unwrap();
        output(ordain(&["pool", "update", "--config"]).arg(server.config()).arg("--file").arg(file));
        stop(server);
    }

    /// Runs all services until what the release left pending, and new writes, are published.
    pub(crate) async fn assert_work_continues(&self, coordinator: &str) {
        let settings = format!("{coordinator}{}", self.settings);
        let mut server = Part::start(&self.folder, "all", "api,central,mdns,worker,producer", &settings);
        fixture::until_serving(&mut server, self.api).await;
        let serves = |name: &str, kind: &str| !dig(self.dns, &[name, kind]).is_empty();

        // Before any new write, which would publish the zone anyway.
        self.until_all_active().await;
        assert!(serves("pending.example.org.", "A") && serves("creating.example.net.", "SOA"));
        assert_eq!(self.list("/v2/zones?name=deleting.example.net.", "zones"), [""; 0]);
        for id in strings(&self.facts["unsent_notifications"]) {
            let sent = async || server.log().contains(id).then_some(()).ok_or(format!("notification {id}"));
            eventually(sent).await;
        }

        let main = self.facts["main_zone"].as_str().unwrap();
        let recordset = json!({"name": "new.example.org.", "type": "A", "records": ["192.0.2.100"]});
        self.write("blue", &format!("{main}/recordsets"), &recordset);
        self.write("red", "/v2/zones", &json!({"name": "new.example.net.", "email": "dns@example.net"}));
        let offers = self.list("/v2/zones/tasks/transfer_requests", "transfer_requests");
        let offer = offers.iter().find(|offer| offer["status"] == "ACTIVE").unwrap();
        let accept = json!({"key": offer["key"], "zone_transfer_request_id": offer["id"]});
        self.write("blue", "/v2/zones/tasks/transfer_accepts", &accept);
        self.until_all_active().await;
        assert!(serves("new.example.org.", "A") && serves("new.example.net.", "SOA"));

        // A rollback replays the journal that the release wrote.
        self.write(
            "admin",
            &format!("{main}/tasks/rollback"),
            &json!({"serial": self.facts["early_serial"]}),
        );
        self.until_all_active().await;
        assert!(serves("gone.example.org.", "A") && !serves("set1.example.org.", "TXT"));

        if self.release.is_since_0_3() {
            self.assert_tokens_keep_their_limits();
            self.assert_alias_follows_its_target().await;
            self.assert_deleted_zone_returns().await;
        }
        if self.release.is_since_0_4() {
            self.until_address_is("www.held.example.net.", Ipv4Addr::new(192, 0, 2, 30)).await;
            self.assert_offer_covers_only_its_shares();
        }
        if self.release.is_since_0_5() {
            self.assert_stored_change_is_undone().await;
            self.assert_imported_key_authorizes_update().await;
        }
        if self.release.is_since_0_6() {
            self.assert_stored_verdicts_are_findings();
            self.assert_stored_edit_is_undone().await;
        }
        if self.release.is_since_0_7() {
            self.assert_deleted_recordset_returns_with_its_id();
            self.assert_managed_recordsets_keep_their_sources();
        }
        if self.release != V0_1 {
            self.assert_signing_and_updates_continue().await;
            self.assert_catalog_gets_new_member().await;
            stop(server);
            return self.assert_sink_knows_its_resource();
        }
        stop(server);
    }

    fn assert_tokens_keep_their_limits(&self) {
        let fact = |name: &str| self.facts[name].as_str().unwrap();
        self.request("limited", "GET", fact("alias"), "").is(200);
        self.request("limited", "DELETE", fact("alias"), "").is(403);
        self.request("limited", "GET", fact("main_zone"), "").is(404);
        self.request("remote", "GET", fact("main_zone"), "").is(403);
    }

    async fn assert_alias_follows_its_target(&self) {
        let target = self.facts["alias_target"].as_str().unwrap();
        self.request("limited", "PUT", target, r#"{"records": ["192.0.2.21"]}"#).is(202);
        self.until_address_is("site.example.net.", Ipv4Addr::new(192, 0, 2, 21)).await;
        eventually(async || {
            let recordset = self.request("red", "GET", self.facts["alias"].as_str().unwrap(), "").body;
            if recordset["alias"]["state"] == "resolved" { Ok(()) } else { Err(recordset.to_string()) }
        })
        .await;
    }

    async fn assert_deleted_zone_returns(&self) {
        let zone = self.facts["deleted_zone"].as_str().unwrap();
        self.write("red", &format!("{zone}/tasks/undelete"), &json!({}));
        self.until_address_is("www.removed.example.net.", Ipv4Addr::new(192, 0, 2, 22)).await;
    }

    /// The stored offer names the shares that the zone had, so a later share blocks the accept until it is removed.
    fn assert_offer_covers_only_its_shares(&self) {
        let shares = format!("{}/shares", self.facts["offered_zone"].as_str().unwrap());
        let share = self.request("red", "POST", &shares, r#"{"target_project_id": "yellow"}"#).is(201).body;
        let (accepts, accept) = ("/v2/zones/tasks/transfer_accepts", &self.facts["accept"]);
        let refusal = self.request("blue", "POST", accepts, &accept.to_string()).is(409).body;
        assert_eq!(refusal["type"], "zone_transfer_request_outdated");
        self.request("red", "DELETE", &format!("{shares}/{}", share["id"].as_str().unwrap()), "").is(204);
        self.write("blue", accepts, accept);
    }

    /// The recordset keeps the description that came from a comment in its zone file.
    async fn assert_stored_change_is_undone(&self) {
        let zone = self.facts["moved_zone"].as_str().unwrap();
        let plan = self.request("red", "POST", &format!("{zone}/plans"), r#"{"undo": {}}"#).is(200).body;
        self.write("red", &format!("{zone}/changesets"), &plan["changeset"]);
        self.until_address_is("www.moved.example.net.", Ipv4Addr::new(192, 0, 2, 40)).await;
        let recordsets = self.list(&format!("{zone}/recordsets?type=A"), "recordsets");
        assert_eq!(recordsets[0]["description"], "The shop");
    }

    async fn assert_imported_key_authorizes_update(&self) {
        let update = "zone moved.example.net.\nupdate add host.moved.example.net. 60 A 192.0.2.42";
        self.send_update("imported_key", update);
        self.until_address_is("host.moved.example.net.", Ipv4Addr::new(192, 0, 2, 42)).await;
    }

    /// No resolvers are configured for delegations, so only the stored verdicts can give these findings.
    fn assert_stored_verdicts_are_findings(&self) {
        let mut findings = self.list("/v2/status/findings", "findings");
        findings.retain(|finding| finding["check"] == "delegation");
        let text = json!(findings).to_string();
        assert_eq!(findings.len(), 2, "{text}");
        assert!(text.contains("lost.example.net.") && text.contains("wrong-ds.example.net."), "{text}");
    }

    /// The edit is not the last change of its zones, so only its id finds it.
    async fn assert_stored_edit_is_undone(&self) {
        let edit = self.facts["edit_id"].as_str().unwrap();
        let changes = self.list(&format!("/v2/changes?edit_id={edit}"), "changes");
        assert_eq!(changes.len(), 3);
        let undo = json!({"undo": {"edit_id": edit}}).to_string();
        for change in changes {
            let zone = format!("/v2/zones/{}", change["zone_id"].as_str().unwrap());
            let plan = self.request("red", "POST", &format!("{zone}/plans"), &undo).is(200).body;
            self.write("red", &format!("{zone}/changesets"), &plan["changeset"]);
            let name = format!("www.{}", change["zone_name"].as_str().unwrap());
            self.until_address_is(&name, Ipv4Addr::new(192, 0, 2, 50)).await;
        }
    }

    fn assert_deleted_recordset_returns_with_its_id(&self) {
        let fact = |name: &str| self.facts[name].as_str().unwrap();
        let zone = fact("journaled_zone");
        let plan = self.request("red", "POST", &format!("{zone}/plans"), r#"{"undo": {}}"#).is(200).body;
        self.write("red", &format!("{zone}/changesets"), &plan["changeset"]);
        let recordset = self.request("red", "GET", fact("deleted_recordset"), "").is(200).body;
        assert_eq!(recordset["description"], "The blog");
    }

    /// What a zone's owner may do with a managed recordset depends on its source.
    fn assert_managed_recordsets_keep_their_sources(&self) {
        let address = r#"{"records": ["192.0.2.70"]}"#;
        for (caller, method, recordset, body, status) in [
            ("red", "PUT", "alias_addresses", address, 400),
            ("red", "DELETE", "bare_alias", "", 202),
            ("admin", "DELETE", "name_server_address", "", 400),
            ("admin", "PUT", "name_server_address", address, 202),
            ("red", "DELETE", "delegation", "", 400),
            ("red", "PUT", "delegation", r#"{"records": ["ns1.example.net."]}"#, 202),
            ("red", "DELETE", "lookalike", "", 202),
        ] {
            let reply = self.request(caller, method, self.facts[recordset].as_str().unwrap(), body);
            assert_eq!(reply.status, status, "{method} {recordset}: {}", reply.text);
        }
        // The placeholder goes with its ALIAS.
        let placeholder = self.request("red", "GET", self.facts["alias_placeholder"].as_str().unwrap(), "");
        assert!(placeholder.status == 404 || placeholder.body["action"] == "DELETE", "{}", placeholder.text);
    }

    /// Sends a dynamic update, signed with the key in the fact `key`.
    fn send_update(&self, key: &str, update: &str) {
        let file = self.folder.join("update");
        let script = format!("server {} {}\n{update}\nsend\n", self.dns.ip(), self.dns.port());
        std::fs::write(&file, script).unwrap();
        output(Command::new("nsupdate").args(["-v", "-y", self.facts[key].as_str().unwrap()]).arg(file));
    }

    async fn until_address_is(&self, name: &str, address: Ipv4Addr) {
        let data = format!(" {:08X}", u32::from(address));
        eventually(async || match &dig(self.dns, &[name, "A"])[..] {
            [line] if line.ends_with(&data) => Ok(()),
            lines => Err(format!("{name}: {lines:?}")),
        })
        .await;
    }

    /// The stored update key authorizes a change, which the stored zone key signs.
    async fn assert_signing_and_updates_continue(&self) {
        let update = "zone signed.example.net.\nupdate add _acme-new.signed.example.net. 60 TXT new";
        self.send_update("update_key", update);

        let query = json!(["www.signed.example.net.", "A", "+dnssec"]);
        let recorded = self.answers.iter().find(|answer| answer["dig"] == query).unwrap();
        let released_tag = key_tag(&strings(&recorded["lines"])).unwrap();
        eventually(async || {
            let lines = dig(self.dns, &["_acme-new.signed.example.net.", "TXT", "+dnssec"]);
            if key_tag(&lines).as_ref() == Some(&released_tag) { Ok(()) } else { Err(format!("{lines:?}")) }
        })
        .await;
        let zone = self.list("/v2/zones?name=signed.example.net.", "zones").remove(0);
        let path = format!("/v2/zones/{}/dnssec", zone["id"].as_str().unwrap());
        eventually(async || {
            let status = self.request("admin", "GET", &path, "").body;
            if status["error"].is_null() { Ok(()) } else { Err(status.to_string()) }
        })
        .await;
    }

    async fn assert_catalog_gets_new_member(&self) {
        let zones = self.list("/v2/zones?name=gold.example.net.", "zones");
        let attributes = json!({"pool_id": zones[0]["pool_id"]});
        let zone =
            json!({"name": "gold2.example.net.", "email": "dns@example.net", "attributes": attributes});
        self.write("admin", "/v2/zones", &zone);
        eventually(async || {
            let lines = dig(self.dns, &["-y", CATALOG_KEY, "catalog.example.net.", "AXFR"]);
            let members =
                lines.iter().filter(|line| line.contains(".zones.catalog.") && line.contains(" TYPE12 "));
            if members.count() == 2 { Ok(()) } else { Err(format!("{lines:?}")) }
        })
        .await;
    }

    /// A deletion names only the instance, so its record can be found only through the stored resource.
    fn assert_sink_knows_its_resource(&self) {
        let config = self.folder.join("sink.toml");
        std::fs::write(&config, format!("{}{}", self.facts["sink_handler"].as_str().unwrap(), self.settings))
            .unwrap();
        let event = self.folder.join("event.json");
        std::fs::write(&event, instance_deleted("vm1").to_string()).unwrap();
        let report = output(ordain(&["sink", "test", "--config"]).arg(config).arg(event));
        assert!(report.contains("web.vm.example.net. A 10.0.0.7"), "{report}");
    }

    async fn until_all_active(&self) {
        eventually(async || {
            let zones = self.list("/v2/zones?limit=max", "zones");
            zones.iter().find(|zone| zone["status"] != "ACTIVE").map_or(Ok(()), |zone| Err(zone.to_string()))
        })
        .await;
    }

    /// The masters that a pool's targets had earlier. No route shows them.
    pub(crate) fn former_sources(&self) -> Vec<&str> {
        self.facts.get("former_sources").map(strings).unwrap_or_default()
    }

    pub(crate) fn greatest_released_fence(&self) -> i64 {
        self.facts["greatest_fence"].as_i64().unwrap()
    }
}

/// The key tag of the first RRSIG record in the output of [`dig`], in hex.
fn key_tag(lines: &[impl AsRef<str>]) -> Option<String> {
    let (_, data) = lines.iter().find_map(|line| line.as_ref().split_once(" TYPE46 \\# "))?;
    let hex: String = data.split(' ').skip(1).collect();
    Some(hex[32..36].to_owned())
}

fn strings(list: &Value) -> Vec<&str> {
    list.as_array().unwrap().iter().map(|item| item.as_str().unwrap()).collect()
}

fn stop(mut server: Part) {
    server.stop();
}
