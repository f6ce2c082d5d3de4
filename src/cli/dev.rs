//! `ordain dev`: runs a complete DNS service without any configuration.

use std::fs::{File, TryLockError};
use std::net::SocketAddr;
use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use ordain::actors::sink::Handlers;
use ordain::deployment::{Dependencies, Deployment, ServiceName, Services, SinkOptions};
use ordain_config::designate::Needs;
use ordain_config::load::Sources;
use ordain_config::{Settings, listen_address};

use super::ephemeral::Ephemeral;
use super::serve::run_until_stopped;
use super::stop::Signals;

/// Run all services in one process, with SQLite, the in-process transport, the built-in name server and no
/// authentication.
#[derive(Debug, Args)]
pub(super) struct Dev {
    /// Directory for the database and all other state. Created if missing.
    #[arg(long, value_name = "DIR", default_value = "ordain-data")]
    data_dir: PathBuf,
    /// API listen address or host, with a port. Defaults to 127.0.0.1:9001.
    #[arg(long, value_name = "ADDR", value_parser = listen_address)]
    api: Option<SocketAddr>,
    /// DNS listen address or host, with a port (UDP and TCP). Defaults to 127.0.0.1:5354.
    #[arg(long, value_name = "ADDR", value_parser = listen_address)]
    dns: Option<SocketAddr>,
    #[command(flatten)]
    ephemeral: Ephemeral,
}

impl Dev {
    pub(super) fn run(self) -> anyhow::Result<()> {
        if self.ephemeral.is_ephemeral {
            return self.run_ephemeral();
        }
        std::fs::create_dir_all(&self.data_dir)
            .with_context(|| format!("failed to create directory {}", self.data_dir.display()))?;
        let _lock = self.lock()?;
        let mut config = self.settings(&Sources::dev(&self.data_dir))?;
        let _folder_lock = super::state_folder::provide(&mut config, ServiceName::WITHOUT_SINK);
        let has_console = config.api.console;
        let _logging = super::logging::start(&config, "ordain")?;
        super::database_name::log(&config.database.url);
        super::run_in_system(async move {
            let mut signals = Signals::new()?;
            let Some(deployment) = signals.unless_stopped(launch(config)).await.transpose()? else {
                return Ok(());
            };
            self.print_greeting(&deployment, has_console);
            run_until_stopped(deployment, signals, None).await
        })
    }

    fn run_ephemeral(&self) -> anyhow::Result<()> {
        let folder = tempfile::Builder::new().prefix("ordain-").tempdir();
        let folder = folder.context("failed to create a temporary directory")?;
        let config = self.settings(&self.ephemeral.sources(folder.path()))?;
        self.ephemeral.run(&config, services(&config), folder.path())
    }

    fn settings(&self, sources: &Sources) -> anyhow::Result<Settings> {
        let mut config = sources.settings(Needs::EVERYTHING)?;
        config.is_for_testing = true;
        if let Some(address) = self.api {
            config.api.listen = vec![address];
        }
        if let Some(address) = self.dns {
            config.mdns.listen = vec![address];
        }
        Ok(config)
    }

    /// Locks the data directory for as long as the file is open. The system releases the lock if the process dies.
    fn lock(&self) -> anyhow::Result<File> {
        let (path, folder) = (self.data_dir.join("dev.lock"), self.data_dir.display());
        let file = File::create(&path).with_context(|| format!("failed to create {}", path.display()))?;
        match file.try_lock() {
            Ok(()) => Ok(file),
            Err(TryLockError::WouldBlock) => {
                anyhow::bail!(
                    "the directory {folder} is in use by another ordain dev; stop it, or pass another --data-dir"
                )
            }
            Err(TryLockError::Error(error)) => {
                Err(error).with_context(|| format!("failed to lock {}", path.display()))
            }
        }
    }

    /// Prints example commands that can be pasted into a shell.
    fn print_greeting(&self, deployment: &Deployment, has_console: bool) {
        let (Some(api), Some(dns)) = (deployment.api_address(), deployment.dns_address()) else { return };
        let (host, port, data) = (dns.ip(), dns.port(), self.data_dir.display());
        let mut greeting = format!(
            "\
Ordain is ready: API http://{api}, DNS {dns} (UDP and TCP), data in {data}.
In another terminal:

  curl -s http://{api}/v2/zones -H 'Content-Type: application/json' \\
       -d '{{\"name\": \"example.org.\", \"email\": \"admin@example.org\"}}'
  dig @{host} -p {port} example.org SOA +short

  export OS_AUTH_TYPE=none OS_ENDPOINT=http://{api}/v2
  openstack recordset create example.org. www --type A --record 192.0.2.1
  dig @{host} -p {port} www.example.org +short

Stop with Ctrl-C; the data persists across restarts.
"
        );
        if has_console {
            // Browsers do not open 0.0.0.0.
            let host =
                if api.ip().is_unspecified() { format!("localhost:{}", api.port()) } else { api.to_string() };
            greeting += &format!("\nWeb console: http://{host}/console/\n");
        }
        if let Err(error) = super::print_stdout(greeting) {
            tracing::warn!(error = format!("{error:#}"), "failed to print the getting-started message");
        }
    }
}

fn services(config: &Settings) -> Services {
    let services = Services::of(ServiceName::WITHOUT_SINK);
    if config.sink.handlers.is_empty() {
        services
    } else {
        services.with_sink(SinkOptions::new(Handlers::standard()))
    }
}

/// Starts all services, and waits until they are ready.
async fn launch(config: Settings) -> anyhow::Result<Deployment> {
    let services = services(&config);
    let mut deployment = Deployment::launch_with(config, &services, Dependencies::real()).await?;
    deployment.ready().await?;
    Ok(deployment)
}

/// Parses `--data-dir` for the other commands, which must not create a database in a mistyped directory.
pub(super) fn existing_data_dir(text: &str) -> Result<PathBuf, String> {
    let folder = PathBuf::from(text);
    if folder.is_dir() {
        Ok(folder)
    } else {
        Err("there is no such directory; `ordain dev` creates it".into())
    }
}
