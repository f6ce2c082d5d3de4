//! Moves data between databases: from OpenStack Designate to Ordain, and from SQLite to PostgreSQL.
//!
//! Invariants:
//! - The source is read in one read-only snapshot.
//! - The target is written in one transaction. After an error or an interruption it has none of the data, so no name
//!   server can ever transfer part of a zone, and running the migration again is always safe.
//! - A dry run makes the same checks as a real one.
//! - Memory grows with the number of zones, by their ids and names, but not with the number of records.

mod catalogs;
mod drivers;
mod findings;
mod keys;
mod pools;
mod source;
mod tables;
mod target;
mod tld_file;
mod to_postgres;
mod zones;

use futures::future::LocalBoxFuture;
use futures::future::try_join;
use ordain::deployment::StartError;
use ordain::internal::actors::master_guard::MasterGuard;
use ordain_config::Settings;
use ordain_domain::dns::host_port::HostPort;
use ordain_runtime::clock::Clock;
use ordain_store::StoreError;
use thiserror::Error;
use tokio::sync::mpsc;

use self::findings::Findings;
pub(crate) use self::findings::{Finding, Observer, Summary};
use self::keys::Keys;
use self::pools::Pools;
use self::source::Source;
pub(crate) use self::source::url::SourceUrl;
use self::target::{Output, Target};
pub(crate) use self::tld_file::import_tlds;
pub(crate) use self::to_postgres::to_postgres;
use self::zones::ZoneIndex;

/// Batches that the reader may be ahead of the writer.
const QUEUED_BATCHES: usize = 2;

/// What to migrate, and how.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub(crate) struct Options {
    /// Designate's database.
    pub(crate) from: SourceUrl,
    /// Check everything, but write nothing.
    pub(crate) dry_run: bool,
    /// Commit in spite of errors, without the refused rows.
    pub(crate) force: bool,
    /// Designate's mdns, to compare every zone with.
    pub(crate) verify: Option<HostPort>,
    /// The text of a pool file whose keys replace those of Designate's pools of the same names.
    pub(crate) pools: Option<String>,
}

impl Options {
    /// A real migration without verification.
    #[must_use]
    pub(crate) const fn new(from: SourceUrl) -> Self {
        Self { from, dry_run: false, force: false, verify: None, pools: None }
    }
}

/// Why a migration or a copy stopped. The target has none of the data.
#[derive(Debug, Error)]
#[non_exhaustive]
pub(crate) enum MigrationError {
    /// The source cannot be reached or read, or has the wrong schema.
    #[error("cannot read the source database: {reason}")]
    Source { reason: String },
    /// The target must not be overwritten.
    #[error("the target database is refused: {reason}")]
    Target { reason: String },
    /// [`Options::pools`] is invalid.
    #[error("invalid pool file: {reason}")]
    PoolFile { reason: String },
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Open(#[from] StartError),
}

/// Copies a Designate database into the database of `config`, which must be unused or have the current schema. Problems
/// with single rows go to `observer`; if one is an error, nothing is committed unless [`Options::force`] is set.
///
/// # Errors
/// If a database fails, the source is not a supported one, or the target has zones that would be lost.
pub(crate) async fn from_designate(
    config: &Settings,
    options: &Options,
    observer: &dyn Observer,
) -> Result<Summary, MigrationError> {
    from_designate_boxed(config, options, observer).await
}

/// Boxed, so that a calling crate does not compile it again.
#[inline(never)]
fn from_designate_boxed<'a>(
    config: &'a Settings,
    options: &'a Options,
    observer: &'a dyn Observer,
) -> LocalBoxFuture<'a, Result<Summary, MigrationError>> {
    Box::pin(copy_designate(config, options, observer))
}

async fn copy_designate(
    config: &Settings,
    options: &Options,
    observer: &dyn Observer,
) -> Result<Summary, MigrationError> {
    let (clock, findings) = (Clock::system(), &Findings::new(observer));
    let mut source = Source::open(&options.from, findings).await?;
    let mut target = Target::open(config, options.dry_run).await?;
    let keys = Keys::read(&mut source, findings).await?;
    let pools = Pools::read(&mut source, config, &keys, options.pools.as_deref(), findings).await?;
    let index = ZoneIndex::read(&mut source, &pools, findings).await?;
    target.check(&index, clock.now(), findings).await?;
    keys.check_resources(&pools, &index, findings);
    target.begin(&pools).await?;

    let (sender, receiver) = mpsc::channel(QUEUED_BATCHES);
    let read = async {
        let output = Output::new(sender);
        let (default_pool, verify) = (config.central.default_pool_id, options.verify.as_ref());
        let context = zones::Context {
            pools: &pools,
            keys: &keys,
            index: &index,
            masters: &MasterGuard::new(config),
            default_pool,
            verify,
            clock,
            findings,
        };
        zones::copy(&mut source, &context, &output).await?;
        tables::copy(&mut source, &index, findings, &output).await
    };
    try_join(read, target.write(receiver, clock)).await?;
    source.close().await;

    let mut summary = findings.summary();
    if !options.dry_run && (summary.errors == 0 || options.force) {
        target.commit().await?;
        summary.committed = true;
    }
    Ok(summary)
}
