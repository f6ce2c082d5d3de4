//! `ordain db`: schema migrations, encryption of stored secrets, backups and the move to PostgreSQL.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use ordain::deployment::ServiceName;
use ordain::internal::deployment::backups::{accept_empty, export_copy};
use ordain::internal::deployment::open_store;
use ordain_config::Settings;
use ordain_config::designate::Needs;
use ordain_store::Store;
use ordain_store::repo::admin::secrets::{self, Forgetting};

use super::db_backup::Backup;
use super::db_recover::Recover;
use super::{Configured, backups, state_folder};
use crate::cli::migration::to_postgres;

#[derive(Debug, Subcommand)]
pub(super) enum Db {
    /// Migrate the schema to this binary's version. Services also do this at start-up.
    Migrate(Configured),
    /// Print the current schema version and the version this binary requires.
    Status(Configured),
    /// Encrypt plaintext secrets, and re-encrypt those that use an older key, with the first of `[secrets] keys`.
    Seal(Configured),
    /// Let processes start without a key of `[secrets] keys` that is lost or no longer used.
    ForgetKey(ForgetKey),
    /// Write a consistent backup of the database, also while it is in use.
    Backup(Backup),
    /// Replace the database by a backup, and keep the old one. Stop a server on SQLite first; a cluster keeps running.
    Restore(backups::Restore),
    /// Prove a backup: load every zone and open every secret of it. No name server or broker is contacted.
    Drill(backups::Drill),
    /// Revert an upgrade: put its backup in the place of a SQLite database, or into an empty one of PostgreSQL.
    Unpack(backups::Unpack),
    /// Make a copy of the database a deployment of its own, so that it runs beside the original.
    Detach(backups::Detach),
    /// Show what the hosts have recovered or saved after the database went back, and apply or dismiss it.
    Recover(Recover),
    /// Let the hosts use an empty database. On PostgreSQL, they recover the zones from their local copies.
    AcceptEmpty(Configured),
    /// Write the zones of this host's local copy as files for `ordain zone import`. It needs no database.
    ExportCopy(ExportCopy),
    /// Copy the SQLite database of a stopped deployment into an empty PostgreSQL database.
    Copy(CopyTo),
}

#[derive(Debug, Args)]
pub(super) struct ForgetKey {
    /// The key's name.
    name: String,
    /// Also if secrets are still encrypted with it. They stay in the database, and cannot be read without it.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    from: Configured,
}

#[derive(Debug, Args)]
pub(super) struct ExportCopy {
    /// Gets a file for each zone. Zones of other pools than the default go into a folder for each pool.
    directory: PathBuf,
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
            Self::Migrate(from) => with_store(&from.load()?, print_schema),
            Self::Status(from) => {
                let config = from.load()?;
                super::run_in_system(async {
                    print_schema(super::inspect::open_unchecked(&config).await?).await
                })
            }
            Self::Seal(from) => {
                let config = from.load()?;
                anyhow::ensure!(
                    !config.secrets.keys.is_empty(),
                    "no encryption key is configured in [secrets] keys; if the services get theirs from \
                     ORDAIN__SECRETS__KEYS, set it for this command too"
                );
                with_store(&config, seal)
            }
            Self::ForgetKey(key) => with_store(&key.from.load()?, |store| key.forget(store)),
            Self::Backup(backup) => backup.run(),
            Self::Restore(restore) => restore.run(),
            Self::Drill(drill) => drill.run(),
            Self::Unpack(unpack) => unpack.run(),
            Self::Recover(recover) => recover.run(),
            Self::Detach(detach) => detach.run(),
            Self::ExportCopy(ExportCopy { directory, mut from }) => {
                from.prefer_files_of(&[ServiceName::Mdns]);
                let (mut settings, _) = from.of_services(&[])?;
                state_folder::find_of_copy(&mut settings);
                let print = |line: &str| drop(super::print_stdout(format_args!("{line}\n")));
                Ok(export_copy(&settings, &directory, &print)?)
            }
            Self::AcceptEmpty(from) => {
                let mut settings = from.settings(Needs::DATABASE)?;
                super::database_name::print(&settings.database.url);
                state_folder::find(&mut settings);
                let pools = super::init::replacement_pools(from.own_file().as_deref(), &settings)?;
                super::run_in_system(async move {
                    let print = |line: &str| drop(super::print_stdout(format_args!("{line}\n")));
                    accept_empty(&settings, &open_store(&settings).await?, &pools, &print).await?;
                    super::print_stdout(
                        "accepted; on PostgreSQL, the hosts recover the zones from their local copies. Make new API \
                         tokens with `ordain token create`\n",
                    )
                })
            }
            Self::Copy(CopyTo { to, from }) => {
                let config = from.load()?;
                super::database_name::print_argument("target", &to);
                super::run_in_system(async move {
                    // A failure to print shows in the last line.
                    let print =
                        |table: &str, rows| drop(super::print_stdout(format_args!("{rows:>9} {table}\n")));
                    to_postgres(&config, &to, print).await?;
                    super::print_stdout(
                        "copied; now set [database] url to the new database or, for a cluster, \
                         run `ordain init --cluster --convert`\n",
                    )
                })
            }
        }
    }
}

/// Opens the database, migrates its schema, and runs `work`.
fn with_store<F: Future<Output = anyhow::Result<()>>>(
    config: &Settings,
    work: impl FnOnce(Store) -> F,
) -> anyhow::Result<()> {
    super::run_in_system(async move {
        let store = open_store(config).await?;
        super::upgrade(config, &store).await?;
        work(store).await
    })
}

async fn print_schema(store: Store) -> anyhow::Result<()> {
    let latest = Store::latest_version();
    let version = store.schema_version().await?.map_or_else(|| String::from("none"), |v| v.to_string());
    super::print_stdout(format_args!("schema: {version}, wanted: {latest}\n"))
}

async fn seal(store: Store) -> anyhow::Result<()> {
    let report = store.transact(|tx| Box::pin(secrets::seal_readable(tx))).await?;
    super::print_stdout(format_args!("{} secrets encrypted\n", report.sealed))?;
    for secret in &report.unreadable {
        super::warn(format_args!("cannot read the {secret}"));
    }
    let unreadable = report.unreadable.len();
    match report.refusal {
        Some(refusal) if unreadable == 0 => anyhow::bail!("nothing was encrypted, because {refusal}"),
        Some(refusal) => {
            anyhow::bail!("{unreadable} secrets cannot be read, and nothing was encrypted, because {refusal}")
        }
        None if unreadable == 0 => Ok(()),
        None => anyhow::bail!(
            "{unreadable} secrets cannot be read; add the keys that encrypted them to [secrets] keys, under new \
             names if theirs are taken, and run this again, or replace the secrets"
        ),
    }
}

impl ForgetKey {
    async fn forget(&self, store: Store) -> anyhow::Result<()> {
        let name = &self.name;
        match store.transact(|tx| Box::pin(secrets::forget_key(tx, name, self.force))).await? {
            Forgetting::Done(left) => super::print_stdout(format_args!(
                "key {name} forgotten; {left} secrets are encrypted with it\n"
            )),
            Forgetting::HasSecrets(count) => anyhow::bail!(
                "{count} secrets are encrypted with the key {name}; run `ordain db seal` with it and a newer key \
                 or, if it is lost, pass --force"
            ),
            Forgetting::Configured => anyhow::bail!("the key {name} is in [secrets] keys; remove it first"),
            _ => anyhow::bail!("the database knows no key named {name}"),
        }
    }
}
