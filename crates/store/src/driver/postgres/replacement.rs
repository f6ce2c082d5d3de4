//! Replaces the tables of a database that is in use by those of a backup.
//!
//! The backup is loaded into a schema of its own, while the services go on. One transaction then stops all writers,
//! and exchanges the tables.
//!
//! Invariants:
//! - Nothing outside that schema changes before the commit. An interruption leaves only the schema, which the next
//!   restore drops.
//! - No session of the role outlasts the exchange, so each host checks the new tables before it uses them.

use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures::SinkExt as _;
use tokio::time::{Instant, sleep};

use super::dump::Session;
use super::failure;
use crate::backup::dump::quoted;
use crate::backup::{BackupFailure, Draft, Dump, postgres_of};
use crate::error::StoreError;
use crate::{Store, migrate};

pub(super) const SCHEMA: &str = "ordain_restore_in_progress";
/// Key of the advisory lock that keeps two restores apart. The migrations use the three keys before it.
const LOCK_KEY: i64 = 8_029_462_309_906_120_708;
/// Shorter than PostgreSQL's `deadlock_timeout`, so that the restore gives way and no request fails by a deadlock.
const LOCK_ATTEMPT: &str = "SET LOCAL lock_timeout = '500ms'; SAVEPOINT locking";
const MAX_LOCK_TIME: Duration = Duration::from_secs(60);
/// After this time, the role's other sessions are ended if they still keep the restore from its locks.
const PATIENCE: Duration = Duration::from_secs(5);
const LOCK_PAUSE: Duration = Duration::from_millis(50);
const END_OTHER_SESSIONS: &str = "SELECT pg_stat_clear_snapshot(); SELECT pg_terminate_backend(pid) \
    FROM pg_stat_activity WHERE datname = current_database() AND usename = session_user AND pid <> pg_backend_pid()";

/// The present tables that those of the schema `$1` replace. Writers lock `zones` first, so the restore must too.
const REPLACED_TABLES: &str = "SELECT relname::text FROM pg_class WHERE relnamespace = to_regnamespace($1) \
    AND relkind = 'r' AND to_regclass(quote_ident(relname)) IS NOT NULL ORDER BY relname <> 'zones', relname";

/// What keeps the role from replacing the tables.
const OBSTACLES: &str = "SELECT format('the role %I may not create a schema; run `GRANT CREATE ON DATABASE %I TO %I`', \
    current_user, current_database(), current_user) WHERE NOT has_database_privilege(current_database(), 'CREATE') \
    UNION ALL SELECT format('the role %I may not create tables', current_user) \
    WHERE NOT COALESCE(has_schema_privilege(current_schema(), 'CREATE'), false) \
    UNION ALL SELECT format('its tables belong to the role %s; restore with the URL of that role', relowner::regrole) \
    FROM pg_class WHERE oid = to_regclass('refinery_schema_history') AND pg_get_userbyid(relowner) <> current_user";

/// The statements that remove what would slow a load down, each with the one that brings it back. They are ordered for
/// the return: keys and indexes as they were created, then foreign keys.
const LOAD_STEPS: &str = "SELECT ARRAY[before, after] FROM ( \
    SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname) AS before, \
    format('ALTER TABLE %s ADD CONSTRAINT %I %s', conrelid::regclass, conname, pg_get_constraintdef(oid)) AS after, \
    contype = 'f' AS is_late, oid FROM pg_constraint \
    WHERE connamespace = current_schema()::regnamespace AND contype IN ('p', 'u', 'f') \
    UNION ALL SELECT format('DROP INDEX %s', oid::regclass), pg_get_indexdef(oid), false, oid FROM pg_class c \
    WHERE relnamespace = current_schema()::regnamespace AND relkind = 'i' \
    AND NOT EXISTS (SELECT 1 FROM pg_constraint WHERE conindid = c.oid AND contype IN ('p', 'u')) \
    UNION ALL SELECT format('ALTER TABLE %s DISABLE TRIGGER USER', oid::regclass), \
    format('ALTER TABLE %s ENABLE TRIGGER USER; ANALYZE %1$s', oid::regclass), true, oid FROM pg_class \
    WHERE relnamespace = current_schema()::regnamespace AND relkind = 'r') steps ORDER BY is_late, oid";

