//! Finds, declares and binds the listener's queues.
//!
//! The queue `TOPIC.info` and the exchanges belong to the publishers. oslo.messaging fails to publish if either exists
//! with other settings than its own, and it declares both before it publishes, so the listener waits for them.
//!
//! Invariants: whatever exists is used as it is. A queue that the listener creates is its own and durable.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use lapin::options::{ExchangeDeclareOptions, QueueBindOptions, QueueDeclareOptions};
use lapin::protocol::AMQPSoftError;
use lapin::types::{AMQPValue, FieldTable, ShortString};
use lapin::{Channel, Connection, ExchangeKind};
use ordain_config::{DeclareExchanges, SinkConfig};
use ordain_domain::service::problems::dead_letters;
use ordain_runtime::sync::backoff::Backoff;
use tokio::time::{sleep, timeout};

use super::Listener;
use crate::transport::amqp::topology::{is, is_not_found};

/// Timeout for one operation on the broker.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(10);
/// The permission that a declaration needs.
const CONFIGURE: &str = "configure permission on it";
/// Delays between checks for a missing queue or exchange.
pub(super) const POLL_DELAYS: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));

/// A queue to consume.
#[derive(Debug)]
pub(super) struct Subscription {
    pub(super) queue: String,
    /// Exchanges and routing keys.
    bindings: BTreeSet<(String, String)>,
}

/// One queue for a listener pool, and otherwise one per topic.
pub(super) fn subscriptions(config: &SinkConfig) -> Vec<Subscription> {
    let mut queues: BTreeMap<String, BTreeSet<(String, String)>> = BTreeMap::new();
    for handler in &config.handlers {
        for topic in &handler.notification_topics {
            let key = format!("{topic}.info");
            let queue = config.listener_pool_name.clone().unwrap_or_else(|| key.clone());
            queues.entry(queue).or_default().insert((handler.control_exchange.clone(), key));
        }
    }
    queues.into_iter().map(|(queue, bindings)| Subscription { queue, bindings }).collect()
}

/// A listener and its current connection.
#[derive(Debug, Clone, Copy)]
pub(super) struct Session<'a> {
    pub(super) listener: &'a Listener,
    pub(super) connection: &'a Connection,
}

