//! Conformance tests for recovery, the change feed, purging, quotas, statuses, fencing, the outbox and claims.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{InstanceId, NameserverId, PoolId, ServiceStatusId, ZoneId};
use ordain_domain::page::{ServiceFilter, ServiceSortKey};
use ordain_domain::pool::threshold::Answer;
use ordain_domain::service::instances::status::{Health, ServiceStatus};
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::tenancy::quota::{QuotaRules, Quotas, Resource};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::generation::Generation;
use ordain_store::fixtures::{at, first, line, name, project, set, zone};
use ordain_store::repo::admin::{quotas, statuses};
use ordain_store::repo::nameserver_states::NameserverState;
use ordain_store::repo::outbox::{Limit, Waiting};
use ordain_store::repo::ownership::shares;
use ordain_store::repo::zones::Published;
use ordain_store::repo::{
    claims, fences, idempotency, journal, nameserver_states, outbox, recordsets, versions, zones,
};
use ordain_store::{Dialect, Mode, StoreError};
use uuid::Uuid;

use super::Bench;
use super::shorthands;

fn all_shards() -> Vec<RangeInclusive<Shard>> {
    vec![Shard::FIRST..=Shard::LAST]
}

async fn insert(bench: &Bench, zone: &Zone, now: Timestamp) {
    bench.write(|tx| Box::pin(zones::insert(tx, zone, now))).await;
}

async fn update(bench: &Bench, id: ZoneId, now: Timestamp, change: fn(&mut Zone)) {
    bench
        .write(|tx| {
            Box::pin(async move {
                let mut zone = zones::lock(tx, id).await?.unwrap();
                change(&mut zone);
                zones::update(tx, &mut zone, now).await
            })
        })
        .await;
}

/// Zones lag until their latest change is propagated. They are returned when due, for the requested shards only.
pub(crate) async fn lagging_zones_are_ordered_by_due_time(bench: Bench) {
    let (a, b, mut done) = (zone("a.example."), zone("b.example."), zone("c.example."));
    done.progress.propagated = done.progress.generation;
    for (zone, now) in [(&a, 20), (&b, 10), (&done, 5)] {
        insert(&bench, zone, at(now)).await;
    }
    let latest = at(1000);
    let lagging = async |ranges: Vec<RangeInclusive<Shard>>, due_by: i64, limit: u32| {
        let ranges = ranges.as_slice();
        let found = bench.read(|tx| Box::pin(zones::lagging(tx, ranges, at(due_by), latest, limit))).await;
        found.iter().map(|l| (l.zone.id, l.attempts, l.due)).collect::<Vec<_>>()
    };
    assert_eq!(lagging(all_shards(), 30, 9).await, [(b.id, 0, at(10)), (a.id, 0, at(20))]);
    assert_eq!(lagging(all_shards(), 10, 9).await, [(b.id, 0, at(10))]);
    assert_eq!(lagging(all_shards(), 30, 1).await.len(), 1);
    assert!(lagging(Vec::new(), 30, 9).await.is_empty());
    let of_a = Shard::of(a.id);
    let found = lagging(vec![of_a..=of_a], 30, 9).await;
    assert!(found.contains(&(a.id, 0, at(20))) && found.iter().all(|l| Shard::of(l.0) == of_a));
    bench.write(|tx| Box::pin(zones::schedule(tx, b.id, 3, at(40)))).await;
    assert_eq!(lagging(all_shards(), 30, 9).await, [(a.id, 0, at(20))]);
    assert_eq!(lagging(all_shards(), 40, 9).await, [(a.id, 0, at(20)), (b.id, 3, at(40))]);
    update(&bench, b.id, at(25), |zone| zone.progress = zone.progress.changed()).await;
    assert_eq!(lagging(all_shards(), 30, 9).await, [(a.id, 0, at(20)), (b.id, 0, at(25))]);
    update(&bench, a.id, at(26), |zone| zone.progress.propagated = zone.progress.generation).await;
    assert_eq!(lagging(all_shards(), 30, 9).await, [(b.id, 0, at(25))]);
    // An attempt scheduled after `latest` is treated as clock skew and is due.
    bench.write(|tx| Box::pin(zones::schedule(tx, b.id, 1, at(1001)))).await;
    assert_eq!(lagging(all_shards(), 30, 9).await, [(b.id, 1, at(1001))]);
    bench.write(|tx| Box::pin(zones::schedule(tx, b.id, 1, at(1000)))).await;
    assert!(lagging(all_shards(), 30, 9).await.is_empty());
    propagate_again_by_key(&bench, &[a.id, b.id, done.id]).await;
    assert_eq!(lagging(all_shards(), 30, 9).await, [(b.id, 0, at(0))]);
}

