//! `[sink]`: the notification handlers and their queues.
//!
//! Invariants: an enabled handler has a zone and well-formed templates; queue and exchange names fit AMQP's limit.

use std::collections::BTreeMap;
use std::time::Duration;

use ordain_domain::ids::ZoneId;
use ordain_domain::sink::{Template, TemplateError};
use serde_json::Value;

use super::notifications::are_amqp_names;
use crate::BrokerUrl;
use crate::parse::reader::Section;
use crate::parse::section::section;
use crate::parse::setting::{Setting, choices, expected};

const NOVA: &str = "nova_fixed";
const NEUTRON: &str = "neutron_floatingip";

choices! {
    /// Whether the sink declares the missing exchanges of other services.
    DeclareExchanges {
        /// It waits until a publisher declares them.
        Never = "never",
        /// As exchanges that do not survive a broker restart.
        Transient = "transient",
        /// As durable exchanges.
        Durable = "durable",
    }
}

section! {
    /// `[sink]`. `handlers` holds only the enabled handlers. Without any, the sink is idle.
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct SinkConfig using (enabled: &[String]) {
        /// URLs of the brokers that carry the notifications, tried in turn. If empty, notifications.urls is
        /// used, or else transport.amqp.urls.
        pub urls: Vec<BrokerUrl> = get(Vec::new());
        /// Name of a queue of the sinks' own that gets a copy of each notification. Without it, the sinks
        /// compete with any other consumer of TOPIC.info.
        pub listener_pool_name: Option<String> = optional("ordain-sink");
        /// How to declare a missing exchange. never: wait for its publisher; transient or durable: must match
        /// the publisher's setting, or it cannot publish.
        pub declare_exchanges: DeclareExchanges = get(DeclareExchanges::Never);
        /// Queue for rejected notifications; defaults to transport.amqp.exchange_prefix followed by
        /// .sink.dead_letter.
        pub dead_letter_queue: Option<String> = optional("ordain.sink.dead_letter");
        /// Maximum messages in the dead-letter queue, set when it is created. Beyond it the oldest are
        /// dropped.
        pub dead_letter_length: u32 = within(100_000, 1..=100_000_000);
        /// How long a deleted resource is remembered, so that its late events are ignored. Must not be zero.
        pub tombstone_ttl: Duration = get(Duration::from_secs(7 * 86_400));
        /// Queues that a sink without handlers keeps empty. It spares one that has a consumer, and all of them
        /// if the dead-letter queue exists, which shows that another sink has handlers.
        pub discard_queues: Vec<String> = get(Vec::new());
        check("discard_queues", discard_queues.iter().all(|name| (1..=255).contains(&name.len())),
            "must be 1 to 255 octets long");
        check("listener_pool_name", are_amqp_names(&listener_pool_name), "must be 1 to 200 octets long");
        check("dead_letter_queue", are_amqp_names(&dead_letter_queue), "must be 1 to 200 octets long");
        check("tombstone_ttl", !tombstone_ttl.is_zero(), "must not be zero");
        /// Notification handlers, one subsection each.
        pub handlers: Vec<HandlerConfig> = subsection(|s| read_handlers(s, enabled));
    }
}

/// `[sink.handlers.NAME]`
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct HandlerConfig {
    /// The handler's name.
    pub name: String,
    /// The zone that holds the handler's records.
    pub zone_id: ZoneId,
    /// The exchange that the notifications are published to.
    pub control_exchange: String,
    /// The topics that they are published to.
    pub notification_topics: Vec<String>,
    /// Templates for the names of A records.
    pub formatv4: Vec<Template>,
    /// Templates for the names of AAAA records.
    pub formatv6: Vec<Template>,
    /// Further settings of a custom handler.
    pub options: BTreeMap<String, String>,
}

/// Reads `[sink]`, whose first key has no field.
pub(crate) fn read(s: &mut Section<'_>) -> SinkConfig {
    let enabled: Vec<String> = s.get(
        "enabled_notification_handlers",
        Vec::new(),
        "Handlers to run: nova_fixed, neutron_floatingip or both. Without any, the sink is idle.",
    );
    let config = SinkConfig::read(s, &enabled);
    let is_consumed = |queue: &String| {
        let mut topics = config.handlers.iter().flat_map(|handler| &handler.notification_topics);
        config.listener_pool_name.as_ref() == Some(queue)
            || topics.any(|topic| *queue == format!("{topic}.info"))
    };
    s.check("dead_letter_queue", !config.dead_letter_queue.as_ref().is_some_and(is_consumed), || {
        String::from("must differ from the queues that carry the notifications")
    });
    config
}

