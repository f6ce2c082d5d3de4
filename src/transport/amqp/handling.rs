//! Handles deliveries: dispatch, reply, ack, requeue and dead-lettering.
//!
//! Invariants:
//! - A message that is safe to rerun (repeatable, or deduplicated by its key) is acknowledged after it has run.
//! - Any other message is acknowledged before it runs. If redelivered it is not run, because it may already have been.
//! - Expired messages are not started.
//! - Every call gets a reply.
//! - A republished message is acknowledged only after the broker has confirmed the copy.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use lapin::message::Delivery;
use lapin::options::{BasicAckOptions, BasicNackOptions, BasicPublishOptions};
use lapin::types::ShortString;
use lapin::{BasicProperties, Channel, Confirmation};
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::acks::{AckTracker, Writing};
use super::age::AgeEstimator;
use super::error;
use super::parts::{MAX_MESSAGE, PART_BYTES, Part, RequestParts};
use super::properties::{self, ReturnAddress};
use super::reply_batch::{self, ReadyReply, ReplyBatcher};
use super::topology::{Topology, name};
use crate::transport::address::Endpoint;
use crate::transport::fault::{Fault, FaultCode};
use crate::transport::frame;
use crate::transport::inbox::{Accepted, Inbox, Refused};
use crate::transport::message::Message as _;
use crate::transport::payload::{Parcel, Payload};

/// A message is dead-lettered after this many earlier deliveries, since it probably crashes its consumer.
const MAX_DELIVERIES: u64 = 5;
/// Delay before a message is offered to a full inbox again.
const REOFFER_DELAY: Duration = Duration::from_millis(20);

/// The queue that a delivery came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Queue {
    /// The service's shared queue.
    Shared,
    /// The instance's own queue.
    Own,
}

/// Handles the deliveries of one channel.
#[derive(Debug)]
pub(super) struct DeliveryHandler {
    channel: Arc<Channel>,
    ack_tracker: AckTracker,
    batcher: ReplyBatcher,
    parts: RequestParts,
    /// Channel for publishes that need a confirm.
    confirm_channel: Channel,
    /// Serializes writes to `confirm_channel`.
    write_lock: tokio::sync::Mutex<()>,
    at: Endpoint,
    /// The instance id, sent with each reply.
    name: ShortString,
    inbox: Inbox,
    ages: Arc<AgeEstimator>,
    topology: Topology,
    leaving: CancellationToken,
    broken: CancellationToken,
    /// Short tasks that reject or republish deliveries.
    unsettled: TaskTracker,
}

impl DeliveryHandler {
    pub(super) fn new(
        channel: &Channel,
        confirm_channel: &Channel,
        at: Endpoint,
        inbox: &Inbox,
        ages: &Arc<AgeEstimator>,
        topology: &Topology,
        leaving: &CancellationToken,
    ) -> Arc<Self> {
        let broken = CancellationToken::new();
        Arc::new(Self {
            channel: Arc::new(channel.clone()),
            ack_tracker: AckTracker::new(channel, inbox.permits(), broken.clone()),
            batcher: ReplyBatcher::default(),
            parts: RequestParts::default(),
            confirm_channel: confirm_channel.clone(),
            write_lock: tokio::sync::Mutex::default(),
            at,
            name: name(at.instance.to_string()),
            inbox: inbox.clone(),
            ages: Arc::clone(ages),
            topology: topology.clone(),
            leaving: leaving.clone(),
            broken,
            unsettled: TaskTracker::new(),
        })
    }

    /// Runs the background task that flushes acks. Never returns.
    pub(super) async fn run_acks(&self) {
        self.ack_tracker.run().await;
    }

    /// Waits for pending reply writes. Later replies are awaited by their own tasks.
    pub(super) async fn finish_acks(&self) {
        self.ack_tracker.finish().await;
    }

    /// Resolves when a write to the broker has failed and the consumer must be set up again.
    pub(super) async fn broken(&self) {
        self.broken.cancelled().await;
    }

    /// Waits until all rejections and republishes have finished. Handlers may still be running.
    pub(super) async fn settled(&self) {
        self.unsettled.close();
        self.unsettled.wait().await;
    }

