//! Conformance tests for reading the published version of a zone.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::zone::Zone;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::fixtures::{at, line, name, set, ttl, zone};
use ordain_store::repo::published::{self, PublishedSet, Transfer};
use ordain_store::repo::recordsets::RecordsetKey;
use ordain_store::repo::{journal, recordsets, versions, zones};
use ordain_store::{Mode, StoreError, Tx};

use super::Bench;

/// Reads the rest of a transfer as sorted lines of text.
async fn drain(tx: &mut dyn Tx, transfer: &mut Transfer, limit: u32) -> Result<Vec<String>, StoreError> {
    let mut lines = Vec::new();
    loop {
        let page = published::next_page(tx, transfer, limit).await?;
        if page.is_empty() {
            lines.sort();
            return Ok(lines);
        }
        lines.extend(page.iter().map(to_text));
    }
}

fn to_text(set: &PublishedSet) -> String {
    format!("{} {} {} {}", set.name, set.ttl, set.kind, set.records.join(","))
}

async fn published(bench: &Bench, zone: ZoneId, limit: u32) -> Vec<String> {
    bench
        .read(|tx| {
            Box::pin(async move {
                let mut transfer = published::open(tx, zone).await?.unwrap();
                drain(tx, &mut transfer, limit).await
            })
        })
        .await
}

/// Creates a published zone with an SOA, the names `a`, `b` and `c`, and one empty recordset.
async fn created(bench: &Bench) -> Zone {
    let zone = zone("example.org.");
    let soa = set(&zone, "example.org.", RecordType::Soa, &["ns1. a. 100 1 2 3 4"]);
    let mut sets = vec![soa, set(&zone, "empty.example.org.", RecordType::A, &[])];
    sets.extend(
        ["a", "b", "c"].map(|n| set(&zone, &format!("{n}.example.org."), RecordType::A, &["192.0.2.1"])),
    );
    let (written, sets) = (&zone, &sets);
    bench
        .write(|tx| {
            Box::pin(async move {
                zones::insert(tx, written, at(1)).await?;
                recordsets::insert_many(tx, sets).await
            })
        })
        .await;
    zone
}

/// Applies one change as central does, to the recordset, the journal and the zone. `None` deletes the recordset.
async fn change(bench: &Bench, zone: &Zone, owner: &str, records: Option<&str>) {
    bench
        .write(|tx| {
            Box::pin(async move {
                let mut zone = zones::lock(tx, zone.id).await?.unwrap();
                zone.progress = zone.progress.changed();
                let owner = name(owner);
                let old = recordsets::by_name_type(tx, zone.id, &owner, RecordType::A).await?;
                let new: Vec<&str> = records.into_iter().collect();
                let before: Vec<_> = old.iter().flat_map(|r| r.records.clone()).collect();
                let before: Vec<_> = before.iter().map(String::as_str).collect();
                let entry = line(zone.progress.generation.number(), owner.as_str(), &before, &new);
                journal::append(tx, zone.id, &[entry], at(2)).await?;
                let records = new.iter().map(ToString::to_string).collect();
                match old {
                    Some(mut old) if !new.is_empty() => {
                        old.records = records;
                        recordsets::update(tx, &mut old, at(2)).await?;
                    }
                    Some(old) => assert!(recordsets::delete(tx, old.id).await?),
                    None => {
                        let made = set(&zone, owner.as_str(), RecordType::A, &new);
                        recordsets::insert(tx, &Recordset { created_at: at(2), ..made }).await?;
                    }
                }
                zones::update(tx, &mut zone, at(2)).await
            })
        })
        .await;
}

async fn publish(bench: &Bench, zone: &Zone) {
    bench
        .write(|tx| {
            Box::pin(async move {
                let mut zone = zones::lock(tx, zone.id).await?.unwrap();
                zone.progress = zone.progress.published();
                zone.serial = zone.serial.next(0);
                zones::update(tx, &mut zone, at(3)).await
            })
        })
        .await;
}

async fn many_changes(bench: &Bench, zone: &Zone) {
    change(bench, zone, "A.example.org.", Some("192.0.2.7")).await;
    change(bench, zone, "a.example.org.", Some("192.0.2.8")).await;
    change(bench, zone, "b.example.org.", None).await;
    change(bench, zone, "c.example.org.", None).await;
    change(bench, zone, "c.example.org.", Some("192.0.2.9")).await;
    change(bench, zone, "new.example.org.", Some("192.0.2.3")).await;
    change(bench, zone, "brief.example.org.", Some("192.0.2.4")).await;
    change(bench, zone, "brief.example.org.", None).await;
    change(bench, zone, "empty.example.org.", Some("192.0.2.5")).await;
}

const ORIGINAL: [&str; 3] =
    ["a.example.org. 3600 A 192.0.2.1", "b.example.org. 3600 A 192.0.2.1", "c.example.org. 3600 A 192.0.2.1"];

