//! Opens PostgreSQL connections and configures their sessions.
//!
//! Invariants:
//! - Connections run on the runtime that created the connector, because a caller's runtime may shut down earlier.
//! - Session timeouts are set before a connection is used.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use deadpool_postgres::Connect;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_postgres::{Client, Config, Error, NoTls};
use tokio_postgres_rustls::MakeRustlsConnect;
use tokio_util::task::AbortOnDropHandle;

use super::url::Target;
use super::{failure, tls};
use crate::store::connections::Connections;
use crate::store::driver::Mode;
use crate::store::error::StoreError;

/// TCP keepalive idle time, also used as the TCP user timeout.
const KEEPALIVE: Duration = Duration::from_secs(15);

#[derive(Clone)]
pub(super) struct Connector {
    config: Config,
    tls: Option<MakeRustlsConnect>,
    limits: Connections,
    runtime: Handle,
}

impl std::fmt::Debug for Connector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Connector").field("limits", &self.limits).finish_non_exhaustive()
    }
}

impl Connector {
    pub(super) fn new(target: Target, limits: Connections) -> Result<Self, StoreError> {
        let mut config = target.config;
        config
            .connect_timeout(limits.connect)
            .keepalives(true)
            .keepalives_idle(KEEPALIVE)
            .tcp_user_timeout(KEEPALIVE);
        if config.get_application_name().is_none() {
            config.application_name("ordain");
        }
        let runtime =
            Handle::try_current().map_err(|error| StoreError::Unavailable { reason: error.to_string() })?;
        Ok(Self { config, tls: tls::connector(&target.trust)?, limits, runtime })
    }

    pub(super) fn config(&self) -> Config {
        self.config.clone()
    }

    /// Opens an unpooled connection. Returns the client and its I/O task; dropping either closes the connection.
    pub(super) async fn open(&self) -> Result<(Client, AbortOnDropHandle<()>), StoreError> {
        let opened = timeout(self.limits.connect, self.start()).await;
        let opened = opened.map_err(|_| StoreError::Unavailable { reason: "connection timed out".into() })?;
        let (client, task) = opened.map_err(|error| failure::read(&error, Mode::Write))?;
        Ok((client, AbortOnDropHandle::new(task)))
    }

    async fn start(&self) -> Result<(Client, JoinHandle<()>), Error> {
        let Self { config, tls, limits, runtime } = self.clone();
        let opening = runtime.clone().spawn(async move {
            let (client, task) = match tls {
                Some(tls) => {
                    let (client, connection) = config.connect(tls).await?;
                    (client, runtime.spawn(drive_connection(connection)))
                }
                None => {
                    let (client, connection) = config.connect(NoTls).await?;
                    (client, runtime.spawn(drive_connection(connection)))
                }
            };
            client.batch_execute(&session_sql(&limits)).await?;
            Ok((client, task))
        });
        match AbortOnDropHandle::new(opening).await {
            Ok(opened) => opened,
            // The runtime is shutting down, which also cancels the callers.
            Err(_) => std::future::pending().await,
        }
    }
}

impl Connect for Connector {
    fn connect(
        &self,
        _config: &Config,
    ) -> Pin<Box<dyn Future<Output = Result<(Client, JoinHandle<()>), Error>> + Send + '_>> {
        Box::pin(self.start())
    }
}

async fn drive_connection(connection: impl Future<Output = Result<(), Error>> + Send) {
    if let Err(error) = connection.await {
        tracing::debug!(%error, "database connection closed with an error");
    }
}

/// SQL that initializes a session. It enables server-side keepalives to match the client's. Bitmap scans are disabled
/// so that lists are read in index order: if statistics underestimate a zone or project, a bitmap scan would read and
/// sort all its rows for every page.
fn session_sql(limits: &Connections) -> String {
    let millis = |duration: Duration| duration.as_millis().clamp(1, i32::MAX as u128);
    format!(
        "SET statement_timeout = {}; SET lock_timeout = {}; SET idle_in_transaction_session_timeout = {}; \
         SET tcp_keepalives_idle = {alive}; SET tcp_keepalives_interval = 5; SET tcp_keepalives_count = 3; \
         SET tcp_user_timeout = '{alive}s'; SET client_min_messages = warning; \
         SET enable_bitmapscan = off",
        millis(limits.statement),
        millis(limits.lock),
        millis(limits.idle_in_transaction),
        alive = KEEPALIVE.as_secs(),
    )
}

/// Planner settings for statements that find all rows by key, each prefixed with `$set`. By default PostgreSQL replans
/// a statement the first five times on each connection, and almost always if it takes a list of keys. Planning takes as
/// long as execution. A generic plan must use an index, however small the table currently is.
macro_rules! by_keys {
    ($set:literal) => {
        concat!(
            concat!($set, " plan_cache_mode = force_generic_plan; "),
            concat!($set, " enable_seqscan = off; "),
            concat!($set, " random_page_cost = 1; "),
            concat!($set, " jit = off"),
        )
    };
}
pub(super) use by_keys;
