//! Reads the replication settings and the standbys of a PostgreSQL server. It needs no privilege.

use ordain_domain::service::problems::replication::{Replication, Standby};

use super::{Store, StoreError};

const SETTINGS: &str = "SELECT pg_is_in_recovery() AS is_standby, \
    current_setting('synchronous_standby_names') AS names, current_setting('synchronous_commit') AS level";

/// Without `pg_monitor`, `pg_stat_replication` shows only names, but a standby's slot shows its position too. Logical
/// replication and backup tools cannot be promoted, so they count only if commits may wait for them.
const STANDBYS: &str = "SELECT r.application_name AS name, r.sync_state, t.is_tool, \
    (pg_current_wal_lsn() - COALESCE(r.flush_lsn, s.restart_lsn))::bigint AS missing, \
    (extract(epoch FROM r.replay_lag) * 1000)::bigint AS replay_lag \
    FROM pg_stat_replication r LEFT JOIN pg_replication_slots s ON s.active_pid = r.pid, \
    LATERAL (SELECT s.slot_type IS NOT DISTINCT FROM 'logical' \
    OR r.application_name ~ '^(pg_receivewal|barman_)' AS is_tool) t \
    WHERE NOT pg_is_in_recovery() AND r.application_name <> 'pg_basebackup' \
    AND (current_setting('synchronous_standby_names') <> '' OR NOT t.is_tool) ORDER BY 1";

/// Returns `None` if the server is a standby. Fails on SQLite.
pub async fn of(store: &Store) -> Result<Option<Replication>, StoreError> {
    let read = store.read(|tx| {
        Box::pin(async move {
            Ok::<_, StoreError>((tx.row(SETTINGS, Vec::new()).await?, tx.rows(STANDBYS, Vec::new()).await?))
        })
    });
    let (settings, rows) = read.await?;
    let mut settings = settings.ok_or_else(|| StoreError::corrupt("is_standby", "no row"))?;
    if settings.bool("is_standby")? {
        return Ok(None);
    }
    let mut standbys = Vec::new();
    for mut row in rows {
        standbys.push(Standby {
            name: row.text("name")?,
            is_tool: row.bool("is_tool")?,
            sync_state: row.text_opt("sync_state")?,
            missing_bytes: row.int_opt("missing")?,
            replay_lag_millis: row.int_opt("replay_lag")?,
        });
    }
    Ok(Some(Replication {
        standby_names: settings.text("names")?,
        synchronous_commit: settings.text("level")?,
        standbys,
    }))
}

/// True if this primary has been a standby, or has a slot for one. Fails on a standby, and on SQLite.
pub async fn shows_former_standby(store: &Store) -> Result<bool, StoreError> {
    // The name of a WAL file begins with its timeline.
    let sql = "SELECT 1::bigint AS n WHERE left(pg_walfile_name(pg_current_wal_lsn()), 8) <> '00000001' \
               OR EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT active)";
    store.read(|tx| Box::pin(async move { Ok(tx.row(sql, Vec::new()).await?.is_some()) })).await
}
