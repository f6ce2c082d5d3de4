//! The files of `examples/split`, on a private RabbitMQ and PostgreSQL and two BIND servers.
//!
//! Invariant: only addresses, paths and secrets differ from the example. They are set in the environment, and replaced
//! in a copy of the pool file.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;

use crate::support::bind::Bind;
use crate::support::client::{Client as _, Scope as _, Scoped};
use crate::support::doctor::Diagnosis;
use crate::support::part::{Part, Surroundings, program};
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::proxy::Wire;
use crate::support::rabbitmq::Rabbit;
use crate::support::wait::{LIMIT, until};

pub(super) const BROKER_PASSWORD: &str = "broker-3f9c";
pub(super) const DATABASE_PASSWORD: &str = "database-71ae";
pub(super) const SERVICES: [&str; 6] = ["api", "central", "mdns", "worker", "producer", "sink"];

pub(super) struct ExampleCluster {
    /// By service and number.
    pub(super) parts: BTreeMap<(&'static str, usize), Part>,
    pub(super) binds: Vec<Bind>,
    /// Two further addresses of the broker.
    wires: [Wire; 2],
    pub(super) rabbit: Rabbit,
    postgres: Postgres,
    pub(super) folder: tempfile::TempDir,
    api: SocketAddr,
    pub(super) mdns: [SocketAddr; 2],
    pub(super) raft: [SocketAddr; 3],
    token: String,
}

fn example(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/split").join(file)
}

/// Runs a command that must succeed, and returns its stdout.
#[track_caller]
pub(super) fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn list(items: impl IntoIterator<Item: ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(",")
}

impl ExampleCluster {
    /// Starts the servers and runs the example's scripts, but starts no service.
    pub(super) fn prepare() -> Self {
        let (rabbit, postgres) = (Rabbit::start(), Postgres::start(&["fsync=off"]));
        let site = Self {
            parts: BTreeMap::new(),
            binds: Bind::start_many(2),
            wires: [Wire::to(rabbit.address()), Wire::to(rabbit.address())],
            rabbit,
            postgres,
            folder: tempfile::tempdir().unwrap(),
            api: free_port(),
            mdns: [free_port(), free_port()],
            raft: [free_port(), free_port(), free_port()],
            token: String::new(),
        };
        site.free_the_role_name();
        site.rabbit.install_control(site.folder.path());
        let path = format!("{}:{}", site.folder.path().display(), std::env::var("PATH").unwrap());
        let mut broker = Command::new("sh");
        run(broker
            .arg(example("create-broker-user.sh"))
            .env("PATH", path)
            .env("BROKER_PASSWORD", BROKER_PASSWORD));
        run(site
            .as_superuser("sh")
            .arg(example("create-database.sh"))
            .env("DATABASE_PASSWORD", DATABASE_PASSWORD));
        for (number, bind) in site.binds.iter().enumerate() {
            std::fs::copy(bind.key_file(), site.path(&format!("ns{}.key", number + 1))).unwrap();
        }
        std::fs::write(site.path("pools.yaml"), site.pool_file()).unwrap();
        let template = std::fs::read_to_string(example("environment")).unwrap();
        for (name, _) in
            template.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once('='))
        {
            let is_set = |service: &&str| site.variables(service, 0).iter().any(|(set, _)| set == name);
            assert!(SERVICES.iter().any(is_set), "{name} is not tested");
        }
        site
    }

    /// The test server's superuser is `ordain`, and needs no password. This makes the server like a new installation.
    fn free_the_role_name(&self) {
        let as_user = |user: &str, sql: &str| {
            run(self.as_superuser("psql").env("PGUSER", user).args(["-XAt", "-d", "postgres", "-c", sql]))
        };
        as_user("ordain", "CREATE ROLE postgres SUPERUSER LOGIN");
        as_user("postgres", "ALTER ROLE ordain RENAME TO installer");
        let file = as_user("postgres", "SHOW hba_file");
        let rules = std::fs::read_to_string(file.trim()).unwrap();
        std::fs::write(file.trim(), format!("hostssl ordain ordain 127.0.0.0/8 scram-sha-256\n{rules}"))
            .unwrap();
        as_user("postgres", "SELECT pg_reload_conf()");
    }

