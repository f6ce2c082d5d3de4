//! PostgreSQL for the tests of lists, and what only PostgreSQL needs of them.

use std::borrow::Cow;
use std::io::Write as _;
use std::net::TcpStream;
use std::time::Duration;

use ordain_domain::dns::record_type::RecordType;
use ordain_store::fixtures::{at, set, zone};
use ordain_store::repo::{recordsets, zones};
use ordain_store::{Connections, Mode, Store, Tx, Value};
use tokio::time::{sleep, timeout};
use tokio_postgres::Client;

use crate::postgres::lists::derived::assert_derived;
use crate::postgres::lists::sample::Sample;
use crate::support::client::{Client as _, Scope as _};
use crate::support::filled;
use crate::support::migrations;
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::wait::until_async;

pub(crate) struct Database {
    pub(crate) store: Store,
    url: String,
}

impl Database {
    /// A difference in work that means nothing.
    pub(crate) const SLACK: u64 = 200;

    pub(crate) async fn migrated() -> Self {
        Self::at_version(Store::latest_version()).await
    }

    pub(crate) async fn at_version(version: u32) -> Self {
        let url = Postgres::shared().database().await;
        let database = Self { store: Store::open(&url).await.unwrap(), url };
        let runner = migrations::up_to("postgres", version);
        runner.run_async(&mut database.client().await).await.unwrap();
        database
    }

    async fn client(&self) -> Client {
        let (client, connection) = tokio_postgres::connect(&self.url, tokio_postgres::NoTls).await.unwrap();
        tokio::spawn(connection);
        client
    }

    /// Runs the statements and counts the rows and index entries that they read.
    pub(crate) async fn work(&self, statements: Vec<(Cow<'static, str>, Vec<Value>)>) -> u64 {
        async fn read_so_far(tx: &mut dyn Tx) -> u64 {
            let sql = "SELECT SUM(pg_stat_get_xact_tuples_returned(oid))::bigint AS n FROM pg_class \
                       WHERE relnamespace = 'public'::regnamespace";
            tx.query(sql.into(), Vec::new()).await.unwrap().remove(0).number("n").unwrap()
        }
        let mut tx = self.store.begin(Mode::Read).await.unwrap();
        let before = read_so_far(&mut *tx).await;
        for (sql, args) in statements {
            tx.execute(sql, args).await.unwrap();
        }
        read_so_far(&mut *tx).await - before
    }
}

#[tokio::test]
async fn open_transactions_do_not_wait_for_each_others_counters() {
    let Database { store, .. } = &Database::migrated().await;
    let mut open = Vec::new();
    for n in 0..4 {
        let (mut tx, zone) = (store.begin(Mode::Write).await.unwrap(), zone(&format!("z{n}.example.")));
        // A wait would end in the lock timeout, because the earlier transactions are still open.
        zones::insert(&mut *tx, &zone, at(1)).await.unwrap();
        // The first transaction writes so much that it moves on to another row.
        for host in 0..if n == 0 { 300 } else { 1 } {
            let set = set(&zone, &format!("h{host}.{}", zone.name), RecordType::A, &["192.0.2.1"]);
            recordsets::insert(&mut *tx, &set).await.unwrap();
        }
        open.push(tx);
    }
    open.remove(1).rollback().await;
    for tx in open {
        tx.commit().await.unwrap();
    }
    assert_derived(store, "concurrent writes").await;
}

/// Where nearly all zones are tiny, an index on zone and type looks as selective as one with the name.
#[tokio::test]
async fn lookup_by_name_and_type_does_not_use_the_indexes_of_lists() {
    let database = Database::migrated().await;
    filled::zones(&database.store, "p", 0..1000, 0).await;
    let sql = "ANALYZE; SET plan_cache_mode = force_generic_plan; SET enable_seqscan = off; SET random_page_cost = 1; \
               PREPARE lookup AS SELECT * FROM recordsets WHERE zone_id = $1 AND name_key = $2 AND kind = $3";
    let client = database.client().await;
    client.batch_execute(sql).await.unwrap();
    let plan = client.query("EXPLAIN EXECUTE lookup (gen_random_uuid(), 'a.', 'A')", &[]).await.unwrap();
    let plan: Vec<&str> = plan.iter().map(|row| row.get(0)).collect();
    assert!(plan.iter().any(|line| line.contains("Index Cond") && line.contains("name_key")), "{plan:#?}");
}

#[tokio::test]
async fn copy_from_sqlite_derives_the_tables_once() {
    let (folder, target) = (tempfile::tempdir().unwrap(), Database::migrated().await);
    let path = folder.path().join("ordain.db");
    let source = Store::open(&format!("sqlite:{}", path.display())).await.unwrap();
    source.migrate().await.unwrap();
    Sample::write(&source).await;
    let copy = std::process::Command::new(env!("CARGO_BIN_EXE_ordain"))
        .args(["db", "copy", "--to", &target.url])
        .env("ORDAIN__DATABASE__URL", format!("sqlite:{}", path.display()))
        .current_dir(folder.path())
        .output()
        .unwrap();
    assert!(copy.status.success(), "{copy:?}");
    assert_derived(&target.store, "the copy").await;
}

/// A lock on `recordsets` stands in for a long scan.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn searches_are_limited_per_project_and_end_with_their_client() {
    let (folder, database, api) = (tempfile::tempdir().unwrap(), Database::migrated().await, free_port());
    filled::zones(&database.store, "busy", 0..200, filled::HOSTS).await;
    let settings = format!(
        "api.listen = [\"{api}\"]\ndatabase.url = \"{}\"\ndatabase.lock_timeout = \"120s\"\n\
         database.statement_timeout = \"120s\"\ncentral.searches.max_accepted_per_project = 1\n\
         coordinator.state_path = \"{}/coordinator\"\n",
        database.url,
        folder.path().display()
    );
    let mut server = Part::start(folder.path(), "lists", "api,central", &settings);
    server.until_ready();
    let (locker, observer) = (database.client().await, database.client().await);
    let until_running = async |count: i64| {
        let sql = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() \
                   AND wait_event_type = 'Lock' AND query LIKE '%FROM recordsets%'";
        let reached = async {
            while observer.query_one(sql, &[]).await.unwrap().get::<_, i64>(0) != count {
                sleep(Duration::from_millis(20)).await;
            }
        };
        // Shorter than the deadline of a request.
        assert!(
            timeout(Duration::from_secs(40), reached).await.is_ok(),
            "{count} searches\n{}",
            server.log()
        );
    };
    let search = "/v2/recordsets?data=*77*";
    let get = |path| api.with_headers(&[("X-Auth-Project-ID", "busy")]).get(path);

