//! Tests of propagation, with in-memory name servers and a paused clock.

mod adoption;
mod deletion;
mod failover;
mod nsd;
mod transfer_requests;

use std::collections::BTreeMap;

use futures::FutureExt as _;
use hickory_proto::rr::rdata::SOA;
use hickory_proto::rr::{Name as WireName, RData};
use ordain_config::{Settings, WorkerConfig};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::{AlsoNotifyId, NameserverId, PoolId, TargetId};
use ordain_domain::pool::{AlsoNotify, Nameserver, Pool, Target};
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use ordain_store::fixtures;
use ordain_store::repo::{versions, zones};
use ordain_store::{Store, StoreError};
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::*;
use crate::actors::worker::backends::pool_cache::PoolCache;
use crate::actors::worker::backends::{Backend, Backends, Effect, FakeBackend, Script};
use crate::actors::worker::central_client::CentralClient;
use crate::actors::worker::propagate::master_health::MasterHealth;
use crate::actors::worker::propagate::tsig::SignerCache;
use crate::dns::fake_server::{FakeNet, FakeServer, ServerBehaviour, TransferSource};

/// Transfer source whose zones contain only an SOA record.
#[derive(Default)]
struct Primary(Mutex<BTreeMap<Name, u32>>);

#[async_trait::async_trait]
impl TransferSource for Primary {
    async fn transfer(&self, zone: &Name) -> Option<Vec<Record>> {
        let serial = *self.0.lock().get(zone)?;
        let name = WireName::from_ascii(zone.as_str()).unwrap();
        let soa = SOA::new(name.clone(), name.clone(), serial, 1, 1, 1, 1);
        Some(vec![Record::from_rdata(name, 60, RData::SOA(soa))])
    }
}

/// One zone in a pool whose name servers are also its targets.
struct Fixture {
    primary: Arc<Primary>,
    net: FakeNet,
    store: Store,
    ctx: Arc<PropagationContext>,
    pool_cache: PoolCache,
    pool: Pool,
    zone: ZoneSpec,
}

fn addr(number: usize) -> HostPort {
    HostPort::new(format!("192.0.2.{number}"), 53)
}

impl Fixture {
    async fn new(servers: usize, change: impl FnOnce(&mut WorkerConfig)) -> Self {
        let primary = Arc::new(Primary::default());
        let net = FakeNet::new(Arc::clone(&primary) as Arc<dyn TransferSource>);
        let mut config = Settings::default().worker;
        change(&mut config);
        let store = Store::open("sqlite::memory:").await.unwrap();
        store.migrate().await.unwrap();
        let ctx = Arc::new(PropagationContext {
            signers: SignerCache::new(CentralClient::over(&store), Clock::system()),
            masters: MasterHealth::default(),
            accepted_keys: Default::default(),
            central: CentralClient::over(&store),
            exchange: Arc::new(net.clone()),
            config,
            threshold_wait: Duration::ZERO,
            tasks: TaskTracker::new(),
            stop: CancellationToken::new(),
        });
        let target = |number| Target {
            id: TargetId::random(),
            driver: "fake".to_owned(),
            description: None,
            masters: Vec::new(),
            options: [("host".to_owned(), addr(number).host)].into(),
            tsigkey_id: None,
        };
        let nameserver =
            |number| Nameserver { id: NameserverId::random(), at: addr(number), tsigkey_id: None };
        let pool = Pool {
            id: PoolId::DEFAULT,
            project_id: None,
            name: "default".to_owned(),
            description: None,
            attributes: BTreeMap::new(),
            ns_records: Vec::new(),
            nameservers: (0..servers).map(nameserver).collect(),
            targets: (0..servers).map(target).collect(),
            also_notifies: Vec::new(),
            version: 1,
            created_at: Timestamp::default(),
            updated_at: None,
        };
        let pool_cache = PoolCache::new(Backends::default().with_fake_net(net.clone()));
        let stored = &fixtures::zone("example.org.");
        let storing = store.transact(|tx| Box::pin(zones::insert(tx, stored, Timestamp::default())));
        Result::<(), StoreError>::unwrap(storing.await);
        let zone = ZoneSpec { id: stored.id, name: stored.name.clone() };
        Self { primary, net, store, ctx, pool_cache, pool, zone }
    }

    fn server(&self, number: usize) -> FakeServer {
        self.net.server(&addr(number))
    }

    fn bound_pool(&self) -> Arc<BoundPool> {
        self.pool_cache.put(self.pool.clone(), None)
    }

