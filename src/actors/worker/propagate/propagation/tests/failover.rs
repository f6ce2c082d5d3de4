//! A name server that waits for a hung master is turned to another.

use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;

/// The numbers of the masters' addresses.
const LIVE: usize = 8;
const HUNG: usize = 9;
/// How long BIND waits for a hung master.
const WAIT: Duration = Duration::from_secs(30);

/// The driver of a server that transfers at once when it is turned from the hung master.
#[derive(Debug)]
struct Driver {
    server: FakeServer,
    pushes: AtomicUsize,
    turns: AtomicUsize,
    ended_waits: AtomicUsize,
}

impl Driver {
    fn counts(&self) -> (usize, usize) {
        (self.pushes.load(Ordering::Relaxed), self.turns.load(Ordering::Relaxed))
    }
}

#[async_trait::async_trait]
impl Backend for Driver {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.pushes.fetch_add(1, Ordering::Relaxed);
        self.server.ensure_zone(zone).await
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Result<Effect, BackendError> {
        self.server.ensure_absent(zone, hard_delete).await
    }

    async fn turn_from(&self, _zone: &ZoneSpec, silent: &[HostPort]) -> Result<Effect, BackendError> {
        assert_eq!(silent, [addr(HUNG)]);
        self.turns.fetch_add(1, Ordering::Relaxed);
        self.server.lag(Duration::ZERO);
        self.server.behave(ServerBehaviour::Normal);
        Ok(Effect::Changed)
    }

    async fn end_wait(&self, _zone: &ZoneSpec, silent: &[HostPort]) -> Result<Effect, BackendError> {
        assert_eq!(silent, [addr(HUNG)]);
        self.ended_waits.fetch_add(1, Ordering::Relaxed);
        Ok(Effect::Changed)
    }
}

/// Two servers with the zone's first version. The first has two masters, of which one hangs, and waits for that one.
async fn waiting_server(threshold: u8) -> (Fixture, Arc<Driver>) {
    let mut fx = Fixture::new(2, |config| config.threshold_percentage = threshold).await;
    let driver = Arc::new(Driver {
        server: fx.server(0),
        pushes: AtomicUsize::new(0),
        turns: AtomicUsize::new(0),
        ended_waits: AtomicUsize::new(0),
    });
    let shared = Arc::clone(&driver);
    let backends = Backends::default().with_fake_net(fx.net.clone());
    fx.pool_cache = PoolCache::new(backends.with("steered", move |_| Ok(shared.clone())));
    fx.pool.targets[0].driver = "steered".to_owned();
    fx.pool.targets[0].masters = vec![addr(HUNG), addr(LIVE)];
    fx.server(LIVE).behave(ServerBehaviour::Normal);
    fx.server(HUNG).behave(ServerBehaviour::Normal);
    assert_eq!(all(&mut fx.begin(1, 10)).await, [(1, Outcome::Propagated)]);
    // Any check of the first version ends, and its probes expire.
    sleep(WAIT).await;
    fx.server(HUNG).behave(ServerBehaviour::Silent);
    fx.server(0).lag(WAIT);
    (fx, driver)
}

/// Propagates a version and returns how long that took.
async fn change(fx: &Fixture, generation: u8) -> Duration {
    let start = Instant::now();
    let reports = all(&mut fx.begin(generation.into(), 10 + u32::from(generation))).await;
    assert_eq!(reports, [(u64::from(generation), Outcome::Propagated)]);
    start.elapsed()
}

#[tokio::test(start_paused = true)]
async fn lagging_server_is_turned_from_a_hung_master() {
    let (fx, driver) = waiting_server(100).await;
    assert!(change(&fx, 2).await < Duration::from_secs(3), "the first delay and one probe");
    fx.server(0).lag(WAIT);
    assert!(change(&fx, 3).await < Duration::from_millis(600), "the probe is cached");
    assert_eq!(driver.counts(), (1, 2));
    sleep(WAIT).await;
    assert_eq!(driver.ended_waits.load(Ordering::Relaxed), 2);
}

#[tokio::test(start_paused = true)]
async fn server_that_catches_up_during_the_probe_is_left_alone() {
    let (fx, driver) = waiting_server(100).await;
    fx.server(0).lag(Duration::from_secs(1));
    change(&fx, 2).await;
    sleep(WAIT).await;
    assert!(fx.server(HUNG).queries() > 0);
    assert_eq!(driver.counts().1, 0);
}

#[tokio::test(start_paused = true)]
async fn delay_from_a_hung_master_does_not_count_as_load() {
    let (fx, _driver) = waiting_server(100).await;
    for (generation, has_failed_over) in [(2_u8, true), (3, false)] {
        let mut propagation = fx.begin(generation.into(), 10 + u32::from(generation));
        all(&mut propagation).await;
        assert_eq!(propagation.has_failed_over(), has_failed_over);
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_is_steered_if_all_masters_or_none_respond() {
    for behaviour in [ServerBehaviour::Normal, ServerBehaviour::Silent] {
        let (fx, driver) = waiting_server(100).await;
        fx.server(HUNG).behave(behaviour);
        fx.server(LIVE).behave(behaviour);
        assert!(change(&fx, 2).await >= WAIT);
        assert_eq!(driver.counts().1, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn new_versions_do_not_postpone_the_failover() {
    let (fx, driver) = waiting_server(100).await;
    let mut propagation = fx.begin(2, 12);
    for generation in 3..18_u8 {
        let _report = timeout(Duration::from_millis(200), propagation.next_report()).await;
        if propagation.is_decided() {
            break;
        }
        let serial = 10 + u32::from(generation);
        fx.publish(serial);
        propagation.add_version((Generation::new(generation.into()), Serial::new(serial)), None);
    }
    assert_eq!(driver.counts().1, 1);
}

#[tokio::test(start_paused = true)]
async fn server_beyond_the_threshold_is_turned_after_the_report() {
    let (fx, driver) = waiting_server(50).await;
    change(&fx, 2).await;
    assert_eq!(driver.counts().1, 0);
    sleep(Duration::from_secs(3)).await;
    assert_eq!(fx.server(0).serial(&fx.zone.name), Some(Serial::new(12)));
}

#[tokio::test(start_paused = true)]
async fn target_that_is_no_name_server_is_turned_too() {
    let (mut fx, _driver) = waiting_server(100).await;
    fx.pool.nameservers.remove(0);
    change(&fx, 2).await;
    sleep(Duration::from_secs(3)).await;
    assert_eq!(fx.server(0).serial(&fx.zone.name), Some(Serial::new(12)));
}

#[tokio::test(start_paused = true)]
async fn zone_is_pushed_once_more_after_the_master_recovers() {
    let (fx, driver) = waiting_server(100).await;
    for generation in 2..5 {
        change(&fx, generation).await;
        sleep(WAIT).await;
    }
    assert_eq!(driver.counts(), (1, 1), "the steering lasts while the master hangs");
    fx.server(HUNG).behave(ServerBehaviour::Normal);
    for generation in 5..9 {
        change(&fx, generation).await;
    }
    assert_eq!(driver.counts(), (2, 1));
}
