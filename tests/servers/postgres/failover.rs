//! Switch-overs between real servers, URLs with several hosts, client certificates, password files and PgBouncer.

use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use ordain_store::{Mode, Store, StoreError};
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};

use crate::support::client::Client as _;
use crate::support::doctor::Diagnosis;
use crate::support::part::{Part, program};
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::proxy::Wire;
use crate::support::server::{Server, run};
use crate::support::wait::{LIMIT, until_async};

fn address(server: &Postgres) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], server.port()))
}

/// Creates zones until 20 in a row succeed. Any other answer than 202 or 503 fails the test.
async fn write_until_healed(server: &Server, label: &str) -> Vec<String> {
    let (deadline, mut created) = (Instant::now() + LIMIT, Vec::new());
    for n in 0.. {
        let zone = json!({"name": format!("{label}{n}.example."), "email": "admin@example.org"});
        let reply = server.post("/v2/zones", zone);
        if reply.status == 503 {
            created.clear();
            sleep(Duration::from_millis(20)).await;
        } else {
            created.push(format!("/v2/zones/{}", reply.is(202).id()));
        }
        if created.len() == 20 {
            break;
        }
        assert!(Instant::now() < deadline, "writes do not recover\n{}", server.log());
    }
    created
}

#[tokio::test]
async fn switch_over_gives_503_and_heals() {
    let old = Postgres::start(&[]);
    let new = old.replica();
    // An address that moves, as a DNS name or a Kubernetes Service does, and a list of both hosts.
    let moving = Wire::to(address(&old));
    let both = format!("{},{}", address(&old), address(&new));
    let places = [(moving.address().to_string(), ""), (moving.address().to_string(), "any"), (both, "")];
    let mut servers = Vec::new();
    for (hosts, session) in places {
        let mut url = old.database().await.replace(&address(&old).to_string(), &hosts);
        if !session.is_empty() {
            url += &format!("&target_session_attrs={session}");
        }
        let folder = tempfile::tempdir().unwrap();
        let server = Server::on_database_with(folder.path(), &url, "central.quotas.zones = -1");
        let before = write_until_healed(&server, "before").await;
        servers.push((server, before, folder));
    }

    old.stop();
    new.promote().await;
    old.start_as_standby();
    // The address still leads to the old primary, which now accepts connections and refuses writes.
    let zone = json!({"name": "refused.example.", "email": "admin@example.org"});
    for (server, ..) in &servers[..2] {
        for _ in 0..10 {
            server.post("/v2/zones", &zone).is(503);
        }
    }
    let health = |server: &Server| server.get("/healthcheck");
    let deadline = Instant::now() + LIMIT;
    while health(&servers[0].0).status != 503 {
        assert!(Instant::now() < deadline, "the health check stays fine on a standby");
        sleep(Duration::from_millis(50)).await;
    }

    moving.lead_to(address(&new));
    for (server, before, _) in &servers {
        let after = write_until_healed(server, "after").await;
        for zone in before.iter().chain(&after) {
            server.until_status(zone, "ACTIVE");
        }
    }
}

/// The proxy is like a frozen server: it keeps connections open and accepts new ones, so no TCP timeout helps.
#[tokio::test]
async fn frozen_primary_is_left_when_a_standby_is_promoted() {
    let old = Postgres::start(&["fsync=off"]);
    let (other, new, wire) = (old.replica(), old.replica(), Wire::to(address(&old)));
    let hosts = format!("{},{},{}", wire.address(), address(&other), address(&new));
    // The test must not pass because an attempt on the frozen host times out.
    let url = format!("postgresql://ordain@{hosts}/postgres?sslmode=disable&connect_timeout=600");
    let store = Store::open(&url).await.unwrap();
    let mut committing = store.begin(Mode::Write).await.unwrap();
    committing.execute("CREATE TABLE unsettled ()".into(), Vec::new()).await.unwrap();
    // Leaves an idle connection in the pool.
    store.check().await.unwrap();

    wire.hold();
    let promote = async {
        // By then both standbys have been tried in vain, not counting the question at the first connection.
        let sessions = "(SELECT sessions FROM pg_stat_database WHERE datname = 'postgres')";
        new.until(&format!("{sessions} > 4")).await;
        new.promote().await;
    };
    let fail_over = async { tokio::join!(committing.commit(), store.check(), promote) };
    let (committed, _read, ()) = timeout(LIMIT, fail_over).await.unwrap();
    assert!(matches!(committed, Err(StoreError::Unsettled { .. })), "{committed:?}");
    let write = store.transact(|tx| tx.execute("CREATE TABLE written ()".into(), Vec::new()));
    timeout(LIMIT, write).await.unwrap().unwrap();
    new.until("to_regclass('written') IS NOT NULL").await;
}

