//! Conformance tests for pipelined, deferred and batched statements: ordering and atomicity.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{InstanceId, ZoneId};
use ordain_domain::pool::Pool;
use ordain_domain::tenancy::quota::{QuotaRules, Quotas, Resource};
use ordain_domain::zone::Zone;
use ordain_store::fixtures::{at, name, pool, set, ttl, zone};
use ordain_store::repo::admin::quotas;
use ordain_store::repo::publishing::PublishContext;
use ordain_store::repo::recordsets::{self, ChangeContext, Subject};
use ordain_store::repo::{claims, idempotency, pools, versions, zones};
use ordain_store::value::args;
use ordain_store::{Mode, Must, Store, StoreError, Tx};

use super::Bench;
use super::shorthands;

async fn create(store: &Store, zone: &Zone) {
    store.transact(|tx| Box::pin(zones::insert(tx, zone, at(1)))).await.unwrap();
}

/// Requires at least `change` changed rows.
const fn must(change: usize) -> Option<Must> {
    Some(Must { change, otherwise: StoreError::MarkerNotFound })
}

const COUNT: &str = "UPDATE zones SET record_count = record_count * 10 + $1 WHERE id = $2";

async fn digits(bench: &Bench, id: ZoneId) -> u64 {
    bench.read(|tx| Box::pin(zones::get_any(tx, id))).await.unwrap().record_count
}

/// Deferred and awaited statements take effect in the order they were issued.
pub(crate) async fn statements_keep_their_order(bench: Bench) {
    let zone = zone("example.org.");
    create(&bench.store, &zone).await;
    let seen = bench
        .write(|tx| {
            Box::pin(async move {
                tx.later(COUNT.into(), args![1_i64, zone.id], None).await?;
                tx.execute(COUNT.into(), args![2_i64, zone.id]).await?;
                tx.later(COUNT.into(), args![3_i64, zone.id], None).await?;
                tx.later(COUNT.into(), args![4_i64, zone.id], must(1)).await?;
                let select = "SELECT record_count AS n FROM zones WHERE id = $1";
                let found = tx.query_all(vec![(select.into(), args![zone.id]); 2]).await?;
                tx.later(COUNT.into(), args![5_i64, zone.id], None).await?;
                found.into_iter().flatten().map(|mut row| row.int("n")).collect::<Result<Vec<_>, _>>()
            })
        })
        .await;
    assert_eq!((seen, digits(&bench, zone.id).await), (vec![1234, 1234], 12345));
}

/// Order is preserved across a long run of deferred statements, even at the start of a transaction.
pub(crate) async fn deferred_statements_are_all_executed(bench: Bench) {
    let zone = zone("example.org.");
    create(&bench.store, &zone).await;
    let add =
        "UPDATE zones SET record_count = record_count + 1, recordset_count = record_count WHERE id = $1";
    bench
        .write(|tx| {
            Box::pin(async move {
                for _ in 0..100 {
                    tx.later(add.into(), args![zone.id], must(1)).await?;
                }
                let selects = vec![("SELECT record_count AS n FROM zones".into(), args![]); 50];
                assert_eq!(tx.query_all(selects).await?.len(), 50);
                Ok(())
            })
        })
        .await;
    let zone = bench.read(|tx| Box::pin(zones::get_any(tx, zone.id))).await.unwrap();
    assert_eq!((zone.record_count, zone.recordset_count), (100, 99));
}

/// A statement that changes too few rows rolls back the transaction with its `otherwise` error.
pub(crate) async fn checked_statement_that_changes_no_row_rolls_back(bench: Bench) {
    let zone = zone("example.org.");
    create(&bench.store, &zone).await;
    for (commit_directly, exists) in [(true, false), (false, false), (true, true), (false, true)] {
        let result: Result<(), StoreError> = bench
            .store
            .transact(|tx| {
                Box::pin(async move {
                    zones::lock(tx, zone.id).await?;
                    tx.later(COUNT.into(), args![1_i64, zone.id], None).await?;
                    let (id, change) = if exists { (zone.id, 2) } else { (ZoneId::random(), 1) };
                    tx.later(COUNT.into(), args![2_i64, id], must(change)).await?;
                    tx.later(COUNT.into(), args![3_i64, zone.id], None).await?;
                    if !commit_directly {
                        tx.execute(COUNT.into(), args![4_i64, zone.id]).await?;
                    }
                    Ok(())
                })
            })
            .await;
        assert_eq!(result, Err(StoreError::MarkerNotFound));
    }
    assert_eq!(digits(&bench, zone.id).await, 0);
}

