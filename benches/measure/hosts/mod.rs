//! How the costs of three equal hosts on PostgreSQL grow with the number of zones.
//!
//! The hosts run as `ordain init --cluster` configures them. They and the zones' [`parent`] use fixed ports, so the part
//! runs only in a network namespace without other addresses than loopback. It needs RabbitMQ and 10 GB of disk. As root:
//!
//! ```sh
//! unshare --net sh -c 'ip link set lo up && cargo bench --offline --bench measure -- hosts'
//! ```
//!
//! | Variable | Default | Meaning |
//! |---|---|---|
//! | `ORDAIN_MEASURE_SIZES` | `100000,1000000` | The zone counts. The ratio is of the last to the first |
//! | `ORDAIN_MEASURE_KEEP` | None | A folder that keeps the seeded sites for later runs, with each run's changes and migrations |
//! | `ORDAIN_MEASURE_FILL` | 1500 | The most seconds to wait for the caches. After that, their figures are NaN, and the others include the filling |
//! | `ORDAIN_MEASURE_DETAILS` | 0 | Also print this many statements of each step, those with the most buffer accesses |
//!
//! After a start, the hosts check the serials of all zones, at most 1500 a second. Lone changes are timed during that
//! round, and the other figures after it. They include the periodic work, except the serial check over RabbitMQ.
//!
//! The part `hosts-brief` measures only idle work, a lone change and the rate of changes, at 100 000 zones and without
//! RabbitMQ. Beside a baseline, leave `ORDAIN_MEASURE_KEEP` unset, because an earlier release refuses a newer schema.

mod database;
mod parent;
mod site;

use std::cell::RefCell;
use std::path::PathBuf;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::join_all;
use hickory_proto::rr::RecordType;
use ordain_domain::service::periodic::shard::Shard;
use rand::seq::IndexedRandom as _;
use serde_json::Value;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use self::site::{HOSTS, Site, TENANT, Usage, dns};
use crate::changes::{until_active, until_answered};
use crate::cluster::setting;
use crate::http::{Client, repeat_with};
use crate::metrics::quartiles;
use crate::sizing::{self, field, is_answered, logged_in, memory};
use crate::support::part::Part;
use crate::support::rabbitmq::Rabbit;
use crate::support::wait::{until, until_async};
use crate::table::Table;

const STARTS: usize = 3;
/// The time of a request is the median of this many.
const REQUESTS: usize = 31;
const LONE_CHANGES: u32 = 100;
const STATUS_RUNS: usize = 5;
const CLIENTS: usize = 16;
const LOAD_SPAN: Duration = Duration::from_secs(5);
/// Changes go to this many zones at every size, so that as many of them share a new serial.
const CHANGED_ZONES: usize = 1000;
const IDLE_SPAN: Duration = Duration::from_secs(30);
/// The delegation check begins after 60 s, and the idle figures must include it.
const SETTLING: Duration = Duration::from_secs(75);
/// Serial checks per second: more than the hourly round needs for two million zones, and half the rate after a start.
const CALM_CHECKS: f64 = 750.0;
const FIRST_ROUND_LIMIT: Duration = Duration::from_secs(3600);
const MIB: f64 = 1024.0 * 1024.0;
const SHARDS: &str = "ordain_producer_shards";
const PENDING: &str = "SELECT count(*) FROM zones WHERE deleted = '0' AND status <> 'ACTIVE'";

