//! `[node]`, `[transport]` and `[log]`: process-wide settings.
//!
//! Invariants: every message queue has a length limit and a timeout.

use std::time::Duration;

use super::amqp::AmqpConfig;
use super::parse::reader::Section;
use super::parse::setting::choices;
use super::schema_ceiling::SchemaCeiling;

/// `[node]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeConfig {
    /// Host name reported in heartbeats and service statuses; defaults to the system's host name.
    pub host: String,
    /// How long in-flight work may continue after a shutdown request.
    pub graceful_shutdown_timeout: Duration,
}

impl NodeConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let host = s.get(
            "host",
            String::from("localhost"),
            "Host name reported in heartbeats and service statuses; defaults to the system's host name.",
        );
        s.check("host", !host.is_empty(), || String::from("must not be empty"));
        Self {
            host,
            graceful_shutdown_timeout: s.get(
                "graceful_shutdown_timeout",
                Duration::from_secs(30),
                "How long in-flight work may continue after a shutdown request.",
            ),
        }
    }
}

choices! {
    /// The transport for messages between services.
    TransportKind {
        /// In-process delivery without serialization.
        InProcess = "in-process",
        /// In-process delivery through the wire codec, which detects messages that cannot be encoded.
        InProcessCodec = "in-process-codec",
        /// A RabbitMQ broker.
        Amqp = "amqp",
    } later {}
}

/// `[transport]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransportConfig {
    /// Transport between services. in-process: all services run in one process; in-process-codec: the same, but
    /// messages are serialized, for testing; amqp: RabbitMQ.
    pub kind: TransportKind,
    /// With the amqp transport, deliver messages between services of the same process directly instead of through the
    /// broker.
    pub local: bool,
    /// Timeout for a call between services that inherits no deadline.
    pub call_timeout: Duration,
    /// Maximum messages that one service instance handles concurrently.
    pub permits: usize,
    /// Maximum messages waiting for a permit.
    pub queue_capacity: usize,
    /// How long a message may wait for a permit before it is rejected as overloaded.
    pub queue_timeout: Duration,
    /// Highest schema version to send for individual messages during a rolling upgrade.
    pub schema_ceilings: Vec<SchemaCeiling>,
    /// RabbitMQ settings, used by the amqp transport.
    pub amqp: AmqpConfig,
}

impl TransportConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let config = Self {
            kind: s.get(
                "kind",
                TransportKind::InProcess,
                "Transport between services. in-process: all services run in one process; \
                 in-process-codec: the same, but messages are serialized, for testing; amqp: RabbitMQ.",
            ),
            local: s.get(
                "local",
                false,
                "With the amqp transport, deliver messages between services of the same process directly \
                 instead of through the broker.",
            ),
            call_timeout: s.get(
                "call_timeout",
                Duration::from_secs(60),
                "Timeout for a call between services that inherits no deadline. Must not be zero.",
            ),
            permits: s.within(
                "permits",
                64usize,
                1..=100_000,
                "Maximum messages that one service instance handles concurrently.",
            ),
            queue_capacity: s.within(
                "queue_capacity",
                1024usize,
                1..=1_000_000,
                "Maximum messages waiting for a permit. Further messages are rejected as overloaded.",
            ),
            queue_timeout: s.get(
                "queue_timeout",
                Duration::from_secs(10),
                "How long a message may wait for a permit before it is rejected as overloaded.",
            ),
            schema_ceilings: s.get(
                "schema_ceilings",
                Vec::new(),
                "Highest schema version to send for individual messages during a rolling upgrade. Each \
                 entry is SERVICE.MESSAGE=VERSION, such as \"central.create_zone=1\". Remove the entries \
                 once all processes are upgraded.",
            ),
            amqp: s.section("amqp", "RabbitMQ settings, used by the amqp transport.", AmqpConfig::read),
        };
        s.check("call_timeout", !config.call_timeout.is_zero(), || String::from("must not be zero"));
        config
    }
}

choices! {
    /// The log output format.
    LogFormat {
        /// Pretty on a terminal, JSON otherwise.
        Auto = "auto",
        /// Human-readable text.
        Pretty = "pretty",
        /// One JSON object per line.
        Json = "json",
    } later {}
}

/// `[log]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogConfig {
    /// Log format. pretty: human-readable text; json: one object per line; auto: pretty on a terminal, otherwise json.
    pub format: LogFormat,
    /// Log filter: a level, or per-module levels such as "info,ordain::actors=debug".
    pub level: String,
}

impl LogConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let config = Self {
            format: s.get(
                "format",
                LogFormat::Auto,
                "Log format. pretty: human-readable text; json: one object per line; auto: pretty on a \
                 terminal, otherwise json.",
            ),
            level: s.get(
                "level",
                String::from("info"),
                "Log filter: a level, or per-module levels such as \"info,ordain::actors=debug\". RUST_LOG \
                 overrides it.",
            ),
        };
        let invalid = crate::telemetry::check(&config.level).err();
        s.check("level", invalid.is_none(), || invalid.map_or_else(String::new, |error| error.to_string()));
        config
    }
}
