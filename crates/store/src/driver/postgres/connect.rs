//! Opens PostgreSQL connections and configures their sessions.
//!
//! Invariants:
//! - Connections run on the runtime that created the connector, because a caller's runtime may shut down earlier.
//! - Session timeouts are set before a connection is used.
//! - Each host has its own timeout. A silent host delays the next one by a second.
//! - The first connection waits up to a second for the other hosts, in case one of them is a later primary.

use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use deadpool_postgres::Connect;
use futures::future::{BoxFuture, join, join_all};
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use tokio::runtime::Handle;
use tokio::sync::{Mutex, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};
use tokio_postgres::config::{Host, LoadBalanceHosts, TargetSessionAttrs};
use tokio_postgres::{Client, Config, Error, NoTls};
use tokio_postgres_rustls::MakeRustlsConnect;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::expiry::Expiry;
use super::host_order::HostOrder;
use super::progress::Progress;
use super::timeline::{Primary, Timeline};
use super::url::Target;
use super::{failure, io_task, tls};
use crate::connections::Connections;
use crate::driver::Mode;
use crate::error::StoreError;

/// TCP keepalive idle time, also used as the TCP user timeout.
const KEEPALIVE: Duration = Duration::from_secs(15);
/// The time after which an unanswered connection attempt or request suggests that the host may be gone.
const SLOW: Duration = Duration::from_secs(1);

/// A client and its I/O task.
type Opened = (Client, JoinHandle<()>);

#[derive(Clone)]
pub(super) struct Connector {
    hosts: Arc<[Config]>,
    order: Arc<HostOrder>,
    accepts_standby: bool,
    pub(super) expiry: Arc<Expiry>,
    pub(super) timeline: Timeline,
    /// Set once a connection has been compared with the other hosts.
    has_compared: Arc<AtomicBool>,
    /// `None` if only a primary is used.
    pub(super) progress: Option<Arc<Progress>>,
    probing: Arc<Mutex<()>>,
    tls: Option<MakeRustlsConnect>,
    pub(super) limits: Connections,
    /// The only schema that the sessions use, in place of the role's own choice.
    schema: Option<&'static str>,
    pub(super) runtime: Handle,
}

impl std::fmt::Debug for Connector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Connector").field("limits", &self.limits).finish_non_exhaustive()
    }
}

impl Connector {
    pub(super) fn new(target: Target, limits: Connections) -> Result<Self, StoreError> {
        let tls = tls::connector(&target)?;
        let mut hosts = target.hosts;
        for config in &mut hosts {
            let connect = config.get_connect_timeout().copied().unwrap_or(limits.connect);
            config
                .connect_timeout(connect)
                .keepalives(true)
                .keepalives_idle(KEEPALIVE)
                .tcp_user_timeout(KEEPALIVE);
            if config.get_application_name().is_none() {
                config.application_name("ordain");
            }
        }
        let runtime =
            Handle::try_current().map_err(|error| StoreError::Unavailable { reason: error.to_string() })?;
        let is_random = hosts.iter().any(|host| host.get_load_balance_hosts() == LoadBalanceHosts::Random);
        let order = Arc::new(HostOrder::new(is_random));
        let (expiry, accepts_standby) = (Arc::default(), target.accepts_standby);
        let (timeline, probing) = (Timeline::default(), Arc::default());
        let wants_standby =
            hosts.iter().any(|host| host.get_target_session_attrs() == TargetSessionAttrs::ReadOnly);
        let progress = (accepts_standby || wants_standby).then(Arc::default);
        Ok(Self {
            hosts: hosts.into(),
            order,
            accepts_standby,
            expiry,
            timeline,
            has_compared: Arc::default(),
            progress,
            probing,
            tls,
            limits,
            schema: None,
            runtime,
        })
    }

    pub(super) fn within(&self, schema: &'static str) -> Self {
        Self { schema: Some(schema), ..self.clone() }
    }

    /// The time that one host has to accept a connection.
    pub(super) fn timeout(&self) -> Duration {
        self.hosts.first().and_then(Config::get_connect_timeout).copied().unwrap_or(self.limits.connect)
    }

    /// The time in which every host has been tried.
    pub(super) fn total_timeout(&self) -> Duration {
        let attempts = self.hosts.len() * (1 + usize::from(self.accepts_standby));
        self.timeout().saturating_mul(u32::try_from(attempts).unwrap_or(u32::MAX))
    }

    /// Opens an unpooled connection. Returns the client and its I/O task; dropping either closes the connection.
    pub(super) async fn open(&self) -> Result<(Client, AbortOnDropHandle<()>), StoreError> {
        let opened = timeout(self.total_timeout(), self.start()).await;
        let opened = opened.map_err(|_| StoreError::Unavailable { reason: "connection timed out".into() })?;
        let (client, task) = opened.map_err(|error| failure::read(&error, Mode::Write))?;
        Ok((client, AbortOnDropHandle::new(task)))
    }

