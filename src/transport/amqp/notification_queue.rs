//! Binds the notification queues, which other OpenStack services share.
//!
//! oslo.messaging fails if a queue exists as another kind than it is configured for, and nothing on the broker says which
//! kind that is before the first such queue exists.
//!
//! Invariants: an existing queue is used as it is. A missing one is created only as the configured kind, or else as the
//! kind of another notification queue.

use lapin::Connection;
use lapin::options::{QueueBindOptions, QueueDeclareOptions};
use lapin::protocol::AMQPSoftError;
use lapin::types::{AMQPValue, FieldTable, ShortString};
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

#[derive(Debug)]
pub(super) struct Queues {
    configured: Mutex<Option<QueueKind>>,
    /// The last queue that was found to exist.
    existing: Mutex<Option<ShortString>>,
}

impl Queues {
    pub(super) const fn new(kind: Option<QueueKind>) -> Self {
        Self { configured: Mutex::new(kind), existing: Mutex::new(None) }
    }

    /// Binds those of the queues that exist or can be created safely, each with its name as the routing key.
    pub(super) async fn bind(
        &self,
        connection: &Connection,
        exchange: &ShortString,
        queues: &[ShortString],
    ) -> lapin::Result<()> {
        let mut missing = Vec::new();
        for queue in queues {
            if bind_existing(connection, exchange, queue).await? {
                *self.existing.lock() = Some(queue.clone());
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
            bind_existing(connection, exchange, queue).await?;
        }
        Ok(())
    }

    async fn kind(&self, connection: &Connection) -> lapin::Result<Option<QueueKind>> {
        let (configured, existing) = (*self.configured.lock(), self.existing.lock().clone());
        let (None, Some(existing)) = (configured, existing) else { return Ok(configured) };
        // Declaring it below must not create it.
        let passive = QueueDeclareOptions { passive: true, ..QueueDeclareOptions::default() };
        match connection
            .create_channel()
            .await?
            .queue_declare(existing.clone(), passive, FieldTable::default())
            .await
        {
            Err(error) if is_not_found(&error) => return Ok(None),
            found => drop(found?),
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

/// Returns false if the queue does not exist. Like [`declare`], it uses a new channel, which a refusal closes.
async fn bind_existing(
    connection: &Connection,
    exchange: &ShortString,
    queue: &ShortString,
) -> lapin::Result<bool> {
    let (channel, options) = (connection.create_channel().await?, QueueBindOptions::default());
    match channel
        .queue_bind(queue.clone(), exchange.clone(), queue.clone(), options, FieldTable::default())
        .await
    {
        Err(error) if is_not_found(&error) => Ok(false),
        bound => bound.map(|()| true),
    }
}

/// Returns false if the queue exists with other settings.
async fn declare(connection: &Connection, queue: &ShortString, kind: QueueKind) -> lapin::Result<bool> {
    let mut arguments = FieldTable::default();
    if kind == QueueKind::Quorum {
        arguments.insert("x-queue-type".into(), AMQPValue::LongString("quorum".into()));
    }
    let durable = kind != QueueKind::Classic { durable: false };
    let options = QueueDeclareOptions { durable, ..QueueDeclareOptions::default() };
    match connection.create_channel().await?.queue_declare(queue.clone(), options, arguments).await {
        Err(error) if is(&error, AMQPSoftError::PRECONDITIONFAILED) => Ok(false),
        declared => declared.map(|_| true),
    }
}
