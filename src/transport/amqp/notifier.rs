//! Publishes notifications to an external topic exchange, at least once and in order per lane (ordering key).
//!
//! Invariants:
//! - A message counts as sent only after the broker has routed and confirmed it for every topic.
//! - A message is published only after the previous one of its lane is confirmed.
//! - The bindings are declared on every connection. A message for which there is no exchange or queue stays unsent.
//! - A failure in one priority does not block the others.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::Duration;

use lapin::options::{BasicPublishOptions, ConfirmSelectOptions};
use lapin::types::{FieldTable, ShortString};
use lapin::{BasicProperties, Channel, Confirmation, Connection, ConnectionProperties};
use ordain_config::{AmqpConfig, BrokerUrl};
use tokio::sync::Mutex;
use uuid::Uuid;

use super::notification_queue::{QueueKind, Queues};
use super::tls;

const CONFIRM_TIMEOUT: Duration = Duration::from_secs(10);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// A notification to publish.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outgoing {
    /// The caller's id for the message, returned once it is confirmed.
    pub id: i64,
    /// The ordering key. Messages with the same key are sent in order.
    pub lane: Option<Uuid>,
    /// The routing key suffix, as in `topic.priority`.
    pub priority: &'static str,
    /// The JSON body.
    pub body: String,
}

/// Where notifications are published.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Destination {
    /// The name of a topic exchange.
    pub exchange: String,
    /// Every message is published to each of these topics.
    pub topics: Vec<String>,
    /// Whether new classic queues survive a broker restart. A new exchange is as durable as its queue.
    pub durable: bool,
}

/// A notification publisher that connects lazily.
#[derive(Debug)]
pub struct Notifier {
    config: AmqpConfig,
    to: Destination,
    queues: Queues,
    /// The messages that only some topics have accepted, with the index of each such topic.
    partly_sent: parking_lot::Mutex<HashSet<(i64, usize)>>,
    open: Mutex<Option<Open>>,
}

#[derive(Debug)]
struct Open {
    connection: Connection,
    channel: Channel,
    declared: BTreeSet<&'static str>,
}

#[derive(Debug)]
struct Failure {
    reason: String,
    /// The broker itself rejected the message, so the connection is still usable.
    from_broker: bool,
}

impl Failure {
    fn rejected(reason: &str) -> Self {
        Self { reason: reason.to_owned(), from_broker: true }
    }

    fn missing_queue(queue: &ShortString) -> Self {
        Self::rejected(&format!(
            "the queue {queue} does not exist: start its listener, or set notifications.quorum_queue to have it created"
        ))
    }
}

impl From<String> for Failure {
    fn from(reason: String) -> Self {
        Self { reason, from_broker: false }
    }
}

impl Notifier {
    /// Creates a publisher for the brokers in `config`, without connecting. It creates missing queues as classic queues.
    #[must_use]
    pub fn new(config: AmqpConfig, to: Destination) -> Self {
        let queues = Queues::new(Some(QueueKind::Classic { durable: to.durable }));
        Self { config, to, queues, partly_sent: parking_lot::Mutex::default(), open: Mutex::default() }
    }

    /// Sets the kind of the queues that are created. With `None` their listeners create them, which cannot conflict.
    #[must_use]
    pub fn creating(self, kind: Option<QueueKind>) -> Self {
        Self { queues: Queues::new(kind), ..self }
    }

    /// Publishes messages. Returns the ids of those confirmed, and the first error if any failed.
    pub async fn publish(&self, messages: &[Outgoing]) -> (Vec<i64>, Option<String>) {
        let mut open = self.open.lock().await;
        let (mut sent, mut failure) = (Vec::with_capacity(messages.len()), None);
        self.partly_sent.lock().retain(|(id, _)| messages.iter().any(|message| message.id == *id));
        let priorities: BTreeSet<&'static str> = messages.iter().map(|message| message.priority).collect();
        // Reverse alphabetical order sends `info` before `error`.
        for priority in priorities.into_iter().rev() {
            let mut link = match open.take().filter(|open| open.connection.status().connected()) {
                Some(link) => link,
                None => match self.connect().await {
                    Ok(link) => link,
                    Err(failure) => return (sent, Some(failure)),
                },
            };
            let outcome = self.send_all(&mut link, priority, messages, &mut sent).await;
            // A blocked connection cannot be closed, so keep it until the broker unblocks.
            let is_usable = outcome.as_ref().err().is_none_or(|failure| failure.from_broker);
            if is_usable || link.connection.status().blocked() {
                *open = Some(link);
            }
            failure = failure.or(outcome.err().map(|failure| failure.reason));
        }
        (sent, failure)
    }

    async fn send_all(
        &self,
        link: &mut Open,
        priority: &'static str,
        messages: &[Outgoing],
        sent: &mut Vec<i64>,
    ) -> Result<(), Failure> {
        if link.connection.status().blocked() {
            return Err(String::from("broker is blocking publishers").into());
        }
        if !link.declared.contains(priority) {
            let names: Vec<_> =
                self.to.topics.iter().map(|topic| short(&format!("{topic}.{priority}"))).collect();
            let exchange = short(&self.to.exchange);
            let binding = self.queues.bind(&link.connection, &exchange, &names);
            let bound = tokio::time::timeout(CONFIRM_TIMEOUT, binding).await;
            if !bound.map_err(|_| format!("timed out binding the queues {names:?}"))?.map_err(error_text)? {
                return Err(Failure::missing_queue(&names.first().cloned().unwrap_or_default()));
            }
            link.declared.insert(priority);
        }
        for wave in waves(messages.iter().filter(|message| message.priority == priority)) {
            if let Err(failure) = self.send(&link.channel, &wave, sent).await {
                // Declare the queue again next time, in case it was deleted.
                link.declared.remove(priority);
                return Err(failure);
            }
        }
        Ok(())
    }