    /// Awaits a request. While it is slow, looks for a promoted standby, which would end it; see [`Timeline`].
    pub(super) async fn watch<T>(&self, request: impl Future<Output = T>) -> T {
        let mut request = pin!(request);
        loop {
            match timeout(SLOW, request.as_mut()).await {
                Ok(answer) => return answer,
                Err(_elapsed) => self.probe(),
            }
        }
    }

    /// Opens and closes one connection in the background, unless that is in progress or was just done.
    fn probe(&self) {
        // Until the first connection is open there is none to end, and that attempt is asking every host already.
        if !self.has_compared.load(Ordering::Acquire) {
            return;
        }
        let Ok(guard) = Arc::clone(&self.probing).try_lock_owned() else { return };
        let connector = self.clone();
        self.runtime.spawn_boxed(async move {
            drop(timeout(connector.total_timeout(), connector.start()).await);
            sleep(SLOW / 2).await;
            drop(guard);
        });
    }

    /// Tries the hosts in turn. Never returns if all of them time out, so the caller must apply `total_timeout`.
    async fn start(&self) -> Result<Opened, Error> {
        let started = Instant::now();
        let must_compare = !self.has_compared.load(Ordering::Acquire);
        let mut untried = VecDeque::from(self.order.arrange(&self.hosts));
        let mut answering: VecDeque<(usize, &Config)> = VecDeque::new();
        let mut attempts = FuturesUnordered::new();
        let mut failure: Option<Error> = None;
        loop {
            if let Some((at, config)) = untried.pop_front() {
                attempts.push(self.attempt(at, config.clone()));
            }
            let finished = timeout(SLOW, attempts.next()).await;
            match finished {
                Ok(None) => break,
                Ok(Some((at, Some(Ok(opened))))) => {
                    let is_former = must_compare && self.find_later_primary(at, &opened.0, &untried).await;
                    if !is_former {
                        self.has_compared.store(true, Ordering::Release);
                        self.expiry.opened(None);
                        return Ok(opened);
                    }
                }
                Ok(Some((at, Some(Err(error))))) => {
                    // The server's own error, such as a wrong password, says more than a refused connection.
                    failure = failure.filter(|earlier| earlier.as_db_error().is_some()).or(Some(error));
                    answering.extend(self.hosts.get(at).map(|config| (at, config)));
                }
                // While a silent host is awaited, one of the others may be promoted.
                Err(_) if untried.is_empty() && started.elapsed() < self.timeout() => {
                    untried.append(&mut answering);
                }
                Ok(Some((_, None))) | Err(_) => {}
            }
        }
        if !self.accepts_standby {
            answering.clear();
        }
        // In a fixed order, so that all connections go to the same standby.
        answering.make_contiguous().sort_by_key(|(at, _)| *at);
        for (at, config) in answering {
            let mut config = config.clone();
            config.target_session_attrs(TargetSessionAttrs::Any);
            match timeout(self.timeout(), self.start_at(config)).await {
                Ok(Ok(opened)) => {
                    self.expiry.opened(Some(at));
                    return Ok(opened);
                }
                Ok(Err(error)) if error.as_db_error().is_some() => failure = Some(error),
                Ok(Err(_)) | Err(_) => {}
            }
        }
        match failure {
            Some(error) => Err(error),
            None => std::future::pending().await,
        }
    }

    /// Asks the `others` whether they have succeeded the host at `at`, to which `client` is connected. If one has,
    /// returns true, and former primaries are refused from then on.
    async fn find_later_primary(
        &self,
        at: usize,
        client: &Client,
        others: &VecDeque<(usize, &Config)>,
    ) -> bool {
        if others.is_empty() {
            return false;
        }
        // A concurrent first connection may have found the later primary, which closes this one.
        let Some(own) = Primary::of(client).await else { return client.is_closed() };
        let mut questions = Vec::new();
        for (other, config) in others {
            questions.push(timeout(SLOW, self.primary_at(*other, Config::clone(config))));
        }
        let mut is_former = false;
        for answer in join_all(questions).await {
            let Ok(Some((other, primary))) = answer else { continue };
            if own.precedes(&primary) {
                self.warn_of_two_primaries(at, other);
                self.timeline.accept(primary);
                is_former = true;
            } else if primary.precedes(&own) {
                self.warn_of_two_primaries(other, at);
            }
        }
        is_former
    }

    /// Asks the host at position `at`, which it returns, without any effect on the open connections.
    async fn primary_at(&self, at: usize, config: Config) -> Option<(usize, Primary)> {
        let apart = Self { timeline: Timeline::default(), progress: None, ..self.clone() };
        let (client, task) = apart.attempt(at, config).await.1?.ok()?;
        let _task = AbortOnDropHandle::new(task);
        let primary = Primary::of(&client).await?;
        Some((at, primary))
    }

