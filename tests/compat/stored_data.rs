//! Databases written by the release give the answers that the release gave, and work continues on them.
//!
//! Each is first served without worker and producer, as when it was recorded, so that its pending changes stay
//! pending. Then all services start and must finish what the release left.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::fixture::{self, differences, dig, eventually, ordain, output};
use crate::raft_folder;
use crate::support::neutron::Neutron;
use crate::support::part::{Part, ask};
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;

const GREATEST_FENCE: &str = "SELECT MAX(token) FROM fences";

/// The current binary on a copy of a fixture.
struct Upgraded {
    folder: PathBuf,
    settings: String,
    api: SocketAddr,
    dns: SocketAddr,
    /// The first line of the record: tokens, pools and other facts about the data.
    facts: Value,
    answers: Vec<Value>,
    _neutron: Neutron,
}

impl Upgraded {
    fn new(folder: &Path, record: &str, database: &str) -> Self {
        let mut answers = fixture::json_lines(record);
        let facts = answers.remove(0);
        let mut neutron = Neutron::start(folder);
        let ip = |field: &str| facts["floating_ip"][field].as_str().unwrap();
        neutron.has(&[("R1", &[(ip("id"), ip("floating_ip_address"), ip("project_id"))])]);
        let (api, dns) = (free_port(), free_port());
        let settings = format!(
            "api.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\ndatabase.url = \"{database}\"\n\
             coordinator.state_path = \"{}/coordinator\"\nneutron.endpoints = [\"R1|{}\"]\n{}",
            folder.display(),
            neutron.url("R1"),
            fixture::text("ordain.toml")
        );
        Self { folder: folder.to_owned(), settings, api, dns, facts, answers, _neutron: neutron }
    }

    fn request(&self, caller: &str, method: &str, path: &str, body: &str) -> (u16, Value) {
        let token = self.facts["tokens"][caller].as_str().unwrap();
        let all_projects = if caller == "admin" { "True" } else { "False" };
        let headers = [("X-Auth-Token", token), ("X-Auth-All-Projects", all_projects)];
        let answer = ask(self.api, method, path, &headers, body).unwrap();
        (answer.status, serde_json::from_str(&answer.body).unwrap_or_else(|_| answer.body.into()))
    }

    fn write(&self, caller: &str, path: &str, body: &Value) {
        let (status, answer) = self.request(caller, "POST", path, &body.to_string());
        assert!((200..300).contains(&status), "POST {path}: {answer}");
    }

    fn list(&self, path: &str, field: &str) -> Vec<Value> {
        let (status, mut page) = self.request("admin", "GET", path, "");
        assert_eq!(status, 200, "{page}");
        serde_json::from_value(page[field].take()).unwrap()
    }

    /// Repeats every recorded request, and then points the pools at this test's name server.
    async fn assert_recorded_answers(&self) {
        let mut server = Part::start(&self.folder, "reader", "api,central,mdns", &self.settings);
        fixture::until_serving(&mut server, self.api).await;
        let mut found = Vec::new();
        for recorded in &self.answers {
            if let Some(path) = recorded["get"].as_str() {
                let (status, body) = self.request(recorded["caller"].as_str().unwrap(), "GET", path, "");
                found.extend(differences(&format!("status of {path}"), &recorded["status"], &status.into()));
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
        assert!(found.is_empty(), "{}", found.join("\n"));

        // The name server decrypts the sealed secrets, too.
        let keys = self.list("/v2/tsigkeys", "tsigkeys");
        for (name, zone) in [("zone-key", "example.org."), ("pool-key", "gold.example.net.")] {
            let secret = keys.iter().find(|key| key["name"] == name).unwrap()["secret"].as_str().unwrap();
            let signed = dig(self.dns, &["-y", &format!("hmac-sha256:{name}:{secret}"), zone, "SOA"]);
            assert_eq!((signed.len(), signed), (1, dig(self.dns, &[zone, "SOA"])), "{name}");
        }

        let file = self.folder.join("pools.yaml");
        let pools = fixture::text("pools.yaml").replace("DNS_PORT", &self.dns.port().to_string());
        std::fs::write(&file, pools).unwrap();
        output(ordain(&["pool", "update", "--config"]).arg(server.config()).arg("--file").arg(file));
        stop(server);
    }

    /// Runs all services until what the release left pending, and new writes, are published.
    async fn assert_work_continues(&self, coordinator: &str) {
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
        stop(server);
    }

    async fn until_all_active(&self) {
        eventually(async || {
            let zones = self.list("/v2/zones?limit=max", "zones");
            zones.iter().find(|zone| zone["status"] != "ACTIVE").map_or(Ok(()), |zone| Err(zone.to_string()))
        })
        .await;
    }

    fn greatest_released_fence(&self) -> i64 {
        self.facts["greatest_fence"].as_i64().unwrap()
    }
}

fn strings(list: &Value) -> Vec<&str> {
    list.as_array().unwrap().iter().map(|item| item.as_str().unwrap()).collect()
}

fn stop(mut server: Part) {
    server.terminate();
    assert!(server.until_ended().success(), "{}", server.log());
}

#[tokio::test]
async fn sqlite_folder_opens_with_all_its_content() {
    let folder = fixture::unpack("sqlite.tar.gz");
    let file = folder.path().join("ordain.db");
    let upgraded = Upgraded::new(folder.path(), "sqlite.jsonl", &format!("sqlite:{}", file.display()));
    let reserved = coordinator::last_token(&folder.path().join("coordinator/tokens")).unwrap().unwrap();
    assert!(reserved.as_i64() >= upgraded.greatest_released_fence());

    upgraded.assert_recorded_answers().await;
    upgraded.assert_work_continues("").await;

    let database = rusqlite::Connection::open(file).unwrap();
    let fence: i64 = database.query_row(GREATEST_FENCE, [], |row| row.get(0)).unwrap();
    assert!(fence > reserved.as_i64());
}

#[tokio::test]
async fn postgres_dump_and_raft_folder_open_with_all_their_content() {
    let url = Postgres::shared().database().await;
    let (database, connection) = tokio_postgres::connect(&url, tokio_postgres::NoTls).await.unwrap();
    tokio::spawn(connection);
    database.batch_execute(&fixture::text("postgres.sql")).await.unwrap();
    // The dump clears it.
    database.batch_execute("RESET search_path").await.unwrap();
    let folder = fixture::unpack("raft.tar.gz");
    let upgraded = Upgraded::new(folder.path(), "postgres.jsonl", &url);

    upgraded.assert_recorded_answers().await;
    // The killed producer's lease outlasts this test: its shards are free only if the file `seats` is read.
    let listen = free_port();
    let raft = format!(
        "coordinator.kind = \"raft\"\ncoordinator.raft.name = \"kept\"\ncoordinator.raft.listen = \"{listen}\"\n\
         coordinator.raft.peers = [\"{listen}\"]\ncoordinator.raft.secret = \"the secret of the fixture\"\n"
    );
    upgraded.assert_work_continues(&raft).await;

    let fence: i64 = database.query_one(GREATEST_FENCE, &[]).await.unwrap().get(0);
    assert!(fence > upgraded.greatest_released_fence());
    // A cluster that had lost its log would also get above the database's tokens, but by a new incarnation.
    let ((node, status), recorded) = (raft_folder::open(folder.path()).await, raft_folder::recorded());
    assert_eq!(
        json!([status.cluster, status.incarnation]),
        json!([recorded["cluster"], recorded["incarnation"]])
    );
    node.stop().await;
}
