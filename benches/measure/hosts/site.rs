//! The three hosts and their database, in a folder that later runs can use again.
//!
//! Invariant: the addresses are fixed, because the pool and Raft store them.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use ordain_domain::dns::host_port::HostPort;
use tokio::time::Instant;

use super::database::{self, Database};
use super::parent;
use crate::cluster::counters::processes;
use crate::http::Client;
use crate::support::metrics::Scrape;
use crate::support::part::{Part, Surroundings, program};

pub(super) const HOSTS: [usize; 3] = [0, 1, 2];
/// One of the projects of `copy_zone.sql`.
pub(super) const TENANT: &str = "project-0";
/// The zone that `copy_zone.sql` copies.
const TEMPLATE: &str = "zone0000000.example";
/// With SOA and NS, five recordsets per zone.
const ADDRESSES: usize = 3;
const API_PORT: u16 = 9001;
const HEALTH_PORT: u16 = 9002;

pub(super) struct Site {
    /// The hosts' processes. They are dropped before the database.
    pub(super) parts: Vec<Part>,
    pub(super) database: Database,
    folder: PathBuf,
}

/// What the cluster has used in some time, including its periodic work.
#[derive(Debug)]
pub(super) struct Usage {
    pub(super) seconds: f64,
    pub(super) host_millis: f64,
    pub(super) postgres_millis: f64,
    pub(super) statements: f64,
    pub(super) buffers: f64,
}

pub(super) fn name(host: usize) -> String {
    format!("ns{}.example.org", host + 1)
}

fn address(host: usize, port: u16) -> SocketAddr {
    ([127, 0, 0, host as u8 + 1], port).into()
}

pub(super) fn dns(host: usize) -> HostPort {
    HostPort::new(address(host, HostPort::DNS).ip().to_string(), HostPort::DNS)
}

impl Site {
    /// Starts the database with this many zones below `root`, and seeds it first if necessary. No host runs yet.
    pub(super) async fn open(root: &Path, zones: usize) -> Self {
        let folder = root.join(format!("zones-{zones}"));
        if !folder.join("seeded").exists() {
            assert!(!folder.exists(), "the seeding of {} was interrupted; remove it", folder.display());
            fs::create_dir_all(&folder).unwrap();
            Self::with_database(&folder, &database::FOR_SEEDING).await.seed(zones).await;
            fs::write(folder.join("seeded"), "").unwrap();
        }
        let site = Self::with_database(&folder, &[]).await;
        // A newer binary's migrations must not count as its start.
        site.run(0, "db migrate");
        site
    }

    async fn with_database(folder: &Path, settings: &[&str]) -> Self {
        let database = Database::start(&folder.join("postgres"), settings).await;
        Self { parts: Vec::new(), database, folder: folder.to_owned() }
    }

