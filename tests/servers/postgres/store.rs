//! The store contract on a real PostgreSQL, and PostgreSQL-specific guarantees.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_store::fixtures::zone;
use ordain_store::repo::zones;
use ordain_store::{Connections, Mode, Store, StoreError};

use crate::suites::store::shorthands;
use crate::suites::store::{Bench, Rig};
use crate::support::postgres::Postgres;
use crate::support::wait::until_async;

async fn open(url: &str) -> Store {
    Store::open(url).await.unwrap()
}

/// A fresh database on the shared server.
async fn bench() -> Bench {
    let postgres = Postgres::shared();
    let url = postgres.database().await;
    let again = url.clone();
    Bench::new(open(&url).await).lasting(
        move || {
            let url = again.clone();
            async move { open(&url).await }
        },
        (),
    )
}

crate::store_suite!(postgres, Rig::new(bench));

fn at(micros: i64) -> Timestamp {
    Timestamp::from_micros(micros)
}

async fn migrated(url: &str, connections: Connections) -> Store {
    let store = Store::open_with(url, connections).await.unwrap();
    store.migrate().await.unwrap();
    store
}

async fn create(store: &Store, zone: &Zone) -> Result<(), StoreError> {
    store.transact(|tx| Box::pin(zones::insert(tx, zone, at(1)))).await
}

async fn exists(store: &Store, zone: &Zone) -> Result<bool, StoreError> {
    store.read(|tx| Box::pin(async { Ok(zones::get_any(tx, zone.id).await?.is_some()) })).await
}