/// Ends the backoff of these zones, and checks that PostgreSQL does not search all lagging zones for them.
async fn propagate_again_by_key(bench: &Bench, ids: &[ZoneId]) {
    const SCANS: &str = "SELECT pg_stat_get_xact_numscans('zones_under_way'::regclass) AS n";
    let mut tx = bench.store.begin(Mode::Write).await.unwrap();
    let mut before = None;
    if tx.dialect() == Dialect::Postgres {
        tx.run("SET LOCAL enable_seqscan = off", Vec::new()).await.unwrap();
        before = Some(tx.count(SCANS, Vec::new()).await.unwrap());
    }
    zones::propagate_again(&mut *tx, ids).await.unwrap();
    if let Some(before) = before {
        assert_eq!(tx.count(SCANS, Vec::new()).await.unwrap(), before);
    }
    tx.commit().await.unwrap();
}

async fn feed(bench: &Bench, after: i64) -> Vec<Published> {
    bench.read(|tx| Box::pin(super::published_since(tx, after, 100))).await
}

/// The feed reports new serials, deletions and pool moves, once per zone, and no other changes.
pub(crate) async fn feed_reports_published_changes(bench: Bench) {
    let (a, b) = (zone("a.example."), zone("b.example."));
    insert(&bench, &a, at(10)).await;
    insert(&bench, &b, at(20)).await;
    let all = feed(&bench, i64::MIN).await;
    assert_eq!(all.iter().map(|p| (p.id, p.withdrawn)).collect::<Vec<_>>(), [(a.id, false), (b.id, false)]);
    assert_eq!((&all[0].name, all[0].pool_id, all[0].serial), (&a.name, a.pool_id, a.serial));
    let mut last = all[1].position;
    let mut next = async |expected: Option<(ZoneId, bool)>| {
        let step = feed(&bench, last).await;
        assert_eq!(step.iter().map(|p| (p.id, p.withdrawn)).collect::<Vec<_>>(), Vec::from_iter(expected));
        last = step.last().map_or(last, |p| p.position);
        step.into_iter().next()
    };
    update(&bench, a.id, at(30), |zone| zone.progress = zone.progress.changed()).await;
    next(None).await;
    update(&bench, a.id, at(31), |zone| zone.serial = Serial::new(101)).await;
    assert_eq!(next(Some((a.id, false))).await.map(|p| p.serial), Some(Serial::new(101)));
    update(&bench, a.id, at(32), |zone| zone.pool_id = PoolId::random()).await;
    next(Some((a.id, false))).await;
    update(&bench, a.id, at(33), |zone| zone.progress = zone.progress.deleting()).await;
    next(Some((a.id, true))).await;
    update(&bench, a.id, at(34), |zone| zone.progress = zone.progress.deleting()).await;
    next(None).await;
    bench
        .write(|tx| {
            Box::pin(async {
                let zone = zones::lock(tx, a.id).await?.unwrap();
                zones::mark_gone(tx, &zone, at(35)).await
            })
        })
        .await;
    next(Some((a.id, true))).await;
}

