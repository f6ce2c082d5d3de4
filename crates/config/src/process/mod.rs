//! `[node]`, `[transport]` and `[log]`: process-wide settings.
//!
//! Invariants: every message queue has a length limit and a timeout.

pub(super) mod health;
pub(super) mod log_filter;
pub(super) mod telemetry;

use std::path::PathBuf;
use std::time::Duration;

use crate::AmqpConfig;
use crate::SchemaCeiling;
use crate::parse::reader::Section;
use crate::parse::section::section;
use crate::parse::setting::choices;

section! {
    /// `[node]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct NodeConfig {
        /// Host name reported in heartbeats and service statuses; defaults to the system's host name.
        pub host: String = get("localhost".into());
        check("host", !host.is_empty(), "must not be empty");
        /// How long in-flight work may continue after a shutdown request.
        pub graceful_shutdown_timeout: Duration = get(Duration::from_secs(30));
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
    }
}

section! {
    /// `[transport]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct TransportConfig {
        /// Transport between services. in-process: all services run in one process; in-process-codec: the
        /// same, but messages are serialized, for testing; amqp: RabbitMQ.
        pub kind: TransportKind = get(TransportKind::InProcess);
        /// With the amqp transport, deliver messages between services of the same process directly instead of
        /// through the broker.
        pub local: bool = get(false);
        /// Timeout for a call between services that inherits no deadline. Must not be zero.
        pub call_timeout: Duration = get(Duration::from_secs(60));
        /// Maximum messages that one service instance handles concurrently. Also sets a project's share of the API.
        pub permits: usize = within(64, 1..=100_000);
        /// Maximum messages waiting for a permit. Further messages are rejected as overloaded.
        pub queue_capacity: usize = within(1024, 1..=1_000_000);
        /// How long a message may wait for a permit before it is rejected as overloaded.
        pub queue_timeout: Duration = get(Duration::from_secs(10));
        /// Highest schema version to send for individual messages during a rolling upgrade. Each entry is
        /// SERVICE.MESSAGE=VERSION, such as "central.create_zone=1". Remove the entries once all processes
        /// are upgraded.
        pub schema_ceilings: Vec<SchemaCeiling> = get(Vec::new());
        /// RabbitMQ settings, used by the amqp transport.
        pub amqp: AmqpConfig = subsection(AmqpConfig::read);
        check("call_timeout", !call_timeout.is_zero(), "must not be zero");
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
    }
}

section! {
    /// `[log]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct LogConfig {
        /// Log format. pretty: human-readable text; json: one object per line; auto: pretty on a terminal,
        /// otherwise json.
        pub format: LogFormat = get(LogFormat::Auto);
        /// Log filter: a level, or per-module levels such as "info,ordain::actors=debug". RUST_LOG overrides
        /// it.
        pub level: String = custom(read_level);
        /// File that the log is appended to, instead of standard error. It is reopened after a rotation.
        pub file: Option<PathBuf> = optional("/var/log/ordain/ordain.log");
        /// Directory of a relative log.file. Without log.file, the log is COMMAND.log there.
        pub dir: Option<PathBuf> = optional("/var/log/ordain");
    }
}

impl LogConfig {
    /// The log file of `program` by oslo.log's rules, or `None` for standard error.
    #[must_use]
    pub fn path(&self, program: &str) -> Option<PathBuf> {
        let Some(dir) = &self.dir else { return self.file.clone() };
        Some(dir.join(self.file.clone().unwrap_or_else(|| format!("{program}.log").into())))
    }
}

fn read_level(s: &mut Section<'_>, key: &'static str, about: &'static str) -> String {
    let level = s.get(key, String::from("info"), about);
    if let Err(error) = log_filter::log_filter(&level) {
        s.check(key, false, || error.to_string());
    }
    level
}
