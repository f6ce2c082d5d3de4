//! Runs central on a given database, with a fake worker that accepts every publish request.

use std::collections::BTreeMap;
use std::sync::Arc;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::recordsets::CreateRecordset;
use ordain::actors::central::api::zones::CreateZone;
use ordain::actors::worker::api::{PublishZone, Worker};
use ordain::internal::actors::central::{CentralDependencies, CentralService};
use ordain::internal::transport::{Executor, Host, HostConfig, Serving};
use ordain::transport::{Cx, Fake, Faked, Fault, Service as _, ServiceRef, Transport, TransportExt as _};
use ordain_config::{CentralConfig, Settings};
use ordain_domain::auth::identity::Identity;
use ordain_domain::auth::policy::{Policy, PolicyInForce};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{NsRecordId, PoolId, ProjectId, ZoneId};
use ordain_domain::pool::{NsRecord, Pool};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_runtime::clock::Clock;
use ordain_store::repo::pools;
use ordain_store::repo::zones;
use ordain_store::{Store, StoreError};

use super::wait::LIMIT;

pub(crate) struct Rig {
    pub(crate) central: ServiceRef<Central>,
    pub(crate) store: Store,
    _mounted: (Serving, Faked),
}

pub(crate) async fn rig(store: Store, transport: Arc<dyn Transport>, config: CentralConfig) -> Rig {
    store.migrate().await.unwrap();
    let clock = Clock::following_tokio(Timestamp::from_micros(1_795_394_590_000_000));
    let (pool, now) = (&pool(clock.now()), clock.now());
    let made: Result<Pool, StoreError> =
        store.transact(|tx| Box::pin(async move { pools::put(tx, pool, now).await })).await;
    made.unwrap();
    let worker = Fake::<Worker>::on(|_: PublishZone| Ok(())).mount(&*transport).await.unwrap();
    let policy = PolicyInForce::new(Policy::defaults().unwrap());
    let mut settings = Settings::default();
    settings.central = config;
    let dependencies = CentralDependencies::new(store.clone(), clock, policy.into(), transport.service_ref());
    let state = CentralService::from_settings(&settings, dependencies);
    let routes = CentralService::routes();
    let inbox = Host::start(Arc::new(state), routes, HostConfig::default(), &Executor::current().unwrap());
    let serving = transport.serve(Central::endpoint(), inbox).await.unwrap();
    Rig { central: transport.service_ref(), store, _mounted: (serving, worker) }
}

fn pool(now: Timestamp) -> Pool {
    let hostname = name("ns1.example.net.");
    Pool {
        id: PoolId::DEFAULT,
        project_id: None,
        name: "default".to_owned(),
        description: None,
        attributes: BTreeMap::new(),
        ns_records: vec![NsRecord { id: NsRecordId::random(), hostname, priority: 1 }],
        nameservers: Vec::new(),
        targets: Vec::new(),
        also_notifies: Vec::new(),
        version: 0,
        created_at: now,
        updated_at: None,
    }
}

pub(crate) fn name(text: &str) -> Name {
    Name::parse(text).unwrap()
}

pub(crate) fn member(project: &str) -> Cx {
    let roles = vec!["member".to_owned(), "reader".to_owned()];
    let identity = Identity { project: Some(ProjectId::new(project)), roles, ..Identity::default() };
    Cx::new(identity, LIMIT)
}

pub(crate) fn new_zone(zone: &str) -> CreateZone {
    CreateZone {
        name: name(zone),
        kind: ZoneKind::Primary,
        email: Some("admin@example.org".to_owned()),
        ttl: None,
        description: None,
        attributes: BTreeMap::new(),
        masters: Vec::new(),
    }
}

pub(crate) fn new_set(zone: &Zone, label: &str, records: usize) -> CreateRecordset {
    CreateRecordset {
        zone_id: zone.id,
        name: name(&format!("{label}.{}", zone.name)),
        kind: RecordType::A,
        ttl: None,
        description: None,
        records: (0..records).map(|n| format!("192.0.2.{n}")).collect(),
    }
}

pub(crate) async fn stored(store: &Store, id: ZoneId) -> Option<Zone> {
    let found: Result<_, StoreError> =
        store.read(|tx| Box::pin(async move { zones::get_any(tx, id).await })).await;
    found.unwrap()
}

pub(crate) fn refused_as(kind: &str, outcomes: &[Result<(), Fault>]) -> usize {
    let refused: Vec<_> = outcomes.iter().filter_map(|outcome| outcome.as_ref().err()).collect();
    assert!(refused.iter().all(|fault| fault.kind == kind), "{refused:?}");
    refused.len()
}