/// Paging skips no zone when clock skew has given several zones the same feed position.
pub(crate) async fn feed_returns_all_zones_at_one_position(bench: Bench) {
    let zones: Vec<_> = ["a.example.", "b.example.", "c.example."].map(zone).into_iter().collect();
    for zone in &zones {
        insert(&bench, zone, at(10)).await;
    }
    bench.write(|tx| Box::pin(tx.run("UPDATE zones SET feed_at = 7", Vec::new()))).await;
    let (mut found, mut after) = (Vec::new(), (i64::MIN, ZoneId::random()));
    loop {
        let page = bench.read(|tx| Box::pin(shorthands::published_after(tx, after.0, after.1, 1))).await;
        let Some(last) = page.last() else { break };
        after = (last.position, last.id);
        found.extend(page.iter().map(|step| step.id));
    }
    found.sort_unstable();
    let mut expected_ids: Vec<_> = zones.iter().map(|zone| zone.id).collect();
    expected_ids.sort_unstable();
    assert_eq!(found, expected_ids);
}

/// Feed positions increase even if a writer's clock is behind or stalled.
pub(crate) async fn feed_advances_when_the_clock_goes_back(bench: Bench) {
    let (a, b, c) = (zone("a.example."), zone("b.example."), zone("c.example."));
    for (zone, now) in [(&a, 1000), (&b, 5), (&c, 1000)] {
        insert(&bench, zone, at(now)).await;
    }
    let all = feed(&bench, i64::MIN).await;
    assert_eq!(all.iter().map(|p| p.id).collect::<Vec<_>>(), [a.id, b.id, c.id]);
    assert!(all.is_sorted_by(|one, next| one.position < next.position));
    update(&bench, a.id, at(7), |zone| zone.serial = Serial::new(101)).await;
    assert_eq!(feed(&bench, all[2].position).await.iter().map(|p| p.id).collect::<Vec<_>>(), [a.id]);
}

/// Purging removes a deleted zone with all its rows, and its children move to the grandparent.
pub(crate) async fn purge_deletes_dependent_rows(bench: Bench) {
    let top = zone("example.");
    let gone = Zone { parent_id: Some(top.id), ..zone("b.example.") };
    let child = Zone { parent_id: Some(gone.id), ..zone("a.b.example.") };
    for zone in [&top, &gone, &child] {
        insert(&bench, zone, at(1)).await;
    }
    let www = &set(&gone, "www.b.example.", RecordType::A, &["192.0.2.1"]);
    let lines = &[line(1, "www.b.example.", &[], &["192.0.2.1"])];
    bench
        .write(|tx| {
            Box::pin(async {
                recordsets::insert(tx, www).await?;
                journal::append(tx, gone.id, lines, at(1)).await?;
                versions::record(tx, gone.id, gone.serial, Generation::FIRST, at(1)).await?;
                zones::mark_gone(tx, &gone, at(50)).await
            })
        })
        .await;
    let purgeable = async |before: i64, ranges: Vec<RangeInclusive<Shard>>| {
        let ranges = ranges.as_slice();
        bench.read(|tx| Box::pin(zones::purgeable(tx, at(before), ranges, 10))).await
    };
    assert!(purgeable(50, all_shards()).await.is_empty() && purgeable(51, Vec::new()).await.is_empty());
    assert_eq!(purgeable(51, all_shards()).await, [gone.id]);
    for id in [gone.id, gone.id, top.id, child.id] {
        bench.write(|tx| Box::pin(zones::purge(tx, id))).await;
    }
    assert!(purgeable(51, all_shards()).await.is_empty());
    assert!(bench.read(|tx| Box::pin(zones::get_any(tx, top.id))).await.is_some());
    let child = bench.read(|tx| Box::pin(zones::get_any(tx, child.id))).await.unwrap();
    assert_eq!(child.parent_id, Some(top.id));
    assert!(bench.read(|tx| Box::pin(journal::since(tx, gone.id, Generation::NEVER))).await.is_empty());
    assert!(bench.read(|tx| Box::pin(versions::find(tx, gone.id, gone.serial))).await.is_none());
    let owner = name("www.b.example.");
    assert!(bench.read(|tx| Box::pin(recordsets::kinds_at(tx, gone.id, &owner))).await.is_empty());
    // The row is gone, so its id can be reused.
    insert(&bench, &gone, at(60)).await;
}

