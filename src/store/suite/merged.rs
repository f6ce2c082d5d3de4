//! Conformance tests for statements that PostgreSQL runs once for many keys.

use super::Bench;
use super::fixtures::{at, zone};
use crate::domain::ids::ZoneId;
use crate::domain::zone::Zone;
use crate::store::repo::zones;
use crate::store::value::args;
use crate::store::{Row, StoreError};

/// Stores `count` zones, whose names sort by their position.
async fn create(bench: &Bench, count: usize) -> Vec<Zone> {
    let new: Vec<Zone> = (0..count).map(|n| zone(&format!("z{n:03}.example."))).collect();
    let borrowed = &new.iter().collect::<Vec<_>>();
    bench.write(|tx| Box::pin(zones::add(tx, borrowed, at(1)))).await;
    new
}

/// Each query gets its own rows, in its own order and within its own limit.
pub async fn merged_queries_return_the_rows_of_each(bench: Bench) {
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
pub async fn one_outdated_zone_fails_a_merged_update(bench: Bench) {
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