#[tokio::test]
async fn former_primary_is_refused_but_another_system_is_not() {
    let old = Postgres::start(&["fsync=off"]);
    let (new, moving) = (old.replica(), Wire::to(address(&old)));
    new.promote().await;
    let hosts = format!("{},{}", address(&new), moving.address());
    let store = Store::open(&format!("postgresql://ordain@{hosts}/postgres?sslmode=disable")).await.unwrap();
    store.check().await.unwrap();

    new.stop();
    until_async("the former primary to be named", async || {
        store.check().await.unwrap_err().to_string().contains("this server is a former primary")
    })
    .await;
    new.start_again();
    until_async("the primary to be used again", async || store.check().await.is_ok()).await;

    // A dump is restored into a new system, whose timeline is the first.
    let restored = Postgres::start(&["fsync=off"]);
    moving.lead_to(address(&restored));
    new.stop();
    until_async("the new system to be used", async || store.check().await.is_ok()).await;
}

#[tokio::test]
async fn empty_database_gets_no_connection_that_could_outlast_the_load_of_a_dump() {
    let url = Postgres::shared().database().await;
    let store = Store::open(&url).await.unwrap();
    store.timeline().unwrap().expect_mark("deployment", 1);
    assert!(store.check().await.unwrap_err().to_string().contains("gone back"));
    assert!(store.timeline().unwrap().has_refused_mark());
}

#[tokio::test]
async fn new_process_takes_the_later_of_two_primaries() {
    let (old, unrelated) = (Postgres::start(&["fsync=off"]), Postgres::shared());
    let new = old.replica();
    new.promote().await;
    let port_used = async |first: &Postgres, second: &Postgres| -> u16 {
        let hosts = format!("{},{}", address(first), address(second));
        let url = format!("postgresql://ordain@{hosts}/postgres?sslmode=disable");
        let store = Store::open(&url).await.unwrap();
        let sql = "SELECT current_setting('port') AS port";
        let mut row = store.read(|tx| tx.query(sql.into(), Vec::new())).await.unwrap().remove(0);
        row.text("port").unwrap().parse().unwrap()
    };
    // On a busy machine, the second host can miss the time that it has to answer.
    until_async("the later primary to be used", async || port_used(&old, &new).await == new.port()).await;
    until_async("another system to be kept", async || port_used(unrelated, &new).await == unrelated.port())
        .await;

    // The way back to the earlier timeline.
    new.stop();
    assert_eq!(port_used(&old, &new).await, old.port());
}

#[tokio::test]
async fn slow_statement_is_not_ended_by_a_promotion_while_the_primary_answers() {
    let primary = Postgres::start(&["fsync=off"]);
    let second_primary = primary.replica();
    let url = format!(
        "postgresql://ordain@{},{}/postgres?sslmode=disable",
        address(&primary),
        address(&second_primary)
    );
    let store = Store::open(&url).await.unwrap();
    store.check().await.unwrap();
    second_primary.promote().await;
    let sql = "SELECT current_setting('port') AS port FROM pg_sleep(3)";
    let mut row = store.read(|tx| tx.query(sql.into(), Vec::new())).await.unwrap().remove(0);
    assert_eq!(row.text("port"), Ok(primary.port().to_string()));
}

