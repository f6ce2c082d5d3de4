//! Tracks what each holder believes it holds, for comparison with the log.
//!
//! Invariants: holders are queried through the public API, since one that reports itself safe would start a write. A
//! holder that released its lease or died is no longer tracked.
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError, Weak},
};

use tokio::time::Instant;

use super::oracle::{Observation, Oracle, short};
use super::trace::Trace;
use crate::{Lease, Membership, SessionId, View};

/// All tracked leases and memberships, with their hosts.
#[derive(Debug, Default)]
pub(super) struct Holders(Mutex<BTreeMap<SessionId, (usize, Belief)>>);

#[derive(Debug)]
enum Belief {
    Lease(Weak<Lease>),
    Membership(Weak<Membership>),
}

impl Holders {
    pub(super) fn add_lease(&self, host_id: usize, lease: &Arc<Lease>) {
        self.add(host_id, lease.session(), Belief::Lease(Arc::downgrade(lease)));
    }

    pub(super) fn add_membership(&self, host_id: usize, membership: &Arc<Membership>) {
        self.add(host_id, membership.session(), Belief::Membership(Arc::downgrade(membership)));
    }

    fn add(&self, host_id: usize, session: SessionId, belief: Belief) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, (_, belief)| match belief {
            Belief::Lease(lease) => lease.strong_count() > 0,
            Belief::Membership(membership) => membership.strong_count() > 0,
        });
        all.insert(session, (host_id, belief));
    }

    /// Forgets the holders of a process that died.
    pub(super) fn forget(&self, host_id: usize) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).retain(|_, (at, _)| *at != host_id);
    }

    /// Number of memberships that are currently safe.
    pub(super) fn memberships(&self) -> usize {
        let (now, all) = (Instant::now(), self.0.lock().unwrap_or_else(PoisonError::into_inner));
        let memberships = all.values().filter_map(|(_, belief)| match belief {
            Belief::Lease(_) => None,
            Belief::Membership(membership) => membership.upgrade(),
        });
        memberships.filter(|membership| membership.is_safe(now)).count()
    }

    /// Checks a log event against what holders currently believe (S5, S9).
    pub(super) fn compare(&self, observations: &Observation, oracle: &Oracle, trace: &Trace) {
        match observations {
            Observation::Expired(session) => self.expired(*session, trace),
            Observation::Changed(view) => self.changed(&oracle.view(&view.group), oracle, trace),
            Observation::Violation(..) | Observation::Applied(_) => {}
        }
    }

    fn expired(&self, session: SessionId, trace: &Trace) {
        let now = Instant::now();
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let safe = all.get(&session).is_some_and(|(_, belief)| match belief {
            Belief::Lease(lease) => lease.upgrade().is_some_and(|lease| lease.is_safe(now)),
            Belief::Membership(membership) => {
                membership.upgrade().is_some_and(|membership| membership.is_safe(now))
            }
        });
        drop(all);
        if safe {
            trace.violation("S5", format_args!("{} expired while its holder trusts it", short(session)));
        }
    }

    fn changed(&self, view: &View, oracle: &Oracle, trace: &Trace) {
        let now = Instant::now();
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for (session, (_, belief)) in &*all {
            let Belief::Membership(membership) = belief else { continue };
            let Some(membership) =
                membership.upgrade().filter(|membership| *membership.group().name() == view.group)
            else {
                continue;
            };
            for held in membership.holdings(now) {
                // A holder may be ahead of the oracle, but must not rely on a superseded token.
                let overtaken = (held.first..=held.last)
                    .any(|shard| view.span_of(shard).is_some_and(|span| span.token > held.token));
                if overtaken {
                    let (session, at) = (short(*session), oracle.applied());
                    trace.violation("S5", format_args!("{session} believes in {held:?}, not so since {at}"));
                }
            }
        }
    }
}