    fn as_superuser(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.envs([
            ("PGHOST", "127.0.0.1"),
            ("PGUSER", "postgres"),
            ("PGPORT", &self.postgres.port().to_string()),
        ]);
        command
    }

    /// Runs SQL in Ordain's database, and returns the rows.
    pub(super) fn sql(&self, sql: &str) -> String {
        run(self.as_superuser("psql").args(["-XAt", "-d", "ordain", "-c", sql]))
    }

    pub(super) fn path(&self, file: &str) -> PathBuf {
        self.folder.path().join(file)
    }

    pub(super) fn pool_file(&self) -> String {
        let mut text = std::fs::read_to_string(example("pools.yaml")).unwrap();
        for (number, bind, mdns) in [0, 1].map(|at| (at + 1, &self.binds[at], self.mdns[at])) {
            for (old, new) in [
                (format!("198.51.100.{number}, port: 53"), format!("127.0.0.1, port: {}", bind.dns().port())),
                (
                    format!("198.51.100.{number}, rndc_port: 953"),
                    format!("127.0.0.1, rndc_port: {}", bind.rndc().port()),
                ),
                (format!("192.0.2.2{number}, port: 5354"), format!("127.0.0.1, port: {}", mdns.port())),
            ] {
                text = text.replace(&old, &new);
            }
        }
        assert_eq!(text.matches("host: ").count(), text.matches("host: 127.0.0.1,").count(), "{text}");
        text.replace("/etc/ordain", &self.folder.path().to_string_lossy())
    }

    pub(super) fn database_url(&self) -> String {
        let (port, authority) = (self.postgres.port(), self.postgres.authority());
        let tls = format!("sslmode=verify-full&sslrootcert={}", authority.display());
        format!("postgresql://ordain:{DATABASE_PASSWORD}@localhost:{port}/ordain?{tls}")
    }

    /// The environment of an instance, without the `ORDAIN__` of each name.
    fn settings(&self, service: &str, number: usize) -> Vec<(&'static str, String)> {
        let brokers = [self.rabbit.address(), self.wires[0].address(), self.wires[1].address()];
        let urls = list(brokers.map(|at| format!("amqp://ordain:{BROKER_PASSWORD}@{at}/ordain")));
        let path = |file: &str| self.path(file).display().to_string();
        let mut settings =
            vec![("TRANSPORT__AMQP__URLS", urls), ("NODE__HOST", format!("{service}{number}"))];
        if ["central", "mdns"].contains(&service) {
            let key = String::from("first:c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2U=");
            settings.extend([("DATABASE__URL", self.database_url()), ("SECRETS__KEYS", key)]);
        }
        settings.extend(match service {
            "api" => vec![("API__LISTEN", self.api.to_string())],
            "central" => vec![
                ("POOLS__FILE", path("pools.yaml")),
                ("DELEGATION__CHECK_INTERVAL", String::from("0s")),
                ("DELEGATION__RESOLVERS", self.binds[0].dns().to_string()),
            ],
            "mdns" => vec![
                ("MDNS__LISTEN", self.mdns[number].to_string()),
                ("MDNS__ALLOW_TRANSFER", "127.0.0.1".into()),
                ("MDNS__RATE_LIMIT__EXEMPT", "127.0.0.1".into()),
            ],
            "producer" => vec![
                ("COORDINATOR__STATE_PATH", path(&format!("coordinator{number}"))),
                ("COORDINATOR__RAFT__LISTEN", self.raft[number].to_string()),
                ("COORDINATOR__RAFT__ADVERTISE", self.raft[number].to_string()),
                ("COORDINATOR__RAFT__PEERS", list(self.raft)),
                ("COORDINATOR__RAFT__SECRET", "the secret of the producers".into()),
            ],
            "sink" => vec![("SINK__URLS", self.rabbit.url())],
            _ => Vec::new(),
        });
        settings
    }

    fn variables(&self, service: &str, number: usize) -> Vec<(String, String)> {
        self.settings(service, number)
            .into_iter()
            .map(|(name, value)| (format!("ORDAIN__{name}"), value))
            .collect()
    }

