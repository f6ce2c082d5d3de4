//! Dynamic updates (RFC 2136) a second, compared with a dynamic zone of BIND 9 in the same run.
//!
//! Both servers sync each update to disk, and serve it, before they answer. They take turns, which cancels drift in machine speed.

use std::time::Duration;

use futures::future::join_all;
use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;
use serde_json::json;
use tokio::time::Instant;

use crate::changes::UNLIMITED;
use crate::support::bind::Bind;
use crate::support::dns::answer;
use crate::support::server::Server;
use crate::support::update::{ANY, IN, Updater, create_key, create_zone, txt};
use crate::table::Table;

const CLIENTS: usize = 16;
const TURNS: u32 = 5;
const TURN: Duration = Duration::from_secs(1);
const ZONE: &str = "dynamic.example.";
/// The name of the key that the test server of BIND has already.
const KEY: &str = "ordain";

/// One server's clients and results.
struct Side {
    port: u16,
    clients: Vec<Updater>,
    latencies: Vec<Duration>,
    took: Duration,
}

impl Side {
    async fn connect(port: u16, secret: &str) -> Self {
        let clients = join_all((0..CLIENTS).map(|_| Updater::connect(port, ZONE, KEY, secret))).await;
        Self { port, clients, latencies: Vec::new(), took: Duration::ZERO }
    }

    /// Sends updates for one turn, and returns the names and texts that the clients wrote last.
    async fn turn(&mut self, turn: u32, replaces: bool) -> Vec<(String, String)> {
        let started = Instant::now();
        let run = async |(number, client): (usize, &mut Updater)| {
            let mut latencies = Vec::new();
            loop {
                let text = format!("t{turn}-{}", latencies.len());
                let name =
                    if replaces { format!("c{number}.{ZONE}") } else { format!("{text}-c{number}.{ZONE}") };
                let operations = [txt(&name, ANY, 0, ""), txt(&name, IN, 60, &text)];
                let sent = Instant::now();
                assert_eq!(client.send(&[], &operations[usize::from(!replaces)..]).await, 0);
                latencies.push(sent.elapsed());
                if started.elapsed() >= TURN {
                    return (latencies, (name, text));
                }
            }
        };
        let (latencies, last): (Vec<_>, _) =
            join_all(self.clients.iter_mut().enumerate().map(run)).await.into_iter().unzip();
        self.took += started.elapsed();
        self.latencies.extend(latencies.concat());
        last
    }

    async fn expect_served(&self, records: Vec<(String, String)>) {
        for (name, text) in records {
            let served = answer(&HostPort::new("127.0.0.1", self.port), &name, RecordType::TXT, false).await;
            assert_eq!(served, Ok(vec![text]), "{name}");
        }
    }

    fn result(mut self) -> String {
        self.latencies.sort();
        let count = self.latencies.len();
        let at = |share: usize| self.latencies[count * share / 100].as_secs_f64() * 1000.0;
        format!("{:.0}, {:.1} / {:.1} ms", count as f64 / self.took.as_secs_f64(), at(50), at(99))
    }
}

pub(crate) async fn measure(table: &mut Table) {
    table.compare(&["Updates a second from 16 clients, median / 99th percentile", "ours, SQLite", "BIND 9"]);
    for (what, replaces) in [("add a record at a new name", false), ("replace a record", true)] {
        let folder = tempfile::tempdir().unwrap();
        let server = Server::serve_natively(folder.path(), UNLIMITED);
        let zone = create_zone(&server, ZONE);
        let secret = create_key(&server, &zone, &json!({ "name": KEY }));
        let bind = Bind::start();
        let file =
            "$TTL 300\n@ SOA ns.example.net. admin.example.org. 1 3600 600 86400 60\n@ NS ns.example.net.\n";
        std::fs::write(bind.folder().join("dynamic.zone"), file).unwrap();
        let options = format!("{{ type primary; file \"dynamic.zone\"; allow-update {{ key {KEY}; }}; }};");
        bind.control(&["addzone", ZONE, &options]).unwrap();
        let mut ours = Side::connect(server.dns().port, &secret).await;
        let mut theirs = Side::connect(bind.dns().port(), &bind.secret()).await;
        for turn in 0..TURNS {
            let written = ours.turn(turn, replaces).await;
            ours.expect_served(written).await;
            server.until_status(&zone, "ACTIVE");
            let written = theirs.turn(turn, replaces).await;
            theirs.expect_served(written).await;
        }
        table.beside(vec![what.to_owned(), ours.result(), theirs.result()]);
    }
}
