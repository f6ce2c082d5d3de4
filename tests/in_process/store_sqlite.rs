//! The store contract on SQLite, in memory and on disk, and SQLite-specific guarantees.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use ordain_domain::ids::TaskId;
use ordain_domain::time::Timestamp;
use ordain_store::repo::{idempotency, imports};
use ordain_store::{Connections, Mode, Store, StoreError};
use tokio::time::Instant;

use crate::suites::store::{Bench, Rig};

async fn open(path: &Path) -> Store {
    Store::open(&format!("sqlite:{}", path.display())).await.unwrap()
}

async fn in_memory() -> Bench {
    Bench::new(Store::open("sqlite::memory:").await.unwrap())
}

async fn in_a_file() -> Bench {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("new/folder/ordain.db");
    let store = open(&path).await;
    Bench::new(store).lasting(
        move || {
            let path = path.clone();
            async move { open(&path).await }
        },
        folder,
    )
}

crate::store_suite!(sqlite_in_memory, Rig::new(in_memory));
crate::store_suite!(sqlite_in_a_file, Rig::new(in_a_file));

#[tokio::test]
async fn in_memory_databases_are_isolated() {
    let (one, other) = (in_memory().await.store, in_memory().await.store);
    one.migrate().await.unwrap();
    assert_eq!(one.schema_version().await.unwrap(), Some(Store::latest_version()));
    assert_eq!(other.schema_version().await.unwrap(), None);
}

#[tokio::test]
async fn invalid_url_error_omits_password() {
    for url in ["", "sqlite:", "postgresql://user:secret@/db", "mysql://user:secret@host/db", "/tmp/file.db"]
    {
        let error = Store::open(url).await.unwrap_err();
        assert!(!error.to_string().contains("secret"), "{error}");
    }
}

#[tokio::test]
async fn non_database_file_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("notes.txt");
    std::fs::write(&path, "not a database ".repeat(100)).unwrap();
    assert!(Store::open(&format!("sqlite:{}", path.display())).await.is_err());
}

#[tokio::test]
async fn few_large_rows_lead_to_a_checkpoint() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(&folder.path().join("ordain.db")).await;
    store.migrate().await.unwrap();
    let (task, body, now) = (TaskId::random(), &vec![1; 1 << 20], Timestamp::from_micros(1));
    for part in 0..48 {
        store.transact(|tx| Box::pin(imports::add_part(tx, task, part, body, now))).await.unwrap();
    }
    let wal = std::fs::metadata(folder.path().join("ordain.db-wal")).unwrap().len();
    assert!(wal < 40 << 20, "{wal}");
}

#[tokio::test(start_paused = true)]
async fn paused_clock_waits_for_database() {
    let store = in_memory().await.store;
    store.migrate().await.unwrap();
    let claims = async {
        for n in 0..50 {
            let key = &format!("{n}");
            let claimed: Result<bool, StoreError> = store
                .transact(|tx| Box::pin(idempotency::settle(tx, key, "", Timestamp::from_micros(1))))
                .await;
            assert!(claimed.unwrap());
        }
    };
    tokio::time::timeout(Duration::from_millis(1), claims).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn connection_limit_and_timeout_are_enforced() {
    for (readers, mode) in [(1, Mode::Read), (3, Mode::Read), (3, Mode::Write)] {
        let acquire_timeout = Duration::from_secs(7);
        let store = Store::open_with(
            "sqlite::memory:",
            Connections { readers, patience: acquire_timeout, ..Connections::default() },
        )
        .await
        .unwrap();
        let most = if mode == Mode::Read { readers } else { 1 };
        let mut taken = Vec::new();
        for _ in 0..most {
            taken.push(store.begin(mode).await.unwrap());
        }
        let begun = Instant::now();
        let refused = store.begin(mode).await.err().unwrap();
        assert!(matches!(refused, StoreError::Unavailable { .. }), "{refused}");
        assert_eq!(begun.elapsed().as_secs(), 7);
        taken.pop();
        assert!(store.begin(mode).await.is_ok());
    }
}

/// Environment variable with the database path that the child process writes to until it is killed.
const WRITES_TO: &str = "STORE_SUITE_FILE";

/// Every commit acknowledged to a killed process is durable.
#[test]
fn a_commit_survives_a_kill() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    // The child process runs this same test.
    if let Some(path) = std::env::var_os(WRITES_TO) {
        return runtime.block_on(write_until_killed(Path::new(&path)));
    }
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ordain.db");
    let (_crate, name) = std::any::type_name_of_val(&a_commit_survives_a_kill).split_once("::").unwrap();
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", name, "--nocapture"])
        .env(WRITES_TO, &path)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines().map_while(Result::ok);
    let committed: Vec<_> = lines.filter(|l| l.starts_with("committed-")).take(200).collect();
    child.kill().unwrap();
    child.wait().unwrap();
    assert_eq!(committed.len(), 200);
    runtime.block_on(async {
        let store = open(&path).await;
        for key in &committed {
            let again: Result<bool, StoreError> = store
                .transact(|tx| Box::pin(idempotency::settle(tx, key, "", Timestamp::from_micros(1))))
                .await;
            assert!(!again.unwrap(), "{key} is lost");
        }
    });
}

async fn write_until_killed(path: &Path) {
    let store = open(path).await;
    store.migrate().await.unwrap();
    for n in 0_u64.. {
        let key = &format!("committed-{n}");
        let claimed: Result<bool, StoreError> =
            store.transact(|tx| Box::pin(idempotency::settle(tx, key, "", Timestamp::from_micros(1)))).await;
        assert!(claimed.unwrap());
        println!("\n{key}");
    }
}
