//! The earliest time at which each kind of periodic work can be due, for a simulation that skips idle time.
//!
//! Invariant: a time may be too early, but is never too late.

use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;

/// Each time is `None` if there is no such work.
#[derive(Debug)]
pub struct DueTimes {
    pub lagging_zone: Option<Timestamp>,
    pub refresh: Option<Timestamp>,
    pub signed_zone: Option<Timestamp>,
    pub alias: Option<Timestamp>,
    pub pool_work: Option<Timestamp>,
    /// A pending import or export, and an uploaded part, always count as due.
    pub job: Option<Timestamp>,
}

pub async fn read(tx: &mut dyn Tx) -> Result<DueTimes, StoreError> {
    let lagging = "SELECT MIN(next_attempt_at) AS due FROM zones WHERE deleted = '0' AND status <> 'ACTIVE'";
    let jobs = "SELECT 0 AS due FROM tasks WHERE status = 'PENDING' UNION SELECT 0 FROM import_parts";
    Ok(DueTimes {
        lagging_zone: time(tx, lagging).await?,
        refresh: time(tx, "SELECT MIN(due_at) AS due FROM zone_refreshes").await?,
        signed_zone: time(tx, "SELECT MIN(due_at) AS due FROM dnssec_zones").await?,
        alias: time(tx, "SELECT MIN(due_at) AS due FROM aliases").await?,
        pool_work: time(tx, "SELECT MIN(due_at) AS due FROM pool_work").await?,
        job: time(tx, jobs).await?,
    })
}

async fn time(tx: &mut dyn Tx, sql: &'static str) -> Result<Option<Timestamp>, StoreError> {
    tx.row(sql, Vec::new()).await?.map_or(Ok(None), |mut row| row.time_opt("due"))
}
