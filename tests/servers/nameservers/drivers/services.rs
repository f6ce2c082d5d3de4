//! The drivers for hosted services, against `tests/support/programs/fake_dns_services.py`.

use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain::actors::worker::backends::{Backend, ZoneSpec};
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_net::http::{HttpClient, HttpRequest};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::driver_for;
use crate::suites::drivers::{self, Fixture, Masters};
use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::nameserver::snippet;
use crate::support::ports::free_port;
use crate::support::rabbitmq::certificates;
use crate::support::server::Server;
use crate::support::update::create_zone;
use crate::support::wait::{LIMIT, until_async};

pub(super) struct Fake {
    driver: &'static str,
    pub(super) at: SocketAddr,
    folder: tempfile::TempDir,
    process: Child,
}

impl Fake {
    pub(super) fn start(driver: &'static str) -> Self {
        let (at, folder) = (free_port(), tempfile::tempdir().unwrap());
        certificates(folder.path(), at);
        let script =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/support/programs/fake_dns_services.py");
        let mut command = Command::new("python3");
        command.arg(script).arg(at.port().to_string()).arg(folder.path()).stdin(Stdio::null());
        let fake = Self { driver, at, folder, process: command.spawn().unwrap() };
        let deadline = Instant::now() + LIMIT;
        while TcpStream::connect(at).is_err() {
            assert!(Instant::now() < deadline, "the fake does not start");
            std::thread::sleep(Duration::from_millis(20));
        }
        fake
    }

    /// The manual's target, with its API at `address`. Nothing is sent to the masters or to `host`.
    pub(super) fn target(&self, address: SocketAddr) -> Value {
        let text = snippet("services", self.driver).unwrap();
        let text = text.replace("api.example.net", &format!("localhost:{}", address.port()));
        let mut target = serde_yaml_ng::from_str::<Vec<Value>>(&text).unwrap().remove(0);
        target["options"]["api_ca_cert"] = json!(self.folder.path().join("ca.pem"));
        target
    }

    pub(super) async fn state(&self) -> Value {
        self.request("GET", "state").await
    }

    /// Replaces parts of the state.
    pub(super) async fn set(&self, parts: &Value) {
        self.send("POST", "state", Some(parts)).await;
    }

    pub(super) async fn request(&self, method: &str, path: &str) -> Value {
        self.send(method, path, None).await
    }

    async fn send(&self, method: &str, path: &str, body: Option<&Value>) -> Value {
        let body = body.map(|body| body.to_string().into());
        let client = HttpClient::new(Some(&self.folder.path().join("ca.pem")), LIMIT).unwrap();
        let url = format!("https://localhost:{}/test/{path}", self.at.port());
        let response = client
            .send(HttpRequest { method: method.parse().unwrap(), url, body, ..HttpRequest::default() })
            .await
            .unwrap();
        serde_json::from_slice(&response.body).unwrap()
    }
}

impl Drop for Fake {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Fixture for Fake {
    fn driver(&self, masters: Masters) -> Arc<dyn Backend> {
        let mut target = self.target(self.at);
        if masters == Masters::Second {
            target["masters"] = json!([{"host": "192.0.2.2"}, {"host": "2001:db8::2"}]);
            target["options"]["ns_group"] = "second".into();
        }
        driver_for(&target)
    }

    fn driver_at(&self, address: SocketAddr) -> Arc<dyn Backend> {
        let mut target = self.target(address);
        target["options"]["timeout"] = 1.into();
        driver_for(&target)
    }

    async fn masters_of(&self, zone: &Name) -> Option<Masters> {
        let state = self.request("GET", "state").await;
        assert_eq!(state["pending_restart"], false, "a change was not applied");
        let stored = state["zones"].get(zone.key())?.to_string();
        let has = |text: &str| stored.contains(text);
        match (
            has("192.0.2.1") || has("\"ordain\""),
            has("192.0.2.2") && has("2001:db8::2") || has("\"second\""),
        ) {
            (true, false) => Some(Masters::First),
            (false, true) => Some(Masters::Second),
            _ => panic!("unexpected masters: {stored}"),
        }
    }

    async fn add_primary(&self, zone: &Name) {
        self.request("PUT", &format!("{}/{zone}", self.driver)).await;
    }

