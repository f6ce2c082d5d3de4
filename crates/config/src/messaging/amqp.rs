//! `[transport.amqp]`: broker addresses and AMQP queue settings.
//!
//! Invariants: there is at least one URL; passwords never appear in printed configuration, errors or `Debug` output; a
//! client certificate requires its key.

use std::fmt;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use lapin::uri::{AMQPScheme, AMQPUri};
use ordain_domain::url::encode;
use serde_json::Value;

use crate::parse::broker_url;
use crate::parse::section::section;
use crate::parse::setting::Setting;

const DURATIONS: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(3600);

/// A broker's address and credentials.
#[derive(Clone, PartialEq, Eq)]
pub struct BrokerUrl(AMQPUri);

impl BrokerUrl {
    /// Parses a percent-encoded `amqp://USER:PASSWORD@HOST:PORT/VHOST`, `amqps://…` or `rabbit://…` URL with one host.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let [url] = Self::parse_list(text).ok()?.try_into().ok()?;
        Some(url)
    }

    /// Parses a URL that may list several hosts, each with its own credentials, as OpenStack's `transport_url` does.
    ///
    /// # Errors
    /// The cause, without any part of the URL.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, String> {
        Ok(broker_url::parse(text)?.into_iter().map(Self).collect())
    }

    /// The URL including the password, but without parameters.
    pub fn secret(&self) -> String {
        self.with_password(encode(&self.0.authority.userinfo.password))
    }

    fn with_password(&self, password: impl fmt::Display) -> String {
        let scheme = match self.0.scheme {
            AMQPScheme::AMQP => "amqp",
            AMQPScheme::AMQPS => "amqps",
        };
        let vhost = encode(&self.0.vhost).to_string().replace("%2F", "%2f");
        format!(
            "{scheme}://{}:{password}@{}/{vhost}",
            encode(&self.0.authority.userinfo.username),
            self.place()
        )
    }

    /// The parsed URI, including the password.
    #[must_use]
    pub fn uri(&self) -> AMQPUri {
        self.0.clone()
    }

    /// The broker's `host:port`, which is safe to log.
    #[must_use]
    pub fn place(&self) -> String {
        let (host, port) = (&self.0.authority.host, self.0.authority.port);
        if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
    }
}

impl fmt::Display for BrokerUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.with_password("***"))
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

    /// In a string, a comma starts a new URL only if a scheme follows. Other commas separate the hosts of one URL.
    fn read_list(value: &Value) -> Result<Vec<Self>, String> {
        let not_urls = || String::from("expected a list of URLs");
        let mut texts: Vec<String> = Vec::new();
        match value {
            Value::Array(items) => {
                for item in items {
                    texts.push(item.as_str().ok_or_else(not_urls)?.to_owned());
                }
            }
            Value::String(text) => {
                for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
                    match texts.last_mut().filter(|_| !part.contains("://")) {
                        Some(url) => *url = format!("{url},{part}"),
                        None => texts.push(part.to_owned()),
                    }
                }
            }
            _ => return Err(not_urls()),
        }
        Ok(texts.iter().map(|text| Self::parse_list(text)).collect::<Result<Vec<_>, _>>()?.concat())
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

section! {
    /// `[transport.amqp]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct AmqpConfig {
        /// URLs of the brokers of one RabbitMQ cluster, tried in order. Use amqps:// for TLS. A URL may list
        /// several hosts, and OpenStack's rabbit:// form is accepted. Passwords must be percent-encoded and
        /// are redacted in output.
        pub urls: Vec<BrokerUrl> = get(vec![BrokerUrl::local()]);
        /// Prefix of all exchange and queue names. 1 to 64 letters, digits, dots, dashes and underscores.
        pub exchange_prefix: String = get("ordain".into());
        /// Declare service queues as quorum queues, which are replicated across brokers.
        pub quorum_queues: bool = get(false);
        /// Maximum messages waiting in one queue. Further messages are rejected as overloaded.
        pub queue_length: u32 = within(10_000, 1..=10_000_000);
        /// How long the broker retains a service's queue and its messages after the last instance disconnects
        /// without a graceful shutdown. 1s to 1h.
        pub queue_grace: Duration = get(Duration::from_secs(15));
        /// AMQP heartbeat interval. A connection is considered lost after two missed heartbeats. 1s to 1h.
        pub heartbeat: Duration = get(Duration::from_secs(5));
        /// Timeout for one connection attempt. 1s to 1h.
        pub connect_timeout: Duration = get(Duration::from_secs(5));
        /// Maximum published messages awaiting confirmation by the broker.
        pub confirm_window: usize = within(1024, 1..=65_535);
        /// PEM file of CA certificates trusted for the broker, in addition to the system's.
        pub ca_file: Option<PathBuf> = optional("/etc/ordain/broker-ca.pem");
        /// PEM client certificate presented to the broker. Requires key_file.
        pub cert_file: Option<PathBuf> = optional("/etc/ordain/client.pem");
        /// PEM private key for cert_file.
        pub key_file: Option<PathBuf> = optional("/etc/ordain/client-key.pem");
        check("urls", !urls.is_empty(), "must list at least one broker");
        check("exchange_prefix", is_prefix(&exchange_prefix),
            "must be 1 to 64 letters, digits, dots, dashes and underscores");
        check("queue_grace", DURATIONS.contains(&queue_grace), "must be from 1s to 1h");
        check("heartbeat", DURATIONS.contains(&heartbeat), "must be from 1s to 1h");
        check("connect_timeout", DURATIONS.contains(&connect_timeout), "must be from 1s to 1h");
        check("key_file", cert_file.is_some() == key_file.is_some(),
            "cert_file and key_file must be set together");
    }
}

fn is_prefix(text: &str) -> bool {
    (1..=64).contains(&text.len()) && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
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
    fn a_string_may_hold_several_urls_and_host_lists() {
        let urls =
            Vec::<BrokerUrl>::read(&json!("rabbit://a:1@mq1,b:2@[::1]:99//, amqps://c:3%40@mq3/v")).unwrap();
        assert_eq!(
            urls.iter().map(BrokerUrl::secret).collect::<Vec<_>>(),
            ["amqp://a:1@mq1:5672/%2f", "amqp://b:2@[::1]:99/%2f", "amqps://c:3%40@mq3:5671/v"]
        );
        assert!(urls.iter().all(|url| BrokerUrl::parse(&url.secret()).as_ref() == Some(url)));
        assert_eq!(BrokerUrl::parse("amqp://a:1@mq1,b:2@mq2"), None);
    }

    #[test]
    fn default_url_round_trips() {
        let printed = BrokerUrl::local().print();
        assert_eq!(BrokerUrl::parse(printed.trim_matches('"')), Some(BrokerUrl::local()));
    }
}
