//! `ordain init`: sets up the first server of a deployment, a secondary one, or a host of a [`cluster`].
//! `ordain pool add-server` joins the first two.
//!
//! Invariants:
//! - `init` replaces no file, and leaves none behind if it fails. Only `--convert` edits files.
//! - No secret is an argument of a command.

mod add_server;
mod change_address;
mod cluster;
pub(super) mod database;
mod edit;
mod files;
mod join_code;
mod listeners;
mod name_server;
mod own_records;
mod pool_editor;
mod rebuild;
mod remove;
mod remove_server;
mod summary;
mod systemd;
mod templates;

use std::io::{self, IsTerminal as _, Write as _};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use clap::{ArgGroup, Args};
use nix::sys::termios::{LocalFlags, SetArg, tcgetattr, tcsetattr};
use ordain::internal::deployment::{check_certificate, read_pools};
use ordain_config::listen_address;
use ordain_domain::auth::static_token::SecretToken;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::service::guards::edge;

pub(super) use self::add_server::AddServer;
pub(super) use self::change_address::ChangeAddress;
pub(super) use self::cluster::{HostCommand, replacement_pools};
use self::files::{Access, NewFiles};
use self::join_code::JoinCode;
pub(super) use self::name_server::from_here;
use self::name_server::{LocalAddresses, NameServer};
pub(super) use self::remove_server::RemoveServer;
use super::config_file::ConfigFile;
use super::default_files;

const PACKAGE_CONFIG: &str = "/etc/ordain/ordain.toml";
const API_PORT: u16 = 9001;
const HEALTH_PORT: u16 = 9002;
/// A rebuild takes these from the backup.
const REBUILD_CONFLICTS: [&str; 7] =
    ["name_servers", "secondary_of", "dns", "api", "health", "tls_cert", "resolvers"];

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("in_cluster").args(["cluster", "join"]).conflicts_with_all(["secondary_of", "rebuild"])))]
#[command(group(ArgGroup::new("with_files").args(["from_backup", "from_second_server", "join"])))]
#[command(group(ArgGroup::new("rebuild").args(["from_backup", "from_second_server"]).conflicts_with_all(REBUILD_CONFLICTS)))]
pub(super) struct Init {
    /// A name server's name and public addresses, such as ns1.example.org=192.0.2.53,2001:db8::53; repeatable. The
    /// first is this host, except with --cluster. Without the option, a terminal is asked.
    #[arg(long = "ns", value_name = "NAME=ADDRESSES")]
    name_servers: Vec<NameServer>,
    /// Set up a second server or an edge, which copies the zones of the first server or of the cluster's host at this
    /// address, and print its join code.
    #[arg(long, value_name = "ADDRESS[:PORT]", value_parser = name_server::dns_address)]
    secondary_of: Option<SocketAddr>,
    /// Set up the first of three to five equal hosts, which --ns lists, and write a join file for the others. Reads the
    /// URL of an empty PostgreSQL database from standard input.
    #[arg(long)]
    cluster: bool,
    /// A host's private address, for Raft (port 9005) and the hosts' queries to each other; repeatable.
    #[arg(long = "peer", value_name = "NAME=ADDRESS[:PORT]", requires = "cluster")]
    peers: Vec<cluster::PrivateAddress>,
    /// Send the cluster's messages through RabbitMQ. Reads its URLs from a second line of standard input.
    #[arg(long, requires = "cluster")]
    broker: bool,
    /// Make this stopped server on SQLite the cluster's first host, after `ordain db copy`.
    #[arg(long, requires = "cluster")]
    convert: bool,
    /// Set up a further host of a cluster, or a lost one again, from a join file; - is standard input.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["name_servers", "peers", "broker", "convert"])]
    join: Option<PathBuf>,
    /// Which of the cluster's hosts this is, if its addresses do not show that.
    #[arg(long = "as", value_name = "NAME", value_parser = name_server::host_name, requires = "in_cluster")]
    own_name: Option<Name>,
    /// Also enable and start ordain.service.
    #[arg(long)]
    start: bool,
    /// The configuration file to write. The pool file and the token go into its directory.
    #[arg(long, env = "ORDAIN_CONFIG", value_name = "FILE", default_value_os_t = super::default_files::of_init())]
    config: PathBuf,
    /// Directory for the database. Its owner is the user that runs the service.
    #[arg(long, value_name = "DIR", default_value = "/var/lib/ordain")]
    data_dir: PathBuf,
    /// DNS listen address; repeatable. Defaults to port 53 on the name servers' addresses or, behind NAT, on all.
    #[arg(long, value_name = "ADDR", value_parser = fixed_address)]
    dns: Vec<SocketAddr>,
    /// API listen address. Defaults to port 9001 on loopback or, for a second server, on its public address.
    #[arg(long, value_name = "ADDR", value_parser = fixed_address)]
    api: Option<SocketAddr>,
    /// Listen address of /healthcheck and /metrics. Defaults to 127.0.0.1:9002.
    #[arg(long, value_name = "ADDR", value_parser = fixed_address)]
    health: Option<SocketAddr>,
    /// A recursive resolver for the checks of delegations; repeatable. Defaults to those of /etc/resolv.conf.
    #[arg(long = "resolver", value_name = "ADDRESS[:PORT]", value_parser = name_server::dns_address)]
    resolvers: Vec<SocketAddr>,
    /// PEM certificate chain, with which the API accepts only TLS.
    #[arg(long, value_name = "FILE", requires = "tls_key", conflicts_with = "secondary_of")]
    tls_cert: Option<PathBuf>,
    /// PEM private key for --tls-cert.
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,
    /// Set up a lost server again from a backup with --archive. Reads its secrets key from standard input.
    #[arg(long, value_name = "FILE")]
    from_backup: Option<PathBuf>,
    /// Like --from-backup, with the backup that the second server keeps. Reads that server's join code from standard
    /// input, and then the secrets key.
    #[arg(long)]
    from_second_server: bool,
    /// Also create those files of the backup or join file that lie outside the configuration's folder, if they are missing.
    #[arg(long, requires = "with_files")]
    outside_files: bool,
    /// Go on even if the key does not open all secrets of the backup.
    #[arg(long, requires = "rebuild")]
    ignore_secrets: bool,
    /// Revoke the backup's credentials, as `ordain db restore` does with this option.
    #[arg(long, requires = "rebuild")]
    revoke_credentials: bool,
}

