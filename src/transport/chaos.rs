//! A seeded fault-injection transport for tests.
//!
//! Casts are lost, delayed, reordered and, if repeatable, duplicated. Fanouts are lost or delayed. Calls are delayed,
//! or fail before or after their handler runs.
//!
//! Invariants:
//! - It only injects faults that a real broker could cause.
//! - On a current-thread runtime, a seed determines the whole run.
//! - After [`Chaos::heal`] it injects nothing, but messages already delayed still arrive.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use ordain_domain::service::problems::fault_kinds;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng};

use super::Transport;
use super::address::{Address, Endpoint};
use super::fault::Fault;
use super::inbox::Inbox;
use super::payload::{Parcel, Payload, Want};
use super::serving::Serving;

/// Fault probabilities, from 0 to 1.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ChaosPlan {
    /// Probability that an accepted cast or fanout is lost.
    pub lose: f64,
    /// Probability that a repeatable cast is delivered twice.
    pub duplicate: f64,
    /// Probability that a message is delayed, so that later ones can overtake it.
    pub delay: f64,
    /// The maximum delay.
    pub longest_delay: Duration,
    /// Probability that a call fails with a lost connection, equally often before and after its handler runs.
    pub break_off: f64,
}

impl ChaosPlan {
    /// No faults.
    pub const CALM: Self =
        Self { lose: 0.0, duplicate: 0.0, delay: 0.0, longest_delay: Duration::ZERO, break_off: 0.0 };

    /// Frequent faults of every kind.
    pub const ROUGH: Self = Self {
        lose: 0.2,
        duplicate: 0.2,
        delay: 0.3,
        longest_delay: Duration::from_secs(3),
        break_off: 0.05,
    };
}

/// Counts of injected faults.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ChaosCounts {
    /// Lost casts and fanouts.
    pub lost: u64,
    /// Duplicated casts.
    pub duplicated: u64,
    /// Delayed messages.
    pub delayed: u64,
    /// Failed calls.
    pub broken: u64,
}

/// A transport wrapper that injects faults.
pub struct Chaos {
    inner: Arc<dyn Transport>,
    state: Mutex<State>,
}

struct State {
    plan: ChaosPlan,
    random: StdRng,
    counts: ChaosCounts,
}

impl fmt::Debug for Chaos {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.state.lock();
        f.debug_struct("Chaos")
            .field("plan", &state.plan)
            .field("counts", &state.counts)
            .finish_non_exhaustive()
    }
}

/// The faults chosen for one message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Decision {
    delay: Option<Duration>,
    second: Option<Duration>,
    end: End,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    Arrives,
    Lost,
    BreaksBefore,
    BreaksAfter,
}

impl Chaos {
    /// Wraps `inner`, with faults determined by `seed`.
    #[must_use]
    pub fn over(inner: Arc<dyn Transport>, seed: u64, plan: ChaosPlan) -> Arc<Self> {
        let random = StdRng::seed_from_u64(seed);
        Arc::new(Self { inner, state: Mutex::new(State { plan, random, counts: ChaosCounts::default() }) })
    }

    /// Stops injecting faults.
    pub fn heal(&self) {
        self.turn(ChaosPlan::CALM);
    }

    /// Switches to another plan.
    pub fn turn(&self, plan: ChaosPlan) {
        self.state.lock().plan = plan;
    }

    /// Returns the faults injected so far.
    #[must_use]
    pub fn counts(&self) -> ChaosCounts {
        self.state.lock().counts
    }

    fn decide(&self, to: Address, parcel: &Parcel) -> Decision {
        let mut guard = self.state.lock();
        let State { plan, random, counts } = &mut *guard;
        // Always draw the same number of values, so that one decision does not shift later ones.
        let [late, gone, twice, after]: [f64; 4] = random.random();
        let [first, again]: [f64; 2] = random.random();
        let call = parcel.want == Want::Reply;
        let delay = (late < plan.delay).then(|| plan.longest_delay.mul_f64(first));
        let end = match (call, gone) {
            (true, gone) if gone < plan.break_off => {
                if after < 0.5 {
                    End::BreaksBefore
                } else {
                    End::BreaksAfter
                }
            }
            (false, gone) if gone < plan.lose => End::Lost,
            _ => End::Arrives,
        };
        let may_double = !call && parcel.repeatable && !matches!(to, Address::All(_)) && end == End::Arrives;
        let second = (may_double && twice < plan.duplicate).then(|| plan.longest_delay.mul_f64(again));
        counts.delayed += u64::from(delay.is_some());
        counts.duplicated += u64::from(second.is_some());
        counts.lost += u64::from(end == End::Lost);
        counts.broken += u64::from(matches!(end, End::BreaksBefore | End::BreaksAfter));
        Decision { delay, second, end }
    }

