//! Equivalent workloads for Ordain's API and the PowerDNS API.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::files::{head, import};
use crate::http::{Client, Load, repeat_with};
use crate::support::wait::LIMIT;

const SPAN: Duration = Duration::from_secs(3);
pub(crate) const CLIENTS: usize = 16;
/// Recordsets in the zone used for pagination, excluding SOA and NS.
const MANY: usize = 10_000;
const PAGE: usize = 100;
/// Recordsets per PATCH request when filling a PowerDNS zone.
const PATCH_BATCH_SIZE: usize = 1000;

/// The workloads of [`Api::measure`], each run with [`CLIENTS`] concurrent clients.
pub(crate) const ROWS: [&str; 7] = [
    "creations of recordsets in one zone",
    "creations of recordsets in 16 zones",
    "creations of zones",
    "GETs of a zone by id",
    "GETs of a recordset by id",
    "GETs of a list of 20 recordsets",
    "GETs of a page of 100 of 10 000 recordsets (PowerDNS: of the zone)",
];

/// Number of write workloads, which come first in [`ROWS`].
const WRITE_ROWS: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Api {
    Ours,
    PowerDns,
}

#[derive(Debug, Clone)]
struct Zone {
    path: String,
    name: String,
}

/// A server under test.
#[derive(Debug)]
struct Side {
    server: SocketAddr,
    /// One zone for each of [`CLIENTS`] clients. Further clients share them.
    zones: Vec<Zone>,
    /// Request paths for each read workload.
    readings: Vec<Vec<String>>,
}

impl Api {
    /// Runs each workload in [`ROWS`] for [`SPAN`] and checks every response.
    pub(crate) async fn measure(self, server: SocketAddr) -> Vec<Load> {
        self.by_turns(&[server], CLIENTS, 1, SPAN).await.concat().concat()
    }

    /// Runs each workload in `rounds` rounds that alternate between the servers. Results are indexed by row, round and
    /// server.
    pub(crate) async fn by_turns(
        self,
        servers: &[SocketAddr],
        clients: usize,
        rounds: usize,
        span: Duration,
    ) -> Vec<Vec<Vec<Load>>> {
        let mut sides = Vec::new();
        for &server in servers {
            let (mut client, mut zones) = (self.client(server).await, Vec::new());
            for number in 0..CLIENTS {
                zones.push(self.create_zone(&mut client, format!("own{number}.example.")).await);
            }
            sides.push(Side { server, zones, readings: Vec::new() });
        }
        let mut rows = Vec::new();
        for row in 0..ROWS.len() {
            for side in sides.iter_mut().filter(|_| row == WRITE_ROWS) {
                let mut client = self.client(side.server).await;
                let filled = self.filled(&mut client, "filled.example.".to_owned()).await;
                side.readings = self.readings(&mut client, &side.zones[1], &filled).await;
            }
            let mut loads = vec![Vec::new(); rounds];
            for (round, loads) in loads.iter_mut().enumerate() {
                for side in &sides {
                    loads.push(self.load(side, clients, row, round, span).await);
                }
            }
            rows.push(loads);
        }
        rows
    }

    /// Runs one round of one workload.
    async fn load(self, side: &Side, clients: usize, row: usize, round: usize, span: Duration) -> Load {
        let clients = futures::future::join_all((0..clients).map(|_| self.client(side.server))).await;
        let load = repeat_with(clients, span, |mut client, number, turn| async move {
            match row {
                0 | 1 => {
                    let zone = &side.zones[if row == 0 { 0 } else { number % CLIENTS }];
                    let name = format!("set{row}-{round}-{number}-{turn}.{}", zone.name);
                    self.create_address(&mut client, zone, &name).await;
                }
                2 => {
                    self.create_zone(&mut client, format!("new{round}-{number}-{turn}.many.example.")).await;
                }
                _ => {
                    let paths = &side.readings[row - WRITE_ROWS];
                    client.expect(200, "GET", &paths[(number + turn) % paths.len()], "").await;
                }
            }
            client
        });
        let load = load.await;
        self.settle(&mut self.client(side.server).await).await;
        load
    }

    async fn client(self, server: SocketAddr) -> Client {
        let headers = if self == Self::Ours { "" } else { "X-API-Key: measured\r\n" };
        Client::with_headers(server, headers).await
    }

