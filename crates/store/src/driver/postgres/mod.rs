//! PostgreSQL driver, for a database shared by all processes of a deployment.
//!
//! Invariants:
//! - Write transactions are READ COMMITTED, so waiting for a row lock yields the newest row. Operations that must not
//!   interleave take a lock (`FOR UPDATE`, [advisory](super::Dialect::advisory_locks)) or check the row version.
//! - Read transactions are REPEATABLE READ and READ ONLY.
//! - A connection is reused only after the previous transaction's ROLLBACK or COMMIT.
//! - With a synchronous standby, a commit succeeds only once the standby has all that the transaction wrote or read.
//! - Only a few writers wait long for a lock (`lock_waits.rs`).
//! - Connections run on the runtime that opened the driver.
//!
//! Design:
//! - Statements are pipelined: `Tx::query_all` sends reads together and `Tx::later` sends writes with COMMIT. A
//!   deferred statement that misses its expected effect fails in the database and rolls the transaction back. A
//!   change, its publish and its report take two round trips each.
//! - `Tx::expect_few` marks a writer that finds all rows by key, so that each statement is planned once, on an index.
//! - Change feed positions are assigned without a lock, which would serialize publishing. They may become visible out
//!   of order, so the reader rescans a short overlap.
//! - Purging claims one fence per shard, because ranges of shards change owners in pieces.
//! - A commit whose wait for the synchronous standby was cancelled is visible, although its outcome is reported as
//!   unknown (`io_task.rs`). A retry finds it and writes nothing, which PostgreSQL would not make wait. So if a
//!   standby is named, a write transaction without writes commits an empty logical message.
//!
//! A process opens up to `[database] pool_size` connections, and closes all but three once they have been idle for
//! three seconds. It opens further ones: one while it migrates the schema, one to each other host at start-up, and
//! one that looks for a promoted standby while a statement takes over a second. In a pool of 8 or more, an eighth
//! is reserved for reads by id, and a quarter of the rest for other reads.

mod batch;
mod connect;
mod copy;
mod dump;
mod expiry;
mod failure;
mod host_order;
mod idle;
mod io_task;
mod passfile;
mod pooler;
mod progress;
mod readers;
mod replacement;
mod statistics;
mod timeline;
mod tls;
mod tx;
pub mod url;
mod value;
mod writers;

use std::sync::Arc;

use deadpool_postgres::{
    Hook, HookError, Manager, ManagerConfig, Object, Pool, QueueMode, RecyclingMethod, Runtime, Timeouts,
};
use futures::future::BoxFuture;
use tokio::sync::OnceCell;
use tokio_postgres::config::Host;

use self::connect::Connector;
use self::readers::Readers;
pub use self::replacement::Replacement;
use self::statistics::Growth;
pub use self::timeline::{Primary, Timeline};
use self::tx::PostgresTx;
use self::url::Target;
use self::writers::Writers;
use super::{Driver, Mode, Tx};
use crate::connections::Connections;
use crate::error::StoreError;
use crate::migrate;

/// A pooled PostgreSQL driver.
#[derive(Debug)]
pub struct PostgresDriver {
    pool: Pool,
    readers: Arc<Readers>,
    writers: Arc<Writers>,
    connector: Arc<Connector>,
    growth: Growth,
    pooler_checked: OnceCell<()>,
}

impl PostgresDriver {
    /// Creates a driver from a libpq-style URL, `postgresql://user:password@host/database?sslmode=…`. Connects lazily,
    /// on the first transaction. Call this inside the runtime that should own the connections.
    ///
    /// # Errors
    /// If the URL is invalid or the trusted certificates cannot be read.
    pub fn open(url: &str, connections: Connections) -> Result<Self, StoreError> {
        let target = Target::parse(url).map_err(|_| StoreError::Url)?;
        Self::on(Connector::new(target, connections)?)
    }

    /// A driver for the backup that a [`Replacement`] loads into this database.
    fn for_replacement(&self) -> Result<Self, StoreError> {
        Self::on(self.connector.within(replacement::SCHEMA))
    }

    fn on(connector: Connector) -> Result<Self, StoreError> {
        let connections = connector.limits;
        let shared = Readers::shared_count(connections.pool);
        let pool = pool(&connector, connections, connections.pool.saturating_sub(shared).max(1))?;
        let readers = Arc::new(Readers::new(
            self::pool(&connector, connections, shared)?,
            Arc::clone(&connector.expiry),
        ));
        idle::close_spare(&pool, &connector.runtime);
        let writers = Arc::new(Writers::new(pool.clone(), connections.patience));
        let connector = Arc::new(connector);
        Ok(Self {
            pool,
            readers,
            writers,
            connector,
            growth: Growth::default(),
            pooler_checked: OnceCell::new(),
        })
    }

