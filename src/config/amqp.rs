//! `[transport.amqp]`: broker addresses and AMQP queue settings.
//!
//! Invariants: there is at least one URL; passwords never appear in printed configuration, errors or `Debug` output; a
//! client certificate requires its key.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr as _;
use std::time::Duration;

use lapin::uri::{AMQPScheme, AMQPUri};
use serde_json::Value;

use super::parse::reader::Section;
use super::parse::setting::Setting;

/// A broker's address and credentials.
#[derive(Clone, PartialEq, Eq)]
pub struct BrokerUrl(AMQPUri);

impl BrokerUrl {
    /// Parses a percent-encoded `amqp://USER:PASSWORD@HOST:PORT/VHOST` or `amqps://…` URL.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let uri = AMQPUri::from_str(text).ok()?;
        (!uri.authority.host.is_empty()).then_some(Self(uri))
    }

    /// The parsed URI, including the password.
    #[must_use]
    pub fn uri(&self) -> AMQPUri {
        self.0.clone()
    }

    /// The broker's `host:port`, which is safe to log.
    #[must_use]
    pub fn place(&self) -> String {
        format!("{}:{}", self.0.authority.host, self.0.authority.port)
    }
}

impl fmt::Display for BrokerUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = match self.0.scheme {
            AMQPScheme::AMQP => "amqp",
            AMQPScheme::AMQPS => "amqps",
        };
        let vhost = self.0.vhost.replace('%', "%25").replace('/', "%2f");
        write!(f, "{scheme}://{}:***@{}/{vhost}", self.0.authority.userinfo.username, self.place())
    }
}

impl fmt::Debug for BrokerUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Setting for BrokerUrl {
    /// The error omits the URL, which may contain a password.
    fn read(value: &Value) -> Result<Self, String> {
        value
            .as_str()
            .and_then(Self::parse)
            .ok_or_else(|| String::from("expected a URL such as \"amqp://user:password@host:5672/%2f\""))
    }

    /// Masks the password, except in the default URL, which uses the broker's default credentials.
    fn print(&self) -> String {
        if self == &Self::local() {
            String::from("\"amqp://127.0.0.1:5672/%2f\"")
        } else {
            format!("\"{self}\"")
        }
    }
}

impl BrokerUrl {
    /// A broker on localhost with the default credentials.
    fn local() -> Self {
        let mut uri = AMQPUri::default();
        uri.authority.host = String::from("127.0.0.1");
        Self(uri)
    }
}

/// `[transport.amqp]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AmqpConfig {
    /// URLs of the brokers of one RabbitMQ cluster, tried in order.
    pub urls: Vec<BrokerUrl>,
    /// Prefix of all exchange and queue names.
    pub exchange_prefix: String,
    /// Declare service queues as quorum queues, which are replicated across brokers.
    pub quorum_queues: bool,
    /// Maximum messages waiting in one queue.
    pub queue_length: u32,
    /// How long the broker retains a service's queue and its messages after the last instance disconnects without a
    /// graceful shutdown.
    pub queue_grace: Duration,
    /// AMQP heartbeat interval.
    pub heartbeat: Duration,
    /// Timeout for one connection attempt.
    pub connect_timeout: Duration,
    /// Maximum published messages awaiting confirmation by the broker.
    pub confirm_window: usize,
    /// PEM file of CA certificates trusted for the broker, in addition to the system's.
    pub ca_file: Option<PathBuf>,
    /// PEM client certificate presented to the broker.
    pub cert_file: Option<PathBuf>,
    /// PEM private key for `cert_file`.
    pub key_file: Option<PathBuf>,
}

impl AmqpConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let config = Self {
            urls: s.get(
                "urls",
                vec![BrokerUrl::local()],
                "URLs of the brokers of one RabbitMQ cluster, tried in order. Use amqps:// for TLS. \
                 Passwords must be percent-encoded and are redacted in output.",
            ),
            exchange_prefix: s.get(
                "exchange_prefix",
                String::from("ordain"),
                "Prefix of all exchange and queue names. 1 to 64 letters, digits, dots, dashes and \
                 underscores.",
            ),
            quorum_queues: s.get(
                "quorum_queues",
                false,
                "Declare service queues as quorum queues, which are replicated across brokers.",
            ),
            queue_length: s.within(
                "queue_length",
                10_000u32,
                1..=10_000_000,
                "Maximum messages waiting in one queue. Further messages are rejected as overloaded.",
            ),
            queue_grace: s.get(
                "queue_grace",
                Duration::from_secs(15),
                "How long the broker retains a service's queue and its messages after the last instance \
                 disconnects without a graceful shutdown. 1s to 1h.",
            ),
            heartbeat: s.get(
                "heartbeat",
                Duration::from_secs(5),
                "AMQP heartbeat interval. A connection is considered lost after two missed heartbeats. 1s \
                 to 1h.",
            ),
            connect_timeout: s.get(
                "connect_timeout",
                Duration::from_secs(5),
                "Timeout for one connection attempt. 1s to 1h.",
            ),
            confirm_window: s.within(
                "confirm_window",
                1024usize,
                1..=65_535,
                "Maximum published messages awaiting confirmation by the broker.",
            ),
            ca_file: s.optional(
                "ca_file",
                &PathBuf::from("/etc/ordain/broker-ca.pem"),
                "PEM file of CA certificates trusted for the broker, in addition to the system's.",
            ),
            cert_file: s.optional(
                "cert_file",
                &PathBuf::from("/etc/ordain/client.pem"),
                "PEM client certificate presented to the broker. Requires key_file.",
            ),
            key_file: s.optional(
                "key_file",
                &PathBuf::from("/etc/ordain/client-key.pem"),
                "PEM private key for cert_file.",
            ),
        };
        s.check("urls", !config.urls.is_empty(), || String::from("must list at least one broker"));
        let plain = config.exchange_prefix.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        let length = config.exchange_prefix.len();
        s.check("exchange_prefix", plain && (1..=64).contains(&length), || {
            String::from("must be 1 to 64 letters, digits, dots, dashes and underscores")
        });
        let bounds = Duration::from_secs(1)..=Duration::from_secs(3600);
        s.check("queue_grace", bounds.contains(&config.queue_grace), || {
            String::from("must be from 1s to 1h")
        });
        s.check("heartbeat", bounds.contains(&config.heartbeat), || String::from("must be from 1s to 1h"));
        s.check("connect_timeout", bounds.contains(&config.connect_timeout), || {
            String::from("must be from 1s to 1h")
        });
        s.check("key_file", config.cert_file.is_some() == config.key_file.is_some(), || {
            String::from("cert_file and key_file must be set together")
        });
        config
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn password_is_redacted() {
        let url = BrokerUrl::read(&json!("amqps://ordain:s3cr%2ft@mq.example:5671/zones")).unwrap();
        assert_eq!(url.uri().authority.userinfo.password, "s3cr/t");
        assert_eq!(url.print(), "\"amqps://ordain:***@mq.example:5671/zones\"");
        assert!(!format!("{url:?}").contains("s3cr"));
        let error = BrokerUrl::read(&json!("http://ordain:s3cret@mq.example")).unwrap_err();
        assert!(!error.contains("s3cret"));
    }

    #[test]
    fn default_url_round_trips() {
        let printed = BrokerUrl::local().print();
        assert_eq!(BrokerUrl::parse(printed.trim_matches('"')), Some(BrokerUrl::local()));
    }
}