/// A constraint violation in a deferred statement fails the commit and rolls everything back.
pub(crate) async fn failed_deferred_statement_rolls_back(bench: Bench) {
    let zone = zone("example.org.");
    create(&bench.store, &zone).await;
    let outcomes = ["first", "second"].map(|reply| [("key".to_owned(), reply.to_owned())]);
    let [first, second] = &outcomes;
    bench.write(|tx| Box::pin(idempotency::keep(tx, first, at(1)))).await;
    let taken: Result<(), StoreError> = bench
        .store
        .transact(|tx| {
            Box::pin(async move {
                zones::lock(tx, zone.id).await?;
                tx.later(COUNT.into(), args![1_i64, zone.id], None).await?;
                idempotency::keep(tx, second, at(2)).await?;
                tx.later(COUNT.into(), args![2_i64, zone.id], None).await
            })
        })
        .await;
    assert!(taken.as_ref().is_err_and(|error| error.is_unique(idempotency::KEY_TAKEN)), "{taken:?}");
    assert_eq!(digits(&bench, zone.id).await, 0);
    let reply = bench.read(|tx| Box::pin(idempotency::reply(tx, "key"))).await;
    assert_eq!(reply.as_deref(), Some("first"));
}

/// Mismatched arguments roll back the whole transaction, including the surrounding statements.
pub(crate) async fn invalid_deferred_argument_rolls_back(bench: Bench) {
    let zone = zone("example.org.");
    create(&bench.store, &zone).await;
    let result: Result<(), StoreError> = bench
        .store
        .transact(|tx| {
            Box::pin(async move {
                zones::lock(tx, zone.id).await?;
                tx.later(COUNT.into(), args![1_i64, zone.id], None).await?;
                tx.later(COUNT.into(), args![2_i64], None).await?;
                tx.later(COUNT.into(), args![3_i64, zone.id], None).await
            })
        })
        .await;
    assert!(result.is_err());
    assert_eq!(digits(&bench, zone.id).await, 0);
}

/// Deferred statements are discarded when their transaction is rolled back or dropped.
pub(crate) async fn rollback_discards_deferred_statements(bench: Bench) {
    let zone = zone("example.org.");
    create(&bench.store, &zone).await;
    let mut tx = bench.store.begin(Mode::Write).await.unwrap();
    tx.later(COUNT.into(), args![1_i64, zone.id], None).await.unwrap();
    tx.rollback().await;
    let mut tx = bench.store.begin(Mode::Write).await.unwrap();
    zones::lock(&mut *tx, zone.id).await.unwrap();
    tx.later(COUNT.into(), args![2_i64, zone.id], None).await.unwrap();
    drop(tx);
    let mut tx = bench.store.begin(Mode::Write).await.unwrap();
    tx.later(COUNT.into(), args![3_i64, zone.id], None).await.unwrap();
    tx.commit().await.unwrap();
    assert_eq!(digits(&bench, zone.id).await, 3);
}

/// A read transaction rejects deferred writes.
pub(crate) async fn reader_cannot_defer_writes(bench: Bench) {
    let zone = zone("example.org.");
    create(&bench.store, &zone).await;
    let result = bench
        .store
        .read(|tx| {
            Box::pin(async move {
                tx.later(COUNT.into(), args![1_i64, zone.id], None).await?;
                zones::get_any(tx, zone.id).await
            })
        })
        .await;
    assert!(result.is_err());
    assert_eq!(digits(&bench, zone.id).await, 0);
}

fn rules() -> QuotaRules {
    QuotaRules { defaults: Quotas::default(), per_project: true }
}

