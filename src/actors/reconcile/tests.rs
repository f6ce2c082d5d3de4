//! Tests of the loop for periodic work, in simulated time.

use tokio::sync::Semaphore;

use super::*;

/// Records each pass's start time, waits for a permit from `gate`, then returns the result of `act`.
struct Counting {
    gate: Semaphore,
    begun: Mutex<Vec<Duration>>,
    start: Instant,
    act: fn(usize) -> Result<(), Fault>,
}

impl Counting {
    fn new(open: usize, act: fn(usize) -> Result<(), Fault>) -> Arc<Self> {
        let (gate, begun) = (Semaphore::new(open), Mutex::default());
        Arc::new(Self { gate, begun, start: Instant::now(), act })
    }
}

impl Reconcile for Counting {
    const NAME: &'static str = "counting";

    async fn pass(&self, _: &Cx) -> Result<(), Fault> {
        let number = {
            let mut begun = self.begun.lock();
            begun.push(self.start.elapsed());
            begun.len()
        };
        self.gate.acquire().await.unwrap().forget();
        (self.act)(number)
    }
}

const EXACT: Cadence = Cadence {
    every: Duration::from_secs(60),
    jitter: 0.0,
    pause: Duration::ZERO,
    budget: Duration::from_secs(10),
};

fn start(reconcile: &Arc<Counting>, cadence: Cadence) -> (Reconciler, CancellationToken) {
    let stop = CancellationToken::new();
    (Reconciler::start(Arc::clone(reconcile), cadence, &stop, &Handle::current()), stop)
}

async fn ended(reconciler: &Reconciler, count: u64) -> Passes {
    *reconciler.watch.passes.clone().wait_for(|passes| passes.ended >= count).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn runs_immediately_then_on_every_tick() {
    let counting = Counting::new(100, |_| Ok(()));
    let (reconciler, _stop) = start(&counting, EXACT);
    ended(&reconciler, 3).await;
    assert_eq!(*counting.begun.lock(), [0, 60, 120].map(Duration::from_secs));
}

#[tokio::test(start_paused = true)]
async fn nudges_during_a_pass_coalesce() {
    let counting = Counting::new(0, |_| Ok(()));
    let (reconciler, _stop) = start(&counting, EXACT);
    while counting.begun.lock().is_empty() {
        tokio::task::yield_now().await;
    }
    for _ in 0..50 {
        reconciler.nudge().nudge();
    }
    counting.gate.add_permits(100);
    ended(&reconciler, 3).await;
    // The third pass comes from the timer.
    let tick = counting.begun.lock()[2];
    assert_eq!((counting.begun.lock().len(), tick >= Duration::from_secs(60)), (3, true));
}

#[tokio::test(start_paused = true)]
async fn settle_waits_for_a_new_pass() {
    let counting = Counting::new(100, |_| Ok(()));
    let (reconciler, stop) = start(&counting, EXACT);
    for _ in 0..3 {
        let begun = reconciler.passes().begun;
        reconciler.settle().await;
        assert!(reconciler.passes().ended > begun);
    }
    assert!(counting.start.elapsed() < Duration::from_secs(60));
    stop.cancel();
    assert!(reconciler.stop(Instant::now() + Duration::from_secs(1)).await);
}

#[tokio::test(start_paused = true)]
async fn loop_survives_faults_panics_and_hangs() {
    let counting = Counting::new(3, |number| match number {
        1 => Err(Fault::unavailable("database_away", "not now")),
        2 => panic!("a defect"),
        _ => Ok(()),
    });
    let (reconciler, _stop) = start(&counting, EXACT);
    let passes = ended(&reconciler, 4).await;
    assert_eq!((passes.ended, passes.failed), (4, 3), "the fourth pass times out at the gate");
    assert_eq!(reconciler.watch.failure().unwrap().kind, "timeout");
    counting.gate.add_permits(1);
    reconciler.settle().await;
    assert_eq!(reconciler.watch.failure(), None);
}

#[tokio::test(start_paused = true)]
async fn panic_is_logged_and_the_next_pass_has_the_same_state() {
    let log = tempfile::NamedTempFile::new().unwrap();
    let _logging = tracing::subscriber::set_default(
        tracing_subscriber::fmt().with_ansi(false).with_writer(log.reopen().unwrap()).finish(),
    );
    let (begun, start) = (Arc::new(Mutex::new(Vec::new())), Instant::now());
    let state = (0, Arc::clone(&begun));
    let task = Periodic::new("fragile", Cadence::exact(EXACT.every), state, move |(count, begun), _| {
        Box::pin(async move {
            *count += 1;
            begun.lock().push(start.elapsed().as_secs());
            match *count {
                1 => panic!("a defect"),
                2 => Ok(Next::After(Duration::from_secs(5))),
                3 => Ok(Next::AtOnce),
                _ => Ok(Next::AtTick),
            }
        })
    });
    tokio::time::timeout(Duration::from_secs(200), task.delayed().run()).await.unwrap_err();
    assert_eq!(*begun.lock(), [60, 120, 125, 125, 185]);
    let log = std::fs::read_to_string(log.path()).unwrap();
    assert!(log.contains("ERROR") && log.contains("reconcile pass panicked task=\"fragile\""), "{log}");
}

#[tokio::test(start_paused = true)]
async fn stop_aborts_a_hung_pass_at_the_deadline() {
    let counting = Counting::new(1, |_| Ok(()));
    let (reconciler, stop) = start(&counting, EXACT);
    ended(&reconciler, 1).await;
    stop.cancel();
    assert!(reconciler.stop(Instant::now() + Duration::from_secs(1)).await);

    let hanging = Counting::new(0, |_| Ok(()));
    let (reconciler, _stop) = start(&hanging, EXACT);
    while hanging.begun.lock().is_empty() {
        tokio::task::yield_now().await;
    }
    assert!(!reconciler.stop(Instant::now() + Duration::from_secs(1)).await);
}

#[test]
fn tick_delay_is_bounded_by_jitter() {
    let cadence = Cadence { jitter: 0.5, ..EXACT };
    for _ in 0..100 {
        let tick = cadence.tick();
        assert!(tick >= cadence.every && tick <= cadence.every.mul_f64(1.5));
    }
}

#[tokio::test(start_paused = true)]
async fn suspended_task_skips_ticks_after_a_successful_pass_and_keeps_its_schedule() {
    let fails_once = |number| if number == 2 { Err(Fault::internal("broken", "no table")) } else { Ok(()) };
    let counting = Counting::new(100, fails_once);
    let (reconciler, _stop) = start(&counting, EXACT);
    let until = |second| tokio::time::sleep_until(counting.start + Duration::from_secs(second));
    until(10).await;
    reconciler.watch.set_suspended(true);
    until(500).await;
    reconciler.nudge().nudge();
    until(1000).await;
    reconciler.watch.set_suspended(false);
    ended(&reconciler, 6).await;
    assert_eq!(*counting.begun.lock(), [0, 60, 120, 500, 1040, 1100].map(Duration::from_secs));
}
