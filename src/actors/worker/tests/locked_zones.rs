//! Zones that another transaction has locked. SQLite has no row locks, so a stand-in for central imitates them.

use tokio_util::sync::CancellationToken;

use super::*;
use crate::actors::central::api::work::{PublishZones, Published, Selection};
use crate::transport::{Executor, Host, HostConfig, InProcess, Routes, Transport as _};

/// Until `unlock` is cancelled, a batch skips the `locked` zones, and a request for one of them waits.
struct Locking {
    work: ServiceRef<Central>,
    locked: Vec<ZoneId>,
    unlock: CancellationToken,
}

impl Handle<PublishZones> for Locking {
    async fn handle(&self, cx: &Cx, mut m: PublishZones) -> Result<Published, Fault> {
        match &mut m.selection {
            Selection::Unlocked(ids) => {
                ids.retain(|id| self.unlock.is_cancelled() || !self.locked.contains(id));
            }
            Selection::One(id) if self.locked.contains(id) => self.unlock.cancelled().await,
            _ => {}
        }
        self.work.call(cx, m).await
    }
}

#[test]
fn zones_that_wait_for_their_locks_delay_no_other() {
    run_paused(async {
        let (fx, settings, unlock) = (Fixture::new().await, Settings::default(), CancellationToken::new());
        // More than a worker has permits to publish.
        let mut zones = Vec::new();
        for number in 0..6 {
            zones.push(fx.create(&format!("locked{number}.example.")).await);
        }
        let locked = zones.iter().map(|zone| zone.id).collect();
        let locking = Arc::new(Locking { work: fx.work(&settings), locked, unlock: unlock.clone() });
        let routes = Routes::new().route::<PublishZones>();
        let inbox = Host::start(locking, routes, HostConfig::default(), &Executor::current().unwrap());
        let transport = InProcess::through_codec();
        let _central = transport.serve(Central::endpoint(), inbox).await.unwrap();
        let _worker = fx.worker_on(&settings, transport.service_ref()).await;
        for zone in &zones {
            fx.nudge(zone).await;
            // Each gets a batch of its own.
            tokio::time::sleep(Duration::from_millis(100)).await;
        }

        let (free, started) = (fx.create("free.example.").await, Instant::now());
        fx.nudge(&free).await;
        assert_eq!(fx.reported(&free, 1).await, (1, Outcome::Propagated));
        assert!(started.elapsed() < Duration::from_secs(1), "{:?}", started.elapsed());

        unlock.cancel();
        timeout(Duration::from_secs(1), fx.central.answered::<ReportZone>(1 + zones.len())).await.unwrap();
    });
}
