//! Builds the configured notification publisher.

use std::sync::Arc;

use ordain_config::{NotificationDriver, Settings};

use crate::actors::producer::{AmqpPublisher, LogPublisher, NotificationPublisher, OutboxSettings};
use crate::transport::amqp::{Destination, Notifier, QueueKind};

/// Returns `None` for the `noop` driver. Does not connect yet.
pub(super) fn open(config: &Settings) -> Option<OutboxSettings> {
    let notifications = &config.notifications;
    let amqp = |enveloped| {
        let mut broker = config.transport.amqp.clone();
        if !notifications.urls.is_empty() {
            broker.urls.clone_from(&notifications.urls);
        }
        let to = Destination {
            exchange: notifications.exchange.clone(),
            topics: notifications.topics.clone(),
            durable: notifications.durable,
        };
        let kind =
            |quorum| if quorum { QueueKind::Quorum } else { QueueKind::Classic { durable: to.durable } };
        let kind = config.notifications.quorum_queue.map(kind);
        Arc::new(AmqpPublisher::new(Notifier::new(broker, to).creating(kind), enveloped))
    };
    let outlet: Arc<dyn NotificationPublisher> = match notifications.driver {
        NotificationDriver::Noop => return None,
        NotificationDriver::MessagingV2 => amqp(true),
        NotificationDriver::Messaging => amqp(false),
        NotificationDriver::Log => Arc::new(LogPublisher),
    };
    Some(OutboxSettings { outlet, interval: notifications.interval, batch_size: notifications.batch_size })
}