/// The server that is being set up. Its paths are absolute.
struct Setup {
    own: NameServer,
    others: Vec<NameServer>,
    /// The first server, if this is a secondary one.
    primary: Option<SocketAddr>,
    config: PathBuf,
    data_dir: PathBuf,
    dns: Vec<SocketAddr>,
    api: SocketAddr,
    health: SocketAddr,
    /// The API's certificate and key.
    tls: Option<(PathBuf, PathBuf)>,
    local: LocalAddresses,
    resolvers: Vec<SocketAddr>,
    has_daily_backups: bool,
}

impl Init {
    pub(super) fn run(mut self) -> anyhow::Result<()> {
        (self.config, self.data_dir) = (absolute(&self.config)?, absolute(&self.data_dir)?);
        ensure!(
            !self.start || self.is_packaged(),
            "--start runs ordain.service, which reads only {PACKAGE_CONFIG}"
        );
        for file in self.tls_cert.iter().chain(&self.tls_key) {
            files::expect_service_can_read(file, &self.data_dir)?;
        }
        if self.cluster || self.join.is_some() {
            return cluster::run(&self);
        }
        // This comes before the questions.
        self.expect_new_server()?;
        // A second server holds only copies.
        let has_backup_timer = self.has_backup_timer() && self.secondary_of.is_none();
        let is_first_in_image = default_files::is_image() && self.secondary_of.is_none();
        let mut summary = if let Some(backup) = &self.from_backup {
            rebuild::from_file(&self, backup)?
        } else if self.from_second_server {
            rebuild::from_second_server(&self)?
        } else {
            let setup = self.to_setup(self.name_servers()?, has_backup_timer || is_first_in_image)?;
            listeners::check(&setup.dns, &[("--api", setup.api), ("--health", setup.health)])?;
            setup.write()?
        };
        if has_backup_timer && systemd::enable_backups() {
            summary += summary::BACKUPS;
        }
        super::secret_output::print(summary)?;
        self.start_or_say_how()
    }

