//! Commits that wait for a synchronous standby.

use std::net::TcpStream;
use std::time::Duration;

use ordain_domain::zone::Zone;
use ordain_store::fixtures::{at, zone};
use ordain_store::repo::zones;
use ordain_store::{Connections, Store, StoreError, replication};
use serde_json::json;
use tokio::time::timeout;

use crate::support::client::Client as _;
use crate::support::dnssec::transfer;
use crate::support::part::{Part, Surroundings};
use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::support::update::create_zone;
use crate::support::wait::{until, until_async};

const WAITING: &str = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";

/// A primary whose commits wait for a standby.
struct Pair {
    primary: Postgres,
    standby: Postgres,
    url: String,
}

impl Pair {
    /// The standby is running.
    async fn start() -> Self {
        // Autovacuum's commits would wait too.
        let primary = Postgres::start(&["fsync=off", "autovacuum=off", "wal_keep_size=128MB"]);
        let (standby, url) = (primary.replica(), primary.database().await);
        Store::open(&url).await.unwrap().migrate().await.unwrap();
        primary.set("synchronous_standby_names", "*").await;
        primary.until("EXISTS (SELECT FROM pg_stat_replication WHERE sync_state = 'sync')").await;
        Self { primary, standby, url }
    }

    async fn until_waiting(&self, commits: usize) {
        self.primary.until(&format!("(SELECT count(*) {WAITING}) = {commits}")).await;
    }

    /// Calls `function` for the server process of the one commit that waits.
    async fn interrupt(&self, function: &str) {
        self.until_waiting(1).await;
        let sql = format!("SELECT {function}(pid) {WAITING}");
        self.primary.client("postgres").await.batch_execute(&sql).await.unwrap();
    }
}

/// Like an idempotent request, it writes nothing if its work is done.
async fn ensure(store: &Store, zone: &Zone) -> Result<(), StoreError> {
    let done = store.transact(|tx| {
        Box::pin(async move {
            if zones::get_any(tx, zone.id).await?.is_none() {
                zones::insert(tx, zone, at(1)).await?;
            }
            Ok::<_, StoreError>(())
        })
    });
    done.await
}

async fn exists(store: &Store, zone: &Zone) -> Result<bool, StoreError> {
    store.read(|tx| Box::pin(async { Ok(zones::get_any(tx, zone.id).await?.is_some()) })).await
}

#[tokio::test]
async fn interrupted_commit_and_its_retry_do_not_succeed_without_the_standby() {
    let pair = Pair::start().await;
    let store = Store::open(&pair.url).await.unwrap();
    pair.standby.stop();
    for (n, function) in ["pg_cancel_backend", "pg_terminate_backend"].into_iter().enumerate() {
        let zone = zone(&format!("z{n}.example."));
        for attempt in ["first", "retry"] {
            let (outcome, ()) = tokio::join!(ensure(&store, &zone), pair.interrupt(function));
            assert!(
                matches!(outcome, Err(StoreError::Unsettled { .. })),
                "{function}, {attempt}: {outcome:?}"
            );
            pair.until_waiting(0).await;
            until_async("the zone to be visible", async || exists(&store, &zone).await == Ok(true)).await;
        }
    }

    let zone = zone("restart.example.");
    let crash = async {
        pair.until_waiting(1).await;
        pair.primary.kill();
        pair.primary.start_again();
    };
    let (outcome, ()) = tokio::join!(ensure(&store, &zone), crash);
    assert!(matches!(outcome, Err(StoreError::Unsettled { .. })), "{outcome:?}");
    // Another process knows nothing of the first attempt.
    let store = Store::open(&pair.url).await.unwrap();
    assert_eq!(exists(&store, &zone).await, Ok(true));
    let standby_returns = async {
        pair.until_waiting(1).await;
        pair.standby.start_again();
    };
    let outcome = tokio::join!(ensure(&store, &zone), standby_returns).0;
    // The standby may need longer to start than a commit waits.
    assert!(matches!(outcome, Ok(()) | Err(StoreError::Unsettled { .. })), "{outcome:?}");
    until_async("the retry to succeed", async || ensure(&store, &zone).await.is_ok()).await;
}

#[tokio::test]
async fn writes_fail_within_seconds_while_the_standby_is_down() {
    let pair = Pair::start().await;
    let store = Store::open(&pair.url).await.unwrap();
    pair.standby.stop();
    let first = zone("a.example.");
    let second = zone("b.example.");
    let limit = Duration::from_secs(15);
    let outcome = timeout(limit, ensure(&store, &first)).await.unwrap();
    assert!(matches!(outcome, Err(StoreError::Unsettled { .. })), "{outcome:?}");
    let outcome = timeout(limit, ensure(&store, &second)).await.unwrap();
    assert!(matches!(outcome, Err(StoreError::Unavailable { .. })), "{outcome:?}");
    pair.until_waiting(1).await;

    pair.standby.start_again();
    until_async("writes to resume", async || ensure(&store, &second).await.is_ok()).await;
    assert_eq!(exists(&store, &first).await, Ok(true));
}

