//! Names and declarations of exchanges and queues.
//!
//! ```text
//! any instance    PREFIX.any ─────── SERVICE ──────────> queue PREFIX.SERVICE, shared by all instances
//! one instance    PREFIX.one ─────── SERVICE.INSTANCE ─> exchange PREFIX.SERVICE.INSTANCE ─> its exclusive queue
//! all instances   PREFIX.all ─────── SERVICE ──────────> the same per-instance exchanges
//! presence        (no messages)                          queue PREFIX.SERVICE.here, one consumer per instance
//! dead letters    PREFIX.dead ─────────────────────────> queue PREFIX.dead
//! ```
//!
//! With Khepri, the queues of a broker node that is down keep their names and bindings, and cannot be deleted. An
//! instance that reconnects therefore declares a queue with a new name, and replaces its exchange to drop the old route.
//!
//! Invariants:
//! - Every queue is durable or exclusive, as RabbitMQ 4.3 requires.
//! - Queues are bounded in length and bytes. Any process that needs a missing one declares it.
//! - A classic shared queue outlives its last consumer for a grace period, so that unfinished work reaches the next
//!   one. A quorum queue never expires, because deleting one while a member is down can break its successor.
//! - A queue declared with different settings is used as it is, which allows rolling configuration changes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use lapin::options::{
    ExchangeBindOptions, ExchangeDeclareOptions, ExchangeDeleteOptions, QueueBindOptions, QueueDeclareOptions,
};
use lapin::protocol::{AMQPErrorKind, AMQPSoftError};
use lapin::types::{AMQPValue, FieldTable, ShortString};
use lapin::{Channel, ErrorKind, ExchangeKind};
use ordain_config::AmqpConfig;
use parking_lot::Mutex;

use crate::transport::address::Endpoint;

const MAX_QUEUE_BYTES: i64 = 256 * 1024 * 1024;
/// The oldest dead letters are dropped beyond this number.
const MAX_DEAD_LETTERS: i64 = 10_000;
const DEAD_LETTER_TTL: Duration = Duration::from_secs(7 * 86_400);

#[derive(Debug, Clone)]
pub(super) struct Topology {
    prefix: String,
    quorum: bool,
    length: u32,
    grace: Duration,
    /// Queues that already exist with different limits, and are declared passively.
    mismatched: Arc<Mutex<BTreeSet<ShortString>>>,
}

impl Topology {
    pub(super) fn new(config: &AmqpConfig) -> Self {
        Self {
            prefix: config.exchange_prefix.clone(),
            quorum: config.quorum_queues,
            length: config.queue_length,
            grace: config.queue_grace,
            mismatched: Arc::default(),
        }
    }

    pub(super) const fn quorum(&self) -> bool {
        self.quorum
    }

    /// The queue shared by the instances of a service.
    pub(super) fn shared(&self, service: &str) -> ShortString {
        name(format!("{}.{service}", self.prefix))
    }

    /// The presence queue. Its consumer count is the number of live instances.
    pub(super) fn here(&self, service: &str) -> ShortString {
        name(format!("{}.{service}.here", self.prefix))
    }

    /// The exchange of one instance, and the first of its private queues.
    pub(super) fn own(&self, at: Endpoint) -> ShortString {
        name(format!("{}.{}", self.prefix, Self::key(at)))
    }

    /// The routing key of one instance.
    pub(super) fn key(at: Endpoint) -> String {
        format!("{}.{}", at.service, at.instance)
    }

    /// The exchange for messages to any instance of a service.
    pub(super) fn any(&self) -> ShortString {
        name(format!("{}.any", self.prefix))
    }

    /// The exchange for messages to a specific instance.
    pub(super) fn one(&self) -> ShortString {
        name(format!("{}.one", self.prefix))
    }

    /// The exchange for fanouts.
    pub(super) fn all(&self) -> ShortString {
        name(format!("{}.all", self.prefix))
    }

    /// The name of the dead-letter exchange and queue.
    pub(super) fn dead(&self) -> ShortString {
        name(format!("{}.dead", self.prefix))
    }

    /// Declares the exchanges.
    pub(super) async fn declare(&self, channel: &Channel) -> lapin::Result<()> {
        let durable = ExchangeDeclareOptions { durable: true, ..ExchangeDeclareOptions::default() };
        for exchange in [self.any(), self.one(), self.all(), self.dead()] {
            channel.exchange_declare(exchange, ExchangeKind::Direct, durable, FieldTable::default()).await?;
        }
        Ok(())
    }

    /// Declares the dead-letter queue. If it is a classic queue whose node is down, this blocks or closes the channel.
    pub(super) async fn declare_dead(&self, channel: &Channel) -> lapin::Result<()> {
        let mut limits = FieldTable::default();
        limits.insert("x-max-length".into(), AMQPValue::LongLongInt(MAX_DEAD_LETTERS));
        limits.insert("x-max-length-bytes".into(), AMQPValue::LongLongInt(MAX_QUEUE_BYTES));
        limits.insert("x-message-ttl".into(), millis(DEAD_LETTER_TTL));
        self.declare_common(channel, self.dead(), limits).await?;
        self.bind(channel, self.dead(), self.dead(), self.dead()).await
    }

    /// Declares the presence queue and returns its consumer count.
    pub(super) async fn declare_presence(&self, channel: &Channel, service: &str) -> lapin::Result<u32> {
        Ok(self
            .declare_common(channel, self.here(service), self.limits(!self.quorum))
            .await?
            .consumer_count())
    }

