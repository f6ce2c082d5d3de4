//! A private Ordain server for one test. It needs the `ordain` binary, but no build of the server.
//!
//! ```no_run
//! use ordain_client::ephemeral::{Fault, Server};
//!
//! # async fn retries() -> ordain_client::Result<()> {
//! let server = Server::start().await?;
//! server.add_fault(&Fault::on("GET", "/v2/zones").times(2).status(503)).await?;
//! assert!(server.client().zones().to_vec().await?.is_empty());
//! server.check_faults_used().await?;
//! # Ok(())
//! # }
//! ```

mod controls;
mod fault;

use std::ffi::OsString;
use std::fmt;
use std::io::{BufRead as _, BufReader};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use serde::Deserialize;

pub use self::controls::{Behaviour, Publishing, ReceivedQuery, ReceivedRequest};
pub use self::fault::Fault;
use crate::{Client, Error, Result};

/// A running `ordain dev --ephemeral`, on free ports of loopback. It stops and deletes its data when it is dropped, and
/// also if the test's process is killed.
pub struct Server {
    client: Client,
    controls: Client,
    ready: Ready,
    _process: Process,
}

/// The line that the server prints when it is ready.
#[derive(Deserialize)]
struct Ready {
    api_url: String,
    auth_url: String,
    control_url: String,
    dns_host: IpAddr,
    dns_port: u16,
    token: Option<String>,
    nameservers: Vec<Nameserver>,
}

#[derive(Deserialize)]
struct Nameserver {
    host: IpAddr,
    port: u16,
}

/// The options of a [`Server`].
#[derive(Debug, Clone)]
#[must_use]
pub struct Options {
    program: PathBuf,
    arguments: Vec<OsString>,
    variables: Vec<(String, String)>,
    shows_log: bool,
}

impl Options {
    /// The `ordain` binary. The default is the variable `ORDAIN_BIN`, or else `ordain` on the `PATH`.
    pub fn program(self, program: impl Into<PathBuf>) -> Self {
        Self { program: program.into(), ..self }
    }

    /// Imports a zone file at the start. A reset keeps its zone.
    pub fn zone_file(mut self, file: impl Into<PathBuf>) -> Self {
        self.arguments.extend(["--zone-file".into(), file.into().into()]);
        self
    }

    /// Refuses requests without a token. [`Server::token`] is then an admin's.
    pub fn require_token(mut self) -> Self {
        self.arguments.push("--require-token".into());
        self
    }

    /// Serves the zones from this many fake name servers, which a test can make lag or fail.
    pub fn nameservers(mut self, count: u8) -> Self {
        self.arguments.push(format!("--nameservers={count}").into());
        self
    }

    /// Sets a key of the configuration file, such as `central.quotas.zones`.
    pub fn setting(mut self, key: &str, value: impl fmt::Display) -> Self {
        let variable = format!("ORDAIN_EPHEMERAL__{}", key.replace('.', "__").to_ascii_uppercase());
        self.variables.push((variable, value.to_string()));
        self
    }

    /// Prints the server's log on standard error, which `cargo test` does not capture for a child process.
    pub fn show_log(self) -> Self {
        Self { shows_log: true, ..self }
    }

    /// Starts the server, and returns once it answers. If it does not start, the error has its message.
    pub async fn start(self) -> Result<Server> {
        let started = tokio::task::spawn_blocking(move || self.spawn()).await;
        let (process, ready) = started.map_err(|error| Error::Ephemeral(error.to_string()))??;
        let token = ready.token.as_deref().unwrap_or_default();
        Ok(Server {
            client: Client::new(&ready.api_url, token)?,
            controls: Client::builder(&ready.control_url).retries(0).build()?,
            ready,
            _process: process,
        })
    }

    fn spawn(self) -> Result<(Process, Ready)> {
        let program = self.program.display();
        let failed =
            |cause: &dyn fmt::Display| Error::Ephemeral(format!("failed to start {program}: {cause}"));
        let child = Command::new(&self.program)
            .args(["dev", "--ephemeral", "--exit-with-parent"])
            .args(&self.arguments)
            .envs(self.variables)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            // The server drops its log while this pipe is full.
            .stderr(if self.shows_log { Stdio::inherit() } else { Stdio::piped() })
            .spawn();
        let advice = "put the `ordain` binary on the PATH, or name it in ORDAIN_BIN";
        let mut process = Process(child.map_err(|error| failed(&format_args!("{error}; {advice}")))?);
        let mut line = String::new();
        if let Some(output) = &mut process.0.stdout {
            BufReader::new(output).read_line(&mut line).map_err(|error| failed(&error))?;
        }
        if line.is_empty() {
            let log = process.0.stderr.take().and_then(|log| std::io::read_to_string(log).ok());
            // The lines of the log are JSON, and those of the final error are not.
            let lines = log.as_deref().unwrap_or("see its log").lines().filter(|line| !line.starts_with('{'));
            return Err(failed(&Vec::from_iter(lines).join("\n")));
        }
        match serde_json::from_str(&line) {
            Ok(ready) => Ok((process, ready)),
            Err(error) => {
                // An older server does not stop when its output is closed.
                drop(process.0.kill());
                Err(failed(&format_args!("it is older than this crate, or another program: {error}")))
            }
        }
    }
}

impl Server {
    /// Starts a server without zones, in which every caller is an admin.
    pub async fn start() -> Result<Self> {
        Self::options().start().await
    }

    /// Begins a server with further options.
    pub fn options() -> Options {
        let program = std::env::var_os("ORDAIN_BIN").filter(|path| !path.is_empty());
        let program = program.map_or_else(|| PathBuf::from("ordain"), PathBuf::from);
        Options { program, arguments: Vec::new(), variables: Vec::new(), shows_log: false }
    }

    /// An admin's client. Its requests meet the faults, and are listed, like those of any other.
    #[must_use]
    pub const fn client(&self) -> &Client {
        &self.client
    }

    /// The API's root, without `/v2`. The PowerDNS API is there too.
    #[must_use]
    pub fn api_url(&self) -> &str {
        &self.ready.api_url
    }

    /// Where OpenStack's clients sign in.
    #[must_use]
    pub fn auth_url(&self) -> &str {
        &self.ready.auth_url
    }

    /// The token of an admin of the project `test`, with [`Options::require_token`].
    #[must_use]
    pub fn token(&self) -> Option<&str> {
        self.ready.token.as_deref()
    }

    /// Where the built-in name server answers, over UDP and TCP.
    #[must_use]
    pub const fn dns_addr(&self) -> SocketAddr {
        SocketAddr::new(self.ready.dns_host, self.ready.dns_port)
    }

    /// Where the name servers of [`Options::nameservers`] answer. The controls number them from 1.
    #[must_use]
    pub fn nameserver_addrs(&self) -> Vec<SocketAddr> {
        self.ready.nameservers.iter().map(|server| SocketAddr::new(server.host, server.port)).collect()
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("api_url", &self.api_url()).finish_non_exhaustive()
    }
}

struct Process(Child);

impl Drop for Process {
    /// The server stops when its output is closed. Unlike a kill, that lets it delete its data.
    fn drop(&mut self) {
        drop(self.0.stdout.take());
        drop(self.0.wait());
    }
}
