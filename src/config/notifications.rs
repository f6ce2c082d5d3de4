//! `[notifications]`: event notification settings. Notifications are disabled by default.

use std::time::Duration;

use super::BrokerUrl;
use super::parse::reader::Section;
use super::parse::setting::choices;

choices! {
    /// How notifications are sent.
    NotificationDriver {
        /// Notifications are disabled.
        Noop = "noop",
        /// Over AMQP, in the oslo.messaging 2.0 envelope.
        MessagingV2 = "messagingv2",
        /// Over AMQP, without an envelope.
        Messaging = "messaging",
        /// As log lines.
        Log = "log",
    } later { "routing" }
}

choices! {
    /// The payload format of notifications.
    PayloadFormat {
        /// The object after the change.
        Default = "default",
        /// One notification per changed field, with the old and new value.
        Audit = "audit",
    } later {}
}

/// `[notifications]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotificationsConfig {
    /// Notification driver. messagingv2: AMQP with the oslo.messaging 2.0 envelope; messaging: AMQP without an
    /// envelope; log: write to the log; noop: disabled.
    pub driver: NotificationDriver,
    /// Payload format. default: the object after the change; audit: one notification per changed field, with its old
    /// and new value.
    pub payload: PayloadFormat,
    /// Topic exchange that notifications are published to.
    pub exchange: String,
    /// Topics to publish to.
    pub topics: Vec<String>,
    /// Declare the exchange, and classic queues, as durable, so that they survive a broker restart.
    pub durable: bool,
    /// Broker URLs, tried in order.
    pub urls: Vec<BrokerUrl>,
    /// Maximum unsent notifications in the outbox.
    pub outbox_length: u32,
    /// Maximum age of an unsent notification.
    pub outbox_age: Duration,
    /// Interval between polls of the outbox.
    pub interval: Duration,
    /// Maximum notifications sent per batch.
    pub batch_size: u32,
    /// Emit a dns.api.fault notification with priority error for failed API requests.
    pub api_faults: bool,
}

impl NotificationsConfig {
    /// Returns true if notifications are enabled.
    #[must_use]
    pub const fn is_on(&self) -> bool {
        !matches!(self.driver, NotificationDriver::Noop)
    }

    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let config = Self {
            driver: s.get(
                "driver",
                NotificationDriver::Noop,
                "Notification driver. messagingv2: AMQP with the oslo.messaging 2.0 envelope; messaging: \
                 AMQP without an envelope; log: write to the log; noop: disabled.",
            ),
            payload: s.get(
                "payload",
                PayloadFormat::Default,
                "Payload format. default: the object after the change; audit: one notification per changed \
                 field, with its old and new value.",
            ),
            exchange: s.get(
                "exchange",
                String::from("designate"),
                "Topic exchange that notifications are published to.",
            ),
            topics: s.get(
                "topics",
                vec![String::from("notifications")],
                "Topics to publish to. The routing key and queue name are TOPIC.PRIORITY, such as \
                 notifications.info.",
            ),
            durable: s.get(
                "durable",
                false,
                "Declare the exchange, and classic queues, as durable, so that they survive a broker restart.",
            ),
            urls: s.get(
                "urls",
                Vec::new(),
                "Broker URLs, tried in order. If empty, transport.amqp.urls is used.",
            ),
            outbox_length: s.within(
                "outbox_length",
                100_000u32,
                1..=100_000_000,
                "Maximum unsent notifications in the outbox. Excess notifications are dropped and an error \
                 is logged.",
            ),
            outbox_age: s.get(
                "outbox_age",
                Duration::from_secs(86_400),
                "Maximum age of an unsent notification. Older ones are dropped and an error is logged. \
                 Must not be zero.",
            ),
            interval: s.get(
                "interval",
                Duration::from_secs(1),
                "Interval between polls of the outbox. Must not be zero.",
            ),
            batch_size: s.within("batch_size", 200u32, 1..=10_000, "Maximum notifications sent per batch."),
            api_faults: s.get(
                "api_faults",
                false,
                "Emit a dns.api.fault notification with priority error for failed API requests.",
            ),
        };
        let valid_name = |name: &String| (1..=200).contains(&name.len());
        s.check("exchange", valid_name(&config.exchange), || String::from("must be 1 to 200 octets long"));
        s.check("topics", !config.topics.is_empty() && config.topics.iter().all(valid_name), || {
            String::from("needs at least one topic, each 1 to 200 octets long")
        });
        s.check("interval", !config.interval.is_zero(), || String::from("must not be zero"));
        s.check("outbox_age", !config.outbox_age.is_zero(), || String::from("must not be zero"));
        config
    }
}

pub(super) fn read_quorum_queue(s: &mut Section<'_>) -> Option<bool> {
    s.optional(
        "quorum_queue",
        &true,
        "Create missing notification queues, as quorum queues (true) or classic queues (false). Must match \
         rabbit_quorum_queue of the services that share them. If unset, notifications wait until a listener \
         has created its queue.",
    )
}
