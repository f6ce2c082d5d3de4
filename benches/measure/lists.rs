//! Lists at two database sizes, and one project's latency while another searches. Both on SQLite and on PostgreSQL.
//!
//! `ORDAIN_MEASURE_ZONES` sets the smaller size; the larger is ten times that. The run fails if a list takes more than
//! twice as long at the larger size and more than 20 ms, or if the searches make the other project's list take more than
//! five times as long and more than 50 ms.

use std::cell::Cell;
use std::net::SocketAddr;
use std::time::Duration;

use futures::future::{join, join_all};
use ordain_store::Store;
use serde_json::Value;
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

use crate::http::Client;
use crate::seasoned::seasoned;
use crate::support::filled::{self, HOSTS};
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::server::run;
use crate::table::{Table, millis};

const DEFAULT_ZONES: u32 = 10_000;
const SAMPLES: usize = 21;
const SEARCHES: usize = 24;
/// How long the other project's latency is sampled, with and without searches.
const SPAN: Duration = Duration::from_secs(5);
const BUSY: &str = "X-Auth-Project-ID: busy\r\n";
const OTHER: &str = "X-Auth-Project-ID: other\r\n";
const ADMIN: &str = "X-Auth-Project-ID: other\r\nX-Auth-All-Projects: true\r\n";

/// The API and central on a filled database. The project `busy` has `zones` zones of ten recordsets. `other` has one of
/// three, and one with as many recordsets as `busy` has zones.
struct Deployment {
    zones: u32,
    api: SocketAddr,
    _server: Part,
    _folder: TempDir,
}

impl Deployment {
    async fn start(zones: u32, postgres: Option<&Postgres>) -> Self {
        let (folder, api, begun) = (tempfile::tempdir().unwrap(), free_port(), Instant::now());
        let url = match postgres {
            Some(postgres) => postgres.database().await,
            None => format!("sqlite:{}/ordain.db", folder.path().display()),
        };
        // The binary makes the schema, because an earlier release refuses a later one.
        let config = folder.path().join("migrate.toml");
        std::fs::write(&config, format!("database.url = \"{url}\"\n")).unwrap();
        run(&["db", "migrate", "--config", &config.to_string_lossy()]).unwrap();
        let store = Store::open(&url).await.unwrap();
        filled::zones(&store, "busy", 0..zones, HOSTS).await;
        filled::zones(&store, "other", zones..zones + 1, 1).await;
        filled::zones(&store, "other", zones + 1..zones + 2, zones - 2).await;
        drop(store);
        if let Some(postgres) = postgres {
            let name = url.rsplit('/').next().unwrap().split('?').next().unwrap();
            postgres.client(name).await.batch_execute("VACUUM ANALYZE").await.unwrap();
        }
        eprintln!("{zones} zones written in {:?}", begun.elapsed());
        let settings = format!(
            "api.listen = [\"{api}\"]\ndatabase.url = \"{url}\"\ncoordinator.state_path = \"{}/coordinator\"\n",
            folder.path().display()
        );
        let mut server = Part::start(folder.path(), "lists", "api,central", &settings);
        server.until_ready();
        Self { zones, api, _server: server, _folder: folder }
    }

    /// The requests to time: a label, the caller, the path and the expected total.
    fn requests(&self) -> Vec<(String, &'static str, String, u32)> {
        let (zones, sets) = (self.zones, self.zones * (HOSTS + 2));
        let mut all = vec![
            ("/v2/zones?name=z77.example.".to_owned(), 1),
            ("/v2/recordsets?name=host-3.z77.example.".to_owned(), 1),
            (format!("/v2/recordsets?data={}", filled::address(77, 3)), 1),
            ("/v2/recordsets".to_owned(), sets),
            ("/v2/zones".to_owned(), zones),
            ("/v2/zones?status=ACTIVE".to_owned(), zones),
            ("/v2/recordsets?name=host-3.z77.*".to_owned(), 1),
            ("/v2/recordsets?type=NS".to_owned(), zones),
            ("/v2/recordsets?status=PENDING".to_owned(), 0),
        ];
        all.extend(["name", "status"].map(|key| (format!("/v2/zones?sort_key={key}"), zones)));
        all.push(("/v2/recordsets?sort_key=name".to_owned(), sets));
        let mut all: Vec<_> =
            all.into_iter().map(|(path, total)| (format!("`{path}`"), BUSY, path, total)).collect();
        for (path, total) in [("/v2/zones", zones + 2), ("/v2/recordsets", sets + 3 + zones)] {
            all.push((format!("`{path}`, all projects"), ADMIN, path.to_owned(), total));
        }
        for key in ["created_at", "name", "type"] {
            let path = format!("/v2/zones/{}/recordsets?sort_key={key}", filled::zone_id(zones + 1));
            all.push((format!("one zone of that many recordsets, by `{key}`"), OTHER, path, zones));
        }
        all
    }
}

