//! The configurations of a deployment with separate services, as the previous release's manual has them.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::compat::fixture::output;
use crate::support::bind::{Bind, pool_of};
use crate::support::part::{Part, Surroundings};
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::rabbitmq::{Rabbit, unique_prefix};

const RAFT_SECRET: &str = "the-secret-of-this-test";

pub(super) enum Kind {
    /// TOML files, and a pool of the built-in name servers.
    Native,
    /// `designate.conf`, and a pool of this server, with each mdns as a master.
    Designate(Bind),
}

pub(super) struct Site {
    kind: Kind,
    folder: PathBuf,
    pub(super) apis: [SocketAddr; 2],
    mdns: [SocketAddr; 2],
    peers: [String; 3],
    broker: String,
    prefix: String,
    database: String,
}

impl Site {
    pub(super) async fn new(kind: Kind, folder: &Path) -> Self {
        let mdns = [free_port(), free_port()];
        let pools = match &kind {
            Kind::Native => {
                let [first, second] = mdns.map(|at| format!("{{host: 127.0.0.1, port: {}}}", at.port()));
                format!(
                    "- name: default\n  ns_records: [{{hostname: ns.example.net., priority: 1}}]\n  \
                     nameservers: [{first}, {second}]\n  targets: [{{type: native}}]\n"
                )
            }
            Kind::Designate(bind) => pool_of(std::slice::from_ref(bind), &mdns.map(|at| at.port())),
        };
        std::fs::write(folder.join("pools.yaml"), pools).unwrap();
        Self {
            kind,
            folder: folder.to_owned(),
            apis: [free_port(), free_port()],
            mdns,
            peers: [0; 3].map(|_| free_port().to_string()),
            broker: Rabbit::shared().url(),
            prefix: unique_prefix(),
            database: Postgres::shared().database().await,
        }
    }

    /// The servers that resolvers ask.
    pub(super) fn name_servers(&self) -> Vec<SocketAddr> {
        match &self.kind {
            Kind::Native => self.mdns.to_vec(),
            Kind::Designate(bind) => vec![bind.dns()],
        }
    }

    /// Starts instance `n` of the service.
    pub(super) fn start(&self, binary: &str, service: &str, n: usize) -> Part {
        let name = format!("{service}{n}");
        let mut surroundings = Surroundings::of_unit(&self.folder, &name);
        surroundings.program = Some(binary.to_owned());
        // Designate has no options for these. They share the broker with other tests, and shorten the waits.
        let mut settings = format!(
            "transport.amqp.exchange_prefix = \"{}\"\napi.drain_delay = \"0s\"\n\
             producer.recovery.retry_first = \"1s\"\n",
            self.prefix
        );
        match self.kind {
            Kind::Native => settings += &self.toml(service, n),
            Kind::Designate(_) => {
                let file = self.folder.join(format!("{name}.conf"));
                std::fs::write(&file, self.designate_conf(service, n)).unwrap();
                // `Part` passes only a TOML file, so a shell appends the option.
                let script = format!("exec \"$0\" \"$@\" --config-file {}", file.display());
                surroundings.enter = vec!["sh".into(), "-c".into(), script];
            }
        }
        Part::start_in(&self.folder, &name, service, &settings, surroundings)
    }

    /// A command that reads the configuration of this process.
    pub(super) fn command(&self, binary: &str, arguments: &[&str], part: &Part) -> Command {
        let mut command = Command::new(binary);
        command.args(arguments).arg("--config").arg(part.config());
        if let Kind::Designate(_) = self.kind {
            command.arg("--config-file").arg(part.config().with_extension("conf"));
        }
        command
    }

    /// Returns when the pool exists. Otherwise the first mdns would create one of its own.
    pub(super) fn create_pool(&self, binary: &str, central: &mut Part) {
        central.until_ready();
        if let Kind::Designate(_) = self.kind {
            let mut command = self.command(binary, &["pool", "update"], central);
            output(command.arg("--file").arg(self.folder.join("pools.yaml")));
        }
    }

    fn toml(&self, service: &str, n: usize) -> String {
        let Self { broker, database, peers, .. } = self;
        let folder = self.folder.display();
        let own = match service {
            "api" => format!("api.listen = [\"{}\"]", self.apis[n]),
            "mdns" => format!("mdns.listen = [\"{}\"]", self.mdns[n]),
            "central" => format!("pools.file = \"{folder}/pools.yaml\""),
            "producer" => format!(
                "coordinator.kind = \"raft\"\ncoordinator.state_path = \"{folder}/raft{n}\"\n\
                 coordinator.raft.listen = \"{}\"\ncoordinator.raft.peers = {peers:?}\n\
                 coordinator.raft.secret = \"{RAFT_SECRET}\"",
                peers[n]
            ),
            _ => String::new(),
        };
        format!(
            "node.host = \"{service}{n}\"\ntransport.kind = \"amqp\"\ntransport.amqp.urls = [\"{broker}\"]\n\
             database.url = \"{database}\"\ndatabase.pool_size = 4\ncentral.quotas.zones = -1\n{own}\n"
        )
    }

    fn designate_conf(&self, service: &str, n: usize) -> String {
        let own = match service {
            "api" => format!("listen = {}", self.apis[n]),
            "mdns" => format!("[service:mdns]\nlisten = {}", self.mdns[n]),
            "producer" => format!(
                "[coordination]\nbackend_url = raft://:{RAFT_SECRET}@{}?listen={}",
                self.peers.join(","),
                self.peers[n]
            ),
            _ => String::new(),
        };
        let state = self.folder.join(format!("{service}{n}.state"));
        std::fs::create_dir_all(&state).unwrap();
        let broker = self.broker.replace("amqp://", "rabbit://").replace("/%2f", "/");
        format!(
            "[DEFAULT]\nhost = {service}{n}\nstate_path = {}\ntransport_url = {broker}\nquota_zones = -1\n\
             [storage:sqlalchemy]\nconnection = {}\nmax_pool_size = 4\nmax_overflow = 0\n\
             [service:api]\nauth_strategy = noauth\n{own}\n",
            state.display(),
            self.database
        )
    }
}
