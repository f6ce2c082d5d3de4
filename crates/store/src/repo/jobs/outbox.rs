//! Transactional outbox for notifications.
//!
//! Invariants:
//! - A notification is written in the transaction of the change it reports.
//! - A zone's notifications get ids in the order of its changes, because the zone row stays locked until commit.
//! - The outbox is bounded in size and age. Callers report every notification that they drop.

use std::collections::BTreeMap;
use std::time::Duration;

use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::sql::{Query, insert_many};
use crate::value::args;

/// A queued notification. `Id` is `()` before it is inserted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Waiting<Id> {
    pub id: Id,
    /// The zone it concerns, if any.
    pub zone: Option<ZoneId>,
    /// The name of the priority level.
    pub priority: String,
    pub body: String,
}

/// How long a "full" result is cached while the oldest row is unchanged. Newer rows may be removed in the meantime.
const FULL_CACHE_TTL: Duration = Duration::from_secs(1);

/// An approximate limit on queued notifications per priority.
///
/// The id range is checked first. Rows are only counted if the range is too wide to tell, because other priorities are
/// interleaved or the oldest row is stuck. The count is then cached.
#[derive(Debug)]
pub struct Limit {
    max: u32,
    cached: Mutex<BTreeMap<String, CachedCount>>,
}

/// The cached result of a count.
#[derive(Debug, Clone, Copy)]
enum CachedCount {
    /// The limit was reached. Holds the oldest id and the time of the count.
    Full(i64, Instant),
    /// The limit cannot be reached before this id.
    BelowLimit(i64),
}

impl Limit {
    #[must_use]
    pub fn new(max: u32) -> Self {
        Self { max, cached: Mutex::default() }
    }

    /// True if the limit is reached for `priority`.
    pub async fn is_reached(&self, tx: &mut dyn Tx, priority: &str) -> Result<bool, StoreError> {
        // Both bounds are cheap index lookups.
        let ends = "SELECT COALESCE((SELECT MIN(id) FROM outbox WHERE priority = $1), 1) AS first, \
                    COALESCE((SELECT MAX(id) FROM outbox WHERE priority = $1), 0) AS last";
        let Some(mut row) = tx.row(ends, args![priority]).await? else { return Ok(false) };
        let (first, last) = (row.int("first")?, row.int("last")?);
        let max = i64::from(self.max);
        if last - first + 1 < max {
            return Ok(false);
        }
        let cached = self.cached.lock().get(priority).copied();
        match cached {
            Some(CachedCount::Full(at, then)) if at == first && then.elapsed() < FULL_CACHE_TTL => {
                return Ok(true);
            }
            Some(CachedCount::BelowLimit(upto)) if last < upto => return Ok(false),
            _ => {}
        }
        let count =
            "SELECT COUNT(*) AS n FROM (SELECT 1 FROM outbox WHERE priority = $1 LIMIT $2) AS waiting";
        let remaining = max - i64::try_from(tx.count(count, args![priority, self.max]).await?).unwrap_or(max);
        let cached = if remaining <= 0 {
            CachedCount::Full(first, Instant::now())
        } else {
            CachedCount::BelowLimit(last + remaining)
        };
        self.cached.lock().insert(priority.to_owned(), cached);
        Ok(remaining <= 0)
    }
}

/// Inserts notifications of a single priority, unless its limit is reached. Returns whether they were inserted.
pub async fn put(
    tx: &mut dyn Tx,
    notifications: Vec<Waiting<()>>,
    limit: &Limit,
    now: Timestamp,
) -> Result<bool, StoreError> {
    if let Some(first) = notifications.first()
        && limit.is_reached(tx, &first.priority).await?
    {
        return Ok(false);
    }
    let insert = "INSERT INTO outbox (zone_id, priority, body, created_at) VALUES";
    let rows = notifications.into_iter().map(|n| args![n.zone, n.priority, n.body, now]);
    for statement in insert_many(insert, rows) {
        tx.run(statement.sql, statement.args).await?;
    }
    Ok(true)
}

/// Returns the oldest queued notifications of a priority.
pub async fn first(tx: &mut dyn Tx, priority: &str, limit: u32) -> Result<Vec<Waiting<i64>>, StoreError> {
    let sql = "SELECT id, zone_id, priority, body FROM outbox WHERE priority = $1 ORDER BY id LIMIT $2";
    let read = |mut row: crate::Row| {
        Ok(Waiting {
            id: row.int("id")?,
            zone: row.id_opt("zone_id")?,
            priority: row.text("priority")?,
            body: row.text("body")?,
        })
    };
    tx.rows(sql, args![priority, limit]).await?.into_iter().map(read).collect()
}

/// Deletes notifications and returns how many existed.
pub async fn remove(tx: &mut dyn Tx, ids: &[i64]) -> Result<u64, StoreError> {
    let mut removed = 0;
    for some in ids.chunks(1000) {
        let mut query = Query::new("DELETE FROM outbox WHERE id IN ");
        query.bind_list(some.iter().copied());
        removed += tx.run(query.sql, query.args).await?;
    }
    Ok(removed)
}

/// Deletes notifications older than `before` and returns their number.
pub async fn expire(tx: &mut dyn Tx, before: Timestamp) -> Result<u64, StoreError> {
    // Ids increase with time, so the oldest row shows whether anything has expired.
    let oldest = "SELECT created_at FROM outbox ORDER BY id LIMIT 1";
    let Some(mut row) = tx.row(oldest, args![]).await? else { return Ok(0) };
    if row.time("created_at")? >= before {
        return Ok(0);
    }
    tx.run("DELETE FROM outbox WHERE created_at < $1", args![before]).await
}
