//! The database's id, and the definitions that pool files have applied.

use std::collections::BTreeMap;

use ordain_domain::ids::InstanceId;
use ordain_domain::pool::definition::Definition;
use ordain_domain::service::guards::database::DatabaseState;
use ordain_domain::service::guards::identity::DatabaseIdentity;
use ordain_domain::time::Timestamp;

use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::migration_files::postgres_tables;
use crate::repo::admin::statuses;
use crate::repo::identity::{self, Identity};
use crate::repo::known_copy;
use crate::row::Row;
use crate::value::args;

/// The definitions that are kept for each pool.
const MAX_DEFINITIONS: i64 = 1000;
/// A definition of this pool says that pool files are ignored. No real pool has the empty name.
const NO_FILES: &str = "";
const ZONE_COUNT: &str =
    "SELECT CAST(COALESCE(SUM(n), 0) AS BIGINT) AS n FROM list_counts WHERE scope = '*' AND source = 'zones'";

/// Gives the database an id, unless it has one.
pub async fn ensure_id(tx: &mut dyn Tx) -> Result<(), StoreError> {
    let sql = "INSERT INTO deployment (id, database_id) VALUES (1, $1) ON CONFLICT (id) DO NOTHING";
    tx.run(sql, args![InstanceId::random().to_string()]).await.map(drop)
}

/// Replaces the database's id.
pub async fn set_id(tx: &mut dyn Tx, id: &str) -> Result<(), StoreError> {
    let sql = "INSERT INTO deployment (id, database_id) VALUES (1, $1) \
               ON CONFLICT (id) DO UPDATE SET database_id = excluded.database_id";
    tx.run(sql, args![id]).await.map(drop)
}

/// Reads the database's id and whether it has zones, with the schema of any release or none. Zones that are not purged
/// yet count.
///
/// A database into which a dump is being restored counts as empty. Such a restore commits table by table, and creates
/// the foreign keys last, by their names. `zone_versions` has the last of those. With `--jobs` the order is open, so the
/// restore's sessions must have ended. If it was aborted, a table without an index shows that rows may be missing.
pub async fn contents(tx: &mut dyn Tx) -> Result<DatabaseIdentity, StoreError> {
    let Some(mut schema) = whole_schema(tx).await? else {
        return Ok(DatabaseIdentity { has_zones: Some(false), ..DatabaseIdentity::default() });
    };
    let id = if schema.int("ids")? > 0 {
        "(SELECT database_id FROM deployment WHERE id = 1)"
    } else {
        "CAST(NULL AS TEXT)"
    };
    let sql = format!("SELECT {id} AS id, (SELECT COUNT(*) FROM (SELECT 1 FROM zones LIMIT 1) one) AS n");
    let mut row = tx.row(sql, args![]).await?.ok_or_else(|| StoreError::corrupt("id", "no row"))?;
    let has_zones = Some(row.int("n")? > 0);
    Ok(DatabaseIdentity { deployment: row.text_opt("id")?, has_zones, ..DatabaseIdentity::default() })
}

/// False without Ordain's schema, and while a dump is being restored.
pub async fn is_whole(tx: &mut dyn Tx) -> Result<bool, StoreError> {
    Ok(whole_schema(tx).await?.is_some())
}

/// Returns a row only if the schema is complete. Its `ids` is 0 for a schema without the table `deployment`.
async fn whole_schema(tx: &mut dyn Tx) -> Result<Option<Row>, StoreError> {
    match tx.dialect() {
        Dialect::Postgres => {
            let sql = "SELECT (SELECT COUNT(*) FROM pg_class WHERE oid = to_regclass('deployment')) AS ids \
                       FROM pg_constraint WHERE conrelid = to_regclass('zone_versions') AND contype = 'f' \
                       AND NOT EXISTS (SELECT 1 FROM unnest(string_to_array($1, ' ')) name \
                       WHERE NOT (SELECT relhasindex FROM pg_class WHERE oid = to_regclass(name) AND relkind = 'r')) \
                       AND NOT EXISTS (SELECT 1 FROM pg_stat_activity WHERE datname = current_database() \
                       AND application_name = 'pg_restore')";
            tx.row(sql, args![Vec::from_iter(postgres_tables()).join(" ")]).await
        }
        Dialect::Sqlite => {
            let sql = "SELECT (SELECT COUNT(*) FROM sqlite_master WHERE name = 'deployment') AS ids \
                       FROM sqlite_master WHERE name = 'zone_versions'";
            tx.row(sql, args![]).await
        }
    }
}

