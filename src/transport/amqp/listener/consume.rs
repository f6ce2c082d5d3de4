//! Consumes one queue in batches, and moves rejected messages to the dead-letter queue.

use std::time::Duration;

use futures::StreamExt as _;
use lapin::message::Delivery;
use lapin::options::{
    BasicAckOptions, BasicConsumeOptions, BasicPublishOptions, BasicQosOptions, ConfirmSelectOptions,
};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{BasicProperties, Channel, Confirmation};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::queues::{POLL_DELAYS, Session, Subscription, bounded, short};
use super::{RETRY_DELAYS, Receiver};
use crate::sync::backoff::jitter;

/// Maximum messages per batch. One more batch is prefetched meanwhile.
const MAX_BATCH_SIZE: u16 = 32;
/// How long a batch is retried before it returns to the queue. RabbitMQ closes the channel after 30 minutes.
const MAX_HOLD: Duration = Duration::from_secs(20 * 60);
/// Maximum characters of a reason. Headers must fit into one frame.
const MAX_REASON_LEN: usize = 800;

impl Session<'_> {
    /// Waits for the queue and consumes it. Returns `Ok` only after `stop`.
    pub(super) async fn consume(
        self,
        Subscription { queue, .. }: &Subscription,
        receiver: &impl Receiver,
        stop: &CancellationToken,
    ) -> Result<(), String> {
        let mut delays = POLL_DELAYS;
        while !self.queue_exists(queue).await? {
            if stop.run_until_cancelled(sleep(delays.next_delay())).await.is_none() {
                return Ok(());
            }
        }
        let what = format!("consuming {queue}");
        let (channel, consumer) = bounded(&what, async {
            let channel = self.connection.create_channel().await?;
            channel.basic_qos(2 * MAX_BATCH_SIZE, BasicQosOptions::default()).await?;
            channel.confirm_select(ConfirmSelectOptions::default()).await?;
            let (options, arguments) = (BasicConsumeOptions::default(), FieldTable::default());
            let consumer = channel.basic_consume(short(queue), short(""), options, arguments).await?;
            Ok((channel, consumer))
        })
        .await?;
        tracing::info!(queue, "consuming notifications");
        let mut batches = consumer.ready_chunks(MAX_BATCH_SIZE.into());
        while let Some(batch) = stop.run_until_cancelled(batches.next()).await {
            let batch = batch.ok_or_else(|| format!("{what}: the broker cancelled the consumer"))?;
            let batch: Vec<Delivery> =
                batch.into_iter().collect::<Result<_, _>>().map_err(|error| format!("{what}: {error}"))?;
            let Some(rejections) = self.process(&batch, receiver, stop).await? else { break };
            for (delivery, rejection) in batch.iter().zip(rejections) {
                if let Some(reason) = rejection {
                    self.dead_letter(&channel, queue, delivery, &reason).await?;
                }
                bounded(&what, delivery.ack(BasicAckOptions::default())).await?;
            }
        }
        // Waits until the broker has the acknowledgements.
        bounded(&what, channel.close(200, "stopping".into())).await
    }

    /// Offers a batch until the receiver takes it. Returns `None` after `stop`.
    async fn process(
        self,
        batch: &[Delivery],
        receiver: &impl Receiver,
        stop: &CancellationToken,
    ) -> Result<Option<Vec<Option<String>>>, String> {
        let bodies: Vec<&[u8]> = batch.iter().map(|delivery| delivery.data.as_slice()).collect();
        let (began, mut delays, condition) = (Instant::now(), RETRY_DELAYS, &self.listener.condition);
        loop {
            match receiver.receive(&bodies).await {
                Ok(rejections) => {
                    condition.fine();
                    return Ok(Some(rejections));
                }
                Err(fault) if began.elapsed() >= MAX_HOLD => return Err(fault.to_string()),
                Err(fault) => condition.wants(fault.to_string()),
            }
            if stop.run_until_cancelled(sleep(jitter(delays.next_delay()))).await.is_none() {
                return Ok(None);
            }
        }
    }

    /// Publishes the unchanged body with the reason in a header, and waits for the confirmation.
    async fn dead_letter(
        self,
        channel: &Channel,
        queue: &str,
        delivery: &Delivery,
        reason: &str,
    ) -> Result<(), String> {
        let reason: String = reason.chars().take(MAX_REASON_LEN).collect();
        let mut headers = FieldTable::default();
        for (name, value) in [
            ("x-ordain-reason", reason.as_str()),
            ("x-ordain-queue", queue),
            ("x-ordain-exchange", delivery.exchange.as_str()),
            ("x-ordain-routing-key", delivery.routing_key.as_str()),
        ] {
            headers.insert(name.into(), AMQPValue::LongString(value.into()));
        }
        let properties = BasicProperties::default()
            .with_content_type("application/json".into())
            .with_content_encoding("utf-8".into())
            .with_delivery_mode(2)
            .with_headers(headers);
        let dead_letter_queue = self.dead_letter_queue();
        let (what, mut delays) = (format!("publishing to {dead_letter_queue}"), RETRY_DELAYS);
        let began = Instant::now();
        loop {
            let confirmation = bounded(&what, async {
                let options = BasicPublishOptions { mandatory: true, ..BasicPublishOptions::default() };
                let (key, body) = (short(&dead_letter_queue), &delivery.data);
                channel.basic_publish(short(""), key, options, body, properties.clone()).await?.await
            });
            if let Confirmation::Ack(None) = confirmation.await? {
                tracing::warn!(queue = dead_letter_queue, reason, "notification dead-lettered");
                self.listener.condition.fine();
                return Ok(());
            }
            // The queue was deleted, or its node is down. Reconnecting would count against the delivery limit.
            let failure = self.ensure_dead_letter_queue().await.err();
            let failure = failure.unwrap_or_else(|| format!("{what}: the broker did not take the message"));
            if began.elapsed() >= MAX_HOLD {
                return Err(failure);
            }
            self.listener.condition.wants(failure);
            sleep(delays.next_delay()).await;
        }
    }
}
