//! Conformance tests for statements that PostgreSQL runs once for many keys.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::Zone;
use ordain_store::fixtures::{at, line, ttl, zone};
use ordain_store::repo::next_versions::{self, NextVersion};
use ordain_store::repo::{journal, published, publishing, recordsets, versions, zones};
use ordain_store::value::args;
use ordain_store::{Row, StoreError};

use super::Bench;

/// Stores `count` zones, whose names sort by their position.
async fn create(bench: &Bench, count: usize) -> Vec<Zone> {
    let new: Vec<Zone> = (0..count).map(|n| zone(&format!("z{n:03}.example."))).collect();
    let borrowed = &new.iter().collect::<Vec<_>>();
    bench.write(|tx| Box::pin(zones::add(tx, borrowed, at(1)))).await;
    new
}

/// Each query gets its own rows, in its own order and within its own limit.
pub(crate) async fn merged_queries_return_the_rows_of_each(bench: Bench) {
    let all = create(&bench, 70).await;
    let mut queries = Vec::new();
    for (n, one) in all.iter().enumerate() {
        let before = "SELECT id FROM zones WHERE name_key < $1 ORDER BY name_key DESC LIMIT $2";
        queries.push((before.into(), args![one.name.key(), n % 4]));
        let id = if n % 3 == 0 { ZoneId::random() } else { one.id };
        queries.push(("SELECT id FROM zones WHERE id = $1".into(), args![id]));
    }
    let ids = |results: Vec<Vec<Row>>| -> Vec<Vec<ZoneId>> {
        results
            .into_iter()
            .map(|rows| rows.into_iter().map(|mut row| row.id("id").unwrap()).collect())
            .collect()
    };
    let again = queries.clone();
    let merged = ids(bench.read(|tx| Box::pin(tx.query_merged(queries))).await);
    assert_eq!(merged, ids(bench.read(|tx| tx.query_all(again)).await));
    assert_eq!((&merged[6], &merged[7]), (&vec![all[2].id, all[1].id, all[0].id], &Vec::new()));
}

/// Each zone gets its own values. The padding of the list does not hide a row that has changed.
pub(crate) async fn one_outdated_zone_fails_a_merged_update(bench: Bench) {
    let mut all = create(&bench, 67).await;
    for (n, zone) in (0..).zip(&mut all) {
        zone.record_count = n;
    }
    let advance = async |zones: &Vec<Zone>| -> Result<(), StoreError> {
        let zones = zones.clone();
        let zones = &zones;
        bench
            .store
            .transact(|tx| Box::pin(async move { zones::advance_all(tx, &mut zones.clone(), at(2)).await }))
            .await
    };
    let mut outdated = all.clone();
    outdated[64].version += 1;
    assert!(advance(&outdated).await.is_err_and(|error| error.is_retry()));
    advance(&all).await.unwrap();
    for zone in &all {
        let stored = bench.read(|tx| Box::pin(zones::get_any(tx, zone.id))).await.unwrap();
        assert_eq!((stored.record_count, stored.version), (zone.record_count, zone.version + 1));
    }
}

/// Each zone of a batch gets its own serial, SOA record and journal entry. A new default TTL ends IXFR only in its zone.
pub(crate) async fn zones_are_published_and_read_back_together(bench: Bench) {
    let all = &create(&bench, 5).await;
    let soa = |zone: &Zone| format!("ns.{0} a.{0} {1} 2 3 4 5", zone.name, zone.serial);
    let ids = &all.iter().map(|zone| zone.id).collect::<Vec<_>>();
    for (n, old) in all.iter().enumerate() {
        let stored =
            &recordsets::generated(old, RecordType::Soa, vec![soa(old)], old.progress.generation, at(1));
        let change = &[line(2, &format!("www.{}", old.name), &[], &["192.0.2.1"])];
        bench
            .write(|tx| {
                Box::pin(async move {
                    recordsets::insert(tx, stored).await?;
                    versions::record(tx, old.id, old.serial, old.progress.generation, at(1)).await?;
                    journal::append(tx, old.id, change, at(2)).await?;
                    let ttl = if n == 3 { ttl(77) } else { old.ttl };
                    zones::update(
                        tx,
                        &mut Zone { progress: old.progress.changed(), ttl, ..old.clone() },
                        at(2),
                    )
                    .await
                })
            })
            .await;
    }
    let position = bench.read(|tx| Box::pin(super::published_since(tx, i64::MIN, 9))).await[4].position;
    bench
        .write(|tx| {
            Box::pin(async move {
                let mut loaded = publishing::load(tx, ids, true, at(3)).await?;
                let mut next = Vec::new();
                for (step, (context, ..)) in (1..).zip(&mut loaded.zones) {
                    let zone = &mut context.zone;
                    zone.serial = Serial::new(zone.serial.number() + step);
                    let (text, keeps_ttl) = (Some(soa(zone)), !loaded.new_ttls.contains(&zone.id));
                    next.push(NextVersion { zone, soa: context.soa.take(), text, keeps_ttl });
                }
                next_versions::write_all(tx, next, at(3)).await
            })
        })
        .await;
    assert_eq!(bench.read(|tx| Box::pin(super::published_since(tx, position, 9))).await.len(), 5);
    let known = &all.iter().map(|old| (old.id, old.serial, old.progress.generation)).collect::<Vec<_>>();
    let mut together = bench.read(|tx| Box::pin(published::since_all(tx, known, 9))).await.into_iter();
    for (n, old) in all.iter().enumerate() {
        let new = bench.read(|tx| Box::pin(zones::get_any(tx, old.id))).await.unwrap();
        assert!(new.serial.is_newer_than(old.serial) && !new.progress.is_unpublished());
        let known = (old.serial, old.progress.generation);
        let read = bench.read(|tx| Box::pin(published::since(tx, old.id, known, 9))).await.unwrap();
        let merged = together.next().flatten().unwrap();
        assert_eq!((&merged.zone, &merged.soa, &merged.lines), (&read.zone, &read.soa, &read.lines));
        assert_eq!(read.soa.unwrap().records, [soa(&new)]);
        let kinds = read.lines.map(|lines| lines.iter().map(|line| line.kind).collect::<Vec<_>>());
        assert_eq!(kinds, (n != 3).then(|| vec![RecordType::A, RecordType::Soa]), "{n}");
    }
}