    /// Validates a URL without connecting, and says what is wrong with it.
    pub fn check_url(url: &str) -> Result<(), String> {
        Target::parse(url).map(drop)
    }

    /// The number of servers in a URL. An invalid URL has none.
    pub fn host_count(url: &str) -> usize {
        Target::parse(url).map_or(0, |target| target.hosts.len())
    }

    /// Returns the hosts of a URL that are neither a socket folder nor given a `hostaddr`. An invalid URL has none.
    pub fn hosts_to_resolve(url: &str) -> Vec<String> {
        let Ok(target) = Target::parse(url) else { return Vec::new() };
        let without_address = target.hosts.iter().filter(|one| one.get_hostaddrs().is_empty());
        let names = without_address.filter_map(|one| match one.get_hosts().first()? {
            Host::Tcp(name) => Some(name.clone()),
            Host::Unix(_) => None,
        });
        names.collect()
    }

    /// Fails, until it has passed once, if a pooler in transaction mode is in the way.
    async fn check_pooler(&self) -> Result<(), StoreError> {
        self.pooler_checked.get_or_try_init(|| pooler::check(&self.connector)).await.copied()
    }

    async fn lease(&self) -> Result<Object, StoreError> {
        lease(&self.pool).await
    }
}

fn pool(connector: &Connector, connections: Connections, size: usize) -> Result<Pool, StoreError> {
    let config = ManagerConfig { recycling_method: RecyclingMethod::Fast };
    let manager =
        Manager::from_connect(tokio_postgres::Config::new(), idle::Paced::new(connector.clone()), config);
    let expiry = Arc::clone(&connector.expiry);
    Pool::builder(manager)
        .max_size(size)
        .pre_recycle(Hook::sync_fn(move |_, metrics| match expiry.has_expired(metrics.created) {
            true => Err(HookError::message("the server is not the primary")),
            false => Ok(()),
        }))
        // LIFO concentrates work on the few connections whose statements are already prepared and planned.
        .queue_mode(QueueMode::Lifo)
        .timeouts(Timeouts {
            wait: Some(connections.patience),
            create: Some(connector.total_timeout()),
            recycle: None,
        })
        .runtime(Runtime::Tokio1)
        .build()
        .map_err(|error| StoreError::Unavailable { reason: error.to_string() })
}

async fn lease(pool: &Pool) -> Result<Object, StoreError> {
    idle::get(pool).await.map_err(|error| failure::pool(&error))
}

/// Maps a PostgreSQL error raised outside a transaction.
pub(crate) fn failure(error: &tokio_postgres::Error) -> StoreError {
    failure::read(error, Mode::Write)
}

impl Driver for PostgresDriver {
    fn begin(&self, mode: Mode) -> BoxFuture<'_, Result<Box<dyn Tx>, StoreError>> {
        Box::pin(async move {
            let connector = Arc::clone(&self.connector);
            let tx = match mode {
                Mode::Read => PostgresTx::reading(connector, self.pool.clone(), Arc::clone(&self.readers)),
                Mode::Write => {
                    let permit = self.writers.admit().await?;
                    let connection = self.lease().await?;
                    self.growth.record_write(&self.pool);
                    PostgresTx::writing(connector, connection, permit, Arc::clone(&self.writers))
                }
            };
            Ok(Box::new(tx) as Box<dyn Tx>)
        })
    }

    fn migrate(&self, token: Option<u64>) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            self.check_pooler().await?;
            // Use a dedicated connection, so that closing it releases the migration lock on every exit path.
            let (mut client, _task) = self.connector.open().await?;
            migrate::postgres(&mut client, token).await
        })
    }

    fn is_remote(&self) -> bool {
        true
    }

    fn postgres(&self) -> Option<&Self> {
        Some(self)
    }

    fn timeline(&self) -> Option<&Timeline> {
        Some(&self.connector.timeline)
    }

    fn schema_version(&self) -> BoxFuture<'_, Result<Option<u32>, StoreError>> {
        Box::pin(async move {
            self.check_pooler().await?;
            let connection = self.lease().await?;
            migrate::postgres_version(&connection).await
        })
    }
}
