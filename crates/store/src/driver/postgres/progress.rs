//! Remembers how far in the WAL a process has read, so that a lagging standby does not take it back in time.
//!
//! Invariants:
//! - A standby is refused while it is behind what this process has read from the same system.
//! - A primary is never refused here, because a restore or a fail-over can take the database back.
//!
//! Without the right to call `pg_control_*()` and the WAL functions, the check is skipped. For some minutes after a
//! promotion, every standby can count as behind.

use parking_lot::Mutex;
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Error};

use super::timeline::value_of;
use crate::error::StoreError;

/// An SQL expression for the end of the WAL that queries can see, as a number.
macro_rules! visible_lsn {
    () => {
        "(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END \
         - '0/0'::pg_lsn)::text"
    };
}

/// Sent after the statements of a read, so that it covers all that they saw.
pub(super) const LSN: &str = concat!("SELECT ", visible_lsn!(), " AS lsn");
/// The functions that [`LSN`] calls.
const LSN_FUNCTIONS: [&str; 3] = ["pg_is_in_recovery", "pg_last_wal_replay_lsn", "pg_current_wal_flush_lsn"];
/// A standby's control file can show a new timeline some minutes late, and the standby counts as behind until then.
const POSITION: &str = concat!(
    "SELECT concat_ws(' ', system_identifier, pg_is_in_recovery(), \
     CASE WHEN pg_is_in_recovery() THEN greatest(timeline_id, min_recovery_end_timeline) \
     ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int END, ",
    visible_lsn!(),
    ") FROM pg_control_system(), pg_control_checkpoint(), pg_control_recovery()"
);
/// The server raises this error for us, because the pool takes only errors of the driver, which has no constructor.
const REFUSAL: &str = "DO $$ BEGIN RAISE cannot_connect_now USING MESSAGE = 'this standby is behind what Ordain has \
    already read. Let it catch up, or restart Ordain if you went back on purpose'; END $$";

/// The furthest position that was read. `None` before the first connection, and if the server denies the functions.
#[derive(Debug, Default)]
pub(super) struct Progress(Mutex<Option<Position>>);

#[derive(Debug, Clone, Copy)]
struct Position {
    system_id: i64,
    is_standby: bool,
    timeline: u32,
    lsn: u64,
}

impl Position {
    fn parse(text: &str) -> Option<Self> {
        let mut fields = text.split(' ');
        Some(Self {
            system_id: fields.next()?.parse().ok()?,
            is_standby: fields.next()? == "t",
            timeline: fields.next()?.parse().ok()?,
            lsn: fields.next()?.parse().ok()?,
        })
    }

    fn lags(self, read: Option<Self>) -> bool {
        let is_ahead = |read: Self| {
            read.system_id == self.system_id && (read.timeline, read.lsn) > (self.timeline, self.lsn)
        };
        self.is_standby && read.is_some_and(is_ahead)
    }
}

impl Progress {
    /// Notes the position of a new connection. Fails if its server is a standby that is behind.
    pub(super) async fn record(&self, client: &Client) -> Result<(), Error> {
        // Taken before the query, because other connections to the same standby go on reading meanwhile.
        let before = *self.0.lock();
        let Some(position) = value_of(client, POSITION).await.as_deref().and_then(Position::parse) else {
            // A lost connection must not pass for a server that denies the functions.
            client.batch_execute("SELECT 1").await?;
            *self.0.lock() = None;
            return Ok(());
        };
        if position.lags(before) {
            return client.batch_execute(REFUSAL).await;
        }
        let mut read = self.0.lock();
        if !position.lags(*read) {
            *read = Some(position);
        }
        Ok(())
    }

    /// Returns true if the server can answer [`LSN`].
    pub(super) fn is_known(&self) -> bool {
        self.0.lock().is_some()
    }

    /// Forgets the position if `error` says that a function of [`LSN`] was revoked, as a new connection would.
    /// Otherwise every further read would fail too.
    pub(super) fn forget_if_denied(&self, error: &StoreError) {
        if let StoreError::Unavailable { reason } = error
            && reason.contains(SqlState::INSUFFICIENT_PRIVILEGE.code())
            && LSN_FUNCTIONS.iter().any(|function| reason.contains(function))
        {
            *self.0.lock() = None;
        }
    }

    /// Notes an answer to [`LSN`].
    pub(super) fn advance(&self, lsn: u64) {
        if let Some(read) = self.0.lock().as_mut() {
            read.lsn = read.lsn.max(lsn);
        }
    }
}
