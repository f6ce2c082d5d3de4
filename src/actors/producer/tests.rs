//! Producer tests with a paused clock, fake peers and a real coordinator.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use coordinator::command::Command;
use coordinator::machine::State;
use coordinator::{Applied, Client, CoordError, Index, Ledger, MemberId, Replica, SessionId, Solo};
use ordain_domain::service::guards::fitness::Reason;
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::time::Timestamp;
use ordain_runtime::health::Condition;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::*;
use crate::actors::central::api::outbox::{ForgetNotifications, Notification, Priority, TakeNotifications};
use crate::actors::central::api::services::SweepServiceStatuses;
use crate::actors::central::api::zones::PurgeZones;
use crate::actors::worker::api::{RecoverShards, Recovered};
use crate::transport::fake::{Fake, Faked};
use crate::transport::{InProcess, run_paused};

/// First and last shard of each range.
type Ranges = Vec<(Shard, Shard)>;

struct Fixture {
    transport: InProcess,
    coordinator: Arc<dyn Coordinator>,
    worker: Faked,
    central: Faked,
    /// The shard ranges of each recovery request, from any producer.
    recoveries: Arc<Mutex<Vec<Ranges>>>,
    /// The idempotency key of each purge request.
    purges: Arc<Mutex<Vec<String>>>,
}

/// A coordinator log that can simulate a network partition.
#[derive(Debug)]
struct Log {
    ledger: Ledger,
    last: Mutex<u64>,
    cut: AtomicBool,
}

impl Log {
    fn decide(&self, command: &Command) -> Applied {
        let mut last = self.last.lock();
        *last += 1;
        let index = Index(*last);
        Applied { index, reply: self.ledger.apply(index, command) }
    }
}

#[async_trait]
impl Replica for Log {
    async fn submit(&self, command: Command) -> Result<Applied, CoordError> {
        if self.cut.load(Ordering::Relaxed) {
            return Err(CoordError::Unavailable { reason: "cut off".to_owned() });
        }
        Ok(self.decide(&command))
    }

    async fn catch_up(&self) -> Result<(), CoordError> {
        Ok(())
    }

    fn ledger(&self) -> &Ledger {
        &self.ledger
    }
}

impl Fixture {
    async fn new() -> Self {
        let transport = InProcess::through_codec();
        let recoveries = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&recoveries);
        let worker = Fake::<Worker>::on(move |m: RecoverShards| {
            seen.lock().push(m.leases.iter().map(|held| (held.first, held.last)).collect());
            Ok(Recovered { zones: 0 })
        });
        let purges = Arc::new(Mutex::new(Vec::new()));
        let named = Arc::clone(&purges);
        let central = Fake::<Central>::on(move |m: PurgeZones| {
            named.lock().push(m.tick.as_str().to_owned());
            Ok(if m.leases.is_empty() { 1 } else { 0 })
        })
        .and(|_: SweepServiceStatuses| Ok(0));
        let worker = worker.mount(&transport).await.unwrap();
        let central = central.mount(&transport).await.unwrap();
        Self { transport, coordinator: Arc::new(Solo::ephemeral()), worker, central, recoveries, purges }
    }

    fn producer(&self, name: &str, stop: &CancellationToken) -> Running {
        self.producer_beside(None, name, stop)
    }

    fn producer_beside(
        &self,
        central: Option<watch::Receiver<Permissions>>,
        name: &str,
        stop: &CancellationToken,
    ) -> Running {
        let peers = Peers {
            central: self.transport.service_ref(),
            worker: self.transport.service_ref(),
            seat: Condition::alone("coordinator"),
            clock: Clock::following_tokio(Timestamp::from_micros(1_800_000_000_000_000)),
            emission: None,
        };
        let me = Member::new(MemberId::new(name).unwrap(), "here");
        let coordinator = Arc::clone(&self.coordinator);
        ProducerService::from_settings(
            &Settings::default(),
            coordinator,
            me,
            &peers,
            central,
            stop,
            &Runtime::current(),
        )
    }

    /// Waits until the recorded recovery requests satisfy `wanted`.
    async fn recovered(&self, wanted: impl Fn(&[Vec<(Shard, Shard)>]) -> bool) {
        let seen = self.worker.count::<RecoverShards>();
        for more in 1.. {
            if wanted(&self.recoveries.lock()) {
                return;
            }
            self.worker.answered::<RecoverShards>(seen + more).await;
        }
    }
}

fn shards(ranges: &[(Shard, Shard)]) -> usize {
    ranges.iter().map(|(first, last)| usize::from(last.number() - first.number()) + 1).sum()
}

#[test]
fn single_producer_covers_all_shards_after_joining() {
    run_paused(async {
        let fixture = Fixture::new().await;
        let started = Instant::now();
        let running = fixture.producer("a", &CancellationToken::new());
        fixture.recovered(|recoveries| recoveries.iter().any(|ranges| shards(ranges) == 4096)).await;
        fixture.central.answered::<PurgeZones>(1).await;
        fixture.central.answered::<SweepServiceStatuses>(2).await;
        assert!(started.elapsed() < Duration::from_secs(1), "tasks must start before their first tick");
        drop(running);
    });
}

