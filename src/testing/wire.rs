//! Selects the transport of a test world and the matching clock.
//!
//! In-process transports use a paused clock and are deterministic. A broker is an external process, so it needs real
//! time.

use std::str::FromStr;
use std::thread;
use std::time::Duration;

use ordain_config::{AmqpConfig, BrokerUrl};
use tokio::time::{Instant, sleep};

use super::Failure;
use crate::transport::amqp::inspect::Inspector;
use crate::transport::{run_paused, run_threaded};

const LOGIN_INTERVAL: Duration = Duration::from_millis(200);

/// A transport between services, for [`super::Spec::over`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Wire {
    /// In process, as typed values.
    Typed,
    /// In process, encoded as the same frames that a broker would carry.
    #[default]
    Codec,
    /// An AMQP broker. Each world has its own exchanges and queues, deleted when it ends or shortly after.
    Amqp(BrokerUrl),
}

/// The string is not a valid broker URL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected a URL such as amqp://user:password@host:5672/%2f")]
pub struct NotABroker;

impl FromStr for Wire {
    type Err = NotABroker;

    /// Parses `typed`, `codec` or a broker URL.
    fn from_str(text: &str) -> Result<Self, NotABroker> {
        match text {
            "typed" => Ok(Self::Typed),
            "codec" => Ok(Self::Codec),
            url => BrokerUrl::parse(url).map(Self::Amqp).ok_or(NotABroker),
        }
    }
}

impl Wire {
    /// Runs `test` in a new actix system: single-threaded with a paused clock, or in real time for a broker.
    ///
    /// # Panics
    /// If the runtime cannot be created.
    pub fn run<F: Future>(&self, test: F) -> F::Output {
        if self.is_in_process() { run_paused(test) } else { run_threaded(test) }
    }

    /// Whether the transport needs no broker.
    #[must_use]
    pub const fn is_in_process(&self) -> bool {
        matches!(self, Self::Typed | Self::Codec)
    }
}

/// Fails with the reason unless a broker accepts a login within `connect_timeout`. The services would only log it.
pub(super) async fn await_broker(config: &AmqpConfig) -> Result<(), Failure> {
    let begun = Instant::now();
    for (attempt, url) in (1..).zip(config.urls.iter().cycle()) {
        match Inspector::connect(config, url).await {
            Ok(inspector) => {
                drop(inspector.close().await);
                break;
            }
            Err(reason) if config.urls.len() <= attempt && begun.elapsed() >= config.connect_timeout => {
                return Err(format!("cannot connect to the broker: {reason}").into());
            }
            Err(_) => sleep(LOGIN_INTERVAL).await,
        }
    }
    Ok(())
}

/// Fails if the clock is paused, because every request to a server or another thread would then time out.
pub(super) fn check_time() -> Result<(), Failure> {
    let before = Instant::now();
    thread::sleep(Duration::from_millis(2));
    if Instant::now() == before {
        return Err("this world needs real time, but the clock is paused: run its test with Wire::run for a broker, and \
                    otherwise with #[tokio::test]".into());
    }
    Ok(())
}
