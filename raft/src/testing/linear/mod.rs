//! Linearizability checker for histories from simulations or real processes. Uses Wing and Gong's search per lock.
//!
//! ```text
//! let history = Recorder::default();
//! let begun = history.begin(Step::Take { lock, token: None });
//! if let Ok(lease) = coordinator.acquire(&lock, terms).await {
//!     history.end(begun, Step::Take { lock, token: Some(lease.token()) });
//! }
//! linear::check(&history.calls())?;
//! ```
//!
//! Invariants: a history passes if and only if there is an order in which each call takes effect between its invocation
//! and its return. A call that never returned may take effect at any later time, or never.
mod group;
mod lock;
mod search;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Mutex, MutexGuard, PoisonError},
};

use crate::{Epoch, GroupName, LockName, SessionId, Token};

/// One call, as observed by its caller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// Invocation time, on a clock shared by all callers.
    pub invoked: u64,
    /// Return time. `None` if the outcome is unknown.
    pub returned: Option<u64>,
    /// An operation and its result.
    pub step: Step,
}

/// An operation and its result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// A lock was acquired. Without a token the outcome is unknown, and any grant may expire at any time.
    Take { lock: LockName, token: Option<Token> },
    /// An acquire failed because the lock was held.
    Busy { lock: LockName },
    /// A lock was released. If the call never returned, the holder lapsed or crashed, and the lease may expire later.
    GiveBack { lock: LockName, token: Token },
    /// A lock was inspected. The token is `None` if the lock was free.
    See { lock: LockName, token: Option<Token> },
    /// A session joined a group at `epoch`.
    Join { group: GroupName, session: SessionId, epoch: Epoch },
    /// A session left a group. If the call never returned, it lapsed or crashed, and may expire later.
    Leave { group: GroupName, session: SessionId },
    /// A linearizable read of a group.
    Read { group: GroupName, epoch: Epoch, members: BTreeSet<SessionId> },
}

/// A history that is not linearizable.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("history of {subject} is not linearizable: {}", lines(.calls))]
pub struct NoOrder {
    /// The lock or group.
    pub subject: String,
    /// The conflicting calls, by invocation time.
    pub calls: Vec<Call>,
}

fn lines(calls: &[Call]) -> String {
    calls.iter().map(|call| format!("\n  {call}")).collect()
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { invoked, returned, step } = self;
        match returned {
            Some(returned) => write!(f, "{invoked}..{returned} {step:?}"),
            None => write!(f, "{invoked}.. {step:?}"),
        }
    }
}

/// Checks that `calls` is linearizable.
///
/// # Errors
/// [`NoOrder`] if it is not.
pub fn check(calls: &[Call]) -> Result<(), NoOrder> {
    let (mut locks, mut groups) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
    for call in calls {
        match &call.step {
            Step::Take { lock, .. }
            | Step::Busy { lock }
            | Step::GiveBack { lock, .. }
            | Step::See { lock, .. } => locks.entry(lock).or_default().push(call),
            Step::Join { group, .. } | Step::Leave { group, .. } | Step::Read { group, .. } => {
                groups.entry(group).or_default().push(call);
            }
        }
    }
    let no_order = |subject: String, calls: Vec<&Call>| {
        let mut calls: Vec<Call> = calls.into_iter().cloned().collect();
        calls.sort_by_key(|call| call.invoked);
        NoOrder { subject, calls }
    };
    for (name, calls) in locks {
        lock::check(&calls).map_err(|calls| no_order(format!("lock {name}"), calls))?;
    }
    for (name, calls) in groups {
        group::check(&calls).map_err(|calls| no_order(format!("group {name}"), calls))?;
    }
    Ok(())
}

/// Records a history. It uses a logical clock, so all callers must be in one process.
#[derive(Debug, Default)]
pub struct Recorder(Mutex<History>);

#[derive(Debug, Default)]
struct History {
    clock: u64,
    ended: Vec<Call>,
    /// Pending calls by invocation time, each with its possible effect if it never returns.
    open: BTreeMap<u64, Step>,
}

impl History {
    fn tick(&mut self) -> u64 {
        self.clock += 1;
        self.clock
    }
}

impl Recorder {
    /// Records an invocation and its possible effect while the outcome is unknown. Returns the invocation time.
    pub fn begin(&self, effect: impl Into<Option<Step>>) -> u64 {
        let mut history = self.lock();
        let now = history.tick();
        if let Some(effect) = effect.into() {
            history.open.insert(now, effect);
        }
        now
    }

    /// Records a call's return and its result.
    pub fn end(&self, invoked: u64, step: Step) {
        let mut history = self.lock();
        let returned = Some(history.tick());
        history.open.remove(&invoked);
        history.ended.push(Call { invoked, returned, step });
    }

    /// Discards a call that definitely had no effect.
    pub fn forget(&self, invoked: u64) {
        self.lock().open.remove(&invoked);
    }

    /// Records a step that may take effect at any time after `since`, or never.
    pub fn perhaps(&self, since: u64, step: Step) {
        self.lock().ended.push(Call { invoked: since, returned: None, step });
    }

    /// Returns the history so far.
    #[must_use]
    pub fn calls(&self) -> Vec<Call> {
        let history = self.lock();
        let open = history.open.iter();
        let open = open.map(|(&invoked, step)| Call { invoked, returned: None, step: step.clone() });
        history.ended.iter().cloned().chain(open).collect()
    }

    fn lock(&self) -> MutexGuard<'_, History> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
