//! RabbitMQ transport, for services that run as separate, replicated processes.
//!
//! Requests are published as frames to a service's shared queue or an instance's own queue (see `topology`). Replies
//! use direct reply-to. A repeatable message is acknowledged after it runs, so it is redelivered if its consumer dies.
//! Any other message is acknowledged first, so it never runs twice. The transport reconnects automatically. While it is
//! disconnected, sends fail immediately and in-flight requests fail as maybe done.
//!
//! Invariants: all queues and waits are bounded. Credentials never appear in logs or faults.
//!
//! A full queue gives `Overloaded`, and no bound queue `Unreachable`. If the presence queue is unavailable, calls
//! wait for their deadline. If the broker takes more than 5 s during a shutdown, a queued cast that may run twice
//! can be left in two copies. Requests and replies of more than 4 MiB travel in parts.

mod acks;
mod age;
mod confirms;
mod connection;
mod consumer;
mod error;
mod handling;
pub(crate) mod inspect;
pub(crate) mod listener;
mod liveness;
mod notification_queue;
mod notifier;
mod parts;
mod presence;
mod properties;
mod publisher;
mod replies;
mod reply_batch;
mod shutdown;
mod slot;
mod tls;
mod topology;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use age::{AgeEstimator, Stamper};
use connection::{Link, Session};
use consumer::Mount;
pub(crate) use error::AmqpError;
use futures::FutureExt;
use futures::future::BoxFuture;
pub use notification_queue::QueueKind;
pub use notifier::{Destination, Notifier, Outgoing};
use ordain_config::AmqpConfig;
use ordain_domain::service::instances::conditions;
use ordain_runtime::health::Condition;
use ordain_runtime::sync::spawn::spawn_boxed;
use publisher::{Request, Route, Unanswered};
use replies::RequestInfo;
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};
use topology::{Topology, name};

use super::address::{Address, Endpoint};
use super::fault::Fault;
use super::payload::{Parcel, Payload};
use super::{Inbox, SchemaCeilings, Serving, Transport, frame, schemas};

/// How long `serve` waits for the actor to start, and then again for its queues.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// In-flight counts of the current connection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Load {
    /// Senders waiting for a reply or for acceptance.
    pub waiting: usize,
    /// Messages whose publisher confirm has not been seen yet. At most the confirm window.
    pub unconfirmed: usize,
    /// Messages waiting for a slot in the confirm window.
    pub queued: usize,
}

/// The RabbitMQ transport. Cheap to clone. Dropping the last clone closes the connection.
#[derive(Clone)]
pub struct Amqp(Arc<Shared>);

struct Shared {
    topology: Topology,
    ceilings: SchemaCeilings,
    stamper: Stamper,
    ages: Arc<AgeEstimator>,
    link: watch::Receiver<Link>,
    stop: CancellationToken,
    _stop: DropGuard,
}

impl fmt::Debug for Amqp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Amqp").field("topology", &self.0.topology).finish_non_exhaustive()
    }
}

impl Amqp {
    /// Starts connecting in the background, so the broker need not be up yet. Requires a tokio runtime.
    ///
    /// # Errors
    /// If a TLS file cannot be read.
    pub async fn start(config: AmqpConfig) -> Result<Self, AmqpError> {
        Self::start_up_to(config, SchemaCeilings::default(), Condition::alone(conditions::BROKER)).await
    }

    /// Like [`Amqp::start`], but caps message schema versions at `ceilings` and reports broker health on `condition`.
    ///
    /// # Errors
    /// If a TLS file cannot be read.
    pub async fn start_up_to(
        config: AmqpConfig,
        ceilings: SchemaCeilings,
        condition: Condition,
    ) -> Result<Self, AmqpError> {
        Self::start_boxed(config, ceilings, condition).await
    }