async fn change_context(
    tx: &mut dyn Tx,
    zone: ZoneId,
    subject: Subject<'_>,
) -> Result<Option<ChangeContext>, StoreError> {
    recordsets::load_change_context(tx, zone, subject, rules()).await
}

/// The change context contains the zone, the types at the name and the quotas.
pub(crate) async fn change_context_is_loaded(bench: Bench) {
    let (zone, child) = (&zone("example.org."), &zone("a.example.org."));
    let sets = &[
        set(zone, "www.example.org.", RecordType::A, &["192.0.2.1"]),
        set(zone, "WWW.example.org.", RecordType::Txt, &["\"t\""]),
        set(zone, "other.example.org.", RecordType::Mx, &["10 mx.example.org."]),
    ];
    create(&bench.store, zone).await;
    bench.write(|tx| Box::pin(recordsets::insert_many(tx, sets))).await;
    let www = &name("www.example.org.");
    let mut found = bench.write(|tx| Box::pin(change_context(tx, zone.id, Subject::New(www)))).await.unwrap();
    found.kinds.sort_by_key(ToString::to_string);
    assert_eq!(found.kinds, [RecordType::A, RecordType::Txt]);
    assert_eq!((found.zone.id, found.set, found.has_children), (zone.id, None, false));
    assert_eq!(found.quotas, Some(Quotas::default()));

    bench
        .write(|tx| {
            Box::pin(async move {
                let parent = Some(zone.id);
                zones::insert(tx, &Zone { parent_id: parent, ..child.clone() }, at(2)).await?;
                quotas::set(tx, zone.project_id.as_ref().unwrap(), Resource::ZoneRecords, 7).await
            })
        })
        .await;
    let id = sets[2].id;
    let found = bench.write(|tx| Box::pin(change_context(tx, zone.id, Subject::Old(id)))).await.unwrap();
    assert_eq!((found.kinds, found.has_children), (vec![RecordType::Mx], true));
    assert_eq!(found.set.unwrap().id, id);
    assert_eq!(found.quotas, Some(Quotas { zone_records: 7, ..Quotas::default() }));
    let elsewhere = bench.write(|tx| Box::pin(change_context(tx, child.id, Subject::Old(id)))).await.unwrap();
    assert_eq!((elsewhere.set, elsewhere.kinds), (None, vec![]));
    let unknown = ZoneId::random();
    assert!(bench.write(|tx| Box::pin(change_context(tx, unknown, Subject::New(www)))).await.is_none());
}

/// `zones::advance` saves progress and counters, and rejects a stale version.
pub(crate) async fn an_advance_is_written(bench: Bench) {
    let one = &zone("example.org.");
    create(&bench.store, one).await;
    let (id, later) = (one.id, at(77));
    bench
        .write(|tx| {
            Box::pin(async move {
                let mut zone = zones::lock(tx, id).await?.unwrap();
                zone.progress = zone.progress.changed();
                zone.record_count += 3;
                zone.recordset_count += 2;
                zones::advance(tx, &mut zone, later).await
            })
        })
        .await;
    let found = bench.read(|tx| Box::pin(zones::get_any(tx, id))).await.unwrap();
    let progress = one.progress.changed();
    let expected = Zone {
        progress,
        record_count: one.record_count + 3,
        recordset_count: one.recordset_count + 2,
        version: 2,
        updated_at: Some(later),
        ..one.clone()
    };
    assert_eq!(found, expected);
    let stale = bench
        .store
        .transact(|tx| Box::pin(async move { zones::advance(tx, &mut one.clone(), later).await }))
        .await;
    assert!(stale.as_ref().is_err_and(StoreError::is_retry), "{stale:?}");
}

