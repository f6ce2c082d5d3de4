//! The store's health check fails after a write has found the disk full, until there is space again. The engines'
//! errors are injected here; `slow::full_disk` fills a real file system.

use ordain_store::{Store, StoreError};

async fn write(store: &Store, sql: &'static str) -> Result<(), StoreError> {
    store.transact(|tx| tx.query(sql.into(), Vec::new())).await.map(drop)
}

#[tokio::test]
async fn check_fails_until_sqlite_can_grow() {
    let store = Store::open("sqlite::memory:").await.unwrap();
    write(&store, "CREATE TABLE t (filler BLOB)").await.unwrap();
    write(&store, "PRAGMA max_page_count = 10").await.unwrap();
    write(&store, "INSERT INTO missing VALUES (1)").await.unwrap_err();
    store.check().await.unwrap();

    let full = write(&store, "INSERT INTO t VALUES (zeroblob(100000))").await.unwrap_err();
    assert!(full.to_string().contains("disk is full"), "{full}");
    assert_eq!(store.check().await, Err(full.clone()));
    write(&store, "INSERT INTO t VALUES (x'00')").await.unwrap();
    assert_eq!(store.check().await, Err(full), "a small write does not prove that there is space");

    write(&store, "PRAGMA max_page_count = 100000").await.unwrap();
    store.check().await.unwrap();
    let tables = store.read(|tx| tx.query("SELECT name FROM sqlite_master".into(), Vec::new())).await;
    assert_eq!(tables.unwrap().len(), 1, "the probe leaves nothing behind");
}

mod postgres {
    use super::*;
    use crate::support::postgres::Postgres;

    /// Makes every CREATE TABLE fail with the error code in the table `fault`.
    const FAULT: &str = "CREATE TABLE fault AS SELECT 'disk_full' AS code;
        CREATE FUNCTION fail() RETURNS event_trigger LANGUAGE plpgsql AS $$ DECLARE found_code text; BEGIN
            FOR found_code IN SELECT code FROM fault LOOP RAISE 'injected' USING ERRCODE = found_code; END LOOP;
        END $$;
        CREATE EVENT TRIGGER fail ON ddl_command_start EXECUTE FUNCTION fail()";

    #[tokio::test]
    async fn check_fails_until_the_probe_succeeds_or_is_forbidden() {
        for end in ["DELETE FROM fault", "UPDATE fault SET code = 'insufficient_privilege'"] {
            let url = Postgres::shared().database().await;
            let (client, connection) = tokio_postgres::connect(&url, tokio_postgres::NoTls).await.unwrap();
            tokio::spawn(connection);
            client.batch_execute(FAULT).await.unwrap();
            let store = Store::open(&url).await.unwrap();
            store.check().await.unwrap();
            let full = write(&store, "CREATE TABLE t ()").await.unwrap_err();
            for _ in 0..2 {
                assert_eq!(store.check().await, Err(full.clone()));
            }
            client.batch_execute(end).await.unwrap();
            store.check().await.unwrap();
        }
    }
}
