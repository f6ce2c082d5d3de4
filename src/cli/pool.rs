//! `ordain pool`: manages name server pools.

use std::fs::{OpenOptions, Permissions};
use std::io::Write as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::{Args, Subcommand};
use ordain::deployment::{Dependencies, StartError};
use ordain::internal::actors::central::pools::apply::{self, Change, Notices, Options};
use ordain::internal::actors::central::pools::summary::Before;
use ordain::internal::actors::central::pools::{catalog, recheck};
use ordain::internal::deployment::verify::Verifier;
use ordain::internal::deployment::{open_store, read_pools, record_pool_file, singleton, stored_pools};
use ordain_config::files::pool_file::{CatalogSpec, PoolSpec};
use ordain_config::files::pool_text;
use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::ids::PoolId;
use ordain_domain::pool::Pool;
use ordain_domain::suggestion::suggest;
use ordain_runtime::clock::Clock;
use ordain_store::Store;
use ordain_store::repo;

use super::Configured;

const EDIT: &str = "`ordain pool generate --file FILE` writes a file to edit and to pass as --file";

#[derive(Debug, Subcommand)]
pub(super) enum PoolCommand {
    /// Create and update pools to match a pool file.
    Update(Update),
    /// Keep the pools in PostgreSQL alone, with their certificates and keys. All hosts then ignore their pool files.
    UseDatabase(Configured),
    /// Add a second server to one that `ordain init` set up, or an edge to a cluster. Reads its join code from standard
    /// input.
    AddServer(super::init::AddServer),
    /// Remove a server that `add-server` has added.
    RemoveServer(super::init::RemoveServer),
    /// Replace the first server's address in the files that `ordain init` wrote. Run it on every server.
    ChangeAddress(super::init::ChangeAddress),
    /// Print a pool in pool file format, with secrets masked.
    Show(Show),
    /// Export all pools as a usable pool file, including secrets.
    Generate(Generate),
    /// Check every zone of a pool on its name servers, and repair those that lack it or have another serial.
    Recheck(Recheck),
    /// Compare the records of every zone with its name servers, and print the differences.
    Verify(Verify),
    /// Remove the catalog zone of a pool, so that its targets are driven by their types again.
    RemoveCatalog(OnePool),
}

#[derive(Debug, Args)]
pub(super) struct Update {
    #[command(flatten)]
    from: Configured,
    /// Pool file to apply. Defaults to the configured one.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Print the changes without applying them.
    #[arg(long)]
    dry_run: bool,
    /// Delete pools that are not in the file. Fails if such a pool still has zones.
    #[arg(long)]
    delete: bool,
}

#[derive(Debug, Args)]
pub(super) struct Show {
    #[command(flatten)]
    from: Configured,
    /// Pool id. Defaults to the default pool.
    #[arg(long, value_name = "ID", conflicts_with = "all")]
    pool_id: Option<PoolId>,
    /// Show all pools.
    #[arg(long)]
    all: bool,
}

#[derive(Debug, Args)]
pub(super) struct Generate {
    #[command(flatten)]
    from: Configured,
    /// Output file. Defaults to standard output.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct OnePool {
    #[command(flatten)]
    from: Configured,
    /// Pool id. Defaults to the default pool.
    #[arg(long, value_name = "ID")]
    pool_id: Option<PoolId>,
}

#[derive(Debug, Args)]
pub(super) struct Recheck {
    #[command(flatten)]
    pool: OnePool,
    /// Also give every zone a new serial, and have the name servers transfer it whole.
    #[arg(long)]
    retransfer: bool,
}

#[derive(Debug, Args)]
pub(super) struct Verify {
    #[command(flatten)]
    pool: OnePool,
    /// Have the zones that differ transferred again.
    #[arg(long)]
    repair: bool,
    /// Remove the zones that the database lacks from the name servers.
    #[arg(long)]
    remove_unknown: bool,
}