/// Quotas without an override use the defaults.
pub(crate) async fn quotas_fall_back_to_defaults(bench: Bench) {
    let (p1, p2) = (&project("p1"), &project("p2"));
    let defaults = Quotas { zones: 3, ..Quotas::default() };
    bench.write(|tx| Box::pin(quotas::set(tx, p1, Resource::ZoneRecords, 7))).await;
    bench.write(|tx| Box::pin(quotas::set(tx, p1, Resource::ZoneRecords, -1))).await;
    bench.write(|tx| Box::pin(quotas::set(tx, p1, Resource::Zones, 0))).await;
    let rules = QuotaRules { defaults, per_project: true };
    let effective = async |project| bench.read(|tx| Box::pin(quotas::effective(tx, project, rules))).await;
    assert_eq!(effective(p1).await, Quotas { zone_records: -1, zones: 0, ..defaults });
    assert_eq!(effective(p2).await, defaults);
    let same_for_all = QuotaRules { defaults, per_project: false };
    assert_eq!(bench.read(|tx| Box::pin(quotas::effective(tx, p1, same_for_all))).await, defaults);
    bench.write(|tx| Box::pin(quotas::reset(tx, p1))).await;
    assert_eq!(effective(p1).await, defaults);
}

/// Heartbeats insert and update status rows. Silent and stopped services are removed.
pub(crate) async fn statuses_follow_heartbeats(bench: Bench) {
    let beat = |host: &str, health, micros| ServiceStatus {
        id: ServiceStatusId::random(),
        service_name: "worker".into(),
        hostname: host.into(),
        instance: InstanceId::from(Uuid::from_u128(host.len() as u128)),
        health,
        stats: BTreeMap::from([("zones".into(), "3".into())]),
        capabilities: BTreeMap::new(),
        heartbeated_at: at(micros),
        created_at: at(micros),
        updated_at: None,
    };
    let send =
        async |status: &ServiceStatus| bench.write(|tx| Box::pin(statuses::heartbeat(tx, status))).await;
    let list = async |filter: ServiceFilter| {
        let (filter, page) = (&filter, &first(10, ServiceSortKey::Hostname));
        bench.read(|tx| Box::pin(statuses::find(tx, filter, page))).await.items
    };
    let (one, other) = (beat("a", Health::Up, 10), beat("bb", Health::Up, 10));
    send(&one).await;
    send(&other).await;
    assert_eq!(list(ServiceFilter::default()).await, [one.clone(), other.clone()]);
    send(&beat("a", Health::Warning, 20)).await;
    let refreshed =
        ServiceStatus { health: Health::Warning, heartbeated_at: at(20), updated_at: Some(at(20)), ..one };
    assert_eq!(bench.read(|tx| Box::pin(statuses::get(tx, refreshed.id))).await, Some(refreshed));
    send(&beat("a", Health::Up, 30)).await;
    assert_eq!(bench.write(|tx| Box::pin(statuses::mark_down(tx, at(30), at(31)))).await, 1);
    let down = ServiceFilter { status: Some("DOWN".into()), ..ServiceFilter::default() };
    let found = list(down.clone()).await;
    assert_eq!(found, [ServiceStatus { health: Health::Down, updated_at: Some(at(31)), ..other }]);
    let by_host = ServiceFilter { hostname: Some("a*".into()), ..ServiceFilter::default() };
    assert_eq!(list(by_host).await.len(), 1);
    assert_eq!(bench.write(|tx| Box::pin(statuses::remove_gone(tx, at(10)))).await, 0);
    assert_eq!(bench.write(|tx| Box::pin(statuses::remove_gone(tx, at(11)))).await, 1);
    send(&beat("a", Health::Stopped, 40)).await;
    assert_eq!(bench.write(|tx| Box::pin(statuses::remove_gone(tx, at(0)))).await, 1);
    // A crash that a later instance has followed must not outlast that instance's row.
    send(&ServiceStatus { instance: InstanceId::random(), ..beat("a", Health::Down, 41) }).await;
    send(&beat("a", Health::Stopped, 42)).await;
    assert_eq!(bench.write(|tx| Box::pin(statuses::remove_gone(tx, at(0)))).await, 2);
    send(&beat("a", Health::Up, 50)).await;
    assert_eq!(bench.write(|tx| Box::pin(statuses::delete_silent(tx, at(51)))).await, 1);
    assert!(list(ServiceFilter::default()).await.is_empty());
}

