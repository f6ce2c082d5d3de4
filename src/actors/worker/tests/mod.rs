//! End-to-end worker tests on a paused clock, from a database change to its report.

mod fixture;
mod locked_zones;
mod secondary;

use std::time::Duration;

use ordain_config::{Settings, WorkerConfig};
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::PoolId;
use ordain_domain::pool::Pool;
use ordain_domain::pool::threshold::Answer;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::status::{Action, Outcome, Status};
use ordain_store::StoreError;
use ordain_store::repo::{claims, journal, pools, recordsets, versions};
use tokio::time::{Instant, timeout};

use self::fixture::{Fixture, TIMEOUT, nameserver, pool, recover_all};
use super::*;
use crate::actors::central::api::status::ReportZone;
use crate::dns::fake_server::ServerBehaviour;
use crate::transport::run_paused;

#[test]
fn new_zone_is_propagated_and_reported() {
    run_paused(async {
        let fx = Fixture::new().await;
        let _worker = fx.worker().await;
        let zone = fx.create("example.org.").await;
        fx.nudge(&zone).await;
        assert_eq!(fx.report(&zone).await, (1, Outcome::Propagated));
        assert_eq!(fx.server(1).serial(&zone.name), Some(zone.serial));
        let stored = fx.zone(&zone).await.unwrap();
        assert_eq!((stored.serial, stored.progress.status), (zone.serial, Status::Active));
        fx.announced(1).await;
        let answers = fx.reports.lock().last().unwrap().answers.clone();
        let servers = fx.pool.nameservers.iter().map(|server| server.id);
        assert_eq!(answers, servers.map(|id| (id, Answer::Serial(zone.serial))).collect::<Vec<_>>());
    });
}

#[test]
fn publish_writes_serial_soa_and_journal_entry() {
    run_paused(async {
        let fx = Fixture::new().await;
        let _worker = fx.worker().await;
        let zone = fx.settled("example.org.").await;
        fx.change(&zone).await;
        fx.nudge(&zone).await;
        assert_eq!(fx.report(&zone).await, (2, Outcome::Propagated));

        let changed = fx.zone(&zone).await.unwrap();
        assert_eq!(changed.serial, zone.serial.next(fx.clock.now().seconds()));
        assert_eq!(changed.published_at.map(Timestamp::seconds), Some(fx.clock.now().seconds()));
        assert_eq!(fx.server(0).serial(&zone.name), Some(changed.serial));
        let (set, lines, version) = fx
            .store
            .read(|tx| {
                Box::pin(async move {
                    let set = recordsets::by_name_type(tx, zone.id, &changed.name, RecordType::Soa).await?;
                    let lines = journal::since(tx, zone.id, Generation::FIRST).await?;
                    let version = versions::find(tx, zone.id, changed.serial).await?;
                    Ok::<_, StoreError>((set.unwrap(), lines, version))
                })
            })
            .await
            .unwrap();
        let text = format!("ns1.example.net. admin.example.org. {} 3600 600 86400 3600", changed.serial);
        assert_eq!(set.records, [text]);
        assert_eq!((lines.len(), lines[0].kind, version), (1, RecordType::Soa, Some(Generation::new(2))));
    });
}

#[test]
fn first_change_is_immediate_and_later_ones_are_batched() {
    run_paused(async {
        let fx = Fixture::new().await;
        let window = Duration::from_secs(10);
        let config = WorkerConfig { batch_window: window, ..Settings::default().worker };
        let _worker = fx.worker_with(config).await;
        let zone = fx.settled("example.org.").await;
        let start = Instant::now();
        fx.change(&zone).await;
        fx.nudge(&zone).await;
        assert_eq!(fx.report(&zone).await, (2, Outcome::Propagated));
        assert!(start.elapsed() < Duration::from_secs(1));
        let first = fx.zone(&zone).await.unwrap().serial;

        for _ in 0..5 {
            fx.change(&zone).await;
            fx.nudge(&zone).await;
        }
        assert_eq!(fx.report(&zone).await, (7, Outcome::Propagated));
        assert!((window..window * 2).contains(&start.elapsed()), "{:?}", start.elapsed());
        let stored = fx.zone(&zone).await.unwrap();
        assert_eq!(stored.progress.status, Status::Active);
        assert!(stored.serial.is_newer_than(first));
    });
}

