//! Background task that renews this process's sessions and closes dropped ones.
//!
//! Invariants:
//! - One task serves all sessions of a [`Client`](crate::Client) and renews those that are due with one command.
//! - A session is due a third of its TTL after its last renewal.
//! - Lapsed sessions are invalidated before any renewal is sent.
//! - The task ends when the client and all its sessions are dropped.
use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::{
    sync::Notify,
    time::{Instant, sleep_until, timeout},
};

use crate::client::session::{Sent, Validity};
use crate::command::{Command, Reply};
use crate::{Lost, Replica, SessionId};

/// Maximum sessions per `Renew` command.
const MAX_RENEW_BATCH: usize = 1024;
/// Timeout for committing a renewal or a close.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Handle for registering sessions with the keepalive task.
#[derive(Debug)]
pub(crate) struct Keepalive(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    registry: Mutex<Registry>,
    changed: Notify,
    /// The last close failed. Only the first of consecutive failures is logged as a warning.
    close_failed: AtomicBool,
}

#[derive(Debug, Default)]
struct Registry {
    tracked: BTreeMap<SessionId, Tracked>,
    dropped: Vec<SessionId>,
    stopping: bool,
    /// When the task's timer next fires.
    next_wakeup: Option<Instant>,
}

#[derive(Debug)]
struct Tracked {
    validity: Arc<Validity>,
    due: Instant,
}

/// Work for one iteration of the task.
#[derive(Debug, Default)]
struct Plan {
    close: Vec<SessionId>,
    renew: Vec<(SessionId, Arc<Validity>)>,
    stopping: bool,
}

impl Keepalive {
    /// Spawns the task. Requires a tokio runtime.
    pub(crate) fn start(replica: Arc<dyn Replica>) -> Self {
        let shared = Arc::new(Shared::default());
        tokio::spawn(run(shared.clone(), replica));
        Self(shared)
    }

    pub(crate) fn keep_alive(&self, session: SessionId, validity: &Arc<Validity>) {
        // A session that was granted late may already be due.
        let due = validity.renewed() + validity.pace.lasts(validity.ttl / 3);
        let mut registry = self.0.registry();
        registry.tracked.insert(session, Tracked { validity: validity.clone(), due });
        if registry.next_wakeup.is_none_or(|next_wakeup| due < next_wakeup) {
            drop(registry);
            self.0.changed.notify_one();
        }
    }

    /// Extends the sessions as if a renewal sent now had been acknowledged.
    #[cfg(feature = "testing")]
    pub(crate) fn assume_renewed(&self, sessions: &[SessionId]) {
        let registry = self.0.registry();
        for tracked in sessions.iter().filter_map(|session| registry.tracked.get(session)) {
            tracked.validity.extend(Sent::now());
        }
    }

    pub(crate) fn forget(&self, session: SessionId, close: bool) {
        let mut registry = self.0.registry();
        registry.tracked.remove(&session);
        if close {
            registry.dropped.push(session);
            drop(registry);
            self.0.changed.notify_one();
        }
    }
}

impl Drop for Keepalive {
    fn drop(&mut self) {
        self.0.registry().stopping = true;
        self.0.changed.notify_one();
    }
}

impl Shared {
    fn registry(&self) -> MutexGuard<'_, Registry> {
        self.registry.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Registry {
    fn plan(&mut self, now: Instant) -> Plan {
        let mut plan =
            Plan { close: std::mem::take(&mut self.dropped), stopping: self.stopping, ..Plan::default() };
        self.tracked.retain(|session, tracked| {
            let valid = !tracked.validity.is_over(now);
            if !valid {
                tracked.validity.invalidate(Lost::Lapsed);
                plan.close.push(*session);
            } else if tracked.due <= now + tracked.validity.ttl / 12 && plan.renew.len() < MAX_RENEW_BATCH {
                plan.renew.push((*session, tracked.validity.clone()));
            }
            valid
        });
        // Sessions that are nearly due are only renewed together with one that is due.
        if !self.is_due(now) {
            plan.renew.clear();
        }
        plan
    }

    fn is_due(&self, now: Instant) -> bool {
        self.tracked.values().any(|tracked| tracked.due <= now)
    }

    /// Computes and records the next wake-up time.
    fn next(&mut self) -> Option<Instant> {
        self.next_wakeup =
            self.tracked.values().map(|tracked| tracked.due.min(tracked.validity.safe_until())).min();
        self.next_wakeup
    }

    fn postpone(&mut self, session: SessionId, due: Instant) {
        if let Some(tracked) = self.tracked.get_mut(&session) {
            tracked.due = due;
        }
    }
}

async fn run(shared: Arc<Shared>, replica: Arc<dyn Replica>) {
    loop {
        let plan = shared.registry().plan(Instant::now());
        for session in plan.close {
            tokio::spawn(close(shared.clone(), replica.clone(), session));
        }
        renew(&shared, &*replica, &plan.renew).await;
        if plan.stopping {
            return;
        }
        let next = shared.registry().next();
        match next {
            Some(at) => tokio::select! {
                biased;
                () = sleep_until(at) => {}
                () = shared.changed.notified() => {}
            },
            None => shared.changed.notified().await,
        }
    }
}

async fn close(shared: Arc<Shared>, replica: Arc<dyn Replica>, session: SessionId) {
    let error = match timeout(COMMIT_TIMEOUT, replica.submit(Command::Close { session })).await {
        Ok(Ok(_)) => return shared.close_failed.store(false, Ordering::Relaxed),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "timed out".to_owned(),
    };
    if shared.close_failed.swap(true, Ordering::Relaxed) {
        tracing::debug!(%session, %error, "failed to close another session; it will expire");
    } else {
        tracing::warn!(%session, %error, "failed to close session; it will expire");
    }
}

async fn renew(shared: &Shared, replica: &dyn Replica, due: &[(SessionId, Arc<Validity>)]) {
    let Some(shortest) = due.iter().map(|(_, validity)| validity.ttl).min() else { return };
    let sessions = due.iter().map(|(session, _)| *session).collect();
    let sent = Sent::now();
    let answer = timeout(COMMIT_TIMEOUT.min(shortest / 4), replica.submit(Command::Renew { sessions })).await;
    match answer.map(|answer| answer.map(|applied| applied.reply)) {
        Ok(Ok(Reply::Renewed { unknown })) => {
            for (session, validity) in due {
                if unknown.contains(session) {
                    validity.invalidate(Lost::Expired);
                    shared.registry().tracked.remove(session);
                } else {
                    validity.extend(sent);
                    shared.registry().postpone(*session, sent.at + validity.pace.lasts(validity.ttl / 3));
                }
            }
            return;
        }
        Ok(Ok(reply)) => tracing::error!(?reply, "unexpected reply to session renewal"),
        Ok(Err(error)) => tracing::warn!(%error, sessions = due.len(), "failed to renew sessions"),
        Err(_) => tracing::warn!(sessions = due.len(), "session renewal timed out"),
    }
    for (session, validity) in due {
        shared.registry().postpone(*session, Instant::now() + validity.ttl / 12);
    }
}
