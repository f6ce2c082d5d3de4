//! Conformance tests for the journal and zone versions.

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::Zone;
use ordain_domain::zone::delta::JournalEntry;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::history::Author;
use ordain_store::fixtures::{at, line, ttl, zone};
use ordain_store::repo::journal::{self, Line};
use ordain_store::repo::zones::lowered_ttls;
use ordain_store::repo::{versions, zones};

use super::Bench;

const fn generation(number: u64) -> Generation {
    Generation::new(number)
}

/// Creates a zone with journal entries for generations 2 to 4, published up to 3.
async fn zone_with_journal(bench: &Bench) -> (Zone, Vec<JournalEntry>) {
    let mut zone = zone("example.org.");
    zone.progress.generation = generation(4);
    zone.progress.published = generation(3);
    let lines = vec![
        line(2, "z.example.org.", &[], &["192.0.2.1"]),
        line(2, "a.example.org.", &["192.0.2.2", "192.0.2.3"], &[]),
        line(3, "Z.example.org.", &["192.0.2.1"], &["192.0.2.4"]),
        line(4, "b.example.org.", &[], &["192.0.2.5"]),
    ];
    let (written, entries_written) = (&zone, &lines);
    bench
        .write(|tx| {
            Box::pin(async move {
                zones::insert(tx, written, at(1)).await?;
                // The second append adds to a generation that already has an entry.
                journal::append(tx, written.id, &entries_written[..1], at(10)).await?;
                journal::append(tx, written.id, &entries_written[1..], at(20)).await?;
                for n in 1..=3 {
                    versions::record(tx, written.id, Serial::new(100 + n), generation(n.into()), at(1))
                        .await?;
                }
                Ok(())
            })
        })
        .await;
    (zone, lines)
}

async fn since(bench: &Bench, zone: ZoneId, after: u64) -> Vec<JournalEntry> {
    bench.read(|tx| Box::pin(journal::since(tx, zone, generation(after)))).await
}

async fn version(bench: &Bench, zone: ZoneId, serial: u32) -> Option<Generation> {
    bench.read(|tx| Box::pin(versions::find(tx, zone, Serial::new(serial)))).await
}

/// Entries round-trip in insertion order.
pub(crate) async fn entries_keep_their_order(bench: Bench) {
    let (zone, lines) = zone_with_journal(&bench).await;
    assert_eq!(since(&bench, zone.id, 1).await, lines);
    let full = &[JournalEntry {
        before: ordain_store::fixtures::rrset(Some(ttl(0)), &["a"]),
        after: ordain_store::fixtures::rrset(Some(ttl(5)), &["\"b\"", "c"]),
        ..line(5, "c.example.org.", &[], &[])
    }];
    bench.write(|tx| Box::pin(journal::append(tx, zone.id, full, at(30)))).await;
    assert_eq!(since(&bench, zone.id, 4).await, full);
    assert!(since(&bench, ZoneId::random(), 0).await.is_empty());
}

/// Adding entries for several zones in one batch is equivalent to appending them individually.
pub(crate) async fn entries_of_many_zones_are_added_in_one_batch(bench: Bench) {
    let (one, lines) = zone_with_journal(&bench).await;
    let other = zone("example.net.");
    let (one, other) = (&one, &other);
    let new = |zone: &Zone, number| Line {
        zone: zone.id,
        entry: line(number, "new.example.org.", &[], &["192.0.2.9"]),
        at: at(30),
        author: Author { request: Some("req-1".to_owned()), ..Author::default() },
    };
    let added = &[new(one, 5), new(other, 2), new(one, 6)];
    bench
        .write(|tx| {
            Box::pin(async move {
                zones::insert(tx, other, at(1)).await?;
                journal::add(tx, &[]).await?;
                journal::add(tx, added).await
            })
        })
        .await;
    let entries = |numbers: [usize; 2]| numbers.map(|at| added[at].entry.clone()).to_vec();
    assert_eq!(since(&bench, one.id, 1).await, [lines, entries([0, 2])].concat());
    assert_eq!(since(&bench, other.id, 0).await, entries([1, 1])[..1]);
}

/// A generation range excludes its start, includes its end and respects the limit.
pub(crate) async fn entries_are_selected_by_generation(bench: Bench) {
    let (zone, lines) = zone_with_journal(&bench).await;
    for (after, upto, limit, expected) in [
        (1, 3, 9, &lines[..3]),
        (2, 3, 9, &lines[2..3]),
        (2, 9, 9, &lines[2..]),
        (1, 9, 2, &lines[..2]),
        (4, 9, 9, &[]),
    ] {
        let (after, upto) = (generation(after), generation(upto));
        let found = bench.read(|tx| Box::pin(journal::between(tx, zone.id, after, upto, limit))).await;
        assert_eq!(found, expected);
    }
}

