//! Notices that a standby was promoted, so that the connections to the former primary can be closed. A frozen server
//! closes none itself, and its kernel still answers keepalives.
//!
//! Invariants:
//! - A connection is superseded only when another one reaches a primary on a later timeline. A slow server, a second
//!   route to the same server, and a former primary that returns supersede nothing.
//! - A former primary is refused from then on, because it lacks the changes since the promotion.
//!   A new process learns of the promotion by asking all hosts at its first connection.

use std::future::pending;
use std::sync::Arc;

use futures::future::join;
use tokio::sync::{oneshot, watch};
use tokio_postgres::{Client, Error, SimpleQueryMessage};

/// The name of a WAL file starts with the timeline, which grows with each promotion.
const TIMELINE: &str =
    "SELECT CASE WHEN NOT pg_is_in_recovery() THEN left(pg_walfile_name(pg_current_wal_lsn()), 8) END";
/// A primary and its standbys have the same id.
const SYSTEM_ID: &str = "SELECT system_identifier FROM pg_control_system()";
/// The server raises this error for us, because the pool takes only errors of the driver, which has no constructor.
const REFUSAL: &str = "DO $$ BEGIN RAISE cannot_connect_now USING MESSAGE = 'this server is a former primary: Ordain \
    has already used a later timeline. Make it a standby. To go back to it on purpose, stop the newer primary and \
    restart Ordain'; END $$";

/// The primary of the latest connection. Its timeline goes back only with another system, as after a restore from a
/// dump.
#[derive(Debug, Clone)]
pub(super) struct Timeline(Arc<watch::Sender<Primary>>);

#[derive(Debug, Default)]
pub(super) struct Primary {
    /// `None` if the server denies the function.
    system_id: Option<String>,
    timeline: u32,
}

impl Primary {
    /// `None` for a standby, and for a server that denies the functions.
    pub(super) async fn of(client: &Client) -> Option<Self> {
        let (timeline, system_id) = join(value_of(client, TIMELINE), value_of(client, SYSTEM_ID)).await;
        Some(Self { system_id, timeline: u32::from_str_radix(&timeline?, 16).ok()? })
    }

    /// Returns true if `other` is the same system on a later timeline.
    pub(super) fn precedes(&self, other: &Self) -> bool {
        self.timeline < other.timeline && self.system_id.is_some() && self.system_id == other.system_id
    }
}

impl Timeline {
    pub(super) fn new() -> Self {
        Self(Arc::new(watch::channel(Primary::default()).0))
    }

    /// Reads the timeline of a new connection, and sends it to `own`. A standby has none, nor has a server that denies
    /// the functions. Fails if the server is a former primary.
    pub(super) async fn record(&self, client: &Client, own: oneshot::Sender<u32>) -> Result<(), Error> {
        let Some(primary) = Primary::of(client).await else { return Ok(()) };
        let timeline = primary.timeline;
        if !self.accept(primary) {
            return client.batch_execute(REFUSAL).await;
        }
        let _is_closed = own.send(timeline);
        Ok(())
    }

    /// Makes `primary` the latest one. Returns false instead if it is a former primary.
    pub(super) fn accept(&self, primary: Primary) -> bool {
        self.0.send_if_modified(|latest| {
            if primary.precedes(latest) {
                return false;
            }
            if (1..primary.timeline).contains(&latest.timeline) {
                tracing::info!(
                    timeline = primary.timeline,
                    "the database has a new primary; closing the connections to the former one"
                );
            }
            *latest = primary;
            true
        })
    }

    /// Returns when the connection whose timeline `own` receives is superseded.
    pub(super) async fn superseded(self, own: oneshot::Receiver<u32>) {
        let Ok(own) = own.await else { return pending().await };
        let mut latest = self.0.subscribe();
        // The wait cannot fail, because `self` holds the sender and so keeps the channel open.
        let _is_later = latest.wait_for(move |primary| primary.timeline > own).await.is_ok();
    }
}

/// The only value of a query, or `None` if it is NULL or the query fails.
pub(super) async fn value_of(client: &Client, sql: &str) -> Option<String> {
    client.simple_query(sql).await.ok()?.iter().find_map(|message| match message {
        SimpleQueryMessage::Row(row) => row.get(0).map(str::to_owned),
        _ => None,
    })
}
