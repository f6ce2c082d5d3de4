//! Publishes requests within a window of outstanding publisher confirms.
//!
//! Invariants:
//! - Messages are published in the order of their first poll. After that poll, cancelling the sender does not stop
//!   them.
//! - At most one window of messages is unconfirmed. A bounded number wait for a slot, and expired ones are not sent.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use lapin::options::BasicPublishOptions;
use lapin::types::ShortString;
use lapin::{BasicProperties, Channel};
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;

use super::confirms::{Confirms, Sent};
use super::replies::{PendingRequests, Registration, RequestInfo};
use super::slot::SlotEvent;
use super::{Load, error, properties};
use crate::transport::context::Cx;
use crate::transport::fault::Fault;
use crate::transport::payload::{Payload, Want};

/// Capacity of the wait queue, as a multiple of the window size.
const QUEUE_FACTOR: usize = 7;

#[derive(Debug)]
pub(super) struct Route {
    pub(super) exchange: ShortString,
    pub(super) key: ShortString,
    /// An unroutable message is an error.
    pub(super) mandatory: bool,
}

/// Why `send` returned without a reply.
#[derive(Debug)]
pub(super) enum Unanswered {
    /// The request failed.
    Fault(Fault),
    /// The call is stuck while another instance is answering, so it should be hedged.
    Stuck(StuckCall),
}

impl From<Fault> for Unanswered {
    fn from(fault: Fault) -> Self {
        Self::Fault(fault)
    }
}

/// A stuck call and the instance to hedge it to.
#[derive(Debug)]
pub(super) struct StuckCall {
    registration: Registration,
    pub(super) instance: ShortString,
}

/// The sending side of one connection.
#[derive(Debug)]
pub(super) struct Publisher {
    channel: Arc<Channel>,
    /// The window size.
    size: usize,
    window: Arc<Semaphore>,
    /// Permits for messages waiting for a window slot.
    queue: Arc<Semaphore>,
    waiting: Arc<PendingRequests>,
    confirms: Arc<Confirms>,
    ended: CancellationToken,
    runtime: Handle,
}

#[derive(Debug)]
pub(super) struct Request<'a> {
    pub(super) route: Route,
    pub(super) frame: Bytes,
    /// The time at which the frame was encoded.
    pub(super) stamp: ShortString,
    pub(super) method: &'a str,
    pub(super) cx: &'a Cx,
}

impl Publisher {
    /// Requires a tokio runtime.
    pub(super) fn new(
        channel: Channel,
        window: usize,
        waiting: Arc<PendingRequests>,
        ended: CancellationToken,
    ) -> Self {
        Self {
            channel: Arc::new(channel),
            size: window,
            window: Arc::new(Semaphore::new(window)),
            queue: Arc::new(Semaphore::new(window.saturating_mul(QUEUE_FACTOR))),
            confirms: Arc::new(Confirms::new(Arc::clone(&waiting))),
            waiting,
            ended,
            runtime: Handle::current(),
        }
    }

    pub(super) fn load(&self) -> Load {
        Load {
            waiting: self.waiting.len(),
            unconfirmed: self.size - self.window.available_permits(),
            queued: self.size * QUEUE_FACTOR - self.queue.available_permits(),
        }
    }

    /// Runs the background task that tracks confirms. Never returns.
    pub(super) async fn run(self: Arc<Self>) {
        self.confirms.run().await;
    }

    /// Sends a request and waits for its reply or acceptance, or until it is found to be stuck.
    pub(super) async fn send(
        self: &Arc<Self>,
        info: RequestInfo,
        request: Request<'_>,
    ) -> Result<Payload, Unanswered> {
        let registration = self.waiting.register(info)?;
        let (number, cx) = (registration.number, request.cx);
        let message = Outbound::new(number, info.want, request);
        if let Ok(permit) = Arc::clone(&self.window).try_acquire_owned() {
            self.begin(message, permit);
        } else {
            let queued = Arc::clone(&self.queue).try_acquire_owned();
            let queued = queued.map_err(|_| Fault::overloaded(info.service))?;
            let (publisher, cx) = (Arc::clone(self), cx.clone());
            let queued_publish = async move {
                publisher.publish_queued(message, &cx).await;
                drop(queued);
            };
            let queued_publish =
                SpawnOnDrop { rest: Some(queued_publish.boxed()), runtime: self.runtime.clone() };
            tokio::select! {
                biased;
                outcome = registration.slot.outcome() => return outcome.map_err(Unanswered::from),
                () = queued_publish => {}
            }
        }
        match registration.slot.next().await {
            SlotEvent::Outcome(outcome) => {
                self.confirms.answered(number);
                Ok(outcome?)
            }
            SlotEvent::Hedge(instance) => Err(Unanswered::Stuck(StuckCall { registration, instance })),
        }
    }

    /// Sends a second copy of a stuck call if the window has room, and waits for the first reply to either.
    pub(super) async fn send_hedge(
        &self,
        stuck: StuckCall,
        info: RequestInfo,
        request: Request<'_>,
    ) -> Result<Payload, Fault> {
        tracing::debug!(
            service = info.service,
            request.method,
            "call is stuck; hedging it to another instance"
        );
        let StuckCall { registration, .. } = stuck;
        let hedge = self.waiting.register_hedge(info, &registration.slot);
        if let Some(hedge) = &hedge
            && let Ok(permit) = Arc::clone(&self.window).try_acquire_owned()
        {
            self.begin(Outbound::new(hedge.number, info.want, request), permit);
        }
        registration.slot.outcome().await
    }

    /// Waits for a window slot and then publishes.
    async fn publish_queued(&self, message: Outbound, cx: &Cx) {
        let permit = tokio::select! {
            biased;
            permit = Arc::clone(&self.window).acquire_owned() => permit.ok(),
            () = self.ended.cancelled() => None,
        };
        match permit {
            None => self.waiting.settle(message.number, error::away()),
            Some(_) if cx.is_expired() => self.waiting.settle(message.number, Fault::expired()),
            Some(permit) => {
                let properties = properties::expiring(message.properties, cx);
                self.begin(Outbound { properties, ..message }, permit);
            }
        }
    }

    fn begin(&self, message: Outbound, permit: OwnedSemaphorePermit) {
        let Outbound { number, want, route: Route { exchange, key, mandatory }, frame, properties } = message;
        let channel = Arc::clone(&self.channel);
        let way = async move {
            let options = BasicPublishOptions { mandatory, ..BasicPublishOptions::default() };
            channel.basic_publish(exchange, key, options, &frame, properties).await?.await
        };
        self.confirms.begin(number, Sent { way: way.boxed(), want, mandatory, _room: permit });
    }
}

struct Outbound {
    number: u64,
    want: Want,
    route: Route,
    frame: Bytes,
    properties: BasicProperties,
}

impl Outbound {
    fn new(number: u64, want: Want, request: Request<'_>) -> Self {
        let Request { route, frame, stamp, method, cx } = request;
        Self { number, want, route, frame, properties: properties::request(cx, method, want, number, stamp) }
    }
}

/// Drives a queued publish in the sender's task, and spawns it if the sender is dropped.
struct SpawnOnDrop {
    rest: Option<BoxFuture<'static, ()>>,
    runtime: Handle,
}

impl Future for SpawnOnDrop {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if let Some(rest) = &mut self.rest {
            ready!(rest.as_mut().poll(cx));
        }
        self.rest = None;
        Poll::Ready(())
    }
}

impl Drop for SpawnOnDrop {
    fn drop(&mut self) {
        if let Some(rest) = self.rest.take() {
            drop(self.runtime.spawn_boxed(rest));
        }
    }
}
