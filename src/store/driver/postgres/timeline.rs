//! Notices that a standby was promoted, so that the connections to the former primary can be closed. A frozen server
//! closes none itself, and its kernel still answers keepalives.
//!
//! Invariants:
//! - A connection is superseded only when another one reaches a primary on a later timeline. A slow server, a second
//!   route to the same server, and a former primary that returns supersede nothing.
//! - A former primary is refused from then on, because it lacks the changes since the promotion.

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
    has already used a later timeline. Make it a standby, or restart Ordain if you went back to it on purpose'; END $$";

/// The primary of the latest connection. Its timeline goes back only with another system, as after a restore from a
/// dump.
#[derive(Debug, Clone)]
pub(super) struct Timeline(Arc<watch::Sender<Primary>>);

#[derive(Debug, Default)]
struct Primary {
    /// `None` if the server denies the function.
    system_id: Option<String>,
    timeline: u32,
}

impl Timeline {
    pub(super) fn new() -> Self {
        Self(Arc::new(watch::channel(Primary::default()).0))
    }

    /// Reads the timeline of a new connection, and sends it to `own`. A standby has none, nor has a server that denies
    /// the functions. Fails if the server is a former primary.
    pub(super) async fn record(&self, client: &Client, own: oneshot::Sender<u32>) -> Result<(), Error> {
        let (timeline, system_id) = join(value_of(client, TIMELINE), value_of(client, SYSTEM_ID)).await;
        let Some(timeline) = timeline.and_then(|hex| u32::from_str_radix(&hex, 16).ok()) else {
            return Ok(());
        };
        let is_accepted = self.0.send_if_modified(|latest| {
            if timeline < latest.timeline && system_id.is_some() && system_id == latest.system_id {
                return false;
            }
            if (1..timeline).contains(&latest.timeline) {
                tracing::info!(
                    timeline,
                    "the database has a new primary; closing the connections to the former one"
                );
            }
            *latest = Primary { system_id, timeline };
            true
        });
        if !is_accepted {
            return client.batch_execute(REFUSAL).await;
        }
        let _is_closed = own.send(timeline);
        Ok(())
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
