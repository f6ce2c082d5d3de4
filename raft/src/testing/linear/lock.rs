//! Linearizability check for a lock.
//!
//! Invariants: a lock has one holder at a time, each with a greater token. A holder that never learned of its grant may
//! lose the lock at any time, unobserved.
use super::{
    Call, Step,
    search::{self, Timed},
};
use crate::Token;

/// Model state of a lock.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
struct Lock {
    holder: Option<Holder>,
    /// The greatest token observed so far.
    last: Token,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Holder {
    /// The holder knows its token and releases the lock explicitly.
    Known(Token),
    /// The holder does not know of its grant. Other callers may have observed its token.
    Unaware(Option<Token>),
}

fn apply(lock: &Lock, step: &Step) -> Option<Lock> {
    let is_free = !matches!(lock.holder, Some(Holder::Known(_)));
    let newer = |token: Token| token > lock.last;
    match step {
        Step::Take { token: Some(token), .. } => {
            let taken = Lock { holder: Some(Holder::Known(*token)), last: *token };
            (is_free && newer(*token)).then_some(taken)
        }
        Step::Take { token: None, .. } => {
            is_free.then(|| Lock { holder: Some(Holder::Unaware(None)), ..lock.clone() })
        }
        Step::Busy { .. } => lock.holder.map(|_| lock.clone()),
        Step::GiveBack { token, .. } if lock.holder == Some(Holder::Known(*token)) => {
            Some(Lock { holder: None, ..lock.clone() })
        }
        // The lease had already expired.
        Step::GiveBack { .. } => Some(lock.clone()),
        Step::See { token: None, .. } => is_free.then(|| Lock { holder: None, ..lock.clone() }),
        Step::See { token: Some(token), .. } => match lock.holder {
            Some(Holder::Known(known) | Holder::Unaware(Some(known))) => {
                (known == *token).then(|| lock.clone())
            }
            Some(Holder::Unaware(None)) if newer(*token) => {
                Some(Lock { holder: Some(Holder::Unaware(Some(*token))), last: *token })
            }
            _ => None,
        },
        Step::Join { .. } | Step::Leave { .. } | Step::Read { .. } => None,
    }
}

/// Searches for a linearization. On failure, returns the calls up to the first that cannot be ordered.
pub(super) fn check<'a>(calls: &[&'a Call]) -> Result<(), Vec<&'a Call>> {
    let linearizable = |calls: &[&Call]| {
        let mut timed: Vec<_> = calls
            .iter()
            .map(|Call { invoked, returned, step }| Timed { invoked: *invoked, returned: *returned, step })
            .collect();
        search::is_linearizable(&mut timed, Lock::default(), apply)
    };
    if linearizable(calls) {
        return Ok(());
    }
    // Report the shortest prefix of the history that is not linearizable.
    let mut ends: Vec<u64> = calls.iter().filter_map(|call| call.returned).collect();
    ends.sort_unstable();
    let until =
        |end: u64| -> Vec<&'a Call> { calls.iter().copied().filter(|call| call.invoked <= end).collect() };
    let cut = |end: u64| -> bool {
        let part: Vec<Call> = until(end)
            .into_iter()
            .map(|call| Call { returned: call.returned.filter(|at| *at <= end), ..call.clone() })
            .collect();
        linearizable(&part.iter().collect::<Vec<_>>())
    };
    let wrong = ends.partition_point(|&end| cut(end));
    Err(ends.get(wrong).map_or_else(|| calls.to_vec(), |&end| until(end)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Index, LockName};

    const LOCK: LockName = LockName::literal("lock");

    fn token(index: u64) -> Token {
        Token::new(0, Index(index))
    }

    fn take(invoked: u64, returned: u64, at: u64) -> Call {
        Call { invoked, returned: Some(returned), step: Step::Take { lock: LOCK, token: Some(token(at)) } }
    }

    fn give_back(invoked: u64, returned: Option<u64>, at: u64) -> Call {
        Call { invoked, returned, step: Step::GiveBack { lock: LOCK, token: token(at) } }
    }

    fn see(invoked: u64, returned: u64, at: Option<u64>) -> Call {
        let token = at.map(token);
        Call { invoked, returned: Some(returned), step: Step::See { lock: LOCK, token } }
    }

    fn busy(invoked: u64, returned: u64) -> Call {
        Call { invoked, returned: Some(returned), step: Step::Busy { lock: LOCK } }
    }

    fn attempt(invoked: u64) -> Call {
        Call { invoked, returned: None, step: Step::Take { lock: LOCK, token: None } }
    }

    fn passes(calls: &[Call]) -> bool {
        super::super::check(calls).is_ok()
    }

    #[test]
    fn overlapping_holders_are_rejected() {
        assert!(passes(&[take(0, 1, 1), give_back(2, Some(3), 1), take(4, 5, 2)]));
        assert!(!passes(&[take(0, 1, 1), take(4, 5, 2)]));
        assert!(passes(&[
            take(0, 10, 2),
            give_back(11, Some(12), 2),
            take(1, 3, 1),
            give_back(4, Some(5), 1)
        ]));
        assert!(passes(&[take(0, 1, 1), give_back(2, None, 1), take(4, 5, 2)]), "it expired");
        assert!(!passes(&[take(0, 1, 1), give_back(6, None, 1), take(4, 5, 2)]), "the lease was still valid");
    }

    #[test]
    fn tokens_must_grow() {
        assert!(!passes(&[take(0, 1, 2), give_back(2, Some(3), 2), take(4, 5, 2)]));
        assert!(!passes(&[take(0, 1, 2), give_back(2, Some(3), 2), take(4, 5, 1)]));
    }

    #[test]
    fn stale_reads_are_rejected() {
        assert!(passes(&[take(0, 1, 1), see(2, 3, Some(1)), give_back(4, Some(5), 1), see(6, 7, None)]));
        assert!(!passes(&[take(0, 1, 1), see(2, 3, None)]), "a stale read");
        assert!(!passes(&[take(0, 1, 1), give_back(2, Some(3), 1), see(4, 5, Some(1))]), "a stale read");
        assert!(!passes(&[busy(0, 1), take(2, 3, 1)]), "the lock was free");
        assert!(passes(&[take(0, 5, 1), busy(1, 2)]));
    }

    #[test]
    fn unknown_outcome_may_take_effect() {
        assert!(passes(&[attempt(0), busy(1, 2), take(3, 4, 7)]));
        assert!(passes(&[attempt(0), see(1, 2, Some(3)), see(3, 4, Some(3)), take(5, 6, 7)]));
        assert!(!passes(&[attempt(0), see(1, 2, Some(3)), take(5, 6, 2)]), "the token had been seen");
        assert!(!passes(&[busy(0, 1), attempt(2)]));
        assert!(passes(&[take(0, 1, 1), attempt(2), give_back(3, Some(4), 1), busy(5, 6)]));
    }

    #[test]
    fn counterexample_is_the_shortest_prefix() {
        let later = (10..20).map(|n| see(n * 10, n * 10 + 1, Some(1)));
        let calls: Vec<Call> = [take(0, 1, 1), see(2, 3, None)].into_iter().chain(later).collect();
        assert_eq!(super::super::check(&calls).unwrap_err().calls, calls[..2]);
    }

    #[test]
    fn long_history_is_checked() {
        let calls: Vec<Call> = (0..2000)
            .flat_map(|n| {
                let at = n * 10;
                [
                    take(at, at + 4, n + 1),
                    see(at + 1, at + 8, Some(n + 1)),
                    give_back(at + 5, Some(at + 9), n + 1),
                ]
            })
            .chain((0..10).map(|n| attempt(n * 1000)))
            .collect();
        assert!(passes(&calls));
    }
}
