//! `ordain db`: schema migrations, encryption of stored secrets, backups and the move to PostgreSQL.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use ordain::config::DatabaseUrl;
use ordain::deployment::open_store;
use ordain::migration::to_postgres;
use ordain::store::repo::admin::secrets;
use ordain::store::{Store, backup_sqlite};

use super::Configured;

#[derive(Debug, Subcommand)]
pub(super) enum Db {
    /// Migrate the schema to this binary's version. Services also do this at start-up.
    Migrate(Configured),
    /// Print the current schema version and the version this binary requires.
    Status(Configured),
    /// Encrypt plaintext secrets, and re-encrypt those that use an older key, with the first of `[secrets] keys`.
    Seal(Configured),
    /// Write a consistent backup of a SQLite database, also while it is in use.
    Backup(Backup),
    /// Copy the SQLite database of a stopped deployment into an empty PostgreSQL database.
    Copy(CopyTo),
}

#[derive(Debug, Args)]
pub(super) struct Backup {
    /// The file to create.
    file: PathBuf,
    #[command(flatten)]
    from: Configured,
}

#[derive(Debug, Args)]
pub(super) struct CopyTo {
    /// The target: postgresql://USER:PASSWORD@HOST/DATABASE.
    #[arg(long, env = "ORDAIN_COPY_TO", hide_env_values = true, value_name = "URL")]
    to: String,
    #[command(flatten)]
    from: Configured,
}

impl Db {
    pub(super) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Migrate(from) => schema(&from, true, false),
            Self::Status(from) => schema(&from, false, false),
            Self::Seal(from) => schema(&from, true, true),
            Self::Backup(Backup { file, from }) => {
                let DatabaseUrl::SqliteFile(database) = from.load()?.database.url else {
                    anyhow::bail!("[database] url is not a SQLite file; back up PostgreSQL with pg_dump");
                };
                let (source, target) = (database.display(), file.display());
                backup_sqlite(&database, &file)
                    .with_context(|| format!("failed to back up {source} to {target}"))?;
                super::print_stdout(format_args!("{source} backed up to {target}\n"))
            }
            Self::Copy(CopyTo { to, from }) => {
                let config = from.load()?;
                super::run_in_system(async move {
                    // A failure to print shows in the last line.
                    let print =
                        |table: &str, rows| drop(super::print_stdout(format_args!("{rows:>9} {table}\n")));
                    to_postgres(&config, &to, print).await?;
                    super::print_stdout("copied; now set [database] url to the new database\n")
                })
            }
        }
    }
}

/// Optionally migrates the schema. Then encrypts the secrets, or prints the schema's version.
fn schema(from: &Configured, migrate: bool, seal: bool) -> anyhow::Result<()> {
    let config = from.load()?;
    super::run_in_system(async move {
        let store = open_store(&config).await?;
        if migrate {
            super::migrate(&config, &store).await?;
        }
        if seal {
            anyhow::ensure!(
                !config.secrets.keys.is_empty(),
                "no encryption key is configured in [secrets] keys"
            );
            let sealed = store.transact(|tx| Box::pin(secrets::seal_all(tx))).await?;
            return super::print_stdout(format_args!("{sealed} secrets encrypted\n"));
        }
        let latest = Store::latest_version();
        let version = store.schema_version().await?.map_or_else(|| String::from("none"), |v| v.to_string());
        super::print_stdout(format_args!("schema: {version}, wanted: {latest}\n"))
    })
}