    /// Offers a delivery to the inbox and finishes it in a separate task.
    pub(super) fn take(self: &Arc<Self>, delivery: Delivery, queue: Queue) {
        let mut received = Received::new(delivery, queue, true);
        let age = self.ages.of(properties::stamp(&received.delivery.properties));
        let mut parcel = match frame::read_request(&received.frame) {
            Ok(parcel) => Parcel { cx: parcel.cx.older_by(age), ..parcel },
            Err(fault) => {
                return self.spawn_tracked(|this| async move { this.dead_letter(received, &fault).await });
            }
        };
        if parcel.method.as_str() == Part::NAME {
            match self.parts.add(self.at.service, parcel).transpose() {
                Some(Ok(whole)) => (received.frame, parcel) = whole,
                Some(Err(fault)) => {
                    return self.spawn_tracked(|this| async move { this.decline(received, &fault).await });
                }
                None => return self.spawn_tracked(|this| async move { this.confirm_part(received).await }),
            }
        }
        let rerunnable = self.inbox.may_run_again(&parcel);
        if received.delivery.redelivered && !rerunnable {
            let fault = error::interrupted();
            return self.spawn_tracked(|this| async move { this.decline(received, &fault).await });
        }
        if properties::deliveries(&received.delivery.properties) >= MAX_DELIVERIES {
            let fault = Fault::internal("delivered_too_often", "the handler failed on every delivery")
                .and_maybe_done();
            return self.spawn_tracked(|this| async move { this.dead_letter(received, &fault).await });
        }
        if parcel.cx.is_expired() {
            let late = Fault::expired();
            let fault = if received.delivery.redelivered { late.and_maybe_done() } else { late };
            return self.spawn_tracked(|this| async move { this.decline(received, &fault).await });
        }
        match self.inbox.take(parcel) {
            Ok(taken) => self.spawn(Arc::clone(self).finish(received, rerunnable, taken)),
            Err(refused) => {
                let Refused { fault, parcel } = *refused;
                // The previous consumer may have run it.
                let known = !received.delivery.redelivered || !fault.code.is_silence();
                let fault = if known { fault } else { fault.and_maybe_done() };
                if queue == Queue::Shared && self.leaving.is_cancelled() {
                    self.spawn_tracked(|this| async move { this.forward(received).await });
                } else if ReturnAddress::of(&received.delivery.properties).is_some() {
                    self.spawn_tracked(|this| async move { this.decline(received, &fault).await });
                } else {
                    self.spawn_tracked(move |this| async move {
                        this.reoffer(received, rerunnable, parcel).await
                    });
                }
            }
        }
    }

    /// Requeues an unstarted delivery from the shared queue for another instance.
    pub(super) async fn requeue_unstarted(self: &Arc<Self>, delivery: Delivery) -> lapin::Result<()> {
        self.forward(Received::new(delivery, Queue::Shared, false)).await
    }

    /// Rejects an unstarted delivery with `fault`.
    pub(super) async fn refuse(self: &Arc<Self>, delivery: Delivery, fault: &Fault) -> lapin::Result<()> {
        self.decline(Received::new(delivery, Queue::Own, false), fault).await
    }

    /// Spawns a short task that shutdown waits for.
    fn spawn_tracked<F>(self: &Arc<Self>, work: impl FnOnce(Arc<Self>) -> F)
    where
        F: Future<Output = lapin::Result<()>> + Send + 'static,
    {
        let unsettled = self.unsettled.token();
        let work = work(Arc::clone(self));
        self.spawn(async move {
            let done = work.await;
            drop(unsettled);
            done
        });
    }

    fn spawn(&self, work: impl Future<Output = lapin::Result<()>> + Send + 'static) {
        let broken = self.broken.clone();
        drop(self.inbox.runtime().spawn_boxed(async move {
            // The broker redelivers unacknowledged messages once the channel is closed.
            if let Err(error) = work.await {
                tracing::debug!(%error, "lost the broker while handling a message");
                broken.cancel();
            }
        }));
    }