/// Once a token has been used, a transaction with an older token fails and rolls back.
pub(crate) async fn older_tokens_are_fenced(bench: Bench) {
    let claim = async |resource: &'static str, token| {
        bench.store.transact(|tx| Box::pin(fences::claim(tx, resource, token))).await
    };
    assert_eq!(claim("shards", 5).await, Ok(()));
    assert_eq!(claim("shards", 5).await, Ok(()));
    assert_eq!(claim("shards", 7).await, Ok(()));
    assert_eq!(claim("other", 1).await, Ok(()));
    assert_eq!(claim("shards", 6).await, Err(StoreError::Fenced { resource: "shards".into() }));
    let zone = &zone("example.org.");
    let fenced = bench
        .store
        .transact(|tx| {
            Box::pin(async move {
                zones::insert(tx, zone, at(1)).await?;
                let _swallowed = fences::claim(tx, "shards", 6).await;
                Ok::<_, StoreError>(())
            })
        })
        .await;
    assert!(fenced.is_err());
    assert!(bench.read(|tx| Box::pin(zones::get_any(tx, zone.id))).await.is_none());
    let shards =
        |numbers: &[u16]| numbers.iter().map(|n| Shard::try_from(*n).unwrap()).collect::<BTreeSet<_>>();
    let advance = async |numbers: &'static [u16], to| {
        bench.write(|tx| Box::pin(fences::advance(tx, "exists", shards(numbers), to))).await
    };
    assert_eq!(advance(&[1, 2], 10).await, shards(&[1, 2]));
    assert_eq!(advance(&[1, 2, 4095], 10).await, shards(&[4095]));
    assert_eq!(advance(&[1, 2], 9).await, shards(&[]));
    assert_eq!(advance(&[2, 3], 11).await, shards(&[2, 3]));
    assert_eq!(advance(&[], 12).await, shards(&[]));
}

/// Only one transaction commits per idempotency key, and its reply is stored until it expires.
pub(crate) async fn reply_is_stored_once_per_key(bench: Bench) {
    let settle = async |key: &'static str, reply: &'static str| {
        bench.write(|tx| Box::pin(idempotency::settle(tx, key, reply, at(5)))).await
    };
    let reply = async |key: &'static str| bench.read(|tx| Box::pin(idempotency::reply(tx, key))).await;
    let mut tx = bench.store.begin(Mode::Write).await.unwrap();
    assert!(idempotency::settle(&mut *tx, "one", "lost", at(5)).await.unwrap());
    tx.rollback().await;
    assert_eq!(reply("one").await, None);
    assert!(settle("one", "first").await);
    assert!(!settle("one", "second").await && settle("other", "").await);
    assert_eq!(reply("one").await.as_deref(), Some("first"));
    let forget =
        async |before, limit| bench.write(|tx| Box::pin(idempotency::forget(tx, at(before), limit))).await;
    assert_eq!(forget(5, 10).await, 0);
    assert_eq!((forget(6, 1).await, forget(6, 10).await), (1, 1));
    assert!(settle("one", "again").await);
}

