//! Conformance tests for secondary zones: refresh scheduling and whether they are served.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::fixtures::{at, set, zone};
use ordain_store::repo::refreshes::{self, Refresh};
use ordain_store::repo::zones::make_primary;
use ordain_store::repo::{published, recordsets, zones};

use super::Bench;

async fn secondary(bench: &Bench, name: &str) -> Zone {
    let zone = Zone { kind: ZoneKind::Secondary, ..zone(name) };
    let inserted = &zone;
    bench.write(|tx| Box::pin(zones::insert(tx, inserted, at(1)))).await;
    zone
}

async fn request_refresh(bench: &Bench, zone: ZoneId, forced: bool, now: Timestamp) {
    bench.write(|tx| Box::pin(refreshes::ask(tx, zone, forced, now))).await;
}

async fn get(bench: &Bench, zone: ZoneId) -> Option<Refresh> {
    bench.read(|tx| Box::pin(refreshes::get(tx, zone))).await
}

async fn due(bench: &Bench, now: i64, limit: u32) -> Vec<ZoneId> {
    let all = [Shard::FIRST..=Shard::LAST];
    let all = all.as_slice();
    bench.read(|tx| Box::pin(refreshes::due(tx, all, at(now), limit))).await
}

/// Requesting another refresh moves the due time and preserves the `forced` flag.
pub(crate) async fn refresh_is_scheduled_once(bench: Bench) {
    let zone = secondary(&bench, "a.example.").await.id;
    assert_eq!(get(&bench, zone).await, None);
    let plain = Refresh { due_at: at(10), forced: false, attempts: 0, checked_at: None, expired: false };
    request_refresh(&bench, zone, false, at(10)).await;
    assert_eq!(get(&bench, zone).await, Some(plain));
    request_refresh(&bench, zone, true, at(20)).await;
    request_refresh(&bench, zone, false, at(30)).await;
    let forced = Refresh { due_at: at(30), forced: true, ..plain };
    assert_eq!(get(&bench, zone).await, Some(forced));
    let all = Refresh { attempts: 3, checked_at: Some(at(7)), expired: true, ..plain };
    bench.write(|tx| Box::pin(async move { refreshes::put(tx, zone, &all).await })).await;
    assert_eq!(get(&bench, zone).await, Some(all));
    let ids = &[zone, ZoneId::random()];
    let contacts = bench.read(|tx| Box::pin(refreshes::last_contacts(tx, ids))).await;
    let contacts: Vec<_> =
        contacts.iter().map(|(id, contact)| (*id, contact.at, contact.is_failing)).collect();
    assert_eq!(contacts, [(zone, Some(at(7)), true)]);
    request_refresh(&bench, zone, false, at(40)).await;
    assert_eq!(get(&bench, zone).await, Some(Refresh { due_at: at(40), attempts: 0, ..all }));
}

/// Due zones are limited to the given shards, exclude zones being deleted, and come most overdue first.
pub(crate) async fn refreshes_are_ordered_by_due_time(bench: Bench) {
    let (a, b) = (secondary(&bench, "a.example.").await, secondary(&bench, "b.example.").await);
    let mut leaving = secondary(&bench, "c.example.").await;
    request_refresh(&bench, a.id, false, at(20)).await;
    request_refresh(&bench, b.id, false, at(10)).await;
    request_refresh(&bench, leaving.id, false, at(5)).await;
    leaving.progress = leaving.progress.deleting();
    let (id, gone) = (leaving.id, &leaving);
    bench.write(|tx| Box::pin(async move { zones::update(tx, &mut gone.clone(), at(6)).await })).await;
    assert_eq!(due(&bench, 30, 10).await, [b.id, a.id]);
    assert_eq!(due(&bench, 30, 1).await, [b.id]);
    assert_eq!(due(&bench, 15, 10).await, [b.id]);
    let shard = Shard::of(a.id);
    let only = [shard..=shard];
    let only = only.as_slice();
    let found = bench.read(|tx| Box::pin(refreshes::due(tx, only, at(30), 10))).await;
    assert!(found.contains(&a.id));
    assert_eq!(bench.read(|tx| Box::pin(refreshes::due(tx, &[], at(30), 10))).await, []);
    bench
        .write(|tx| {
            Box::pin(async move {
                let zone = zones::lock(tx, id).await?.unwrap();
                zones::mark_gone(tx, &zone, at(7)).await
            })
        })
        .await;
    assert_eq!(get(&bench, id).await, None);
}

/// A running refresh can extend its due time only if no other process has changed it.
pub(crate) async fn only_the_lease_holder_moves_the_due_time(bench: Bench) {
    let (a, b) = (secondary(&bench, "a.example.").await.id, secondary(&bench, "b.example.").await.id);
    request_refresh(&bench, a, false, at(10)).await;
    request_refresh(&bench, b, false, at(10)).await;
    bench.write(|tx| Box::pin(async move { refreshes::hold(tx, &[a, b], at(50)).await })).await;
    bench.write(|tx| Box::pin(async move { refreshes::hold(tx, &[], at(99)).await })).await;
    assert_eq!(due(&bench, 49, 10).await, []);
    let extend = async |held: i64, until: i64| {
        bench.write(|tx| Box::pin(refreshes::extend_lease(tx, a, at(held), at(until)))).await
    };
    assert!(extend(50, 60).await);
    assert!(!extend(50, 70).await);
    assert_eq!(due(&bench, 55, 10).await, [b]);
    request_refresh(&bench, a, false, at(20)).await;
    assert!(!extend(60, 70).await);
    assert_eq!(due(&bench, 20, 10).await, [a]);
}

