//! Tests of removals that race with a new zone of the same name.

use std::collections::BTreeMap;

use futures::FutureExt as _;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::status::Progress;
use ordain_domain::zone::{SoaTimers, Zone, ZoneKind};
use ordain_store::repo::zones;
use ordain_store::{Store, StoreError};

use super::*;
use crate::actors::worker::backends::{FakeBackend, Script};

async fn store() -> Store {
    let store = Store::open("sqlite::memory:").await.unwrap();
    store.migrate().await.unwrap();
    store
}

fn spec() -> ZoneSpec {
    ZoneSpec { id: ZoneId::random(), name: Name::parse("example.org.").unwrap() }
}

async fn create(store: &Store, pool_id: PoolId, progress: Progress) -> ZoneSpec {
    let spec = spec();
    let at = Timestamp::from_micros(1);
    let zone = &Zone {
        id: spec.id,
        pool_id,
        project_id: None,
        name: spec.name.clone(),
        kind: ZoneKind::Primary,
        email: "admin@example.org".to_owned(),
        description: None,
        ttl: Ttl::new(3600).unwrap(),
        timers: SoaTimers { refresh: 3600, retry: 600, expire: 86400, minimum: 3600 },
        serial: Serial::new(1),
        progress,
        shared: false,
        attributes: BTreeMap::new(),
        masters: Vec::new(),
        parent_id: None,
        recordset_count: 0,
        record_count: 0,
        hard_delete: false,
        version: 1,
        created_at: at,
        updated_at: None,
        transferred_at: None,
        published_at: None,
    };
    let inserted: Result<(), StoreError> =
        store.transact(|tx| Box::pin(async move { zones::insert(tx, zone, at).await })).await;
    inserted.unwrap();
    spec
}

#[tokio::test]
async fn removes_zone_without_successor() {
    let (store, backend, zone) = (store().await, FakeBackend::default(), spec());
    let central = CentralClient::over(&store);
    backend.ensure_zone(&zone).await.unwrap();
    create(&store, PoolId::random(), Progress::created()).await;
    create(&store, PoolId::DEFAULT, Progress::created().deleting()).await;
    let mut removal = Removal::new(zone.clone(), PoolId::DEFAULT, false);
    assert_eq!(removal.attempt(&central, &backend, Adoption::Listed).await, Ok(()));
    assert!(!backend.has(&zone.name), "zones in other pools or being deleted are not successors");
}

#[tokio::test]
async fn late_removal_is_skipped() {
    let (store, backend, zone) = (store().await, FakeBackend::default(), spec());
    let central = CentralClient::over(&store);
    backend.ensure_zone(&zone).await.unwrap();
    create(&store, PoolId::DEFAULT, Progress::created()).await;
    let mut removal = Removal::new(zone.clone(), PoolId::DEFAULT, false);
    assert_eq!(removal.attempt(&central, &backend, Adoption::Listed).await, Ok(()));
    assert!(backend.has(&zone.name));
    assert_eq!(backend.calls(), 1);
}

#[tokio::test]
async fn late_removal_of_an_undeleted_zone_is_skipped() {
    let (store, backend) = (store().await, FakeBackend::default());
    let zone = create(&store, PoolId::DEFAULT, Progress::created().deleting().undeleted()).await;
    backend.ensure_zone(&zone).await.unwrap();
    let mut removal = Removal::new(zone.clone(), PoolId::DEFAULT, false);
    assert_eq!(removal.attempt(&CentralClient::over(&store), &backend, Adoption::Listed).await, Ok(()));
    assert!(backend.has(&zone.name));
}

#[tokio::test]
async fn racing_removal_restores_the_successor() {
    let (store, backend, zone) = (store().await, FakeBackend::default(), spec());
    let central = CentralClient::over(&store);
    backend.ensure_zone(&zone).await.unwrap();
    backend.follow(Script::Hang);
    let mut removal = Removal::new(zone.clone(), PoolId::DEFAULT, false);
    let mut attempt = Box::pin(removal.attempt(&central, &backend, Adoption::Listed));
    while backend.calls() < 2 {
        assert!((&mut attempt).now_or_never().is_none());
        tokio::task::yield_now().await;
    }
    create(&store, PoolId::DEFAULT, Progress::created()).await;
    backend.follow(Script::Obey);
    assert_eq!(attempt.await, Ok(()));
    assert!(backend.has(&zone.name));
}

#[tokio::test]
async fn retry_after_failed_attempt_restores_the_successor() {
    let (store, backend, zone) = (store().await, FakeBackend::default(), spec());
    let central = CentralClient::over(&store);
    backend.follow(Script::Fail(BackendError::Unreachable { reason: "silence".to_owned() }));
    let mut removal = Removal::new(zone.clone(), PoolId::DEFAULT, false);
    assert!(removal.attempt(&central, &backend, Adoption::Listed).await.is_err());
    create(&store, PoolId::DEFAULT, Progress::created()).await;
    backend.follow(Script::Obey);
    assert_eq!(removal.attempt(&central, &backend, Adoption::Listed).await, Ok(()));
    assert!(backend.has(&zone.name));
}
