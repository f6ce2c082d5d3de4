//! Secondary zones of several projects at one worker.

use super::fixture::place;
use super::*;
use crate::actors::worker::api::RefreshZone;
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::repo::{refreshes, zones};
use crate::store::suite::fixtures;

/// Zones of a project, each with the master at a place, that a worker was told to look after.
async fn told(ground: &Ground, project: &str, count: usize, master: usize) {
    let now = ground.clock.now();
    let zone = |number| Zone {
        kind: ZoneKind::Secondary,
        project_id: Some(fixtures::project(project)),
        masters: vec![place(master)],
        // Otherwise they are transferred without a question before.
        transferred_at: Some(now),
        ..fixtures::zone(&format!("zone{number}.{project}.example."))
    };
    let all: Vec<Zone> = (0..count).map(zone).collect();
    let storing = ground.store.transact(|tx| {
        let all = &all;
        Box::pin(async move {
            for zone in all {
                zones::insert(tx, zone, now).await?;
                refreshes::ask(tx, zone.id, false, now).await?;
            }
            Ok(())
        })
    });
    Result::<(), StoreError>::unwrap(storing.await);
    let worker = ground.transport.service_ref::<Worker>();
    for zone in &all {
        let word = RefreshZone { zone: zone.id, from: None };
        worker.call(&Cx::system(PATIENCE), word).await.unwrap();
    }
}

#[test]
fn silent_masters_of_one_project_keep_no_zones_of_another_waiting() {
    run_paused(async {
        let ground = Ground::new().await;
        let mut config = Config::default().worker;
        config.xfr.max_running = 2;
        let _worker = ground.worker_with(config).await;
        let (silent, asked) = (ground.server(8), ground.server(9));
        silent.behave(Manner::Silent);
        told(&ground, "slow", 1100, 8).await;
        let begun = Instant::now();
        told(&ground, "other", 1, 9).await;
        until(|| asked.queries() > 0).await;
        assert!(begun.elapsed() < Duration::from_secs(5), "{:?}", begun.elapsed());
    });
}
