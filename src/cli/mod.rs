//! Command-line interface.
//!
//! Invariants:
//! - Nothing starts until the whole configuration has been validated.
//! - Command output goes to stdout, logs go to stderr or a file.

mod archive;
mod backups;
mod client;
mod cluster;
mod config;
mod config_file;
mod configured;
mod daily_backups;
mod database_name;
mod db;
mod db_backup;
mod db_recover;
mod default_files;
mod designate;
mod dev;
mod doctor;
mod ephemeral;
mod generate;
mod hyphens;
mod init;
mod inspect;
mod logging;
mod lossy_log;
mod migrate;
mod migration;
mod notify;
mod policy;
mod pool;
mod resolvers;
mod secret_output;
mod serve;
mod service;
mod sink;
mod state_folder;
mod status;
mod stop;
mod token;
mod unit_files;
mod zone;

use std::fmt::Display;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use actix_rt::System;
use anyhow::Context;
use clap::{Parser, Subcommand};
use futures::future::LocalBoxFuture;
use ordain::deployment::StartError;
use ordain::internal::deployment::doctor::UnreadableFiles;
use ordain::internal::deployment::{former_defaults, singleton, upgrade};
use ordain_config::Settings;
use ordain_config::load::ConfigError;
use ordain_domain::dns::zonefile::decode;
use ordain_runtime::telemetry::print_stderr;
use ordain_store::Store;
use tracing::Level;

use self::configured::Configured;

/// DNS as a service: an OpenStack Designate compatible API, and the name servers behind it.
#[derive(Debug, Parser)]
#[command(name = "ordain", version, about, max_term_width = 110)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run the API, name server and database in one process, with no configuration and one data directory.
    Dev(dev::Dev),
    /// Set up a new server: write its configuration, create its database and print an admin token.
    Init(init::Init),
    /// Run all or some of the services from a configuration file.
    Serve(serve::Serve),
    /// Manage the database: its schema, stored secrets, backups and the move to PostgreSQL.
    #[command(subcommand)]
    Db(db::Db),
    /// Move an installation of another DNS service to Ordain.
    #[command(subcommand)]
    Migrate(migrate::MigrateCommand),
    /// Validate, print or convert the configuration.
    #[command(subcommand)]
    Config(config::ConfigCommand),
    /// Check what the services of one process need: broker, database, Raft cluster, name servers and certificates.
    /// Changes nothing, and exits with 1 if it finds a problem.
    Doctor(doctor::Doctor),
    /// Show the services, name servers, zones in ERROR, findings and last backup. Exits with 0 if all is well, 1 for
    /// a warning, 2 if critical, and 3 if unknown.
    Status(status::StatusCommand),
    /// Manage name server pools.
    #[command(subcommand)]
    Pool(pool::PoolCommand),
    /// Inspect and test the access policy.
    #[command(subcommand)]
    Policy(policy::PolicyCommand),
    /// Manage the coordinator cluster, and the hosts of a cluster that `ordain init` set up.
    #[command(subcommand)]
    Cluster(cluster::Cluster),
    /// Manage tokens over the API or, with a configuration, static tokens in the database.
    #[command(subcommand)]
    Token(token::TokenCommand),
    /// List and manage running service instances.
    #[command(subcommand)]
    Service(service::ServiceCommand),
    /// Try the sink's notification handlers.
    #[command(subcommand)]
    Sink(sink::SinkCommand),
    /// Manage zones over the API, or check a zone file offline.
    #[command(subcommand)]
    Zone(zone::ZoneCommand),
    /// Manage recordsets over the API.
    #[command(subcommand)]
    Record(client::records::record::RecordCommand),
    /// Show and change a project's quotas over the API.
    #[command(subcommand)]
    Quota(client::quota::QuotaCommand),
    /// Print a script that completes commands and options in a shell.
    Completions {
        /// The shell that will load the script.
        shell: clap_complete::Shell,
    },
    /// Write a manual page for each command.
    Man {
        /// Directory for the pages. Created if missing.
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
}

/// A file referenced by the configuration is unreadable or invalid.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct InvalidConfigFile(StartError);

/// Parses the command line and runs the command.
pub(crate) fn run() -> ExitCode {
    let as_designate = std::env::args_os().next().and_then(|program| designate::run(&program));
    let parse = || Cli::parse_from(hyphens::protect_texts(std::env::args_os().collect()));
    exit_code(as_designate.map_or_else(|| run_command(parse().command), |outcome| outcome.map(success)))
}

