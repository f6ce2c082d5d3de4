//! The entry point of a service instance, shared by all transports.
//!
//! Invariants:
//! - Every delivery gets exactly one outcome, even if its actor or task dies. The outcome says whether the handler had
//!   started.
//! - The inbox outlives its actor and stays valid across restarts.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use actix::Recipient;
use actix::prelude::SendError;
use arc_swap::ArcSwapOption;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::fault::Fault;
use super::layers::meter::{Meter, Reading};
use super::payload::{Parcel, Payload};
use super::pending_reply::{OutcomeReceiver, PendingReply};
use super::routes::Rerun;

/// A message handed to an instance, with its reply channel.
#[derive(Debug, actix::Message)]
#[rtype(result = "()")]
pub struct Delivery {
    pub(super) parcel: Parcel,
    pub(super) reply: ReplySlot,
    pub(super) accepted: Instant,
}

/// The reply channel of a delivery. Sends a fault if it is dropped unused.
#[derive(Debug)]
pub(super) struct ReplySlot {
    to: Option<oneshot::Sender<Result<Payload, Fault>>>,
    begun: bool,
    meter: Arc<Meter>,
    _unfinished: TaskTrackerToken,
}

impl ReplySlot {
    /// Marks the handler as started, so that a lost reply is reported as maybe done.
    pub(super) fn begin(&mut self) {
        self.meter.begun();
        self.begun = true;
    }

    pub(super) fn answer(mut self, outcome: Result<Payload, Fault>) {
        self.settle(outcome);
    }

    fn settle(&mut self, outcome: Result<Payload, Fault>) {
        if let Some(to) = self.to.take() {
            self.meter.finished(self.begun, outcome.as_ref().err());
            // The caller may have stopped waiting, which is not an error.
            drop(to.send(outcome));
        }
    }
}

impl Drop for ReplySlot {
    fn drop(&mut self) {
        if self.to.is_some() {
            let lost = Fault::unavailable("instance_lost", "the instance was lost before it replied");
            let lost = if self.begun { lost.and_maybe_done() } else { lost };
            self.settle(Err(lost));
        }
    }
}

/// The currently running actor.
#[derive(Debug)]
pub(super) struct LiveActor {
    pub(super) mailbox: Recipient<Delivery>,
    pub(super) life: CancellationToken,
}

/// The entry point of a service instance. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Inbox(Arc<Shared>);

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) service: &'static str,
    pub(super) permits: usize,
    pub(super) again: BTreeMap<&'static str, Rerun>,
    pub(super) actor: ArcSwapOption<LiveActor>,
    pub(super) up: watch::Sender<bool>,
    /// Set when closing starts. New messages are rejected.
    pub(super) refusing: AtomicBool,
    /// Cancelled when a drain ends. Unstarted messages are rejected, and the actor stops for good.
    pub(super) stop: CancellationToken,
    pub(super) unfinished: TaskTracker,
    /// Tracks replies that the transport has not yet forwarded.
    pub(super) unsent_replies: TaskTracker,
    pub(super) meter: Arc<Meter>,
    /// The runtime that handlers run on.
    pub(super) runtime: Handle,
    /// The fast path that bypasses the mailbox.
    pub(super) direct: OnceLock<Direct>,
}

/// The handler future, or the delivery itself if it must go through the mailbox.
pub(super) type DirectStart = Result<BoxFuture<'static, ()>, Box<Delivery>>;

/// Starts a delivery that needs no queueing.
pub(super) struct Direct(pub(super) Box<dyn Fn(Delivery) -> DirectStart + Send + Sync>);

impl fmt::Debug for Direct {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Direct")
    }
}

/// An accepted message.
pub(super) struct Accepted {
    pub(super) answer: OutcomeReceiver,
    /// The handler future, if the caller must drive it. It must run to completion on the instance's runtime.
    pub(super) work: Option<BoxFuture<'static, ()>>,
    /// Hold this until the reply has been forwarded. A drain waits for it.
    pub(super) unsent_replies: TaskTrackerToken,
}