async fn run(store: &Store, sql: &'static str) -> Result<u64, StoreError> {
    store.transact(|tx| tx.execute(sql.into(), Vec::new())).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_migrations_succeed() {
    let postgres = Postgres::shared();
    let url = postgres.database().await;
    let stores = futures::future::join_all((0..4).map(|_| open(&url))).await;
    assert_eq!(stores[0].schema_version().await, Ok(None));
    let migrated = futures::future::join_all(stores.iter().map(Store::migrate)).await;
    assert_eq!(migrated, vec![Ok(()); 4]);
    assert_eq!(stores[3].schema_version().await, Ok(Some(Store::latest_version())));
}

#[tokio::test]
async fn non_utf8_database_is_rejected() {
    let postgres = Postgres::shared();
    let admin = postgres.client("postgres").await;
    let sql = "CREATE DATABASE latin ENCODING 'LATIN1' LOCALE_PROVIDER libc LOCALE 'C' TEMPLATE template0";
    admin.batch_execute(sql).await.unwrap();
    let refused = open(&postgres.url("latin")).await.migrate().await;
    assert!(
        matches!(&refused, Err(StoreError::Migration { reason }) if reason.contains("LATIN1")),
        "{refused:?}"
    );
}

#[tokio::test]
async fn key_lookups_reuse_connection_and_plan() {
    let postgres = Postgres::shared();
    let store = migrated(&postgres.database().await, Connections::default()).await;
    let by_keys = async || {
        let mut tx = store.begin(Mode::Read).await.unwrap();
        tx.expect_one();
        tx.expect_few();
        tx
    };
    for _ in 0..10 {
        zones::get_all(&mut *by_keys().await, &[ZoneId::random(), ZoneId::random()]).await.unwrap();
    }
    let sql =
        "SELECT generic_plans, custom_plans FROM pg_prepared_statements WHERE statement LIKE 'SELECT z.id%'";
    let mut plans = by_keys().await.query(sql.into(), Vec::new()).await.unwrap().remove(0);
    assert_eq!((plans.int("generic_plans"), plans.int("custom_plans")), (Ok(10), Ok(0)));
}

#[tokio::test]
async fn statement_and_lock_timeouts_apply() {
    let postgres = Postgres::shared();
    let short = Duration::from_millis(200);
    let bounds = Connections { statement: short * 2, lock: short, pool: 2, ..Connections::default() };
    let store = migrated(&postgres.database().await, bounds).await;
    let one = zone("example.org.");
    create(&store, &one).await.unwrap();

    let slow = run(&store, "SELECT pg_sleep(60)::text").await;
    assert!(matches!(&slow, Err(StoreError::Unavailable { reason }) if reason.contains("57014")), "{slow:?}");

    let mut holder = store.begin(Mode::Write).await.unwrap();
    zones::lock(&mut *holder, one.id).await.unwrap();
    let locked: Result<_, StoreError> = store.transact(|tx| Box::pin(zones::lock(tx, one.id))).await;
    assert!(
        matches!(&locked, Err(StoreError::Unavailable { reason }) if reason.contains("55P03")),
        "{locked:?}"
    );
    drop(holder);
    let free: Result<_, StoreError> = store.transact(|tx| Box::pin(zones::lock(tx, one.id))).await;
    assert!(free.unwrap().is_some());
}

#[tokio::test]
async fn idle_transaction_is_terminated() {
    let postgres = Postgres::shared();
    let bounds =
        Connections { idle_in_transaction: Duration::from_millis(100), pool: 1, ..Connections::default() };
    let url = postgres.database().await;
    let store = migrated(&url, bounds).await;
    let watch = postgres.client("postgres").await;
    let name = url.rsplit('/').next().unwrap().split('?').next().unwrap();
    let one = zone("example.org.");
    let mut tx = store.begin(Mode::Write).await.unwrap();
    zones::insert(&mut *tx, &one, at(1)).await.unwrap();
    let idle = "SELECT count(*) FROM pg_stat_activity WHERE datname = $1 AND state = 'idle in transaction'";
    until_async("the idle transaction was not terminated", || async {
        watch.query_one(idle, &[&name]).await.unwrap().get::<_, i64>(0) == 0
    })
    .await;
    let refused = zones::get_any(&mut *tx, one.id).await;
    assert!(matches!(refused, Err(StoreError::Unavailable { .. })), "{refused:?}");
    drop(tx);
    assert_eq!(exists(&store, &one).await, Ok(false));
}

#[tokio::test]
async fn full_pool_times_out_and_drop_frees_connection() {
    let postgres = Postgres::shared();
    let bounds = Connections { pool: 1, patience: Duration::from_millis(100), ..Connections::default() };
    let store = migrated(&postgres.database().await, bounds).await;
    let one = zone("example.org.");
    let mut tx = store.begin(Mode::Write).await.unwrap();
    zones::insert(&mut *tx, &one, at(1)).await.unwrap();
    assert!(matches!(exists(&store, &one).await, Err(StoreError::Unavailable { .. })));
    drop(tx);
    // The same connection is reused, and the dropped transaction was rolled back.
    assert_eq!(exists(&store, &one).await, Ok(false));
    create(&store, &one).await.unwrap();
}

#[tokio::test]
async fn deadlock_is_retried() {
    let postgres = Postgres::shared();
    let store = migrated(&postgres.database().await, Connections::default()).await;
    let (one, other) = (&zone("example.org."), &zone("example.net."));
    create(&store, one).await.unwrap();
    create(&store, other).await.unwrap();
    let (meeting, runs) = (tokio::sync::Barrier::new(2), AtomicU32::new(0));
    let both = async |first: ZoneId, second: ZoneId| -> Result<(), StoreError> {
        let met = AtomicU32::new(0);
        store
            .transact(|tx| {
                Box::pin(async {
                    runs.fetch_add(1, Ordering::SeqCst);
                    zones::lock(tx, first).await?;
                    if met.fetch_add(1, Ordering::SeqCst) == 0 {
                        meeting.wait().await;
                    }
                    zones::lock(tx, second).await.map(drop)
                })
            })
            .await
    };
    let done = tokio::join!(both(one.id, other.id), both(other.id, one.id));
    assert_eq!(done, (Ok(()), Ok(())));
    // The retried transaction may restart before the other takes its locks, and deadlock again.
    assert!(runs.load(Ordering::SeqCst) > 2);
}

/// Zones are written concurrently, so a change can appear in the feed after one with a later position.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn feed_writes_do_not_block_each_other() {
    let postgres = Postgres::shared();
    let store = migrated(&postgres.database().await, Connections::default()).await;
    let (slow, quick) = (&zone("slow.example."), &zone("quick.example."));
    let feed = async || {
        let steps = store.read(|tx| Box::pin(shorthands::published_after(tx, 0, slow.id, 10))).await.unwrap();
        steps.into_iter().map(|step| (step.id, step.position)).collect::<Vec<_>>()
    };
    let written: Result<(), StoreError> = store
        .transact(|tx| {
            Box::pin(async {
                zones::insert(tx, slow, at(1000)).await?;
                store.transact(|tx| Box::pin(zones::insert(tx, quick, at(2000)))).await?;
                assert_eq!(feed().await, [(quick.id, 2000)]);
                Ok(())
            })
        })
        .await;
    written.unwrap();
    assert_eq!(feed().await, [(slow.id, 1000), (quick.id, 2000)]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fast_growing_table_is_analysed_before_autovacuum() {
    let postgres = Postgres::shared();
    let url = postgres.database().await;
    let store = migrated(&url, Connections::default()).await;
    let watcher = postgres.client(url.split(['/', '?']).nth(3).unwrap()).await;
    let mut made = 0;
    until_async("the store did not run ANALYZE on zones", || {
        made += 1;
        let new = zone(&format!("z{made}.example."));
        let (store, watcher) = (&store, &watcher);
        async move {
            create(store, &new).await.unwrap();
            let sql = "SELECT analyze_count > 0 FROM pg_stat_user_tables WHERE relname = 'zones'";
            watcher.query_one(sql, &[]).await.unwrap().get(0)
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reader_never_sees_partial_write() {
    let postgres = Postgres::shared();
    let store = migrated(&postgres.database().await, Connections::default()).await;
    let (one, other) = (zone("example.org."), zone("example.net."));
    create(&store, &one).await.unwrap();
    create(&store, &other).await.unwrap();
    let ids = [one.id, other.id];
    let writing = tokio::spawn({
        let store = store.clone();
        async move {
            for count in 1..=100 {
                let both: Result<(), StoreError> = store
                    .transact(|tx| {
                        Box::pin(async move {
                            for id in ids {
                                let mut zone = zones::lock(tx, id).await?.unwrap();
                                zone.record_count = count;
                                zones::update(tx, &mut zone, at(2)).await?;
                            }
                            Ok(())
                        })
                    })
                    .await;
                both.unwrap();
            }
        }
    });
    let mut last = 0;
    while last < 100 {
        let counts: Result<Vec<u64>, StoreError> = store
            .read(|tx| {
                Box::pin(async move {
                    let mut counts = Vec::new();
                    for id in ids {
                        counts.push(zones::get_any(tx, id).await?.unwrap().record_count);
                    }
                    Ok(counts)
                })
            })
            .await;
        let counts = counts.unwrap();
        assert_eq!(counts[0], counts[1]);
        assert!(counts[0] >= last);
        last = counts[0];
    }
    writing.await.unwrap();
}

/// Every write acknowledged before, during or after a restart is durable, and the store reconnects by itself.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restart_under_load_loses_no_writes() {
    let postgres = Postgres::start(&["fsync=on"]);
    let store = migrated(&postgres.database().await, Connections::default()).await;
    let stop = Arc::new(AtomicBool::new(false));
    // Successful and failed writes, summed over all writers.
    let counts = Arc::new((AtomicUsize::new(0), AtomicUsize::new(0)));
    let more = async |count: &AtomicUsize, what: &str| {
        let seen = count.load(Ordering::SeqCst);
        until_async(what, || async { count.load(Ordering::SeqCst) >= seen + 20 }).await;
    };
    let writers: Vec<_> = (0..4)
        .map(|writer| {
            let (store, stop, counts) = (store.clone(), Arc::clone(&stop), Arc::clone(&counts));
            tokio::spawn(async move {
                let mut done = Vec::new();
                for number in 0.. {
                    if stop.load(Ordering::SeqCst) {
                        break;
                    }
                    let zone = zone(&format!("z{number}.w{writer}.example."));
                    match create(&store, &zone).await {
                        Ok(()) => {
                            counts.0.fetch_add(1, Ordering::SeqCst);
                            done.push(zone);
                        }
                        Err(StoreError::Unavailable { .. } | StoreError::Unsettled { .. }) => {
                            counts.1.fetch_add(1, Ordering::SeqCst);
                            tokio::time::sleep(Duration::from_millis(5)).await;
                        }
                        Err(other) => panic!("{other}"),
                    }
                }
                done
            })
        })
        .collect();
    let postgres = Arc::new(postgres);
    for end in [Postgres::stop, Postgres::kill] {
        let probe = zone("probe.example.");
        until_async("the database is not serving", || async { exists(&store, &probe).await.is_ok() }).await;
        more(&counts.0, "no writes before the restart").await;
        let server = Arc::clone(&postgres);
        tokio::task::spawn_blocking(move || end(&server)).await.unwrap();
        more(&counts.1, "no writes failed during the outage").await;
        let server = Arc::clone(&postgres);
        tokio::task::spawn_blocking(move || server.start_again()).await.unwrap();
        until_async("the store did not reconnect", || async { exists(&store, &probe).await.is_ok() }).await;
    }
    more(&counts.0, "no writes after the restart").await;
    stop.store(true, Ordering::SeqCst);
    for done in futures::future::try_join_all(writers).await.unwrap() {
        assert!(!done.is_empty());
        for zone in &done {
            assert_eq!(exists(&store, zone).await, Ok(true), "{} is lost", zone.name);
        }
    }
}

#[tokio::test]
async fn store_is_unavailable_until_server_starts() {
    let postgres = Postgres::start(&["fsync=off"]);
    let url = postgres.database().await;
    postgres.stop();
    let store = open(&url).await;
    let refused = store.migrate().await;
    assert!(matches!(refused, Err(StoreError::Unavailable { .. })), "{refused:?}");
    assert!(matches!(store.schema_version().await, Err(StoreError::Unavailable { .. })));
    postgres.start_again();
    store.migrate().await.unwrap();
}

#[tokio::test]
async fn tls_follows_url_parameters() {
    let postgres = Postgres::shared();
    let encrypted = async |host: &str, parameters: &str| -> Result<bool, StoreError> {
        let url = format!("postgresql://ordain@{host}:{}/postgres?{parameters}", postgres.port());
        let sql = "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
        let store = Store::open(&url).await?;
        let mut rows = store.read(|tx| tx.query(sql.into(), Vec::new())).await?;
        rows.remove(0).bool("ssl")
    };
    let authority = format!("sslrootcert={}", postgres.authority().display());
    assert_eq!(encrypted("127.0.0.1", "sslmode=disable").await, Ok(false));
    assert_eq!(encrypted("127.0.0.1", "").await, Ok(true));
    assert_eq!(encrypted("127.0.0.1", "sslmode=require").await, Ok(true));
    assert_eq!(encrypted("localhost", &format!("sslmode=verify-full&{authority}")).await, Ok(true));
    let misnamed = encrypted("127.0.0.1", &format!("sslmode=verify-full&{authority}")).await;
    assert!(matches!(misnamed, Err(StoreError::Unavailable { .. })), "{misnamed:?}");
    let absent = encrypted("localhost", "sslmode=verify-full&sslrootcert=/nonexistent/ca.pem").await;
    assert!(matches!(absent, Err(StoreError::Unavailable { .. })), "{absent:?}");
}

#[tokio::test]
async fn authentication_error_omits_password() {
    let postgres = Postgres::shared();
    let url = |password: &str| {
        format!("postgresql://locked:{password}@127.0.0.1:{}/postgres?sslmode=disable", postgres.port())
    };
    assert_eq!(open(&url("se%3Acret")).await.schema_version().await, Ok(None));
    let refused = open(&url("wr0ng")).await.schema_version().await.unwrap_err();
    assert!(matches!(&refused, StoreError::Unavailable { reason } if reason.contains("28P01")), "{refused}");
    assert!(!format!("{refused:?}").contains("wr0ng"));
}

/// Reads a zone with the hints of a lookup by ID.
async fn read_by_id(store: &Store, zone: &Zone) -> Result<bool, StoreError> {
    let look = store.read(|tx| {
        Box::pin(async {
            tx.expect_one();
            tx.expect_few();
            zones::get_any(tx, zone.id).await
        })
    });
    Ok(look.await?.is_some_and(|found| found.id == zone.id))
}

#[tokio::test]
async fn small_reads_share_connection_and_reconnect() {
    let postgres = Postgres::start(&["fsync=off"]);
    let url = postgres.database().await;
    let store = migrated(&url, Connections { pool: 8, ..Connections::default() }).await;
    let zones: Vec<Zone> = (0..50).map(|n| zone(&format!("z{n}.example."))).collect();
    for one in &zones {
        create(&store, one).await.unwrap();
    }
    let client = postgres.client(url.rsplit('/').next().unwrap().split('?').next().unwrap()).await;
    let others =
        "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()";
    let connections = async || -> BTreeSet<i32> {
        client.query(others, &[]).await.unwrap().iter().map(|row| row.get(0)).collect()
    };
    let before = connections().await;
    let all = || futures::future::join_all(zones.iter().map(|zone| read_by_id(&store, zone)));
    assert!(all().await.into_iter().all(|found| found == Ok(true)), "each read must get its own result");
    assert_eq!(connections().await.difference(&before).count(), 1);

    postgres.stop();
    let gone = all().await;
    let is_unavailable =
        |found: &Result<bool, StoreError>| matches!(found, Err(StoreError::Unavailable { .. }));
    assert!(gone.iter().all(is_unavailable), "{gone:?}");
    postgres.start_again();
    until_async("reads did not resume", async || read_by_id(&store, &zones[0]).await == Ok(true)).await;
    assert_eq!(all().await, vec![Ok(true); zones.len()]);
}

#[tokio::test]
async fn planner_hints_apply_only_to_own_transaction() {
    let postgres = Postgres::shared();
    let store = migrated(&postgres.database().await, Connections { pool: 1, ..Connections::default() }).await;
    for (by_keys, planning) in [(true, "force_generic_plan off"), (false, "auto on")] {
        let sql = "SELECT current_setting('plan_cache_mode') || ' ' || current_setting('enable_seqscan') AS planning";
        let rows = store.transact(|tx| {
            if by_keys {
                tx.expect_few();
            }
            tx.query(sql.into(), Vec::new())
        });
        assert_eq!(rows.await.unwrap()[0].text("planning").unwrap(), planning);
    }
}

#[tokio::test]
async fn idle_connections_are_given_back() {
    let postgres = Postgres::shared();
    let url = postgres.database().await;
    let store = open(&url).await;
    let watcher = postgres.client(url.split(['/', '?']).nth(3).unwrap()).await;
    let held = async || {
        let sql = "SELECT count(*) - 1 FROM pg_stat_activity WHERE datname = current_database()";
        watcher.query_one(sql, &[]).await.unwrap().get::<_, i64>(0)
    };
    let all_open = tokio::sync::Barrier::new(9);
    let read = || {
        store.read(|tx| {
            Box::pin(async {
                tx.execute("SELECT 1".into(), Vec::new()).await?;
                all_open.wait().await;
                all_open.wait().await;
                Ok::<_, StoreError>(())
            })
        })
    };
    let count = async {
        all_open.wait().await;
        assert!(held().await >= 8);
        all_open.wait().await;
    };
    let (outcomes, ()) = tokio::join!(futures::future::join_all((0..8).map(|_| read())), count);
    assert!(outcomes.iter().all(Result::is_ok));
    until_async("the spare connections to close", async || held().await <= 3).await;
}
