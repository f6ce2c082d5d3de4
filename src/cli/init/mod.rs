//! `ordain init`: sets up the first server of a deployment, or a secondary one. `ordain pool add-server` joins them.
//!
//! Invariants:
//! - `init` replaces no file, and leaves none behind if it fails.
//! - No secret is an argument of a command.

mod add_server;
mod change_address;
mod database;
mod edit;
mod files;
mod join_code;
mod name_server;
mod own_records;
mod rebuild;
mod remove;
mod resolvers;
mod summary;
mod systemd;
mod templates;

use std::io::{self, IsTerminal as _, Write as _};
use std::net::{IpAddr, SocketAddr, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use ordain::config::listen_address;
use ordain::deployment::{check_certificate, read_pools};
use ordain::domain::auth::static_token::SecretToken;
use ordain::domain::dns::host_port::HostPort;

pub(super) use self::add_server::AddServer;
pub(super) use self::change_address::ChangeAddress;
use self::files::{Access, NewFiles};
use self::join_code::JoinCode;
pub(super) use self::name_server::from_here;
use self::name_server::{LocalAddresses, NameServer};

const PACKAGE_CONFIG: &str = "/etc/ordain/ordain.toml";
const API_PORT: u16 = 9001;

#[derive(Debug, Args)]
pub(super) struct Init {
    /// A name server's name and public addresses, such as ns1.example.org=192.0.2.53,2001:db8::53; repeatable. The
    /// first is this host. Without the option, a terminal is asked.
    #[arg(long = "ns", value_name = "NAME=ADDRESSES")]
    name_servers: Vec<NameServer>,
    /// Set up a second server, which copies the zones of the first one at this address, and print its join code.
    #[arg(long, value_name = "ADDRESS[:PORT]", value_parser = name_server::dns_address)]
    secondary_of: Option<SocketAddr>,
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
    /// Listen address of /healthcheck and /metrics.
    #[arg(long, value_name = "ADDR", value_parser = fixed_address, default_value = "127.0.0.1:9002")]
    health: SocketAddr,
    /// A recursive resolver for the checks of delegations; repeatable. Defaults to those of /etc/resolv.conf.
    #[arg(long = "resolver", value_name = "ADDRESS[:PORT]", value_parser = name_server::dns_address)]
    #[arg(conflicts_with = "from_backup")]
    resolvers: Vec<SocketAddr>,
    /// PEM certificate chain, with which the API accepts only TLS.
    #[arg(long, value_name = "FILE", requires = "tls_key", conflicts_with = "secondary_of")]
    tls_cert: Option<PathBuf>,
    /// PEM private key for --tls-cert.
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,
    /// Set up a lost server again from a backup with --archive. Reads its secrets key from standard input.
    #[arg(long, value_name = "FILE")]
    #[arg(conflicts_with_all = ["name_servers", "secondary_of", "dns", "api", "health", "tls_cert"])]
    from_backup: Option<PathBuf>,
    /// Also create the backup's files that lie outside the configuration's folder, if they are missing.
    #[arg(long, requires = "from_backup")]
    outside_files: bool,
    /// Go on even if the key does not open all secrets of the backup.
    #[arg(long, requires = "from_backup")]
    ignore_secrets: bool,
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
    has_backup_timer: bool,
}

impl Init {
    pub(super) fn run(mut self) -> anyhow::Result<()> {
        (self.config, self.data_dir) = (absolute(&self.config)?, absolute(&self.data_dir)?);
        let (start, is_packaged) = (self.start, self.config == Path::new(PACKAGE_CONFIG));
        ensure!(!start || is_packaged, "--start runs ordain.service, which reads only {PACKAGE_CONFIG}");
        // Before the questions. SQLite would apply a leftover WAL to the new database.
        let database = ["", "-wal", "-shm"].map(|suffix| self.data_dir.join(format!("ordain.db{suffix}")));
        files::expect_absent([&self.config].into_iter().chain(&database))?;
        // A second server holds only copies.
        let has_backup_timer = is_packaged && self.secondary_of.is_none() && systemd::has_backup_timer();
        let how_to_start = summary::how_to_start(&self.config, start, is_packaged);
        let mut summary = if let Some(backup) = &self.from_backup {
            rebuild::run(&self, backup)?
        } else {
            let setup = self.into_setup(has_backup_timer)?;
            setup.check_listeners()?;
            setup.write()?
        };
        if has_backup_timer {
            match systemd::run_on(systemd::BACKUP_TIMER, &["enable"]) {
                Ok(()) => summary += summary::BACKUPS,
                Err(error) => super::warn(format_args!("no backups are scheduled: {error:#}")),
            }
        }
        super::print_stdout(summary + &how_to_start)?;
        if start {
            systemd::run(&["enable", "--now"]).context("the server is set up, but did not start")?;
        }
        Ok(())
    }

    fn into_setup(self, has_backup_timer: bool) -> anyhow::Result<Setup> {
        let primary = self.secondary_of;
        let mut servers = self.name_servers;
        if servers.is_empty() {
            ensure!(
                io::stdin().is_terminal(),
                "name this server with --ns NAME=ADDRESS, or run this on a terminal"
            );
            servers = name_server::ask(primary.is_none())?;
        }
        name_server::expect_distinct(&servers)?;
        ensure!(primary.is_none() || servers.len() == 1, "--secondary-of takes one --ns, which is this host");
        let local = LocalAddresses::read()?;
        let mut servers = servers.into_iter();
        let own = servers.next().context("there is no name server")?;
        let others: Vec<NameServer> = servers.collect();
        let mut dns = self.dns;
        if dns.is_empty() {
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
        } else if let Some((cert, key)) = self.tls_cert.zip(self.tls_key) {
            tls = Some((absolute(&cert)?, absolute(&key)?));
        }
        let api = api.unwrap_or(SocketAddr::from(([127, 0, 0, 1], API_PORT)));
        let (config, data_dir, health) = (self.config, self.data_dir, self.health);
        let resolvers = if self.resolvers.is_empty() && primary.is_none() {
            resolvers::of_system()
        } else {
            self.resolvers
        };
        Ok(Setup {
            own,
            others,
            primary,
            config,
            data_dir,
            dns,
            api,
            health,
            tls,
            local,
            resolvers,
            has_backup_timer,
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

    /// Fails if the service could not listen. Only the service itself may have the right to use a low port.
    fn check_listeners(&self) -> anyhow::Result<()> {
        ensure!(self.api != self.health, "--api and --health are both {}", self.api);
        let tcp = |at: SocketAddr| TcpListener::bind(at).map(drop);
        let dns = self.dns.iter().map(|at| ("--dns", *at, tcp(*at).and(UdpSocket::bind(at).map(drop))));
        let http = [("--api", self.api), ("--health", self.health)].map(|(flag, at)| (flag, at, tcp(at)));
        for (flag, at, bound) in dns.chain(http) {
            match bound {
                Err(error) if error.kind() != io::ErrorKind::PermissionDenied => {
                    bail!("cannot listen on {at}: {error}; free that address, or choose another with {flag}")
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Prepares everything in memory, and then creates the files. Returns the text for the operator.
    fn write(&self) -> anyhow::Result<String> {
        let (config, pools) = (templates::config(self), templates::pools(self));
        let settings = edit::parse_config(&config)?;
        read_pools(&pools)?;
        let token = SecretToken::of(rand::random());
        let mut files = NewFiles::new(&self.data_dir);
        let (secret, summary, holder) = match (self.primary, &self.tls) {
            (Some(primary), Some((cert_file, key_file))) => {
                let (code, key) = JoinCode::new(self, primary, &token)?;
                files.add(cert_file.clone(), code.certificate.clone(), Access::ServiceReads);
                files.add(key_file.clone(), key, Access::ServiceReads);
                let text = code.encode()?;
                (text.clone(), summary::secondary(self, &text), "primary")
            }
            _ => {
                check_certificate(&settings)?;
                if self.tls.is_none() && !self.api.ip().is_loopback() {
                    super::warn("tokens will cross the network unencrypted: the API has no --tls-cert");
                }
                (token.reveal().to_owned(), summary::first(self, &token), "admin")
            }
        };
        files.add(self.data_dir.join("ordain.db"), database::create(holder, &token)?, Access::ServiceOwns);
        files.add(self.secret_file(), secret + "\n", Access::Operator);
        files.add(self.pool_file(), pools, Access::ServiceReads);
        // Last, so that the service cannot start without the others.
        files.add(self.config.clone(), config, Access::ServiceReads);
        let written: String = files.paths().map(|path| format!("  {}\n", path.display())).collect();
        files.create()?;
        Ok(format!("Created:\n{written}\n{summary}"))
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
