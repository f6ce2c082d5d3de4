//! Handlers for [`crate::actors::central::api::outbox`].
//!
//! Invariants:
//! - A notification stays queued until the producer confirms it was sent. Stale fencing tokens are rejected.
//! - A shard's `exists` events commit together with its period marker, so each period emits them once.

use std::collections::BTreeSet;

use ordain_domain::ids::ZoneId;
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_store::repo::{fences, outbox, zones};
use ordain_store::{StoreError, Tx};

use crate::actors::central::CentralService;
use crate::actors::central::api::outbox::{
    EmitExists, EmitFault, ForgetNotifications, Notification, OUTBOX_BUSY, Priority, TakeNotifications,
};
use crate::actors::central::error::CentralError;
use crate::transport::{Cx, Fault, Handle};

/// Name of the fenced resource.
const RESOURCE: &str = "outbox";
/// Size limit per priority in one reply.
const MAX_REPLY_BYTES: usize = 4 << 20;

impl Handle<TakeNotifications> for CentralService {
    async fn handle(&self, cx: &Cx, m: TakeNotifications) -> Result<Vec<Notification>, Fault> {
        self.allow_housekeeping(cx)?;
        let before = self.time_for_purges().map(|now| now.minus(self.outbox_age)).unwrap_or_default();
        let (lost, waiting) = self
            .store
            .transact(|tx| {
                Box::pin(async move {
                    fences::claim(tx, RESOURCE, m.token).await?;
                    let lost = outbox::expire(tx, before).await?;
                    let mut waiting = Vec::new();
                    for priority in [Priority::Info, Priority::Error] {
                        let first = outbox::first(tx, priority.as_str(), m.limit).await?;
                        waiting.extend(limit_size(first).map(|entry| (priority, entry)));
                    }
                    Ok::<_, CentralError>((lost, waiting))
                })
            })
            .await?;
        if lost > 0 {
            tracing::error!(lost, "notifications expired in the outbox and were dropped");
        }
        let notification = |(priority, waiting): (Priority, outbox::Waiting<i64>)| Notification {
            id: waiting.id,
            zone: waiting.zone,
            priority,
            body: waiting.body,
        };
        Ok(waiting.into_iter().map(notification).collect())
    }
}

/// Takes notifications up to the reply size limit, but at least one.
fn limit_size(waiting: Vec<outbox::Waiting<i64>>) -> impl Iterator<Item = outbox::Waiting<i64>> {
    let mut bytes = 0;
    waiting.into_iter().enumerate().map_while(move |(at, entry)| {
        bytes += entry.body.len();
        (at == 0 || bytes <= MAX_REPLY_BYTES).then_some(entry)
    })
}

impl Handle<ForgetNotifications> for CentralService {
    async fn handle(&self, cx: &Cx, m: ForgetNotifications) -> Result<u64, Fault> {
        self.allow_housekeeping(cx)?;
        let (token, ids) = (m.token, m.ids.as_slice());
        let removed = self
            .store
            .transact(|tx| {
                Box::pin(async move {
                    fences::claim(tx, RESOURCE, token).await?;
                    Ok::<_, CentralError>(outbox::remove(tx, ids).await?)
                })
            })
            .await?;
        Ok(removed)
    }
}

impl Handle<EmitFault> for CentralService {
    async fn handle(&self, cx: &Cx, m: EmitFault) -> Result<(), Fault> {
        let now = self.clock.now();
        let emitted = self.store.transact(|tx| Box::pin(self.emit_fault(tx, cx, &m, now)));
        Ok(emitted.await?)
    }
}

impl Handle<EmitExists> for CentralService {
    async fn handle(&self, cx: &Cx, m: EmitExists) -> Result<Option<ZoneId>, Fault> {
        self.allow_housekeeping(cx)?;
        let at = |seconds: i64| Timestamp::from_micros(seconds.saturating_mul(1_000_000));
        let (m, period, now) = (&m, (at(m.period.0), at(m.period.1)), self.clock.now());
        let next = self
            .store
            .transact(|tx| {
                Box::pin(async move {
                    if !self.has_room(tx).await? {
                        let message = "the notification outbox is half full";
                        return Err(Fault::unavailable(OUTBOX_BUSY, message).into());
                    }
                    let (mut found, next) = whole_shards(tx, m).await?;
                    let shards: BTreeSet<Shard> = found.iter().map(|zone| Shard::of(zone.id)).collect();
                    fences::claim_shards(tx, &m.leases, shards.clone()).await?;
                    // Skip shards that an earlier call already covered in this period.
                    let due_shards = fences::advance(tx, fences::EXISTS, shards, m.period.1).await?;
                    found.retain(|zone| {
                        due_shards.contains(&Shard::of(zone.id)) && zone.created_at < period.1
                    });
                    self.emit_exists(tx, cx, &found, period, now).await?;
                    Ok::<_, CentralError>(next)
                })
            })
            .await?;
        Ok(next)
    }
}

/// Returns the next zones, in whole shards, and a cursor if more may follow.
async fn whole_shards(tx: &mut dyn Tx, m: &EmitExists) -> Result<(Vec<Zone>, Option<ZoneId>), StoreError> {
    let ranges: Vec<_> = m.leases.iter().map(ShardLease::range).collect();
    let mut found = zones::in_shards(tx, &ranges, m.after, m.limit).await?;
    let Some(last) = found.last().map(|zone| Shard::of(zone.id)) else { return Ok((found, None)) };
    if found.len() < usize::try_from(m.limit).unwrap_or(usize::MAX) {
        return Ok((found, None));
    }
    // Shards follow ID order, so only the last one can be incomplete.
    found.retain(|zone| Shard::of(zone.id) != last);
    if found.is_empty() {
        found = zones::in_shards(tx, &[last..=last], m.after, u32::MAX).await?;
    }
    let next = found.last().map(|zone| zone.id);
    Ok((found, next))
}
