//! Notices that a standby was promoted, so that the connections to the former primary can be closed. A frozen server
//! closes none itself, and its kernel still answers keepalives.
//!
//! Invariants:
//! - A connection is superseded only when another one reaches a primary on a later timeline. A slow server, a second
//!   route to the same server, and a former primary that returns supersede nothing.
//! - A former primary is refused from then on, because it lacks the changes since the promotion.
//!   A new process learns of the promotion from its state folder, or by asking all hosts at its first connection.
//! - A database that lacks the expected mark is refused too, so no statement reaches it before it is repaired.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::{join, join3};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::{oneshot, watch};
use tokio_postgres::{Client, Error, SimpleQueryMessage};

use crate::repo::recovery::has_mark;

/// The name of a WAL file starts with the timeline, which grows with each promotion.
const TIMELINE: &str =
    "SELECT CASE WHEN NOT pg_is_in_recovery() THEN left(pg_walfile_name(pg_current_wal_lsn()), 8) END";
/// A primary and its standbys have the same id.
const SYSTEM_ID: &str = "SELECT system_identifier FROM pg_control_system()";
/// The server raises this error for us, because the pool takes only errors of the driver, which has no constructor.
const REFUSAL: &str = "DO $$ BEGIN RAISE cannot_connect_now USING MESSAGE = 'this server is a former primary: Ordain \
    has already used a later timeline. Start the promoted server, and make this one a standby. If the promoted server \
    is lost, run `ordain db recover --former-primary`'; END $$";
const OLDER_REFUSAL: &str = "DO $$ BEGIN RAISE cannot_connect_now USING MESSAGE = 'this database has gone back, and \
    Ordain is repairing it'; END $$";
const ACCEPTED_AT: &str = "SELECT accepted_at FROM database_mark";
const DEPLOYMENT: &str = "SELECT database_id FROM deployment WHERE id = 1";
const IS_STANDBY: &str = "SELECT pg_is_in_recovery()";

/// The primary of the latest connection. Its timeline goes back only with another system, as after a restore from a
/// dump.
#[derive(Debug, Clone, Default)]
pub struct Timeline(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    latest: watch::Sender<Primary>,
    /// A deployment's id, and the mark that its database must have.
    expected: Mutex<Option<(String, i64)>>,
    has_refused_mark: AtomicBool,
}

/// Hosts store this in their state folders, so a new field needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Primary {
    /// `None` if the server denies the function.
    system_id: Option<String>,
    timeline: u32,
    /// When a person last accepted a former primary. Only a later word lets the timeline go back again.
    accepted_at: Option<i64>,
}

impl Primary {
    /// `None` for a standby, and for a server that denies the functions.
    pub(super) async fn of(client: &Client) -> Option<Self> {
        let (timeline, system_id, accepted_at) =
            join3(value_of(client, TIMELINE), value_of(client, SYSTEM_ID), value_of(client, ACCEPTED_AT))
                .await;
        let accepted_at = accepted_at.and_then(|text| text.parse().ok());
        Some(Self { system_id, timeline: u32::from_str_radix(&timeline?, 16).ok()?, accepted_at })
    }

    /// Returns true if `other` is the same system on a later timeline.
    pub fn precedes(&self, other: &Self) -> bool {
        self.timeline < other.timeline && self.system_id.is_some() && self.system_id == other.system_id
    }
}

impl Timeline {
    /// The primary of the latest connection.
    pub fn latest(&self) -> Primary {
        self.0.latest.borrow().clone()
    }

    /// Refuses the servers that precede `primary`. Call this before the first connection.
    pub fn remember(&self, primary: Primary) {
        self.0.latest.send_replace(primary);
    }

    /// Refuses new connections to any database but one of this deployment that has the mark. An empty id refuses none.
    pub fn expect_mark(&self, deployment: &str, mark: i64) {
        *self.0.expected.lock() = (!deployment.is_empty()).then(|| (deployment.to_owned(), mark));
        self.0.has_refused_mark.store(false, Ordering::Relaxed);
    }

    /// True if a connection was refused since the mark was last set.
    pub fn has_refused_mark(&self) -> bool {
        self.0.has_refused_mark.load(Ordering::Relaxed)
    }

    /// True if a primary lacks the expected mark. A query that fails counts too, because an empty database and an old dump
    /// have no table for it. A connection to an empty database would otherwise stay in the pool while a dump is loaded.
    /// A standby is exempt, because it may always lag.
    async fn lacks_mark(&self, client: &Client) -> bool {
        let Some((deployment, mark)) = self.0.expected.lock().clone() else { return false };
        let sql = format!("SELECT {}", has_mark(&mark.to_string()));
        let (found, has_mark) = join(value_of(client, DEPLOYMENT), value_of(client, &sql)).await;
        let is_whole = found == Some(deployment) && has_mark.as_deref() == Some("t");
        !is_whole && value_of(client, IS_STANDBY).await.as_deref() == Some("f")
    }

    /// Checks the mark for a new connection to a simulated server. Returns false if the connection is refused.
    #[cfg(feature = "testing")]
    pub async fn admits(&self, tx: &mut dyn crate::Tx) -> bool {
        let Some((deployment, mark)) = self.0.expected.lock().clone() else { return true };
        let sql = format!("{DEPLOYMENT} AND database_id = $1 AND {}", has_mark("$2"));
        let is_whole = matches!(tx.row(sql, crate::value::args![deployment, mark]).await, Ok(Some(_)));
        self.0.has_refused_mark.fetch_or(!is_whole, Ordering::Relaxed);
        is_whole
    }

    /// Reads the timeline of a new connection, and sends it to `own`. A standby has none, nor has a server that denies
    /// the functions. Fails if the server is a former primary, or lacks the expected mark.
    pub(super) async fn record(&self, client: &Client, own: oneshot::Sender<u32>) -> Result<(), Error> {
        let (primary, lacks_mark) = join(Primary::of(client), self.lacks_mark(client)).await;
        if let Some(primary) = primary {
            let timeline = primary.timeline;
            if !self.accept(primary) {
                return client.batch_execute(REFUSAL).await;
            }
            let _is_closed = own.send(timeline);
        }
        if lacks_mark {
            self.0.has_refused_mark.store(true, Ordering::Relaxed);
            return client.batch_execute(OLDER_REFUSAL).await;
        }
        Ok(())
    }

    /// Makes `primary` the latest one. Returns false instead if it is a former primary.
    pub(super) fn accept(&self, primary: Primary) -> bool {
        self.0.latest.send_if_modified(|latest| {
            if primary.precedes(latest) && primary.accepted_at <= latest.accepted_at {
                return false;
            }
            if (1..primary.timeline).contains(&latest.timeline) {
                tracing::info!(
                    timeline = primary.timeline,
                    "the database has a new primary; closing the connections to the former one"
                );
            }
            *latest = Primary { accepted_at: primary.accepted_at.max(latest.accepted_at), ..primary };
            true
        })
    }

    /// Returns when the connection whose timeline `own` receives is superseded.
    pub(super) async fn superseded(self, own: oneshot::Receiver<u32>) {
        let Ok(own) = own.await else { return pending().await };
        let mut latest = self.0.latest.subscribe();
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