impl Session<'_> {
    /// Declares the listener's own queues and makes the bindings that are possible now.
    pub(super) async fn prepare(self, subscriptions: &[Subscription]) -> Result<(), String> {
        if let Some(pool) = &self.listener.config.listener_pool_name {
            self.ensure_queue(pool, FieldTable::default()).await?;
        }
        for (queue, exchange) in self.bind(subscriptions).await? {
            tracing::info!(queue, exchange, "waiting for a publisher to declare the queue or exchange");
        }
        // Only a dead letter needs this queue, so a failure does not stop the other messages.
        if let Err(reason) = self.ensure_dead_letter_queue().await {
            tracing::warn!(reason, "failed to declare the dead-letter queue");
        }
        Ok(())
    }

    /// Repeats the bindings, because an exchange can appear, or be deleted and declared again, at any time. Also
    /// detects a broker that has stopped responding, and counts the dead letters.
    pub(super) async fn maintain(self, subscriptions: &[Subscription]) -> Result<Infallible, String> {
        let mut delays = POLL_DELAYS;
        loop {
            sleep(delays.next_delay()).await;
            self.bind(subscriptions).await?;
            self.count_dead_letters().await;
        }
    }

    /// A failure leaves the last count standing, and stops no message.
    async fn count_dead_letters(self) {
        let (queue, count) = (&self.dead_letter_queue(), &AtomicU32::new(0));
        let declare = |channel: Channel| async move {
            let options = QueueDeclareOptions { passive: true, ..QueueDeclareOptions::default() };
            let found = channel.queue_declare(short(queue), options, FieldTable::default()).await?;
            count.store(found.message_count(), Ordering::Relaxed);
            Ok(())
        };
        match self.attempt(&format!("counting the messages in {queue}"), CONFIGURE, declare).await {
            Ok(_) => {
                *self.listener.dead_letter_finding.lock() =
                    dead_letters::finding(queue, count.load(Ordering::Relaxed));
            }
            Err(reason) => tracing::debug!(reason, "failed to count the dead letters"),
        }
    }

    /// Returns the queue and exchange of each binding for which one of them is missing.
    async fn bind(self, subscriptions: &[Subscription]) -> Result<Vec<(&str, &str)>, String> {
        let mut missing = Vec::new();
        for Subscription { queue, bindings } in subscriptions {
            for (exchange, key) in bindings {
                self.ensure_exchange(exchange).await?;
                let bind = |channel: Channel| async move {
                    let (options, arguments) = (QueueBindOptions::default(), FieldTable::default());
                    channel.queue_bind(short(queue), short(exchange), short(key), options, arguments).await
                };
                let permission = "write permission on the queue and the read permission on the exchange";
                if !self.attempt(&format!("binding {queue} to {exchange}"), permission, bind).await? {
                    missing.push((queue.as_str(), exchange.as_str()));
                }
            }
        }
        Ok(missing)
    }

    /// Declares a missing exchange, if the configuration says how.
    async fn ensure_exchange(self, name: &str) -> Result<(), String> {
        let durable = match self.listener.config.declare_exchanges {
            DeclareExchanges::Never => return Ok(()),
            DeclareExchanges::Transient => false,
            DeclareExchanges::Durable => true,
        };
        for passive in [true, false] {
            let options = ExchangeDeclareOptions { passive, durable, ..ExchangeDeclareOptions::default() };
            let declare = |channel: Channel| async move {
                channel
                    .exchange_declare(short(name), ExchangeKind::Topic, options, FieldTable::default())
                    .await
            };
            if self.attempt(&format!("declaring the exchange {name}"), CONFIGURE, declare).await? {
                break;
            }
        }
        Ok(())
    }

    pub(super) fn dead_letter_queue(self) -> String {
        let Listener { config, broker, .. } = self.listener;
        let default = || format!("{}.sink.dead_letter", broker.exchange_prefix);
        config.dead_letter_queue.clone().unwrap_or_else(default)
    }

    pub(super) async fn ensure_dead_letter_queue(self) -> Result<(), String> {
        let mut arguments = FieldTable::default();
        let length = self.listener.config.dead_letter_length;
        arguments.insert("x-max-length".into(), AMQPValue::LongLongInt(length.into()));
        self.ensure_queue(&self.dead_letter_queue(), arguments).await
    }

    pub(super) async fn queue_exists(self, name: &str) -> Result<bool, String> {
        let options = QueueDeclareOptions { passive: true, ..QueueDeclareOptions::default() };
        self.declare_queue(name, options, FieldTable::default()).await
    }

    async fn ensure_queue(self, name: &str, mut arguments: FieldTable) -> Result<(), String> {
        if self.listener.broker.quorum_queues {
            arguments.insert("x-queue-type".into(), AMQPValue::LongString("quorum".into()));
        }
        let options = QueueDeclareOptions { durable: true, ..QueueDeclareOptions::default() };
        if self.queue_exists(name).await? || self.declare_queue(name, options, arguments).await? {
            return Ok(());
        }
        Err(format!("the queue {name} is on a broker node that is down"))
    }

    async fn declare_queue(
        self,
        name: &str,
        options: QueueDeclareOptions,
        arguments: FieldTable,
    ) -> Result<bool, String> {
        let declare = |channel: Channel| async move {
            channel.queue_declare(short(name), options, arguments).await.map(drop)
        };
        self.attempt(&format!("declaring the queue {name}"), CONFIGURE, declare).await
    }

    /// Runs `operation` on a channel of its own, since a refusal closes the channel. Returns false for `NOT_FOUND`.
    async fn attempt<F: Future<Output = lapin::Result<()>>>(
        self,
        what: &str,
        permission: &str,
        operation: impl FnOnce(Channel) -> F,
    ) -> Result<bool, String> {
        permitted(what, permission, async {
            let channel = self.connection.create_channel().await?;
            match operation(channel.clone()).await {
                Ok(()) => channel.close(200, "done".into()).await.map(|()| true),
                Err(error) if is_not_found(&error) => Ok(false),
                Err(error) => Err(error),
            }
        })
        .await
    }
}

/// Limits the time of an operation and names it in the error.
pub(super) async fn bounded<T>(
    what: &str,
    work: impl Future<Output = lapin::Result<T>>,
) -> Result<T, String> {
    match timeout(OPERATION_TIMEOUT, work).await {
        Ok(done) => done.map_err(|error| format!("{what}: {error}")),
        Err(_elapsed) => Err(format!("{what}: timed out")),
    }
}

/// Like [`bounded`], and a refusal names the `permission`, which RabbitMQ 3 leaves out.
pub(super) async fn permitted<T>(
    what: &str,
    permission: &str,
    work: impl Future<Output = lapin::Result<T>>,
) -> Result<T, String> {
    let explained = async {
        match work.await {
            Err(error) if is(&error, AMQPSoftError::ACCESSREFUSED) => {
                Ok(Err(format!("{what}: the broker user needs the {permission}: {error}")))
            }
            done => done.map(Ok),
        }
    };
    bounded(what, explained).await?
}

/// The configuration limits the length of all names.
pub(super) fn short(name: &str) -> ShortString {
    ShortString::try_new(name).unwrap_or_default()
}
