//! Collects what [`clock::judge`] needs, and reports its verdict. The database probe runs it.
//!
//! Invariants:
//! - The first verdict comes before central signs, purges or stores a heartbeat.
//! - A jump outlasts a restart, because the heartbeats carry it.
//! - A second server is asked only after a jump, so an ordinary start does not wait for it.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ordain_domain::service::guards::clock::{self, Evidence, Jump};
use ordain_domain::service::instances::status::ServiceStatus;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use ordain_runtime::health::Condition;
use ordain_store::repo::admin::{deployment, statuses};
use ordain_store::repo::pools;
use ordain_store::{Store, StoreError};
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use super::Assembly;
use super::fitness::{Fitness, Guard};
use super::heartbeat::Setup;
use crate::actors::worker::backends::{is_second_server, second_server_time};
use crate::deployment::StartError;
use crate::deployment::startup_retry::retry_with_backoff;

/// The heartbeat intervals for which a missing vote is awaited after a jump ahead.
const HEARTBEATS_FOR_VOTES: u32 = 6;
/// Well within the time limit of a probe.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);
const ASK_INTERVAL: Duration = Duration::from_secs(10);

pub(super) struct ClockWatch {
    store: Store,
    clock: Clock,
    fitness: Fitness,
    /// Holds the known jump.
    setup: Arc<Mutex<Setup>>,
    host: String,
    wait: Duration,
    /// Only central signs and purges, so no other process follows jumps.
    has_central: bool,
    /// The database's time at the previous probe.
    previous: Option<(Timestamp, Instant)>,
    is_disputed: bool,
    /// The votes of the second servers, and when those were asked.
    second_servers: Option<(Evidence, Instant)>,
}

impl Assembly {
    /// `store` must not be subject to the permissions.
    pub(super) fn clock_watch(&self, store: Store, has_central: bool) -> ClockWatch {
        ClockWatch {
            store,
            clock: self.dependencies.clock,
            fitness: self.fitness.clone(),
            setup: Arc::clone(&self.setup),
            host: self.config.node.host.clone(),
            wait: self.config.heartbeat_interval.saturating_mul(HEARTBEATS_FOR_VOTES),
            has_central,
            previous: None,
            is_disputed: false,
            second_servers: None,
        }
    }
}

impl ClockWatch {
    /// Waits for the database, whose schema may be that of any release, or none.
    pub(super) async fn compare_at_start(&mut self, condition: &Condition) -> Result<(), StartError> {
        if self.store.checks_clock(self.clock) {
            let watch = &*self;
            let (rows, database) =
                retry_with_backoff(condition, || async { Ok(watch.read().await?) }).await?;
            self.judge(&rows, database).await;
        }
        Ok(())
    }

    pub(super) async fn compare(&mut self) -> Result<(), StoreError> {
        if self.store.checks_clock(self.clock) {
            let (rows, database) = self.read().await?;
            self.judge(&rows, database).await;
        }
        Ok(())
    }

    async fn judge(&mut self, rows: &[ServiceStatus], database: Timestamp) {
        let (own, read_at) = (self.clock.now(), Instant::now());
        let jump = self.follow(rows, database, read_at);
        let votes = if self.store.is_remote() {
            Evidence::of_heartbeats(rows, &self.host, own, database)
        } else if jump.is_some_and(Jump::is_pending) {
            self.ask_second_servers().await
        } else {
            Evidence::default()
        };
        let evidence = Evidence { jump, ..votes };
        let trust = clock::judge(&evidence, self.wait);
        self.is_disputed = evidence.is_disputed();
        if trust.is_confirmed() && jump.is_some_and(Jump::is_pending) {
            self.setup.lock().clock_jump = None;
        }
        self.store.set_clock_trust(own, read_at, trust);
        self.fitness.report(Guard::Clock, trust.unfit());
    }

    /// Returns the heartbeats and the database's time. Those in a local file matter only at the start.
    async fn read(&self) -> Result<(Vec<ServiceStatus>, Timestamp), StoreError> {
        let (store, own) = (&self.store, self.clock);
        if !store.is_remote() && self.previous.is_some() {
            return Ok((Vec::new(), own.now()));
        }
        let read = store.read(|tx| {
            Box::pin(async move {
                let rows =
                    if deployment::is_whole(tx).await? { statuses::all(tx).await? } else { Vec::new() };
                Ok::<_, StoreError>((rows, store.database_time(tx, own).await?))
            })
        });
        read.await
    }

    /// Compares the database's time with that of the previous probe or, at the start, of the last heartbeat.
    fn follow(&mut self, rows: &[ServiceStatus], database: Timestamp, read_at: Instant) -> Option<Jump> {
        let previous = self.previous.replace((database, read_at));
        if !self.has_central {
            return None;
        }
        let (expected, known, ran) = if let Some((time, at)) = previous {
            let ran = read_at.duration_since(at);
            (time.plus(ran), self.setup.lock().clock_jump, ran)
        } else {
            // All processes on a local file have one clock, whatever the host was called.
            let host = self.store.is_remote().then_some(self.host.as_str());
            let (time, known) = clock::last_known(rows, host)?;
            (time, known, Duration::ZERO)
        };
        let step = clock::offset(database, expected);
        if !clock::agrees(step) {
            tracing::info!(seconds = step, "the database's clock has jumped, or Ordain was stopped");
            self.second_servers = None;
        }
        let jump = Jump::follow(known, if self.is_disputed { Duration::ZERO } else { ran }, step);
        self.setup.lock().clock_jump = jump;
        jump
    }

    async fn ask_second_servers(&mut self) -> Evidence {
        if let Some((votes, asked_at)) = &self.second_servers
            && asked_at.elapsed() < ASK_INTERVAL.min(self.wait / HEARTBEATS_FOR_VOTES)
        {
            return votes.clone();
        }
        // The pools of an earlier release cannot be read until the migration.
        let Ok(pools) = self.store.read(|tx| Box::pin(pools::list(tx))).await else {
            return Evidence::default();
        };
        let (own, mut questions) = (self.clock, Vec::new());
        for pool in pools {
            for target in pool.targets.into_iter().filter(is_second_server) {
                questions.push(async move {
                    let time = timeout(ASK_TIMEOUT, second_server_time(&target, own)).await.ok()??;
                    Some(clock::offset(time, own.now()))
                });
            }
        }
        let answers = join_all(questions).await;
        let mut votes = Evidence {
            lacks_a_vote: answers.contains(&None),
            others: answers.into_iter().flatten().collect(),
            ..Evidence::default()
        };
        // A server's objection stands while it is silent.
        if let Some((earlier, _)) = self.second_servers.take()
            && votes.lacks_a_vote
            && votes.others.is_empty()
        {
            votes.others = earlier.others;
        }
        self.second_servers = Some((votes.clone(), Instant::now()));
        votes
    }
}