#[tokio::test]
async fn request_whose_commit_was_cancelled_is_answered_only_when_the_standby_has_it() {
    let (pair, folder) = (Pair::start().await, tempfile::tempdir().unwrap());
    let server = Server::on_database(folder.path(), &pair.url);
    pair.standby.stop();
    let api = server.api();
    let body = json!({"name": "example.org.", "email": "admin@example.org"});
    let request = tokio::task::spawn_blocking(move || api.post("/v2/zones", body).status);
    let admin = pair.primary.client(pair.url.split(['/', '?']).nth(3).unwrap()).await;
    let cancel = format!("SELECT pg_cancel_backend(pid) {WAITING}");
    let is_visible = async || {
        admin.batch_execute(&cancel).await.unwrap();
        !admin.query("SELECT 1 FROM zones WHERE name = 'example.org.'", &[]).await.unwrap().is_empty()
    };
    until_async("the change to be committed locally", is_visible).await;
    // Central finds its stored reply and waits again. If that wait is cancelled too, it answers 503.
    let retry = format!("SELECT 1 {WAITING} AND query LIKE '%pg_logical_emit_message%'");
    let has_retried =
        async || request.is_finished() || !admin.query(retry.as_str(), &[]).await.unwrap().is_empty();
    until_async("central to retry", has_retried).await;
    let is_early = request.is_finished();
    pair.standby.start_again();
    let status = request.await.unwrap();
    assert!(status == 503 || (status == 202 && !is_early), "{status}\n{}", server.log());
}

#[tokio::test]
async fn api_and_log_name_the_missing_standby() {
    let (pair, folder) = (Pair::start().await, tempfile::tempdir().unwrap());
    let server = Server::on_database(folder.path(), &pair.url);
    let cause = "too few of synchronous_standby_names";
    pair.standby.stop();
    let list = server.until("/v2/status/findings", |_, list| list.to_string().contains(cause));
    assert_eq!(list["findings"][0]["check"], "database", "{list}");
    until("the cause in the log", || server.log().contains(cause));
    pair.standby.start_again();
    server.until("/v2/status/findings", |status, list| status == 200 && !list.to_string().contains(cause));
}

#[tokio::test]
async fn abandoned_commits_do_not_pile_up_and_leave_connections_for_reads() {
    let (pair, acquire_timeout) = (Pair::start().await, Duration::from_secs(2));
    let limits = Connections { pool: 4, patience: acquire_timeout, ..Connections::default() };
    let store = Store::open_with(&pair.url, limits).await.unwrap();
    pair.standby.stop();
    let abandoned = ["a.example.", "b.example.", "c.example."].map(zone);
    for (earlier, zone) in abandoned.iter().enumerate() {
        tokio::select! {
            outcome = ensure(&store, zone) => panic!("{outcome:?}"),
            () = pair.until_waiting(earlier + 1) => {}
        }
    }

    let late = zone("late.example.");
    // The first writer waits for a permit. The next does not.
    for limit in [acquire_timeout * 30, acquire_timeout / 2] {
        let refused = timeout(limit, ensure(&store, &late)).await.unwrap();
        assert!(matches!(refused, Err(StoreError::Unavailable { .. })), "{refused:?}");
    }
    pair.until_waiting(abandoned.len()).await;
    assert_eq!(store.check().await, Ok(()));
    assert_eq!(exists(&store, &abandoned[0]).await, Ok(false));

    pair.standby.start_again();
    until_async("writes to resume", async || ensure(&store, &late).await.is_ok()).await;
    pair.until_waiting(0).await;
}

#[tokio::test]
async fn process_starts_on_a_promoted_primary_that_lacks_its_standby() {
    let (pair, folder) = (Pair::start().await, tempfile::tempdir().unwrap());
    let port = |server: &Postgres| format!(":{}", server.port());
    let hosts = format!("{},127.0.0.1{}", port(&pair.primary), port(&pair.standby));
    let mut server = Server::on_database(folder.path(), &pair.url.replace(&port(&pair.primary), &hosts));
    let zone = create_zone(&server, "example.org.");
    server.until_status(&zone, "ACTIVE");
    server.kill();
    pair.primary.stop();
    pair.standby.promote().await;
    pair.standby.set("synchronous_standby_names", "absent").await;

    // The health check fails meanwhile, because applying the pools is a write.
    let (config, api, port) = (folder.path().join("ordain.toml"), server.api(), server.dns().port);
    let surroundings = Surroundings { health: Some(api), ..Surroundings::default() };
    let mut again =
        Part::start_from(folder.path(), "again", "api,central,mdns,worker", &config, surroundings);
    until("the DNS listener", || TcpStream::connect(("127.0.0.1", port)).is_ok());
    until("the zone in DNS", || transfer(port, "example.org.").iter().any(|line| line.contains(" SOA ")));
    until("a read", || TcpStream::connect(api).is_ok() && api.get(&zone).status == 200);
    pair.standby.set("synchronous_standby_names", "").await;
    again.until_ready();
    server.until_status(&create_zone(&server, "other.example."), "ACTIVE");
}

#[tokio::test]
async fn promoted_server_shows_that_it_has_had_a_standby() {
    let pair = Pair::start().await;
    let primary = Store::open(&pair.url).await.unwrap();
    assert_eq!(replication::shows_former_standby(&primary).await, Ok(false));
    pair.primary.stop();
    pair.standby.promote().await;
    let port = |server: &Postgres| format!(":{}", server.port());
    let promoted = Store::open(&pair.url.replace(&port(&pair.primary), &port(&pair.standby))).await.unwrap();
    assert_eq!(replication::shows_former_standby(&promoted).await, Ok(true));
    assert!(replication::of(&promoted).await.unwrap().unwrap().lost_standby(true).is_some());
}
