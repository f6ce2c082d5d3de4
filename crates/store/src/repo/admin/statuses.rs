//! Status rows of running and recently stopped services.
//!
//! Invariants: there is one row per service, host and instance. The first heartbeat sets its id and creation time.

use std::time::Duration;

use ordain_domain::ids::{InstanceId, ServiceStatusId};
use ordain_domain::page::{Page, PageRequest, ServiceFilter, ServiceSortKey};
use ordain_domain::service::guards::open_apis;
use ordain_domain::service::instances::status::{Health, ServiceStatus};
use ordain_domain::time::Timestamp;

use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::repo::list::{List, everything};
use crate::table::{self, Table, columns, statement};
use crate::value::args;

columns! {
    ServiceStatus in "service_statuses" as "s";
    fixed { service_name, hostname, instance, health as status, stats, capabilities, heartbeated_at, created_at }
    selected { updated_at }
}

const COLUMNS: &str = ServiceStatus::COLUMNS;

/// The time for heartbeats, by one clock for all processes: the database server's, or `own` for a local file.
pub async fn now(tx: &mut dyn Tx, own: Timestamp) -> Result<Timestamp, StoreError> {
    if tx.dialect() == Dialect::Sqlite {
        return Ok(own);
    }
    let sql = "SELECT CAST(EXTRACT(EPOCH FROM clock_timestamp()) * 1000000 AS BIGINT) AS at";
    tx.row(sql, args![]).await?.map_or(Ok(own), |mut row| row.time("at"))
}

/// Returns the time of the latest heartbeat of any instance.
pub async fn last_heartbeat(tx: &mut dyn Tx) -> Result<Option<Timestamp>, StoreError> {
    let row = tx.row("SELECT MAX(heartbeated_at) AS at FROM service_statuses", args![]).await?;
    row.map_or(Ok(None), |mut row| row.time_opt("at"))
}

/// Returns the time since the latest heartbeat, or zero if there is none. `own` is this host's time.
pub async fn time_unused(tx: &mut dyn Tx, own: Timestamp) -> Result<Duration, StoreError> {
    let now = now(tx, own).await?;
    Ok(last_heartbeat(tx).await?.map_or(Duration::ZERO, |at| now.since(at)))
}

/// Returns the instances that are UP or WARNING.
pub(crate) async fn running(tx: &mut dyn Tx) -> Result<Vec<ServiceStatus>, StoreError> {
    let sql = format!(
        "SELECT {COLUMNS} FROM service_statuses s WHERE s.status IN ('UP', 'WARNING') ORDER BY s.service_name"
    );
    tx.rows(sql, args![]).await?.into_iter().map(table::read).collect()
}

/// Returns all instances, whatever their status.
pub async fn all(tx: &mut dyn Tx) -> Result<Vec<ServiceStatus>, StoreError> {
    let sql = format!("SELECT {COLUMNS} FROM service_statuses s");
    tx.rows(sql, args![]).await?.into_iter().map(table::read).collect()
}

/// Returns the instances of one service, whatever their status.
pub async fn of_service(tx: &mut dyn Tx, service: &str) -> Result<Vec<ServiceStatus>, StoreError> {
    tx.expect_one();
    let sql = format!("SELECT {COLUMNS} FROM service_statuses s WHERE s.service_name = $1");
    tx.rows(sql, args![service]).await?.into_iter().map(table::read).collect()
}

/// Upserts a service's heartbeat. An existing row keeps its id and creation time.
pub async fn heartbeat(tx: &mut dyn Tx, status: &ServiceStatus) -> Result<(), StoreError> {
    let sql = statement!(
        ServiceStatus::INSERT,
        " ON CONFLICT (service_name, hostname, instance) DO UPDATE SET status = excluded.status, \
         stats = excluded.stats, capabilities = excluded.capabilities, \
         heartbeated_at = excluded.heartbeated_at, updated_at = excluded.heartbeated_at"
    );
    tx.run(sql, status.values(())?).await.map(drop)
}

/// Replaces all instances by these.
pub async fn replace_all(tx: &mut dyn Tx, statuses: &[ServiceStatus]) -> Result<(), StoreError> {
    tx.run("DELETE FROM service_statuses", args![]).await?;
    for status in statuses {
        heartbeat(tx, status).await?;
    }
    Ok(())
}

/// Dates back the heartbeats that a clock has written while it was over a minute ahead. Such a heartbeat would stay the
/// latest, so the deployment would seem to have stopped.
pub async fn date_back(tx: &mut dyn Tx, now: Timestamp) -> Result<(), StoreError> {
    let sql = "UPDATE service_statuses SET heartbeated_at = $1 WHERE heartbeated_at > $2";
    tx.defer(sql, args![now, now.plus(Duration::from_secs(60))]).await
}