/// The measurements at one size.
struct Run {
    site: Site,
    size: usize,
    /// The paths and names of the zones that get changes.
    zones: Vec<(String, String)>,
    figures: RefCell<Vec<(String, f64)>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Extent {
    Full,
    Brief,
}

pub(crate) async fn measure(table: &mut Table, extent: Extent) {
    let mut addresses =
        nix::ifaddrs::getifaddrs().unwrap().filter_map(|one| Some(one.address?.as_sockaddr_in()?.ip()));
    assert!(addresses.all(|ip| ip.is_loopback()), "run the part `hosts` under `unshare --net`, with lo up");
    parent::start(HOSTS.map(site::name).into());
    let temporary = tempfile::tempdir().unwrap();
    let root: PathBuf = setting("ORDAIN_MEASURE_KEEP", temporary.path().to_owned());
    let root = std::path::absolute(root).unwrap();
    let sizes = if extent == Extent::Brief { "100000" } else { "100000,1000000" };
    let sizes = setting("ORDAIN_MEASURE_SIZES", String::from(sizes));
    let sizes = Vec::from_iter(sizes.split(',').map(str::trim));
    let mut columns = Vec::new();
    for size in sizes.iter().map(|size| size.parse().unwrap()) {
        let run = Run::new(Site::open(&root, size).await, size).await;
        columns.push(match extent {
            Extent::Full => run.measure().await,
            Extent::Brief => run.measure_briefly().await,
        });
    }
    table.compare(&[&["Three hosts, zones of 5 recordsets"], &sizes[..], &["Ratio"]].concat());
    for (at, (what, first)) in columns[0].iter().enumerate() {
        let last = columns[columns.len() - 1][at].1;
        let mut row = vec![what.clone()];
        row.extend(columns.iter().map(|column| rounded(column[at].1)));
        row.push(if *first > 0.0 { format!("{:.2}", last / first) } else { "-".into() });
        table.beside(row);
    }
}

fn rounded(value: f64) -> String {
    format!("{value:.*}", usize::from(value < 100.0))
}

fn millis_since(begun: Instant) -> f64 {
    begun.elapsed().as_secs_f64() * 1e3
}

/// A label that no earlier run has used.
fn new_label() -> String {
    format!("n{:x}", rand::random::<u64>())
}

impl Run {
    async fn new(site: Site, size: usize) -> Self {
        let sql = format!(
            "SELECT '/v2/zones/' || id, name FROM zones WHERE project_id = '{TENANT}' AND deleted = '0' \
             ORDER BY id LIMIT {CHANGED_ZONES}"
        );
        let rows = site.database.client.query(&sql, &[]).await.unwrap();
        let zones = rows.iter().map(|row| (row.get(0), row.get(1))).collect();
        Self { site, size, zones, figures: RefCell::default() }
    }

    async fn measure(mut self) -> Vec<(String, f64)> {
        self.add(
            "Database, MiB",
            self.site.database.number("pg_database_size(current_database())").await / MIB,
        );
        let started = self.start().await;
        self.first_round(started).await;
        self.changes("").await;
        self.reads().await;
        let idle = self.idle().await;
        self.count_lone_statements(&idle).await;
        self.take_over().await;
        self.site.stop();

        let rabbit = Rabbit::start();
        self.site.start(&[
            // A second wait for the round after the start would double the benchmark's time.
            ("ORDAIN__PRODUCER__AUDIT__INTERVAL", "0s"),
            // These are the keys that `ordain init --broker` sets for one node.
            ("ORDAIN__TRANSPORT__KIND", "amqp"),
            ("ORDAIN__TRANSPORT__AMQP__URLS", &rabbit.url()),
            ("ORDAIN__TRANSPORT__AMQP__QUORUM_QUEUES", "false"),
        ]);
        self.site.parts.iter_mut().for_each(Part::until_ready);
        self.until_filled().await;
        self.changes(" over RabbitMQ").await;
        self.site.stop();
        self.figures.take()
    }

    async fn measure_briefly(mut self) -> Vec<(String, f64)> {
        let started = Instant::now();
        self.site.start(&[]);
        self.site.parts.iter_mut().for_each(Part::until_ready);
        self.until_filled().await;
        self.first_round(started).await;
        let idle = self.idle().await;
        self.count_lone_statements(&idle).await;
        self.load("").await;
        self.site.stop();
        self.figures.take()
    }

    fn add(&self, what: &str, value: f64) {
        eprintln!("{} zones: {what}: {}", self.size, rounded(value));
        self.figures.borrow_mut().push((what.to_owned(), value));
    }

    /// Adds the usage for each of `count` units.
    fn add_usage(&self, unit: &str, count: f64, usage: &Usage) {
        self.add(&format!("{unit}: CPU of all hosts, ms"), usage.host_millis / count);
        self.add(&format!("{unit}: CPU of PostgreSQL, ms"), usage.postgres_millis / count);
        self.add(&format!("{unit}: CPU of both, ms"), (usage.host_millis + usage.postgres_millis) / count);
        self.add(&format!("{unit}: statements"), usage.statements / count);
        self.add(&format!("{unit}: buffer accesses"), usage.buffers / count);
    }