    locker.batch_execute("BEGIN; LOCK TABLE recordsets").await.unwrap();
    let mut client = TcpStream::connect(api).unwrap();
    write!(client, "GET {search} HTTP/1.1\r\nHost: {api}\r\nX-Auth-Project-ID: busy\r\n\r\n").unwrap();
    until_running(1).await;
    let mut queued = TcpStream::connect(api).unwrap();
    write!(queued, "GET {search} HTTP/1.1\r\nHost: {api}\r\nX-Auth-Project-ID: busy\r\n\r\n").unwrap();
    queued.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
    assert!(queued.peek(&mut [0]).is_err(), "the second search must wait");
    until_running(1).await;
    assert_eq!(get("/v2/zones?name=z77.example.")["metadata"]["total_count"], 1);

    drop((queued, client));
    until_running(0).await;
    locker.batch_execute("ROLLBACK").await.unwrap();
    assert_eq!(get(search)["metadata"]["total_count"], 14, "12 addresses and 2 serials");
}

#[tokio::test]
async fn abandoned_statements_do_not_pile_up_behind_a_lock() {
    let database = Database::migrated().await;
    let long = Duration::from_hours(1);
    let limits = Connections { statement: long, lock: long, ..Connections::default() };
    let store = Store::open_with(&database.url, limits).await.unwrap();
    let (holder, observer) = (database.client().await, database.client().await);
    holder.batch_execute("BEGIN; LOCK TABLE zones").await.unwrap();
    let sql = "SELECT COUNT(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock' \
               AND query = 'SELECT id FROM zones'";
    let waiting = async || observer.query_one(sql, &[]).await.unwrap().get::<_, i64>(0);
    for mode in [Mode::Read, Mode::Write] {
        let mut tx = store.begin(mode).await.unwrap();
        tokio::select! {
            _ = tx.query("SELECT id FROM zones".into(), Vec::new()) => panic!("the lock is held"),
            _ = until_async("the statement to wait", async || waiting().await == 1) => {}
        }
        drop(tx);
        until_async("the server to give up the statement", async || waiting().await == 0).await;
    }
}
