//! Races in central: a request retried after its reply was lost, and different requests running concurrently.

use std::collections::BTreeSet;
use std::sync::Arc;

use ordain::actors::central::api::recordsets::{DeleteRecordset, UpdateRecordset};
use ordain::actors::central::api::work::Reschedule;
use ordain::actors::central::api::zones::{DeleteZone, UpdateZone};
use ordain::internal::transport::{OnceKey, RetryPolicy};
use ordain::transport::{Chaos, ChaosPlan, Cx, InProcess, Transport, run_paused, run_threaded};
use ordain_config::{CentralConfig, Settings};
use ordain_domain::ids::ProjectId;
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::service::periodic::tick::Tick;
use ordain_domain::tenancy::quota::{QuotaRules, Quotas};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::recordset::RecordsetChanges;
use ordain_domain::zone::{Zone, ZoneChanges};
use ordain_store::repo::zones::{self, CreateRequest};
use ordain_store::{Mode, Store, StoreError};

use crate::suites::store::shorthands;
use crate::support::central::{Rig, member, name, new_set, new_zone, refused_as, rig, stored};
use crate::support::postgres::Postgres;
use crate::support::wait::{LIMIT, until_async};

async fn on_postgres(postgres: &Postgres, config: CentralConfig) -> Rig {
    let store = Store::open(&postgres.database().await).await.unwrap();
    rig(store, Arc::new(InProcess::through_codec()), config).await
}

#[test]
fn retry_after_lost_reply_is_applied_once() {
    run_paused(async {
        let inner: Arc<dyn Transport> = Arc::new(InProcess::through_codec());
        let chaos = Chaos::over(inner, 7, ChaosPlan { break_off: 0.5, ..ChaosPlan::CALM });
        let mut config = Settings::default().central;
        config.quotas.zones = 1000;
        let store = Store::open("sqlite::memory:").await.unwrap();
        let rig = rig(store, Arc::clone(&chaos) as Arc<dyn Transport>, config).await;
        let central = rig.central.retrying(RetryPolicy::PATIENT);
        let cx = member("p1");
        for n in 0..20 {
            let zone = central.call(&cx, new_zone(&format!("z{n}.example."))).await.unwrap();
            assert_eq!(
                stored(&rig.store, zone.id).await.as_ref(),
                Some(&zone),
                "a retry must return the first outcome"
            );
            let set = central.call(&cx, new_set(&zone, "www", 2)).await.unwrap();
            let changes = RecordsetChanges {
                records: Some(vec!["192.0.2.9".to_owned()]),
                ..RecordsetChanges::default()
            };
            let update = UpdateRecordset { zone_id: zone.id, id: set.id, changes };
            let updated = central.call(&cx, update).await.unwrap();
            assert_eq!((set.version, updated.version), (1, 2));
            central.call(&cx, DeleteRecordset { zone_id: zone.id, id: set.id }).await.unwrap();
            let changes = ZoneChanges { ttl: None, ..ZoneChanges::default() };
            let changed = central.call(&cx, UpdateZone { id: zone.id, changes }).await.unwrap();
            assert_eq!(changed.progress.generation.number(), 5, "each change must be applied once");
            let deleting = central.call(&cx, DeleteZone { id: zone.id }).await.unwrap();
            assert_eq!(stored(&rig.store, zone.id).await, Some(deleting));
        }
        assert!(chaos.counts().broken > 50, "{:?}", chaos.counts());
    });
}

#[test]
fn outcomes_are_stored_per_idempotency_key() {
    run_paused(async {
        let store = Store::open("sqlite::memory:").await.unwrap();
        let rig = rig(store, Arc::new(InProcess::through_codec()), Settings::default().central).await;
        let cx = member("p1").with_once(OnceKey::random());
        let first = rig.central.call(&cx, new_zone("example.org.")).await.unwrap();
        assert_eq!(rig.central.call(&cx, new_zone("example.org.")).await, Ok(first.clone()));
        let other = rig.central.call(&member("p1"), new_zone("example.org.")).await.unwrap_err();
        assert_eq!(other.kind, "duplicate_zone");
        let set = rig.central.call(&cx, new_set(&first, "www", 1)).await.unwrap();
        assert_eq!(set.zone_id, first.id, "keys are scoped to the message type");
    });
}

#[test]
fn concurrent_creates_never_exceed_quota() {
    let postgres = Postgres::shared();
    run_threaded(async {
        let mut config = Settings::default().central;
        config.quotas.zones = 5;
        config.quotas.zone_recordsets = 6;
        config.quotas.zone_records = 7;
        let rig = on_postgres(postgres, config).await;
        let cx = member("p1");
        let zones = (0..20).map(|n| {
            let (central, cx) = (&rig.central, &cx);
            async move { central.call(cx, new_zone(&format!("z{n}.example."))).await.map(drop) }
        });
        let outcomes = futures::future::join_all(zones).await;
        assert_eq!(refused_as("over_quota", &outcomes), 15);

        for (records, most) in [(0, 4), (2, 3)] {
            let cx = &member(&format!("q{records}"));
            let zone = &rig.central.call(cx, new_zone(&format!("q{records}.example."))).await.unwrap();
            let sets = (0..16).map(|n| {
                let central = &rig.central;
                async move { central.call(cx, new_set(zone, &format!("w{n}"), records)).await.map(drop) }
            });
            let outcomes = futures::future::join_all(sets).await;
            assert_eq!(refused_as("over_quota", &outcomes), 16 - most, "{records}");
        }
    });
}