/// Times one request and checks its total.
async fn timed(client: &mut Client, path: &str, total: u32) -> Duration {
    let begun = Instant::now();
    let answer = client.expect(200, "GET", path, "").await;
    let took = begun.elapsed();
    let list: Value = serde_json::from_slice(&answer).unwrap();
    assert_eq!(list["metadata"]["total_count"], total, "{path}");
    took
}

fn percentile(times: &mut [Duration], share: usize) -> Duration {
    times.sort_unstable();
    times[times.len() * share / 100]
}

pub(crate) async fn measure(table: &mut Table) {
    let zones = std::env::var("ORDAIN_MEASURE_ZONES").map_or(DEFAULT_ZONES, |text| text.parse().unwrap());
    assert!((100..=100_000).contains(&zones), "ORDAIN_MEASURE_ZONES must be from 100 to 100000");
    let mut missed = on("SQLite", zones, None, table).await;
    missed.extend(on("PostgreSQL", zones, Some(&seasoned().await), table).await);
    if !missed.is_empty() {
        table.print();
        panic!("too slow: {missed:#?}");
    }
}

/// Measures one engine and returns the rows that miss their bound.
async fn on(engine: &str, zones: u32, postgres: Option<&Postgres>, table: &mut Table) -> Vec<String> {
    let (small, large) =
        (Deployment::start(zones, postgres).await, Deployment::start(zones * 10, postgres).await);
    let mut missed = Vec::new();
    let sizes = [&small, &large].map(|deployment| format!("{} zones", deployment.zones));
    table.compare(&[&format!("{engine}, median of {SAMPLES}"), &sizes[0], &sizes[1]]);
    for (few, many) in small.requests().into_iter().zip(large.requests()) {
        let mut sides = Vec::new();
        for (deployment, (_, caller, path, total)) in [(&small, &few), (&large, &many)] {
            sides.push((Client::with_headers(deployment.api, caller).await, path, *total, Vec::new()));
        }
        for _ in 0..SAMPLES {
            for (client, path, total, times) in &mut sides {
                times.push(timed(client, path, *total).await);
            }
        }
        let [before, after] = [0, 1].map(|side| percentile(&mut sides[side].3, 50));
        if after > (before * 2).max(Duration::from_millis(20)) {
            missed.push(format!("{engine}: {}", few.0));
        }
        table.beside(vec![few.0.clone(), millis(before), millis(after)]);
    }

    let (mut quiet, _) = during_searches(&large, 0).await;
    let (mut loaded, [answered, refused]) = during_searches(&large, SEARCHES).await;
    let during = format!("during {SEARCHES} searches ({answered} answered, {refused} refused)");
    table.compare(&[&format!("{engine}, another project's list of three recordsets"), "quiet", &during]);
    for (what, share) in [("median", 50), ("99th percentile", 99)] {
        let (quiet, loaded) = (percentile(&mut quiet, share), percentile(&mut loaded, share));
        if loaded > (quiet * 5).max(Duration::from_millis(50)) {
            missed.push(format!("{engine}: {what} during searches"));
        }
        table.beside(vec![what.to_owned(), millis(quiet), millis(loaded)]);
    }
    missed
}

/// The latencies of the other project's list while `clients` search without end, and the numbers of searches that were
/// answered and refused. A refused client waits for the second that `Retry-After` says.
async fn during_searches(deployment: &Deployment, clients: usize) -> (Vec<Duration>, [u32; 2]) {
    let (begun, counts) = (Instant::now(), [Cell::new(0), Cell::new(0)]);
    let search = async || {
        let mut client = Client::with_headers(deployment.api, BUSY).await;
        while begun.elapsed() < SPAN {
            let (status, answer) = client.send("GET", "/v2/recordsets?data=*77.3*", "").await;
            assert!([200, 429, 503, 504].contains(&status), "{status} {}", String::from_utf8_lossy(&answer));
            let count = &counts[usize::from(status != 200)];
            count.set(count.get() + 1);
            if status != 200 {
                sleep(Duration::from_secs(1)).await;
            }
        }
    };
    let sample = async {
        let path = format!("/v2/zones/{}/recordsets", filled::zone_id(deployment.zones));
        let (mut client, mut times) = (Client::with_headers(deployment.api, OTHER).await, Vec::new());
        while begun.elapsed() < SPAN {
            times.push(timed(&mut client, &path, 3).await);
            sleep(Duration::from_millis(10)).await;
        }
        times
    };
    let (_, times) = join(join_all((0..clients).map(|_| search())), sample).await;
    (times, counts.map(Cell::into_inner))
}