    async fn seed(mut self, zones: usize) {
        let begun = Instant::now();
        self.init();
        let token = self.run(0, &format!("token create tenant --project {TENANT} --roles member,reader"));
        fs::write(self.home(0).join("tenant.token"), token).unwrap();
        self.start(&[]);
        self.parts.iter_mut().for_each(Part::until_ready);
        let mut admin = self.client(0, "admin").await;
        admin.expect(200, "PATCH", &format!("/v2/quotas/{TENANT}"), r#"{"zones": -1}"#).await;
        drop(admin);
        let as_tenant = |command: String| self.run(0, &format!("{command} --token-file tenant.token"));
        as_tenant(format!("zone create {TEMPLATE} --wait"));
        for number in 0..ADDRESSES {
            as_tenant(format!("record set {TEMPLATE} host-{number} A 10.0.0.{number} --wait"));
        }
        as_tenant(format!("zone delegation {TEMPLATE}"));
        self.stop();
        self.database.run(include_str!("copy_zone.sql")).await;
        self.database.run(&format!("CALL pg_temp.copy_zone({zones})")).await;
        self.database.run("VACUUM ANALYZE").await;
        eprintln!("{zones} zones seeded in {:.0?}", begun.elapsed());
    }

    fn init(&self) {
        fs::write(self.folder.join("url"), database::URL).unwrap();
        let members = HOSTS.map(|host| format!("--ns {}={}", name(host), dns(host).host)).join(" ");
        for host in HOSTS {
            let role = if host == 0 {
                format!("--cluster {members} --resolver {}", parent::ADDRESS)
            } else {
                format!("--join ../{}/cluster.join", name(0))
            };
            let [api, dns, health] = [API_PORT, HostPort::DNS, HEALTH_PORT].map(|port| address(host, port));
            let own =
                format!("--as {} --data-dir data --api {api} --dns {dns} --health {health}", name(host));
            fs::create_dir(self.home(host)).unwrap();
            self.run(host, &format!("init {role} {own}"));
        }
    }

    fn home(&self, host: usize) -> PathBuf {
        self.folder.join(name(host))
    }

    /// Runs a command of `ordain` on a host. Its input is the database's URL, which `init` reads.
    pub(super) fn output(&self, host: usize, arguments: &str) -> Output {
        let mut command = Command::new(program());
        command.args(arguments.split(' ')).current_dir(self.home(host)).env("ORDAIN_CONFIG", "ordain.toml");
        command.env("ORDAIN_URL", format!("http://{}", address(host, API_PORT)));
        command.stdin(File::open(self.folder.join("url")).unwrap()).output().unwrap()
    }

    fn run(&self, host: usize, arguments: &str) -> String {
        let output = self.output(host, arguments);
        assert!(output.status.success(), "ordain {arguments}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Starts all hosts with empty logs, and does not wait for them.
    pub(super) fn start(&mut self, variables: &[(&str, &str)]) {
        self.parts = Vec::from(HOSTS.map(|host| {
            let home = self.home(host);
            let _ = fs::rename(home.join("ordain.log"), home.join("previous.log"));
            let surroundings = Surroundings {
                variables: variables.iter().map(|&(name, value)| (name.into(), value.into())).collect(),
                health: Some(address(host, HEALTH_PORT)),
                ..Surroundings::default()
            };
            Part::start_from(
                &home,
                "ordain",
                "api,central,mdns,worker,producer",
                &home.join("ordain.toml"),
                surroundings,
            )
        }));
    }

    pub(super) fn stop(&mut self) {
        self.parts.retain(Part::is_up);
        self.parts.iter().for_each(Part::terminate);
        for mut part in self.parts.drain(..) {
            part.until_ended();
        }
    }

    /// The numbers of the hosts that run.
    pub(super) fn live(&self) -> impl Iterator<Item = usize> {
        HOSTS.into_iter().filter(|host| self.parts[*host].is_up())
    }

    /// Connects to a host's API as `tenant`, or as `admin` for all projects.
    pub(super) async fn client(&self, host: usize, user: &str) -> Client {
        let token = fs::read_to_string(self.home(0).join(format!("{user}.token"))).unwrap();
        let headers =
            format!("X-Auth-Token: {}\r\nX-Auth-All-Projects: {}\r\n", token.trim(), user == "admin");
        Client::with_headers(address(host, API_PORT), headers.leak()).await
    }

    /// The value of a metric on each host that runs.
    pub(super) fn metric(&self, name: &str) -> impl Iterator<Item = f64> {
        self.live().map(|host| Scrape::of(self.parts[host].health()).sum(name, &[]))
    }

    /// Runs `work`, and returns its result and what the cluster has used meanwhile.
    pub(super) async fn usage<T>(&self, what: &str, work: impl Future<Output = T>) -> (T, Usage) {
        let hosts = Vec::from_iter(self.live().map(|host| self.parts[host].pid().to_string()));
        let postgres = [self.database.pid().to_string()];
        self.database.run("SELECT pg_stat_statements_reset()").await;
        let hosts_before = cpu_millis(&hosts);
        let postgres_before = cpu_millis(&postgres);
        let begun = Instant::now();
        let result = work.await;
        let seconds = begun.elapsed().as_secs_f64();
        let host_millis = cpu_millis(&hosts) - hosts_before;
        let postgres_millis = cpu_millis(&postgres) - postgres_before;
        eprintln!(
            "{what}: {seconds:.1} s, with {host_millis} ms of CPU for the hosts and {postgres_millis} for PostgreSQL"
        );
        let [statements, buffers] = self.database.statements().await;
        (result, Usage { seconds, host_millis, postgres_millis, statements, buffers })
    }
}

/// The CPU time of these processes and their children.
fn cpu_millis(pids: &[String]) -> f64 {
    processes()
        .filter(|one| pids.contains(&one.pid) || pids.contains(&one.parent))
        .map(|one| one.millis)
        .sum()
}