    async fn finish(
        self: Arc<Self>,
        received: Received,
        rerunnable: bool,
        taken: Accepted,
    ) -> lapin::Result<()> {
        let Accepted { answer, work, unsent_replies: _in_flight } = taken;
        if !rerunnable {
            self.acknowledge(&received).await?;
        }
        if let Some(work) = work {
            work.await;
        }
        let outcome = answer.await.unwrap_or_else(|_| Err(error::interrupted()));
        match (ReturnAddress::of(&received.delivery.properties), outcome) {
            (Some(address), outcome) => {
                let tag = rerunnable.then_some(received.delivery.delivery_tag);
                let frame = encode_reply(&received, &outcome);
                if frame.len() > PART_BYTES {
                    return self.reply_in_parts(&address, frame, tag).await;
                }
                return self.reply_batched(&address, frame, tag).await;
            }
            (None, Err(fault)) if fault.code == FaultCode::UnknownSchema => {
                self.publish_dead(&received, &fault).await?;
            }
            // The actor stopped before starting it, so requeue it for another instance.
            (None, Err(fault)) if rerunnable && !fault.maybe_done && !self.inbox.is_up() => {
                return self.nack_and_requeue(&received).await;
            }
            (None, _) => {}
        }
        if rerunnable { self.acknowledge(&received).await } else { Ok(()) }
    }

    /// Offers a cast again until the inbox has room. It stays unacknowledged and uses a prefetch slot, so that further
    /// messages remain in the broker's queue.
    async fn reoffer(
        self: Arc<Self>,
        received: Received,
        rerunnable: bool,
        parcel: Parcel,
    ) -> lapin::Result<()> {
        let mut parcel = parcel;
        loop {
            tokio::select! {
                () = tokio::time::sleep(REOFFER_DELAY) => {}
                // Only messages from the shared queue can go to another instance.
                () = self.leaving.cancelled() => return match received.queue {
                    Queue::Shared => self.forward(received).await,
                    Queue::Own => self.acknowledge(&received).await,
                },
            }
            if parcel.cx.is_expired() {
                return self.acknowledge(&received).await;
            }
            match self.inbox.take(parcel) {
                Ok(taken) => {
                    self.spawn(Arc::clone(&self).finish(received, rerunnable, taken));
                    return Ok(());
                }
                Err(refused) => parcel = refused.parcel,
            }
        }
    }

    async fn decline(self: &Arc<Self>, received: Received, fault: &Fault) -> lapin::Result<()> {
        if let Some(address) = ReturnAddress::of(&received.delivery.properties) {
            self.answer(&address, encode_reply(&received, &Err(fault.clone()))).await?;
        } else {
            tracing::debug!(%fault, "dropping a rejected cast");
        }
        self.acknowledge(&received).await
    }

    /// Tells the sender of a [`Part`] where to send the next one.
    async fn confirm_part(&self, received: Received) -> lapin::Result<()> {
        if let Some(address) = ReturnAddress::of(&received.delivery.properties) {
            let reply = Payload::reply::<Part>(self.at.instance, Part::SCHEMA);
            let frame = encode_reply(&received, &Ok(reply));
            self.answer(&address, frame).await?;
        }
        self.acknowledge(&received).await
    }

    /// Republishes a delivery to the shared queue, so that it is not marked as redelivered.
    async fn forward(self: &Arc<Self>, received: Received) -> lapin::Result<()> {
        let queue = self.topology.shared(self.at.service);
        let properties = received.delivery.properties.clone();
        if self.publish_confirmed(ShortString::default(), queue, &received.frame, properties).await? {
            return self.acknowledge(&received).await;
        }
        if ReturnAddress::of(&received.delivery.properties).is_some() {
            return self.decline(received, &Fault::overloaded(self.at.service)).await;
        }
        self.nack_and_requeue(&received).await
    }

    /// Dead-letters a message that cannot be handled, with the reason, and rejects it.
    async fn dead_letter(self: &Arc<Self>, received: Received, fault: &Fault) -> lapin::Result<()> {
        self.publish_dead(&received, fault).await?;
        self.decline(received, fault).await
    }

    async fn publish_dead(&self, received: &Received, fault: &Fault) -> lapin::Result<()> {
        let reason = fault.to_string();
        let queue = match received.queue {
            Queue::Shared => self.topology.shared(self.at.service),
            Queue::Own => self.topology.own(self.at),
        };
        tracing::warn!(queue = queue.as_str(), reason, "dead-lettering a message");
        let request = frame::read_request(&received.frame).ok().map(|parcel| parcel.cx.request);
        let properties = properties::dead(&received.delivery.properties, request, queue.as_str(), &reason);
        let dead = self.topology.dead();
        let body = received.frame.get(..MAX_MESSAGE).unwrap_or(&received.frame);
        self.publish_confirmed(dead.clone(), dead, body, properties).await.map(drop)
    }