#[tokio::test]
async fn mdns_alone_serves_from_a_standby() {
    let primary = Postgres::start(&[]);
    let (url, folder) = (primary.database().await, tempfile::tempdir().unwrap());
    Store::open(&url).await.unwrap().migrate().await.unwrap();
    primary.stop();
    primary.start_as_standby();
    let settings = format!("database.url = \"{url}\"\nmdns.listen = [\"{}\"]\n", free_port());
    let mut mdns = Part::start(folder.path(), "mdns", "mdns", &settings);
    // There is no central, which is all that it may miss.
    mdns.until_health(|report| report.lines().all(|line| line.contains("central")));
    let mut central = Part::start(folder.path(), "central", "central", &settings);
    central.until_health(|report| report.contains("does not allow writes"));
}

#[tokio::test]
async fn reads_resume_after_a_wal_function_is_revoked() {
    let server = Postgres::start(&["fsync=off"]);
    let admin = server.client("postgres").await;
    admin.batch_execute("CREATE ROLE plain LOGIN").await.unwrap();
    let url =
        format!("postgresql://plain@{}/postgres?sslmode=disable&target_session_attrs=any", address(&server));
    let store = Store::open(&url).await.unwrap();
    let read = async || store.read(|tx| tx.query("SELECT 'x'::text AS x".into(), Vec::new())).await.map(drop);
    assert_eq!(read().await, Ok(()));
    admin.batch_execute("REVOKE EXECUTE ON FUNCTION pg_current_wal_flush_lsn() FROM PUBLIC").await.unwrap();
    let first = read().await;
    assert_eq!(read().await, Ok(()), "after {first:?}");
}

/// The store has the URL of an mdns that runs alone.
#[tokio::test]
async fn standby_is_used_only_if_it_has_all_that_was_read() {
    let primary = Postgres::start(&["fsync=off"]);
    let (lagging, current) = (primary.replica(), primary.replica());
    let run_sql = async |server: &Postgres, sql: &str| {
        server.client("postgres").await.batch_execute(sql).await.unwrap();
    };
    let hosts = format!("{},{},{}", address(&primary), address(&lagging), address(&current));
    let url = format!("postgresql://ordain@{hosts}/postgres?sslmode=disable&target_session_attrs=any");
    let store = Store::open(&url).await.unwrap();
    let has_table = async |name: &str| -> Result<bool, StoreError> {
        let sql = format!("SELECT tablename::text FROM pg_tables WHERE tablename = '{name}'");
        Ok(!store.read(|tx| tx.query(sql.into(), Vec::new())).await?.is_empty())
    };
    // The standby has all that the primary had when the store connected.
    assert_eq!(has_table("newer").await, Ok(false));
    run_sql(&primary, "CREATE TABLE older ()").await;
    lagging.until("to_regclass('older') IS NOT NULL").await;
    run_sql(&lagging, "SELECT pg_wal_replay_pause()").await;
    lagging.until("pg_get_wal_replay_pause_state() = 'paused'").await;
    run_sql(&primary, "CREATE TABLE newer ()").await;
    current.until("to_regclass('newer') IS NOT NULL").await;
    assert_eq!(has_table("newer").await, Ok(true));

    primary.stop();
    until_async("a standby to be used", async || has_table("newer").await.is_ok()).await;
    assert_eq!(has_table("newer").await, Ok(true));

    // A deletion that only a standby has shown counts too.
    primary.start_again();
    run_sql(&primary, "DROP TABLE older").await;
    current.until("to_regclass('older') IS NULL").await;
    primary.stop();
    until_async("the deletion", async || has_table("older").await == Ok(false)).await;

    current.stop();
    until_async("the lagging standby to be refused", async || {
        has_table("newer").await.unwrap_err().to_string().contains("this standby is behind")
    })
    .await;

    // It lacks the deletion, but a primary may take the database back.
    lagging.promote().await;
    until_async("the new primary to be used", async || has_table("older").await == Ok(true)).await;
}

#[tokio::test]
async fn silent_first_host_is_passed_over_and_not_tried_again() {
    let postgres = Postgres::shared();
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = postgres.database().await.replace('@', &format!("@{},", silent.local_addr().unwrap()));
    let store = Store::open(&format!("{url}&connect_timeout=2")).await.unwrap();
    store.migrate().await.unwrap();
    store.check().await.unwrap();
    silent.set_nonblocking(true).unwrap();
    assert_eq!(silent.incoming().map_while(Result::ok).count(), 1);
}

