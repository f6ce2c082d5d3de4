//! The workloads, identical for every system, and their statistics.
//!
//! Invariants:
//! - Systems run in interleaved rounds, so a temporarily slow machine affects all of them.
//! - A shared lock is checked for mutual exclusion. A group change counts once another connection has seen it.
use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::time::{Instant, timeout};

use crate::system::{Client, System};

/// Timeout for every wait.
pub const WAIT: Duration = Duration::from_secs(60);
/// Connections that the clients share.
const CONNECTIONS: usize = 4;
/// Unmeasured load at the start.
const WARM_UP: Duration = Duration::from_secs(1);
/// Number of members that join and leave, sequentially.
const MEMBERS: u32 = 300;

/// Rounds per system and workload.
const TURNS: u32 = 5;

/// A system under test.
pub struct Entrant {
    system: Box<dyn System>,
    clients: Vec<Arc<dyn Client>>,
    /// Result rows: label and value.
    pub rows: Vec<(String, String)>,
}

impl Entrant {
    pub async fn new(mut system: Box<dyn System>) -> Self {
        system.whole().await;
        let mut clients = Vec::new();
        for _ in 0..CONNECTIONS {
            clients.push(system.client().await);
        }
        Self { system, clients, rows: Vec::new() }
    }

    pub fn name(&self) -> &'static str {
        self.system.name()
    }

    /// Resident memory of all its processes in MiB.
    fn memory(&mut self) -> f64 {
        self.system.processes().iter().map(|process| process.memory()).sum()
    }

    fn add(&mut self, what: impl Into<String>, figure: String) {
        let what = what.into();
        eprintln!("{}: {what}: {figure}", self.name());
        self.rows.push((what, figure));
    }

    fn add_times(&mut self, what: &str, Taken { mut times, over }: Taken) {
        times.sort_unstable();
        let rate = times.len() as f64 / over.as_secs_f64();
        let at = |percent: usize| {
            let place = (times.len() * percent / 100).min(times.len().saturating_sub(1));
            times.get(place).copied().unwrap_or_default().as_secs_f64() * 1000.0
        };
        self.add(format!("{what}, a second"), format!("{rate:.0}"));
        self.add("… p50 / p99, ms", format!("{:.1} / {:.1}", at(50), at(99)));
    }
}

/// Latency of each operation, and the duration of the load.
#[derive(Clone, Default)]
struct Taken {
    times: Vec<Duration>,
    over: Duration,
}

impl Taken {
    fn add(&mut self, more: Self) {
        self.times.extend(more.times);
        self.over += more.over;
    }
}

/// Awaits `work`. Panics after [`WAIT`].
pub async fn within<T>(what: &str, work: impl Future<Output = T>) -> T {
    timeout(WAIT, work).await.unwrap_or_else(|_| panic!("{what}: timed out after {WAIT:?}"))
}

/// Runs the same workloads on all systems, so their rows are in the same order.
pub async fn measure(entrants: &mut [Entrant], run: Duration, goes: usize) {
    let mut fresh = Vec::new();
    for entrant in &mut *entrants {
        fresh.push(entrant.memory());
        locks(&entrant.clients, 16, Lock::Own, WARM_UP).await;
    }
    for (what, count, lock) in [
        ("acquire and release, 1 client", 1, Lock::Own),
        ("acquire and release, 64 clients, each its own lock", 64, Lock::Own),
        ("… with a lease for each lock, as ours always has", 64, Lock::Leased),
        ("acquire and release, 64 clients, one lock", 64, Lock::Shared),
    ] {
        let load = async |clients: &[Arc<dyn Client>], _| locks(clients, count, lock, run / TURNS).await;
        in_turns(entrants, what, load).await;
    }
    in_turns(entrants, "join or leave until another connection sees it", members).await;
    let mut loaded = Vec::new();
    for entrant in &mut *entrants {
        loaded.push(entrant.memory());
        entrant.clients.clear();
    }
    let mut times = vec![Vec::new(); entrants.len()];
    for go in 0..goes {
        for (entrant, times) in entrants.iter_mut().zip(&mut times) {
            times.push(fail_over(&mut *entrant.system, go).await);
        }
    }
    for (((entrant, times), fresh), loaded) in entrants.iter_mut().zip(times).zip(fresh).zip(loaded) {
        let mut sorted = times.clone();
        sorted.sort_unstable();
        let median = sorted.get(sorted.len() / 2).copied().unwrap_or_default();
        let all: Vec<String> = times.iter().map(|time| time.as_millis().to_string()).collect();
        entrant.add(
            "kill -9 of the leader until the next grant, median (each), ms",
            format!("{} ({})", median.as_millis(), all.join(", ")),
        );
        entrant.add("resident memory of the three, fresh, MiB", format!("{fresh:.0}"));
        entrant.add("… after that load, MiB", format!("{loaded:.0}"));
    }
}