    /// Adds the median time of `count` runs of `work`.
    async fn time(&self, what: &str, count: usize, mut work: impl AsyncFnMut()) {
        let mut times = Vec::new();
        let all = async {
            for _ in 0..count {
                let begun = Instant::now();
                work().await;
                times.push(millis_since(begun));
            }
        };
        self.site.usage(what, all).await;
        self.add(&format!("{what}, ms"), quartiles(times)[1]);
    }

    /// Returns the time of the last start.
    async fn start(&mut self) -> Instant {
        let name = sizing::host(self.size - 1, 0);
        let mut times = Vec::new();
        let mut begun = Instant::now();
        for _ in 0..STARTS {
            self.site.stop();
            begun = Instant::now();
            self.site.start(&[]);
            let answered =
                until_async("an answer", async || HOSTS.iter().all(|host| is_answered(&dns(*host), &name)));
            times.push(self.site.usage("Start", answered.map(|()| millis_since(begun))).await.0);
            self.site.parts.iter_mut().for_each(Part::until_ready);
        }
        self.add("Start until each host's first DNS answer, ms", quartiles(times)[1]);
        let (cached, _) = self.site.usage("Filling the caches", self.until_filled()).await;
        self.add(
            "Start until all caches are filled, s",
            cached.map_or(f64::NAN, |_| begun.elapsed().as_secs_f64()),
        );
        self.add("Zones in each cache", cached.map_or(f64::NAN, |zones| zones as f64));
        begun
    }

    /// Returns the number of zones in the smallest cache, or `None` if the time is up.
    async fn until_filled(&self) -> Option<usize> {
        let lines = self.site.parts.iter().map(|part| logged_in(|| part.log(), 0, "published zones loaded"));
        let limit = Duration::from_secs(setting("ORDAIN_MEASURE_FILL", 1500));
        let lines = timeout(limit, join_all(lines)).await.ok()?;
        lines.iter().map(|line| field(line, "zones")).min()
    }

    /// The number of zones whose serials the hosts have checked since their start.
    fn checked(&self) -> f64 {
        self.site.metric("ordain_audit_checks_total").sum::<f64>() / HOSTS.len() as f64
    }

    /// Times changes during the serial check that follows a start, and waits for its end.
    async fn first_round(&self, started: Instant) {
        let client = &mut self.site.client(0, "tenant").await;
        let what = "A lone change during the first serial check";
        self.time(what, REQUESTS, async || self.lone_change(client).await).await;
        let mut is_calm = false;
        while !is_calm {
            assert!(started.elapsed() < FIRST_ROUND_LIMIT, "the first serial check did not end");
            let before = self.checked();
            sleep(IDLE_SPAN).await;
            is_calm = self.checked() - before < CALM_CHECKS * IDLE_SPAN.as_secs_f64();
        }
        self.add("Zones that the first serial check covered", self.checked());
        self.add("Start until that check has ended, s", (started.elapsed() - IDLE_SPAN).as_secs_f64());
        sleep_until(started + SETTLING).await;
    }

    /// Creates a recordset in a random zone. Returns the zone's path and the new name.
    async fn change(&self, client: &mut Client) -> (&str, String) {
        let (path, zone) = self.zones.choose(&mut rand::rng()).unwrap();
        let name = format!("{}.{zone}", new_label());
        client.create_address(path, &name).await;
        (path, name)
    }

    async fn lone_change(&self, client: &mut Client) {
        let (path, name) = self.change(client).await;
        until_active(client, path, Instant::now()).await;
        self.until_served(&name, RecordType::A).await;
    }

    async fn until_served(&self, name: &str, kind: RecordType) {
        for host in self.site.live() {
            until_answered(&dns(host), name, kind, Instant::now()).await;
        }
    }

    /// Polls through a connection whose statements are not counted.
    async fn until_all_active(&self) {
        until_async("all zones to be ACTIVE", async || self.site.database.number(PENDING).await == 0.0).await;
    }

