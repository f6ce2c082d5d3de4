//! Declares and consumes the queues of one service instance, across reconnects.
//!
//! Invariants:
//! - After losing the connection, the channel or a queue, everything is set up again until the instance shuts down.
//! - Bindings that an operator deletes are restored periodically.
//! - A queue has a consumer before it is bound.
//! - Messages are offered to the inbox in arrival order.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use lapin::options::{BasicCancelOptions, BasicConsumeOptions, BasicQosOptions};
use lapin::types::{FieldTable, ShortString};
use lapin::{Channel, Consumer};
use ordain_runtime::sync::spawn::spawn_boxed;
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::age::AgeEstimator;
use super::connection::{Link, Session};
use super::handling::{DeliveryHandler, Queue};
use super::presence::Presence;
use super::shutdown::{Shutdown, buffered};
use super::topology::Topology;
use crate::transport::address::Endpoint;
use crate::transport::inbox::Inbox;

/// Delay before the queues are declared again.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// Interval at which exchanges and bindings are declared again.
const REBIND_INTERVAL: Duration = Duration::from_secs(5);
/// Timeout for declaring and binding the queues of an instance.
const SETUP_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for declaring the dead-letter queue.
const DEAD_LETTER_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for a graceful shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// The consumer of one service instance.
#[derive(Debug)]
pub(super) struct Mount {
    at: Endpoint,
    inbox: Inbox,
    ages: Arc<AgeEstimator>,
    topology: Topology,
    leaving: CancellationToken,
    up: watch::Sender<bool>,
    left: CancellationToken,
}

/// The channels and consumers of one instance on one connection.
struct Consumers<'a> {
    channel: Channel,
    confirm_channel: Channel,
    here: Presence<'a>,
    shared: Consumer,
    own: Consumer,
}

impl Mount {
    pub(super) fn new(at: Endpoint, inbox: Inbox, ages: Arc<AgeEstimator>, topology: Topology) -> Arc<Self> {
        let (leaving, left) = (CancellationToken::new(), CancellationToken::new());
        Arc::new(Self { at, inbox, ages, topology, leaving, up: watch::Sender::new(false), left })
    }

