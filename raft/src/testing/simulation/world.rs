//! State shared by all parts of one simulation.
//!
//! Invariant: it only observes, and affects the coordinator solely through the network, the disks and the public API.
use std::sync::{
    Arc, Mutex, MutexGuard, PoisonError,
    atomic::{AtomicBool, Ordering},
};

use tokio::time::Instant;

use super::database::Database;
use super::holders::Holders;
use super::mutants::Mutant;
use super::net::SimNet;
use super::oracle::{Observation, Oracle, short};
use super::trace::Trace;
use crate::{
    Epoch, GroupName, Index, LockName, Replica as _, SessionId, Token, View, cluster::Node, command::Entry,
    machine::State, testing::linear::Recorder,
};

#[derive(Debug)]
pub(super) struct World {
    pub(super) trace: Arc<Trace>,
    pub(super) net: SimNet,
    pub(super) holders: Holders,
    pub(super) database: Database,
    pub(super) history: Recorder,
    pub(super) mutant: Option<Mutant>,
    oracle: Mutex<Oracle>,
    seen: Mutex<Vec<Seen>>,
    closing: AtomicBool,
}

/// A result that a client observed, checked against the log at the end.
#[derive(Debug)]
enum Seen {
    Granted(LockName, SessionId, Token),
    View(usize, Arc<View>),
}

impl World {
    pub(super) fn new(seed: u64, mutant: Option<Mutant>) -> Self {
        let trace = Arc::new(Trace::begin());
        let net = SimNet::new(trace.clone(), seed);
        Self {
            trace,
            net,
            holders: Holders::default(),
            database: Database::default(),
            history: Recorder::default(),
            mutant,
            oracle: Mutex::default(),
            seen: Mutex::default(),
            closing: AtomicBool::default(),
        }
    }

    pub(super) fn oracle(&self) -> MutexGuard<'_, Oracle> {
        self.oracle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Stops actors from starting new work.
    pub(super) fn close(&self) {
        self.closing.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_closing(&self) -> bool {
        self.closing.load(Ordering::Relaxed)
    }

    /// Records a grant that a client received.
    pub(super) fn record_grant(&self, lock: &LockName, session: SessionId, token: Token) {
        self.saw(Seen::Granted(lock.clone(), session, token));
    }

    /// Records a view that a client received. `last` is the epoch of its previous one.
    pub(super) fn record_view(&self, host_id: usize, view: &Arc<View>, last: &mut Epoch) {
        if view.epoch < *last {
            let (group, epoch) = (&view.group, view.epoch);
            self.trace.violation("S10", format_args!("{host_id} saw {group} {epoch} after {last}"));
        }
        *last = view.epoch;
        self.saw(Seen::View(host_id, view.clone()));
    }

    fn saw(&self, seen: Seen) {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner).push(seen);
    }

    /// Checks all client observations against the log (S8, S10).
    pub(super) fn check_observations(&self) {
        let oracle = self.oracle();
        for seen in &*self.seen.lock().unwrap_or_else(PoisonError::into_inner) {
            match seen {
                Seen::Granted(lock, session, token) if !oracle.has_granted(lock, *session, *token) => {
                    let session = short(*session);
                    self.trace.violation(
                        "S8",
                        format_args!("{session} was granted {lock} {token}, which is not in the log"),
                    );
                }
                Seen::View(host_id, view) if view.epoch != Epoch::ZERO => {
                    if oracle.view_at(&view.group, view.epoch) != Some(view) {
                        let (group, epoch) = (&view.group, view.epoch);
                        self.trace.violation(
                            "S10",
                            format_args!("{host_id} saw another {group} {epoch} than the log has"),
                        );
                    }
                }
                Seen::Granted(..) | Seen::View(..) => {}
            }
        }
    }

    /// Passes the commands that a node applied to the oracle.
    fn record_applied(&self, host_id: usize, first: Index, entries: &[Entry]) {
        let mut oracle = self.oracle();
        for observations in oracle.record(host_id, first, entries, Instant::now()) {
            self.report(&observations);
            self.holders.compare(&observations, &oracle, &self.trace);
        }
    }

    fn report(&self, observations: &Observation) {
        match observations {
            Observation::Violation(property, what) => self.trace.violation(property, what),
            Observation::Applied(line) => self.trace.note(line),
            Observation::Expired(_) | Observation::Changed(_) => {}
        }
    }

    /// The oracle's view of a group.
    pub(super) fn group(&self, group: &GroupName) -> View {
        self.oracle().view(group)
    }

    /// Feeds everything that a node applies to the oracle.
    pub(super) async fn observe(self: Arc<Self>, host_id: usize, node: Arc<Node>) {
        let mut known = self.compare(host_id, &node);
        loop {
            node.ledger().reached(Index(known.0 + 1)).await;
            match node.feed.commands.after(known) {
                Some(entries) => {
                    self.record_applied(host_id, Index(known.0 + 1), &entries);
                    known.0 += entries.len() as u64;
                }
                None => known = self.compare(host_id, &node),
            }
        }
    }

    /// Checks the full state of a node that restarted or installed a snapshot.
    fn compare(&self, host_id: usize, node: &Node) -> Index {
        let state = node.ledger().look(State::clone);
        if let Some(observations) = self.oracle().compare(host_id, &state) {
            self.report(&observations);
        }
        state.applied()
    }
}
