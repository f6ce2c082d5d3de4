//! Limits concurrent work by key, such as a project, so that one key's backlog does not delay the others.
//!
//! The rule: a key gets a permit only while it holds fewer than are free. One key therefore takes at most half of the
//! permits, and the next one half of the rest. A few keys can use up all permits that way, unless there is a reserve.
//!
//! Invariants:
//! - A free permit goes to the waiting key that holds the fewest. A key's own tickets run in the order of their waits.
//! - A key takes memory only while it has a ticket. No operation scans the keys.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{BuildHasher as _, Hash, RandomState};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout_at};

use super::spawn::spawn_boxed;

#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// The tickets of one key, whether they run or wait.
    pub admitted_per_key: usize,
    pub running_per_key: usize,
    /// The permits of all keys together.
    pub running: usize,
}

impl Limits {
    pub const NONE: Self =
        Self { admitted_per_key: usize::MAX, running_per_key: usize::MAX, running: usize::MAX };
}

/// Clones share the permits.
#[derive(Debug, Clone)]
pub struct FairLimit {
    state: Arc<Mutex<State>>,
    hasher: RandomState,
}

#[derive(Debug)]
struct State {
    limits: Limits,
    /// This many of the last free permits go only to keys that hold none.
    reserve: usize,
    /// By the keyed hash of the key.
    keys: HashMap<u64, Key>,
    /// The keys that have a waiting ticket and are below their own limit, ordered by the permits that they hold and
    /// then by the age of that ticket.
    candidates: BTreeSet<(usize, u64, u64)>,
    running: usize,
    last_number: u64,
}

#[derive(Debug, Default)]
struct Key {
    admitted: usize,
    running: usize,
    max_running: usize,
    /// By the number of the wait.
    waiting: BTreeMap<u64, oneshot::Sender<()>>,
}

/// Counts as admitted until it is dropped.
#[derive(Debug)]
pub struct Ticket {
    state: Arc<Mutex<State>>,
    key: u64,
    /// Set once the ticket has asked for a permit. It holds one unless this number is still waiting.
    number: Option<u64>,
}

/// A ticket that runs. Dropping it lets the next one run.
#[derive(Debug)]
pub struct Permit(Ticket);

/// Why a ticket got no permit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// The key has as many tickets, or holds as many permits, as it may.
    OwnLimit,
    /// Other keys hold the permits.
    Busy,
}

impl FairLimit {
    /// A limit of zero permits counts as one.
    pub fn new(limits: Limits) -> Self {
        let limits = Limits {
            running_per_key: limits.running_per_key.max(1),
            running: limits.running.max(1),
            ..limits
        };
        let state = State {
            limits,
            reserve: 0,
            keys: HashMap::new(),
            candidates: BTreeSet::new(),
            running: 0,
            last_number: 0,
        };
        Self { state: Arc::new(Mutex::new(state)), hasher: RandomState::new() }
    }

    /// Like [`Self::new`], but half of the permits are reserved for keys that hold none. This suits work whose
    /// duration a tenant decides, because a waiting key cannot count on a permit being returned soon.
    pub fn with_reserve(limits: Limits) -> Self {
        let limit = Self::new(limits);
        limit.state.lock().reserve = limits.running / 2;
        limit
    }

    /// Returns a ticket, unless `key` has as many as it may.
    pub fn admit(&self, key: &impl Hash) -> Result<Ticket, Refusal> {
        let max_running = self.state.lock().limits.running_per_key;
        self.admit_with_limit(key, max_running)
    }

    /// Like [`Self::admit`], for a key with a limit of its own, which replaces [`Limits::running_per_key`]. The limit
    /// of the key's latest ticket applies to all that wait.
    pub fn admit_with_limit(&self, key: &impl Hash, max_running: usize) -> Result<Ticket, Refusal> {
        let (key, mut state) = (self.hasher.hash_one(key), self.state.lock());
        if state.keys.get(&key).map_or(0, |key| key.admitted) >= state.limits.admitted_per_key {
            return Err(Refusal::OwnLimit);
        }
        Ok(self.ticket(&mut state, key, max_running))
    }

    /// Waits for a permit of a key with [a limit of its own](Self::admit_with_limit). The caller bounds the waiters.
    pub async fn take(&self, key: impl Hash + Send, max_running: usize) -> Permit {
        let ticket = self.ticket(&mut self.state.lock(), self.hasher.hash_one(key), max_running);
        ticket.run().await
    }

    fn ticket(&self, state: &mut State, hash: u64, max_running: usize) -> Ticket {
        state.keys.entry(hash).or_default();
        state.change(hash, |key| {
            key.admitted += 1;
            key.max_running = max_running;
        });
        Ticket { state: Arc::clone(&self.state), key: hash, number: None }
    }