/// Runs a workload on all systems in interleaved rounds.
async fn in_turns(
    entrants: &mut [Entrant],
    what: &str,
    load: impl AsyncFn(&[Arc<dyn Client>], u32) -> Taken,
) {
    let mut taken = vec![Taken::default(); entrants.len()];
    for turn in 0..TURNS {
        for (entrant, taken) in entrants.iter().zip(&mut taken) {
            taken.add(load(&entrant.clients, turn).await);
        }
    }
    for (entrant, taken) in entrants.iter_mut().zip(taken) {
        entrant.add_times(what, taken);
    }
}

/// The kind of lock each client acquires.
#[derive(Clone, Copy)]
enum Lock {
    /// An uncontended lock.
    Own,
    /// An uncontended lock with its own lease, which expires if the holder dies.
    Leased,
    /// One lock contended by all clients.
    Shared,
}

async fn locks(clients: &[Arc<dyn Client>], count: usize, kind: Lock, run: Duration) -> Taken {
    let since = Instant::now();
    // The current holder, or 0 for none.
    let inside = Arc::new(AtomicU64::new(0));
    let tasks: Vec<_> = (0..count)
        .map(|who| {
            let client = clients[who % clients.len()].clone();
            let inside = inside.clone();
            tokio::spawn(async move {
                let (own, me) = (format!("own-{who}"), who as u64 + 1);
                let mut times = Vec::new();
                while since.elapsed() < run {
                    let begun = Instant::now();
                    let held = match kind {
                        Lock::Own => within("a lock", client.acquire(&own, who)).await,
                        Lock::Leased => within("a lock", client.lease(&own, who)).await,
                        Lock::Shared => {
                            let held = within("the shared lock", client.queue("shared", who)).await;
                            assert_eq!(inside.swap(me, Ordering::SeqCst), 0, "lock has two holders");
                            tokio::task::yield_now().await;
                            assert_eq!(inside.swap(0, Ordering::SeqCst), me, "lock has two holders");
                            held
                        }
                    };
                    within("a release", client.give(held)).await;
                    times.push(begun.elapsed());
                }
                (times, since.elapsed())
            })
        })
        .collect();
    let mut taken = Taken::default();
    for task in tasks {
        let (times, over) = task.await.expect("no client fails");
        // Clients finish at different times, so use their mean run time.
        taken.add(Taken { times, over: over / u32::try_from(count).expect("few clients") });
    }
    taken
}

async fn members(clients: &[Arc<dyn Client>], turn: u32) -> Taken {
    let group = "members";
    let mut watch = clients[1].watch(group).await;
    let mut times = Vec::new();
    let since = Instant::now();
    for n in 0..MEMBERS / TURNS {
        let member = format!("member-{turn}-{n}");
        let begun = Instant::now();
        let (membership, ()) = tokio::join!(clients[0].join(group, &member), seen(&mut watch, 1));
        times.push(begun.elapsed());
        let begun = Instant::now();
        tokio::join!(clients[0].give(membership), seen(&mut watch, 0));
        times.push(begun.elapsed());
    }
    Taken { times, over: since.elapsed() }
}

async fn seen(watch: &mut tokio::sync::watch::Receiver<usize>, count: usize) {
    drop(within("a change of the group", watch.wait_for(|now| *now == count)).await.expect("a watch"));
}

/// Kills the leader and measures the time until a free lock is granted.
async fn fail_over(system: &mut dyn System, go: usize) -> Duration {
    system.whole().await;
    let mut standby = system.standby().await;
    let leader = system.leader().await;
    let begun = Instant::now();
    system.processes()[leader].kill();
    within("a grant", standby.first_grant(&format!("after-{go}"))).await;
    let time = begun.elapsed();
    system.processes()[leader].start_again();
    time
}