fn read_handlers(s: &mut Section<'_>, enabled: &[String]) -> Vec<HandlerConfig> {
    let read = |s: &mut Section<'_>, name: &str| {
        HandlerConfig::read(s, name, enabled.iter().any(|enabled| enabled == name))
    };
    let mut handlers = vec![
        s.section(NOVA, "Records for the fixed addresses of instances.", |s| read(s, NOVA)),
        s.section(NEUTRON, "Records for associated floating IPs.", |s| read(s, NEUTRON)),
    ];
    let custom = s.other_sections("A custom handler.", |s, name| (name.to_owned(), read(s, name)));
    for name in enabled.iter().filter(|name| ![NOVA, NEUTRON].contains(&name.as_str())) {
        s.check(name, custom.iter().any(|(other, _)| other == name), || {
            format!("is enabled, but has no section; the built-in handlers are {NOVA} and {NEUTRON}")
        });
    }
    handlers.extend(custom.into_iter().map(|(_, handler)| handler));
    handlers.into_iter().flatten().collect()
}

impl HandlerConfig {
    /// The default settings of the handler `name`.
    #[must_use]
    pub fn new(name: &str, zone_id: ZoneId) -> Self {
        let (exchange, format) = match name {
            NOVA => ("nova", "%(hostname)s.%(zone)s"),
            // A floating IP has no host name.
            NEUTRON => ("neutron", "%(ip_address)s.%(zone)s"),
            _ => ("openstack", "%(hostname)s.%(zone)s"),
        };
        let formats: Vec<Template> = format.parse().into_iter().collect();
        Self {
            name: name.to_owned(),
            zone_id,
            control_exchange: exchange.to_owned(),
            notification_topics: vec![String::from("notifications")],
            formatv4: formats.clone(),
            formatv6: formats,
            options: BTreeMap::new(),
        }
    }

    /// Returns `None` unless the handler is enabled.
    fn read(s: &mut Section<'_>, name: &str, enabled: bool) -> Option<Self> {
        let defaults = Self::new(name, uuid::Uuid::nil().into());
        let is_given = s.has("zone_id");
        let zone_id = s.optional(
            "zone_id",
            defaults.zone_id,
            "ID of the primary zone that holds the records. Required if the handler is enabled.",
        );
        s.check("zone_id", is_given || !enabled, || {
            String::from("must be set, because the handler is enabled")
        });
        let control_exchange = s.get(
            "control_exchange",
            defaults.control_exchange,
            "Exchange that the notifications are published to.",
        );
        let notification_topics = s.get(
            "notification_topics",
            defaults.notification_topics,
            "Topics that the notifications are published to.",
        );
        let formatv4 = s.get(
            "formatv4",
            defaults.formatv4,
            "Templates for the names of A records; each yields one name.",
        );
        let formatv6 = s.get(
            "formatv6",
            defaults.formatv6,
            "Templates for the names of AAAA records; each yields one name.",
        );
        let options = if [NOVA, NEUTRON].contains(&name) { None } else { s.texts("options") };
        check_names(s, "control_exchange", [&control_exchange]);
        check_names(s, "notification_topics", &notification_topics);
        s.check("notification_topics", !notification_topics.is_empty(), || {
            String::from("needs at least one topic")
        });
        let (zone_id, options) = (zone_id.filter(|_| enabled)?, options.unwrap_or_default());
        Some(Self {
            name: defaults.name,
            zone_id,
            control_exchange,
            notification_topics,
            formatv4,
            formatv6,
            options,
        })
    }
}

fn check_names<'a>(s: &mut Section<'_>, key: &str, names: impl IntoIterator<Item = &'a String>) {
    s.check(key, are_amqp_names(names), || String::from("must be 1 to 200 octets long"));
}

impl Setting for Template {
    fn read(value: &Value) -> Result<Self, String> {
        let text = value.as_str().ok_or_else(|| expected("a template", value))?;
        text.parse().map_err(|error: TemplateError| error.to_string())
    }

    fn print(&self) -> String {
        self.to_string().print()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::Settings;

    const ZONE: &str = "3e1f0c52-77aa-4d0b-9c11-5b2f6a9d0e84";

    #[test]
    fn only_enabled_handlers_are_returned() {
        let handlers =
            json!({"nova_fixed": {"zone_id": ZONE}, "own": {"zone_id": ZONE, "options": {"n": 1}}});
        let sink = json!({"enabled_notification_handlers": "own", "handlers": handlers});
        let sink = Settings::from_tree(json!({ "sink": sink })).unwrap().sink;
        assert_eq!(sink.handlers.iter().map(|handler| &handler.name).collect::<Vec<_>>(), ["own"]);
        assert_eq!(sink.handlers[0].options["n"], "1");
    }

    #[test]
    fn errors_name_the_handler_and_key() {
        let sink = json!({
            "enabled_notification_handlers": ["nova_fixed", "neutron_floatingip", "nova"],
            "listener_pool_name": "q",
            "dead_letter_queue": "q",
            "handlers": {"neutron_floatingip": {"zone_id": ZONE, "formatv4": ["%(id).%(zone)s"]}},
        });
        let errors = Settings::from_tree(json!({ "sink": sink })).unwrap_err();
        assert_eq!(
            errors.iter().map(|error| &error.path).collect::<Vec<_>>(),
            [
                "sink.handlers.nova_fixed.zone_id",
                "sink.handlers.neutron_floatingip.formatv4",
                "sink.handlers.nova",
                "sink.dead_letter_queue"
            ]
        );
    }
}