/// Returns a page of statuses. Fails with [`StoreError::MarkerNotFound`] for an unknown marker.
pub async fn find(
    tx: &mut dyn Tx,
    filter: &ServiceFilter,
    page: &PageRequest<ServiceSortKey>,
) -> Result<Page<ServiceStatus>, StoreError> {
    let dialect = tx.dialect();
    let list = List {
        columns: COLUMNS,
        from: ServiceStatus::FROM,
        id: "s.id",
        sort: sort(page.sort_key),
        former: everything(),
    };
    list.items(tx, everything(), page, |query| {
        query
            .and_ascii_caseless(dialect, "s.hostname", filter.hostname.as_deref())
            .and_ascii_caseless(dialect, "s.service_name", filter.service_name.as_deref())
            .and_ascii_caseless(dialect, "s.status", filter.status.as_deref())
    })
    .await
}

pub async fn get(tx: &mut dyn Tx, id: ServiceStatusId) -> Result<Option<ServiceStatus>, StoreError> {
    table::get(tx, id.into()).await
}

/// Marks running services as DOWN if their last heartbeat is older than `before`. Returns their number.
pub async fn mark_down(tx: &mut dyn Tx, before: Timestamp, now: Timestamp) -> Result<u64, StoreError> {
    let sql = "UPDATE service_statuses SET status = 'DOWN', updated_at = $1 \
               WHERE status IN ('UP', 'WARNING') AND heartbeated_at < $2";
    tx.run(sql, args![now, before]).await
}

/// Marks services as DOWN if they advertise a lease but are not in `leased`, and their last heartbeat is older than
/// `before`. Returns their number.
pub async fn mark_lost(
    tx: &mut dyn Tx,
    leased: &[InstanceId],
    before: Timestamp,
    now: Timestamp,
) -> Result<u64, StoreError> {
    let mut lost = 0;
    for row in running(tx).await? {
        if row.heartbeated_at < before && row.reported().has_lease && !leased.contains(&row.instance) {
            let sql = "UPDATE service_statuses SET status = 'DOWN', updated_at = $1 WHERE id = $2 \
                       AND heartbeated_at < $3 AND status IN ('UP', 'WARNING')";
            lost += tx.run(sql, args![now, row.id, before]).await?;
        }
    }
    Ok(lost)
}

/// Marks the instances on other hosts as STOPPED. Without their capabilities, they are not expected back.
pub async fn stop_other_hosts(tx: &mut dyn Tx, host: &str) -> Result<(), StoreError> {
    let sql = "UPDATE service_statuses SET status = 'STOPPED', capabilities = '{}' WHERE hostname <> $1";
    tx.run(sql, args![host]).await.map(drop)
}

/// Deletes STOPPED services, and DOWN services whose last heartbeat is older than `before`. Returns their number.
///
/// A STOPPED instance takes its crashed predecessors with it, or their host would count as DOWN again.
pub async fn remove_gone(tx: &mut dyn Tx, before: Timestamp) -> Result<u64, StoreError> {
    let rows = removable(tx).await?;
    remove_gone_of(tx, &rows, before).await
}

/// Returns all instances except those that keep an api without a strategy closed, which no clean-up may delete.
pub async fn removable(tx: &mut dyn Tx) -> Result<Vec<ServiceStatus>, StoreError> {
    let mut rows = all(tx).await?;
    let kept = open_apis::rows_to_keep(&rows);
    rows.retain(|row| !kept.contains(&row.id));
    Ok(rows)
}

/// Like [`remove_gone`], for only these rows.
pub async fn remove_gone_of(
    tx: &mut dyn Tx,
    rows: &[ServiceStatus],
    before: Timestamp,
) -> Result<u64, StoreError> {
    let mut removed = 0;
    for row in rows {
        let is_stopped_successor = |later: &ServiceStatus| {
            later.health == Health::Stopped
                && later.service_name == row.service_name
                && later.hostname == row.hostname
                && later.created_at > row.heartbeated_at
        };
        let is_gone = match row.health {
            Health::Stopped => true,
            Health::Down => row.heartbeated_at < before || rows.iter().any(is_stopped_successor),
            Health::Up | Health::Warning => false,
        };
        if is_gone {
            let sql = "DELETE FROM service_statuses WHERE id = $1 AND status IN ('DOWN', 'STOPPED')";
            removed += tx.run(sql, args![row.id]).await?;
        }
    }
    Ok(removed)
}

/// Deletes all services whose last heartbeat is older than `before`. Returns their number.
pub async fn delete_silent(tx: &mut dyn Tx, before: Timestamp) -> Result<u64, StoreError> {
    let mut removed = 0;
    for row in removable(tx).await? {
        let sql = "DELETE FROM service_statuses WHERE id = $1 AND heartbeated_at < $2";
        removed += tx.run(sql, args![row.id, before]).await?;
    }
    Ok(removed)
}

const fn sort(key: ServiceSortKey) -> &'static str {
    match key {
        ServiceSortKey::CreatedAt => "s.created_at",
        ServiceSortKey::Id => "s.id",
        ServiceSortKey::UpdatedAt => "COALESCE(s.updated_at, -1)",
        ServiceSortKey::Hostname => "s.hostname",
        ServiceSortKey::ServiceName => "s.service_name",
        ServiceSortKey::Status => "s.status",
    }
}