impl PoolCommand {
    pub(super) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Update(update) => {
                let config = update.from.load()?;
                super::run_in_system(async move { update.apply(&config).await })
            }
            Self::UseDatabase(from) => {
                let config = from.load()?;
                super::run_in_system(async move { use_database(&config).await })
            }
            Self::AddServer(add) => add.run(),
            Self::RemoveServer(remove) => remove.run(),
            Self::ChangeAddress(change) => change.run(),
            Self::Show(show) => {
                let config = show.from.load()?;
                let print = async { super::print_stdout(self::show(&config, show.pool_id, show.all).await?) };
                super::run_in_system(print)
            }
            Self::Generate(generate) => {
                let config = generate.from.load()?;
                super::run_in_system(async move {
                    let text = self::generate(&config).await?;
                    match generate.file {
                        Some(path) => write_private(&path, &text)
                            .with_context(|| format!("failed to write {}", path.display()))?,
                        None => super::secret_output::print(text)?,
                    }
                    Ok(())
                })
            }
            Self::Recheck(recheck) => {
                let config = recheck.pool.from.load()?;
                super::run_in_system(async move {
                    let pool = recheck.pool.pool_id.unwrap_or(config.central.default_pool_id);
                    let store = open(&config).await?;
                    let zones = if recheck.retransfer {
                        recheck::retransfer(&store, pool, Clock::system().now()).await?
                    } else {
                        recheck::recheck_at(&store, pool, Clock::system().now()).await?
                    };
                    let noun = if zones == 1 { "zone" } else { "zones" };
                    super::print_stdout(format!("{zones} {noun} scheduled for a recheck\n"))
                })
            }
            Self::Verify(verify) => {
                let config = verify.pool.from.load()?;
                super::run_in_system(async move { verify.run(&config).await })
            }
            Self::RemoveCatalog(remove) => {
                let config = remove.from.load()?;
                super::run_in_system(async move {
                    let pool = remove.pool_id.unwrap_or(config.central.default_pool_id);
                    let removed = catalog::remove(&open(&config).await?, pool, Clock::system().now()).await?;
                    anyhow::ensure!(removed, "pool {pool} has no catalog zone");
                    super::print_stdout("catalog zone removed\n")
                })
            }
        }
    }
}

impl Verify {
    async fn run(&self, config: &Settings) -> anyhow::Result<()> {
        let pool = self.pool.pool_id.unwrap_or(config.central.default_pool_id);
        let verifier =
            Verifier::new(super::inspect::open(config).await?, config, Dependencies::real(), pool).await?;
        let verifier = verifier.with_context(|| format!("there is no pool {pool}"))?;
        let print = |line: &str| drop(super::print_stdout(format_args!("{line}\n")));
        let zones = verifier.compare_zones(self.repair, &print).await?;
        let unknown = verifier.find_unknown_zones(self.remove_unknown, &print).await?;
        let left = zones + unknown;
        anyhow::ensure!(left == 0, "problems that remain: {left}; see --repair and --remove-unknown");
        Ok(())
    }
}

impl Update {
    async fn apply(&self, config: &Settings) -> anyhow::Result<()> {
        let file = self.file.as_ref().or(config.pools_file.as_ref()).with_context(|| {
            format!("no pool file: pass --file or set one in [pools] of the configuration; {EDIT}")
        })?;
        let mut specs = read_pools(&super::read(file)?)?;
        let store = open_for_update(config, self.dry_run).await?;
        let ignores_files = stored_pools::ignores_files(&store).await?;
        if ignores_files {
            anyhow::ensure!(
                self.file.is_some(),
                "the database alone keeps the pools, so the [pools] file may be old; {EDIT}"
            );
            stored_pools::embed_files(&mut specs).await?;
        }
        let before = Before::read(&store, &specs).await?;
        if let Some(name) = before.dropped_server(&specs).filter(|_| ignores_files) {
            anyhow::bail!(
                "nothing was changed: {} lacks the server {name}, so it may be older than the pool; {EDIT}. To remove the \
                 server, run `{}`",
                file.display(),
                suggest("ordain pool remove-server {}", &[&name])
            );
        }
        let recorded = (!ignores_files).then_some(file.as_path());
        let changes = apply_specs(config, recorded, &specs, self.dry_run, self.delete).await?;
        for change in &changes {
            super::print_stdout(before.describe(change, self.dry_run))?;
        }
        if changes.is_empty() {
            super::print_stdout("the pools already match the file\n")?;
        }
        for pool in before.pools_that_keep_secondaries(&specs) {
            super::print_stdout(format_args!(
                "{pool}: keeps its also_notifies, which the file leaves out; `also_notifies: []` removes them\n"
            ))?;
        }
        Ok(())
    }
}

