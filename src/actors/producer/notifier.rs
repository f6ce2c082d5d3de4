//! Publishes notifications from the outbox to AMQP or the log.
//!
//! The producer that holds the first shard does this. It has central read and delete the notifications under that
//! shard's fencing token.
//!
//! Invariants: delivery is at least once, because a notification is deleted only after it was sent. A zone's
//! notifications are sent in order.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use ordain_domain::ids::ZoneId;
use serde_json::json;
use uuid::Uuid;

use super::ownership::Ownership;
use super::tasks::singleton_token;
use crate::actors::central::api::Central;
use crate::actors::central::api::outbox::{ForgetNotifications, Notification, Priority, TakeNotifications};
use crate::actors::reconcile::Next;
use crate::transport::amqp::{Notifier, Outgoing};
use crate::transport::{Cx, Fault, ServiceRef};

/// A notification publisher.
#[async_trait]
pub(crate) trait NotificationPublisher: Send + Sync + Debug + 'static {
    /// Sends `notifications`. Returns the IDs confirmed as sent, and the error if any were not.
    async fn send(&self, notifications: Vec<Notification>) -> (Vec<i64>, Option<String>);
}

/// Settings for publishing the outbox.
#[derive(Debug, Clone)]
pub(crate) struct OutboxSettings {
    /// The publisher.
    pub outlet: Arc<dyn NotificationPublisher>,
    /// Interval between polls of the outbox.
    pub interval: Duration,
    /// Maximum notifications per priority in one batch.
    pub batch_size: u32,
}

/// Publishes notifications over AMQP.
#[derive(Debug)]
pub(crate) struct AmqpPublisher {
    notifier: Notifier,
    enveloped: bool,
}

impl AmqpPublisher {
    /// Publishes through `notifier`. `enveloped` wraps messages in the oslo.messaging 2.0 envelope.
    #[must_use]
    pub(crate) const fn new(notifier: Notifier, enveloped: bool) -> Self {
        Self { notifier, enveloped }
    }
}

#[async_trait]
impl NotificationPublisher for AmqpPublisher {
    async fn send(&self, notifications: Vec<Notification>) -> (Vec<i64>, Option<String>) {
        let outgoing = |notification: Notification| Outgoing {
            id: notification.id,
            // Errors need no ordering, so each gets its own key.
            lane: match notification.priority {
                Priority::Info => notification.zone.map(ZoneId::uuid),
                Priority::Error => Some(Uuid::from_u128(notification.id.unsigned_abs().into())),
            },
            priority: notification.priority.as_str(),
            body: if self.enveloped { enveloped(&notification.body) } else { notification.body },
        };
        let messages: Vec<Outgoing> = notifications.into_iter().map(outgoing).collect();
        self.notifier.publish(&messages).await
    }
}

fn enveloped(message: &str) -> String {
    json!({ "oslo.version": "2.0", "oslo.message": message }).to_string()
}

/// Writes notifications to the log.
#[derive(Debug)]
pub(crate) struct LogPublisher;

#[async_trait]
impl NotificationPublisher for LogPublisher {
    async fn send(&self, notifications: Vec<Notification>) -> (Vec<i64>, Option<String>) {
        for notification in &notifications {
            tracing::info!(target: "ordain::notifications", body = notification.body, "notification");
        }
        (notifications.iter().map(|notification| notification.id).collect(), None)
    }
}

/// The periodic task that drains the outbox.
#[derive(Debug)]
pub(super) struct Outbox {
    pub(super) ownership: Ownership,
    pub(super) central: ServiceRef<Central>,
    pub(super) emission: OutboxSettings,
}

impl Outbox {
    pub(super) async fn pass(&self, cx: &Cx) -> Result<Next, Fault> {
        let work = self.ownership.begin().await;
        let Some(token) = singleton_token(&work) else { return Ok(Next::AtTick) };
        loop {
            let take = TakeNotifications { token, limit: self.emission.batch_size };
            let waiting = self.central.call(cx, take).await?;
            if waiting.is_empty() {
                return Ok(Next::AtTick);
            }
            let (ids, failure) = self.emission.outlet.send(waiting).await;
            tracing::debug!(sent = ids.len(), "notifications sent");
            let has_sent = !ids.is_empty();
            if has_sent {
                self.central.call(cx, ForgetNotifications { token, ids }).await?;
            }
            // Continue while there is progress, so that failing notifications do not block the others.
            match failure {
                Some(reason) if !has_sent || cx.is_expired() => {
                    let message = format!("failed to publish notifications: {reason}");
                    return Err(Fault::unavailable("notifications_wait", message));
                }
                None if cx.is_expired() => return Ok(Next::AtTick),
                _ => {}
            }
        }
    }
}