    /// Declares a queue that other processes also declare. If it exists with different limits, the broker closes the
    /// channel and the next attempt is passive.
    async fn declare_common(
        &self,
        channel: &Channel,
        queue: ShortString,
        mut limits: FieldTable,
    ) -> lapin::Result<lapin::Queue> {
        if self.quorum {
            limits.insert("x-queue-type".into(), AMQPValue::LongString("quorum".into()));
        }
        let passive = self.mismatched.lock().contains(&queue);
        let options = QueueDeclareOptions { passive, durable: true, ..QueueDeclareOptions::default() };
        let declared = channel.queue_declare(queue.clone(), options, limits).await;
        match &declared {
            Err(error) if is(error, AMQPSoftError::PRECONDITIONFAILED) => {
                tracing::warn!(%queue, "queue exists with different limits; using it as it is");
                self.mismatched.lock().insert(queue);
            }
            Err(error) if passive && is_not_found(error) => {
                self.mismatched.lock().remove(&queue);
            }
            _ => {}
        }
        declared
    }

    /// Declares the shared queue and a new private queue for an instance, and returns the name of the latter.
    /// `attempt` counts the earlier calls for this instance.
    pub(super) async fn declare_instance(
        &self,
        channel: &Channel,
        at: Endpoint,
        attempt: u64,
    ) -> lapin::Result<ShortString> {
        self.declare_common(channel, self.shared(at.service), self.limits(!self.quorum)).await?;
        let mut own = self.own(at);
        if attempt > 0 {
            self.unbind_instance(channel, at).await?;
            own = name(format!("{own}.{attempt}"));
        }
        let options =
            QueueDeclareOptions { exclusive: true, auto_delete: true, ..QueueDeclareOptions::default() };
        channel.queue_declare(own.clone(), options, self.limits(true)).await?;
        Ok(own)
    }

    /// Fails if the instance's exchange does not exist.
    pub(super) async fn check_own_exchange(&self, channel: &Channel, at: Endpoint) -> lapin::Result<()> {
        let passive = ExchangeDeclareOptions { passive: true, ..ExchangeDeclareOptions::default() };
        channel.exchange_declare(self.own(at), ExchangeKind::Fanout, passive, FieldTable::default()).await
    }

    /// Binds the shared queue, and the instance's private queue `own`. Its exchange is deleted with that queue.
    pub(super) async fn bind_instance(
        &self,
        channel: &Channel,
        at: Endpoint,
        own: &ShortString,
    ) -> lapin::Result<()> {
        self.bind_shared(channel, at.service).await?;
        let options = ExchangeDeclareOptions { auto_delete: true, ..ExchangeDeclareOptions::default() };
        channel.exchange_declare(self.own(at), ExchangeKind::Fanout, options, FieldTable::default()).await?;
        self.bind(channel, own.clone(), self.own(at), ShortString::default()).await?;
        for (source, key) in [(self.one(), Self::key(at)), (self.all(), at.service.to_owned())] {
            let options = ExchangeBindOptions::default();
            channel.exchange_bind(self.own(at), source, name(key), options, FieldTable::default()).await?;
        }
        Ok(())
    }

    pub(super) async fn bind_shared(&self, channel: &Channel, service: &str) -> lapin::Result<()> {
        self.bind(channel, self.shared(service), self.any(), name(service.to_owned())).await
    }

    pub(super) async fn unbind_shared(&self, channel: &Channel, service: &str) -> lapin::Result<()> {
        let key = name(service.to_owned());
        channel.queue_unbind(self.shared(service), self.any(), key, FieldTable::default()).await
    }

    /// Removes all routes to the instance's private queues.
    pub(super) async fn unbind_instance(&self, channel: &Channel, at: Endpoint) -> lapin::Result<()> {
        channel.exchange_delete(self.own(at), ExchangeDeleteOptions::default()).await
    }

    async fn bind(
        &self,
        channel: &Channel,
        queue: ShortString,
        exchange: ShortString,
        key: ShortString,
    ) -> lapin::Result<()> {
        channel.queue_bind(queue, exchange, key, QueueBindOptions::default(), FieldTable::default()).await
    }

    fn limits(&self, expires: bool) -> FieldTable {
        let mut limits = FieldTable::default();
        limits.insert("x-max-length".into(), AMQPValue::LongLongInt(i64::from(self.length)));
        limits.insert("x-max-length-bytes".into(), AMQPValue::LongLongInt(MAX_QUEUE_BYTES));
        limits.insert("x-overflow".into(), AMQPValue::LongString("reject-publish".into()));
        if expires {
            // The virtual host's default type may be quorum. To the broker this equals a classic queue without a type.
            limits.insert("x-queue-type".into(), AMQPValue::LongString("classic".into()));
            limits.insert("x-expires".into(), millis(self.grace));
        }
        limits
    }
}

pub(super) fn is_not_found(error: &lapin::Error) -> bool {
    is(error, AMQPSoftError::NOTFOUND)
}

pub(super) fn is(error: &lapin::Error, kind: AMQPSoftError) -> bool {
    matches!(error.kind(), ErrorKind::ProtocolError(error) if *error.kind() == AMQPErrorKind::from(kind))
}

fn millis(duration: Duration) -> AMQPValue {
    AMQPValue::LongLongInt(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX))
}

/// Converts a name for the broker. It always fits, because prefixes are at most 64 bytes and service names are short.
pub(super) fn name(text: String) -> ShortString {
    ShortString::try_new(text).unwrap_or_default()
}
