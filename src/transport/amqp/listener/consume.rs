//! Consumes one queue in batches.

use futures::StreamExt as _;
use lapin::message::Delivery;
use lapin::options::{BasicAckOptions, BasicConsumeOptions, BasicQosOptions};
use lapin::types::FieldTable;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::dead_letters::DeadLetters;
use super::queues::{POLL_DELAYS, Session, Subscription, bounded, permitted, short};
use super::{MAX_HOLD, RETRY_DELAYS, Receiver};
use crate::sync::backoff::jitter;

/// Maximum messages per batch. One more batch is prefetched meanwhile.
const MAX_BATCH_SIZE: u16 = 32;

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
        let (channel, consumer) = permitted(&what, "read permission on it", async {
            let channel = self.connection.create_channel().await?;
            channel.basic_qos(2 * MAX_BATCH_SIZE, BasicQosOptions::default()).await?;
            let (options, arguments) = (BasicConsumeOptions::default(), FieldTable::default());
            let consumer = channel.basic_consume(short(queue), short(""), options, arguments).await?;
            Ok((channel, consumer))
        })
        .await?;
        tracing::info!(queue, "consuming notifications");
        let mut batches = consumer.ready_chunks(MAX_BATCH_SIZE.into());
        let mut dead_letters = DeadLetters::new(self, queue);
        loop {
            let batch = tokio::select! {
                biased;
                () = stop.cancelled() => break,
                () = dead_letters.due() => {
                    dead_letters.publish().await?;
                    continue;
                }
                batch = batches.next() => batch,
            };
            let batch = batch.ok_or_else(|| format!("{what}: the broker cancelled the consumer"))?;
            let batch: Vec<Delivery> =
                batch.into_iter().collect::<Result<_, _>>().map_err(|error| format!("{what}: {error}"))?;
            let Some(rejections) = self.process(&batch, receiver, stop).await? else { break };
            for (delivery, rejection) in batch.into_iter().zip(rejections) {
                if let Some(reason) = rejection {
                    dead_letters.hold(delivery, &reason);
                } else {
                    bounded(&what, delivery.ack(BasicAckOptions::default())).await?;
                }
            }
            dead_letters.publish().await?;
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
                    condition.set_healthy();
                    return Ok(Some(rejections));
                }
                Err(fault) if began.elapsed() >= MAX_HOLD => return Err(fault.to_string()),
                Err(fault) => condition.set_unhealthy(fault.to_string()),
            }
            if stop.run_until_cancelled(sleep(jitter(delays.next_delay()))).await.is_none() {
                return Ok(None);
            }
        }
    }
}