/// A version is found only while all later journal entries exist.
pub(crate) async fn trimming_deletes_unreachable_versions(bench: Bench) {
    let (zone, lines) = zone_with_journal(&bench).await;
    assert_eq!(version(&bench, zone.id, 102).await, Some(generation(2)));
    assert_eq!(version(&bench, zone.id, 999).await, None);
    let trimmable = bench.read(|tx| Box::pin(journal::trimmable(tx, at(15), 10))).await;
    assert_eq!(trimmable, [(zone.id, generation(2))]);
    bench.write(|tx| Box::pin(journal::trim(tx, zone.id, generation(2)))).await;
    assert_eq!(since(&bench, zone.id, 0).await, lines[2..]);
    assert_eq!(version(&bench, zone.id, 101).await, None);
    assert_eq!(version(&bench, zone.id, 102).await, Some(generation(2)));
    assert!(bench.read(|tx| Box::pin(journal::trimmable(tx, at(15), 10))).await.is_empty());
}

/// Unpublished entries are never trimmed, however old.
pub(crate) async fn unpublished_entries_are_not_trimmed(bench: Bench) {
    let (zone, lines) = zone_with_journal(&bench).await;
    let trimmable = bench.read(|tx| Box::pin(journal::trimmable(tx, at(1000), 10))).await;
    assert_eq!(trimmable, [(zone.id, generation(3))]);
    bench.write(|tx| Box::pin(journal::trim(tx, zone.id, generation(9)))).await;
    assert_eq!(since(&bench, zone.id, 0).await, lines[3..]);
    assert_eq!(version(&bench, zone.id, 103).await, Some(generation(3)));
}

/// Publishing a new default TTL invalidates older versions, because the journal does not record inherited TTLs.
pub(crate) async fn new_default_ttl_ends_ixfr_from_older_versions(bench: Bench) {
    let (zone, _) = zone_with_journal(&bench).await;
    let change = async |seconds: i64, published: Option<u32>| {
        bench
            .write(|tx| {
                Box::pin(async move {
                    let mut zone = zones::lock(tx, zone.id).await?.unwrap();
                    zone.ttl = ttl(seconds);
                    zone.progress = zone.progress.changed();
                    if let Some(serial) = published {
                        zone.progress = zone.progress.published();
                        let (serial, generation) = (Serial::new(serial), zone.progress.generation);
                        versions::record(tx, zone.id, serial, generation, at(2)).await?;
                    }
                    zones::update(tx, &mut zone, at(2)).await
                })
            })
            .await;
    };
    change(60, None).await;
    change(3600, Some(104)).await;
    assert_eq!(version(&bench, zone.id, 102).await, Some(generation(2)));
    change(60, Some(105)).await;
    assert_eq!(version(&bench, zone.id, 102).await, None);
    assert_eq!(version(&bench, zone.id, 105).await, Some(generation(7)));
}

/// A serial that masters reused for another generation is ambiguous and is no longer found.
pub(crate) async fn ambiguous_serial_is_not_found(bench: Bench) {
    let (zone, _) = zone_with_journal(&bench).await;
    let record = async |number: u64| {
        let (serial, generation) = (Serial::new(102), generation(number));
        bench.write(|tx| Box::pin(versions::record(tx, zone.id, serial, generation, at(2)))).await;
        version(&bench, zone.id, 102).await
    };
    assert_eq!(record(2).await, Some(generation(2)));
    assert_eq!(record(3).await, None);
    assert_eq!(record(3).await, None, "stays ambiguous");
    bench.write(|tx| Box::pin(journal::trim(tx, zone.id, generation(3)))).await;
    assert_eq!(record(4).await, None, "stays ambiguous after trimming");
}

pub(crate) async fn lowered_ttl_runs_out_after_its_propagation(bench: Bench) {
    let (mut zone, _) = zone_with_journal(&bench).await;
    let id = zone.id;
    let remaining_at = async |seconds: i64| {
        let now = at(seconds * 1_000_000);
        bench.write(|tx| Box::pin(lowered_ttls::age(tx, now, 10))).await;
        bench.read(|tx| Box::pin(lowered_ttls::remaining(tx, id, now))).await
    };
    for seconds in [900, 600] {
        bench.write(|tx| Box::pin(lowered_ttls::remember(tx, &zone, Some(ttl(seconds))))).await;
    }
    assert_eq!([remaining_at(0).await, remaining_at(5000).await], [900, 900]);

    zone.progress.propagated = zone.progress.generation;
    let zone = &zone;
    bench.write(|tx| Box::pin(async move { zones::advance(tx, &mut zone.clone(), at(2)).await })).await;
    assert_eq!([remaining_at(6000).await, remaining_at(6100).await], [900, 800]);
    bench.write(|tx| Box::pin(lowered_ttls::remember(tx, zone, Some(ttl(60))))).await;
    assert_eq!([remaining_at(6200).await, remaining_at(7000).await], [700, 0]);
}