#[test]
fn concurrent_nested_zones_have_one_owner() {
    let postgres = Postgres::shared();
    run_threaded(async {
        let mut config = Settings::default().central;
        config.quotas.zones = 1000;
        let rig = on_postgres(postgres, config).await;
        for round in 0..20 {
            let creates =
                ["", "a.", "b.a.", "c.b.a.", "z.", "y.z."].into_iter().enumerate().map(|(n, below)| {
                    let central = &rig.central;
                    async move {
                        let zone = new_zone(&format!("{below}r{round}.example."));
                        central.call(&member(&format!("p{n}")), zone).await
                    }
                });
            let made = futures::future::join_all(creates).await;
            let made: Vec<Zone> = made.into_iter().filter_map(Result::ok).collect();
            assert!(!made.is_empty());
            for (one, other) in made.iter().flat_map(|one| made.iter().map(move |other| (one, other))) {
                assert!(!one.name.is_below(&other.name), "{} is below {}", one.name, other.name);
            }
        }
    });
}

#[test]
fn parent_deletion_and_subzone_creation_are_serialized() {
    let postgres = Postgres::shared();
    run_threaded(async {
        let mut config = Settings::default().central;
        config.quotas.zones = 1000;
        let rig = on_postgres(postgres, config).await;
        let mut outcomes = BTreeSet::new();
        for round in 0..20 {
            let cx = member("p1");
            let parent = rig.central.call(&cx, new_zone(&format!("r{round}.example."))).await.unwrap();
            let (child, deleted) = tokio::join!(
                rig.central.call(&cx, new_zone(&format!("a.r{round}.example."))),
                rig.central.call(&cx, DeleteZone { id: parent.id }),
            );
            let child = child.unwrap();
            match deleted {
                Ok(_) => {
                    assert_eq!(child.parent_id, Some(parent.id), "a zone being deleted still holds its name");
                }
                Err(fault) => assert_eq!(fault.kind, "zone_has_sub_zone"),
            }
            let counted: Result<u64, StoreError> = rig
                .store
                .read(|tx| Box::pin(async move { zones::children_count(tx, parent.id).await }))
                .await;
            outcomes.insert(counted.unwrap());
        }
        assert_eq!(outcomes, BTreeSet::from([1]));
    });
}

#[test]
fn only_conflicting_zone_creations_block() {
    let postgres = Postgres::shared();
    run_threaded(async {
        let url = postgres.database().await;
        let store = Store::open(&url).await.unwrap();
        store.migrate().await.unwrap();
        let look = async |project: &str, zone: &str, rules: QuotaRules| {
            let mut tx = store.begin(Mode::Write).await.unwrap();
            let (project, name) = (&ProjectId::new(project), &name(zone));
            let request = CreateRequest { project, names: &[name], pool: None, rules };
            shorthands::load_create_contexts(&mut *tx, request, true).await.unwrap();
            tx
        };
        let counted = QuotaRules { defaults: Quotas::default(), per_project: true };
        let hold = async |project: &str, zone: &str| look(project, zone, counted).await;
        let first = hold("a", "x.example.org.").await;
        for (project, zone) in [("b", "y.example.org."), ("c", "example.com."), ("d", "x.example.net.")] {
            let goes_on = tokio::time::timeout(LIMIT, hold(project, zone)).await;
            goes_on.unwrap_or_else(|_| panic!("{project} waits for {zone}")).rollback().await;
        }
        let unlimited = look("a", "other.test.", QuotaRules::UNLIMITED);
        tokio::time::timeout(LIMIT, unlimited)
            .await
            .expect("an unlimited quota needs no project lock")
            .rollback()
            .await;
        let waiting =
            [("a", "other.test."), ("b", "x.example.org."), ("c", "example.org."), ("d", "w.x.example.org.")]
                .map(|(project, zone)| Box::pin(hold(project, zone)));
        let mut waiting = futures::future::join_all(waiting);
        let (watcher, connection) = tokio_postgres::connect(&url, tokio_postgres::NoTls).await.unwrap();
        tokio::spawn(connection);
        let sql = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted \
                   AND database = (SELECT oid FROM pg_database WHERE datname = current_database())";
        let all_wait = async {
            loop {
                assert!(futures::poll!(&mut waiting).is_pending(), "conflicting creations must wait");
                let row = watcher.query_one(sql, &[]).await.unwrap();
                if row.get::<_, i64>(0) == 4 {
                    return;
                }
            }
        };
        tokio::time::timeout(LIMIT, all_wait).await.unwrap();
        first.rollback().await;
        drop(waiting);
    });
}

#[test]
fn rescheduling_holds_no_free_zone_while_it_waits_for_a_locked_one() {
    let postgres = Postgres::shared();
    run_threaded(async {
        let rig = on_postgres(postgres, Settings::default().central).await;
        let mut ids = Vec::new();
        for n in 0..3 {
            ids.push(rig.central.call(&member("p1"), new_zone(&format!("z{n}.example."))).await.unwrap().id);
        }
        let mut holder = rig.store.begin(Mode::Write).await.unwrap();
        zones::lock(&mut *holder, ids[1]).await.unwrap();
        let rescheduled = async || {
            let sql = "SELECT id FROM zones WHERE attempts = 7";
            rig.store.read(|tx| tx.query(sql.into(), Vec::new())).await.unwrap().len()
        };
        let leases = vec![ShardLease { first: Shard::FIRST, last: Shard::LAST, token: 1 }];
        let zones = ids.iter().map(|id| (*id, 7, Timestamp::from_micros(1))).collect();
        let (cx, message) =
            (Cx::system(LIMIT), Reschedule { tick: Tick::new("recovery", &leases, 0, 1), leases, zones });
        let release = async {
            until_async("the free zones are rescheduled", async || rescheduled().await == 2).await;
            holder.rollback().await;
        };
        tokio::join!(rig.central.call(&cx, message), release).0.unwrap();
        assert_eq!(rescheduled().await, 3);
    });
}
