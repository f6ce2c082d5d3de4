//! Tests of the work that a large transfer causes in the database, and of what an interrupted one leaves.

use std::ops::Range;
use std::time::Duration;

use futures::FutureExt as _;
use ordain_config::Settings;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::zone::delta::fold;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::publication::has_unfinished_transfer;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_runtime::clock::Clock;
use ordain_store::fixtures::{at, name, project, ttl, zone};
use ordain_store::repo::{journal, published, recordsets, refreshes, zones};
use ordain_store::{Store, StoreError};

use super::ZoneWork;
use super::content::Content;
use super::refresh_write::Finish;
use crate::actors::central::api::work::{RefreshOutcome, TransferredSet, TransferredSoa};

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

#[tokio::test]
async fn a_project_stores_one_large_transfer_at_a_time() {
    let work = ZoneWork::from_settings(&Settings::default(), open().await, Clock::system(), None);
    let is_free = |owner: &str| work.large_transfer_permit(Some(project(owner))).now_or_never().is_some();
    let permit = work.large_transfer_permit(Some(project("a"))).await;
    assert!(!is_free("a") && is_free("b"));
    drop(permit);
    assert!(is_free("a"));
}

/// Stores an empty secondary zone.
async fn secondary() -> (ZoneWork, Zone) {
    let store = open().await;
    let zone = Zone { kind: ZoneKind::Secondary, ..zone("s.example.") };
    store.transact(|tx| Box::pin(zones::insert(tx, &zone, at(1)))).await.unwrap();
    store.transact(|tx| Box::pin(refreshes::ask(tx, zone.id, false, at(1)))).await.unwrap();
    (ZoneWork::from_settings(&Settings::default(), store, Clock::system(), None), zone)
}

fn finish<'a>(work: &'a ZoneWork, zone: &Zone) -> Finish<'a> {
    Finish { work, id: zone.id, held: at(1), min_interval: Duration::from_secs(5) }
}

/// Transfers a large version, and stops at the insert of one host, as a crash would.
async fn interrupt(work: &ZoneWork, zone: &Zone, content: Content, host: u32) {
    let run = async |sql: String| {
        work.store.transact(|tx| Box::pin(tx.run(sql.clone(), Vec::new()))).await.unwrap()
    };
    run(format!(
        "CREATE TRIGGER crash BEFORE INSERT ON recordsets WHEN NEW.name = 'h{host:05}.s.example.' \
         BEGIN SELECT RAISE(ABORT, 'crash'); END"
    ))
    .await;
    finish(work, zone).content(content, false).await.unwrap_err();
    run("DROP TRIGGER crash".to_owned()).await;
}

/// The serial and the records that a transfer from mdns would have, or `None` if the zone is withheld.
async fn served(work: &ZoneWork, zone: &Zone) -> Option<(Serial, Vec<String>)> {
    let read = work.store.read(|tx| {
        Box::pin(async move {
            let mut transfer = published::open(tx, zone.id).await?.unwrap();
            let mut records = Vec::new();
            loop {
                let page = published::next_page(tx, &mut transfer, 5000).await?;
                if page.is_empty() {
                    return Ok::<_, StoreError>(
                        (!transfer.zone.withheld).then_some((transfer.zone.serial, records)),
                    );
                }
                records.extend(page.into_iter().flat_map(|set| set.records));
            }
        })
    });
    read.await.unwrap()
}

/// What [`served`] returns for a whole [`version`].
fn whole(serial: u32, hosts: usize) -> Option<(Serial, Vec<String>)> {
    Some((Serial::new(serial), vec![format!("192.0.2.{serial}"); hosts]))
}

async fn is_unfinished(work: &ZoneWork, zone: &Zone) -> bool {
    let read = work.store.read(|tx| {
        Box::pin(async move {
            let zone = zones::get_any(tx, zone.id).await?.unwrap();
            let soa = recordsets::by_name_type(tx, zone.id, &zone.name, RecordType::Soa).await?;
            Ok::<_, StoreError>(has_unfinished_transfer(&zone, soa.as_ref()))
        })
    });
    read.await.unwrap()
}

#[tokio::test]
async fn an_interrupted_first_transfer_is_not_served_and_the_next_one_goes_on() {
    const MISCOUNTED: &str = "SELECT count(*) AS n FROM zones WHERE kind = 'SECONDARY' AND recordset_count <> (SELECT count(*) FROM recordsets)";
    let (work, zone) = &secondary().await;
    interrupt(work, zone, version(zone, 1, 0..4100), 1500).await;
    assert!((1..1500).contains(&count(&work.store, "SELECT count(*) AS n FROM recordsets").await));
    assert_eq!(count(&work.store, MISCOUNTED).await, 0);
    assert_eq!(served(work, zone).await, None);

    finish(work, zone).content(version(zone, 2, 500..600), false).await.unwrap();
    assert_eq!(served(work, zone).await, whole(2, 100));
    assert!(!is_unfinished(work, zone).await);
}

#[tokio::test]
async fn an_interrupted_transfer_leaves_the_previous_version_until_another_one_ends() {
    let (work, zone) = &secondary().await;
    finish(work, zone).content(version(zone, 1, 0..200), false).await.unwrap();
    interrupt(work, zone, version(zone, 2, 100..4200), 1500).await;
    assert!(count(&work.store, "SELECT count(*) AS n FROM recordsets WHERE ttl = 2").await > 100);
    assert!(is_unfinished(work, zone).await);
    assert_eq!(served(work, zone).await, whole(1, 200));

    // The master is back at the published version, so only a forced transfer removes the rest of the other one.
    finish(work, zone).unchanged(None).await.unwrap();
    assert_eq!(count(&work.store, "SELECT count(*) AS n FROM zone_refreshes WHERE forced").await, 1);

    finish(work, zone).content(version(zone, 3, 150..250), false).await.unwrap();
    assert!(!is_unfinished(work, zone).await);
    assert_eq!(served(work, zone).await, whole(3, 100));
    let entries =
        work.store.read(|tx| Box::pin(journal::since(tx, zone.id, Generation::NEVER))).await.unwrap();
    let changes = fold(entries.into_iter().filter(|entry| entry.kind == RecordType::A));
    let removed = changes.iter().filter(|change| change.before.is_some()).count();
    let added = changes.iter().filter(|change| change.after.is_some()).count();
    assert_eq!((removed, added), (200, 100));
}

#[tokio::test]
async fn a_staged_transfer_is_published_although_its_soa_is_the_same() {
    let (work, zone) = &secondary().await;
    finish(work, zone).content(version(zone, 1, 0..10), false).await.unwrap();
    let outcome = finish(work, zone).content(version(zone, 1, 0..4100), true).await.unwrap();
    assert_eq!(outcome, RefreshOutcome::Changed);
    assert_eq!(served(work, zone).await, whole(1, 4100));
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