/// The statements that make PostgreSQL generate ids above the loaded ones.
const SEQUENCE_STEPS: &str = "SELECT format('SELECT setval(pg_get_serial_sequence(%L, %L), MAX(%2$I)) FROM %1$s', \
    attrelid::regclass, attname) FROM pg_attribute JOIN pg_class c ON c.oid = attrelid \
    WHERE relnamespace = current_schema()::regnamespace AND relkind = 'r' AND attidentity <> ''";

/// The statements that put each object of the schema `$1` in its namesake's place. Other roles keep their privileges.
/// Nothing is dropped with CASCADE, so an operator's view of a table fails the restore, and is not lost.
const EXCHANGE_STEPS: &str = "WITH tables AS (SELECT oid, relname, relkind, \
    format('%I.%I', current_schema(), relname) AS namesake FROM pg_class \
    WHERE relnamespace = to_regnamespace($1) AND relkind IN ('r', 'v')), \
    functions AS (SELECT oid, proname FROM pg_proc WHERE pronamespace = to_regnamespace($1)) \
    SELECT step FROM (SELECT 1 AS place, format('GRANT %s ON %s TO %s', privilege_type, t.oid::regclass, \
    CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END) AS step \
    FROM tables t JOIN pg_class former ON former.oid = to_regclass(namesake), aclexplode(former.relacl) \
    WHERE grantee <> former.relowner \
    UNION ALL SELECT 2, 'DROP VIEW IF EXISTS ' || namesake FROM tables WHERE relkind = 'v' \
    UNION ALL SELECT 3, 'DROP TABLE IF EXISTS ' || string_agg(namesake, ', ') FROM tables WHERE relkind = 'r' \
    UNION ALL SELECT 4, format('DROP FUNCTION IF EXISTS %I.%I(%s)', current_schema(), proname, \
    pg_get_function_identity_arguments(oid)) FROM functions \
    UNION ALL SELECT 5, format('ALTER FUNCTION %s SET SCHEMA %I', oid::regprocedure, current_schema()) FROM functions \
    UNION ALL SELECT 6, format('ALTER TABLE %s SET SCHEMA %I', oid::regclass, current_schema()) FROM tables \
    UNION ALL SELECT 7, format('DROP SCHEMA %I', $1::text)) steps ORDER BY place";

/// A restore in progress. Call its methods in the order in which they stand here.
#[derive(Debug)]
pub struct Replacement {
    session: Session,
    store: Store,
}

impl Replacement {
    /// Makes an empty schema for the backup, beside the tables of `present`.
    pub async fn begin(present: &Store) -> Result<Self, StoreError> {
        let driver = postgres_of(present)?;
        let session = driver.session().await?;
        if let Some(reason) = session.texts(OBSTACLES, &[]).await?.into_iter().next() {
            return Err(StoreError::Unavailable { reason });
        }
        // The wait is for the session of a restore that was just killed.
        let lock =
            format!("BEGIN; SET LOCAL lock_timeout = '10s'; SELECT pg_advisory_lock({LOCK_KEY}); COMMIT");
        session.run(&lock).await.map_err(|error| StoreError::Unavailable {
            reason: format!("another restore seems to be running ({error})"),
        })?;
        session.run(&format!("DROP SCHEMA IF EXISTS {SCHEMA} CASCADE; CREATE SCHEMA {SCHEMA}")).await?;
        let store = Store::new(driver.for_replacement()?).with_vault(present.vault().clone());
        Ok(Self { session, store })
    }

    /// Loads the backup, and migrates it to this release. Returns a store of it.
    pub async fn load(&self, dump: &Dump) -> Result<&Store, BackupFailure> {
        self.load_unchanged(dump).await?;
        self.store.migrate().await?;
        Ok(&self.store)
    }