    fn warn_of_two_primaries(&self, former: usize, later: usize) {
        let address = |at: usize| self.hosts.get(at).map(address_of).unwrap_or_default();
        tracing::warn!(
            former = %address(former),
            later = %address(later),
            "two database hosts are primaries; using the later one. Stop the former one, or make it a standby"
        );
    }

    /// Tries the host at position `at`, which it returns. The outcome is `None` after a timeout.
    async fn attempt(&self, at: usize, config: Config) -> (usize, Option<Result<Opened, Error>>) {
        // Also moves on if another host answers first, or the caller gives up.
        let skip = SkipHost { connector: self, at };
        let outcome = timeout(self.timeout(), self.start_at(config.clone())).await.ok();
        match &outcome {
            Some(Ok(_)) => std::mem::forget(skip),
            Some(Err(error)) => {
                tracing::debug!(host = ?config.get_hosts(), %error, "failed to connect to a database host");
            }
            None => tracing::debug!(host = ?config.get_hosts(), "a database host timed out"),
        }
        (at, outcome)
    }

    async fn start_at(&self, config: Config) -> Result<Opened, Error> {
        let tls = self.tls.clone();
        let runtime = self.runtime.clone();
        let mut settings = session_sql(&self.limits);
        settings.extend(self.schema.map(|schema| format!("; SET search_path = {schema}")));
        let (timeline, progress) = (self.timeline.clone(), self.progress.clone());
        let opening = runtime.clone().spawn_boxed(async move {
            let (own, own_receiver) = oneshot::channel();
            // A pooler accepts the login and queues the first statement. The connection would wait for its answer.
            let abandoned = CancellationToken::new();
            let closes = abandoned.clone().drop_guard();
            let superseded =
                abandoned.run_until_cancelled_owned(timeline.clone().superseded(own_receiver)).map(drop);
            let (client, task) = match tls {
                Some(tls) => {
                    let (client, connection) = config.connect(tls).await?;
                    (client, runtime.spawn_boxed(io_task::drive(connection, superseded)))
                }
                None => {
                    let (client, connection) = config.connect(NoTls).await?;
                    (client, runtime.spawn_boxed(io_task::drive(connection, superseded)))
                }
            };
            let (configured, recorded) =
                join(client.batch_execute(&settings), timeline.record(&client, own)).await;
            configured.and(recorded)?;
            if let Some(progress) = progress {
                progress.record(&client).await?;
            }
            closes.disarm();
            Ok((client, task))
        });
        match AbortOnDropHandle::new(opening).await {
            Ok(opened) => opened,
            // The runtime is shutting down, which also cancels the callers.
            Err(_) => std::future::pending().await,
        }
    }
}

/// The host and port of a configuration with one host, for the log.
fn address_of(config: &Config) -> String {
    let host = match config.get_hosts().first() {
        Some(Host::Tcp(name)) => name.clone(),
        Some(Host::Unix(folder)) => folder.display().to_string(),
        None => config.get_hostaddrs().first().map(ToString::to_string).unwrap_or_default(),
    };
    format!("{host}:{}", config.get_ports().first().copied().unwrap_or_default())
}

/// When dropped, makes later connections start with another host.
struct SkipHost<'a> {
    connector: &'a Connector,
    at: usize,
}

impl Drop for SkipHost<'_> {
    fn drop(&mut self) {
        self.connector.order.failed(self.at, self.connector.hosts.len());
    }
}

impl Connect for Connector {
    fn connect(&self, _config: &Config) -> BoxFuture<'_, Result<Opened, Error>> {
        Box::pin(self.start())
    }
}

/// SQL that initializes a session. It enables server-side keepalives to match the client's. Bitmap scans are disabled
/// so that lists are read in index order: if statistics underestimate a zone or project, a bitmap scan would read and
/// sort all its rows for every page. JIT is disabled because the planner cannot see the keys and limits of a merged
/// query, and would spend longer on compiling it than it runs. Statements expect a backslash in a literal to be no escape.
///
/// The server ends a statement once Ordain has closed its connection, unless it waits for a standby. Otherwise each poll
/// that gives up behind a lock would keep a server process, until none is left. A shorter interval could flood the log
/// of `log_lock_waits`. PostgreSQL 13 lacks that setting, and is refused later by its version.
fn session_sql(limits: &Connections) -> String {
    let millis = |duration: Duration| duration.as_millis().clamp(1, i32::MAX as u128);
    format!(
        "SET statement_timeout = {}; SET lock_timeout = {}; SET idle_in_transaction_session_timeout = {}; \
         SET tcp_keepalives_idle = {alive}; SET tcp_keepalives_interval = 5; SET tcp_keepalives_count = 3; \
         SET tcp_user_timeout = '{alive}s'; SET client_min_messages = warning; \
         SET enable_bitmapscan = off; SET jit = off; SET standard_conforming_strings = on; \
         SELECT set_config('client_connection_check_interval', '1s', FALSE) \
         WHERE CAST(current_setting('server_version_num') AS INTEGER) >= 140000",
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