    /// Adds the statements of a lone change, without those that idle hosts send in the same time.
    async fn count_lone_statements(&self, idle: &Usage) {
        let client = &mut self.site.client(0, "tenant").await;
        let changes = async {
            for _ in 0..LONE_CHANGES {
                let (_, name) = self.change(client).await;
                self.until_all_active().await;
                self.until_served(&name, RecordType::A).await;
            }
        };
        let ((), usage) = self.site.usage("Lone changes", changes).await;
        let background = idle.statements / idle.seconds * usage.seconds;
        self.add("A lone change: statements", (usage.statements - background) / f64::from(LONE_CHANGES));
    }

    async fn changes(&self, transport: &str) {
        let client = &mut self.site.client(0, "tenant").await;
        let what = format!("A lone change until ACTIVE and answered{transport}");
        self.time(&what, REQUESTS, async || self.lone_change(client).await).await;
        self.time(&format!("A new zone until ACTIVE and answered{transport}"), REQUESTS, async || {
            let name = format!("{}.example.", new_label());
            let path = client.create_zone(&name).await;
            until_active(client, &path, Instant::now()).await;
            self.until_served(&name, RecordType::SOA).await;
        })
        .await;
        self.load(transport).await;
    }

    async fn load(&self, transport: &str) {
        let clients =
            join_all((0..CLIENTS).map(|number| self.site.client(number % HOSTS.len(), "tenant"))).await;
        let names = &RefCell::new(Vec::new());
        let load = async {
            repeat_with(clients, LOAD_SPAN, |mut client, _, _| async move {
                let (_, name) = self.change(&mut client).await;
                names.borrow_mut().push(name);
                client
            })
            .await;
            self.until_all_active().await;
        };
        let what = format!("{CLIENTS} clients{transport}");
        let ((), usage) = self.site.usage(&what, load).await;
        let names = names.take();
        for name in &names {
            self.until_served(name, RecordType::A).await;
        }
        self.add(&format!("{what}, changes until ACTIVE, per second"), names.len() as f64 / usage.seconds);
        self.add_usage(&format!("{what}, per change"), names.len() as f64, &usage);
    }

    async fn reads(&self) {
        for (user, scope) in [("tenant", "a project with 1 % of them"), ("admin", "all projects")] {
            let client = &mut self.site.client(1, user).await;
            for list in ["zones", "recordsets"] {
                self.time(&format!("A list of the {list} of {scope}"), REQUESTS, async || {
                    let page = client.expect(200, "GET", &format!("/v2/{list}?limit=20"), "").await;
                    assert_eq!(
                        serde_json::from_slice::<Value>(&page).unwrap()[list].as_array().unwrap().len(),
                        20
                    );
                })
                .await;
            }
        }
        self.time("`ordain status`", STATUS_RUNS, async || {
            // Exit code 1 is a warning, such as that of a full disk.
            let output = self.site.output(2, "status");
            assert!(matches!(output.status.code(), Some(0 | 1)), "{output:?}");
        })
        .await;
    }

    async fn idle(&self) -> Usage {
        let before = self.checked();
        let ((), usage) = self.site.usage("Idle", async { sleep(IDLE_SPAN).await }).await;
        self.add_usage("Idle, per second", usage.seconds, &usage);
        self.add(
            "Idle, per second: zones whose serials are checked",
            (self.checked() - before) / usage.seconds,
        );
        for (what, figure) in [("Idle", "VmRSS"), ("Peak", "VmHWM")] {
            for (part, number) in self.site.parts.iter().zip(1..) {
                self.add(
                    &format!("{what} memory of host {number}, MiB"),
                    memory(part.pid(), figure) as f64 / MIB,
                );
            }
        }
        usage
    }

    async fn take_over(&mut self) {
        until("each host to hold shards", || self.site.metric(SHARDS).all(|held| held > 0.0));
        // The leader's death would add an election to some runs only.
        let follower = self.site.metric("ordain_raft_is_leader").position(|leads| leads == 0.0).unwrap();
        self.site.parts[follower].kill();
        self.time("A host is killed, until the others hold all shards", 1, async || {
            until("the take-over", || self.site.metric(SHARDS).sum::<f64>() == f64::from(Shard::COUNT));
        })
        .await;
        let client = &mut self.site.client(self.site.live().next().unwrap(), "tenant").await;
        self.time("The first change after that", 1, async || self.lone_change(client).await).await;
    }
}
