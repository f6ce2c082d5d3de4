//! Maintenance mode and the rate limit apply to dynamic updates, and each project has a share of the journal.

use futures::future::join_all;
use serde_json::json;
use tokio::time::Instant;

use crate::support::client::{Client as _, Scope as _};
use crate::support::journal;
use crate::support::server::Server;
use crate::support::update::{IN, Updater, txt};

const SERVFAIL: u8 = 2;

/// A zone with the update key `k`.
struct Zone {
    name: &'static str,
    project: &'static str,
    path: String,
    secret: String,
}

impl Zone {
    fn create(server: &Server, project: &'static str, name: &'static str) -> Self {
        let post = |path: &str, body: serde_json::Value| {
            server.api().acting_as(project, "admin").post(path, body).body
        };
        let zone = post("/v2/zones", json!({"name": name, "email": "a@example.org"}));
        let path = format!("/v2/zones/{}", zone["id"].as_str().unwrap());
        let key = post(&format!("{path}/update_keys"), json!({"name": "k"}));
        Self { name, project, path, secret: key["secret"].as_str().unwrap().to_owned() }
    }

    async fn add(&self, server: &Server, number: usize) -> u8 {
        let mut client = Updater::connect(server.dns().port, self.name, "k", &self.secret).await;
        client.send(&[], &[txt(&format!("n{number}.{}", self.name), IN, 60, "text")]).await
    }

    fn added(&self, server: &Server) -> usize {
        let path = format!("{}/recordsets?type=TXT&limit=max", self.path);
        server.api().acting_as(self.project, "admin").get(&path)["recordsets"].as_array().unwrap().len()
    }
}

#[tokio::test]
async fn maintenance_mode_pauses_updates() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), "api.maintenance_mode = true\n");
    let zone = Zone::create(&server, "p1", "example.org.");
    assert_eq!((zone.add(&server, 0).await, zone.added(&server)), (SERVFAIL, 0));
    server.until("/healthcheck", |_, _| server.log().contains("paused for maintenance"));
}

#[tokio::test]
async fn rate_limit_delays_and_then_rejects_the_updates_of_one_project() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), "api.rate_limit = 4\napi.rate_burst = 8\n");
    let zones = ["a.example.", "b.example."].map(|name| Zone::create(&server, "p1", name));
    let other = Zone::create(&server, "p2", "c.example.");

    let started = Instant::now();
    let flood = join_all((0..60).map(|number| zones[number % 2].add(&server, number)));
    let (codes, others) = tokio::join!(flood, join_all((0..8).map(|number| other.add(&server, number))));
    let count = |wanted: u8| codes.iter().filter(|code| **code == wanted).count();
    let allowed = 8 + 4 * usize::try_from(started.elapsed().as_secs() + 1).unwrap();
    assert!((12..=allowed).contains(&count(0)) && count(0) + count(SERVFAIL) == 60, "{codes:?}");
    assert_eq!(zones[0].added(&server) + zones[1].added(&server), count(0));
    assert_eq!(others, [0; 8]);

    for number in 100..106 {
        assert_eq!(
            zones[0].add(&server, number).await,
            0,
            "a client that waits for each answer is only delayed"
        );
    }
}

#[test]
fn busy_project_loses_only_its_own_history() {
    let folder = tempfile::tempdir().unwrap();
    journal::busy_project_loses_only_its_own_history(&Server::serve_natively(
        folder.path(),
        journal::SETTINGS,
    ));
}