#[test]
fn deletion_completes_only_when_all_servers_confirm() {
    run_paused(async {
        let fx = Fixture::new().await;
        let _worker = fx.worker().await;
        let zone = fx.settled("example.org.").await;
        fx.server(1).behave(ServerBehaviour::Silent);
        fx.delete(&zone).await;
        fx.nudge(&zone).await;
        assert_eq!(fx.report(&zone).await, (2, Outcome::Failed));
        let stored = fx.zone(&zone).await.unwrap().progress;
        assert_eq!((stored.action, stored.status), (Action::Delete, Status::Error));
        assert!(!fx.server(0).has_zone(&zone.name) && fx.server(1).has_zone(&zone.name));

        fx.server(1).behave(ServerBehaviour::Normal);
        assert_eq!(fx.recover().await, 1);
        assert_eq!(fx.report(&zone).await, (2, Outcome::Propagated));
        assert!(!fx.server(1).has_zone(&zone.name));
        assert_eq!(fx.zone(&zone).await, None);
    });
}

#[test]
fn recovery_retries_lagging_zones_with_backoff() {
    run_paused(async {
        let fx = Fixture::new().await;
        let _worker = fx.worker().await;
        let zone = fx.settled("example.org.").await;
        assert_eq!(fx.recover().await, 0, "nothing lags");

        fx.change(&zone).await;
        assert_eq!(fx.recover().await, 0, "the first attempt gets time to finish");
        tokio::time::advance(Duration::from_secs(5)).await;
        assert_eq!(fx.recover().await, 1);
        assert_eq!(fx.report(&zone).await, (2, Outcome::Propagated));

        fx.server(0).behave(ServerBehaviour::Silent);
        fx.change(&zone).await;
        tokio::time::advance(Duration::from_secs(5)).await;
        let mut delays = Vec::new();
        for _ in 0..6 {
            let start = Instant::now();
            while fx.recover().await == 0 {
                tokio::time::advance(Duration::from_secs(1)).await;
            }
            delays.push(start.elapsed().as_secs());
            assert_eq!(fx.report(&zone).await, (3, Outcome::Failed));
        }
        // An attempt takes a minute, which is longer than the first backoff intervals.
        assert_eq!(delays[..3], [0, 0, 0]);
        assert!(delays[5] >= 15, "{delays:?}");
        fx.server(0).behave(ServerBehaviour::Normal);
        tokio::time::advance(Duration::from_secs(120)).await;
        assert_eq!(fx.recover().await, 1);
        assert_eq!(fx.report(&zone).await, (3, Outcome::Propagated));
    });
}

#[test]
fn active_zones_do_not_starve_recovery() {
    run_paused(async {
        let fx = Fixture::new().await;
        let _worker = fx.worker().await;
        let (active, lost) = (fx.settled("a.example.").await, fx.settled("b.example.").await);
        fx.server(0).behave(ServerBehaviour::Silent);
        fx.change(&active).await;
        fx.nudge(&active).await;
        tokio::time::advance(Duration::from_secs(1)).await;
        fx.change(&lost).await;
        tokio::time::advance(Duration::from_secs(6)).await;
        let only_one = async || {
            let message = recover_all(1);
            fx.transport.service_ref::<Worker>().call(&Cx::system(TIMEOUT), message).await.unwrap().zones
        };
        assert_eq!((only_one().await, only_one().await), (0, 1));
    });
}

#[test]
fn pool_update_applies_to_the_next_propagation() {
    run_paused(async {
        let mut fx = Fixture::new().await;
        let _worker = fx.worker().await;
        let zone = fx.settled("example.org.").await;
        fx.pool.nameservers.push(nameserver(7));
        fx.put_pool().await;
        fx.server(7).add_zone(&zone.name);
        fx.change(&zone).await;
        fx.nudge(&zone).await;
        assert_eq!(fx.report(&zone).await, (2, Outcome::Propagated));
        let serial = fx.zone(&zone).await.unwrap().serial;
        assert_eq!(fx.server(7).serial(&zone.name), Some(serial));
    });
}