/// Moves the files that the stored pools name into the database, and has every host ignore its pool file.
async fn use_database(config: &Settings) -> anyhow::Result<()> {
    anyhow::ensure!(
        matches!(config.database.url, DatabaseUrl::Postgres(_)),
        "a server on SQLite has only one pool file, and keeps it"
    );
    let store = open(config).await?;
    let mut specs = read_pools(&generate(config).await?)?;
    anyhow::ensure!(!specs.is_empty(), "the database has no pool yet; start Ordain first");
    stored_pools::embed_files(&mut specs).await.context("nothing was changed")?;
    // First, or a host that starts now would apply its file again.
    stored_pools::ignore_files(&store).await?;
    apply_specs(config, None, &specs, false, false).await?;
    super::print_stdout(
        "The database alone keeps the pools now, and every host ignores its pool file.\n\
         To change them, run `ordain pool generate --file FILE`, edit it, and run `ordain pool update --file FILE`.\n",
    )
}

/// Applies pools under the cluster's lock, and records the `file` that they come from. With `delete`, other pools are
/// deleted.
pub(super) async fn apply_specs(
    config: &Settings,
    file: Option<&Path>,
    specs: &[PoolSpec],
    dry_run: bool,
    delete: bool,
) -> anyhow::Result<Vec<Change>> {
    specs.iter().flat_map(PoolSpec::warnings).for_each(super::warn);
    let store = open_for_update(config, dry_run).await?;
    let default_pool = config.central.default_pool_id;
    let options = Options {
        dry_run,
        delete_absent: delete,
        default_pool,
        token: None,
        notices: Notices::new(&config.notifications, &config.node.host),
    };
    let arbiter = if dry_run { None } else { singleton::arbiter(config).await? };
    let ttl = config.coordinator.lease_ttl;
    let apply = async |token| {
        let changes =
            apply::apply(&store, Clock::system(), specs, Options { token, ..options.clone() }).await?;
        if let Some(file) = file.filter(|_| !dry_run) {
            record_pool_file(&store, config, file, specs, &changes).await?;
        }
        Ok::<_, StartError>(changes)
    };
    Ok(singleton::alone(arbiter.as_deref(), &singleton::POOLS, ttl, apply).await?)
}

/// Renders one pool, by default the default one, or all of them. Secrets are masked.
pub(super) async fn show(config: &Settings, id: Option<PoolId>, all: bool) -> anyhow::Result<String> {
    let wanted = id.unwrap_or(config.central.default_pool_id);
    let known = list(config).await?.into_iter();
    let shown: Vec<_> = known.filter(|(pool, _)| all || pool.id == wanted).map(masked).collect();
    anyhow::ensure!(all || !shown.is_empty(), "there is no pool {wanted}");
    Ok(pool_text::print_with_catalogs(&shown))
}

/// Renders all pools with their secrets.
pub(super) async fn generate(config: &Settings) -> anyhow::Result<String> {
    Ok(pool_text::print_with_catalogs(&list(config).await?))
}

/// Masks secrets. `generate` does not, because its output must be usable.
fn masked((mut pool, mut catalog): (Pool, Option<CatalogSpec>)) -> (Pool, Option<CatalogSpec>) {
    if let Some(secret) = catalog.as_mut().and_then(|catalog| catalog.tsig_key.as_mut()) {
        pool_text::HIDDEN.clone_into(secret);
    }
    for target in &mut pool.targets {
        for (_, value) in target.options.iter_mut().filter(|(name, _)| pool_text::is_secret_option(name)) {
            pool_text::HIDDEN.clone_into(value);
        }
    }
    (pool, catalog)
}

/// Writes a file with mode 0600, because it contains target secrets.
pub(super) fn write_private(path: &Path, text: &str) -> std::io::Result<()> {
    let mut options = OpenOptions::new();
    let mut file = options.write(true).create(true).truncate(true).mode(0o600).open(path)?;
    // `mode` only applies to newly created files.
    file.set_permissions(Permissions::from_mode(0o600))?;
    file.write_all(text.as_bytes())
}

async fn open(config: &Settings) -> anyhow::Result<Store> {
    let store = open_store(config).await?;
    super::prepare(config, &store).await?;
    Ok(store)
}

async fn open_for_update(config: &Settings, dry_run: bool) -> anyhow::Result<Store> {
    if dry_run { super::inspect::open(config).await } else { open(config).await }
}

pub(super) async fn list(config: &Settings) -> anyhow::Result<Vec<(Pool, Option<CatalogSpec>)>> {
    let store = super::inspect::open(config).await?;
    let mut found = Vec::new();
    for pool in store.read(|tx| Box::pin(repo::pools::list(tx))).await? {
        let catalog = store.read(|tx| Box::pin(catalog::spec_of(tx, pool.id))).await?;
        found.push((pool, catalog));
    }
    Ok(found)
}