/// The outbox is FIFO and is bounded in size and age.
pub(crate) async fn outbox_keeps_its_order(bench: Bench) {
    let waiting =
        |body: &str, zone| Waiting { id: (), zone, priority: "info".to_owned(), body: body.to_owned() };
    let zone = Some(ZoneId::random());
    let limit = &Limit::new(3);
    let put = async |bodies: &'static [&'static str], now| {
        let waiting = &waiting;
        bench
            .write(|tx| {
                let all = bodies.iter().map(|body| waiting(body, zone)).collect();
                Box::pin(outbox::put(tx, all, limit, at(now)))
            })
            .await
    };
    let first = async |limit| bench.read(|tx| Box::pin(outbox::first(tx, "info", limit))).await;
    let bodies = |found: &[Waiting<i64>]| found.iter().map(|one| one.body.clone()).collect::<Vec<_>>();
    assert!(put(&["a", "b"], 10).await && put(&["c"], 20).await);
    assert!(!put(&["d"], 20).await, "the outbox is full");
    let found = first(10).await;
    assert_eq!((bodies(&found), found[0].zone), (vec!["a".to_owned(), "b".to_owned(), "c".to_owned()], zone));
    assert_eq!(bodies(&first(2).await).len(), 2);
    let ids = &[found[0].id, found[0].id - 1];
    assert_eq!(bench.write(|tx| Box::pin(outbox::remove(tx, ids))).await, 1);
    assert!(put(&["e"], 30).await);
    let expire = async |before| bench.write(|tx| Box::pin(outbox::expire(tx, at(before)))).await;
    assert_eq!((expire(10).await, expire(30).await), (0, 2));
    assert_eq!(bodies(&first(10).await), ["e"]);
    let dropped = bench.store.begin(Mode::Write).await;
    let mut tx = dropped.unwrap();
    outbox::put(&mut *tx, vec![waiting("never", None)], limit, at(40)).await.unwrap();
    tx.rollback().await;
    assert_eq!(bodies(&first(10).await), ["e"]);
}

/// The outbox limit applies per priority, even if their ids are interleaved.
pub(crate) async fn outbox_limit_applies_per_priority(bench: Bench) {
    let limit = &Limit::new(3);
    let put = async |priority: &'static str| {
        let one = move || Waiting { id: (), zone: None, priority: priority.to_owned(), body: String::new() };
        bench.write(move |tx| Box::pin(outbox::put(tx, vec![one()], limit, at(1)))).await
    };
    let put_all = async |priorities: &[&'static str]| {
        let mut taken = Vec::new();
        for priority in priorities {
            taken.push(put(priority).await);
        }
        taken
    };
    assert_eq!(put_all(&["error", "info", "info", "info", "info"]).await, [true, true, true, true, false]);
    assert_eq!(
        put_all(&["error", "info", "error", "error", "error"]).await,
        [true, false, true, false, false]
    );
    let infos = bench.read(|tx| Box::pin(outbox::first(tx, "info", 2))).await;
    let ids: Vec<_> = infos.iter().map(|one| one.id).collect();
    assert_eq!(bench.write(|tx| Box::pin(outbox::remove(tx, &ids))).await, 2);
    assert_eq!(put_all(&["error", "info", "info", "info"]).await, [false, true, true, false]);
    // If the oldest row is stuck but newer ones are removed, space becomes available after the cache expires.
    let errors = bench.read(|tx| Box::pin(outbox::first(tx, "error", 3))).await;
    let ids: Vec<_> = errors.iter().skip(1).map(|one| one.id).collect();
    assert_eq!(bench.write(|tx| Box::pin(outbox::remove(tx, &ids))).await, 2);
    while !put("error").await {}
}