#[test]
fn zone_stays_with_its_worker_until_that_stops() {
    run_paused(async {
        let fx = Fixture::new().await;
        let first = fx.worker().await;
        let zone = fx.settled("example.org.").await;
        let second = fx.worker().await;
        for generation in 2..6 {
            fx.change(&zone).await;
            fx.nudge(&zone).await;
            assert_eq!(fx.report(&zone).await, (generation, Outcome::Propagated));
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        let (id, now) = (zone.id, fx.clock.now());
        let holder = fx.store.read(|tx| Box::pin(async move { claims::holder(tx, id, now).await }));
        assert_eq!(
            holder.await.unwrap_or_else(|e: StoreError| panic!("{e}")),
            Some(first.service.core.instance)
        );

        first.leave().await;
        fx.change(&zone).await;
        fx.nudge(&zone).await;
        assert_eq!(fx.report(&zone).await, (6, Outcome::Propagated));
        second.leave().await;
    });
}

#[test]
fn another_worker_resumes_after_a_stop() {
    run_paused(async {
        let fx = Fixture::new().await;
        let first = fx.worker().await;
        let zone = fx.settled("example.org.").await;
        fx.server(0).behave(ServerBehaviour::Silent);
        fx.change(&zone).await;
        fx.nudge(&zone).await;
        fx.announced(2).await;
        first.leave().await;

        let _second = fx.worker().await;
        fx.server(0).behave(ServerBehaviour::Normal);
        tokio::time::advance(Duration::from_secs(5)).await;
        assert_eq!(fx.recover().await, 1);
        assert_eq!(fx.report(&zone).await, (2, Outcome::Propagated));
    });
}

#[test]
fn publishing_does_not_wait_for_propagation_permits() {
    run_paused(async {
        let fx = Fixture::new().await;
        let config = WorkerConfig { max_propagations: 2, ..Settings::default().worker };
        let _worker = fx.worker_with(config).await;
        let mut all = Vec::new();
        for number in 0..20 {
            all.push(fx.create(&format!("zone{number}.example.")).await);
        }
        fx.server(0).lag(Duration::from_secs(1));
        for zone in &all {
            fx.nudge(zone).await;
        }
        fx.announced(20).await;
        assert!(fx.reports.lock().len() < 20);
        timeout(TIMEOUT, fx.central.answered::<ReportZone>(20)).await.unwrap();
        assert!(fx.reports.lock().iter().all(|report| report.outcome == Outcome::Propagated));
    });
}

#[test]
fn new_zones_skip_the_publish_throttle() {
    run_paused(async {
        let fx = Fixture::new().await;
        let worker = fx.worker().await;
        let throttle = &worker.service.core.throttle;
        throttle.record_publish(1000, Some(Duration::from_millis(100)));
        throttle.record_latency(Duration::from_secs(1));
        for number in 1..=20 {
            let (zone, start) = (fx.create(&format!("zone{number}.example.")).await, Instant::now());
            fx.nudge(&zone).await;
            assert_eq!(fx.reported(&zone, number).await, (1, Outcome::Propagated));
            assert!(start.elapsed() < Duration::from_millis(100), "{number}: {:?}", start.elapsed());
        }
    });
}

#[test]
fn recovery_leaves_zones_to_the_throttle_for_the_longest_batch_window() {
    run_paused(async {
        let fx = Fixture::new().await;
        let worker = fx.worker().await;
        let throttle = &worker.service.core.throttle;
        let _permits = futures::future::join_all((0..4).map(|_| throttle.acquire())).await;
        fx.nudge(&fx.create("queued.example.").await).await;
        fx.create("elsewhere.example.").await;
        tokio::time::sleep(Duration::from_secs(14)).await;
        assert_eq!(fx.recover().await, 0);
        tokio::time::sleep(Duration::from_secs(2)).await;
        assert_eq!(fx.recover().await, 1);
    });
}

#[test]
fn stalled_propagation_releases_its_permit() {
    run_paused(async {
        let fx = Fixture::new().await;
        let config = WorkerConfig { max_propagations: 2, ..Settings::default().worker };
        let _worker = fx.worker_with(config).await;
        let waiting = [fx.settled("one.example.").await, fx.settled("two.example.").await];
        let last = fx.settled("last.example.").await;
        fx.server(0).behave(ServerBehaviour::Silent);
        for zone in &waiting {
            fx.change(zone).await;
            fx.nudge(zone).await;
        }
        tokio::time::advance(Duration::from_secs(5)).await;
        fx.server(0).behave(ServerBehaviour::Normal);
        let start = Instant::now();
        fx.change(&last).await;
        fx.nudge(&last).await;
        until(|| fx.reports.lock().last().is_some_and(|report| report.zone_id == last.id)).await;
        assert!(start.elapsed() < Duration::from_secs(15), "{:?}", start.elapsed());
    });
}

#[test]
fn failing_pool_does_not_block_other_pools() {
    run_paused(async {
        let mut fx = Fixture::new().await;
        let config = WorkerConfig { max_propagations: 1, ..Settings::default().worker };
        let _worker = fx.worker_with(config).await;
        let good = fx.create("good.example.").await;
        let (id, name, nameservers) = (PoolId::random(), "other".to_owned(), vec![nameserver(7)]);
        fx.pool = Pool { id, name, nameservers, ..pool() };
        fx.put_pool().await;
        fx.server(7).behave(ServerBehaviour::Failing);
        for number in 0..3 {
            let bad = fx.create(&format!("bad{number}.example.")).await;
            fx.nudge(&bad).await;
        }
        fx.announced(3).await;
        let start = Instant::now();
        fx.nudge(&good).await;
        assert_eq!(fx.report(&good).await, (1, Outcome::Propagated));
        assert!(start.elapsed() < Duration::from_secs(1), "{:?}", start.elapsed());
    });
}

#[test]
fn recreated_pool_invalidates_the_cache() {
    run_paused(async {
        let mut fx = Fixture::new().await;
        let _worker = fx.worker().await;
        let zone = fx.settled("example.org.").await;
        let id = fx.pool.id;
        fx.store
            .transact(|tx| Box::pin(async move { pools::delete(tx, id).await }))
            .await
            .map(drop)
            .unwrap_or_else(|error: StoreError| panic!("{error}"));
        fx.pool.nameservers = vec![nameserver(1)];
        fx.put_pool().await;

        fx.change(&zone).await;
        fx.nudge(&zone).await;
        assert_eq!(fx.report(&zone).await, (2, Outcome::Propagated));
        let answers = fx.reports.lock().last().unwrap().answers.clone();
        assert_eq!(answers.iter().map(|(id, _)| *id).collect::<Vec<_>>(), [fx.pool.nameservers[0].id]);
    });
}

#[test]
fn work_finished_by_another_worker_is_dropped() {
    run_paused(async {
        let fx = Fixture::new().await;
        let config = WorkerConfig { max_propagations: 1, ..Settings::default().worker };
        let worker = fx.worker_with(config).await;
        let registry = &worker.service.core.registry;
        let (first, woken, forgotten) = (
            fx.settled("first.example.").await,
            fx.settled("rung.example.").await,
            fx.settled("forgotten.example.").await,
        );
        let before = fx.reports.lock().len();
        fx.server(0).behave(ServerBehaviour::Silent);
        // The first zone holds the only permit; the others wait.
        for zone in [&first, &woken, &forgotten] {
            fx.change(zone).await;
            fx.nudge(zone).await;
        }
        fx.announced(6).await;
        let arrived = async |zone| {
            fx.alter(zone, |progress| progress.reported(Generation::new(2), Outcome::Propagated)).await;
        };
        for zone in [&first, &woken, &forgotten] {
            arrived(zone).await;
        }
        fx.nudge(&woken).await;
        until(|| !registry.contains(woken.id)).await;
        assert!(registry.contains(first.id) && registry.contains(forgotten.id));
        tokio::time::advance(Duration::from_secs(31)).await;
        fx.nudge(&first).await;
        until(|| !registry.contains(first.id)).await;
        until(|| !registry.contains(forgotten.id)).await;
        assert_eq!(fx.reports.lock().len(), before, "there was nothing to report");
    });
}

async fn until(holds: impl Fn() -> bool) {
    let waiting = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(TIMEOUT, waiting).await.unwrap();
}

#[test]
fn zones_over_capacity_stay_due() {
    run_paused(async {
        let fx = Fixture::new().await;
        let config = WorkerConfig { max_propagations: 1, ..Settings::default().worker };
        let _worker = fx.worker_with(config).await;
        for number in 0..40 {
            fx.create(&format!("zone{number}.example.")).await;
        }
        tokio::time::advance(Duration::from_secs(5)).await;
        let start = Instant::now();
        let taken = fx.recover().await;
        let max_tasks = u32::try_from(TASKS_PER_PERMIT).unwrap();
        assert_eq!(taken, max_tasks * 2, "the queue is as long as the task limit");
        timeout(TIMEOUT, fx.central.answered::<ReportZone>(max_tasks as usize * 2)).await.unwrap();
        assert_eq!(fx.recover().await, 40 - taken);
        timeout(TIMEOUT, fx.central.answered::<ReportZone>(40)).await.unwrap();
        assert!(start.elapsed() < Duration::from_secs(1), "no zone waits for a backoff");
        assert!(fx.reports.lock().iter().all(|report| report.outcome == Outcome::Propagated));
    });
}