    fn publish(&self, serial: u32) {
        self.primary.0.lock().insert(self.zone.name.clone(), serial);
    }

    /// Publishes a version and starts its propagation.
    fn begin(&self, generation: u64, serial: u32) -> Propagation {
        self.publish(serial);
        let version = (Generation::new(generation), Serial::new(serial));
        Propagation::for_version(
            Arc::clone(&self.ctx),
            self.bound_pool(),
            self.zone.clone(),
            version,
            None,
            PushAction::Ensure,
        )
    }

    /// Propagates a deletion, during which the database has the zone as being deleted.
    async fn delete(&self, generation: u64) -> Vec<(u64, Outcome)> {
        let (ctx, zone, generation) = (Arc::clone(&self.ctx), self.zone.clone(), Generation::new(generation));
        self.set_action("DELETE").await;
        let reports =
            all(&mut Propagation::for_deletion(ctx, self.bound_pool(), zone, generation, false, true)).await;
        self.set_action("CREATE").await;
        reports
    }

    async fn set_action(&self, action: &str) {
        let sql = "UPDATE zones SET action = $1";
        self.store.transact(|tx| Box::pin(tx.run(sql, vec![action.into()]))).await.unwrap();
    }

    /// Marks the zone as deleted in the database.
    async fn forget_zone(&self) {
        let (id, now) = (self.zone.id, Timestamp::default());
        let removing = self.store.transact(|tx| {
            Box::pin(async move {
                let zone = zones::get_any(tx, id).await?.unwrap();
                zones::mark_gone(tx, &zone, now).await
            })
        });
        Result::<(), StoreError>::unwrap(removing.await);
    }

    /// Propagates the first version to all servers.
    async fn settled(&self) {
        assert_eq!(all(&mut self.begin(1, 10)).await, [(1, Outcome::Propagated)]);
    }
}

async fn all(propagation: &mut Propagation) -> Vec<(u64, Outcome)> {
    let mut reports = Vec::new();
    while let Some(report) = propagation.next_report().await {
        reports.push((report.generation.number(), report.outcome));
    }
    reports
}

#[tokio::test(start_paused = true)]
async fn new_zone_propagates_within_milliseconds() {
    let fx = Fixture::new(2, |_| {}).await;
    let start = Instant::now();
    let mut propagation = fx.begin(1, 10);
    assert_eq!(all(&mut propagation).await, [(1, Outcome::Propagated)]);
    assert!(start.elapsed() < Duration::from_millis(20), "{:?}", start.elapsed());
    assert_eq!(propagation.answers(), [Answer::Serial(Serial::new(10)); 2]);
}

#[tokio::test(start_paused = true)]
async fn notify_reaches_all_recipients() {
    let mut fx = Fixture::new(1, |_| {}).await;
    fx.settled().await;
    fx.pool.nameservers.push(Nameserver { id: NameserverId::random(), at: addr(7), tsigkey_id: None });
    fx.pool.also_notifies.push(AlsoNotify { id: AlsoNotifyId::random(), at: addr(8) });
    fx.pool.version += 1;
    for number in [7, 8] {
        fx.server(number).add_zone(&fx.zone.name);
    }
    assert_eq!(all(&mut fx.begin(2, 11)).await, [(2, Outcome::Propagated)]);
    for number in [0, 7, 8] {
        let notified_zones: Vec<Name> =
            fx.server(number).notified().into_iter().map(|(zone, _)| zone).collect();
        assert!(notified_zones.contains(&fx.zone.name), "server {number}");
    }
}

#[tokio::test(start_paused = true)]
async fn unresponsive_server_fails_at_the_deadline() {
    let fx = Fixture::new(2, |_| {}).await;
    fx.settled().await;
    fx.server(1).behave(ServerBehaviour::Silent);
    let start = Instant::now();
    assert_eq!(all(&mut fx.begin(2, 11)).await, [(2, Outcome::Failed)]);
    assert_eq!(start.elapsed(), fx.ctx.config.propagation_timeout);
}

#[tokio::test(start_paused = true)]
async fn lagging_server_is_notified_again() {
    let fx = Fixture::new(2, |_| {}).await;
    fx.settled().await;
    // The server acknowledges NOTIFY but cannot transfer yet. Only a second NOTIFY makes it retry.
    fx.server(1).lag(Duration::from_secs(3600));
    let mut propagation = fx.begin(2, 11);
    assert!(timeout(Duration::from_secs(1), propagation.next_report()).await.is_err());
    fx.server(1).lag(Duration::ZERO);
    assert_eq!(all(&mut propagation).await, [(2, Outcome::Propagated)]);
}