/// Unpublished updates, inserts, deletes and re-creations are undone, for any page size.
pub(crate) async fn changes_after_the_publish_are_undone(bench: Bench) {
    let zone = created(&bench).await;
    assert_eq!(published(&bench, zone.id, 100).await, ORIGINAL);
    many_changes(&bench, &zone).await;
    for limit in [1, 2, 100] {
        assert_eq!(published(&bench, zone.id, limit).await, ORIGINAL, "{limit}");
    }
}

/// A past generation can be read in separate transactions with any page size, until the journal is trimmed.
pub(crate) async fn past_state_is_paginated(bench: Bench) {
    let zone = created(&bench).await;
    let at_first = zone.progress.generation;
    bench.write(|tx| Box::pin(versions::record(tx, zone.id, zone.serial, at_first, at(1)))).await;
    let read = async |limit| {
        let (mut lines, mut after) = (Vec::new(), None);
        loop {
            let cursor = after.as_ref().map(|(name, kind)| RecordsetKey::of(name, *kind));
            let page = bench.read(|tx| {
                Box::pin(async move {
                    let zone = zones::get_any(tx, zone.id).await?.unwrap();
                    recordsets::page_at(tx, &zone, at_first, cursor.as_ref(), limit).await
                })
            });
            let page = page.await?;
            assert!(page.sets.len() <= 2 * usize::try_from(limit).unwrap());
            lines.extend(page.sets.iter().map(|past| format!("{} {} {:?}", past.name, past.kind, past.set)));
            after = page.next;
            if after.is_none() {
                return Some(lines);
            }
        }
    };
    // Ignore empty recordsets.
    let shown = async |limit| {
        let mut lines = read(limit).await.unwrap();
        lines.retain(|line| !line.contains("records: []"));
        lines
    };
    let before = shown(100).await;
    assert_eq!(before.len(), 4);
    many_changes(&bench, &zone).await;
    for limit in [1, 2, 3, 100] {
        assert_eq!(shown(limit).await, before, "{limit}");
    }
    publish(&bench, &zone).await;
    // A new default TTL rules out IXFR, but the history stays readable.
    bench
        .write(|tx| {
            Box::pin(async move {
                let mut zone = zones::lock(tx, zone.id).await?.unwrap();
                (zone.ttl, zone.progress) = (ttl(60), zone.progress.changed());
                zones::update(tx, &mut zone, at(4)).await
            })
        })
        .await;
    publish(&bench, &zone).await;
    assert_eq!(shown(2).await, before);
    bench.write(|tx| Box::pin(journal::trim(tx, zone.id, Generation::new(5)))).await;
    assert_eq!(read(100).await, None);
}

/// Published changes appear in transfers, and later ones do not.
pub(crate) async fn publishing_makes_changes_visible(bench: Bench) {
    let zone = created(&bench).await;
    many_changes(&bench, &zone).await;
    publish(&bench, &zone).await;
    change(&bench, &zone, "late.example.org.", Some("192.0.2.200")).await;
    for limit in [1, 2, 100] {
        let expected = [
            "a.example.org. 3600 A 192.0.2.8",
            "c.example.org. 3600 A 192.0.2.9",
            "empty.example.org. 3600 A 192.0.2.5",
            "new.example.org. 3600 A 192.0.2.3",
        ];
        assert_eq!(published(&bench, zone.id, limit).await, expected, "{limit}");
    }
    let header = bench.read(|tx| Box::pin(published::published_zone(tx, zone.id))).await.unwrap();
    assert_eq!((header.serial, header.generation), (Serial::new(101), Generation::new(10)));
}

/// A new default TTL takes effect at the next publish, for recordsets without their own TTL.
pub(crate) async fn the_default_ttl_is_that_of_the_publish(bench: Bench) {
    let zone = created(&bench).await;
    let own =
        Recordset { ttl: Some(ttl(5)), ..set(&zone, "own.example.org.", RecordType::A, &["192.0.2.1"]) };
    bench
        .write(|tx| {
            let own = own.clone();
            Box::pin(async move {
                recordsets::insert(tx, &own).await?;
                let mut zone = zones::lock(tx, zone.id).await?.unwrap();
                zone.ttl = ttl(60);
                zone.progress = zone.progress.changed();
                zones::update(tx, &mut zone, at(2)).await
            })
        })
        .await;
    let with_own = |default: &str| {
        let mut all: Vec<_> = ORIGINAL.iter().map(|l| l.replace(" 3600 ", default)).collect();
        all.push("own.example.org. 5 A 192.0.2.1".into());
        all
    };
    assert_eq!(published(&bench, zone.id, 100).await, with_own(" 3600 "));
    publish(&bench, &zone).await;
    assert_eq!(published(&bench, zone.id, 100).await, with_own(" 60 "));
}