    /// Loads the backup with its own schema, in place of [`Self::load`].
    pub async fn load_unchanged(&self, dump: &Dump) -> Result<(), BackupFailure> {
        let mut loader = postgres_of(&self.store)?.session().await?;
        migrate::postgres_up_to(&mut loader.client, dump.version).await?;
        loader.run("BEGIN").await?;
        let rows = loader.client.query(LOAD_STEPS, &[]).await;
        let steps = rows.and_then(|rows| rows.iter().map(|row| row.try_get(0)).collect());
        let steps: Vec<Vec<String>> = steps.map_err(|error| failure(&error))?;
        let column = |at: usize| steps.iter().filter_map(move |step| step.get(at)).map(String::as_str);
        loader.run(&Vec::from_iter(column(0).rev()).join("; ")).await?;
        for name in loader.tables().await? {
            let table = dump.table(&name)?;
            // FREEZE needs this. It spares the first readers and the next vacuum a write of every page.
            loader.run(&format!("TRUNCATE {}", quoted(&name))).await?;
            let copy = format!("COPY {} FROM STDIN (FORMAT binary, FREEZE)", table.with_columns());
            let mut rows = pin!(loader.client.copy_in(&copy).await.map_err(|error| failure(&error))?);
            for chunk in dump.chunks(table) {
                rows.send(Bytes::from(chunk?)).await.map_err(|error| failure(&error))?;
            }
            rows.finish().await.map_err(|error| failure(&error))?;
        }
        loader.run(&Vec::from_iter(column(1)).join("; ")).await?;
        loader.run(&loader.texts(SEQUENCE_STEPS, &[]).await?.join("; ")).await?;
        Ok(loader.run("COMMIT").await?)
    }

    /// Makes all writers of the present tables wait until the end. Readers go on.
    pub async fn stop_writes(&self) -> Result<(), StoreError> {
        self.session.run("BEGIN").await?;
        // This delays no writer, and waits long enough for PostgreSQL to cancel an autovacuum.
        self.session.lock(&self.replaced_tables().await?, "SHARE UPDATE EXCLUSIVE").await?;
        self.lock("EXCLUSIVE", PATIENCE).await
    }

    /// Writes a backup of the present tables.
    pub async fn save_present(&self, draft: &Draft) -> Result<(), BackupFailure> {
        self.session.dump(draft).await
    }

    /// Exchanges the tables.
    ///
    /// # Errors
    /// Only after [`StoreError::Unsettled`] may the exchange have happened.
    pub async fn commit(&self) -> Result<(), StoreError> {
        // The waiting writers have locks of readers too, and would keep those.
        self.lock("ACCESS EXCLUSIVE", Duration::ZERO).await?;
        self.session.run(&self.session.texts(EXCHANGE_STEPS, &[&SCHEMA]).await?.join("; ")).await?;
        self.session.run(END_OTHER_SESSIONS).await?;
        self.session.run("COMMIT").await.map_err(|error| StoreError::Unsettled { reason: error.to_string() })
    }

    /// Frees the room of a backup that was not committed.
    pub async fn end(self) {
        drop(self.store);
        if let Err(error) =
            self.session.run(&format!("ROLLBACK; DROP SCHEMA IF EXISTS {SCHEMA} CASCADE")).await
        {
            tracing::debug!(%error, "failed to drop the schema of a restore; the next restore drops it");
        }
    }

    async fn replaced_tables(&self) -> Result<Vec<String>, StoreError> {
        self.session.texts(REPLACED_TABLES, &[&SCHEMA]).await
    }

    /// Locks the present tables. After `patience`, each attempt first ends the role's other sessions.
    async fn lock(&self, mode: &str, patience: Duration) -> Result<(), StoreError> {
        let tables = self.replaced_tables().await?;
        let begun = Instant::now();
        self.session.run(LOCK_ATTEMPT).await?;
        loop {
            if begun.elapsed() >= patience {
                self.session.run(END_OTHER_SESSIONS).await?;
            }
            match self.session.lock(&tables, mode).await {
                Ok(()) => return self.session.run("RELEASE locking; SET LOCAL lock_timeout = '10s'").await,
                Err(error) if begun.elapsed() >= MAX_LOCK_TIME => {
                    let reason =
                        format!("another session, such as a running `pg_dump`, holds a table ({error})");
                    return Err(StoreError::Unavailable { reason });
                }
                Err(_) => self.session.run("ROLLBACK TO locking").await?,
            }
            sleep(LOCK_PAUSE).await;
        }
    }
}