    /// Admits `key`, and waits for a permit until `deadline`.
    pub async fn acquire(&self, key: &(impl Hash + Sync), deadline: Instant) -> Result<Permit, Refusal> {
        self.admit(key)?.run_before(deadline).await
    }

    /// Whether a ticket of `key` runs or waits.
    pub fn has_tickets(&self, key: &impl Hash) -> bool {
        let key = self.hasher.hash_one(key);
        self.state.lock().keys.contains_key(&key)
    }

    /// The permits that all keys hold.
    #[cfg(any(test, feature = "testing"))]
    pub fn running(&self) -> usize {
        self.state.lock().running
    }
}

impl Ticket {
    /// Waits for a permit.
    pub async fn run(mut self) -> Permit {
        // The sender is dropped only with this ticket.
        let _granted = self.enqueue().await;
        Permit(self)
    }

    /// Waits for a permit until `deadline`.
    pub async fn run_before(mut self, deadline: Instant) -> Result<Permit, Refusal> {
        if timeout_at(deadline, self.enqueue()).await.is_ok() {
            return Ok(Permit(self));
        }
        let state = self.state.lock();
        let own = state.keys.get(&self.key).map_or(0, |key| key.running);
        let is_own_limit = own >= state.limits.running_per_key || own == state.running;
        drop(state);
        Err(if is_own_limit { Refusal::OwnLimit } else { Refusal::Busy })
    }

    /// Returns a permit if the key can have one now.
    pub fn try_run(mut self) -> Option<Permit> {
        self.enqueue().try_recv().ok().map(|()| Permit(self))
    }

    fn enqueue(&mut self) -> oneshot::Receiver<()> {
        let (grant, granted) = oneshot::channel();
        let mut state = self.state.lock();
        state.last_number += 1;
        let number = state.last_number;
        self.number = Some(number);
        state.change(self.key, |key| drop(key.waiting.insert(number, grant)));
        state.grant_permits();
        granted
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut state = self.state.lock();
        state.change(self.key, |key| {
            key.admitted -= 1;
            if self.number.is_some_and(|number| key.waiting.remove(&number).is_none()) {
                key.running -= 1;
            }
        });
        state.grant_permits();
    }
}

impl Permit {
    /// Keeps the permit for `pause`. The caller does not wait for that.
    pub fn release_after(self, pause: Duration) {
        let pause = sleep(pause);
        drop(spawn_boxed(async move {
            pause.await;
            drop(self.0);
        }));
    }
}

impl State {
    /// Changes one key, and keeps `candidates` and `running` in step with it.
    fn change(&mut self, hash: u64, change: impl FnOnce(&mut Key)) {
        let Some(key) = self.keys.get_mut(&hash) else { return };
        let candidate = |key: &Key| {
            let oldest = key.waiting.keys().next()?;
            (key.running < key.max_running).then_some((key.running, *oldest, hash))
        };
        if let Some(before) = candidate(key) {
            self.candidates.remove(&before);
        }
        self.running -= key.running;
        change(key);
        self.running += key.running;
        self.candidates.extend(candidate(key));
        if key.admitted == 0 {
            self.keys.remove(&hash);
        }
    }

    /// Whether a key that holds `held` permits can get another.
    fn has_room(&self, held: usize) -> bool {
        let free = self.limits.running - self.running;
        held < free && (held == 0 || self.reserve < free)
    }

