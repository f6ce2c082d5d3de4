//! Ordain's processes and name servers in each layout.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use serde_json::Value;

use crate::support::bind::{Bind, pool_of};
use crate::support::dnssec::output;
use crate::support::hosts::{Host, empty_hosts, start_cluster};
use crate::support::part::{Part, Surroundings};
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::wait::{until, until_some};

const VARIABLES: &[(&str, &str)] = &[
    ("ORDAIN__DNSSEC__MARGIN", "0s"),
    // These two are the defaults. On a busy machine, shorter times would expire again and again.
    ("ORDAIN__HEARTBEAT__INTERVAL", "10s"),
    ("ORDAIN__COORDINATOR__LEASE_TTL", "9s"),
    // The writer adds recordsets for as long as the test runs.
    ("ORDAIN__CENTRAL__QUOTAS__ZONE_RECORDSETS", "-1"),
    ("ORDAIN__CENTRAL__QUOTAS__ZONE_RECORDS", "-1"),
];
/// A failed test prints this many lines of each log.
const LOG_LINES: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// Three equal hosts and an edge.
    EqualHosts,
    /// One process for each service, from `designate.conf`, with RabbitMQ and BIND.
    SeparateServices,
    /// A first and a second server, on SQLite.
    TwoServers,
}

pub(super) struct Site {
    layout: Layout,
    /// The processes that a power cut stops. The first one shares the database's machine.
    pub(super) processes: Vec<Part>,
    /// The edge and BIND are elsewhere, so they keep running.
    edge: Option<(Part, Host)>,
    _bind: Option<Bind>,
    name_servers: Vec<SocketAddr>,
    /// The machines with an API.
    hosts: Vec<Host>,
}

impl Site {
    pub(super) fn start(layout: Layout, database: &str) -> Self {
        Self::start_with(layout, database, || Rabbit::shared().address())
    }

    /// Only a layout with a broker calls `broker`.
    pub(super) fn start_with(layout: Layout, database: &str, broker: impl FnOnce() -> SocketAddr) -> Self {
        match layout {
            Layout::EqualHosts => {
                Self::with_edge(layout, empty_hosts::<4>().into(), |hosts| start_cluster(hosts, database))
            }
            Layout::SeparateServices => Self::separate_services(database, broker()),
            Layout::TwoServers => Self::with_edge(layout, empty_hosts::<2>().into(), start_first_server),
        }
    }

    /// The last of `hosts` copies the zones of the others, which `start` sets up.
    fn with_edge(layout: Layout, mut hosts: Vec<Host>, start: impl FnOnce(&[Host]) -> Vec<Part>) -> Self {
        let name_servers = hosts.iter().map(|host| host.dns).collect();
        let mut edge = hosts.pop().unwrap();
        hosts.iter_mut().for_each(|host| host.variables = VARIABLES);
        let processes = start(&hosts);

        edge.make_api_public();
        let options = format!("--ns {}={} --secondary-of {}", edge.name, edge.dns.ip(), hosts[0].dns);
        edge.init_unnamed(&options, "").unwrap();
        let mut process = edge.start();
        process.until_ready();
        hosts[0].execute("pool add-server", &edge.read("join-code")).unwrap();
        let edge = Some((process, edge));
        Self { layout, processes, edge, _bind: None, name_servers, hosts }
    }

    fn separate_services(database: &str, broker: SocketAddr) -> Self {
        let ([mut controller], bind) = (empty_hosts(), Bind::start());
        controller.variables = VARIABLES;
        let Host { api, dns, raft, .. } = controller;
        let state = controller.path("data");
        let designate = format!(
            "[DEFAULT]\ntransport_url = rabbit://guest:guest@{broker}/\nstate_path = {}\n\
             [service:api]\nlisten = {api}\n[service:mdns]\nlisten = {dns}\n\
             [storage:sqlalchemy]\nconnection = {database}\n\
             [coordination]\nbackend_url = raft://:0123456789abcdef@{raft}\n",
            state.display()
        );
        // Designate has no options for these. Ordain's tokens stand in for Keystone, which has its own database.
        let own = format!(
            "auth.strategy = 'token'\nsecrets.keys = ['first:{}=']\ntransport.amqp.exchange_prefix = '{}'\n",
            "A".repeat(43),
            unique_prefix()
        );
        let pools = pool_of(std::slice::from_ref(&bind), &[dns.port()]);
        for (file, text) in [("designate.conf", &designate), ("ordain.toml", &own), ("pools.yaml", &pools)] {
            std::fs::write(controller.path(file), text).unwrap();
        }
        let mut site = Self {
            layout: Layout::SeparateServices,
            processes: Vec::new(),
            edge: None,
            name_servers: vec![bind.dns()],
            _bind: Some(bind),
            hosts: vec![controller],
        };
        site.run("db migrate").unwrap();
        site.run("pool update --file pools.yaml").unwrap();
        site.create_token("operator", "admin.token");

        let controller = site.operator();
        // `Part` passes only a TOML file, so a shell appends the option.
        let script =
            format!("exec \"$0\" \"$@\" --config-file {}", controller.path("designate.conf").display());
        let surroundings = Surroundings {
            enter: vec!["sh".into(), "-c".into(), script],
            variables: controller.environment(),
            ..Surroundings::default()
        };
        let start = |name| Part::start_in(&controller.path(""), name, name, &own, surroundings.clone());
        site.processes = ["central", "mdns", "worker", "producer", "api"].map(start).into();
        site.until_ready();
        until("the API", || site.operator().as_admin("zone list").is_ok());
        site
    }