    /// Sends after a delay. The sender has already been given an acceptance.
    fn send_later(&self, to: Address, parcel: Parcel, delay: Duration) {
        let inner = Arc::clone(&self.inner);
        drop(tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            if let Err(fault) = inner.send(to, parcel).await {
                tracing::debug!(%fault, "delayed message was rejected");
            }
        }));
    }

    async fn cast(&self, to: Address, parcel: Parcel, decision: Decision) -> Result<Payload, Fault> {
        if let (Some(delay), Some(copy)) = (decision.second, parcel.duplicate()) {
            self.send_later(to, copy, delay);
        }
        match (decision.end, decision.delay) {
            (End::Arrives, None) => self.inner.send(to, parcel).await,
            (End::Arrives, Some(delay)) => {
                self.send_later(to, parcel, delay);
                Ok(Payload::Accepted)
            }
            _ => Ok(Payload::Accepted),
        }
    }

    /// A delayed call runs in its own task, so that dropping the caller does not cancel it.
    async fn call(&self, to: Address, parcel: Parcel, decision: Decision) -> Result<Payload, Fault> {
        let broken =
            || Fault::unavailable(fault_kinds::CONNECTION_LOST, "the connection was lost").and_maybe_done();
        if decision.end == End::BreaksBefore {
            return Err(broken());
        }
        let inner = Arc::clone(&self.inner);
        let sending = async move {
            if let Some(delay) = decision.delay {
                tokio::time::sleep(delay).await;
            }
            inner.send(to, parcel).await
        };
        let outcome = if decision.delay.is_some() {
            tokio::spawn(sending).await.unwrap_or_else(|_| Err(broken()))
        } else {
            sending.await
        };
        if decision.end == End::BreaksAfter { Err(broken()) } else { outcome }
    }
}

impl Transport for Chaos {
    fn send(&self, to: Address, parcel: Parcel) -> BoxFuture<'_, Result<Payload, Fault>> {
        let decision = self.decide(to, &parcel);
        async move {
            match parcel.want {
                Want::Acceptance => self.cast(to, parcel, decision).await,
                Want::Reply => self.call(to, parcel, decision).await,
            }
        }
        .boxed()
    }

    fn serve(&self, at: Endpoint, inbox: Inbox) -> BoxFuture<'_, Result<Serving, Fault>> {
        self.inner.serve(at, inbox)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::probe::{InLane, Nudge, Probe};
    use crate::transport::{Cx, Fake, InProcess, ServiceRef, run_paused};

    type Seen = Arc<Mutex<Vec<(char, u64)>>>;

    async fn mounted(chaos: &Arc<Chaos>) -> (ServiceRef<Probe>, Seen, crate::transport::fake::Faked) {
        let seen = Seen::default();
        let (nudges, lanes) = (Arc::clone(&seen), Arc::clone(&seen));
        let note_nudge = move |Nudge(number): Nudge| {
            nudges.lock().push(('n', number));
            Ok(())
        };
        let note_lane = move |m: InLane| {
            lanes.lock().push(('l', m.number));
            Ok(())
        };
        let fake = Fake::<Probe>::on(note_nudge).and(note_lane).mount(&**chaos).await.unwrap();
        (ServiceRef::new(Arc::clone(chaos) as _), seen, fake)
    }

    /// Casts 100 repeatable and 100 non-repeatable messages. Returns the arrivals in order and the fault counts.
    fn run_seed(seed: u64) -> (Vec<(char, u64)>, ChaosCounts) {
        run_paused(async move {
            let chaos = Chaos::over(Arc::new(InProcess::typed()), seed, ChaosPlan::ROUGH);
            let (probe, seen, fake) = mounted(&chaos).await;
            let cx = Cx::system(Duration::from_secs(60));
            for number in 0..100 {
                probe.cast(&cx, Nudge(number)).await.unwrap();
                probe.cast(&cx, InLane { lane: "l".into(), number }).await.unwrap();
            }
            let counts = chaos.counts();
            let arrived = usize::try_from(200 - counts.lost + counts.duplicated).unwrap();
            while fake.count::<Nudge>() + fake.count::<InLane>() < arrived {
                tokio::time::advance(Duration::from_millis(50)).await;
            }
            let seen = seen.lock().clone();
            (seen, counts)
        })
    }

    #[test]
    fn same_seed_gives_same_run() {
        assert_eq!(run_seed(7), run_seed(7));
        assert_ne!(run_seed(7), run_seed(8));
    }

    #[test]
    fn only_repeatable_casts_are_duplicated() {
        let (seen, counts) = run_seed(1);
        assert!(counts.lost > 0 && counts.duplicated > 0 && counts.delayed > 0, "{counts:?}");
        assert!(!seen.is_sorted_by_key(|(_, number)| *number), "no message was reordered");
        let mut once: Vec<_> = seen.iter().filter(|(kind, _)| *kind == 'l').collect();
        let all = once.len();
        once.sort();
        once.dedup();
        assert_eq!(once.len(), all);
    }

    #[test]
    fn broken_calls_are_maybe_done_until_healed() {
        run_paused(async {
            let plan = ChaosPlan { break_off: 1.0, ..ChaosPlan::CALM };
            let chaos = Chaos::over(Arc::new(InProcess::through_codec()), 3, plan);
            let (probe, seen, fake) = mounted(&chaos).await;
            let cx = Cx::system(Duration::from_secs(60));
            for number in 0..20 {
                let fault = probe.call(&cx, InLane { lane: "l".into(), number }).await.unwrap_err();
                assert!(fault.maybe_done);
            }
            let done = seen.lock().len();
            assert!(done > 0 && done < 20, "{done} of 20 were done");
            chaos.heal();
            probe.call(&cx, InLane { lane: "l".into(), number: 99 }).await.unwrap();
            assert_eq!((chaos.counts().broken, fake.count::<InLane>()), (20, done + 1));
        });
    }
}
