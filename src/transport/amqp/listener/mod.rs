//! Consumes the notifications of other OpenStack services, at least once.
//!
//! Invariants:
//! - A message is acknowledged only after the [`Receiver`] accepted it or the broker confirmed its dead letter.
//! - Nothing is consumed while the receiver is unavailable, so an outage does not use up a queue's delivery limit.
//! - A dead letter that the broker refuses does not delay or redeliver the messages that were accepted.
//! - After any other failure the listener connects again, to the next broker, and the broker redelivers what was in flight.

mod consume;
mod dead_letters;
mod discard;
mod offer;
mod queues;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use lapin::{Connection, ConnectionProperties};
use ordain_config::{AmqpConfig, BrokerUrl, SinkConfig};
use ordain_domain::service::problems::finding::Finding;
use ordain_runtime::health::Condition;
use ordain_runtime::sync::backoff::{Backoff, jitter};
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use super::tls;
use crate::transport::Fault;

const RETRY_DELAYS: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(3));
/// A connection that lasted this long resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(10);
/// How long a message is retried before it returns to the queue. RabbitMQ closes the channel after 30 minutes.
const MAX_RETRY_TIME: Duration = Duration::from_secs(20 * 60);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Processes the messages of a [`Listener`].
pub(crate) trait Receiver: Send + Sync {
    /// Succeeds if messages can be processed now.
    fn check(&self) -> impl Future<Output = Result<(), Fault>> + Send;

    /// Processes message bodies. Returns, for each, the reason to dead-letter it, if any. After an error the same
    /// bodies are offered again, in smaller parts.
    fn receive(&self, bodies: &[&[u8]]) -> impl Future<Output = Result<Vec<Option<String>>, Fault>> + Send;
}

/// A consumer of the queues that the sink's handlers need.
#[derive(Debug)]
pub(crate) struct Listener {
    pub(crate) broker: AmqpConfig,
    pub(crate) config: SinkConfig,
    pub(crate) condition: Condition,
    /// Fails while the broker refuses a dead letter.
    pub(crate) dead_letters: Condition,
    /// Set while the dead-letter queue has messages.
    pub(crate) dead_letter_finding: Arc<Mutex<Option<Finding>>>,
}

impl Listener {
    /// Consumes until `stop` is cancelled, then finishes the batches in flight.
    pub(crate) async fn run(&self, receiver: &impl Receiver, stop: &CancellationToken) {
        let mut delays = RETRY_DELAYS;
        for url in self.broker.urls.iter().cycle() {
            let opening = async {
                receiver.check().await.map_err(|fault| fault.to_string())?;
                let connecting = timeout(self.broker.connect_timeout, self.connect(url)).await;
                let connected = connecting.unwrap_or_else(|_| Err(String::from("timed out connecting")));
                connected.map_err(|reason| format!("{}: {reason}", url.place()))
            };
            let Some(opened) = stop.run_until_cancelled(opening).await else { return };
            let began = Instant::now();
            let ended = match opened {
                Ok(connection) => {
                    tracing::info!(broker = url.place(), "sink connected to broker");
                    let ended = self.consume(&connection, receiver, stop).await;
                    drop(timeout(CLOSE_TIMEOUT, connection.close(200, "closing".into())).await);
                    ended.map_err(|reason| format!("{}: {reason}", url.place()))
                }
                Err(reason) => Err(reason),
            };
            let Err(reason) = ended else { return };
            self.condition.set_unhealthy(reason);
            if began.elapsed() >= STABLE_AFTER {
                delays = RETRY_DELAYS;
            }
            if stop.run_until_cancelled(tokio::time::sleep(jitter(delays.next_delay()))).await.is_none() {
                return;
            }
        }
    }

    async fn connect(&self, url: &BrokerUrl) -> Result<Connection, String> {
        let tls = tls::load(&self.broker).await.map_err(|error| error.to_string())?;
        let mut uri = url.uri();
        uri.query.connection_timeout = u64::try_from(self.broker.connect_timeout.as_millis()).ok();
        uri.query.heartbeat = u16::try_from(self.broker.heartbeat.as_secs()).ok();
        let name = format!("ordain sink {}", std::process::id());
        let options = ConnectionProperties::default().with_connection_name(name.into());
        let runtime = lapin::runtime::default_runtime().map_err(|error| error.to_string())?;
        Connection::connect_uri_with_config(uri, options, tls, runtime)
            .await
            .map_err(|error| tls::explain(url, &error))
    }

    /// Consumes all queues on one connection. Returns `Ok` only after `stop`.
    async fn consume(
        &self,
        connection: &Connection,
        receiver: &impl Receiver,
        stop: &CancellationToken,
    ) -> Result<(), String> {
        let session = queues::Session { listener: self, connection };
        if self.config.handlers.is_empty() {
            return stop.run_until_cancelled(session.discard()).await.transpose().map(drop);
        }
        let subscriptions = queues::subscriptions(&self.config);
        session.prepare(&subscriptions).await?;
        self.condition.set_healthy();
        // What the last connection held is back in its queue, and may go to another sink.
        self.dead_letters.set_healthy();
        let consumers =
            try_join_all(subscriptions.iter().map(|queue| session.consume(queue, receiver, stop)));
        tokio::select! {
            ended = consumers => ended.map(drop),
            ended = session.maintain(&subscriptions) => ended.map(|never: Infallible| match never {}),
        }
    }
}