/// True if a deployment has run on this database or has a pool in it. Without Ordain's schema, true if this PostgreSQL
/// database has any table of the user's.
pub async fn is_used(tx: &mut dyn Tx, has_schema: bool) -> Result<bool, StoreError> {
    let sql = if has_schema {
        "SELECT 1 AS n FROM pools UNION ALL SELECT 1 FROM service_statuses LIMIT 1"
    } else {
        // An interrupted migration leaves its empty history.
        "SELECT 1 AS n FROM pg_tables WHERE schemaname = current_schema() AND tablename NOT LIKE '%schema_history' LIMIT 1"
    };
    Ok(tx.row(sql, args![]).await?.is_some())
}

/// Makes a copy a deployment of its own: it gets a new id, and forgets the original's masters and unsent notifications.
pub async fn detach(tx: &mut dyn Tx) -> Result<(), StoreError> {
    for sql in ["DELETE FROM deployment", "DELETE FROM former_sources", "DELETE FROM outbox"] {
        tx.run(sql, args![]).await?;
    }
    known_copy::forget(tx).await?;
    // Such a fact would lead the copy back to the original's name servers.
    tx.run("DELETE FROM ledger WHERE is_pending AND kind = 'pools'", args![]).await?;
    ensure_id(tx).await
}

/// Prepares a backup for the one server that will use it, whose host name may differ from that in the backup.
pub async fn forget_hosts(tx: &mut dyn Tx) -> Result<(), StoreError> {
    // Replaced definitions guard against the stale pool files of other hosts, and this server has no others. They would
    // keep its file from going back to an earlier definition, such as an earlier address. They stay if the definition
    // in force did not come from a configured file, because the configured one is then the stale one.
    let sql = "DELETE FROM pool_definitions WHERE place < \
               (SELECT CASE WHEN latest.host <> '' THEN latest.place END FROM pool_definitions latest \
               WHERE latest.pool = pool_definitions.pool ORDER BY latest.place DESC LIMIT 1)";
    tx.run(sql, args![]).await?;
    // The backup's services would show as running, and then as DOWN for days. The rows stay, because the time of their
    // last heartbeat sets the gap in the serials and is compared with that of a running original. Without their
    // capabilities, the instances are not expected back.
    tx.run("UPDATE service_statuses SET status = 'STOPPED', capabilities = '{}'", args![]).await.map(drop)
}

/// Returns the database's id and the time of its latest heartbeat, if it has them.
pub async fn beacon(tx: &mut dyn Tx) -> Result<(Option<String>, Option<Timestamp>), StoreError> {
    tx.expect_one();
    let sql = "SELECT (SELECT database_id FROM deployment WHERE id = 1) AS id, \
               (SELECT MAX(heartbeated_at) FROM service_statuses) AS at";
    let Some(mut row) = tx.row(sql, args![]).await? else { return Ok((None, None)) };
    Ok((row.text_opt("id")?, row.time_opt("at")?))
}

/// Returns the number of zones in all pools, without reading them.
pub async fn count_zones(tx: &mut dyn Tx) -> Result<u64, StoreError> {
    tx.count(ZONE_COUNT, args![]).await
}

/// Returns the database's id, whether it has zones, and its identity. This is one statement, because every host asks twice
/// a second.
pub async fn identify(tx: &mut dyn Tx) -> Result<(Option<String>, bool, Identity), StoreError> {
    tx.expect_one();
    let (select, args) = identity::query(tx.dialect());
    let sql =
        format!("{select}, (SELECT database_id FROM deployment WHERE id = 1) AS id, ({ZONE_COUNT}) AS n");
    let mut row = tx.row(sql, args).await?.ok_or_else(|| StoreError::corrupt("id", "no row"))?;
    let id = row.text_opt("id")?;
    let has_zones = row.int("n")? > 0;
    Ok((id, has_zones, identity::read(vec![row])?))
}