#[tokio::test(start_paused = true)]
async fn push_continues_after_threshold_is_met() {
    let fx = Fixture::new(2, |config| config.threshold_percentage = 50).await;
    fx.server(1).behave(ServerBehaviour::Silent);
    let mut propagation = fx.begin(1, 10);
    let report = propagation.next_report().await.unwrap();
    assert_eq!(report.outcome, Outcome::Propagated);
    assert!(propagation.is_decided());
    assert!(!fx.server(1).has_zone(&fx.zone.name));

    fx.server(1).behave(ServerBehaviour::Normal);
    assert_eq!(propagation.next_report().await, None);
    assert!(fx.server(1).has_zone(&fx.zone.name));
}

#[tokio::test(start_paused = true)]
async fn threshold_applies_only_after_its_wait_and_names_the_server_left_behind() {
    for (behaviour, lag, seconds, problem) in [
        (ServerBehaviour::Normal, 0, 0, None),
        (ServerBehaviour::Normal, 1, 1, None),
        (ServerBehaviour::Normal, 30, 3, Some("still has serial 10")),
        (ServerBehaviour::Silent, 0, 3, Some("does not answer")),
    ] {
        let mut fx = Fixture::new(3, |config| {
            config.threshold_percentage = 50;
            // As in a busy zone, no poll of the silent server reaches its timeout.
            config.poll_timeout = Duration::from_secs(10);
        })
        .await;
        Arc::get_mut(&mut fx.ctx).unwrap().threshold_wait = Duration::from_secs(3);
        fx.settled().await;
        fx.server(2).behave(behaviour);
        fx.server(2).lag(Duration::from_secs(lag));
        let started = Instant::now();
        let mut propagation = fx.begin(2, 11);
        assert_eq!(propagation.next_report().await.unwrap().outcome, Outcome::Propagated);
        assert_eq!(started.elapsed().as_secs(), seconds, "{behaviour:?} {lag}");
        let problems = Vec::from_iter(propagation.problems(false).into_iter().map(|one| one.summary));
        assert_eq!(problems, Vec::from_iter(problem));
    }
}

#[tokio::test(start_paused = true)]
async fn overlapping_versions_are_reported_once() {
    let fx = Fixture::new(1, |_| {}).await;
    fx.settled().await;
    fx.server(0).lag(Duration::from_secs(1));
    let mut propagation = fx.begin(2, 11);
    assert!(timeout(Duration::from_millis(500), propagation.next_report()).await.is_err());
    fx.publish(12);
    propagation.add_version((Generation::new(3), Serial::new(12)), None);
    // The in-flight transfer delivers the newer version, whose report covers the older one.
    assert_eq!(all(&mut propagation).await, [(3, Outcome::Propagated)]);

    fx.server(0).behave(ServerBehaviour::Silent);
    let mut propagation = fx.begin(4, 13);
    assert!(timeout(Duration::from_secs(50), propagation.next_report()).await.is_err());
    propagation.add_version((Generation::new(5), Serial::new(14)), None);
    assert_eq!(all(&mut propagation).await, [(4, Outcome::Failed), (5, Outcome::Failed)]);
}

#[tokio::test(start_paused = true)]
async fn deletion_waits_for_all_servers() {
    let fx = Fixture::new(2, |_| {}).await;
    fx.settled().await;
    assert_eq!(fx.delete(2).await, [(2, Outcome::Propagated)]);
    assert!(!fx.server(0).has_zone(&fx.zone.name));

    fx.settled().await;
    fx.server(1).behave(ServerBehaviour::Silent);
    assert_eq!(fx.delete(3).await, [(3, Outcome::Failed)]);
    fx.server(1).behave(ServerBehaviour::Normal);
    assert_eq!(fx.delete(3).await, [(3, Outcome::Propagated)]);
}

