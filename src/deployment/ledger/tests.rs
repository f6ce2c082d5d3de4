//! Tests of a host's ledger against databases that have gone back.

use std::os::unix::fs::PermissionsExt as _;

use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigKey, TsigScope, TsigSecret};
use ordain_domain::dnssec::lifecycle::{Lifecycle, Moment, Policy};
use ordain_domain::dnssec::start::Start;
use ordain_domain::ids::{PoolId, TsigKeyId};
use ordain_domain::pool::Pool;
use ordain_domain::zone::Zone;
use ordain_domain::zone::generation::Generation;
use ordain_runtime::clock::Clock;
use ordain_store::fixtures::{at, pool, project, zone};
use ordain_store::repo::admin::{secrets, tsig_keys};
use ordain_store::repo::dnssec::{self, State};
use ordain_store::repo::ownership::shares;
use ordain_store::repo::{pools, zones};
use ordain_store::value::args;
use ordain_store::{Store, Vault};
use tempfile::TempDir;
use uuid::Uuid;

use super::{Applied, FILE_NAME, LedgerError, LedgerFile};
use crate::actors::central::ledger::enforce_for_zone;

const ID: &str = "deployment";

struct Host {
    file: LedgerFile,
    folder: TempDir,
}

impl Host {
    async fn following(store: &Store) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut host = Self { file: LedgerFile::new(folder.path()), folder };
        host.file.follow(store, ID).await.unwrap();
        host
    }

    async fn apply(&mut self, store: &Store) -> Applied {
        self.file.apply(store, ID, Clock::system()).await.unwrap()
    }
}

async fn empty() -> Store {
    let store = Store::open("sqlite::memory:").await.unwrap();
    store.migrate().await.unwrap();
    store
}

fn key() -> TsigKey {
    TsigKey {
        id: TsigKeyId::random(),
        name: "key".into(),
        algorithm: TsigAlgorithm::HmacSha256,
        secret: TsigSecret::new("hunter1"),
        scope: TsigScope::Pool,
        resource_id: PoolId::DEFAULT.uuid(),
        version: 1,
        created_at: at(1),
        updated_at: None,
    }
}

async fn with_key(key: &TsigKey) -> Store {
    let store = empty().await;
    store.transact(|tx| Box::pin(tsig_keys::insert(tx, key))).await.unwrap();
    store
}

async fn secret(store: &Store, id: TsigKeyId) -> String {
    let key = store.read(|tx| Box::pin(tsig_keys::get(tx, id))).await.unwrap();
    key.unwrap().secret.reveal().to_owned()
}

async fn replace_secret(store: &Store, id: TsigKeyId, secret: &str) {
    let sql = "UPDATE tsig_keys SET secret = $1, version = version + 1 WHERE id = $2";
    store.transact(|tx| Box::pin(tx.run(sql, args![secret, id]))).await.unwrap();
}

#[tokio::test]
async fn newest_secret_wins_whichever_host_comes_first() {
    let key = key();
    let lost = with_key(&key).await;
    replace_secret(&lost, key.id, "hunter2").await;
    let mut old = Host::following(&lost).await;
    replace_secret(&lost, key.id, "hunter3").await;
    let mut new = Host::following(&lost).await;

    let restored = with_key(&key).await;
    let raise = "INSERT INTO database_mark (id, lowest, goes_back) VALUES (1, 1000, FALSE)";
    restored.transact(|tx| Box::pin(tx.run(raise, args![]))).await.unwrap();
    // An older database takes nothing from a file.
    new.file.follow(&restored, ID).await.unwrap();
    assert_eq!(new.file.apply(&restored, "other", Clock::system()).await.unwrap(), Applied::default());
    assert_eq!(old.apply(&restored).await.changes.len(), 1);
    old.file.follow(&restored, ID).await.unwrap();
    assert_eq!(new.apply(&restored).await.changes.len(), 1);
    assert_eq!(secret(&restored, key.id).await, "hunter3");
    assert_eq!(new.apply(&restored).await, Applied::default());

    // The old host learns of what the other has merged.
    old.file.follow(&restored, ID).await.unwrap();
    assert_eq!(old.apply(&restored).await, Applied::default());
    let again = empty().await;
    old.apply(&again).await;
    assert_eq!(secret(&again, key.id).await, "hunter3");
}