    pub(super) fn hosts(&self) -> &[Host] {
        &self.hosts
    }

    /// The host on which commands run. Among equal hosts, it is not the one that a snapshot takes back.
    pub(super) fn operator(&self) -> &Host {
        self.hosts.last().unwrap()
    }

    pub(super) fn name_servers(&self) -> &[SocketAddr] {
        &self.name_servers
    }

    /// How many of the name servers are among the processes. They come first in both lists.
    pub(super) const fn own_name_servers(&self) -> usize {
        match self.layout {
            Layout::EqualHosts | Layout::TwoServers => self.hosts.len(),
            Layout::SeparateServices => 0,
        }
    }

    /// Runs a command that reads the configuration.
    pub(super) fn run(&self, command: &str) -> Result<String, String> {
        match self.layout {
            Layout::EqualHosts | Layout::TwoServers => self.operator().run(command),
            Layout::SeparateServices => {
                self.operator().run(&format!("{command} --config-file designate.conf"))
            }
        }
    }

    /// Runs a command of the API's client, and returns its JSON.
    pub(super) fn read(&self, command: &str) -> Value {
        serde_json::from_str(&self.operator().as_admin(&format!("{command} --json")).unwrap()).unwrap()
    }

    /// The names with an A record in a zone, and their addresses, as the API has them.
    pub(super) fn addresses(&self, zone: &str) -> BTreeMap<String, String> {
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let sets = self.read(&format!("record list {zone}"));
        let sets = sets.as_array().unwrap().iter().filter(|set| set["type"] == "A");
        sets.map(|set| (text(&set["name"]), text(&set["records"][0]))).collect()
    }

    /// Makes an admin's token, and writes it to a file of every host.
    pub(super) fn create_token(&self, name: &str, file: &str) {
        let command = format!("token create {name} --project admin --roles admin");
        let token = until_some("a token", || self.run(&command).ok());
        for host in &self.hosts {
            std::fs::write(host.path(file), &token).unwrap();
        }
    }

    pub(super) fn kill(&mut self) {
        self.processes.iter_mut().for_each(Part::kill);
    }

    pub(super) fn stop(&mut self) {
        self.processes.iter_mut().rev().for_each(Part::stop);
    }

    /// Starts the processes that do not run.
    pub(super) fn start_again(&mut self) {
        self.processes.iter_mut().filter(|process| !process.is_up()).for_each(Part::start_again);
    }

    pub(super) fn until_ready(&mut self) {
        self.processes.iter_mut().for_each(Part::until_ready);
    }

    /// Waits until the health check of each central and mdns has this text.
    pub(super) fn until_reported(&mut self, text: &str) {
        let count = if self.layout == Layout::SeparateServices { 2 } else { self.hosts.len() };
        for process in &mut self.processes[..count] {
            process.until_health(|report| report.contains(text));
        }
    }

    /// The folder of the first process, and that of its snapshot.
    fn snapshot_folders(&self) -> [PathBuf; 2] {
        let own = if self.layout == Layout::EqualHosts { "data" } else { "data/central" };
        [own, "snapshot"].map(|name| self.hosts[0].path(name))
    }

    pub(super) fn take_snapshot(&self) {
        let [own, snapshot] = self.snapshot_folders();
        self.processes[0].signal("-STOP");
        output("cp", &format!("-a {} {}", own.display(), snapshot.display()));
        self.processes[0].signal("-CONT");
    }

    pub(super) fn revert_to_snapshot(&self) {
        let [own, snapshot] = self.snapshot_folders();
        std::fs::remove_dir_all(&own).unwrap();
        std::fs::rename(snapshot, own).unwrap();
    }
}

fn start_first_server(hosts: &[Host]) -> Vec<Part> {
    let first = &hosts[0];
    first.init_unnamed(&format!("--ns {}={}", first.name, first.dns.ip()), "").unwrap();
    // `ordain init` adds this where the package has installed the timer.
    std::fs::write(first.path("ordain.toml"), first.read("ordain.toml") + "[backup]\nmax_age = '2d'\n")
        .unwrap();
    let mut process = first.start();
    process.until_ready();
    vec![process]
}

impl Drop for Site {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        for process in self.processes.iter().chain(self.edge.iter().map(|(process, _)| process)) {
            let log = process.log();
            // The writer's requests would crowd out everything else.
            let is_noise = |line: &str| {
                ["/v2/", "ordain::request", "slow_writes"].iter().any(|text| line.contains(text))
            };
            let lines = Vec::from_iter(log.lines().filter(|line| !is_noise(line)));
            let end = lines[lines.len().saturating_sub(LOG_LINES)..].join("\n");
            eprintln!("--- {}\n{end}", process.config().display());
        }
        for command in ["status", "db recover"] {
            eprintln!("--- {command}\n{}", self.run(command).unwrap_or_else(|text| text));
        }
    }
}
