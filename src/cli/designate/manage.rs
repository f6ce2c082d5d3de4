//! `designate-manage`, with the options and the output that deployment tools and OpenStack's functional tests read.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::{Parser, Subcommand};
use ordain::internal::actors::central::pools::apply::Change;
use ordain::internal::deployment::{open_store, read_pools};
use ordain_config::Settings;
use ordain_config::files::pool_file::PoolSpec;
use ordain_domain::ids::PoolId;
use ordain_store::Store;
use serde_yaml_ng::Value;

use super::LogOptions;
use crate::cli::migration::import_tlds;
use crate::cli::{self, Configured, pool, print_stdout, service};

const POOL_FILE: &str = "/etc/designate/pools.yaml";

/// Manage Ordain with Designate's commands, by default from /etc/designate/designate.conf.
#[derive(Debug, Parser)]
#[command(name = "designate-manage", version, max_term_width = 110, infer_long_args = true)]
pub(super) struct Manage {
    #[command(flatten)]
    from: Configured,
    #[command(flatten)]
    log: LogOptions,
    #[command(subcommand)]
    category: Category,
}

#[derive(Debug, Subcommand)]
enum Category {
    /// Manage the database schema.
    #[command(subcommand)]
    Database(Database),
    /// Manage name server pools.
    #[command(subcommand)]
    Pool(PoolAction),
    /// Manage service statuses.
    #[command(subcommand)]
    Service(ServiceAction),
    /// Manage the TLDs under which zones may be created.
    #[command(subcommand)]
    Tlds(TldAction),
}

#[derive(Debug, Subcommand)]
enum Database {
    /// Migrate the schema to this binary's version.
    Sync,
    /// Print the current and the latest schema version.
    Version,
    /// The same as sync.
    Upgrade {
        /// Only the latest version is possible.
        #[arg(default_value = "head")]
        revision: String,
    },
    /// Print the current schema version.
    Current,
    /// Print the latest schema version.
    Heads,
    /// Print all schema versions, the latest first.
    History,
}

#[derive(Debug, Subcommand)]
enum TldAction {
    /// Add the TLDs of a CSV file. Invalid lines and existing TLDs are reported and skipped.
    Import {
        /// Each line has a name and optionally a description.
        #[arg(long = "input_file", value_name = "FILE")]
        input_file: PathBuf,
        /// The character between the fields.
        #[arg(long, default_value = ",", value_parser = one_ascii_character)]
        delimiter: u8,
    },
}

fn one_ascii_character(text: &str) -> Result<u8, &'static str> {
    if let [byte] = text.as_bytes() { Ok(*byte) } else { Err("expected one ASCII character") }
}

#[derive(Debug, Subcommand)]
#[command(rename_all = "snake_case")]
enum PoolAction {
    /// Create and update pools to match a pool file.
    Update {
        /// The pool file.
        #[arg(long, default_value = POOL_FILE)]
        file: PathBuf,
        /// Delete pools that are not in the file. Fails if such a pool still has zones.
        #[arg(long)]
        delete: bool,
        /// Print the pools that would be created, updated or deleted.
        #[arg(long = "dry-run")]
        dry_run: bool,
        /// Has no effect: drivers are always checked.
        #[arg(long = "skip-verify-drivers")]
        _skip_verify_drivers: bool,
    },
    /// Print pools, with secrets masked.
    ShowConfig {
        /// Pool id. Defaults to the default pool.
        #[arg(long = "pool_id")]
        pool_id: Option<PoolId>,
        /// Show all pools.
        #[arg(long = "all_pools")]
        all_pools: bool,
    },
    /// Write all pools to a pool file, including secrets.
    GenerateFile {
        /// The file to write.
        #[arg(long, default_value = POOL_FILE)]
        file: PathBuf,
    },
}

#[derive(Debug, Subcommand)]
enum ServiceAction {
    /// Remove the statuses of instances that have missed two heartbeats.
    Clean,
}

impl Manage {
    pub(super) fn run(self) -> anyhow::Result<()> {
        const NAME: &str = "designate-manage";
        let from = self.log.configure(self.from.with_designate_defaults());
        // The command reads the configuration again, and reports all its errors and warnings.
        let mut settings = from.of_services(&[]).map(|(settings, _)| settings).unwrap_or_default();
        self.log.apply(&mut settings.log);
        let has_log = self.log.is_debug() || settings.log.path(NAME).is_some();
        let _logging = has_log.then(|| cli::logging::start(&settings, NAME)).transpose()?;
        match self.category {
            Category::Tlds(action) => {
                let config = from.load()?;
                cli::run_in_system(action.run(&config))
            }
            Category::Service(ServiceAction::Clean) => service::list_or_clean(&from, true),
            Category::Database(action) => {
                let config = from.load()?;
                cli::run_in_system(action.run(&config))
            }
            Category::Pool(action) => {
                let config = from.load()?;
                cli::run_in_system(action.run(&config))
            }
        }
    }
}