#[tokio::test]
async fn password_file_and_client_certificate_are_used() {
    let postgres = Postgres::start(&["ssl_ca_file=../ca.pem"]);
    let folder = tempfile::tempdir().unwrap();
    let passfile = folder.path().join("pgpass");
    std::fs::write(&passfile, "*:*:*:ordain:other\n127.0.0.1:*:postgres:locked:se\\:cret\n").unwrap();
    let check = async |user: &str, query: &str| {
        let url =
            format!("postgresql://{user}@127.0.0.1:{}/postgres?sslmode=require{query}", postgres.port());
        Store::open(&url).await.unwrap().check().await
    };
    assert!(check("locked", "").await.is_err());
    check("locked", &format!("&passfile={}", passfile.display())).await.unwrap();

    // The server's certificate is issued to "localhost", so it serves as the client certificate of that role.
    postgres.client("postgres").await.batch_execute("CREATE ROLE localhost LOGIN").await.unwrap();
    let file = |name| postgres.authority().with_file_name(name).display().to_string();
    assert!(check("localhost", "").await.is_err());
    check("localhost", &format!("&sslcert={}&sslkey={}", file("server.pem"), file("server.key")))
        .await
        .unwrap();
}

#[test]
fn config_check_names_the_unsupported_parameter() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("ordain.toml");
    std::fs::write(&file, "database.url = \"postgresql://u:hidden@db.example/dns?krbsrvname=pg\"\n").unwrap();
    let error = run(&["config", "check", "--config", &file.to_string_lossy()]).unwrap_err();
    assert!(
        error.contains("database.url: krbsrvname is not supported") && !error.contains("hidden"),
        "{error}"
    );
}

struct PgBouncer(Child);

impl PgBouncer {
    async fn start(folder: &Path, server: &Postgres, mode: &str, user: &str) -> (Self, SocketAddr) {
        let (at, file) = (free_port(), folder.join(format!("{mode}.ini")));
        let settings = format!(
            "[databases]\n* = host=127.0.0.1 port={} user={user}\n[pgbouncer]\nlisten_addr = 127.0.0.1\n\
             listen_port = {}\nunix_socket_dir =\nauth_type = any\npool_mode = {mode}\n",
            server.port(),
            at.port()
        );
        std::fs::write(&file, settings).unwrap();
        let mut command = Command::new("/usr/sbin/pgbouncer");
        // It refuses to run as root.
        if std::os::unix::fs::MetadataExt::uid(&file.metadata().unwrap()) == 0 {
            command.args(["--user", "postgres"]);
        }
        let bouncer = Self(command.arg("--quiet").arg(file).stdin(Stdio::null()).spawn().unwrap());
        let deadline = Instant::now() + LIMIT;
        while TcpStream::connect(at).is_err() {
            assert!(Instant::now() < deadline, "PgBouncer does not start");
            sleep(Duration::from_millis(20)).await;
        }
        (bouncer, at)
    }
}

impl Drop for PgBouncer {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test]
async fn pgbouncer_is_refused_in_transaction_mode_only() {
    let (postgres, folder) = (Postgres::shared(), tempfile::tempdir().unwrap());
    let migrate = async |mode| {
        let (_bouncer, at) = PgBouncer::start(folder.path(), postgres, mode, "ordain").await;
        let url = postgres.database().await.replace(&address(postgres).to_string(), &at.to_string());
        Store::open(&url).await.unwrap().migrate().await
    };
    assert_eq!(migrate("session").await, Ok(()));
    let refused = migrate("transaction").await;
    assert!(
        matches!(&refused, Err(StoreError::Unavailable { reason }) if reason.contains("pool_mode = session")),
        "{refused:?}"
    );
}