    fn write(&self, to: &ReturnAddress, frame: Bytes) -> Writing {
        self.publish(to.queue.clone(), frame, to.properties(&self.name))
    }

    fn publish(&self, queue: ShortString, frame: Bytes, properties: BasicProperties) -> Writing {
        let channel = Arc::clone(&self.channel);
        async move {
            let options = BasicPublishOptions::default();
            channel.basic_publish(ShortString::default(), queue, options, &frame, properties).await
        }
        .boxed()
    }

    /// Sends a reply, batched with other ready replies to the same caller, and then acknowledges `tag`.
    async fn reply_batched(&self, to: &ReturnAddress, frame: Bytes, tag: Option<u64>) -> lapin::Result<()> {
        let Some(number) = to.batch_number().filter(|_| ReplyBatcher::can_batch(&frame)) else {
            return self.ack_tracker.answer(self.write(to, frame), tag.into_iter().collect()).await;
        };
        if !self.batcher.add(&to.queue, ReadyReply { number, frame, tag }) {
            return Ok(());
        }
        tokio::task::yield_now().await;
        let answers = self.batcher.take(&to.queue);
        let writing = match answers.as_slice() {
            [answer] => self.write(to, answer.frame.clone()),
            _ => {
                self.publish(to.queue.clone(), reply_batch::write(&answers), properties::several(&self.name))
            }
        };
        let tags = answers.iter().filter_map(|answer| answer.tag).collect();
        self.ack_tracker.answer(writing, tags).await
    }

    /// Sends a large reply, and then acknowledges `tag`.
    async fn reply_in_parts(
        &self,
        to: &ReturnAddress,
        mut frame: Bytes,
        tag: Option<u64>,
    ) -> lapin::Result<()> {
        let count = frame.len().div_ceil(PART_BYTES);
        for index in 0..count {
            let part = frame.split_to(frame.len().min(PART_BYTES));
            self.publish(to.queue.clone(), part, to.part_properties(&self.name, index, count)).await?;
        }
        self.ack_tracker.acknowledge(tag.as_slice());
        Ok(())
    }

    async fn answer(&self, to: &ReturnAddress, frame: Bytes) -> lapin::Result<()> {
        self.write(to, frame).await.map(drop)
    }

    async fn acknowledge(&self, received: &Received) -> lapin::Result<()> {
        if received.tracked {
            self.ack_tracker.acknowledge(&[received.delivery.delivery_tag]);
            return Ok(());
        }
        received.delivery.acker.ack(BasicAckOptions::default()).await.map(drop)
    }

    /// Nacks and requeues a delivery. It comes back marked as redelivered.
    async fn nack_and_requeue(&self, received: &Received) -> lapin::Result<()> {
        let options = BasicNackOptions { requeue: true, ..BasicNackOptions::default() };
        received.delivery.acker.nack(options).await?;
        if received.tracked {
            self.ack_tracker.mark_requeued(received.delivery.delivery_tag);
        }
        Ok(())
    }

    /// Publishes and waits for the confirm. Returns false if the queue is full.
    async fn publish_confirmed(
        &self,
        exchange: ShortString,
        key: ShortString,
        frame: &[u8],
        properties: BasicProperties,
    ) -> lapin::Result<bool> {
        let options = BasicPublishOptions::default();
        let confirm = {
            // Concurrent writes could swap their confirms.
            let _write_lock = self.write_lock.lock().await;
            self.confirm_channel.basic_publish(exchange, key, options, frame, properties).await?
        };
        Ok(!matches!(confirm.await?, Confirmation::Nack(_)))
    }
}

fn encode_reply(received: &Received, outcome: &Result<Payload, Fault>) -> Bytes {
    let method = received.delivery.properties.kind().as_ref().map_or("", ShortString::as_str);
    frame::write_reply(method, outcome)
}

/// A delivery with its frame and source queue.
#[derive(Debug)]
struct Received {
    frame: Bytes,
    queue: Queue,
    /// The delivery came from the channel that [`AckTracker`] tracks.
    tracked: bool,
    delivery: Box<Delivery>,
}

impl Received {
    fn new(mut delivery: Delivery, queue: Queue, tracked: bool) -> Self {
        let frame = Bytes::from(std::mem::take(&mut delivery.data));
        Self { frame, queue, tracked, delivery: Box::new(delivery) }
    }
}