    fn has_backup_timer(&self) -> bool {
        self.is_packaged() && systemd::has_backup_timer()
    }

    fn is_packaged(&self) -> bool {
        self.config == Path::new(PACKAGE_CONFIG)
    }

    fn expect_new_server(&self) -> anyhow::Result<()> {
        // SQLite would apply a leftover WAL to the new database.
        let database = ["", "-wal", "-shm"].map(|suffix| self.data_dir.join(format!("ordain.db{suffix}")));
        files::expect_absent([&self.config].into_iter().chain(&database))
    }

    fn start_or_say_how(&self) -> anyhow::Result<()> {
        super::print_stdout(summary::how_to_start(&self.config, self.start, self.is_packaged()))?;
        if self.start {
            systemd::run(&["enable", "--now"]).context("the server is set up, but did not start")?;
        }
        Ok(())
    }

    /// Those of `--ns`, or else those that the terminal gives.
    fn name_servers(&self) -> anyhow::Result<Vec<NameServer>> {
        if !self.name_servers.is_empty() {
            return Ok(self.name_servers.clone());
        }
        ensure!(
            io::stdin().is_terminal(),
            "name this server with --ns NAME=ADDRESS, or run this on a terminal"
        );
        name_server::ask(self.secondary_of.is_none())
    }

    /// The first of `servers` is this host.
    fn to_setup(&self, servers: Vec<NameServer>, has_daily_backups: bool) -> anyhow::Result<Setup> {
        let primary = self.secondary_of;
        name_server::expect_distinct(&servers)?;
        ensure!(primary.is_none() || servers.len() == 1, "--secondary-of takes one --ns, which is this host");
        let local = LocalAddresses::read()?;
        let mut servers = servers.into_iter();
        let own = servers.next().context("there is no name server")?;
        let others: Vec<NameServer> = servers.collect();
        let mut dns = self.dns.clone();
        if dns.is_empty() && self.cluster {
            dns = local.listeners(&own.addresses, HostPort::DNS);
        } else if dns.is_empty() {
            let also_here = others.iter().flat_map(|other| &other.addresses).filter(|ip| local.has(**ip));
            let addresses: Vec<IpAddr> = own.addresses.iter().chain(also_here).copied().collect();
            dns = local.listeners(&addresses, HostPort::DNS);
        }
        let (mut api, mut tls) = (self.api, None);
        if let Some(primary) = primary {
            let public = own.address_like(primary.ip())?;
            api = api.or(local.listeners(&[public], API_PORT).pop());
            tls =
                Some((self.config.with_file_name("api-cert.pem"), self.config.with_file_name("api-key.pem")));
        } else if let Some((cert, key)) = self.tls_cert.as_ref().zip(self.tls_key.as_ref()) {
            tls = Some((absolute(cert)?, absolute(key)?));
        }
        let api = api.unwrap_or(SocketAddr::from(([127, 0, 0, 1], API_PORT)));
        let health = self.health.unwrap_or(SocketAddr::from(([127, 0, 0, 1], HEALTH_PORT)));
        let resolvers = if self.resolvers.is_empty() && primary.is_none() {
            super::resolvers::for_new_server()
        } else {
            self.resolvers.clone()
        };
        Ok(Setup {
            own,
            others,
            primary,
            config: self.config.clone(),
            data_dir: self.data_dir.clone(),
            dns,
            api,
            health,
            tls,
            local,
            resolvers,
            has_daily_backups,
        })
    }
}

