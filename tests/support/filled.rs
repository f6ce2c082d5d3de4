//! Fills a database with many zones by SQL, for tests and benchmarks of lists.
//!
//! Zone `n` is `z{n}.example.`, ACTIVE, with an SOA, an NS and A recordsets `host-{k}`. No version is recorded for it, so
//! it is meant for the API and not for a name server.

use std::ops::Range;

use ordain_domain::ids::{PoolId, ZoneId};
use ordain_store::{Dialect, Store, StoreError, Value};
use uuid::Uuid;

/// A recordsets of an ordinary zone, which makes ten recordsets in all.
pub(crate) const HOSTS: u32 = 8;
const ZONES_PER_TRANSACTION: usize = 5000;
const CREATED: i64 = 1_700_000_000_000_000;

/// The id of zone `n`. Its first three digits are its shard.
pub(crate) fn zone_id(n: u32) -> ZoneId {
    Uuid::from_u128(u128::from(n % 4096) << 116 | u128::from(n)).into()
}

/// The address of `host-{k}` in zone `n`, for `k` below [`HOSTS`].
pub(crate) fn address(n: u32, k: u32) -> String {
    let [_, b, c, d] = (n * HOSTS + k).to_be_bytes();
    format!("10.{b}.{c}.{d}")
}

/// Adds the zones with these numbers to `project`, each with `hosts` A recordsets.
pub(crate) async fn zones(store: &Store, project: &str, numbers: Range<u32>, hosts: u32) {
    for start in numbers.clone().step_by(ZONES_PER_TRANSACTION) {
        let numbers = &(start..numbers.end.min(start + ZONES_PER_TRANSACTION as u32));
        let written = store.transact(|tx| {
            Box::pin(async move {
                let dialect = tx.dialect();
                if dialect == Dialect::Sqlite {
                    tx.execute("PRAGMA cache_size = -262144".into(), Vec::new()).await?;
                }
                let args = vec![Value::from(project), PoolId::DEFAULT.into()];
                tx.execute(insert_zones(dialect, numbers, hosts).into(), args).await?;
                tx.execute(insert_recordsets(dialect, numbers, hosts).into(), vec![project.into()]).await?;
                Ok::<_, StoreError>(())
            })
        });
        written.await.unwrap();
    }
}

/// A common table expression with one column `name` that counts from `start` to below `end`.
fn series(table: &str, name: &str, start: i64, end: u32) -> String {
    format!(
        "{table} ({name}) AS (SELECT CAST({start} AS BIGINT) UNION ALL SELECT {name} + 1 FROM {table} \
         WHERE {name} + 1 < {end})"
    )
}

/// SQL for an id with these numbers in its first three and in its remaining digits.
fn id(dialect: Dialect, first: &str, rest: &str) -> String {
    match dialect {
        Dialect::Sqlite => format!("unhex(printf('%03x%029x', {first}, {rest}))"),
        Dialect::Postgres => {
            format!("(lpad(to_hex({first}), 3, '0') || lpad(to_hex({rest}), 29, '0'))::uuid")
        }
    }
}

fn insert_zones(dialect: Dialect, numbers: &Range<u32>, hosts: u32) -> String {
    let (zones, id) = (series("z", "n", numbers.start.into(), numbers.end), id(dialect, "n % 4096", "n"));
    let digit = |at| format!("substr(CAST(n AS TEXT), {at}, 1)");
    let reversed = (1..=8).rev().map(digit).collect::<Vec<_>>().join(" || ");
    format!(
        "WITH RECURSIVE {zones} INSERT INTO zones (id, shard, pool_id, project_id, name, name_key, name_rev, kind, \
         email, ttl, published_ttl, refresh, retry, expire, minimum, serial, action, status, generation, \
         published_generation, propagated_generation, failed_generation, attributes, masters, recordset_count, \
         record_count, hard_delete, version, created_at, updated_at, attempts, next_attempt_at, feed_at, deleted) \
         SELECT {id}, n % 4096, $2, $1, 'z' || n || '.example.', 'z' || n || '.example.', \
         '.elpmaxe.' || {reversed} || 'z', 'PRIMARY', 'admin@example.org', 3600, 3600, 3600, 600, 86400, 3600, \
         1 + n % 97, 'NONE', 'ACTIVE', 1, 1, 1, 0, '{{}}', '[]', {hosts} + 2, {hosts}, FALSE, 1, \
         {CREATED} + n * 1000000, {CREATED} + n * 1000000 + 1, 0, 0, n, '0' FROM z"
    )
}

/// `k` is -2 for the SOA and -1 for the NS recordset. Some recordsets have a TTL, and some were updated.
fn insert_recordsets(dialect: Dialect, numbers: &Range<u32>, hosts: u32) -> String {
    let (zones, sets) = (series("z", "n", numbers.start.into(), numbers.end), series("s", "k", -2, hosts));
    let (zone, id) = (id(dialect, "n % 4096", "n"), id(dialect, "0", "n * 1000000 + k + 2"));
    let name = "CASE WHEN k < 0 THEN '' ELSE 'host-' || k || '.' END || 'z' || n || '.example.'";
    let address = format!("(n * {HOSTS} + k)");
    format!(
        "WITH RECURSIVE {zones}, {sets} INSERT INTO recordsets (id, zone_id, project_id, name, name_key, kind, ttl, \
         records, managed, generation, change, version, created_at, updated_at) \
         SELECT {id}, {zone}, $1, {name}, {name}, CASE k WHEN -2 THEN 'SOA' WHEN -1 THEN 'NS' ELSE 'A' END, \
         CASE WHEN k % 4 = 1 THEN 300 END, \
         CASE k WHEN -2 THEN '[\"ns1.example.org. admin.example.org. ' || (1 + n % 97) || ' 3600 600 86400 3600\"]' \
         WHEN -1 THEN '[\"ns1.example.org.\"]' \
         ELSE '[\"' || CASE WHEN k < {HOSTS} THEN 10 ELSE 11 END || '.' || ({address} / 65536 % 256) || '.' \
         || ({address} / 256 % 256) || '.' || ({address} % 256) || '\"]' END, \
         k < 0, 1, 'CREATE', 1, {CREATED} + n * 1000000 + k, CASE WHEN k % 3 = 1 THEN {CREATED} + n * 1000000 + k END \
         FROM z CROSS JOIN s"
    )
}
