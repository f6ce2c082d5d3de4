//! `[notifications]`: event notification settings. Notifications are disabled by default.

use std::time::Duration;

use crate::BrokerUrl;
use crate::parse::section::section;
use crate::parse::setting::choices;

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
    }
}

section! {
    /// `[notifications]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct NotificationsConfig {
        /// Notification driver. messagingv2: AMQP with the oslo.messaging 2.0 envelope; messaging: AMQP
        /// without an envelope; log: write to the log; noop: disabled.
        pub driver: NotificationDriver = get(NotificationDriver::Noop);
        /// Payload format. default: the object after the change; audit: one notification per changed field,
        /// with its old and new value.
        pub payload: PayloadFormat = get(PayloadFormat::Default);
        /// Topic exchange that notifications are published to.
        pub exchange: String = get("designate".into());
        /// Topics to publish to. The routing key and queue name are TOPIC.PRIORITY, such as
        /// notifications.info.
        pub topics: Vec<String> = get(vec!["notifications".into()]);
        /// Create classic queues as durable, so that they survive a broker restart. Must match
        /// amqp_durable_queues of the services that share them. A new exchange is as durable as its queue.
        pub durable: bool = get(false);
        /// Broker URLs, tried in order. If empty, transport.amqp.urls is used.
        pub urls: Vec<BrokerUrl> = get(Vec::new());
        /// Maximum unsent notifications in the outbox. Excess notifications are dropped and an error is
        /// logged.
        pub outbox_length: u32 = within(100_000, 1..=100_000_000);
        /// Maximum age of an unsent notification. Older ones are dropped and an error is logged. Must not be
        /// zero.
        pub outbox_age: Duration = get(Duration::from_secs(86_400));
        /// Interval between polls of the outbox. Must not be zero.
        pub interval: Duration = get(Duration::from_secs(1));
        /// Maximum notifications sent per batch.
        pub batch_size: u32 = within(200, 1..=10_000);
        /// Emit a dns.api.fault notification with priority error for failed API requests.
        pub api_faults: bool = get(false);
        check("exchange", are_amqp_names([&exchange]), "must be 1 to 200 octets long");
        check("topics", !topics.is_empty() && are_amqp_names(&topics),
            "needs at least one topic, each 1 to 200 octets long");
        check("interval", !interval.is_zero(), "must not be zero");
        check("outbox_age", !outbox_age.is_zero(), "must not be zero");
        /// Create missing notification queues, as quorum queues (true) or classic queues (false). Must match
        /// rabbit_quorum_queue of the services that share them. If unset, notifications wait until a listener
        /// has created its queue.
        pub quorum_queue: Option<bool> = optional(true);
    }
}

impl NotificationsConfig {
    /// Returns true if notifications are enabled.
    #[must_use]
    pub const fn is_on(&self) -> bool {
        !matches!(self.driver, NotificationDriver::Noop)
    }
}

/// Whether all names fit AMQP's limit, with room for a suffix.
pub(super) fn are_amqp_names<'a>(names: impl IntoIterator<Item = &'a String>) -> bool {
    names.into_iter().all(|name| (1..=200).contains(&name.len()))
}