#[test]
fn host_without_a_usable_database_gives_up_its_shards_after_one_lease() {
    for reason in [Reason::NoDatabase, Reason::FormerDatabase] {
        run_paused(async move {
            let fixture = Fixture::new().await;
            let stop = CancellationToken::new();
            let (permissions, followed) = watch::channel(Permissions::default());
            let _failing = fixture.producer_beside(Some(followed), "a", &stop);
            let other = fixture.producer("b", &stop);
            let shards_of_other_after = async |seconds| {
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                other.service.ownership.shard_count()
            };
            permissions.send_replace(Permissions::decide([reason], false));
            assert_eq!(shards_of_other_after(8).await, 2048);
            assert_eq!(shards_of_other_after(3).await, 4096);
            assert_eq!(shards_of_other_after(30).await, 4096);
            permissions.send_replace(Permissions::default());
            assert_eq!(shards_of_other_after(3).await, 2048);
        });
    }
}

#[test]
fn shards_are_split_and_fail_over() {
    run_paused(async {
        let fixture = Fixture::new().await;
        let (first_stop, second_stop) = (CancellationToken::new(), CancellationToken::new());
        let first = fixture.producer("a", &first_stop);
        fixture.recovered(|recoveries| recoveries.iter().any(|ranges| shards(ranges) == 4096)).await;
        let second = fixture.producer("b", &second_stop);
        fixture
            .recovered(|recoveries| recoveries.iter().filter(|ranges| shards(ranges) == 2048).count() >= 2)
            .await;
        first_stop.cancel();
        first.seat.await.unwrap();
        fixture.recoveries.lock().clear();
        fixture.recovered(|recoveries| recoveries.iter().any(|ranges| shards(ranges) == 4096)).await;
        drop(second);
    });
}

#[test]
fn stopped_producer_leaves_the_group() {
    run_paused(async {
        let fixture = Fixture::new().await;
        let stop = CancellationToken::new();
        let running = fixture.producer("a", &stop);
        fixture.recovered(|recoveries| !recoveries.is_empty()).await;
        stop.cancel();
        running.seat.await.unwrap();
        let group = Group::sharded(GroupName::literal("producer"), Shard::COUNT);
        assert!(fixture.coordinator.read(&group).await.unwrap().view.members.is_empty());
    });
}

#[test]
fn run_task_triggers_known_tasks_only() {
    run_paused(async {
        let fixture = Fixture::new().await;
        let running = fixture.producer("a", &CancellationToken::new());
        fixture.central.answered::<PurgeZones>(1).await;
        let (cx, before) = (Cx::system(Duration::from_secs(5)), Instant::now());
        running.service.handle(&cx, RunTask { task: "zone_purge".into() }).await.unwrap();
        fixture.central.answered::<PurgeZones>(2).await;
        assert!(before.elapsed() < Duration::from_secs(1));
        let fault = running.service.handle(&cx, RunTask { task: "increment".into() }).await.unwrap_err();
        assert_eq!(fault.kind, "task_not_found");
    });
}

#[test]
fn lost_lease_stops_work_until_rejoin() {
    run_paused(async {
        let mut fixture = Fixture::new().await;
        let log = Arc::new(Log {
            ledger: Ledger::new(State::default()),
            last: Mutex::default(),
            cut: AtomicBool::new(false),
        });
        fixture.coordinator = Arc::new(Client::new(log.clone()));
        let running = fixture.producer("a", &CancellationToken::new());
        let whole = |recoveries: &[Ranges]| recoveries.iter().any(|ranges| shards(ranges) == 4096);
        fixture.recovered(whole).await;
        let group = GroupName::literal("producer");
        let member_session =
            |log: &Log| log.ledger.look(|state| state.view(&group)).members.first().map(|m| m.session);
        let token = |log: &Log| log.ledger.look(|state| state.view(&group)).spans.first().map(|s| s.token);
        let (first, first_token) = (member_session(&log), token(&log));
        let session = |running: &Running| running.service.stats().get("session").cloned();
        assert_eq!(session(&running), first.map(|session: SessionId| session.to_string()));

        // Renewals fail, so the producer must stop within the TTL, before its shards can be reassigned.
        log.cut.store(true, Ordering::Relaxed);
        let cut = Instant::now();
        while session(&running).is_some() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        assert!(cut.elapsed() < Member::new(MemberId::literal("a"), "here").ttl, "{:?}", cut.elapsed());
        let before = fixture.worker.count::<RecoverShards>();
        tokio::time::sleep(Duration::from_secs(60)).await;
        assert_eq!(fixture.worker.count::<RecoverShards>(), before, "work without a lease");

        // The cluster expires the session, and the producer rejoins with a new one.
        log.decide(&Command::Close { session: first.unwrap() });
        fixture.recoveries.lock().clear();
        log.cut.store(false, Ordering::Relaxed);
        fixture.recovered(whole).await;
        assert!(member_session(&log).is_some() && member_session(&log) != first);
        assert_eq!(session(&running), member_session(&log).map(|session| session.to_string()));
        assert!(token(&log) > first_token);
    });
}

