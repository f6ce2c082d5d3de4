//! Ordain's database as the target of a migration.
//!
//! Invariants:
//! - A dry run neither creates nor changes it.
//! - Zones are replaced only if they are an earlier copy of the same source that Ordain has not changed.

use std::time::Duration;

use ordain::internal::deployment::open_store;
use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;
use ordain_runtime::clock::Clock;
use ordain_store::bulk::BulkLoad;
use ordain_store::repo::admin::secret_keys::{self, Role};
use ordain_store::repo::admin::{deployment, migrated, statuses};
use ordain_store::repo::{recordsets, zones};
use ordain_store::{Mode, Store, StoreError, Tx, Value, copy};
use tokio::sync::mpsc;

use super::MigrationError;
use super::catalogs::Catalog;
use super::findings::Findings;
use super::pools::Pools;
use super::zones::{GENERATION, ZoneIndex};

/// Replaces the configured timeouts, which are meant for requests.
const BULK_TIMEOUT: Duration = Duration::from_secs(6 * 3600);
/// A service counts as running for this long after its last heartbeat.
const HEARTBEAT_AGE: Duration = Duration::from_secs(30);

/// Rows for the target, written in the order of the fields.
#[derive(Debug, Default)]
pub(super) struct Batch {
    /// Zones that are inserted before all their recordsets are read.
    pub(super) started: Vec<Zone>,
    pub(super) zones: Vec<Zone>,
    /// The final state of zones that were `started`.
    pub(super) completed: Vec<Zone>,
    pub(super) recordsets: Vec<Recordset>,
    /// Secondary zones, and whether to transfer them even if their serial is current.
    pub(super) refreshes: Vec<(ZoneId, bool)>,
    pub(super) catalogs: Vec<Catalog>,
    pub(super) other: Option<TableRows>,
}

#[derive(Debug)]
pub(super) struct TableRows {
    pub(super) table: &'static str,
    pub(super) columns: &'static [&'static str],
    pub(super) rows: Vec<Vec<Value>>,
}

/// The reader's end of the queue to the writer.
pub(super) struct Output(mpsc::Sender<Batch>);

impl Output {
    pub(super) const fn new(sender: mpsc::Sender<Batch>) -> Self {
        Self(sender)
    }

    pub(super) async fn send(&self, batch: Batch) {
        // If the writer has failed, its error ends the migration.
        drop(self.0.send(batch).await);
    }
}

pub(super) struct Target {
    /// `None` in a dry run if there is no schema yet.
    store: Option<Store>,
    /// `None` in a dry run.
    tx: Option<(Box<dyn Tx>, BulkLoad)>,
    dry_run: bool,
}

/// Opens a database for one long transaction.
pub(super) async fn open_for_bulk(config: &Settings) -> Result<Store, MigrationError> {
    let mut config = config.clone();
    config.database.statement_timeout = BULK_TIMEOUT;
    config.database.idle_in_transaction_timeout = BULK_TIMEOUT;
    Ok(open_store(&config).await?)
}

/// True if the database has no schema, or an outdated one that no deployment has used, as an interrupted run of an
/// earlier release leaves it.
pub(super) async fn needs_schema(store: &Store) -> Result<bool, StoreError> {
    match store.schema_version().await? {
        None => Ok(true),
        Some(version) if version >= Store::latest_version() => Ok(false),
        Some(_) => Ok(!store.read(|tx| Box::pin(deployment::is_used(tx, true))).await?),
    }
}

/// Returns the problem if services are using a database.
pub(super) async fn running_services(tx: &mut dyn Tx, now: Timestamp) -> Result<Option<String>, StoreError> {
    let now = statuses::now(tx, now).await?;
    let (running, seconds) =
        (migrated::running_services(tx, now.minus(HEARTBEAT_AGE)).await?, HEARTBEAT_AGE.as_secs());
    Ok((running > 0)
        .then(|| format!("{running} services have used it within the last {seconds} s; stop them first")))
}

pub(super) fn refused(reason: impl Into<String>) -> MigrationError {
    MigrationError::Target { reason: reason.into() }
}