    /// Starts consuming. The future resolves when the instance can first receive messages.
    pub(super) fn start(self: Arc<Self>, link: watch::Receiver<Link>) -> BoxFuture<'static, ()> {
        let mut up = self.up.subscribe();
        drop(spawn_boxed(self.run(link)));
        async move {
            drop(up.wait_for(|up| *up).await);
        }
        .boxed()
    }

    /// Returns a guard that stops the consumer when dropped.
    pub(super) fn cancel_on_drop(&self) -> DropGuard {
        self.leaving.clone().drop_guard()
    }

    /// Stops consuming. No new message is started after this call. The future resolves when shutdown is complete.
    pub(super) fn leave(&self) -> BoxFuture<'static, ()> {
        self.leaving.cancel();
        self.left.clone().cancelled_owned().boxed()
    }

    async fn run(self: Arc<Self>, mut link: watch::Receiver<Link>) {
        let _left = self.left.clone().drop_guard();
        for attempt in (0..).take_while(|_| !self.leaving.is_cancelled()) {
            let session = tokio::select! {
                session = next(&mut link) => session,
                () = self.leaving.cancelled() => return,
            };
            let Some(session) = session else { return };
            let service = self.at.service;
            let consumed = match tokio::time::timeout(SETUP_TIMEOUT, self.set_up(&session, attempt)).await {
                Ok(Ok(consumers)) => self.consume_on(&session, consumers).await,
                Ok(Err(error)) => Err(error),
                Err(_elapsed) => {
                    let queue = self.topology.shared(service);
                    tracing::warn!(service, %queue, "timed out declaring queues; a broker node may be down");
                    Ok(())
                }
            };
            if let Err(error) = consumed {
                tracing::warn!(service, %error, "consumer failed; declaring its queues again");
            }
            self.up.send_replace(false);
            tokio::select! {
                () = tokio::time::sleep(RETRY_DELAY) => {}
                () = self.leaving.cancelled() => {}
            }
        }
    }

    /// Declares, consumes and binds the instance's queues.
    async fn set_up<'a>(&'a self, session: &'a Session, attempt: u64) -> lapin::Result<Consumers<'a>> {
        let (channel, confirm_channel) = (session.channel().await?, session.confirming().await?);
        let prefetch = u16::try_from(self.inbox.permits()).unwrap_or(u16::MAX);
        channel.basic_qos(prefetch, BasicQosOptions::default()).await?;
        self.topology.declare(&channel).await?;
        let here = Presence::start(session, &self.topology, self.at.service);
        let (here, ()) = tokio::join!(here, self.declare_dead_letters(session));
        let own_queue = self.topology.declare_instance(&channel, self.at, attempt).await?;
        let own = self.consume(&channel, own_queue.clone()).await?;
        let shared = self.consume(&channel, self.topology.shared(self.at.service)).await?;
        self.topology.bind_instance(&channel, self.at, &own_queue).await?;
        Ok(Consumers { channel, confirm_channel, here, shared, own })
    }

    /// Consumes on this connection until an error occurs or the instance shuts down.
    async fn consume_on(&self, session: &Session, consumers: Consumers<'_>) -> lapin::Result<()> {
        let Consumers { channel, confirm_channel, mut here, mut shared, mut own } = consumers;
        let handler = DeliveryHandler::new(
            &channel,
            &confirm_channel,
            self.at,
            &self.inbox,
            &self.ages,
            &self.topology,
            &self.leaving,
        );
        self.up.send_replace(true);
        let consuming = async {
            let mut rebinding = pin!(self.rebind_periodically(session, own.queue()));
            let mut present = pin!(here.keep());
            let mut acks = pin!(handler.run_acks());
            // Create these futures once instead of for every delivery.
            let mut leaves = pin!(self.leaving.cancelled());
            let mut ended = pin!(session.ended.cancelled());
            let mut broken = pin!(handler.broken());
            loop {
                let (queue, next) = tokio::select! {
                    biased;
                    () = &mut leaves => return Ok(true),
                    () = &mut ended => return Ok(false),
                    () = &mut broken => return Ok(false),
                    next = shared.next() => (Queue::Shared, next),
                    next = own.next() => (Queue::Own, next),
                    () = &mut acks => return Ok(false),
                    () = &mut rebinding => return Ok(false),
                    () = &mut present => return Ok(false),
                };
                match next {
                    Some(delivery) => handler.take(delivery?, queue),
                    // The queue was deleted or the channel closed.
                    None => return Ok(false),
                }
            }
        };
        let leaving: lapin::Result<bool> = consuming.await;
        if !matches!(leaving, Ok(true)) {
            let rest = async {
                // Handle buffered deliveries here. The broker does not redeliver them while the channel is open.
                for (consumer, queue) in [(&mut shared, Queue::Shared), (&mut own, Queue::Own)] {
                    if channel.basic_cancel(consumer.tag(), BasicCancelOptions::default()).await.is_ok() {
                        buffered(consumer).into_iter().for_each(|delivery| handler.take(delivery, queue));
                    }
                }
                handler.finish_acks().await;
            };
            tokio::select! {
                _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, rest) => {}
                () = session.ended.cancelled() => {}
            }
            return leaving.map(drop);
        }
        let (at, topology) = (self.at, &self.topology);
        let graceful = Shutdown {
            at,
            topology,
            channel: &channel,
            confirm_channel: &confirm_channel,
            handler: &handler,
        };
        let graceful = async {
            handler.finish_acks().await;
            graceful.run(here, shared, own).await
        };
        match tokio::time::timeout(SHUTDOWN_TIMEOUT, graceful).await {
            Ok(done) => done,
            Err(_elapsed) => Ok(()),
        }
    }

    /// Periodically restores exchanges and bindings, whose deletion the broker does not signal. Uses a channel of its
    /// own, because binding blocks while the brokers elect a leader. Never returns.
    async fn rebind_periodically(&self, session: &Session, own: ShortString) {
        let mut cached = None;
        loop {
            tokio::time::sleep(REBIND_INTERVAL).await;
            let rebinding = async {
                let channel = match cached.take() {
                    Some(channel) => channel,
                    None => session.channel().await?,
                };
                self.topology.declare(&channel).await?;
                self.topology.bind_instance(&channel, self.at, &own).await?;
                lapin::Result::Ok(channel)
            };
            let rebound = rebinding.await;
            cached = rebound.inspect_err(|error| tracing::debug!(%error, "failed to restore bindings")).ok();
            self.declare_dead_letters(session).await;
        }
    }

    /// Declares the dead-letter queue, best effort, on a separate channel and with a short timeout.
    async fn declare_dead_letters(&self, session: &Session) {
        let declaring = async {
            let channel = session.channel().await?;
            self.topology.declare_dead(&channel).await?;
            channel.close(200, "declared".into()).await
        };
        match tokio::time::timeout(DEAD_LETTER_TIMEOUT, declaring).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::debug!(%error, "failed to declare the dead-letter queue"),
            Err(_elapsed) => tracing::debug!("timed out declaring the dead-letter queue"),
        }
    }

    async fn consume(&self, channel: &Channel, queue: ShortString) -> lapin::Result<Consumer> {
        let (options, none) = (BasicConsumeOptions::default(), FieldTable::default());
        channel.basic_consume(queue, ShortString::default(), options, none).await
    }
}

/// Waits for a live connection. Returns `None` once the transport is closed.
async fn next(link: &mut watch::Receiver<Link>) -> Option<Arc<Session>> {
    let works = |link: &Link| matches!(link, Link::Up(session) if !session.ended.is_cancelled());
    match &*link.wait_for(works).await.ok()? {
        Link::Up(session) => Some(Arc::clone(session)),
        Link::Starting | Link::Down => None,
    }
}
