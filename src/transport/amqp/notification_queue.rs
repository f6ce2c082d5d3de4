//! Declares and binds the notification queues and their exchange, which other OpenStack services share.
//!
//! A new classic queue follows the setting `durable`. If the broker refuses transient queues, the queue is durable
//! anyway.
//!
//! oslo.messaging fails if a queue exists as another kind than it is configured for, and nothing on the broker says which
//! kind that is before the first such queue exists. It also fails if the exchange and its queue differ in durability.
//!
//! Invariants:
//! - An existing queue or exchange is used as it is.
//! - A missing queue is created only as the configured kind, or else as the kind of another notification queue.
//! - A missing exchange is created only after a queue exists, and is as durable as that queue.

use std::sync::atomic::{AtomicBool, Ordering};

use lapin::options::{ExchangeDeclareOptions, QueueBindOptions, QueueDeclareOptions};
use lapin::protocol::AMQPSoftError;
use lapin::types::{AMQPValue, FieldTable, ShortString};
use lapin::{Connection, ExchangeKind};
use parking_lot::Mutex;

use super::topology::{is, is_not_found};

/// The kind of a notification queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum QueueKind {
    /// On one broker node. It is made durable anyway if the broker refuses transient queues, as RabbitMQ 4.3 does.
    Classic {
        /// The queue survives a broker restart.
        durable: bool,
    },
    /// Replicated and durable.
    Quorum,
}

impl QueueKind {
    fn is_durable(self) -> bool {
        self != Self::Classic { durable: false }
    }
}

#[derive(Debug)]
pub(super) struct Queues {
    configured: Mutex<Option<QueueKind>>,
    /// The last queue that was found to exist.
    existing: Mutex<Option<ShortString>>,
    /// Whether an existing exchange was compared with its queue. Once is enough, since it only leads to a warning.
    compared: AtomicBool,
}

impl Queues {
    pub(super) const fn new(kind: Option<QueueKind>) -> Self {
        Self { configured: Mutex::new(kind), existing: Mutex::new(None), compared: AtomicBool::new(false) }
    }

    /// Binds those of the queues that exist or can be created safely, each with its name as the routing key. Returns
    /// false if the exchange is missing and cannot be created yet.
    pub(super) async fn bind(
        &self,
        connection: &Connection,
        exchange: &ShortString,
        queues: &[ShortString],
    ) -> lapin::Result<bool> {
        let queues = self.ensure_queues(connection, queues).await?;
        let exists = exchange_exists(connection, exchange).await?;
        let Some(first) = queues.first() else { return Ok(exists) };
        if !exists {
            self.declare_exchange(connection, exchange, first).await?;
        } else if !self.compared.swap(true, Ordering::Relaxed)
            && let Err(error) = self.declare_exchange(connection, exchange, first).await
        {
            tracing::debug!(%exchange, %error, "failed to compare the notification exchange with its queue");
        }
        let channel = connection.create_channel().await?;
        for queue in queues {
            let (options, arguments) = (QueueBindOptions::default(), FieldTable::default());
            channel.queue_bind(queue.clone(), exchange.clone(), queue.clone(), options, arguments).await?;
        }
        Ok(true)
    }