impl Target {
    /// Opens the database, and creates or completes its schema if no deployment has used it.
    pub(super) async fn open(config: &Settings, dry_run: bool) -> Result<Self, MigrationError> {
        let mut target = Self { store: None, tx: None, dry_run };
        match &config.database.url {
            DatabaseUrl::SqliteMemory if !dry_run => {
                return Err(refused("it is in memory; set [database] url"));
            }
            DatabaseUrl::SqliteFile(path) if dry_run && !path.exists() => return Ok(target),
            _ => {}
        }
        let store = open_for_bulk(config).await?;
        match needs_schema(&store).await? {
            true if dry_run => return Ok(target),
            true if config.database.migrate => store.migrate().await?,
            _ => store.expect_schema().await?,
        }
        target.store = Some(store);
        Ok(target)
    }

    /// Refuses a target whose data would be lost.
    pub(super) async fn check(
        &self,
        index: &ZoneIndex,
        now: Timestamp,
        findings: &Findings<'_>,
    ) -> Result<(), MigrationError> {
        let Some(store) = &self.store else { return Ok(()) };
        let tx = &mut *store.begin(Mode::Read).await?;
        let zones = migrated::zone_names(tx).await?;
        if let Some((_, name)) = zones.iter().find(|(id, _)| !index.was_in_source(*id)) {
            return Err(refused(format!("it has zones that are not in the source, such as {name}")));
        }
        if let Some(name) = migrated::changed_zone(tx, GENERATION).await? {
            return Err(refused(format!(
                "Ordain has changed zones in it, such as {name}; use an empty database"
            )));
        }
        if let Some(problem) = running_services(tx, now).await? {
            return Err(refused(problem));
        }
        let recorded = secret_keys::recorded(tx).await?;
        if let Some(problem) = secret_keys::compare(tx, &recorded, Role::Writer).await?.disagreements.first()
        {
            return Err(refused(problem.to_string()));
        }
        for (table, rows) in migrated::replaced_rows(tx).await? {
            findings.warn("target", format!("the {rows} existing rows of {table} are replaced"));
        }
        Ok(())
    }

    /// Starts the transaction, and writes the pools and keys.
    pub(super) async fn begin(&mut self, pools: &Pools) -> Result<(), MigrationError> {
        let Some(store) = self.store.as_ref().filter(|_| !self.dry_run) else { return Ok(()) };
        let mut tx = store.begin(Mode::Write).await?;
        let mut load = BulkLoad::begin(&mut *tx).await?;
        migrated::clear(&mut *tx).await?;
        // The staged secrets are encrypted with this process's keys. The target keeps its own check values.
        secret_keys::expect_agreement(&mut *tx).await?;
        load.drop_indexes(&mut *tx).await?;
        let mut staged = pools.staging.begin(Mode::Read).await?;
        for table in copy::tables(&mut *staged).await? {
            // The target's own triggers write its ledger and its mark.
            let is_own = ["secret_keys", "ledger", "database_mark"].contains(&table.name);
            if !is_own && !table.is_empty_in(&mut *staged).await? {
                table.copy(&mut *staged, &mut *tx).await?;
            }
        }
        self.tx = Some((tx, load));
        Ok(())
    }

    /// Writes batches until the reader is done.
    pub(super) async fn write(
        &mut self,
        mut batches: mpsc::Receiver<Batch>,
        clock: Clock,
    ) -> Result<(), MigrationError> {
        while let Some(batch) = batches.recv().await {
            if let Some((tx, _)) = &mut self.tx {
                write(&mut **tx, batch, clock.now()).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn commit(self) -> Result<(), MigrationError> {
        let Some((mut tx, load)) = self.tx else { return Ok(()) };
        load.end(&mut *tx).await?;
        migrated::record_end(&mut *tx).await?;
        Ok(tx.commit().await?)
    }
}

async fn write(tx: &mut dyn Tx, batch: Batch, now: Timestamp) -> Result<(), StoreError> {
    zones::add(tx, &batch.started.iter().chain(&batch.zones).collect::<Vec<_>>(), now).await?;
    for zone in &batch.completed {
        migrated::complete_zone(tx, zone).await?;
    }
    migrated::record_versions(tx, &batch.zones.iter().chain(&batch.completed).collect::<Vec<_>>(), now)
        .await?;
    recordsets::insert_many(tx, &batch.recordsets).await?;
    for (zone, forced) in batch.refreshes {
        migrated::schedule_refresh(tx, zone, forced, now).await?;
    }
    for catalog in batch.catalogs {
        catalog.write(tx, now).await?;
    }
    match batch.other {
        Some(TableRows { table, columns, rows }) => tx.insert_all(table, columns, rows).await,
        None => Ok(()),
    }
}
