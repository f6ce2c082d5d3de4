//! Equal hosts on loopback addresses, set up by `ordain init --cluster` and `--join`.

use std::io::Write as _;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;

use super::dns::answer;
use super::part::{Part, Surroundings, program};
use super::ports::free_port;
use super::postgres::Postgres;

/// A host, whose commands run in its folder.
pub(crate) struct Host {
    pub(crate) name: String,
    folder: tempfile::TempDir,
    pub(crate) api: SocketAddr,
    pub(crate) dns: SocketAddr,
    pub(crate) raft: SocketAddr,
    health: SocketAddr,
    /// Further environment variables of its process.
    pub(crate) variables: &'static [(&'static str, &'static str)],
}

/// Hosts that are not set up yet, named ns1.example.org and so on.
pub(crate) fn empty_hosts<const N: usize>() -> [Host; N] {
    let dns_port = free_port().port();
    let raft_port = free_port().port();
    std::array::from_fn(|at| {
        let ip = [127, 0, 0, at as u8 + 1];
        Host {
            name: format!("ns{}.example.org", at + 1),
            folder: tempfile::tempdir().unwrap(),
            api: free_port(),
            dns: (ip, dns_port).into(),
            raft: (ip, raft_port).into(),
            health: free_port(),
            variables: &[],
        }
    })
}

/// The options of `ordain init` for a cluster of these hosts.
pub(crate) fn cluster_of(hosts: &[Host]) -> String {
    hosts.iter().fold(String::from("--cluster"), |text, host| format!("{text} --ns {}", host.entry()))
}

/// Sets up the hosts on this database, and returns their processes once they are healthy.
pub(crate) fn start_cluster(hosts: &[Host], database: &str) -> Vec<Part> {
    hosts[0].init(&cluster_of(hosts), database).unwrap();
    join_and_start(hosts, &hosts[0].read("cluster.join"))
}

/// Like [`start_cluster`], but each host has a pool file, as release 0.6.0 set them up.
pub(crate) async fn start_cluster_with_pool_files(hosts: &[Host], database: &str) -> Vec<Part> {
    let first = &hosts[0];
    first.init(&cluster_of(hosts), database).unwrap();
    first.run("pool generate --file pools.yaml").unwrap();
    let section = format!("\n[pools]\nfile = {:?}\n", first.path("pools.yaml"));
    std::fs::write(first.path("ordain.toml"), first.read("ordain.toml") + &section).unwrap();
    let client = Postgres::shared().client(database.split(['/', '?']).nth(3).unwrap()).await;
    assert_eq!(client.execute("DELETE FROM pool_definitions WHERE pool = ''", &[]).await.unwrap(), 1);
    join_and_start(hosts, &first.run("cluster join-file -").unwrap())
}

fn join_and_start(hosts: &[Host], join_file: &str) -> Vec<Part> {
    for host in &hosts[1..] {
        host.init("--join -", join_file).unwrap();
    }
    let mut processes = Vec::from_iter(hosts.iter().map(Host::start));
    processes.iter_mut().for_each(Part::until_ready);
    processes
}

impl Host {
    /// Its name and addresses, as `--ns`, `--add` and `add-host` take them.
    pub(crate) fn entry(&self) -> String {
        format!("{0}={1} --peer {0}={2}", self.name, self.dns.ip(), self.raft)
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(crate) fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap()
    }

    pub(crate) fn has_files(&self) -> bool {
        self.folder.path().read_dir().unwrap().next().is_some()
    }

    pub(crate) fn lose_disk(&self) {
        std::fs::remove_dir_all(&self.folder).unwrap();
        std::fs::create_dir(&self.folder).unwrap();
    }

    /// Other hosts reach an edge's API at the edge's public address.
    pub(crate) fn make_api_public(&mut self) {
        self.api.set_ip(self.dns.ip());
    }

    pub(crate) fn move_to(&mut self, ip: &str) {
        self.dns.set_ip(ip.parse().unwrap());
        self.raft.set_ip(self.dns.ip());
    }

    /// Returns stdout if the command succeeds, and otherwise all that it has printed.
    pub(crate) fn execute(&self, arguments: &str, input: &str) -> Result<String, String> {
        let mut command = Command::new(program());
        command.args(arguments.split(' ')).current_dir(&self.folder).env("ORDAIN_CONFIG", "ordain.toml");
        command.env("ORDAIN_URL", format!("http://{}", self.api));
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        // The program may have ended before it reads.
        drop(child.stdin.take().unwrap().write_all(input.as_bytes()));
        let output = child.wait_with_output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        if output.status.success() { Ok(text) } else { Err(text + &String::from_utf8_lossy(&output.stderr)) }
    }

    pub(crate) fn run(&self, arguments: &str) -> Result<String, String> {
        self.execute(arguments, "")
    }

    pub(crate) fn as_admin(&self, arguments: &str) -> Result<String, String> {
        self.run(&format!("{arguments} --token-file admin.token"))
    }

    /// Runs `ordain init` with this host's addresses. The resolver is a closed UDP port.
    pub(crate) fn init_unnamed(&self, options: &str, input: &str) -> Result<String, String> {
        let Self { api, dns, health, .. } = self;
        let own = format!("--data-dir data --api {api} --dns {dns} --health {health} --resolver {health}");
        self.execute(&format!("init {options} {own}"), input)
    }

    pub(crate) fn init(&self, options: &str, input: &str) -> Result<String, String> {
        self.init_unnamed(&format!("{options} --as {}", self.name), input)
    }

    /// The environment of its process, with shorter leases and heartbeats than the defaults.
    pub(crate) fn environment(&self) -> Vec<(String, String)> {
        let variables = [
            ("ORDAIN__COORDINATOR__LEASE_TTL", "4s"),
            ("ORDAIN__HEARTBEAT__INTERVAL", "2s"),
            // No parent zone can be reached.
            ("ORDAIN__DELEGATION__CHECK_INTERVAL", "0s"),
        ];
        variables.iter().chain(self.variables).map(|&(name, value)| (name.into(), value.into())).collect()
    }

    pub(crate) fn start(&self) -> Part {
        let variables = self.environment();
        let surroundings = Surroundings { variables, health: Some(self.health), ..Surroundings::default() };
        let services = "api,central,mdns,worker,producer";
        Part::start_from(self.folder.path(), "ordain", services, &self.path("ordain.toml"), surroundings)
    }

    pub(crate) async fn ask(&self, name: &str, kind: RecordType) -> Result<Vec<String>, ResponseCode> {
        answer(&HostPort::new(self.dns.ip().to_string(), self.dns.port()), name, kind, false).await
    }
}