/// The SOA is in the transfer header, not in its pages. A missing or deleted zone has no transfer.
pub(crate) async fn soa_is_returned_separately(bench: Bench) {
    let zone = created(&bench).await;
    let transfer = bench.read(|tx| Box::pin(published::open(tx, zone.id))).await.unwrap();
    let soa = transfer.soa.as_ref().map(to_text);
    assert_eq!(soa.as_deref(), Some("example.org. 3600 SOA ns1. a. 100 1 2 3 4"));
    assert_eq!((transfer.zone.serial, transfer.zone.ttl), (zone.serial, zone.ttl));
    assert!(bench.read(|tx| Box::pin(published::open(tx, ZoneId::random()))).await.is_none());
    bench.write(|tx| Box::pin(async { zones::mark_gone(tx, &zone, at(2)).await })).await;
    assert!(bench.read(|tx| Box::pin(published::open(tx, zone.id))).await.is_none());
}

/// A transfer does not see concurrent writes and publishes.
pub(crate) async fn transfer_reads_one_snapshot(bench: Bench) {
    let zone = created(&bench).await;
    let mut tx = bench.store.begin(Mode::Read).await.unwrap();
    let mut transfer = published::open(&mut *tx, zone.id).await.unwrap().unwrap();
    let first = published::next_page(&mut *tx, &mut transfer, 2).await.unwrap();
    many_changes(&bench, &zone).await;
    publish(&bench, &zone).await;
    let mut lines: Vec<_> = first.iter().map(to_text).collect();
    lines.extend(drain(&mut *tx, &mut transfer, 1).await.unwrap());
    lines.sort();
    assert_eq!(lines, ORIGINAL);
}

/// A name resolves to one zone per pool, and a zone being deleted is withheld.
pub(crate) async fn names_find_their_zones(bench: Bench) {
    let one = created(&bench).await;
    let elsewhere = &Zone {
        pool_id: PoolId::random(),
        created_at: at(2),
        progress: one.progress.deleting(),
        ..zone("EXAMPLE.org.")
    };
    bench.write(|tx| Box::pin(zones::insert(tx, elsewhere, at(1)))).await;
    let found = bench.read(|tx| Box::pin(async { published::find(tx, &name("Example.ORG.")).await })).await;
    assert_eq!(
        found.iter().map(|z| (z.id, z.pool_id, z.withheld)).collect::<Vec<_>>(),
        [(one.id, one.pool_id, false), (elsewhere.id, elsewhere.pool_id, true)]
    );
    assert!(bench.read(|tx| Box::pin(async { published::find(tx, &name("org.")).await })).await.is_empty());
}

/// Small, fully published zones are loaded in a batch, each completely or not at all.
pub(crate) async fn small_zones_are_loaded_in_one_batch(bench: Bench) {
    let (mut zones_made, mut sets) = (Vec::new(), Vec::new());
    for n in 0..10 {
        let mut made = Zone { recordset_count: 3, ..zone(&format!("z{n}.example.")) };
        let origin = made.name.to_string();
        made.progress.published = made.progress.generation;
        sets.push(set(&made, &origin, RecordType::Soa, &["ns1. a. 100 1 2 3 4"]));
        sets.push(set(&made, &format!("w.{origin}"), RecordType::A, &["192.0.2.1"]));
        sets.push(set(&made, &format!("empty.{origin}"), RecordType::A, &[]));
        zones_made.push(made);
    }
    zones_made[1].progress = zones_made[1].progress.changed();
    zones_made[2].progress = zones_made[2].progress.deleting();
    zones_made[3].recordset_count = 4;
    let (written, sets) = (&zones_made, &sets);
    bench
        .write(|tx| {
            Box::pin(async move {
                for zone in written {
                    zones::insert(tx, zone, at(1)).await?;
                }
                recordsets::insert_many(tx, sets).await
            })
        })
        .await;
    let ids: Vec<ZoneId> = zones_made.iter().map(|zone| zone.id).collect();
    let ids = ids.as_slice();
    let load = async |max_sets| bench.read(|tx| Box::pin(published::small(tx, ids, max_sets))).await;
    for (zone, mut sets) in load(4).await {
        sets.sort_by_key(|set| set.kind.to_string());
        let origin = zone.name.to_string();
        let expected =
            [format!("w.{origin} 3600 A 192.0.2.1"), format!("{origin} 3600 SOA ns1. a. 100 1 2 3 4")];
        assert_eq!(sets.iter().map(to_text).collect::<Vec<_>>(), expected);
    }
    assert!(load(2).await.is_empty());
    let some = load(3).await;
    assert!((3..7).contains(&some.len()), "12 rows cover at most 4 zones: {}", some.len());
    assert!(some.iter().all(|(_, sets)| sets.len() == 2));
    assert!(bench.read(|tx| Box::pin(published::small(tx, &[], 10))).await.is_empty());
}