/// Reads what identifies the database. `now` is this host's time.
pub async fn state(tx: &mut dyn Tx, now: Timestamp) -> Result<DatabaseState, StoreError> {
    let id = tx.row("SELECT database_id FROM deployment WHERE id = 1", args![]).await?;
    let zones = count_zones(tx).await?;
    let sql = "SELECT id, heartbeated_at FROM service_statuses WHERE status <> 'STOPPED' \
               ORDER BY heartbeated_at DESC LIMIT 1";
    let heartbeat = match tx.row(sql, args![]).await? {
        Some(mut row) => Some((row.id("id")?, row.time("heartbeated_at")?)),
        None => None,
    };
    let is_standby = tx.dialect() == Dialect::Postgres
        && tx.row("SELECT 1 AS n WHERE pg_is_in_recovery()", args![]).await?.is_some();
    Ok(DatabaseState {
        id: id.map(|mut row| row.text("database_id")).transpose()?,
        zones: Some(zones),
        heartbeat,
        now: Some(statuses::now(tx, now).await?),
        is_standby,
    })
}

/// True if `ordain init` has stored its pool, and no server has run yet.
pub async fn has_only_a_pool(tx: &mut dyn Tx) -> Result<bool, StoreError> {
    let sql = "SELECT 1 AS n FROM zones UNION ALL SELECT 1 FROM service_statuses LIMIT 1";
    Ok(ignores_pool_files(tx).await? && tx.row(sql, args![]).await?.is_none())
}

/// True if the database alone keeps the pools.
pub async fn ignores_pool_files(tx: &mut dyn Tx) -> Result<bool, StoreError> {
    Ok(!definitions(tx, NO_FILES).await?.is_empty())
}

pub async fn ignore_pool_files(tx: &mut dyn Tx) -> Result<(), StoreError> {
    put_definition(
        tx,
        NO_FILES,
        &Definition { host: String::new(), digest: String::new(), modified_at: None },
    )
    .await
}

/// Returns the definitions of a pool, the one in force first.
pub async fn definitions(tx: &mut dyn Tx, pool: &str) -> Result<Vec<Definition>, StoreError> {
    let sql = "SELECT host, digest, modified_at FROM pool_definitions WHERE pool = $1 ORDER BY place DESC, host, digest";
    let read = |mut row: Row| {
        let (host, digest) = (row.text("host")?, row.text("digest")?);
        Ok(Definition { host, digest, modified_at: row.time_opt("modified_at")? })
    };
    tx.rows(sql, args![pool]).await?.into_iter().map(read).collect()
}

/// Returns the digest of the definition in force for each pool that has not changed `since` then.
pub async fn settled_definitions(
    tx: &mut dyn Tx,
    since: Timestamp,
) -> Result<BTreeMap<String, String>, StoreError> {
    let sql = "SELECT pool, digest FROM pool_definitions WHERE (pool, place) IN \
               (SELECT pool, MAX(place) FROM pool_definitions GROUP BY pool) \
               AND pool NOT IN (SELECT name FROM pools WHERE updated_at > $1)";
    let rows = tx.rows(sql, args![since]).await?;
    rows.into_iter().map(|mut row| Ok((row.text("pool")?, row.text("digest")?))).collect()
}

/// Records the definition that is now in force.
pub async fn put_definition(tx: &mut dyn Tx, pool: &str, applied: &Definition) -> Result<(), StoreError> {
    let sql = "SELECT COALESCE(MAX(place), 0) + 1 AS n FROM pool_definitions WHERE pool = $1";
    let place = tx.count(sql, args![pool]).await?;
    let sql = "INSERT INTO pool_definitions (pool, host, digest, modified_at, place) VALUES ($1, $2, $3, $4, $5) \
               ON CONFLICT (pool, host, digest) DO UPDATE SET modified_at = excluded.modified_at, place = excluded.place";
    let Definition { host, digest, modified_at } = applied;
    tx.run(sql, args![pool, host.as_str(), digest.as_str(), *modified_at, place]).await?;
    let sql = "DELETE FROM pool_definitions WHERE pool = $1 AND place < \
               (SELECT place FROM pool_definitions WHERE pool = $1 ORDER BY place DESC LIMIT 1 OFFSET $2)";
    tx.run(sql, args![pool, MAX_DEFINITIONS]).await.map(drop)
}
