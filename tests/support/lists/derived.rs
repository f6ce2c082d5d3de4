//! The tables that triggers derive from zones and recordsets stay right, whatever writes.

use std::collections::BTreeSet;

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::status::Status;
use ordain_store::fixtures::{at, project, set, zone};
use ordain_store::repo::{recordsets, zones};
use ordain_store::{Mode, Row, Store};
use uuid::Uuid;

use super::super::engine::Database;
use super::sample::Sample;

/// Each pair of queries must return the same rows.
const EQUAL: [(&str, &str); 1] = [(
    "SELECT scope, source, kind, CAST(SUM(n) AS BIGINT) FROM list_counts GROUP BY 1, 2, 3 HAVING SUM(n) <> 0",
    "SELECT CASE WHEN s.n = 0 THEN '*' ELSE COALESCE('=' || l.project_id, '') END, l.source, l.kind, count(*) \
         FROM (SELECT project_id, 'zones' AS source, kind FROM zones WHERE deleted = '0' UNION ALL \
         SELECT r.project_id, 'recordsets', r.kind FROM recordsets r JOIN zones z ON z.id = r.zone_id \
         WHERE z.deleted = '0') l, (SELECT 0 AS n UNION ALL SELECT 1) s GROUP BY 1, 2, 3",
)];

/// Compares the derived tables with what the zones and recordsets say.
pub(crate) async fn assert_derived(store: &Store, after: &str) {
    let mut tx = store.begin(Mode::Read).await.unwrap();
    let mut rows = async |sql: String| -> Vec<Row> { tx.query(sql.into(), Vec::new()).await.unwrap() };
    for (one, other) in EQUAL.into_iter().flat_map(|(one, other)| [(one, other), (other, one)]) {
        let surplus = rows(format!("{one} EXCEPT {other}")).await;
        assert!(surplus.is_empty(), "after {after}: {surplus:?} only in {one}");
    }
    let mut expected = BTreeSet::<(String, Uuid)>::new();
    for mut row in rows("SELECT id, kind, records FROM recordsets".into()).await {
        let (id, is_soa) = (row.id("id").unwrap(), row.text("kind").unwrap() == "SOA");
        for record in row.json::<Vec<String>>("records").unwrap() {
            let key = if is_soa { record.split_inclusive(' ').next().unwrap() } else { &record };
            expected.insert((key.chars().take(100).collect(), id));
        }
    }
    let keys = rows("SELECT data, recordset_id FROM record_keys".into()).await.into_iter();
    let keys = keys.map(|mut row| (row.text("data").unwrap(), row.id("recordset_id").unwrap())).collect();
    assert_eq!(expected.symmetric_difference(&keys).next(), None, "after {after}");
}

/// The store's statements name a column that an earlier schema lacks, so a test adds it while it writes.
async fn alter_recordsets(store: &Store, action: &str) {
    let mut tx = store.begin(Mode::Write).await.unwrap();
    tx.execute(format!("ALTER TABLE recordsets {action}").into(), Vec::new()).await.unwrap();
    tx.commit().await.unwrap();
}

#[tokio::test]
async fn migration_derives_from_existing_rows() {
    let database = Database::at_version(15).await;
    alter_recordsets(&database.store, "ADD COLUMN source TEXT").await;
    Sample::write(&database.store).await;
    alter_recordsets(&database.store, "DROP COLUMN source").await;
    database.store.migrate().await.unwrap();
    assert_derived(&database.store, "the migration").await;
}

