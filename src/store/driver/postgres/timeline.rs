//! Notices that a standby was promoted, so that the connections to the former primary can be closed. A frozen server
//! closes none itself, and its kernel still answers keepalives.
//!
//! Invariant: a connection is superseded only when another one reaches a primary on a later timeline. A slow server,
//! a second route to the same server, and a former primary that returns supersede nothing.

use std::future::pending;
use std::sync::Arc;

use tokio::sync::{oneshot, watch};
use tokio_postgres::{Client, SimpleQueryMessage};

/// The name of a WAL file starts with the timeline, which grows with each promotion.
const TIMELINE: &str =
    "SELECT CASE WHEN NOT pg_is_in_recovery() THEN left(pg_walfile_name(pg_current_wal_lsn()), 8) END";

/// The timeline of the latest connection to a primary. It may go back, as after a restore from a dump.
#[derive(Debug, Clone)]
pub(super) struct Timeline(Arc<watch::Sender<u32>>);

impl Timeline {
    pub(super) fn new() -> Self {
        Self(Arc::new(watch::channel(0).0))
    }

    /// Reads the timeline of a new connection, and sends it to `own`. A standby has none, nor has a server that denies
    /// the functions.
    pub(super) async fn record(&self, client: &Client, own: oneshot::Sender<u32>) {
        let messages = client.simple_query(TIMELINE).await.unwrap_or_default();
        let found = messages.iter().find_map(|message| match message {
            SimpleQueryMessage::Row(row) => u32::from_str_radix(row.get(0)?, 16).ok(),
            _ => None,
        });
        let Some(timeline) = found else { return };
        let former = self.0.send_replace(timeline);
        if (1..timeline).contains(&former) {
            tracing::info!(
                timeline,
                "the database has a new primary; closing the connections to the former one"
            );
        }
        let _is_closed = own.send(timeline);
    }

    /// Returns when the connection whose timeline `own` receives is superseded.
    pub(super) async fn superseded(self, own: oneshot::Receiver<u32>) {
        let Ok(own) = own.await else { return pending().await };
        let mut latest = self.0.subscribe();
        // `self` keeps the channel open.
        let _is_later = latest.wait_for(move |timeline| *timeline > own).await.is_ok();
    }
}
