//! Tests of the work that a large transfer causes in the database.

use std::ops::Range;
use std::time::Duration;

use futures::FutureExt as _;
use tokio::time::{Instant, advance};

use super::ZoneWork;
use super::content::Content;
use super::refresh_write::Finish;
use crate::actors::central::api::work::{RefreshOutcome, TransferredSet, TransferredSoa};
use crate::clock::Clock;
use crate::config::Settings;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::serial::Serial;
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::Store;
use crate::store::repo::{refreshes, zones};
use crate::store::suite::fixtures::{at, name, project, ttl, zone};

async fn open() -> Store {
    let store = Store::open("sqlite::memory:").await.unwrap();
    store.migrate().await.unwrap();
    store
}

async fn count(store: &Store, sql: &'static str) -> u64 {
    store.read(|tx| Box::pin(tx.count(sql, Vec::new()))).await.unwrap()
}

/// A version in which the serial decides each host's address and TTL. The names arrive in descending order.
fn version(zone: &Zone, serial: u32, hosts: Range<u32>) -> Content {
    let soa = TransferredSoa {
        text: format!("ns.example. a.example. {serial} 3501 600 86400 3600"),
        ttl: zone.ttl,
        serial: Serial::new(serial),
        timers: zone.timers,
        email: None,
    };
    let host = |number: u32| TransferredSet {
        name: name(&format!("h{number:05}.s.example.")),
        kind: RecordType::A,
        ttl: ttl(serial.into()),
        records: vec![format!("192.0.2.{serial}")],
    };
    Content::new(soa, hosts.rev().map(host))
}

#[tokio::test]
async fn large_transfers_append_to_the_indexes() {
    // Each such row goes into the middle of an index, and so to a page that may no longer be cached.
    const STEPS_BACK: &str = "SELECT count(*) AS n FROM recordsets a JOIN recordsets b ON b.rowid = a.rowid + 1 \
        WHERE a.kind = 'A' AND b.kind = 'A' AND a.change = b.change AND (b.id < a.id OR b.name_key < a.name_key)";
    let store = open().await;
    let zone = &Zone { kind: ZoneKind::Secondary, ..zone("s.example.") };
    store.transact(|tx| Box::pin(zones::insert(tx, zone, at(1)))).await.unwrap();
    store.transact(|tx| Box::pin(refreshes::ask(tx, zone.id, false, at(1)))).await.unwrap();
    let work = ZoneWork::from_settings(&Settings::default(), store.clone(), Clock::system(), None);
    let finish = Finish { work: &work, id: zone.id, held: at(1), min_interval: Duration::from_secs(5) };

    for (serial, hosts) in [(1, 0..4100), (2, 1000..5100)] {
        let outcome = finish.content(version(zone, serial, hosts), false).await.unwrap();
        assert_eq!(outcome, RefreshOutcome::Changed);
        assert_eq!(count(&store, STEPS_BACK).await, 0, "serial {serial}");
        assert_eq!(count(&store, "SELECT count(*) AS n FROM recordsets WHERE kind = 'A'").await, 4100);
    }
    let current = "SELECT count(*) AS n FROM recordsets WHERE ttl = 2 AND records LIKE '%192.0.2.2%'";
    assert_eq!(count(&store, current).await, 4100);
    assert_eq!(count(&store, "SELECT count(*) AS n FROM zone_journal WHERE kind = 'A'").await, 5100);
    let repeated = finish.content(version(zone, 2, 1000..5100), true).await.unwrap();
    assert_eq!(repeated, RefreshOutcome::Unchanged);
}

#[tokio::test(start_paused = true)]
async fn a_project_pauses_between_its_large_transfers() {
    let work = ZoneWork::from_settings(&Settings::default(), open().await, Clock::system(), None);
    let is_free = |owner: &str| work.large_transfer_permit(Some(project(owner))).now_or_never().is_some();
    let (permit, started) = (work.large_transfer_permit(Some(project("a"))).await, Instant::now());
    assert!(!is_free("a") && is_free("b"));
    advance(Duration::from_secs(10)).await;
    permit.unwrap().release_after(started.elapsed());
    let _next = work.large_transfer_permit(Some(project("a"))).await;
    assert!(started.elapsed() >= Duration::from_secs(20));
}

#[test]
fn another_ttl_is_a_difference_except_for_signatures() {
    let zone = zone("s.example.");
    for (kind, is_same) in [(RecordType::A, false), (super::ixfr::RRSIG, true)] {
        let difference = |seconds, rows| {
            let set = TransferredSet {
                name: zone.name.clone(),
                kind,
                ttl: ttl(seconds),
                records: vec!["data".into()],
            };
            let content = Content::new(version(&zone, 1, 0..0).soa, [set].into_iter());
            content.difference(&zone, rows, zone.progress.generation, at(1))
        };
        assert_eq!(difference(60, difference(300, Vec::new()).new).is_empty(), is_same, "{kind}");
    }
}
