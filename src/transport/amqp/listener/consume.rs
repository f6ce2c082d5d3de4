//! Consumes one queue in batches.

use futures::StreamExt as _;
use lapin::message::Delivery;
use lapin::options::{BasicAckOptions, BasicConsumeOptions, BasicQosOptions};
use lapin::types::FieldTable;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::Receiver;
use super::dead_letters::DeadLetters;
use super::offer::offer;
use super::queues::{POLL_DELAYS, Session, Subscription, bounded, permitted, short};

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
            let bodies: Vec<&[u8]> = batch.iter().map(|delivery| delivery.data.as_slice()).collect();
            let Some(rejections) = offer(&bodies, receiver, &self.listener.condition, stop).await? else {
                break;
            };
            for (delivery, rejection) in batch.into_iter().zip(rejections) {
                if let Some(reason) = rejection {
                    dead_letters.push(delivery, &reason);
                } else {
                    bounded(&what, delivery.ack(BasicAckOptions::default())).await?;
                }
            }
            dead_letters.publish().await?;
        }
        // Waits until the broker has the acknowledgements.
        bounded(&what, channel.close(200, "stopping".into())).await
    }
}