/// `zones::advance_all` is atomic and saves each zone's own values.
pub(crate) async fn zones_advance_in_one_batch(bench: Bench) {
    let all: Vec<Zone> = (0..7).map(|n| zone(&format!("z{n}.example."))).collect();
    for zone in &all {
        create(&bench.store, zone).await;
    }
    let ids: &Vec<ZoneId> = &all.iter().map(|zone| zone.id).collect();
    let advance = async |is_stale: bool| {
        bench
            .store
            .transact(|tx| {
                Box::pin(async move {
                    let mut zones = zones::lock_free(tx, ids).await?;
                    for (zone, number) in zones.iter_mut().zip([3, 3, 5, 3, 3, 5, 3]) {
                        zone.record_count = number;
                    }
                    if is_stale && let Some(zone) = zones.last_mut() {
                        zone.version -= 1;
                    }
                    zones::advance_all(tx, &mut zones, at(9)).await
                })
            })
            .await
    };
    let numbers = async || {
        let found = bench.read(|tx| Box::pin(zones::get_all(tx, ids))).await;
        let mut numbers: Vec<_> = found.iter().map(|zone| (zone.record_count, zone.version)).collect();
        numbers.sort_unstable();
        numbers
    };
    advance(false).await.unwrap();
    let expected = [(3, 2), (3, 2), (3, 2), (3, 2), (3, 2), (5, 2), (5, 2)];
    assert_eq!(numbers().await, expected);
    assert!(advance(true).await.is_err_and(|error| error.is_retry()));
    assert_eq!(numbers().await, expected);
}

/// Loading publish contexts in a batch gives the same result as loading each alone.
pub(crate) async fn publish_contexts_are_loaded_in_one_batch(bench: Bench) {
    let (one, other) = (&zone("example.org."), &zone("example.net."));
    let worker = InstanceId::random();
    for zone in [one, other] {
        create(&bench.store, zone).await;
        let soa =
            &set(zone, zone.name.as_str(), RecordType::Soa, &["ns1.example.org. a.example.org. 1 2 3 4 5"]);
        bench.write(|tx| Box::pin(recordsets::insert(tx, soa))).await;
    }
    bench
        .write(|tx| Box::pin(async move { claims::hold(tx, &[other.id], worker, at(1), at(9)).await }))
        .await;
    let ids = &[one.id, ZoneId::random(), other.id];
    let mut all = bench.write(|tx| Box::pin(shorthands::try_load_contexts(tx, ids, at(5)))).await;
    all.sort_by_key(|context| context.holder.is_some());
    let seen: Vec<_> = all.iter().map(|context| (context.zone.id, context.holder)).collect();
    assert_eq!(seen, [(one.id, None), (other.id, Some(worker))]);
    for context in &all {
        assert_eq!(context.soa.as_ref().map(|soa| soa.zone_id), Some(context.zone.id));
    }
    let unknown_ids = &[ZoneId::random()];
    assert!(
        bench.write(|tx| Box::pin(shorthands::try_load_contexts(tx, unknown_ids, at(5)))).await.is_empty()
    );
}

/// Publishing a new default TTL invalidates older versions and advances the change feed.
pub(crate) async fn a_publish_is_written(bench: Bench) {
    let one = &zone("example.org.");
    create(&bench.store, one).await;
    let id = one.id;
    bench
        .write(|tx| {
            Box::pin(async move {
                versions::record(tx, id, one.serial, one.progress.generation, at(1)).await?;
                let mut zone = zones::lock(tx, id).await?.unwrap();
                zone.progress = zone.progress.changed();
                zone.ttl = ttl(77);
                zones::update(tx, &mut zone, at(2)).await
            })
        })
        .await;
    let position = bench.read(|tx| Box::pin(super::published_since(tx, i64::MIN, 9))).await[0].position;
    bench
        .write(|tx| {
            Box::pin(async move {
                let mut zone = zones::lock(tx, id).await?.unwrap();
                zone.serial = zone.serial.next(0);
                zone.progress = zone.progress.published();
                versions::record(tx, id, zone.serial, zone.progress.generation, at(3)).await?;
                zones::publish(tx, &mut zone, at(3)).await
            })
        })
        .await;
    let feed = bench.read(|tx| Box::pin(super::published_since(tx, position, 9))).await;
    assert_eq!((feed.len(), feed[0].serial), (1, one.serial.next(0)));
    let found = bench.read(|tx| Box::pin(zones::get_any(tx, id))).await.unwrap();
    assert_eq!((found.published_at, found.progress.is_unpublished()), (Some(at(3)), false));
    let old = bench.read(|tx| Box::pin(versions::find(tx, id, one.serial))).await;
    let new = bench.read(|tx| Box::pin(versions::find(tx, id, one.serial.next(0)))).await;
    assert_eq!((old, new), (None, Some(found.progress.generation)));
}