    /// Closes the connection, if there is one.
    pub async fn close(&self) {
        if let Some(open) = self.open.lock().await.take() {
            let closing = open.connection.close(200, "goodbye".into());
            if tokio::time::timeout(CLOSE_TIMEOUT, closing).await.is_err() {
                tracing::debug!("timed out closing the broker connection");
            }
        }
    }

    async fn connect(&self) -> Result<Open, String> {
        let mut last = String::from("no broker is configured");
        for url in &self.config.urls {
            let opening = tokio::time::timeout(self.config.connect_timeout, self.connect_to(url));
            match opening.await {
                Ok(Ok(open)) => {
                    tracing::info!(broker = url.place(), "notifier connected to broker");
                    return Ok(open);
                }
                Ok(Err(failure)) => last = format!("{}: {failure}", url.place()),
                Err(_elapsed) => last = format!("{}: timed out waiting for the broker", url.place()),
            }
        }
        Err(last)
    }

    async fn connect_to(&self, url: &BrokerUrl) -> Result<Open, String> {
        let tls = tls::load(&self.config).await.map_err(error_text)?;
        let mut uri = url.uri();
        let millis = u64::try_from(self.config.connect_timeout.as_millis()).unwrap_or(u64::MAX);
        uri.query.connection_timeout = Some(millis);
        uri.query.heartbeat = Some(u16::try_from(self.config.heartbeat.as_secs()).unwrap_or(u16::MAX));
        let name = format!("ordain notifications {}", std::process::id());
        let options = ConnectionProperties::default().with_connection_name(name.into());
        let runtime = lapin::runtime::default_runtime().map_err(error_text)?;
        let connection = Connection::connect_uri_with_config(uri, options, tls, runtime)
            .await
            .map_err(|error| tls::explain(url, &error))?;
        let channel = open(&connection).await?;
        Ok(Open { connection, channel, declared: BTreeSet::new() })
    }

    /// Publishes messages of distinct lanes concurrently and waits for all confirms.
    async fn send(&self, channel: &Channel, wave: &[&Outgoing], sent: &mut Vec<i64>) -> Result<(), Failure> {
        let options = BasicPublishOptions { mandatory: true, ..BasicPublishOptions::default() };
        let publishing = wave.iter().map(|message| async move {
            for (at, topic) in self.to.topics.iter().enumerate() {
                if self.partly_sent.lock().contains(&(message.id, at)) {
                    continue;
                }
                let key = short(&format!("{topic}.{}", message.priority));
                let confirm = channel
                    .basic_publish(
                        short(&self.to.exchange),
                        key.clone(),
                        options,
                        message.body.as_bytes(),
                        properties(),
                    )
                    .await
                    .map_err(error_text)?;
                match confirm.await.map_err(error_text)? {
                    Confirmation::Ack(None) | Confirmation::NotRequested => {}
                    Confirmation::Ack(Some(_)) => return Err(Failure::missing_queue(&key)),
                    Confirmation::Nack(_) => return Err(Failure::rejected("broker rejected a notification")),
                }
                self.partly_sent.lock().insert((message.id, at));
            }
            self.partly_sent.lock().retain(|(id, _)| *id != message.id);
            Ok(message.id)
        });
        let publishing = publishing.map(|one| tokio::time::timeout(CONFIRM_TIMEOUT, one));
        let mut failure = None;
        for outcome in futures::future::join_all(publishing).await {
            match outcome {
                Ok(Ok(id)) => sent.push(id),
                Ok(Err(error)) => failure = Some(error),
                Err(_elapsed) => {
                    failure = Some(String::from("timed out waiting for a publisher confirm").into());
                }
            }
        }
        failure.map_or(Ok(()), Err)
    }
}

/// Opens a channel with publisher confirms.
async fn open(connection: &Connection) -> Result<Channel, String> {
    let channel = connection.create_channel().await.map_err(error_text)?;
    channel.confirm_select(ConfirmSelectOptions::default()).await.map_err(error_text)?;
    Ok(channel)
}

fn properties() -> BasicProperties {
    BasicProperties::default()
        .with_content_type("application/json".into())
        .with_content_encoding("utf-8".into())
        .with_delivery_mode(2)
        .with_priority(0)
        .with_headers(FieldTable::default())
}

fn error_text(error: impl std::fmt::Display) -> String {
    error.to_string()
}

fn short(text: &str) -> ShortString {
    super::topology::name(text.to_owned())
}

/// Splits messages into successive groups with at most one message per lane, preserving each lane's order.
fn waves<'a>(messages: impl IntoIterator<Item = &'a Outgoing>) -> Vec<Vec<&'a Outgoing>> {
    let mut waves: Vec<Vec<&Outgoing>> = Vec::new();
    let mut next: HashMap<Option<Uuid>, usize> = HashMap::new();
    for message in messages {
        let at = next.entry(message.lane).or_default();
        match waves.get_mut(*at) {
            Some(wave) => wave.push(message),
            None => waves.push(vec![message]),
        }
        *at += 1;
    }
    waves
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waves_preserve_order_within_each_lane() {
        let (a, b) = (Some(Uuid::from_u128(1)), Some(Uuid::from_u128(2)));
        let lanes = [a, b, a, None, a, None, b];
        let messages: Vec<Outgoing> = (0..)
            .zip(lanes)
            .map(|(id, lane)| Outgoing { id, lane, priority: "info", body: String::new() })
            .collect();
        let ids: Vec<Vec<i64>> =
            waves(&messages).iter().map(|wave| wave.iter().map(|message| message.id).collect()).collect();
        assert_eq!(ids, [vec![0, 1, 3], vec![2, 5, 6], vec![4]]);
    }
}
