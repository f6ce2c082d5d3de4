//! The column `source` is filled for the recordsets that release 0.7.0 writes, before the migration and after it.

use ordain_domain::ids::RecordsetId;
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::fixtures::{at, name, zone};
use ordain_store::repo::{recordsets, zones};
use ordain_store::{Mode, Store};

use super::super::engine::Database;
use super::derived::assert_derived;

const ALIAS: &str = "Addresses of the ALIAS record";
const POOL: &str = "Address of a name server of the pool";
const FORMER: &str = "A former name server of the pool had 192.0.2.10 192.0.2.9";
const ADDRESSES: &str = r#"["192.0.2.9","192.0.2.10"]"#;

async fn new_zone(store: &Store) -> Zone {
    let zone = zone("one.example.");
    let mut tx = store.begin(Mode::Write).await.unwrap();
    zones::insert(&mut *tx, &zone, at(1)).await.unwrap();
    tx.commit().await.unwrap();
    zone
}

/// Inserts a recordset without naming the column.
async fn insert(
    store: &Store,
    zone: &Zone,
    (label, kind, managed, description, records): (&str, &str, bool, &str, &str),
) -> RecordsetId {
    let id = RecordsetId::random();
    let sql = format!(
        "INSERT INTO recordsets (id, zone_id, name, name_key, kind, description, records, managed, generation, \
         change, version, created_at) VALUES ($1, $2, '{label}.one.example.', '{label}.one.example.', '{kind}', \
         '{description}', '{records}', {managed}, 1, 'CREATE', 1, 1)"
    );
    let mut tx = store.begin(Mode::Write).await.unwrap();
    tx.execute(sql.into(), vec![id.into(), zone.id.into()]).await.unwrap();
    tx.commit().await.unwrap();
    id
}

async fn stored(store: &Store, zone: &Zone, id: RecordsetId) -> Recordset {
    store.read(|tx| Box::pin(recordsets::get(tx, zone.id, id))).await.unwrap().unwrap()
}

#[tokio::test]
async fn migration_fills_the_source() {
    let database = Database::at_version(37).await;
    let store = &database.store;
    let zone = new_zone(store).await;
    let mut expected = Vec::new();
    for (row, source) in [
        (("app", "TYPE240", false, "", r#"["example.net."]"#), "other"),
        (("app", "A", true, ALIAS, ADDRESSES), "alias"),
        (("app", "AAAA", true, "an administrator has edited this", r#"["2001:db8::1"]"#), "alias"),
        (("ns", "A", true, POOL, ADDRESSES), "name_server"),
        (("former", "A", false, FORMER, ADDRESSES), "other"),
        (("user-1", "A", false, ALIAS, ADDRESSES), "other"),
        (("user-2", "A", false, POOL, ADDRESSES), "other"),
        (("sink", "A", true, ALIAS, ADDRESSES), "other"),
        (("floating-ip", "PTR", true, POOL, r#"["example.net."]"#), "other"),
    ] {
        expected.push((insert(store, &zone, row).await, source));
    }
    store.migrate().await.unwrap();
    for (id, source) in expected {
        let set = stored(store, &zone, id).await;
        assert_eq!((set.source.as_str(), set.version), (source, 1), "{set:?}");
        assert!(source != "alias" || set.description.as_deref() == Some(ALIAS), "{set:?}");
    }
    let sql = "SELECT id FROM recordsets WHERE source IS NOT NULL";
    let rewritten = store.read(|tx| tx.query(sql.into(), Vec::new())).await.unwrap();
    assert_eq!(rewritten.len(), 4);
    assert_derived(store, "the migration").await;
}

#[tokio::test]
async fn source_follows_the_writes_of_a_release_without_the_column() {
    let database = Database::migrated().await;
    let store = &database.store;
    let zone = new_zone(store).await;
    for (row, source) in [
        (("app", "A", true, ALIAS, ADDRESSES), "alias"),
        (("ns", "A", true, POOL, ADDRESSES), "name_server"),
        (("user", "A", false, POOL, ADDRESSES), "other"),
    ] {
        let id = insert(store, &zone, row).await;
        assert_eq!(stored(store, &zone, id).await.source.as_str(), source, "{row:?}");
    }
    let id = insert(store, &zone, ("empty", "A", false, "", "[]")).await;
    for (step, managed, description, records, source) in [
        ("the pool fills it", true, POOL, ADDRESSES, "name_server"),
        ("an administrator edits it", true, ALIAS, ADDRESSES, "name_server"),
        ("the pool releases it", false, FORMER, ADDRESSES, "other"),
        ("the pool takes it back", true, POOL, ADDRESSES, "name_server"),
        ("the pool releases it again", false, FORMER, ADDRESSES, "other"),
    ] {
        let sql = format!(
            "UPDATE recordsets SET description = '{description}', records = '{records}', managed = {managed} \
             WHERE id = $1"
        );
        let mut tx = store.begin(Mode::Write).await.unwrap();
        tx.execute(sql.into(), vec![id.into()]).await.unwrap();
        tx.commit().await.unwrap();
        assert_eq!(stored(store, &zone, id).await.source.as_str(), source, "{step}");
    }

    // A row that names its source keeps it, whatever its description is.
    let sink = Recordset {
        id: RecordsetId::random(),
        name: name("sink.one.example."),
        managed: true,
        description: Some(POOL.into()),
        ..stored(store, &zone, id).await
    };
    let mut tx = store.begin(Mode::Write).await.unwrap();
    recordsets::insert(&mut *tx, &sink).await.unwrap();
    tx.commit().await.unwrap();
    assert_eq!(stored(store, &zone, sink.id).await.source.as_str(), "other");
    assert_derived(store, "the writes").await;
}