#[tokio::test]
async fn doctor_says_what_a_fail_over_loses_to_a_plain_role_behind_pgbouncer() {
    let (primary, folder) = (Postgres::start(&["fsync=off"]), tempfile::tempdir().unwrap());
    let admin = primary.client("postgres").await;
    let run_sql = async |sql: &str| admin.batch_execute(sql).await.unwrap();
    run_sql("CREATE ROLE plain LOGIN").await;
    run_sql("CREATE DATABASE dns OWNER plain").await;
    let (_bouncer, at) = PgBouncer::start(folder.path(), &primary, "session", "plain").await;
    let file = folder.path().join("ordain.toml");
    std::fs::write(&file, format!("database.url = \"postgresql://plain@{at}/dns?sslmode=disable\"\n"))
        .unwrap();
    let doctor = || {
        let mut command = Command::new(program());
        command.args(["doctor", "--services", "mdns", "--config"]).arg(&file).current_dir(folder.path());
        Diagnosis::of(&mut command)
    };
    doctor().skips("fail-over", "no standby is connected");
    primary.set("synchronous_commit", "off").await;
    doctor().finds("fail-over", "a crash of PostgreSQL can lose acknowledged changes", "set it to on");
    primary.set("synchronous_commit", "on").await;

    let standby = primary.replica();
    primary.until("EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming')").await;
    doctor()
        .finds("fail-over", "synchronous_standby_names is empty", "synchronous_mode")
        .skips("standby", "GRANT pg_monitor TO plain");

    run_sql("SELECT pg_create_physical_replication_slot('standby')").await;
    standby.set("primary_slot_name", "standby").await;
    primary.until("EXISTS (SELECT FROM pg_replication_slots WHERE active AND restart_lsn IS NOT NULL)").await;
    primary.set("synchronous_standby_names", "*").await;
    doctor().passes("fail-over", "loses no acknowledged change").passes("standby", "walreceiver lacks ");

    run_sql("GRANT pg_monitor TO plain").await;
    doctor().passes("standby", "walreceiver (sync) lacks ");

    standby.stop();
    primary.until("NOT EXISTS (SELECT FROM pg_stat_replication)").await;
    doctor().finds("fail-over", "writes wait", "start a standby");
    primary.set("synchronous_commit", "local").await;
    doctor().finds("fail-over", "synchronous_commit is local", "set it to on");
}

#[tokio::test]
async fn backslash_is_no_escape_whatever_the_database_says() {
    let url = Postgres::shared().database().await;
    let name = url.split(['/', '?']).nth(3).unwrap();
    let setting = format!("ALTER DATABASE {name} SET standard_conforming_strings = off");
    Postgres::shared().client(name).await.batch_execute(&setting).await.unwrap();
    let store = Store::open(&url).await.unwrap();
    let mut rows = store.read(|tx| tx.query(r"SELECT '\n' AS text".into(), Vec::new())).await.unwrap();
    assert_eq!(rows[0].text("text").unwrap(), r"\n");
}

/// A healthy host that takes over a second to accept a connection is avoided too, so this test must run alone.
mod latency {
    use super::*;

    #[tokio::test]
    async fn random_order_uses_every_host_but_avoids_a_silent_one() {
        let (one, other) = (Postgres::shared(), Postgres::start(&[]));
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let hosts = format!("{},{},{}", silent.local_addr().unwrap(), address(one), address(&other));
        // After a second of silence the next host is tried. A timeout at that same moment would start the third
        // host too, and the slower of the two healthy hosts would then be avoided for a minute.
        let query = "sslmode=disable&connect_timeout=60&load_balance_hosts=random";
        let store = Store::open(&format!("postgresql://ordain@{hosts}/postgres?{query}")).await.unwrap();
        let mut ports = std::collections::BTreeSet::new();
        for _ in 0..30 {
            let sql = "SELECT current_setting('port') AS port, pg_backend_pid()::text AS pid";
            let mut row = store.read(|tx| tx.query(sql.into(), Vec::new())).await.unwrap().remove(0);
            let port: u16 = row.text("port").unwrap().parse().unwrap();
            ports.insert(port);
            // Ends the session, so that the next query needs a new one.
            let admin = if port == one.port() { one } else { &other }.client("postgres").await;
            let end = format!("SELECT pg_terminate_backend({}, 5000)", row.text("pid").unwrap());
            admin.batch_execute(&end).await.unwrap();
        }
        assert_eq!(ports, [one.port(), other.port()].into());
        silent.set_nonblocking(true).unwrap();
        assert!(silent.incoming().map_while(Result::ok).count() <= 1);
    }
}