    /// `ordain` with the file and the environment of the service's first instance.
    pub(super) fn ordain(&self, service: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(program());
        command.args(arguments).env_clear().envs(self.variables(service, 0));
        command.env("ORDAIN_CONFIG", example(&format!("{service}.toml")));
        command
    }

    /// Runs `ordain doctor` for a service, with further settings.
    pub(super) fn doctor(&self, service: &str, changes: &[(&str, &str)]) -> Diagnosis {
        let mut command = self.ordain(service, &["doctor", "--services", service]);
        let diagnosis = Diagnosis::of(
            command.envs(changes.iter().map(|(name, value)| (format!("ORDAIN__{name}"), value))),
        );
        let text = diagnosis.to_string();
        assert!(!text.contains(BROKER_PASSWORD) && !text.contains(DATABASE_PASSWORD), "{text}");
        diagnosis
    }

    /// Waits until `doctor` finds nothing for a service.
    pub(super) fn until_clean(&self, service: &str) -> Diagnosis {
        let deadline = tokio::time::Instant::now() + LIMIT;
        loop {
            let diagnosis = self.doctor(service, &[]);
            if diagnosis.is_clean() {
                return diagnosis;
            }
            assert!(tokio::time::Instant::now() < deadline, "{service}: {diagnosis}");
        }
    }

    /// Starts an instance as `ordain@SERVICE` would, in place of any that has this number.
    pub(super) fn start_one(&mut self, service: &'static str, number: usize, changes: &[(&str, &str)]) {
        self.parts.remove(&(service, number));
        let (health, mut variables) = (free_port(), self.variables(service, number));
        variables.push(("ORDAIN__HEALTH__LISTEN".into(), health.to_string()));
        variables
            .extend(changes.iter().map(|(name, value)| (format!("ORDAIN__{name}"), (*value).to_owned())));
        let (name, config) = (format!("{service}{number}"), example(&format!("{service}.toml")));
        variables.extend(Surroundings::of_unit(self.folder.path(), &name).variables);
        let surroundings = Surroundings { variables, health: Some(health), ..Surroundings::default() };
        let part = Part::start_from(self.folder.path(), &name, service, &config, surroundings);
        self.parts.insert((service, number), part);
    }

    /// Starts all services, and creates the zone of the pool's NS names.
    pub(super) fn start(&mut self) {
        for (service, count) in SERVICES.into_iter().zip([1, 2, 2, 1, 3, 1]) {
            (0..count).for_each(|number| self.start_one(service, number, &[]));
        }
        self.parts.values_mut().for_each(Part::until_ready);
        let create = ["token", "create", "admin", "--project", "admin", "--roles", "admin,member,reader"];
        self.token = run(&mut self.ordain("central", &create)).trim().to_owned();
        let zone = self.create_zone("example.net.");
        for (name, address) in [("ns1.example.net.", "198.51.100.1"), ("ns2.example.net.", "198.51.100.2")] {
            let set = json!({"name": name, "type": "A", "records": [address]});
            self.admin().post(&format!("{zone}/recordsets"), &set).succeeds();
        }
        self.until_active(&zone);
    }

    /// Returns the zone's path, once it is ACTIVE.
    pub(super) fn create_zone(&self, name: &str) -> String {
        let zone = self.admin().post("/v2/zones", json!({"name": name, "email": "a@example.net"})).succeeds();
        let path = format!("/v2/zones/{}", zone.id());
        self.until_active(&path);
        path
    }

    fn admin(&self) -> Scoped<SocketAddr> {
        self.api.with_token(&self.token)
    }

    fn until_active(&self, zone: &str) {
        until("the zone to be ACTIVE", || self.admin().read(zone)["status"] == "ACTIVE");
    }

    /// The names of the broker's queues and exchanges in Ordain's virtual host.
    pub(super) fn broker_objects(&self) -> Vec<String> {
        let listed = ["list_queues", "list_exchanges"]
            .map(|list| self.rabbit.control(&[list, "-p", "ordain", "name"]));
        let mut names: Vec<String> = listed.concat().lines().map(str::to_owned).collect();
        names.sort();
        names
    }
}