    fn grant_permits(&mut self) {
        while let Some(&(held, _, hash)) = self.candidates.first()
            && self.has_room(held)
        {
            self.change(hash, |key| {
                if let Some((_, grant)) = key.waiting.pop_first() {
                    key.running += 1;
                    // A ticket that has stopped waiting gives the permit back when it is dropped.
                    let _still_waiting = grant.send(());
                }
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::{FutureExt as _, poll};

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn take_all(limit: &FairLimit, key: u32) -> Vec<Permit> {
        std::iter::from_fn(|| limit.admit(&key).ok()?.try_run()).collect()
    }

    #[test]
    fn each_key_gets_permits_while_it_holds_fewer_than_are_free() {
        for (limits, expected) in [
            (Limits { running: 16, ..Limits::NONE }, vec![8, 4, 2, 1, 1, 0]),
            (Limits { running: 4, running_per_key: 2, ..Limits::NONE }, vec![2, 1, 1, 0]),
            (
                Limits { running: 80, running_per_key: 16, ..Limits::NONE },
                vec![16, 16, 16, 16, 8, 4, 2, 1, 1, 0],
            ),
            (Limits { running: 0, ..Limits::NONE }, vec![1, 0]),
            (Limits { admitted_per_key: 0, ..Limits::NONE }, vec![0]),
            (Limits { running_per_key: 3, ..Limits::NONE }, vec![3, 3, 3]),
            (Limits { admitted_per_key: 2, ..Limits::NONE }, vec![2, 2]),
        ] {
            let limit = FairLimit::new(limits);
            let held: Vec<_> = (0..).take(expected.len()).map(|key| take_all(&limit, key)).collect();
            assert_eq!(held.iter().map(Vec::len).collect::<Vec<_>>(), expected, "{limits:?}");
            drop(held);
            let state = limit.state.lock();
            assert!(state.keys.is_empty() && state.candidates.is_empty() && state.running == 0, "{state:?}");
        }
    }

    #[test]
    fn the_reserve_gives_one_permit_to_each_further_key() {
        for (limits, expected) in [
            (Limits { running: 8, ..Limits::NONE }, vec![4, 1, 1, 1, 1, 0]),
            (Limits { running: 8, running_per_key: 2, ..Limits::NONE }, vec![2, 2, 1, 1, 1, 1, 0]),
            (Limits { running: 1, ..Limits::NONE }, vec![1, 0]),
        ] {
            let limit = FairLimit::with_reserve(limits);
            let held: Vec<_> = (0..).take(expected.len()).map(|key| take_all(&limit, key)).collect();
            assert_eq!(held.iter().map(Vec::len).collect::<Vec<_>>(), expected, "{limits:?}");
        }
    }

    #[tokio::test]
    async fn a_free_permit_goes_to_the_key_that_holds_fewest_and_then_to_the_oldest_wait() {
        let limit = FairLimit::new(Limits { running: 4, ..Limits::NONE });
        let (mut flood, others) = (take_all(&limit, 0), [take_all(&limit, 1), take_all(&limit, 2)]);
        let [mut backlog, mut first, mut second] =
            [0, 3, 4].map(|key| Box::pin(limit.admit(&key).unwrap().run()));
        for waiter in [&mut backlog, &mut first, &mut second] {
            assert!(poll!(waiter).is_pending());
        }
        flood.pop();
        assert!(poll!(&mut backlog).is_pending() && poll!(&mut second).is_pending());
        drop(first.await);
        assert!(poll!(&mut backlog).is_pending());
        drop((second.await, others));
        backlog.await;
    }

    #[tokio::test]
    async fn a_cancelled_wait_leaves_nothing_behind_even_if_it_was_granted() {
        let limit = FairLimit::new(Limits { running: 1, ..Limits::NONE });
        let held = take_all(&limit, 0);
        let [mut granted, mut waiting] = [1, 2].map(|key| Box::pin(limit.admit(&key).unwrap().run()));
        let mut last = pin!(limit.admit(&3).unwrap().run());
        assert!(poll!(&mut granted).is_pending() && poll!(&mut waiting).is_pending());
        assert!(poll!(&mut last).is_pending());
        drop((held, waiting, granted));
        drop(last.await);
        assert!(limit.state.lock().keys.is_empty());
    }

    #[tokio::test]
    async fn keys_with_their_own_limits_wait_separately_and_leave_nothing_behind() {
        let limit = FairLimit::new(Limits::NONE);
        let held = [limit.take("a", 1).await, limit.take("b", 3).await, limit.take("b", 3).await];
        let mut waiting = pin!(limit.take("a", 1));
        assert!(poll!(&mut waiting).is_pending());
        let last = limit.take("b", 3).now_or_never().unwrap();
        assert!(limit.take("b", 3).now_or_never().is_none());
        drop((held, last));
        drop(waiting.await);
        assert!(limit.state.lock().keys.is_empty());
    }

    #[tokio::test]
    async fn the_latest_limit_of_a_key_applies_to_its_earlier_waits() {
        let limit = FairLimit::new(Limits::NONE);
        let _held = limit.take("a", 1).await;
        let mut earlier = pin!(limit.take("a", 1));
        assert!(poll!(&mut earlier).is_pending());
        assert!(limit.take("a", 2).now_or_never().is_none());
        let second = earlier.await;
        let mut later = pin!(limit.take("a", 1));
        assert!(poll!(&mut later).is_pending());
        drop(second);
        assert!(poll!(&mut later).is_pending());
    }

    #[tokio::test(start_paused = true)]
    async fn a_refusal_says_whose_work_is_in_the_way() {
        let limit = FairLimit::new(Limits { admitted_per_key: 2, running_per_key: 1, running: 2 });
        let _held = [take_all(&limit, 0), take_all(&limit, 1)];
        let refusal = async |key: u32| limit.acquire(&key, Instant::now() + SECOND).await.unwrap_err();
        assert_eq!((refusal(0).await, refusal(2).await), (Refusal::OwnLimit, Refusal::Busy));
        let (_last_ticket, begun) = (limit.admit(&0_u32).unwrap(), Instant::now());
        assert_eq!((refusal(0).await, begun.elapsed()), (Refusal::OwnLimit, Duration::ZERO));
    }
}
