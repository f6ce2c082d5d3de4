//! Batching of concurrent central requests into one read or write transaction.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::future::BoxFuture;
use ordain::actors::central::api::recordsets::{DeleteRecordset, GetRecordset, UpdateRecordset};
use ordain::actors::central::api::status::ReportZone;
use ordain::actors::central::api::zones::{DeleteZone, GetZone, UpdateZone};
use ordain::internal::transport::OnceKey;
use ordain::transport::{Cx, InProcess, run_paused, run_threaded};
use ordain_config::Settings;
use ordain_domain::ids::{NameserverId, ProjectId, ZoneId};
use ordain_domain::pool::threshold::Answer;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::RecordsetChanges;
use ordain_domain::zone::status::{Action, Outcome, Status};
use ordain_domain::zone::{Zone, ZoneChanges};
use ordain_store::driver::{Driver, SqliteDriver, Tx};
use ordain_store::repo::ownership::shares;
use ordain_store::{Connections, Mode, Store, StoreError};

use crate::support::central::{member, new_set, new_zone, refused_as, rig, stored};
use crate::support::postgres::Postgres;
use crate::support::wait::{LIMIT, until_async};

/// A driver that counts transactions of one mode and reports itself as remote.
#[derive(Debug)]
struct Counting(SqliteDriver, Arc<AtomicUsize>, Mode);

impl Driver for Counting {
    fn begin(&self, mode: Mode) -> BoxFuture<'_, Result<Box<dyn Tx>, StoreError>> {
        self.1.fetch_add(usize::from(mode == self.2), Ordering::SeqCst);
        self.0.begin(mode)
    }

    fn migrate(&self, token: Option<u64>) -> BoxFuture<'_, Result<(), StoreError>> {
        self.0.migrate(token)
    }

    fn is_remote(&self) -> bool {
        true
    }

    fn schema_version(&self) -> BoxFuture<'_, Result<Option<u32>, StoreError>> {
        self.0.schema_version()
    }
}

/// A worker's report that the zone's creation has propagated.
fn arrived(zone: ZoneId) -> ReportZone {
    let (generation, outcome) = (Generation::FIRST, Outcome::Propagated);
    ReportZone { zone_id: zone, generation, outcome, answers: vec![(NameserverId::random(), Answer::NoZone)] }
}

#[test]
fn concurrent_changes_are_batched_with_separate_outcomes() {
    run_paused(async {
        let driver = SqliteDriver::in_memory(Connections::default()).await.unwrap();
        let begun = Arc::new(AtomicUsize::new(0));
        let store = Store::new(Counting(driver, Arc::clone(&begun), Mode::Write));
        let rig = rig(store, Arc::new(InProcess::through_codec()), Settings::default().central).await;
        let (cx, central) = (&member("p1"), &rig.central);
        let zone = &central.call(cx, new_zone("example.org.")).await.unwrap();
        let old = central.call(cx, new_set(zone, "old", 1)).await.unwrap();
        let generation = stored(&rig.store, zone.id).await.unwrap().progress.generation.number();
        let before = begun.load(Ordering::SeqCst);

        let changes =
            RecordsetChanges { records: Some(vec!["192.0.2.9".to_owned()]), ..RecordsetChanges::default() };
        let update = UpdateRecordset { zone_id: zone.id, id: old.id, changes };
        let (once, other_project) = (&cx.clone().with_once(OnceKey::random()), &member("p2"));
        let creates = (0..8).map(|n| central.call(cx, new_set(zone, &format!("w{n}"), 2)));
        let (created, again, twice, updated, theirs, deleted) = tokio::join!(
            futures::future::join_all(creates),
            central.call(cx, new_set(zone, "w0", 1)),
            futures::future::join_all([0, 1].map(|_| central.call(once, new_set(zone, "once", 2)))),
            central.call(cx, update),
            central.call(other_project, new_set(zone, "theirs", 1)),
            central.call(cx, DeleteRecordset { zone_id: zone.id, id: old.id }),
        );
        assert!(created.iter().all(Result::is_ok), "{created:?}");
        assert_eq!(again.unwrap_err().kind, "duplicate_recordset");
        assert_eq!(twice[0].as_ref().unwrap().id, twice[1].as_ref().unwrap().id);
        assert_eq!((updated.unwrap().version, deleted.unwrap().version), (2, 3));
        assert_eq!(theirs.unwrap_err().kind, "zone_not_found");

        let after = stored(&rig.store, zone.id).await.unwrap();
        assert_eq!((after.recordset_count, after.record_count), (2 + 9, 2 * 9));
        assert_eq!(after.progress.generation.number(), generation + 9 + 2, "one generation per change");
        // The first request runs alone, and the three rejected ones are each retried alone.
        let transactions = begun.load(Ordering::SeqCst) - before;
        assert!((2..=6).contains(&transactions), "{transactions}");
    });
}