impl Inbox {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        Self(shared)
    }

    /// Submits a message without waiting for queue space.
    ///
    /// # Errors
    /// `Overloaded` if the queue is full, `Unavailable` if the instance is restarting or closing. The message is
    /// returned unstarted.
    pub fn offer(&self, parcel: Parcel) -> Result<PendingReply, Box<Refused>> {
        let Accepted { answer, work, .. } = self.take(parcel)?;
        Ok(PendingReply::new(answer, work, &self.0.runtime))
    }

    /// Like [`Inbox::offer`], but returns a handler that can start immediately to the caller, which saves a task.
    pub(super) fn take(&self, parcel: Parcel) -> Result<Accepted, Box<Refused>> {
        let shared = &self.0;
        let actor = shared.actor.load();
        let (Some(actor), false) = (actor.as_ref(), shared.refusing.load(Ordering::Acquire)) else {
            let away = Fault::unavailable("instance_away", "the instance is being replaced or closed");
            return Err(Box::new(Refused { fault: away, parcel }));
        };
        let (to, answer) = oneshot::channel();
        let unsent_replies = shared.unsent_replies.token();
        shared.meter.offered();
        let reply = ReplySlot {
            to: Some(to),
            begun: false,
            meter: Arc::clone(&shared.meter),
            _unfinished: shared.unfinished.token(),
        };
        let mut delivery = Delivery { parcel, reply, accepted: Instant::now() };
        if let Some(direct) = shared.direct.get() {
            match (direct.0)(delivery) {
                Ok(work) => return Ok(Accepted { answer, work: Some(work), unsent_replies }),
                Err(back) => delivery = *back,
            }
        }
        match actor.mailbox.try_send(delivery) {
            Ok(()) => Ok(Accepted { answer, work: None, unsent_replies }),
            Err(SendError::Full(delivery)) => Err(delivery.take_back(Fault::overloaded(shared.service))),
            Err(SendError::Closed(delivery)) => Err(delivery
                .take_back(Fault::unavailable("instance_away", "the instance is being replaced or closed"))),
        }
    }

    /// The name of the service.
    #[must_use]
    pub fn service(&self) -> &'static str {
        self.0.service
    }

    /// The runtime that handlers run on.
    pub(super) fn runtime(&self) -> &Handle {
        &self.0.runtime
    }

    /// The maximum number of concurrent handlers, which is also the right prefetch for a broker consumer.
    #[must_use]
    pub fn permits(&self) -> usize {
        self.0.permits
    }

    /// True if the message is safe to run again after an attempt with an unknown outcome.
    #[must_use]
    pub fn may_run_again(&self, parcel: &Parcel) -> bool {
        match self.0.again.get(parcel.method.as_str()) {
            Some(Rerun::Always) => true,
            Some(Rerun::UnderKey) => parcel.cx.once.is_some(),
            Some(Rerun::Never) | None => false,
        }
    }

    /// Returns the counters since the instance started.
    #[must_use]
    pub fn reading(&self) -> Reading {
        self.0.meter.read()
    }

    /// True while the instance accepts messages.
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.0.actor.load().is_some() && !self.0.refusing.load(Ordering::Acquire)
    }

    /// Waits until the actor is running.
    ///
    /// # Errors
    /// `Unavailable` if it does not start within `timeout`.
    pub async fn ready(&self, timeout: Duration) -> Result<(), Fault> {
        let mut up = self.0.up.subscribe();
        match tokio::time::timeout(timeout, up.wait_for(|up| *up)).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) | Err(_) => {
                Err(Fault::unavailable("instance_not_started", "the actor did not start in time"))
            }
        }
    }

    /// Rejects new messages. Accepted ones continue.
    pub fn refuse(&self) {
        self.0.refusing.store(true, Ordering::Release);
        self.0.unfinished.close();
        self.0.unsent_replies.close();
    }

    /// Rejects new messages, waits until `deadline` for accepted ones to finish, and then closes the instance.
    pub async fn drain(&self, deadline: Instant) -> Drained {
        self.refuse();
        let all = async {
            self.0.unfinished.wait().await;
            self.0.unsent_replies.wait().await;
        };
        let all = tokio::time::timeout_at(deadline, all).await.is_ok();
        let left = self.0.unfinished.len().max(self.0.unsent_replies.len());
        self.close();
        if all { Drained::Complete } else { Drained::CutOff { left } }
    }

    /// Closes the instance immediately. Queued messages are rejected, and running handlers continue.
    pub fn close(&self) {
        self.refuse();
        self.0.stop.cancel();
        self.0.actor.store(None);
        self.0.up.send_replace(false);
    }

    /// Kills the actor as a panic would. Messages in its mailbox fail, and the actor is restarted.
    pub fn kill(&self) {
        if let Some(actor) = self.0.actor.load().as_ref() {
            actor.life.cancel();
        }
    }
}

impl Delivery {
    fn take_back(self, fault: Fault) -> Box<Refused> {
        let Self { parcel, mut reply, .. } = self;
        reply.settle(Err(fault.clone()));
        Box::new(Refused { fault, parcel })
    }
}

/// A rejected message.
#[derive(Debug)]
pub struct Refused {
    /// The reason.
    pub fault: Fault,
    /// The message, which can be offered to another instance.
    pub parcel: Parcel,
}

/// The result of a drain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Drained {
    /// All accepted messages finished.
    Complete,
    /// The deadline passed first.
    CutOff {
        /// The number of unfinished messages.
        left: usize,
    },
}
