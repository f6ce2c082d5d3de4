//! Depth-first search for a linearization.
//!
//! Invariant: every order consistent with real time is covered. Prefixes with the same set of calls and the same
//! resulting state are explored only once.
use std::{collections::HashSet, fmt::Debug, hash::Hash};

/// A call on one object, with its invocation and return times.
#[derive(Debug, Clone, Copy)]
pub(super) struct Timed<'a, S> {
    pub(super) invoked: u64,
    pub(super) returned: Option<u64>,
    pub(super) step: &'a S,
}

/// Bit set of the calls linearized so far.
type Taken = Vec<u64>;

fn is_taken(taken: &Taken, at: usize) -> bool {
    taken.get(at / 64).is_some_and(|word| word >> (at % 64) & 1 == 1)
}

fn with(taken: &Taken, at: usize) -> Taken {
    let mut taken = taken.clone();
    if let Some(word) = taken.get_mut(at / 64) {
        *word |= 1 << (at % 64);
    }
    taken
}

/// Whether `calls` is linearizable. `apply` returns the next state, or `None` if the step is invalid in this one.
pub(super) fn is_linearizable<S, T: Clone + Eq + Hash + Debug>(
    calls: &mut [Timed<'_, S>],
    start: T,
    apply: impl Fn(&T, &S) -> Option<T>,
) -> bool {
    calls.sort_by_key(|call| call.invoked);
    let mut open = vec![(vec![0; calls.len().div_ceil(64)], start)];
    let mut visited = HashSet::new();
    while let Some((taken, state)) = open.pop() {
        let rest = || calls.iter().enumerate().filter(|(at, _)| !is_taken(&taken, *at));
        // Only calls invoked before the earliest remaining return can come next.
        let Some(first_end) = rest().filter_map(|(_, call)| call.returned).min() else { return true };
        let mut next: Vec<_> = rest().take_while(|(_, call)| call.invoked < first_end).collect();
        // Push calls that never returned first, so they are tried last: most had no effect.
        next.sort_by_key(|(_, call)| std::cmp::Reverse(call.returned.unwrap_or(u64::MAX)));
        for (at, call) in next {
            if let Some(state) = apply(&state, call.step) {
                let node = (with(&taken, at), state);
                if visited.insert(node.clone()) {
                    open.push(node);
                }
            }
        }
    }
    false
}