impl Database {
    async fn run(self, config: &Settings) -> anyhow::Result<()> {
        let store = match self {
            Self::Sync | Self::Upgrade { .. } => open_store(config).await?,
            _ => cli::inspect::open_unchecked(config).await?,
        };
        let latest = Store::latest_version();
        let shown =
            |version| if version == latest { format!("{version} (head)") } else { format!("{version}") };
        match self {
            Self::Sync => Ok(cli::upgrade(config, &store).await?),
            Self::Upgrade { revision } => {
                anyhow::ensure!(
                    matches!(revision.as_str(), "head" | "heads") || revision == latest.to_string(),
                    "cannot upgrade to {revision}: the only possible revision is head, which is {latest}"
                );
                Ok(cli::upgrade(config, &store).await?)
            }
            Self::Version => {
                let current = store.schema_version().await?.map(|version| shown(version) + " ");
                print_stdout(format_args!(
                    "Current: {} Latest: {}\n",
                    current.unwrap_or_default(),
                    shown(latest)
                ))
            }
            Self::Current => print_stdout(
                store.schema_version().await?.map(|version| shown(version) + "\n").unwrap_or_default(),
            ),
            Self::Heads => print_stdout(shown(latest) + "\n"),
            Self::History => (1..=latest).rev().try_for_each(|version| {
                let before = if version == 1 { String::from("<base>") } else { shown(version - 1) };
                print_stdout(format_args!("{before} -> {}\n", shown(version)))
            }),
        }
    }
}

impl TldAction {
    async fn run(self, config: &Settings) -> anyhow::Result<()> {
        let Self::Import { input_file, delimiter } = self;
        let (text, store) = (cli::read(&input_file)?, open_store(config).await?);
        cli::prepare(config, &store).await?;
        let mut errors = 0;
        let refused = |line: &str| {
            errors += 1;
            cli::warn(line);
        };
        let added = import_tlds(config, &store, &text, delimiter, refused).await?;
        print_stdout(format_args!("Number of tlds added: {added}\nNumber of errors: {errors}\n"))
    }
}

impl PoolAction {
    async fn run(self, config: &Settings) -> anyhow::Result<()> {
        match self {
            Self::Update { file, delete, dry_run, .. } => update(config, &file, delete, dry_run).await,
            Self::ShowConfig { pool_id, all_pools } => {
                let pools = sorted(&pool::show(config, pool_id, all_pools).await?)?;
                print_stdout(format_args!("Pool Configuration:\n-------------------\n{pools}\n"))
            }
            Self::GenerateFile { file } => {
                pool::write_private(&file, &sorted(&pool::generate(config).await?)?)
                    .with_context(|| format!("failed to write {}", file.display()))
            }
        }
    }
}

async fn update(config: &Settings, file: &Path, delete: bool, dry_run: bool) -> anyhow::Result<()> {
    let mut specs = read_pools(&cli::read(file)?)?;
    // The first new pool gets the default pool's id, which in Designate belongs to the pool of this name.
    specs.sort_by_key(|spec| spec.name != "default");
    let known: Vec<_> = pool::list(config).await?.into_iter().map(|(pool, _)| pool).collect();
    let changes = pool::apply_specs(config, Some(file), &specs, dry_run, delete).await?;
    let mut text = String::from("Updating Pools Configuration\n****************************\n");
    if dry_run {
        text += "The following changes will occur:\n*********************************\n";
        // Tools read the ids of all pools from these lines, so unchanged ones are listed too.
        let default = config.central.default_pool_id;
        let mut unused = known.iter().all(|pool| pool.id != default).then_some(default);
        for PoolSpec { id, name, .. } in &specs {
            let (verb, id) = match known.iter().find(|pool| Some(pool.id) == *id || pool.name == *name) {
                Some(pool) => ("Update", Some(pool.id)),
                None => ("Create", id.or(unused)),
            };
            unused = unused.filter(|_| id != Some(default));
            let id = id.map_or_else(|| String::from("None"), |id| id.to_string());
            writeln!(text, "{verb} Pool: <Pool id:'{id}' name:'{name}'>")?;
        }
        for change in &changes {
            if let Change::Deleted(pool) = change {
                writeln!(text, "Delete Pool: {}", pool.name)?;
            }
        }
    }
    print_stdout(text)
}

/// Sorts the keys of a pool file as Designate does. Readers look for `- also_notifies:` as the first line.
fn sorted(text: &str) -> anyhow::Result<String> {
    fn sort(value: Value) -> Value {
        match value {
            Value::Sequence(items) => Value::Sequence(items.into_iter().map(sort).collect()),
            Value::Mapping(map) => {
                let mut entries: Vec<_> = map.into_iter().map(|(key, value)| (key, sort(value))).collect();
                entries.sort_by(|(one, _), (other, _)| one.as_str().cmp(&other.as_str()));
                Value::Mapping(entries.into_iter().collect())
            }
            scalar => scalar,
        }
    }
    Ok(serde_yaml_ng::to_string(&sort(serde_yaml_ng::from_str(text)?))?)
}
