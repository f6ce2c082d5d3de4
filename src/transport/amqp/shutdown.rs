//! Graceful shutdown of a consumer: unbinds its queues and disposes of the remaining messages.
//!
//! Invariants:
//! - The shared queue is bound while any instance is present. A starting instance consumes `PREFIX.SERVICE.here` and
//!   the shared queue, and then binds. A stopping instance cancels its consumers and counts the others. If there are
//!   none it unbinds, counts again, and rebinds if one has appeared. In a race, the later of the two therefore sees the
//!   other. The shared queue's own consumer count is unusable, because it includes cancelled consumers that still have
//!   work.
//! - While the shared queue is unbound, the broker returns new messages, so senders get `Unreachable` immediately.
//! - The shared queue is never deleted. On deletion the broker drops messages that are routed but not yet
//!   enqueued, and still confirms them. Such stragglers are found by the second pass here or by the next instance.
//! - Every call gets a reply. Casts stay queued for the next instance.
//! - A quorum queue marks messages in flight to a cancelled consumer as redelivered, which can prevent them from
//!   running. The consumer therefore first receives without acknowledging until its credit is used up and nothing is in
//!   flight.

use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt, StreamExt};
use lapin::message::Delivery;
use lapin::options::{BasicCancelOptions, BasicGetOptions, QueueDeclareOptions};
use lapin::types::FieldTable;
use lapin::{Channel, Consumer};

use super::handling::DeliveryHandler;
use super::presence::Presence;
use super::properties::ReturnAddress;
use super::topology::Topology;
use crate::transport::address::Endpoint;
use crate::transport::fault::Fault;

/// Delay before the second pass, by which time messages routed before the unbind have arrived.
const SECOND_PASS_DELAY: Duration = Duration::from_millis(100);
/// A quorum queue that delivers nothing for this long is empty or out of credit.
const QUIET_PERIOD: Duration = Duration::from_millis(50);
/// Timeout for waiting until the queue goes quiet.
const QUIET_TIMEOUT: Duration = Duration::from_secs(1);
/// Messages to process between checks for other instances.
const BATCH_SIZE: u32 = 64;

/// The shutdown of one instance.
pub(super) struct Shutdown<'a> {
    pub(super) at: Endpoint,
    pub(super) topology: &'a Topology,
    /// The channel that the instance consumes on.
    pub(super) channel: &'a Channel,
    /// A second channel, which the broker may close without affecting the consumers.
    pub(super) confirm_channel: &'a Channel,
    pub(super) handler: &'a Arc<DeliveryHandler>,
}

impl Shutdown<'_> {
    /// Runs the whole shutdown sequence.
    pub(super) async fn run(
        &self,
        here: Presence<'_>,
        mut shared: Consumer,
        mut own: Consumer,
    ) -> lapin::Result<()> {
        self.topology.unbind_instance(self.channel, self.at).await?;
        let mut held = Vec::new();
        if self.topology.quorum() {
            let quiet = async {
                while let Ok(Some(Ok(delivery))) = tokio::time::timeout(QUIET_PERIOD, shared.next()).await {
                    held.push(delivery);
                }
            };
            // A timeout loses nothing: messages that must not run twice are then rejected as maybe done.
            let _ = tokio::time::timeout(QUIET_TIMEOUT, quiet).await;
        }
        self.channel.basic_cancel(shared.tag(), BasicCancelOptions::default()).await?;
        here.end().await;
        held.extend(buffered(&mut shared));
        for delivery in held {
            self.handler.requeue_unstarted(delivery).await?;
        }
        self.handler.settled().await;
        let mut quiet = false;
        loop {
            let found = self.empty_own(&mut own).await? | self.empty_shared().await?;
            if quiet && !found {
                break;
            }
            quiet = !found;
            tokio::time::sleep(SECOND_PASS_DELAY).await;
        }
        self.channel.basic_cancel(own.tag(), BasicCancelOptions::default()).await.map(drop)
    }

    /// Rejects the messages in the instance's own queue. Returns true if there were any.
    async fn empty_own(&self, own: &mut Consumer) -> lapin::Result<bool> {
        let away = Fault::unavailable("instance_away", "the instance is being replaced or closed");
        let mut found = false;
        for delivery in buffered(own) {
            self.handler.refuse(delivery, &away).await?;
            found = true;
        }
        let queue = own.queue();
        while let Some(message) = self.channel.basic_get(queue.clone(), BasicGetOptions::default()).await? {
            self.handler.refuse(message.delivery, &away).await?;
            found = true;
        }
        Ok(found)
    }

    /// Rejects the calls in the shared queue if no other instance remains. Returns true if there were any.
    async fn empty_shared(&self) -> lapin::Result<bool> {
        let no_instance = Fault::unreachable(self.at.service);
        let queue = self.topology.shared(self.at.service);
        let mut found = false;
        while let Some(mut left) = self.unbind_if_last().await? {
            let last = left <= BATCH_SIZE;
            left = left.min(BATCH_SIZE);
            while left > 0 {
                let Some(message) =
                    self.confirm_channel.basic_get(queue.clone(), BasicGetOptions::default()).await?
                else {
                    return Ok(found);
                };
                if ReturnAddress::of(&message.delivery.properties).is_some() {
                    self.handler.refuse(message.delivery, &no_instance).await?;
                    found = true;
                } else {
                    // Move the cast to the back of the queue.
                    self.handler.requeue_unstarted(message.delivery).await?;
                }
                left -= 1;
            }
            if last {
                break;
            }
        }
        Ok(found)
    }

    /// If no other instance is present, unbinds the shared queue and returns its length.
    async fn unbind_if_last(&self) -> lapin::Result<Option<u32>> {
        loop {
            if self.topology.declare_presence(self.confirm_channel, self.at.service).await? > 0 {
                return Ok(None);
            }
            self.topology.unbind_shared(self.confirm_channel, self.at.service).await?;
            if self.topology.declare_presence(self.confirm_channel, self.at.service).await? == 0 {
                return self.shared_queue_len().await.map(Some);
            }
            self.topology.bind_shared(self.confirm_channel, self.at.service).await?;
        }
    }

    async fn shared_queue_len(&self) -> lapin::Result<u32> {
        let passive = QueueDeclareOptions { passive: true, ..QueueDeclareOptions::default() };
        let queue = self.topology.shared(self.at.service);
        let state = self.confirm_channel.queue_declare(queue, passive, FieldTable::default()).await?;
        Ok(state.message_count())
    }
}

/// Takes the deliveries that the consumer has already received.
pub(super) fn buffered(consumer: &mut Consumer) -> Vec<Delivery> {
    let mut deliveries = Vec::new();
    while let Some(Some(Ok(delivery))) = consumer.next().now_or_never() {
        deliveries.push(delivery);
    }
    deliveries
}
