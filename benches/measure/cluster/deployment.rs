//! One binary as a split deployment: a process for each service, on its own database and virtual host.
//!
//! Invariant: waiting for ACTIVE sends no message, and no statement that `pg_stat_statements` counts.

use std::cell::Cell;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tokio_postgres::Statement;

use super::COARSE_POLL;
use super::counters::Servers;
use crate::changes::{UNLIMITED, pool};
use crate::http::Client;
use crate::support::part::{Part, Surroundings};
use crate::support::ports::free_port;
use crate::support::wait::LIMIT;

/// The producer is not on a change's path, but its recovery adds work when propagation is slow.
pub(super) const SERVICES: [&str; 5] = ["api", "central", "worker", "mdns", "producer"];
const ANY_PENDING: &str =
    "SELECT EXISTS (SELECT FROM zones WHERE propagated_generation < generation OR status <> 'ACTIVE')";

pub(super) struct Deployment {
    pub(super) api: SocketAddr,
    /// In the order of [`SERVICES`].
    pub(super) parts: Vec<Part>,
    /// The benchmark's own connection to the deployment's database.
    pub(super) database: tokio_postgres::Client,
    any_pending: Statement,
    /// The path and the name of each zone.
    zones: Vec<(String, String)>,
    /// The number of changes so far, which selects the next zone and makes names unique.
    changes: Cell<usize>,
    _folder: tempfile::TempDir,
}

impl Deployment {
    /// Starts `program`, creates `zones` zones and waits until they are ACTIVE. mdns is the name server.
    pub(super) async fn start(servers: &Servers, program: &str, zones: usize) -> Self {
        let name = format!("d{}", uuid::Uuid::new_v4().simple());
        let admin = servers.postgres.client("postgres").await;
        admin.batch_execute(&format!("CREATE DATABASE {name}")).await.unwrap();
        let database = servers.postgres.client(&name).await;
        database.batch_execute("SET pg_stat_statements.track = 'none'").await.unwrap();
        database.batch_execute("CREATE EXTENSION pg_stat_statements").await.unwrap();
        servers.rabbit.control(&["add_vhost", &name]);
        servers.rabbit.control(&["set_permissions", "-p", &name, "guest", ".*", ".*", ".*"]);

        let (folder, api, dns) = (tempfile::tempdir().unwrap(), free_port(), free_port());
        let nameserver = format!("    - {{host: 127.0.0.1, port: {}}}\n", dns.port());
        std::fs::write(folder.path().join("pools.yaml"), pool(&nameserver, "    - {type: native}\n"))
            .unwrap();
        let settings = format!(
            r#"api.listen = ["{api}"]
mdns.listen = ["{dns}"]
database.url = "{url}"
coordinator.state_path = "{path}/coordinator"
pools.file = "{path}/pools.yaml"
metrics.enabled = true
transport.kind = "amqp"
transport.amqp.urls = ["amqp://guest:guest@{broker}/{name}"]
transport.amqp.quorum_queues = true
{UNLIMITED}"#,
            url = servers.postgres.url(&name),
            path = folder.path().display(),
            broker = servers.rabbit.address(),
        );
        let surroundings = Surroundings { program: Some(program.to_owned()), ..Surroundings::default() };
        let start =
            |service| Part::start_in(folder.path(), service, service, &settings, surroundings.clone());
        let mut parts = Vec::from(SERVICES.map(start));
        for part in &mut parts {
            part.until_ready();
        }

        let (mut client, mut created) = (Client::connect(api).await, Vec::new());
        for number in 0..zones {
            let zone = format!("zone{number}.example.");
            created.push((client.create_zone(&zone).await, zone));
        }
        let any_pending = database.prepare(ANY_PENDING).await.unwrap();
        let changes = Cell::new(0);
        let deployment = Self { api, parts, database, any_pending, zones: created, changes, _folder: folder };
        deployment.until_active(COARSE_POLL).await;
        deployment
    }

    /// Creates a recordset in the next of the first `zones` zones.
    pub(super) async fn change(&self, client: &mut Client, zones: usize) {
        let number = self.changes.replace(self.changes.get() + 1);
        let (path, zone) = &self.zones[number % zones];
        client.create_address(path, &format!("host-{number}.{zone}")).await;
    }

    /// Polls the database until every zone is ACTIVE.
    pub(super) async fn until_active(&self, interval: Duration) {
        let begun = Instant::now();
        while self.database.query_one(&self.any_pending, &[]).await.unwrap().get::<_, bool>(0) {
            assert!(begun.elapsed() < LIMIT, "zones stay pending");
            sleep(interval).await;
        }
    }
}