    async fn create_zone(self, client: &mut Client, name: String) -> Zone {
        if self == Self::Ours {
            return Zone { path: client.create_zone(&name).await, name };
        }
        let zones = "/api/v1/servers/localhost/zones";
        let body = format!(r#"{{"name": "{name}", "kind": "Native", "nameservers": ["ns1.example.org."]}}"#);
        insist(client, 201, "POST", zones, &body).await;
        Zone { path: format!("{zones}/{name}"), name }
    }

    async fn create_address(self, client: &mut Client, zone: &Zone, name: &str) {
        match self {
            Self::Ours => client.create_address(&zone.path, name).await,
            Self::PowerDns => patch(client, zone, std::iter::once(name.to_owned())).await,
        }
    }

    /// Creates a zone with [`MANY`] recordsets.
    async fn filled(self, client: &mut Client, name: String) -> Zone {
        let hosts: Vec<_> = (0..MANY).map(|number| format!("host-{number}.{name}")).collect();
        if self == Self::PowerDns {
            let zone = self.create_zone(client, name).await;
            for hosts in hosts.chunks(PATCH_BATCH_SIZE) {
                patch(client, &zone, hosts.iter().cloned()).await;
            }
            return zone;
        }
        let hosts: String = hosts.iter().map(|host| format!("{host} A 192.0.2.1\n")).collect();
        let id = import(client, &format!("{}{hosts}", head(&name))).await;
        self.settle(client).await;
        Zone { path: format!("/v2/zones/{id}"), name }
    }

    /// The paths that each read workload cycles through.
    async fn readings(self, client: &mut Client, zone: &Zone, filled: &Zone) -> Vec<Vec<String>> {
        let path = &zone.path;
        if self == Self::PowerDns {
            let one = format!("{path}?rrset_name=set1-0-1-0.{}&rrset_type=A", zone.name);
            let small = self.create_zone(client, format!("small.{}", zone.name)).await;
            for number in 0..18 {
                self.create_address(client, &small, &format!("host-{number}.{}", small.name)).await;
            }
            return [format!("{path}?rrsets=false"), one, small.path, filled.path.clone()]
                .map(|path| vec![path])
                .into();
        }
        let list = client.expect(200, "GET", &format!("{path}/recordsets?limit=20"), "").await;
        let list: Value = serde_json::from_slice(&list).unwrap();
        let sets = list["recordsets"].as_array().unwrap().iter();
        let sets = sets.map(|set| format!("{path}/recordsets/{}", set["id"].as_str().unwrap())).collect();
        let mut pages = vec![format!("{}/recordsets?limit={PAGE}", filled.path)];
        loop {
            let page = client.expect(200, "GET", pages.last().unwrap(), "").await;
            let page: Value = serde_json::from_slice(&page).unwrap();
            assert_eq!(page["metadata"]["total_count"], MANY + 2);
            match page["links"]["next"].as_str() {
                Some(next) => pages.push(next[next.find("/v2/").unwrap()..].to_owned()),
                None => break,
            }
        }
        assert_eq!(pages.len(), MANY / PAGE + 1);
        vec![vec![path.clone()], sets, vec![format!("{path}/recordsets?limit=20")], pages]
    }

    /// Waits for propagation to finish, so that it does not affect the next workload.
    async fn settle(self, client: &mut Client) {
        if self == Self::Ours {
            settled(client).await;
        }
    }
}

/// Waits until no zone is PENDING and returns the time taken.
pub(crate) async fn settled(client: &mut Client) -> Duration {
    let begun = Instant::now();
    loop {
        let answer = client.expect(200, "GET", "/v2/zones?status=PENDING&limit=1", "").await;
        let list: Value = serde_json::from_slice(&answer).unwrap();
        if list["zones"].as_array().unwrap().is_empty() {
            return begun.elapsed();
        }
        assert!(begun.elapsed() < LIMIT, "zones stay pending");
        sleep(Duration::from_millis(5)).await;
    }
}

async fn patch(client: &mut Client, zone: &Zone, names: impl Iterator<Item = String>) {
    let sets: Vec<_> = names
        .map(|name| {
            format!(
                r#"{{"name": "{name}", "type": "A", "ttl": 3600, "changetype": "REPLACE", "records": [{{"content": "192.0.2.1", "disabled": false}}]}}"#
            )
        })
        .collect();
    let body = format!(r#"{{"rrsets": [{}]}}"#, sets.join(", "));
    insist(client, 204, "PATCH", &zone.path, &body).await;
}

/// Retries a PowerDNS request on status 500, which it returns while another request has the database locked.
async fn insist(client: &mut Client, wanted: u16, method: &str, path: &str, body: &str) {
    let begun = Instant::now();
    loop {
        match client.send(method, path, body).await {
            (status, _) if status == wanted => return,
            (500, _) if begun.elapsed() < LIMIT => {}
            (status, answer) => panic!("{method} {path}: {status} {}", String::from_utf8_lossy(&answer)),
        }
    }
}