/// The publish context contains the zone, claim, pool and SOA. Claiming an already claimed zone is a conflict.
pub(crate) async fn publish_context_is_loaded(bench: Bench) {
    let one = &zone("example.org.");
    create(&bench.store, one).await;
    let soa = &set(one, "EXAMPLE.org.", RecordType::Soa, &["ns1.example.org. a.example.org. 1 2 3 4 5"]);
    let (id, me, other) = (one.id, InstanceId::random(), InstanceId::random());
    let load = |now| bench.write(move |tx| Box::pin(shorthands::load_context(tx, id, at(now))));
    let PublishContext { zone, holder, pool: no_pool, soa: none } = load(5).await.unwrap();
    assert_eq!((zone.id, holder, no_pool, none), (id, None, None, None));

    let definition = &Pool { id: one.pool_id, ..pool("default") };
    bench
        .write(|tx| {
            Box::pin(async move {
                pools::put(tx, definition, at(4)).await?;
                recordsets::insert(tx, soa).await?;
                claims::hold(tx, &[id], me, at(5), at(10)).await
            })
        })
        .await;
    let seen = load(9).await.unwrap();
    assert_eq!((seen.holder, seen.pool, seen.soa.unwrap().id), (Some(me), Some((at(4), 1)), soa.id));
    let ids = &[id];
    let taken = bench.store.transact(|tx| Box::pin(claims::hold(tx, ids, other, at(9), at(20)))).await;
    assert!(taken.as_ref().is_err_and(StoreError::is_retry), "{taken:?}");
    assert_eq!(load(10).await.unwrap().holder, None);
    bench.write(|tx| Box::pin(claims::hold(tx, ids, other, at(10), at(20)))).await;
    bench.write(|tx| Box::pin(claims::release(tx, ids, at(11)))).await;
    assert_eq!(load(11).await.unwrap().holder, None);
    // Each claim increments the fencing token.
    let fence = bench.write(|tx| Box::pin(claims::take(tx, id, me, at(11), at(20)))).await;
    assert_eq!(fence, Some(3));
    let unknown = ZoneId::random();
    assert!(bench.write(move |tx| Box::pin(shorthands::load_context(tx, unknown, at(1)))).await.is_none());
}

/// Zones inserted in one batch get distinct, ordered feed positions.
pub(crate) async fn zones_of_one_insert_get_distinct_feed_positions(bench: Bench) {
    let before = zone("example.org.");
    create(&bench.store, &before).await;
    let new: &Vec<Zone> = &(0..21).map(|n| zone(&format!("z{n}.example."))).collect();
    bench
        .write(|tx| {
            Box::pin(async move {
                zones::add(tx, &new.iter().collect::<Vec<_>>(), at(1)).await?;
                let shown: Vec<_> = new.iter().map(|z| (z.id, z.serial, z.progress.generation)).collect();
                versions::record_all(tx, &shown, at(1)).await
            })
        })
        .await;
    let feed = bench.read(|tx| Box::pin(super::published_since(tx, i64::MIN, 99))).await;
    let ids: Vec<ZoneId> = std::iter::once(&before).chain(new).map(|zone| zone.id).collect();
    assert_eq!(feed.iter().map(|step| step.id).collect::<Vec<_>>(), ids);
    assert!(feed.is_sorted_by(|one, next| one.position < next.position), "{feed:?}");
    for zone in new {
        assert_eq!(bench.read(|tx| Box::pin(zones::get_any(tx, zone.id))).await.as_ref(), Some(zone));
        let shown = bench.read(|tx| Box::pin(versions::find(tx, zone.id, zone.serial))).await;
        assert_eq!(shown, Some(zone.progress.generation));
    }
    let again = &[&before, &new[0]];
    let taken: Result<(), StoreError> =
        bench.store.transact(|tx| Box::pin(zones::add(tx, again, at(2)))).await;
    assert!(taken.is_err(), "{taken:?}");
}
