//! Moves rejected messages to the dead-letter queue.
//!
//! While dead letters are refused, the listener reconnects every 20 minutes. RabbitMQ 4 drops a message from a quorum
//! queue after 20 redeliveries, so a refused event lasts for about 6 hours.
//!
//! Closing the consuming channel counts against the delivery limit of every message in flight, after which a quorum
//! queue drops it. So dead letters have their own channel, which a refusal may close, and wait without blocking others.
//!
//! A dead letter that the broker refuses is tried again, with pauses that grow to 3 seconds.
//!
//! Invariant: a waiting message is unacknowledged, so the consumer's prefetch count bounds their number.

use std::collections::VecDeque;

use lapin::message::Delivery;
use lapin::options::{BasicAckOptions, BasicPublishOptions, ConfirmSelectOptions};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{BasicProperties, Channel, Confirmation};
use ordain_runtime::sync::backoff::Backoff;
use tokio::time::{Instant, sleep_until};

use super::queues::{Session, bounded, permitted, short};
use super::{MAX_RETRY_TIME, RETRY_DELAYS};

/// Maximum characters of a reason. Headers must fit into one frame.
const MAX_REASON_LEN: usize = 800;

/// The rejected messages of one queue that the dead-letter queue does not have yet.
#[derive(Debug)]
pub(super) struct DeadLetters<'a> {
    session: Session<'a>,
    queue: &'a str,
    channel: Option<Channel>,
    waiting: VecDeque<Rejected>,
    delays: Backoff,
    next_attempt: Instant,
}

#[derive(Debug)]
struct Rejected {
    delivery: Delivery,
    reason: String,
    at: Instant,
}

impl<'a> DeadLetters<'a> {
    pub(super) fn new(session: Session<'a>, queue: &'a str) -> Self {
        let (waiting, next_attempt) = (VecDeque::new(), Instant::now());
        Self { session, queue, channel: None, waiting, delays: RETRY_DELAYS, next_attempt }
    }

    pub(super) fn push(&mut self, delivery: Delivery, reason: &str) {
        let reason = reason.chars().take(MAX_REASON_LEN).collect();
        self.waiting.push_back(Rejected { delivery, reason, at: Instant::now() });
    }

    /// Resolves when [`Self::publish`] should be tried again.
    pub(super) async fn due(&self) {
        if self.waiting.is_empty() {
            std::future::pending::<()>().await;
        }
        sleep_until(self.next_attempt).await;
    }

    /// Publishes and acknowledges the waiting messages until the broker refuses one. After that it does nothing until
    /// the next attempt is due. Fails if a message has waited for too long.
    pub(super) async fn publish(&mut self) -> Result<(), String> {
        if self.waiting.is_empty() || Instant::now() < self.next_attempt {
            return Ok(());
        }
        let condition = &self.session.listener.dead_letters;
        while let Some(rejected) = self.waiting.pop_front() {
            if let Err(failure) = self.send(&rejected).await {
                if rejected.at.elapsed() >= MAX_RETRY_TIME {
                    return Err(failure);
                }
                condition.set_unhealthy(failure);
                self.waiting.push_front(rejected);
                self.next_attempt = Instant::now() + self.delays.next_delay();
                return Ok(());
            }
            let Rejected { delivery, reason, .. } = rejected;
            tracing::warn!(queue = self.session.dead_letter_queue(), reason, "notification dead-lettered");
            bounded(&format!("consuming {}", self.queue), delivery.ack(BasicAckOptions::default())).await?;
        }
        self.delays = RETRY_DELAYS;
        condition.set_healthy();
        Ok(())
    }

    /// Publishes the unchanged body and waits for the confirmation.
    async fn send(&mut self, rejected: &Rejected) -> Result<(), String> {
        let (target, properties) = (self.session.dead_letter_queue(), rejected.properties(self.queue));
        let what = format!("publishing to {target}");
        let confirmation = permitted(&what, "write permission on amq.default", async {
            let channel = match self.channel.take() {
                Some(channel) => channel,
                None => {
                    let channel = self.session.connection.create_channel().await?;
                    channel.confirm_select(ConfirmSelectOptions::default()).await?;
                    channel
                }
            };
            let options = BasicPublishOptions { mandatory: true, ..BasicPublishOptions::default() };
            let body = &rejected.delivery.data;
            let confirmation =
                channel.basic_publish(short(""), short(&target), options, body, properties).await?.await?;
            self.channel = Some(channel);
            Ok(confirmation)
        });
        if let Confirmation::Ack(None) = confirmation.await? {
            return Ok(());
        }
        // The queue was deleted, or its node is down.
        self.session.ensure_dead_letter_queue().await?;
        Err(format!("{what}: the broker did not take the message"))
    }
}

impl Rejected {
    /// The dead letter's properties, with the reason and the origin as headers.
    fn properties(&self, queue: &str) -> BasicProperties {
        let mut headers = FieldTable::default();
        for (name, value) in [
            ("x-ordain-reason", self.reason.as_str()),
            ("x-ordain-queue", queue),
            ("x-ordain-exchange", self.delivery.exchange.as_str()),
            ("x-ordain-routing-key", self.delivery.routing_key.as_str()),
        ] {
            headers.insert(name.into(), AMQPValue::LongString(value.into()));
        }
        // Other consumers need this header if the message is moved back.
        let original = self.delivery.properties.headers().as_ref();
        if let Some(compression) = original.and_then(|headers| headers.inner().get("compression")) {
            headers.insert("compression".into(), compression.clone());
        }
        BasicProperties::default()
            .with_content_type("application/json".into())
            .with_content_encoding("utf-8".into())
            .with_delivery_mode(2)
            .with_headers(headers)
    }
}
