//! Tells every mdns about published versions, with one message for a batch.
//!
//! Invariant: an announcement is only a hint. An mdns that misses it learns of the version from a SOA query or the change
//! feed.

use std::collections::HashMap;
use std::time::Duration;

use ordain_domain::ids::ZoneId;
use tokio::time::timeout;

use super::evaluate::Evaluation;
use crate::actors::central::api::work::ClaimedZone;
use crate::actors::mdns::api::lists::ZonesPublished;
use crate::actors::mdns::api::{Mdns, ZonePublished};
use crate::actors::worker::context::WorkerContext;
use crate::transport::{Cx, Message};

/// How long a propagation waits for the broker to confirm the fanout to mdns. The confirm takes seconds if a queue is on
/// an unreachable broker node, and the message is delivered to the others without it.
const FANOUT_WAIT: Duration = Duration::from_millis(250);
const TIMEOUT: Duration = Duration::from_secs(10);

/// Announces one zone.
pub(crate) async fn announce(core: &WorkerContext, cx: &Cx, zone: &ClaimedZone) {
    send(core, cx, announcement(zone)).await;
}

/// Announces the claimed zones of a batch in one message, and marks them as announced. Does nothing if there is only
/// one, which its task announces.
pub(super) async fn announce_all(core: &WorkerContext, found: &mut HashMap<ZoneId, Evaluation>) {
    let mut claimed = Vec::new();
    for evaluation in found.values_mut() {
        if let Evaluation::Claimed { zone, is_announced, .. } = evaluation {
            claimed.push((announcement(zone), is_announced));
        }
    }
    if claimed.len() > 1 {
        // The zones are sorted because the order of a hash map is random, which would make two runs of one test seed
        // differ.
        claimed.sort_unstable_by_key(|(message, _)| message.zone);
        let messages = claimed.iter().map(|(message, _)| *message).collect();
        send(core, &Cx::system(TIMEOUT), ZonesPublished(messages)).await;
        for (_, is_announced) in claimed {
            *is_announced = true;
        }
    }
}

fn announcement(zone: &ClaimedZone) -> ZonePublished {
    let generation = (!zone.progress.is_deleting()).then_some(zone.progress.published);
    ZonePublished { zone: zone.id, generation }
}

async fn send<M: Message<To = Mdns, Reply = ()>>(core: &WorkerContext, cx: &Cx, message: M) {
    if let Ok(Err(fault)) = timeout(FANOUT_WAIT, core.mdns.fanout(cx, message)).await {
        tracing::debug!(%fault, "failed to notify mdns; it will pick up the change from the feed");
    }
}