#[test]
fn concurrent_zone_reads_are_batched_and_authorized() {
    run_paused(async {
        let driver = SqliteDriver::in_memory(Connections::default()).await.unwrap();
        let begun = Arc::new(AtomicUsize::new(0));
        let store = Store::new(Counting(driver, Arc::clone(&begun), Mode::Read));
        let rig = rig(store, Arc::new(InProcess::through_codec()), Settings::default().central).await;
        let (own, other) = (&member("p1"), &member("p2"));
        let mut zones = Vec::new();
        for n in 0..5 {
            zones.push(rig.central.call(own, new_zone(&format!("z{n}.example."))).await.unwrap());
        }
        let (shared, [p1, p2], id) =
            (zones[1].id, &["p1", "p2"].map(ProjectId::new), ZoneId::random().uuid());
        let share = rig
            .store
            .transact(|tx| Box::pin(shares::insert(tx, id, shared, p1, p2, Timestamp::from_micros(1))));
        share.await.unwrap();
        let before = begun.load(Ordering::SeqCst);
        let ids = zones.iter().map(|zone| zone.id).cycle().take(20);
        let (seen, unknown, foreign, lent) = tokio::join!(
            futures::future::join_all(ids.map(|id| rig.central.call(own, GetZone { id }))),
            rig.central.call(own, GetZone { id: ZoneId::random() }),
            rig.central.call(other, GetZone { id: zones[0].id }),
            rig.central.call(other, GetZone { id: shared }),
        );
        assert!(lent.unwrap().shared);
        for (seen, zone) in seen.iter().zip(zones.iter().cycle()) {
            assert_eq!(seen.as_ref().unwrap().name, zone.name);
        }
        assert_eq!(unknown.unwrap_err().kind, "zone_not_found");
        assert_eq!(foreign.unwrap_err().kind, "zone_not_found");
        // Shares are looked up in a separate read.
        let reads = begun.load(Ordering::SeqCst) - before;
        assert!((2..=4).contains(&reads), "{reads}");
    });
}

#[test]
fn concurrent_recordset_reads_are_batched() {
    run_paused(async {
        let driver = SqliteDriver::in_memory(Connections::default()).await.unwrap();
        let begun = Arc::new(AtomicUsize::new(0));
        let store = Store::new(Counting(driver, Arc::clone(&begun), Mode::Read));
        let rig = rig(store, Arc::new(InProcess::through_codec()), Settings::default().central).await;
        let (own, other, central) = (&member("p1"), &member("p2"), &rig.central);
        let (mut sets, mut zones) = (Vec::new(), Vec::new());
        for n in 0..4 {
            let zone = central.call(own, new_zone(&format!("z{n}.example."))).await.unwrap();
            sets.push(central.call(own, new_set(&zone, "www", 1)).await.unwrap());
            zones.push(zone);
        }
        let before = begun.load(Ordering::SeqCst);
        let ask = |cx, zone: ZoneId, id| central.call(cx, GetRecordset { zone_id: Some(zone), id });
        let (seen, zone, elsewhere, unknown, foreign) = tokio::join!(
            futures::future::join_all(sets.iter().cycle().take(16).map(|set| ask(own, set.zone_id, set.id))),
            central.call(own, GetZone { id: zones[3].id }),
            ask(own, zones[0].id, sets[1].id),
            ask(own, ZoneId::random(), sets[1].id),
            ask(other, zones[0].id, sets[0].id),
        );
        for (seen, set) in seen.into_iter().zip(sets.iter().cycle()) {
            assert_eq!(seen.unwrap().id, set.id);
        }
        assert_eq!(zone.unwrap().id, zones[3].id);
        assert_eq!(elsewhere.unwrap_err().kind, "recordset_not_found");
        assert_eq!(unknown.unwrap_err().kind, "zone_not_found");
        assert_eq!(foreign.unwrap_err().kind, "zone_not_found");
        let reads = begun.load(Ordering::SeqCst) - before;
        assert!((1..=3).contains(&reads), "{reads}");
    });
}