    async fn deletions(&self) -> usize {
        serde_json::from_value(self.request("GET", "state").await["deletions"].take()).unwrap()
    }
}

/// Runs the suite, and checks that wrong credentials and an unknown certificate are reported without the secret.
async fn conforms(driver: &'static str) {
    let fake = Fake::start(driver);
    drivers::check(&fake).await.unwrap();
    let zone = ZoneSpec { id: ZoneId::random(), name: "refused.example.".parse().unwrap() };

    let wrong = fake.target(fake.at).to_string().replace("replace-this-secret", "hunter2");
    let error = driver_for(&wrong.parse().unwrap()).ensure_zone(&zone).await.unwrap_err();
    let text = error.to_string();
    assert!(!error.is_retryable() && text.contains("401") && !text.contains("hunter2"), "{text}");

    let mut untrusted = fake.target(fake.at);
    (untrusted["options"]["api_ca_cert"], untrusted["options"]["sslverify"]) = ("".into(), false.into());
    let error = driver_for(&untrusted).ensure_zone(&zone).await.unwrap_err().to_string();
    assert!(error.contains("invalid peer certificate"), "{error}");
    assert_eq!(fake.masters_of(&zone.name).await, None);
}

#[tokio::test]
async fn designate_conforms() {
    conforms("designate").await;
}

#[tokio::test]
async fn infoblox_conforms() {
    conforms("infoblox").await;
}

#[tokio::test]
async fn akamai_v2_conforms() {
    conforms("akamai_v2").await;
}

#[tokio::test]
async fn ns1_conforms() {
    conforms("ns1").await;
}

/// A pool whose target and name server are `at`.
fn pool(target: &Value, at: &Value) -> String {
    let ns_records = json!([{"hostname": "ns1.example.org.", "priority": 1}]);
    json!([{"name": "default", "ns_records": ns_records, "nameservers": [at], "targets": [target]}])
        .to_string()
}

/// A pool in which mdns on this port is the target's master, takes its NOTIFY and stands in for its name server.
pub(super) fn pool_at_mdns(mut target: Value, mdns: u16) -> String {
    let at = json!({"host": "127.0.0.1", "port": mdns});
    (target["options"]["host"], target["options"]["port"]) = ("127.0.0.1".into(), mdns.into());
    target["masters"] = json!([at]);
    pool(&target, &at)
}

#[tokio::test]
async fn infoblox_gives_each_project_a_view() {
    let (fake, folder) = (Fake::start("infoblox"), tempfile::tempdir().unwrap());
    let server = Server::serve(folder.path(), "", |mdns| {
        let mut target = fake.target(fake.at);
        // The worker would probe the manual's master if the name server lagged.
        target["masters"] = json!([]);
        let options = &mut target["options"];
        (options["multi_tenant"], options["host"], options["port"]) =
            (true.into(), "127.0.0.1".into(), mdns.into());
        pool(&target, &json!({"host": "127.0.0.1", "port": mdns}))
    });
    let zone = create_zone(&server, "example.org.");
    let project = server.until_status(&zone, "ACTIVE")["project_id"].take();
    let view = format!("default.default.{}", project.as_str().unwrap());
    assert_eq!(fake.request("GET", "state").await["zones"]["example.org."]["view"], view);

    server.delete(&zone).is(202);
    server.until(&zone, |status, _| status == 404);
    assert_eq!(fake.request("GET", "state").await["zones"], json!({}));
}

#[tokio::test]
async fn designate_driver_feeds_another_ordain() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let remote = Server::dev(folders[0].path());
    let local = Server::serve(folders[1].path(), "", |mdns| {
        let (at, endpoint) = (remote.dns(), format!("http://{}", remote.api()));
        // Without authentication, the token names a user and a project.
        let options =
            json!({"host": at.host, "port": at.port, "endpoint": endpoint, "auth_token": "user:project"});
        let masters = json!([{"host": "127.0.0.1", "port": mdns}]);
        pool(&json!({"type": "designate", "masters": masters, "options": options}), &json!(at))
    });
    let zone = create_zone(&local, "example.org.");
    local.until_status(&zone, "ACTIVE");
    let set = json!({"name": "www.example.org.", "type": "A", "records": ["192.0.2.7"]});
    local.post(&format!("{zone}/recordsets"), &set).is(202);
    local.put(&format!("{zone}/ns"), json!({"extra": ["outside.example.com."]})).is(202);
    local.patch(&format!("{zone}/soa"), json!({"minimum": 77})).is(202);
    local.until_status(&zone, "ACTIVE");
    let apex = async |kind| answer(&remote.dns(), "example.org.", kind, false).await.unwrap();
    assert!(apex(RecordType::NS).await.contains(&String::from("outside.example.com.")));
    assert!(apex(RecordType::SOA).await[0].ends_with(" 77"));
    let found = answer(&remote.dns(), "www.example.org.", RecordType::A, false).await;
    assert_eq!(found, Ok(vec![String::from("192.0.2.7")]));
    let refusal = local.put(&format!("{zone}/dnssec"), json!({"enabled": true})).is(409).body;
    assert!(refusal["message"].as_str().unwrap().contains("dnssec: true"), "{refusal}");

    local.delete(&zone).is(202);
    local.until(&zone, |status, _| status == 404);
    assert!(answer(&remote.dns(), "example.org.", RecordType::SOA, false).await.is_err());
}

/// The name server ignores NOTIFY, like a Designate whose check on port 53 fails.
#[tokio::test]
async fn designate_that_stays_behind_is_asked_to_transfer() {
    let (fake, folders) = (Fake::start("designate"), [(); 2].map(|()| tempfile::tempdir().unwrap()));
    let behind = Server::dev(folders[0].path());
    let local = Server::serve(folders[1].path(), "", |mdns| {
        let mut target = fake.target(fake.at);
        // The worker probes the masters of a server that is behind.
        target["masters"] = json!([{"host": "127.0.0.1", "port": mdns}]);
        (target["options"]["host"], target["options"]["port"]) =
            (behind.dns().host.into(), behind.dns().port.into());
        pool(&target, &json!(behind.dns()))
    });
    create_zone(&local, "example.org.");
    let was_asked =
        async || fake.request("GET", "state").await["zones"]["example.org."]["transfer_requested"] == true;
    until_async("a transfer request", was_asked).await;
}