fn run_command(command: Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::Dev(dev) => dev.run().map(success),
        Command::Init(init) => init.run().map(success),
        Command::Serve(serve) => serve.run().map(success),
        Command::Db(db) => db.run().map(success),
        Command::Migrate(migrate) => migrate.run().map(success),
        Command::Config(config) => config.run().map(success),
        Command::Doctor(doctor) => doctor.run(),
        Command::Status(status) => status.run(),
        Command::Pool(pool) => pool.run().map(success),
        Command::Policy(policy) => policy.run(),
        Command::Cluster(cluster) => cluster.run().map(success),
        Command::Service(service) => service.run().map(success),
        Command::Sink(sink) => sink.run(),
        Command::Token(token) => token.run().map(success),
        Command::Zone(zone) => zone.run(),
        Command::Record(record) => record.run().map(success),
        Command::Quota(quota) => quota.run().map(success),
        Command::Completions { shell } => generate::completions(shell).map(success),
        Command::Man { folder } => generate::man_pages(&folder).map(success),
    }
}

/// Prints the error, if there is one.
fn exit_code(outcome: anyhow::Result<ExitCode>) -> ExitCode {
    match outcome {
        Ok(code) => code,
        Err(error) => {
            print_stderr(Level::ERROR, &format!("ordain: {}", format_error_chain(&error)));
            if error.is::<ConfigError>() || error.is::<InvalidConfigFile>() || error.is::<UnreadableFiles>() {
                ExitCode::from(2)
            } else {
                ExitCode::FAILURE
            }
        }
    }
}

fn success((): ()) -> ExitCode {
    ExitCode::SUCCESS
}

/// Formats the error chain, skipping causes that an outer message already includes.
fn format_error_chain(error: &anyhow::Error) -> String {
    error.chain().skip(1).fold(error.to_string(), |message, cause| {
        let cause = cause.to_string();
        if message.contains(&cause) { message } else { format!("{message}: {cause}") }
    })
}

/// Creates the schema in an empty database if `database.migrate` is set; otherwise checks its version. Upgrades are
/// left to `db migrate` and service start-up, because other processes may still use the old schema.
async fn prepare(config: &Settings, store: &Store) -> Result<(), StartError> {
    let is_new = store.schema_version().await?.is_none();
    if config.database.migrate && is_new {
        migrate(config, store).await
    } else {
        Ok(store.expect_schema().await?)
    }
}

/// Like [`migrate`], unless zones would go offline after it.
async fn upgrade(settings: &Settings, store: &Store) -> Result<(), StartError> {
    former_defaults::check_before_migration(settings, None, store).await?.iter().for_each(warn);
    let mut settings = settings.clone();
    state_folder::find(&mut settings);
    migrate(&settings, store).await
}

/// Migrates an outdated schema under the cluster's schema lock.
async fn migrate(config: &Settings, store: &Store) -> Result<(), StartError> {
    if store.schema_version().await? >= Some(Store::latest_version()) {
        return Ok(store.expect_schema().await?);
    }
    let (arbiter, ttl) = (singleton::arbiter(config).await?, config.coordinator.lease_ttl);
    let print = |backup| match backup {
        Ok(text) => print_stderr(Level::INFO, &format!("ordain: {text}")),
        Err(text) => warn(text),
    };
    let migrate = |token| upgrade::migrate(config, store, token, print);
    singleton::alone(arbiter.as_deref(), &singleton::SCHEMA, ttl, migrate).await
}

/// Writes a warning to stderr.
fn warn(text: impl Display) {
    print_stderr(Level::WARN, &format!("ordain: warning: {text}"));
}

/// Writes to stdout, ignoring a broken pipe.
fn print_stdout(text: impl Display) -> anyhow::Result<()> {
    let mut output = io::stdout().lock();
    match write!(output, "{text}").and_then(|()| output.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written.context("failed to write to standard output"),
    }
}

/// Runs `work` in an actix system with one runtime thread per core. Raises the open file limit first: each connection
/// needs one or two descriptors, and the usual soft limit is 1024.
fn run_in_system<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let work = Box::pin(work);
    let mut result = None;
    run_boxed(Box::pin(async {
        result = Some(work.await?);
        Ok(())
    }))?;
    result.context("the command ended without a result")
}

/// Not generic, so that the runtime's code is compiled once for all commands.
fn run_boxed(work: LocalBoxFuture<'_, anyhow::Result<()>>) -> anyhow::Result<()> {
    if let Err(error) = rlimit::increase_nofile_limit(u64::MAX) {
        tracing::warn!(%error, "failed to raise the open file limit");
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("failed to start the async runtime")?;
    let mut runtime = Some(runtime);
    System::with_tokio_rt(move || match runtime.take() {
        Some(runtime) => runtime,
        None => unreachable!("actix requests the runtime only once"),
    })
    .block_on(work)
}

/// Reads a file, adding its path to any error.
fn read(path: &Path) -> anyhow::Result<String> {
    std::fs::read_to_string(path).with_context(|| format!("failed to read {}", path.display()))
}

/// Like [`read`], for a file that an editor on Windows may have saved: with a byte-order mark, or as UTF-16.
fn read_text(path: &Path) -> anyhow::Result<String> {
    let read = || decode(std::fs::read(path)?).map_err(|finding| anyhow::anyhow!(finding.to_string()));
    read().with_context(|| format!("failed to read {}", path.display()))
}