#[test]
fn idempotency_keys_differ_across_restarts() {
    run_paused(async {
        // An ephemeral coordinator reissues the same tokens and epochs after a restart.
        let mut runs = Vec::new();
        for _ in 0..2 {
            let fixture = Fixture::new().await;
            let running = fixture.producer("a", &CancellationToken::new());
            fixture.central.answered::<PurgeZones>(1).await;
            runs.push(fixture.purges.lock().first().cloned().unwrap());
            drop(running);
        }
        assert_ne!(runs[0], runs[1]);
    });
}

/// A fake outbox, with the highest fencing token it has seen.
#[derive(Debug, Default)]
struct FakeOutbox {
    ids: BTreeSet<i64>,
    token: u64,
}

impl FakeOutbox {
    fn claim(&mut self, token: u64) -> Result<(), Fault> {
        if token < self.token {
            return Err(Fault::conflict("fenced", "stale fencing token"));
        }
        self.token = token;
        Ok(())
    }
}

/// A slow publisher that records what it sent.
#[derive(Debug, Default)]
struct SlowPublisher(Mutex<Vec<i64>>);

#[async_trait]
impl NotificationPublisher for SlowPublisher {
    async fn send(&self, notifications: Vec<Notification>) -> (Vec<i64>, Option<String>) {
        let ids: Vec<i64> = notifications.iter().map(|notification| notification.id).collect();
        tokio::time::sleep(Duration::from_millis(30)).await;
        self.0.lock().extend(&ids);
        (ids, None)
    }
}

#[test]
fn graceful_handover_sends_notifications_once() {
    run_paused(async {
        let transport = InProcess::through_codec();
        let (queue, sent) = (Arc::new(Mutex::new(FakeOutbox::default())), Arc::new(SlowPublisher::default()));
        let (taken, forgotten) = (Arc::clone(&queue), Arc::clone(&queue));
        let worker = Fake::<Worker>::on(|_: RecoverShards| Ok(Recovered { zones: 0 }));
        let central = Fake::<Central>::on(|_: PurgeZones| Ok(0))
            .and(|_: SweepServiceStatuses| Ok(0))
            .and(move |m: TakeNotifications| {
                let mut queue = taken.lock();
                queue.claim(m.token)?;
                let limit = usize::try_from(m.limit).unwrap();
                let notification = |id: &i64| Notification {
                    id: *id,
                    zone: None,
                    priority: Priority::Info,
                    body: "{}".into(),
                };
                Ok(queue.ids.iter().take(limit).map(notification).collect())
            })
            .and(move |m: ForgetNotifications| {
                let mut queue = forgotten.lock();
                queue.claim(m.token)?;
                Ok(m.ids.iter().filter(|id| queue.ids.remove(id)).count() as u64)
            });
        let _peers = (worker.mount(&transport).await.unwrap(), central.mount(&transport).await.unwrap());
        let coordinator: Arc<dyn Coordinator> = Arc::new(Solo::ephemeral());
        let producer = |name: &str, stop: &CancellationToken| {
            let emission = OutboxSettings {
                outlet: Arc::clone(&sent) as Arc<dyn NotificationPublisher>,
                interval: Duration::from_millis(100),
                batch_size: 7,
            };
            let peers = Peers {
                central: transport.service_ref(),
                worker: transport.service_ref(),
                seat: Condition::alone("coordinator"),
                clock: Clock::following_tokio(Timestamp::from_micros(1_800_000_000_000_000)),
                emission: Some(emission),
            };
            let me = Member::new(MemberId::new(name).unwrap(), "here");
            let coordinator = Arc::clone(&coordinator);
            ProducerService::from_settings(
                &Settings::default(),
                coordinator,
                me,
                &peers,
                None,
                stop,
                &Runtime::current(),
            )
        };
        let all_sent = |count: i64| {
            let queue = Arc::clone(&queue);
            let first = sent.0.lock().len() as i64;
            queue.lock().ids.extend(first..count);
            async move {
                while !queue.lock().ids.is_empty() {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
            }
        };
        let (stop_a, stop_b) = (CancellationToken::new(), CancellationToken::new());
        let a = producer("a", &stop_a);
        all_sent(100).await;
        // A second producer joins while the first is sending.
        let coming = all_sent(400);
        let b = producer("b", &stop_b);
        coming.await;
        tokio::time::sleep(Duration::from_secs(60)).await;
        all_sent(600).await;
        // The first producer leaves, so the second owns the first shard.
        stop_a.cancel();
        a.seat.await.unwrap();
        all_sent(800).await;
        let mut ids = sent.0.lock().clone();
        ids.sort_unstable();
        assert_eq!(ids, (0..800).collect::<Vec<_>>());
        drop(b);
    });
}