/// A claim lasts until it expires or is seized, and fencing tokens only increase.
pub(crate) async fn a_zone_is_claimed_by_one_worker(bench: Bench) {
    let zone = zone("example.org.");
    insert(&bench, &zone, at(1)).await;
    let (a, b) = (InstanceId::random(), InstanceId::random());
    let take = async |worker, now, expires| {
        bench.write(|tx| Box::pin(claims::take(tx, zone.id, worker, at(now), at(expires)))).await
    };
    assert_eq!(take(a, 10, 25).await, Some(1));
    assert_eq!(take(b, 24, 30).await, None);
    assert_eq!(take(b, 25, 30).await, Some(2));
    assert_eq!(take(b, 26, 40).await, Some(3));
    assert_eq!(take(a, 40, 50).await, Some(4));
    let holder = async |now| bench.read(|tx| Box::pin(claims::holder(tx, zone.id, at(now)))).await;
    assert_eq!((holder(49).await, holder(50).await), (Some(a), None));
    assert_eq!(bench.write(|tx| Box::pin(claims::take_over(tx, zone.id, b, at(60)))).await, 5);
    assert_eq!((holder(50).await, take(a, 50, 70).await), (Some(b), None));
    let missing = ZoneId::random();
    let refused = bench.store.transact(|tx| Box::pin(claims::take(tx, missing, a, at(1), at(2)))).await;
    assert_eq!(refused, Err(StoreError::Reference));
}

/// Only the latest poll result of each name server is stored.
pub(crate) async fn newest_nameserver_state_wins(bench: Bench) {
    let zone = zone("example.org.");
    insert(&bench, &zone, at(1)).await;
    let id = |n: u128| NameserverId::from(Uuid::from_u128(n));
    let state = |n, answer, micros| NameserverState { nameserver_id: id(n), answer, seen_at: at(micros) };
    let first = [state(1, Answer::Serial(Serial::new(u32::MAX)), 5), state(2, Answer::NoZone, 5)];
    let second = [state(2, Answer::Serial(Serial::new(7)), 6), state(3, Answer::Unknown, 6)];
    for states in [&first, &second] {
        let states = &states.clone().map(|state| (zone.id, state));
        bench.write(|tx| Box::pin(nameserver_states::put(tx, states))).await;
    }
    let found = bench.read(|tx| Box::pin(nameserver_states::of_zone(tx, zone.id))).await;
    assert_eq!(found, [first[0].clone(), second[0].clone(), second[1].clone()]);
}

/// A zone is shared with each project at most once. Targets are listed oldest first.
pub(crate) async fn share_is_unique_per_project(bench: Bench) {
    let zone = zone("example.org.");
    insert(&bench, &zone, at(1)).await;
    let share = async |target: &str, micros| {
        let (owner, target) = (&project("p1"), &project(target));
        let id = Uuid::new_v4();
        let shared: Result<(), StoreError> = bench
            .store
            .transact(|tx| Box::pin(shares::insert(tx, id, zone.id, owner, target, at(micros))))
            .await;
        shared
    };
    assert!(!bench.read(|tx| Box::pin(shares::has_any(tx, zone.id))).await);
    assert_eq!((share("p3", 1).await, share("p2", 2).await), (Ok(()), Ok(())));
    assert!(share("p3", 3).await.unwrap_err().is_unique(shares::TAKEN));
    let targets = bench.read(|tx| Box::pin(shorthands::targets_of(tx, zone.id))).await;
    assert_eq!(targets, [project("p3"), project("p2")]);
    let shared = async |target: &str| {
        let target = &project(target);
        bench.read(|tx| Box::pin(shares::is_shared_with(tx, zone.id, target))).await
    };
    assert!(shared("p2").await && !shared("p1").await);
    assert_eq!(bench.write(|tx| Box::pin(shares::delete_all(tx, zone.id))).await, 2);
    assert!(!shared("p2").await && !bench.read(|tx| Box::pin(shares::has_any(tx, zone.id))).await);
}