#[test]
fn concurrent_reports_are_batched() {
    run_paused(async {
        let driver = SqliteDriver::in_memory(Connections::default()).await.unwrap();
        let begun = Arc::new(AtomicUsize::new(0));
        let store = Store::new(Counting(driver, Arc::clone(&begun), Mode::Write));
        let rig = rig(store, Arc::new(InProcess::through_codec()), Settings::default().central).await;
        let (cx, worker) = (&member("p1"), &Cx::system(LIMIT));
        let mut zones = Vec::new();
        for n in 0..9 {
            zones.push(rig.central.call(cx, new_zone(&format!("z{n}.example."))).await.unwrap());
        }
        rig.central.call(cx, DeleteZone { id: zones[8].id }).await.unwrap();
        let before = begun.load(Ordering::SeqCst);
        // Includes a duplicate report, one for an unknown zone, and one for a zone that is being deleted.
        let said = zones.iter().map(|zone| zone.id).chain([zones[3].id, ZoneId::random()]);
        let said = futures::future::join_all(said.map(|id| rig.central.call(worker, arrived(id)))).await;
        assert!(said.iter().all(Result::is_ok), "{said:?}");
        let transactions = begun.load(Ordering::SeqCst) - before;
        assert!((4..=5).contains(&transactions), "{transactions}");
        for zone in &zones[..8] {
            assert_eq!(stored(&rig.store, zone.id).await.unwrap().progress.status, Status::Active);
        }
        let going = stored(&rig.store, zones[8].id).await.unwrap().progress;
        assert_eq!((going.action, going.status), (Action::Delete, Status::Pending));
    });
}

#[test]
fn batched_zone_creations_are_serializable() {
    run_paused(async {
        let driver = SqliteDriver::in_memory(Connections::default()).await.unwrap();
        let begun = Arc::new(AtomicUsize::new(0));
        let store = Store::new(Counting(driver, Arc::clone(&begun), Mode::Write));
        let mut config = Settings::default().central;
        config.quotas.zones = 10;
        let rig = rig(store, Arc::new(InProcess::through_codec()), config).await;
        let (cx, central) = (&member("p1"), &rig.central);
        let (once, other_project) = (&cx.clone().with_once(OnceKey::random()), &member("p2"));
        central.call(cx, new_zone("p1.example.")).await.unwrap();
        let before = begun.load(Ordering::SeqCst);

        let apart = (0..6).map(|n| central.call(cx, new_zone(&format!("z{n}.example."))));
        let (apart, below, again, twice, theirs, bad) = tokio::join!(
            futures::future::join_all(apart),
            central.call(cx, new_zone("a.z0.example.")),
            central.call(cx, new_zone("Z1.example.")),
            futures::future::join_all([0, 1].map(|_| central.call(once, new_zone("once.example.")))),
            central.call(other_project, new_zone("b.p1.example.")),
            central.call(cx, new_zone("example.")),
        );
        let apart: Vec<Zone> = apart.into_iter().map(Result::unwrap).collect();
        assert_eq!(below.unwrap().parent_id, Some(apart[0].id));
        assert_eq!(again.unwrap_err().kind, "duplicate_zone");
        assert_eq!(twice[0].as_ref().unwrap(), twice[1].as_ref().unwrap());
        assert_eq!(theirs.unwrap_err().kind, "illegal_child");
        assert_eq!(bad.unwrap_err().kind, "invalid_zone_name");
        // The first request runs alone, four of the same project are retried individually, and one belongs to another
        // project.
        let transactions = begun.load(Ordering::SeqCst) - before;
        assert!((3..=7).contains(&transactions), "{transactions}");

        let last = (0..4).map(|n| central.call(cx, new_zone(&format!("last{n}.example."))));
        let last = futures::future::join_all(last).await.into_iter().map(|made| made.map(drop));
        assert_eq!(refused_as("over_quota", &last.collect::<Vec<_>>()), 3);
    });
}