    /// Boxed, so that a calling crate does not compile it again.
    #[inline(never)]
    fn start_boxed(
        config: AmqpConfig,
        ceilings: SchemaCeilings,
        condition: Condition,
    ) -> BoxFuture<'static, Result<Self, AmqpError>> {
        Box::pin(Self::start_connecting(config, ceilings, condition))
    }

    async fn start_connecting(
        config: AmqpConfig,
        ceilings: SchemaCeilings,
        condition: Condition,
    ) -> Result<Self, AmqpError> {
        tls::load(&config).await?;
        if config.urls.len() > 1 && !config.quorum_queues {
            tracing::warn!(
                "transport.amqp.quorum_queues is off: a service stops while the broker node with its queue is down"
            );
        }
        let topology = Topology::new(&config);
        let (link_sender, link) = watch::channel(Link::Starting);
        let stop = CancellationToken::new();
        let maintaining =
            connection::maintain(Arc::new(config), topology.clone(), link_sender, stop.clone(), condition);
        drop(spawn_boxed(maintaining));
        let (stamper, ages) = (Stamper::new(), Arc::new(AgeEstimator::new()));
        Ok(Self(Arc::new(Shared {
            topology,
            ceilings,
            stamper,
            ages,
            link,
            stop: stop.clone(),
            _stop: stop.drop_guard(),
        })))
    }

    /// True while connected to a broker that is not blocking publishers.
    #[must_use]
    pub fn is_connected(&self) -> bool {
        self.session().is_ok()
    }

    /// Waits for a connection.
    ///
    /// # Errors
    /// `Unavailable` if there is none within `timeout`.
    pub async fn ready(&self, timeout: Duration) -> Result<(), Fault> {
        let mut link = self.0.link.clone();
        let up = link.wait_for(|link| matches!(link, Link::Up(session) if !session.ended.is_cancelled()));
        match tokio::time::timeout(timeout, up).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(error::away()),
        }
    }

    /// Returns the current in-flight counts, all of which are bounded.
    #[must_use]
    pub fn load(&self) -> Load {
        match &*self.0.link.borrow() {
            Link::Up(session) => session.publisher.load(),
            Link::Starting | Link::Down => Load::default(),
        }
    }

    fn session(&self) -> Result<Arc<Session>, Fault> {
        match &*self.0.link.borrow() {
            Link::Up(session) if session.ended.is_cancelled() => Err(error::away()),
            Link::Up(session) => match session.blocked() {
                Some(reason) => Err(error::blocked(&reason)),
                None => Ok(Arc::clone(session)),
            },
            Link::Starting | Link::Down => Err(error::away()),
        }
    }

    fn route(&self, to: Address) -> Route {
        let topology = &self.0.topology;
        match to {
            Address::Any(service) => {
                Route { exchange: topology.any(), key: name(service.to_owned()), mandatory: true }
            }
            Address::One(service, instance) => self.to_one(service, &instance.to_string()),
            Address::All(service) => {
                Route { exchange: topology.all(), key: name(service.to_owned()), mandatory: false }
            }
        }
    }

    fn to_one(&self, service: &str, instance: &str) -> Route {
        let key = name(format!("{service}.{instance}"));
        Route { exchange: self.0.topology.one(), key, mandatory: true }
    }
}

impl Transport for Amqp {
    fn send(&self, to: Address, parcel: Parcel) -> BoxFuture<'_, Result<Payload, Fault>> {
        async move {
            let session = self.session()?;
            let parcel = Parcel { cx: properties::shortened(&parcel.cx), ..parcel };
            let mut ceiling = self.0.ceilings.of(to.service(), parcel.method.as_str());
            let mut frame = frame::write_request(&parcel, ceiling)?;
            loop {
                let (to, last) =
                    self.send_leading_parts(&session, to, (&parcel.cx, parcel.want), frame).await?;
                let (method, cx, info) = (parcel.method.as_str(), &parcel.cx, RequestInfo::of(to, &parcel));
                let stamp = self.0.stamper.stamp();
                let request = Request { route: self.route(to), frame: last, stamp, method, cx };
                let sent = match session.publisher.send(info, request).await {
                    Err(Unanswered::Stuck(stuck)) => {
                        let route = self.to_one(to.service(), stuck.instance.as_str());
                        let frame = frame::write_request(&parcel, ceiling)?;
                        let stamp = self.0.stamper.stamp();
                        let request = Request { route, frame, stamp, method, cx };
                        session.publisher.send_hedge(stuck, info, request).await
                    }
                    Err(Unanswered::Fault(fault)) => Err(fault),
                    Ok(reply) => Ok(reply),
                };
                let fault = match sent {
                    Ok(reply) => return Ok(reply),
                    Err(fault) => fault,
                };
                let Some(lower) = schemas::lower(&fault, &parcel.body, ceiling) else { return Err(fault) };
                ceiling = lower;
                let Ok(older) = frame::write_request(&parcel, ceiling) else { return Err(fault) };
                frame = older;
            }
        }
        .boxed()
    }

    fn serve(&self, at: Endpoint, inbox: Inbox) -> BoxFuture<'_, Result<Serving, Fault>> {
        async move {
            inbox.ready(START_TIMEOUT).await?;
            let mount = Mount::new(at, inbox.clone(), Arc::clone(&self.0.ages), self.0.topology.clone());
            // Stop the consumer if this future is cancelled during start-up.
            let abandoned = mount.cancel_on_drop();
            let mounted = Arc::clone(&mount).start(self.0.link.clone());
            let mut link = self.0.link.clone();
            let disconnected = link.wait_for(|link| matches!(link, Link::Down));
            tokio::select! {
                biased;
                up = tokio::time::timeout(START_TIMEOUT, mounted) => {
                    if up.is_err() {
                        tracing::warn!(service = at.service, "queue setup is slow; continuing in the background");
                    }
                }
                _ = disconnected => tracing::warn!(service = at.service, "waiting for a broker connection"),
            }
            let transport = self.clone();
            let leave = move || {
                let left = mount.leave();
                async move {
                    left.await;
                    drop(transport);
                }
                .boxed()
            };
            drop(abandoned.disarm());
            Ok(Serving::new(at, inbox, Box::new(leave)))
        }
        .boxed()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.0.stop.cancel();
        let mut link = self.0.link.clone();
        // The sender is dropped when the connection task exits, which takes bounded time.
        async move { while link.changed().await.is_ok() {} }.boxed()
    }
}