    /// Creates the missing queues if their kind is known, and returns those that exist now.
    async fn ensure_queues<'a>(
        &self,
        connection: &Connection,
        queues: &'a [ShortString],
    ) -> lapin::Result<Vec<&'a ShortString>> {
        let (mut found, mut missing) = (Vec::new(), Vec::new());
        for queue in queues {
            if queue_exists(connection, queue).await? {
                *self.existing.lock() = Some(queue.clone());
                found.push(queue);
            } else {
                missing.push(queue);
            }
        }
        for queue in missing {
            let Some(kind) = self.kind(connection).await? else { break };
            if let Err(error) = declare(connection, queue, kind).await {
                if error.to_string().contains("transient_nonexcl_queues") {
                    *self.configured.lock() = Some(QueueKind::Classic { durable: true });
                }
                return Err(error);
            }
            found.push(queue);
        }
        Ok(found)
    }

    /// Declares the exchange as the listeners of `queue` do.
    async fn declare_exchange(
        &self,
        connection: &Connection,
        exchange: &ShortString,
        queue: &ShortString,
    ) -> lapin::Result<()> {
        let configured = *self.configured.lock();
        let durable = match (is_durable(connection, queue).await, configured) {
            (Err(error), Some(kind)) if is(&error, AMQPSoftError::ACCESSREFUSED) => kind.is_durable(),
            (durable, _) => durable?,
        };
        let options = ExchangeDeclareOptions { durable, ..ExchangeDeclareOptions::default() };
        let channel = connection.create_channel().await?;
        match channel
            .exchange_declare(exchange.clone(), ExchangeKind::Topic, options, FieldTable::default())
            .await
        {
            Err(error) if is(&error, AMQPSoftError::PRECONDITIONFAILED) => {
                tracing::warn!(
                    %exchange, %queue, %error,
                    "notification exchange does not match its queue; if a listener fails to start, delete the exchange"
                );
                Ok(())
            }
            declared => declared,
        }
    }

    async fn kind(&self, connection: &Connection) -> lapin::Result<Option<QueueKind>> {
        let (configured, existing) = (*self.configured.lock(), self.existing.lock().clone());
        let (None, Some(existing)) = (configured, existing) else { return Ok(configured) };
        // Declaring it below must not create it.
        if !queue_exists(connection, &existing).await? {
            return Ok(None);
        }
        for kind in
            [QueueKind::Quorum, QueueKind::Classic { durable: true }, QueueKind::Classic { durable: false }]
        {
            match declare(connection, &existing, kind).await {
                Ok(false) => {}
                Ok(true) => return Ok(Some(kind)),
                Err(error) => {
                    *self.existing.lock() = None;
                    return Err(error);
                }
            }
        }
        Ok(None)
    }
}

/// Like the functions below, this uses a new channel, which a refusal closes.
async fn exchange_exists(connection: &Connection, exchange: &ShortString) -> lapin::Result<bool> {
    let passive = ExchangeDeclareOptions { passive: true, ..ExchangeDeclareOptions::default() };
    let channel = connection.create_channel().await?;
    match channel
        .exchange_declare(exchange.clone(), ExchangeKind::Topic, passive, FieldTable::default())
        .await
    {
        Err(error) if is_not_found(&error) => Ok(false),
        found => found.map(|()| true),
    }
}

async fn queue_exists(connection: &Connection, queue: &ShortString) -> lapin::Result<bool> {
    let passive = QueueDeclareOptions { passive: true, ..QueueDeclareOptions::default() };
    match connection
        .create_channel()
        .await?
        .queue_declare(queue.clone(), passive, FieldTable::default())
        .await
    {
        Err(error) if is_not_found(&error) => Ok(false),
        found => found.map(|_| true),
    }
}

/// Whether an existing queue is durable. AMQP has no query for that, but RabbitMQ compares durability before any
/// argument of a declaration, and names the first difference.
async fn is_durable(connection: &Connection, queue: &ShortString) -> lapin::Result<bool> {
    let channel = connection.create_channel().await?;
    match channel.queue_declare(queue.clone(), QueueDeclareOptions::durable(), FieldTable::default()).await {
        Err(error) if is(&error, AMQPSoftError::PRECONDITIONFAILED) => {
            Ok(!error.to_string().contains("inequivalent arg 'durable'"))
        }
        declared => declared.map(|_| true),
    }
}

/// Returns false if the queue exists with other settings.
async fn declare(connection: &Connection, queue: &ShortString, kind: QueueKind) -> lapin::Result<bool> {
    let mut arguments = FieldTable::default();
    if kind == QueueKind::Quorum {
        arguments.insert("x-queue-type".into(), AMQPValue::LongString("quorum".into()));
    }
    let options = QueueDeclareOptions { durable: kind.is_durable(), ..QueueDeclareOptions::default() };
    match connection.create_channel().await?.queue_declare(queue.clone(), options, arguments).await {
        Err(error) if is(&error, AMQPSoftError::PRECONDITIONFAILED) => Ok(false),
        declared => declared.map(|_| true),
    }
}