#[tokio::test(start_paused = true)]
async fn deletion_ignores_unmanaged_zone_of_same_name() {
    let mut fx = Fixture::new(1, |_| {}).await;
    let fake = FakeBackend::default();
    let (shared, name) = (fake.clone(), fx.zone.name.clone());
    fx.pool_cache = PoolCache::new(Backends::default().with("fake", move |_| Ok(Arc::new(shared.clone()))));
    fx.server(0).add_zone(&name);
    fake.follow(Script::Fail(BackendError::Conflict { name, reason: "it is a primary one".to_owned() }));
    assert_eq!(all(&mut fx.begin(1, 10)).await, [(1, Outcome::Failed)]);
    assert_eq!(fx.delete(2).await, [(2, Outcome::Propagated)]);
    assert!(fx.server(0).has_zone(&fx.zone.name));

    // The same server, listed under a different address as a name server.
    fx.pool.nameservers.first_mut().unwrap().at = addr(9);
    fx.pool.version += 1;
    fx.server(9).add_zone(&fx.zone.name);
    assert_eq!(fx.delete(2).await, [(2, Outcome::Propagated)]);
    // A server that returns one of our serials has our zone.
    let (id, at) = (fx.zone.id, Timestamp::default());
    let shown = (Serial::new(10), Generation::FIRST);
    let storing = fx.store.transact(|tx| Box::pin(versions::record(tx, id, shown.0, shown.1, at)));
    Result::<(), StoreError>::unwrap(storing.await);
    assert_eq!(fx.delete(2).await, [(2, Outcome::Failed)]);
}

#[tokio::test(start_paused = true)]
async fn lost_zone_is_pushed_again() {
    let fx = Fixture::new(2, |_| {}).await;
    fx.settled().await;
    fx.server(1).remove_zone(&fx.zone.name);
    assert_eq!(all(&mut fx.begin(2, 11)).await, [(2, Outcome::Propagated)]);
    assert_eq!(fx.server(1).serial(&fx.zone.name), Some(Serial::new(11)));
}

#[tokio::test(start_paused = true)]
async fn missing_zone_is_reported_as_no_zone() {
    let mut fx = Fixture::new(1, |_| {}).await;
    fx.pool.nameservers.first_mut().unwrap().at = addr(9);
    fx.server(9);
    assert_eq!(all(&mut fx.begin(1, 10)).await, [(1, Outcome::NoZone)]);
}

#[tokio::test(start_paused = true)]
async fn unusable_pool_fails_immediately() {
    let start = Instant::now();
    let fx = Fixture::new(0, |_| {}).await;
    assert_eq!(all(&mut fx.begin(1, 10)).await, [(1, Outcome::Failed)]);
    assert_eq!(fx.delete(2).await, [(2, Outcome::Propagated)]);

    let mut fx = Fixture::new(2, |_| {}).await;
    fx.pool.targets.first_mut().unwrap().driver = "unknown".to_owned();
    assert_eq!(all(&mut fx.begin(1, 10)).await, [(1, Outcome::Failed)]);
    assert!(start.elapsed() < Duration::from_secs(1));
}

#[tokio::test(start_paused = true)]
async fn push_is_cached_until_the_target_changes() {
    let mut fx = Fixture::new(1, |_| {}).await;
    let fake = FakeBackend::default();
    let shared = fake.clone();
    fx.pool_cache = PoolCache::new(Backends::default().with("fake", move |_| Ok(Arc::new(shared.clone()))));
    let server = fx.server(0);
    server.add_zone(&fx.zone.name);
    fx.settled().await;
    fx.pool.version += 1;
    assert_eq!(all(&mut fx.begin(2, 11)).await, [(2, Outcome::Propagated)]);
    assert_eq!(fake.calls(), 1);

    fx.pool.targets.first_mut().unwrap().masters.push(addr(3));
    fx.pool.version += 1;
    assert_eq!(all(&mut fx.begin(3, 12)).await, [(3, Outcome::Propagated)]);
    assert_eq!(fake.calls(), 2);
}

#[tokio::test(start_paused = true)]
async fn failing_or_hanging_target_is_retried() {
    let mut fx = Fixture::new(1, |_| {}).await;
    let fake = FakeBackend::default();
    let shared = fake.clone();
    fx.pool_cache = PoolCache::new(Backends::default().with("fake", move |_| Ok(Arc::new(shared.clone()))));
    fx.server(0).add_zone(&fx.zone.name);
    fake.follow(Script::Fail(BackendError::Refused { reason: "busy".to_owned() }));
    let mut propagation = fx.begin(1, 10);
    assert!(timeout(Duration::from_secs(5), propagation.next_report()).await.is_err());
    assert!(fake.calls() > 3);
    fake.follow(Script::Hang);
    assert!(timeout(Duration::from_secs(10), propagation.next_report()).await.is_err());
    fake.follow(Script::Obey);
    assert_eq!(all(&mut propagation).await, [(1, Outcome::Propagated)]);
}

