//! `/healthcheck` while the database's file system is full, and after space is freed. Mounting it needs root.

use std::process::Command;
use std::time::Duration;

use hickory_proto::rr::RecordType;
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};
use crate::support::dns::answer;
use crate::support::netns::SmallDisk;
use crate::support::ports::free_port;
use crate::support::server::{Server, run};

const SETTINGS: &str = "health.detailed = true\ncentral.quotas = {zones = -1}\n";
/// In MiB.
const DISK_SIZE: usize = 64;

/// Fills the disk twice. Each time, health must fail with `cause`, and return without a client's write.
fn assert_health_follows_disk(server: &Server, disk: &SmallDisk, cause: &str) {
    let mut zones = (0..10_000).map(|n| json!({"name": format!("z{n}.example."), "email": "a@example.org"}));
    for _ in 0..2 {
        disk.fill();
        let mut statuses = zones.by_ref().map(|zone| server.post("/v2/zones", &zone).status);
        assert_eq!(statuses.find(|status| *status != 202), Some(503), "{}", server.log());
        server.until("/healthcheck", |status, _| status == 503);
        let health = server.api().with_headers(&[("Accept", "application/json")]).get("/healthcheck");
        assert!(health.status == 503 && health.text.contains(cause), "{health:?}");
        server.get("/v2/zones").is(200);

        disk.empty();
        server.until("/healthcheck", |status, _| status == 200);
        let zone = server.request("POST", "/v2/zones", zones.next().as_ref()).is(202).body;
        server.until_status(&format!("/v2/zones/{}", zone["id"].as_str().unwrap()), "ACTIVE");
    }
}

#[test]
fn health_follows_the_disk_of_sqlite() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let disk = SmallDisk::under(&data, DISK_SIZE);
    let url = format!("sqlite:{}/ordain.db", data.display());
    let server = Server::on_database_with(folder.path(), &url, SETTINGS);
    assert_health_follows_disk(&server, &disk, "disk is full");
}

#[tokio::test]
async fn server_starts_on_a_full_disk_and_resumes_once_there_is_room() {
    for stop in [Server::terminate, Server::kill] {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("data");
        let disk = SmallDisk::under(&data, DISK_SIZE);
        let url = format!("sqlite:{}/ordain.db", data.display());
        // The coordinator's folder goes to the small disk too, but the log does not.
        std::fs::create_dir(data.join("coordinator")).unwrap();
        std::os::unix::fs::symlink(data.join("coordinator"), folder.path().join("coordinator")).unwrap();
        let mut server = Server::on_database_with(folder.path(), &url, SETTINGS);
        let create = |server: &Server, n: u32| {
            server.post("/v2/zones", json!({"name": format!("z{n}.example."), "email": "a@example.org"}))
        };
        let zone = create(&server, 0).is(202).body;
        server.until_status(&format!("/v2/zones/{}", zone["id"].as_str().unwrap()), "ACTIVE");
        stop(&mut server);
        disk.fill();

        server.start_until(Duration::from_secs(60), |server| server.get("/healthcheck/dns").status == 200);
        assert_eq!(answer(&server.dns(), "z0.example.", RecordType::SOA, false).await.unwrap().len(), 1);
        assert_eq!((1..10_000).map(|n| create(&server, n).status).find(|status| *status != 202), Some(503));

        disk.empty();
        server.until("/healthcheck", |status, _| status == 200);
        let zone = create(&server, 10_000).is(202).body;
        server.until_status(&format!("/v2/zones/{}", zone["id"].as_str().unwrap()), "ACTIVE");
        let config = folder.path().join("ordain.toml");
        run(&["db", "status", "--config", config.to_str().unwrap()]).unwrap();
    }
}

#[tokio::test]
async fn probes_of_the_kubernetes_manifest_pass_while_only_writes_fail() {
    let manifest = include_str!("../../../../packaging/kubernetes.yaml").split("\n---\n").next().unwrap();
    let manifest: Value = serde_yaml_ng::from_str(manifest).unwrap();
    let container = manifest["spec"]["template"]["spec"]["containers"][0].as_object().unwrap();
    let probes: Vec<_> = container.iter().filter(|(key, _)| key.ends_with("Probe")).collect();
    assert!(!probes.is_empty());

    let (folder, health) = (tempfile::tempdir().unwrap(), free_port());
    let data = folder.path().join("data");
    let disk = SmallDisk::under(&data, DISK_SIZE);
    let url = format!("sqlite:{}/ordain.db", data.display());
    let server =
        Server::on_database_with(folder.path(), &url, &format!("health.listen = ['{health}']\n{SETTINGS}"));
    let create = |n: u32| {
        server.post("/v2/zones", json!({"name": format!("z{n}.example."), "email": "a@example.org"}))
    };
    let zone = create(0).is(202).body;
    server.until_status(&format!("/v2/zones/{}", zone["id"].as_str().unwrap()), "ACTIVE");

    disk.fill();
    assert_eq!((1..10_000).map(|n| create(n).status).find(|status| *status != 202), Some(503));
    server.until("/healthcheck", |status, _| status == 503);
    for (name, probe) in probes {
        assert_eq!(probe["httpGet"]["port"], "health", "{name}");
        health.get(probe["httpGet"]["path"].as_str().unwrap()).is(200);
    }
    assert_eq!(answer(&server.dns(), "z0.example.", RecordType::SOA, false).await.unwrap().len(), 1);
}

mod postgres {
    use super::*;
    use crate::support::postgres::Postgres;

    /// The WAL is on another file system. If that one is full, the server stops.
    #[tokio::test]
    async fn health_follows_the_disk_of_the_tablespace() {
        let (folder, data) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let disk = SmallDisk::under(data.path(), DISK_SIZE);
        assert!(Command::new("chown").arg("postgres").arg(data.path()).status().unwrap().success());
        let postgres = Postgres::start(&[]);
        let admin = postgres.client("postgres").await;
        let tablespace = format!("CREATE TABLESPACE small LOCATION '{}'", data.path().display());
        admin.batch_execute(&tablespace).await.unwrap();
        admin.batch_execute("CREATE DATABASE small TABLESPACE small").await.unwrap();
        let server = Server::on_database_with(folder.path(), &postgres.url("small"), SETTINGS);
        assert_health_follows_disk(&server, &disk, "No space left on device");
    }
}
