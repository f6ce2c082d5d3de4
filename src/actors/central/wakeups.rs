//! Wakes a worker for changed zones. Under load, one message names many zones.
//!
//! Invariants:
//! - No request waits for the broker or for a worker. A lost wake-up only delays its zone until recovery finds it.
//! - A wake-up of a sampled trace is a message of its own, which carries that trace.

use std::time::Duration;

use futures::future::{BoxFuture, FutureExt as _, join_all};
use ordain_domain::ids::ZoneId;
use ordain_runtime::sync::batcher::{Batcher, Full};
use ordain_runtime::sync::gather::send_lists;
use ordain_runtime::sync::spawn::spawn_boxed;
use ordain_runtime::telemetry::REQUEST_LOG;
use tracing::Instrument as _;

use crate::actors::worker::api::lists::WakeZones;
use crate::actors::worker::api::{PublishZone, Worker};
use crate::transport::{Cx, ServiceRef};

/// Timeout for a worker to accept a wake-up. Central never waits for the work itself.
const TIMEOUT: Duration = Duration::from_secs(5);
const MAX_LIST: usize = 256;
const MAX_QUEUED: usize = 16_384;

#[derive(Debug, Clone, Default)]
pub(super) struct Wakeups(Batcher<(), (ZoneId, Cx)>);

impl Wakeups {
    /// Starts to send a wake-up, or adds it to the next list.
    pub(super) async fn send(&self, worker: &ServiceRef<Worker>, cx: &Cx, zone: ZoneId) {
        let cx = context(cx);
        let mut sending: BoxFuture<'static, ()> = if cx.trace.sampled().is_some() {
            send_one(worker.clone(), zone, cx).in_current_span().boxed()
        } else {
            match self.0.push(&(), (zone, cx), MAX_QUEUED) {
                Ok(Some(runner)) => {
                    let worker = worker.clone();
                    send_lists(runner, MAX_LIST, move |list| send_list(worker.clone(), list).boxed()).boxed()
                }
                Ok(None) => return,
                Err(Full) => {
                    return tracing::info!(%zone, "too many wake-ups wait; the recovery task will publish the zone");
                }
            }
        };
        if futures::poll!(sending.as_mut()).is_pending() {
            drop(spawn_boxed(sending));
        }
    }
}

/// Logs which zone a client's request has changed. If changes share a wake-up, only the zone leads on to the worker.
pub(super) fn log_change(cx: &Cx, zone_id: ZoneId) {
    if !cx.caller.system {
        tracing::info!(target: REQUEST_LOG, request_id = %cx.request, %zone_id, "change stored");
    }
}

/// Returns the context of a wake-up, which outlasts the request.
pub(super) fn context(cx: &Cx) -> Cx {
    cx.detached(TIMEOUT)
}

/// If the list is refused, for example by a busy worker, each zone gets its own message, which the broker can queue.
async fn send_list(worker: ServiceRef<Worker>, list: Vec<(ZoneId, Cx)>) {
    if list.len() > 1 {
        let zones = WakeZones(list.iter().map(|(zone, _)| *zone).collect());
        if worker.call(&Cx::system(TIMEOUT), zones).await.is_ok() {
            return;
        }
    }
    join_all(list.into_iter().map(|(zone, cx)| send_one(worker.clone(), zone, cx.detached(TIMEOUT)))).await;
}

async fn send_one(worker: ServiceRef<Worker>, zone: ZoneId, cx: Cx) {
    if let Err(fault) = worker.cast(&cx, PublishZone { zone }).await {
        let request_id = cx.request;
        tracing::info!(%zone, %request_id, %fault, "failed to wake a worker; the recovery task will publish the zone");
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;

    use super::*;
    use crate::transport::{Fake, InProcess, run_paused};

    /// Queues 20 zones behind a list that is on its way, and returns the number of zones in each message.
    async fn sizes(reads_lists: bool) -> Vec<usize> {
        let (transport, sizes) = (InProcess::through_codec(), Arc::new(Mutex::new(Vec::new())));
        let (singles, lists) = (Arc::clone(&sizes), Arc::clone(&sizes));
        let mut fake = Fake::<Worker>::on(move |_: PublishZone| {
            singles.lock().push(1);
            Ok(())
        });
        if reads_lists {
            fake = fake.and(move |WakeZones(zones)| {
                lists.lock().push(zones.len());
                Ok(())
            });
        }
        let _mounted = fake.mount(&transport).await.unwrap();
        let (worker, wakeups, cx) = (transport.service_ref(), Wakeups::default(), Cx::system(TIMEOUT));
        let runner = wakeups.0.push(&(), (ZoneId::random(), cx.clone()), 1).unwrap().unwrap();
        for _ in 1..20 {
            wakeups.send(&worker, &cx, ZoneId::random()).await;
        }
        send_lists(runner, MAX_LIST, |list| send_list(worker.clone(), list).boxed()).await;
        wakeups.send(&worker, &cx, ZoneId::random()).await;
        tokio::time::sleep(TIMEOUT).await;
        sizes.lock().clone()
    }

    #[test]
    fn waiting_zones_share_a_message_unless_the_worker_is_too_old() {
        run_paused(async {
            assert_eq!(sizes(true).await, [20, 1]);
            assert_eq!(sizes(false).await, [1; 21]);
        });
    }
}
