//! Counts for the metrics.
//!
//! Invariant: of `zones`, only the rows that are not ACTIVE are read. The total comes from `list_counts`.

use ordain_domain::page::Scope;
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::list::counts::Counts;
use crate::value::args;

/// The condition of the partial index `zones_under_way`.
const NOT_ACTIVE: &str = "FROM zones WHERE deleted = '0' AND status <> 'ACTIVE'";
/// Recovery ignores secondary zones that await their first transfer, and a pool recheck makes zones due at time 0.
pub(super) const AWAITS_WORKER: &str = "propagated_generation < generation AND next_attempt_at > 0 \
    AND NOT (kind = 'SECONDARY' AND transferred_at IS NULL AND action <> 'DELETE')";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ZoneCounts {
    pub active: u64,
    pub pending: u64,
    pub error: u64,
    /// The earliest time at which a propagation attempt is or was due.
    pub earliest_due: Option<Timestamp>,
}

pub async fn zones(tx: &mut dyn Tx) -> Result<ZoneCounts, StoreError> {
    let total = Counts::of(tx, "zones", &Scope::AllProjects).await?.total();
    let sql = format!(
        "SELECT count(*) AS n, count(CASE WHEN status = 'ERROR' THEN 1 END) AS errors, \
         min(CASE WHEN {AWAITS_WORKER} THEN next_attempt_at END) AS due {NOT_ACTIVE}"
    );
    let (not_active, error, earliest_due): (u64, u64, _) = match tx.row(sql, args![]).await? {
        Some(mut row) => (row.number("n")?, row.number("errors")?, row.time_opt("due")?),
        None => (0, 0, None),
    };
    let (active, pending) = (total.saturating_sub(not_active), not_active.saturating_sub(error));
    Ok(ZoneCounts { active, pending, error, earliest_due })
}

/// Counts the notifications that wait for the broker. The outbox is bounded.
pub async fn notifications(tx: &mut dyn Tx) -> Result<u64, StoreError> {
    tx.count("SELECT count(*) AS n FROM outbox", args![]).await
}

/// When the first signature of any zone expires.
pub async fn earliest_expiry(tx: &mut dyn Tx) -> Result<Option<Timestamp>, StoreError> {
    let sql = "SELECT expires_at FROM dnssec_zones WHERE expires_at IS NOT NULL ORDER BY expires_at LIMIT 1";
    tx.row(sql, args![]).await?.map(|mut row| row.time("expires_at")).transpose()
}

/// When the newest signature of any zone was made.
pub async fn latest_signing(tx: &mut dyn Tx) -> Result<Option<Timestamp>, StoreError> {
    let sql =
        "SELECT signed_at FROM dnssec_zones WHERE signed_at IS NOT NULL ORDER BY signed_at DESC LIMIT 1";
    tx.row(sql, args![]).await?.map(|mut row| row.time("signed_at")).transpose()
}

/// Counts the instances of each service that are UP, including services that have none left.
pub async fn instances_up(tx: &mut dyn Tx) -> Result<Vec<(String, u64)>, StoreError> {
    let sql = "SELECT service_name, count(CASE WHEN status = 'UP' THEN 1 END) AS n FROM service_statuses \
               GROUP BY service_name ORDER BY service_name";
    let rows = tx.rows(sql, args![]).await?;
    rows.into_iter().map(|mut row| Ok((row.text("service_name")?, row.number("n")?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{at, zone};
    use crate::{Store, repo};

    #[tokio::test]
    async fn active_zones_come_from_the_counters() {
        let store = Store::open("sqlite::memory:").await.unwrap();
        store.migrate().await.unwrap();
        let pending = &zone("a.example.");
        store.transact(|tx| Box::pin(repo::zones::insert(tx, pending, at(1)))).await.unwrap();
        let sql = "UPDATE list_counts SET n = n + 1000 WHERE scope = '*' AND source = 'zones'";
        store.transact(|tx| Box::pin(tx.run(sql, Vec::new()))).await.unwrap();
        let counts = store.read(|tx| Box::pin(zones(tx))).await.unwrap();
        assert_eq!((counts.active, counts.pending, counts.error), (1000, 1, 0));
    }
}