/// A secondary zone is not served before its first transfer or after it expires. The feed reports both transitions.
pub(crate) async fn secondary_zone_is_withheld_until_transferred(bench: Bench) {
    let zone = secondary(&bench, "a.example.").await;
    let (id, soa) = (zone.id, set(&zone, "a.example.", RecordType::Soa, &["ns.a. b.c. 1 2 3 4 5"]));
    let soa = &soa;
    bench.write(|tx| Box::pin(recordsets::insert(tx, soa))).await;
    request_refresh(&bench, id, true, at(1)).await;
    let seen = async |after: i64| {
        let published = bench.read(|tx| Box::pin(published::published_zone(tx, id))).await.unwrap();
        let small = bench.read(|tx| Box::pin(async move { published::small(tx, &[id], 10).await })).await;
        assert_eq!(small.is_empty(), published.withheld);
        let feed = bench.read(|tx| Box::pin(super::published_since(tx, after, 10))).await;
        assert!(feed.iter().all(|step| step.withdrawn == published.withheld));
        assert!(feed.iter().all(|step| step.missing == published.missing));
        (published.withheld, feed.last().map(|step| step.position))
    };
    let (withheld, first) = seen(i64::MIN).await;
    assert!(withheld);
    let lagging = async || {
        let all = [Shard::FIRST..=Shard::LAST];
        let all = all.as_slice();
        bench.read(|tx| Box::pin(zones::lagging(tx, all, at(500), at(1000), 10))).await.len()
    };
    assert_eq!(lagging().await, 0);
    bench
        .write(|tx| {
            Box::pin(async move {
                let mut zone = zones::lock(tx, id).await?.unwrap();
                zone.transferred_at = Some(at(3));
                zones::update(tx, &mut zone, at(3)).await?;
                zones::append_to_feed(tx, id, at(3)).await
            })
        })
        .await;
    assert_eq!(lagging().await, 1);
    let (withheld, second) = seen(first.unwrap()).await;
    assert!(!withheld && second > first);
    bench
        .write(|tx| {
            Box::pin(async move {
                let expired = Refresh {
                    due_at: at(9),
                    forced: false,
                    attempts: 1,
                    checked_at: Some(at(3)),
                    expired: true,
                };
                refreshes::put(tx, id, &expired).await?;
                zones::append_to_feed(tx, id, at(9)).await
            })
        })
        .await;
    let (withheld, third) = seen(second.unwrap()).await;
    assert!(withheld && third > second);
}

/// The size that bounds a zone's growth by IXFR is that of its names and its JSON lists of records.
pub(crate) async fn text_size_counts_one_zone(bench: Bench) {
    let (filled, empty) = (secondary(&bench, "a.example.").await, secondary(&bench, "b.example.").await);
    let sets =
        &["x.a.example.", "y.a.example."].map(|name| set(&filled, name, RecordType::A, &["192.0.2.1"]));
    bench.write(|tx| Box::pin(recordsets::insert_many(tx, sets))).await;
    for (zone, expected) in [(filled.id, 2 * (12 + 13)), (empty.id, 0)] {
        assert_eq!(bench.read(|tx| Box::pin(recordsets::text_size(tx, zone))).await, expected);
    }
}

pub(crate) async fn zone_that_becomes_primary_keeps_its_published_version(bench: Bench) {
    let old = &secondary(&bench, "example.org.").await;
    let kinds = [RecordType::A, RecordType::Other(46), RecordType::Other(47)];
    let sets = &kinds.map(|kind| set(old, "www.example.org.", kind, &["\\# 4 c0000201"]));
    request_refresh(&bench, old.id, false, at(1)).await;
    bench
        .write(|tx| {
            Box::pin(async move {
                recordsets::insert_many(tx, sets).await?;
                let mut zone = Zone { progress: old.progress.changed(), ..old.clone() };
                make_primary::change_kind(tx, zone.id).await?;
                make_primary::adopt_history(tx, zone.id).await?;
                zones::update(tx, &mut zone, at(2)).await?;
                make_primary::delete_signing_data(tx, &zone, at(2)).await
            })
        })
        .await;
    assert_eq!(get(&bench, old.id).await, None);
    assert_eq!(bench.read(|tx| Box::pin(recordsets::page_after(tx, old, None, 10))).await.len(), 1);
    let (kind, served) = bench
        .read(|tx| {
            Box::pin(async move {
                let mut transfer = published::open(tx, old.id).await?.unwrap();
                let rows = published::next_page(tx, &mut transfer, 10).await?;
                let deleted = published::next_page(tx, &mut transfer, 10).await?;
                Ok((transfer.zone.kind, rows.len() + deleted.len()))
            })
        })
        .await;
    assert_eq!((kind, served), (ZoneKind::Primary, 3));
}