#[tokio::test(start_paused = true)]
async fn recovered_target_does_not_get_deleted_zone() {
    let mut fx = Fixture::new(1, |_| {}).await;
    let fake = FakeBackend::default();
    let shared = fake.clone();
    fx.pool_cache = PoolCache::new(Backends::default().with("fake", move |_| Ok(Arc::new(shared.clone()))));
    fake.follow(Script::Fail(BackendError::Refused { reason: "away".to_owned() }));
    let mut propagation = fx.begin(1, 10);
    assert!(timeout(Duration::from_secs(5), propagation.next_report()).await.is_err());
    fx.forget_zone().await;
    fake.follow(Script::Obey);
    assert!(timeout(Duration::from_secs(30), propagation.next_report()).await.is_err());
    assert!(!fake.has(&fx.zone.name));
}

#[tokio::test(start_paused = true)]
async fn zone_deleted_during_push_is_removed() {
    let fx = Fixture::new(2, |_| {}).await;
    // Another worker finished deleting the zone before this one resumed.
    fx.forget_zone().await;
    let has_it = || [0, 1].map(|number| fx.server(number).has_zone(&fx.zone.name));
    let mut propagation = fx.begin(1, 10);
    assert!(propagation.next_report().now_or_never().is_none());
    assert_eq!(has_it(), [true; 2]);
    drop(propagation);
    fx.ctx.tasks.close();
    fx.ctx.tasks.wait().await;
    assert_eq!(has_it(), [false; 2]);
}

#[tokio::test(start_paused = true)]
async fn thousand_zones_propagate_concurrently() {
    let fx = Fixture::new(2, |_| {}).await;
    fx.server(1).lag(Duration::from_secs(2));
    let bound_pool = fx.bound_pool();
    let stored: Vec<_> = (0..1000).map(|n| fixtures::zone(&format!("zone{n}.example."))).collect();
    let storing = fx.store.transact(|tx| {
        let stored = &stored;
        Box::pin(async move {
            for zone in stored {
                zones::insert(tx, zone, Timestamp::default()).await?;
            }
            Ok(())
        })
    });
    Result::<(), StoreError>::unwrap(storing.await);
    let start = Instant::now();
    let reports = futures::future::join_all(stored.iter().map(|stored| {
        let zone = ZoneSpec { id: stored.id, name: stored.name.clone() };
        fx.primary.0.lock().insert(zone.name.clone(), 1);
        let version = (Generation::FIRST, Serial::new(1));
        let mut propagation = Propagation::for_version(
            Arc::clone(&fx.ctx),
            Arc::clone(&bound_pool),
            zone,
            version,
            None,
            PushAction::Ensure,
        );
        async move { propagation.next_report().await }
    }))
    .await;
    assert!(reports.iter().all(|report| report.is_some_and(|r| r.outcome == Outcome::Propagated)));
    assert!(start.elapsed() < Duration::from_secs(5), "{:?}", start.elapsed());
}

/// A driver that takes a second per call, one call at a time, and counts the calls that finish.
#[derive(Debug, Default)]
struct SlowBackend(Mutex<usize>);

#[async_trait::async_trait]
impl Backend for SlowBackend {
    async fn ensure_zone(&self, _zone: &ZoneSpec) -> Result<Effect, BackendError> {
        sleep(Duration::from_secs(1)).await;
        *self.0.lock() += 1;
        Ok(Effect::Changed)
    }

    async fn ensure_absent(&self, _zone: &ZoneSpec, _hard_delete: bool) -> Result<Effect, BackendError> {
        Ok(Effect::Unchanged)
    }

    fn max_concurrent_calls(&self) -> Option<usize> {
        Some(1)
    }
}

#[tokio::test(start_paused = true)]
async fn overloaded_target_keeps_finishing_calls() {
    let (mut fx, slow) = (Fixture::new(1, |_| {}).await, Arc::new(SlowBackend::default()));
    let shared = Arc::clone(&slow);
    fx.pool_cache = PoolCache::new(Backends::default().with("fake", move |_| Ok(shared.clone())));
    // Ten times as many zones as the target can take, for 100 s.
    for _ in 0..1000 {
        fx.zone.id = ordain_domain::ids::ZoneId::random();
        let mut propagation = fx.begin(1, 10);
        tokio::spawn(async move { all(&mut propagation).await });
        sleep(Duration::from_millis(100)).await;
    }
    assert!((95..=100).contains(&*slow.0.lock()), "{slow:?}");
}