impl Setup {
    fn pool_file(&self) -> PathBuf {
        self.config.with_file_name("pools.yaml")
    }

    /// Holds the admin token or, on a secondary server, the join code.
    fn secret_file(&self) -> PathBuf {
        self.config.with_file_name(if self.primary.is_some() { "join-code" } else { "admin.token" })
    }

    /// Prepares everything in memory, and then creates the files. Returns the text for the operator.
    fn write(&self) -> anyhow::Result<String> {
        let config = templates::config(self);
        let servers = [&self.own].into_iter().chain(&self.others);
        let pools = templates::pools(servers, self.dns.iter().copied().map(from_here));
        let settings = ConfigFile::parse(&config)?.settings()?;
        read_pools(&pools)?;
        let token = SecretToken::of(rand::random());
        let mut files = NewFiles::new(&self.data_dir);
        let (secret, summary, holder) = match (self.primary, &self.tls) {
            (Some(primary), Some((cert_file, key_file))) => {
                let (code, key) = JoinCode::new(self, primary, &token)?;
                files.add(cert_file.clone(), code.certificate.clone(), Access::ServiceReads);
                files.add(key_file.clone(), key, Access::ServiceReads);
                let text = code.encode()?;
                (text.clone(), summary::secondary(self, &text), edge::TOKEN)
            }
            _ => {
                check_certificate(&settings)?;
                if self.tls.is_none() && !self.api.ip().is_loopback() {
                    super::warn(summary::UNENCRYPTED);
                }
                (token.reveal().to_owned(), summary::first(self, &token), "admin")
            }
        };
        files.add(self.data_dir.join("ordain.db"), database::create(holder, &token)?, Access::ServiceOwns);
        files.add(self.secret_file(), secret + "\n", Access::Operator);
        files.add(self.pool_file(), pools, Access::ServiceReads);
        // Last, so that the service cannot start without the others.
        files.add(self.config.clone(), config, Access::ServiceReads);
        files.create()?;
        Ok(files.summary() + &summary)
    }
}

/// Asks on stderr, and reads a line. Fails at the end of the input.
fn prompt(question: &str) -> anyhow::Result<String> {
    if io::stdin().is_terminal() {
        write!(io::stderr(), "{question}").context("failed to write to the terminal")?;
    }
    let mut answer = String::new();
    let length = io::stdin().read_line(&mut answer).context("failed to read the answer")?;
    ensure!(length > 0, "the input ended without an answer; nothing was changed");
    Ok(answer.trim().to_owned())
}

/// Like [`prompt`], but a terminal does not show the answer.
fn prompt_for_secret(question: &str) -> anyhow::Result<String> {
    let Ok(before) = tcgetattr(io::stdin()) else { return prompt(question) };
    let mut hidden = before.clone();
    hidden.local_flags.remove(LocalFlags::ECHO);
    hidden.local_flags.insert(LocalFlags::ECHONL);
    tcsetattr(io::stdin(), SetArg::TCSANOW, &hidden).context("failed to hide the input")?;
    let answer = prompt(&format!("{question}(not shown) "));
    tcsetattr(io::stdin(), SetArg::TCSANOW, &before).context("failed to restore the terminal")?;
    answer
}

/// The service has another working directory, and its configuration is UTF-8.
fn absolute(path: &Path) -> anyhow::Result<PathBuf> {
    let whole =
        std::path::absolute(path).with_context(|| format!("{} is not a usable path", path.display()))?;
    let is_plain = whole.to_str().is_some_and(|text| !text.contains(char::is_control));
    ensure!(is_plain, "the path {whole:?} has control characters or is not UTF-8");
    Ok(whole)
}

/// Other files and servers name the port, so the system must not choose it.
fn fixed_address(text: &str) -> Result<SocketAddr, String> {
    let address = listen_address(text)?;
    if address.port() == 0 { Err(String::from("the port must not be 0")) } else { Ok(address) }
}