#[tokio::test]
async fn owner_and_end_of_a_share_are_enforced() {
    let (one, share, guest) = (&zone("one.example."), Uuid::from_u128(1), &project("guest"));
    let (lost, restored, owner) = (empty().await, empty().await, &project("p1"));
    for store in [&lost, &restored] {
        store.transact(|tx| Box::pin(zones::insert(tx, one, at(1)))).await.unwrap();
        store.transact(|tx| Box::pin(shares::insert(tx, share, one.id, owner, guest, at(1)))).await.unwrap();
    }
    for sql in ["DELETE FROM shares", "UPDATE zones SET project_id = 'heir'"] {
        lost.transact(|tx| Box::pin(tx.run(sql, args![]))).await.unwrap();
    }
    let Applied { changes, failures } = Host::following(&lost).await.apply(&restored).await;
    assert_eq!(
        changes,
        ["the share of one.example. with guest stays revoked", "one.example. stays with its new owner heir"]
    );
    assert!(failures.is_empty(), "{failures:?}");
    let found = restored.read(|tx| Box::pin(zones::get_any(tx, one.id))).await.unwrap().unwrap();
    assert_eq!((found.project_id, found.shared), (Some(project("heir")), false));
}

#[tokio::test]
async fn empty_database_gets_its_pool_and_a_recovered_zone_its_keys() {
    let (lost, default) = (empty().await, &pool("default"));
    let one = &Zone { pool_id: default.id, ..zone("one.example.") };
    let moment =
        Moment { now: at(1), zone: one.id, generation: Generation::FIRST, policy: Policy::default() };
    let state = &State::new(Lifecycle::start(Start::default(), &moment).unwrap());
    lost.transact(|tx| Box::pin(pools::put(tx, default, at(1)))).await.unwrap();
    lost.transact(|tx| Box::pin(zones::insert(tx, one, at(1)))).await.unwrap();
    lost.transact(|tx| Box::pin(dnssec::put(tx, one.id, state, None))).await.unwrap();

    let restored = empty().await;
    let applied = Host::following(&lost).await.apply(&restored).await;
    assert_eq!(applied.changes, ["the pool default keeps its newest definition"]);
    let found = restored.read(|tx| Box::pin(pools::get(tx, default.id))).await.unwrap().unwrap();
    assert_eq!((&found.targets, &found.nameservers), (&default.targets, &default.nameservers));

    restored.transact(|tx| Box::pin(zones::insert(tx, one, at(2)))).await.unwrap();
    restored.transact(|tx| Box::pin(enforce_for_zone(tx, one.id, at(2)))).await.unwrap();
    let keys = restored.read(|tx| Box::pin(dnssec::secrets(tx, one.id))).await.unwrap();
    assert!(!keys.is_empty());
    assert_eq!(keys, lost.read(|tx| Box::pin(dnssec::secrets(tx, one.id))).await.unwrap());
}

#[tokio::test]
async fn fact_that_cannot_be_enforced_stops_no_other() {
    let (lost, restored) = (empty().await, empty().await);
    let pools: [(&Store, Pool); 3] =
        [(&lost, pool("taken")), (&lost, pool("free")), (&restored, pool("taken"))];
    for (store, pool) in &pools {
        store.transact(|tx| Box::pin(pools::put(tx, pool, at(1)))).await.unwrap();
    }
    let Applied { changes, failures } = Host::following(&lost).await.apply(&restored).await;
    assert_eq!(changes, ["the pool free keeps its newest definition"]);
    assert!(matches!(failures.as_slice(), [failure] if failure.contains("pools_name")), "{failures:?}");
}

#[tokio::test]
async fn file_is_private_and_keeps_no_plain_secret_after_a_seal() {
    let store = with_key(&key()).await;
    let mut host = Host::following(&store).await;
    let path = host.folder.path().join(FILE_NAME);
    let has_secret = || String::from_utf8_lossy(&std::fs::read(&path).unwrap()).contains("hunter1");
    assert!(has_secret() && path.metadata().unwrap().permissions().mode() & 0o777 == 0o600);
    let store = store.with_vault(Vault::new([("a".to_owned(), [1; 32])]));
    store.transact(|tx| Box::pin(secrets::seal_readable(tx))).await.unwrap();
    host.file.follow(&store, ID).await.unwrap();
    assert!(!has_secret());
}

#[tokio::test]
async fn damaged_file_is_written_again_and_a_later_version_is_left_alone() {
    let store = with_key(&key()).await;
    let mut host = Host::following(&store).await;
    let path = host.folder.path().join(FILE_NAME);
    std::fs::write(&path, [7; 8192]).unwrap();
    assert_eq!(host.apply(&store).await.failures.len(), 1);
    host.file.follow(&store, ID).await.unwrap_err();
    host.file.follow(&store, ID).await.unwrap();
    assert_eq!(host.file.facts(ID).await.unwrap().len(), 1);

    rusqlite::Connection::open(&path).unwrap().execute_batch("PRAGMA user_version = 2").unwrap();
    let refused = LedgerFile::new(host.folder.path()).follow(&store, ID).await;
    assert!(matches!(refused, Err(LedgerError::File { is_damaged: false, .. })) && path.exists());
}