#[test]
fn locked_zone_does_not_block_other_zones() {
    let postgres = Postgres::shared();
    run_threaded(async {
        let url = postgres.database().await;
        let store = Store::open(&url).await.unwrap();
        let rig = rig(store, Arc::new(InProcess::through_codec()), Settings::default().central).await;
        let (cx, central) = (&member("p1"), &rig.central);
        let held = &central.call(cx, new_zone("held.example.")).await.unwrap();
        let free = &central.call(cx, new_zone("free.example.")).await.unwrap();
        let holder = postgres.client(url.split(['/', '?']).nth(3).unwrap()).await;
        let hold = format!("BEGIN; SELECT 1 FROM zones WHERE id = '{}' FOR UPDATE", held.id);
        holder.batch_execute(&hold).await.unwrap();

        let waiting = (0..4).map(|n| central.call(cx, new_set(held, &format!("w{n}"), 1)));
        let worker = &Cx::system(LIMIT);
        let reported = central.call(worker, arrived(held.id));
        let mut waiting = std::pin::pin!(futures::future::join(futures::future::join_all(waiting), reported));
        let others = async {
            for round in 0..4 {
                let sets = (0..4).map(|n| central.call(cx, new_set(free, &format!("w{n}.{round}"), 1)));
                let made = futures::future::join_all(sets).await;
                assert!(made.iter().all(Result::is_ok), "{made:?}");
            }
            central.call(worker, arrived(free.id)).await.unwrap();
        };
        tokio::select! {
            biased;
            early = &mut waiting => panic!("finished while the zone was locked: {early:?}"),
            () = others => {}
        }
        holder.batch_execute("COMMIT").await.unwrap();
        let (made, reported) = waiting.await;
        assert!(made.iter().all(Result::is_ok) && reported.is_ok(), "{made:?} {reported:?}");
        let after = stored(&rig.store, held.id).await.unwrap();
        assert_eq!((after.recordset_count, after.progress.propagated), (2 + 4, Generation::FIRST));
    });
}

#[test]
fn writes_that_wait_for_a_locked_zone_leave_connections_to_all_others() {
    let postgres = Postgres::shared();
    run_threaded(async {
        let url = postgres.database().await;
        // The test must not pass because the waits time out.
        let long = LIMIT * 100;
        let connections = Connections { lock: long, statement: long, ..Connections::default() };
        let store = Store::open_with(&url, connections).await.unwrap();
        let mut config = Settings::default().central;
        config.quotas.zones = 100;
        let rig = rig(store, Arc::new(InProcess::through_codec()), config).await;
        let (cx, central) = (&member("p1"), &rig.central);
        // Central handles one zone's updates one at a time, so it takes many zones to fill the pool.
        let mut held = Vec::new();
        for n in 0..40 {
            held.push(central.call(cx, new_zone(&format!("held{n}.example."))).await.unwrap());
        }
        let database = url.split(['/', '?']).nth(3).unwrap();
        let (holder, observer) = (postgres.client(database).await, postgres.client(database).await);
        holder.batch_execute("BEGIN; SELECT 1 FROM zones FOR UPDATE").await.unwrap();

        let update = |id| {
            let changes = ZoneChanges { description: Some(Some("changed".into())), ..ZoneChanges::default() };
            central.call(cx, UpdateZone { id, changes })
        };
        let mut waiting = std::pin::pin!(futures::future::join_all(held.iter().map(|zone| update(zone.id))));
        let others = async {
            let sql = "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() \
                       AND wait_event_type = 'Lock' AND clock_timestamp() - xact_start > '0.5 s'";
            let long_waits = async || observer.query(sql, &[]).await.unwrap().len();
            until_async("only three writes to wait for long", async || long_waits().await == 3).await;
            for project in ["p1", "p2"] {
                let cx = &member(project);
                let free = central.call(cx, new_zone(&format!("{project}.example."))).await.unwrap();
                central.call(cx, new_set(&free, "www", 1)).await.unwrap();
            }
        };
        tokio::select! {
            biased;
            early = &mut waiting => panic!("finished while the zone was locked: {early:?}"),
            () = others => {}
        }
        holder.batch_execute("COMMIT").await.unwrap();
        let updated = waiting.await;
        assert!(updated.iter().all(Result::is_ok), "{updated:?}");
        for zone in &held {
            assert_eq!(stored(&rig.store, zone.id).await.unwrap().version, zone.version + 1);
        }
    });
}