#[tokio::test]
async fn migration_gives_an_admins_recordsets_to_the_zones_owner() {
    let database = Database::at_version(33).await;
    let store = &database.store;
    let zone = Zone { project_id: Some(project("owner")), ..zone("one.example.") };
    let sets =
        [("admin", false), ("guest", false), ("owner", false), ("sink", true)].map(|(owner, managed)| {
            let set = set(&zone, &format!("{owner}.one.example."), RecordType::A, &["192.0.2.1"]);
            Recordset { project_id: Some(project(owner)), managed, ..set }
        });
    alter_recordsets(store, "ADD COLUMN source TEXT").await;
    let mut tx = store.begin(Mode::Write).await.unwrap();
    zones::insert(&mut *tx, &zone, at(1)).await.unwrap();
    recordsets::add(&mut *tx, &sets.each_ref()).await.unwrap();
    let share = "INSERT INTO shares (id, zone_id, project_id, target_project_id, created_at) \
                 VALUES ($1, $1, 'owner', 'guest', 1)";
    tx.execute(share.into(), vec![zone.id.into()]).await.unwrap();
    tx.commit().await.unwrap();
    alter_recordsets(store, "DROP COLUMN source").await;

    store.migrate().await.unwrap();
    for (set, expected) in sets.iter().zip(["owner", "guest", "owner", "sink"]) {
        let found = store.read(|tx| Box::pin(recordsets::get(tx, zone.id, set.id))).await.unwrap().unwrap();
        assert_eq!((found.project_id, &found.records), (Some(project(expected)), &set.records));
    }
    assert_derived(store, "the migration").await;
}

#[tokio::test]
async fn every_kind_of_write_keeps_them_right() {
    let database = Database::migrated().await;
    let store = &database.store;
    macro_rules! write {
        ($tx:ident, $work:expr) => {{
            let mut open = store.begin(Mode::Write).await.unwrap();
            let $tx = &mut *open;
            $work.await.unwrap();
            open.commit().await.unwrap();
            assert_derived(store, stringify!($work)).await;
        }};
    }
    let (mut one, mut imported) = (zone("one.example."), zone("imported.example."));
    let sets_of = |zone: &Zone| {
        let name = zone.name.as_str();
        let mut unowned = set(zone, name, RecordType::Txt, &["\"a b\"", "\"c\""]);
        unowned.project_id = None;
        let soa = set(zone, name, RecordType::Soa, &["ns1.example. a.example. 1 2 3 4 5"]);
        [set(zone, name, RecordType::A, &["192.0.2.1", "192.0.2.2"]), unowned, soa]
    };
    let mut sets = sets_of(&one);
    write!(tx, zones::insert(tx, &one, at(1)));
    write!(tx, recordsets::add(tx, &sets.each_ref()));
    sets[0].records[1] = "192.0.2.3".into();
    write!(tx, recordsets::update(tx, &mut sets[0], at(2)));
    for soa in ["ns1.example. a.example. 2 2 3 4 5", "ns2.example. a.example. 3 2 3 4 5"] {
        let generation = one.progress.generation;
        let old = store.read(|tx| Box::pin(recordsets::by_name_type(tx, one.id, &one.name, RecordType::Soa)));
        let (old, records) = (old.await.unwrap(), vec![soa.into()]);
        write!(
            tx,
            recordsets::set_generated_over(tx, &one, old, RecordType::Soa, records, generation, at(3))
        );
    }
    for (now, status) in (4..).zip([Status::Active, Status::Active, Status::Pending, Status::Active]) {
        one.progress.status = status;
        write!(tx, zones::advance(tx, &mut one, at(now)));
    }
    write!(tx, recordsets::delete_deferred(tx, &sets[0]));

    one.project_id = Some(project("p2"));
    write!(tx, zones::update(tx, &mut one, at(10)));
    write!(tx, recordsets::reassign_except_guests(tx, one.id, &project("p2")));

    write!(tx, zones::hide(tx, &imported, at(11)));
    write!(tx, recordsets::insert_many(tx, &sets_of(&imported)));
    imported.progress.status = Status::Active;
    write!(tx, zones::reveal(tx, &imported, at(12)));

    write!(tx, zones::mark_gone(tx, &one, at(13)));
    write!(tx, zones::empty(tx, one.id, 1));
    write!(tx, zones::purge(tx, one.id));
    // A migration from Designate deletes the zones that it replaces.
    write!(tx, tx.execute("DELETE FROM zones".into(), Vec::new()));
}
