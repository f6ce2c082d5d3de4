//! AMQP properties of requests, replies and dead letters.
//!
//! Invariants:
//! - The frame contains everything that a handler acts on. Properties are for routing, expiry and diagnostics.
//! - A request expires shortly before its caller's deadline.

use std::time::Duration;

use lapin::BasicProperties;
use lapin::types::{AMQPValue, FieldTable, ShortString};
use ordain_domain::ids::RequestId;

use super::reply_batch::BATCH_ID;
use super::topology::name;
use crate::transport::context::Cx;
use crate::transport::payload::Want;

/// RabbitMQ's direct reply-to pseudo-queue.
pub(super) const REPLY_TO: &str = "amq.rabbitmq.reply-to";
/// Correlation id prefix that signals support for batched replies. The id still parses as a number with it.
const BATCH_PREFIX: char = '+';
/// The content type of a request whose sender reads replies in parts, as all do. Only 0.7.0 reads it.
const READS_PARTS: &str = "ordain/2";
/// Header with the reason for dead-lettering.
pub(super) const REASON: &str = "x-ordain-reason";
/// Header with a dead letter's original queue.
const QUEUE: &str = "x-ordain-queue";
/// Header in which quorum queues count earlier deliveries.
const DELIVERY_COUNT: &str = "x-delivery-count";

/// Shortens the deadline for the receiver, so that its reply can still arrive in time.
pub(super) fn shortened(cx: &Cx) -> Cx {
    const MAX_MARGIN: Duration = Duration::from_millis(100);
    let left = cx.remaining();
    cx.within(left.saturating_sub((left / 5).min(MAX_MARGIN)))
}

pub(super) fn request(cx: &Cx, method: &str, want: Want, id: u64, stamp: ShortString) -> BasicProperties {
    let properties = expiring(BasicProperties::default(), cx)
        .with_app_id(stamp)
        .with_correlation_id(name(format!("{BATCH_PREFIX}{id}")))
        .with_type(name(method.to_owned()));
    match want {
        Want::Reply => properties.with_reply_to(REPLY_TO.into()).with_content_type(READS_PARTS.into()),
        Want::Acceptance => properties,
    }
}

/// Sets the message TTL to the time left until the deadline.
pub(super) fn expiring(properties: BasicProperties, cx: &Cx) -> BasicProperties {
    let ttl = cx.remaining().as_millis().clamp(1, u128::from(u32::MAX));
    properties.with_expiration(name(ttl.to_string()))
}

/// The sender's timestamp on a request.
pub(super) fn stamp(request: &BasicProperties) -> Option<&str> {
    request.app_id().as_ref().map(ShortString::as_str)
}

/// The request number in the correlation id.
pub(super) fn number(properties: &BasicProperties) -> Option<u64> {
    properties.correlation_id().as_ref()?.as_str().parse().ok()
}

/// The destination of a reply.
#[derive(Debug, Clone)]
pub(super) struct ReturnAddress {
    pub(super) queue: ShortString,
    correlation: ShortString,
}

impl ReturnAddress {
    /// Returns the reply address of a call, or `None` for a cast.
    pub(super) fn of(request: &BasicProperties) -> Option<Self> {
        let queue = request.reply_to().clone()?;
        let correlation = request.correlation_id().clone().unwrap_or_default();
        Some(Self { queue, correlation })
    }

    /// The properties of a reply from instance `by`.
    pub(super) fn properties(&self, by: &ShortString) -> BasicProperties {
        BasicProperties::default().with_correlation_id(self.correlation.clone()).with_app_id(by.clone())
    }

    /// The properties of part `index` of a reply in `count` parts.
    pub(super) fn part_properties(&self, by: &ShortString, index: usize, count: usize) -> BasicProperties {
        self.properties(by).with_type(name(format!("{index}/{count}")))
    }

    /// Returns the request number if the caller supports batched replies.
    pub(super) fn batch_number(&self) -> Option<u64> {
        self.correlation.as_str().strip_prefix(BATCH_PREFIX)?.parse().ok()
    }
}

/// The properties of a reply batch from instance `by`.
pub(super) fn several(by: &ShortString) -> BasicProperties {
    BasicProperties::default().with_correlation_id(BATCH_ID.into()).with_app_id(by.clone())
}

/// The index of a reply's part and the number of parts, or `None` for a whole reply.
pub(super) fn part(answer: &BasicProperties) -> Option<(usize, usize)> {
    let (index, count) = answer.kind().as_ref()?.as_str().split_once('/')?;
    Some((index.parse().ok()?, count.parse().ok()?))
}

pub(super) fn is_batch(answer: &BasicProperties) -> bool {
    answer.correlation_id().as_ref().is_some_and(|id| id.as_str() == BATCH_ID)
}

/// The number of earlier deliveries, or 0 if the queue does not count them.
pub(super) fn deliveries(properties: &BasicProperties) -> u64 {
    let count = properties.headers().as_ref().and_then(|headers| headers.inner().get(DELIVERY_COUNT));
    count.and_then(AMQPValue::as_long_long_int).and_then(|count| u64::try_from(count).ok()).unwrap_or(0)
}

/// The properties of a dead letter. `request` is the request id, if the frame could be decoded.
pub(super) fn dead(
    original: &BasicProperties,
    request: Option<RequestId>,
    queue: &str,
    reason: &str,
) -> BasicProperties {
    let mut headers = FieldTable::default();
    headers.insert(REASON.into(), AMQPValue::LongString(reason.into()));
    headers.insert(QUEUE.into(), AMQPValue::LongString(queue.into()));
    let mut properties = BasicProperties::default().with_headers(headers).with_delivery_mode(2);
    if let Some(kind) = original.kind() {
        properties = properties.with_type(kind.clone());
    }
    if let Some(request) = request {
        properties = properties.with_message_id(name(request.to_string()));
    }
    properties
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn receiver_deadline_is_earlier_than_callers() {
        let left = |millis| shortened(&Cx::system(Duration::from_millis(millis))).remaining().as_millis();
        assert_eq!((left(100), left(10_000), left(0)), (80, 9_900, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn request_always_has_expiration() {
        let cx = Cx::system(Duration::ZERO);
        let properties = request(&cx, "echo", Want::Acceptance, 7, "me".into());
        assert_eq!(properties.expiration().as_ref().map(ShortString::as_str), Some("1"));
        assert_eq!((number(&properties), ReturnAddress::of(&properties).is_none()), (Some(7), true));
    }
}
