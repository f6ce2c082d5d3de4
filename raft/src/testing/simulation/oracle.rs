//! Reference log of the simulation: the first copy of each command that any node applied, checked at every index.
//!
//! Invariants:
//! - The log is append-only. What any node applies later, even after a restart, must match it (S8).
//! - Tokens, queues and views are tracked independently and compared with the state machine's (S1, S2, S4, S9, L4).
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use tokio::time::Instant;

use super::{RATES, SHARDS};
use crate::{
    ClockRate, Epoch, GroupName, Index, LockName, SessionId, Token, View,
    command::{Command, Ending, Entry, Event, Reply},
    machine::{self, State},
};

/// The reference log and the state derived from it.
#[derive(Debug, Default)]
pub(super) struct Oracle {
    state: State,
    log: Vec<Entry>,
    /// The last token of each lock.
    tokens: BTreeMap<LockName, Token>,
    queues: BTreeMap<LockName, VecDeque<SessionId>>,
    grants: BTreeSet<(LockName, SessionId, Token)>,
    /// Each session's last renewal time and TTL.
    renewed: BTreeMap<SessionId, (Instant, Duration)>,
    views: BTreeMap<(GroupName, Epoch), Arc<View>>,
    shards: BTreeMap<(GroupName, u16), Token>,
}

/// An observation from applying one command.
#[derive(Debug)]
pub(super) enum Observation {
    /// A property was violated.
    Violation(&'static str, String),
    /// A command was applied, with its description for the trace.
    Applied(String),
    Expired(SessionId),
    Changed(Arc<View>),
}

/// Abbreviates a session id for the trace.
pub(super) fn short(session: SessionId) -> String {
    session.to_string().chars().take(6).collect()
}

impl Oracle {
    /// Index of the last known command.
    pub(super) const fn applied(&self) -> Index {
        self.state.applied()
    }

    /// Records and checks the commands that a node applied.
    pub(super) fn record(
        &mut self,
        host_id: usize,
        first: Index,
        entries: &[Entry],
        now: Instant,
    ) -> Vec<Observation> {
        let mut observations = Vec::new();
        for (entry, index) in entries.iter().zip(first.0..) {
            let known = usize::try_from(index).ok().and_then(|at| self.log.get(at.checked_sub(1)?));
            match known {
                Some(known) if known == entry => {}
                Some(known) => observations.push(Observation::Violation(
                    "S8",
                    format!(
                        "node {host_id} has {:?} at {index}, where {:?} was decided",
                        entry.command, known.command
                    ),
                )),
                None if index == self.applied().0 + 1 => {
                    self.apply(Index(index), entry, now, &mut observations);
                }
                None => {
                    let applied = self.applied();
                    observations.push(Observation::Violation(
                        "S8",
                        format!("node {host_id} is at {index}, others at {applied}"),
                    ));
                    break;
                }
            }
        }
        observations
    }

    /// Checks a node's state after a snapshot or restart against a replay of the log.
    pub(super) fn compare(&self, host_id: usize, state: &State) -> Option<Observation> {
        let index = state.applied().0;
        let known = self.log.get(..usize::try_from(index).unwrap_or(usize::MAX))?;
        let mut replayed = State::default();
        for (entry, at) in known.iter().zip(1..) {
            machine::apply(&mut replayed, Index(at), &entry.command);
        }
        (replayed != *state).then(|| {
            Observation::Violation(
                "S2",
                format!("node {host_id} has another state at {index} than was decided"),
            )
        })
    }

    fn apply(&mut self, index: Index, entry: &Entry, now: Instant, observations: &mut Vec<Observation>) {
        self.log.push(entry.clone());
        let outcome = machine::apply(&mut self.state, index, &entry.command);
        observations.push(Observation::Applied(format!("{index} {}", describe(&entry.command))));
        if let (Command::Acquire { opening, lock, .. }, Reply::Waiting(_)) = (&entry.command, &outcome.reply)
        {
            let queue = self.queues.entry(lock.clone()).or_default();
            if !queue.contains(&opening.session) {
                queue.push_back(opening.session);
            }
        }
        for event in outcome.events {
            match event {
                Event::Renewed(session, ttl) => {
                    self.renewed.insert(session, (now, ttl));
                }
                Event::Ended(session, ending) => self.ended(session, ending, now, observations),
                Event::Granted(session, token) => self.granted(session, token, observations),
                Event::GroupChanged(group) => self.changed(&group, observations),
            }
        }
    }

    fn ended(
        &mut self,
        session: SessionId,
        ending: Ending,
        now: Instant,
        observations: &mut Vec<Observation>,
    ) {
        for queue in self.queues.values_mut() {
            queue.retain(|waiting| *waiting != session);
        }
        if let (Some((renewed, ttl)), Ending::Expired) = (self.renewed.remove(&session), ending) {
            let shortest = ClockRate::millis_in_a_second(*RATES.end()).lasts(ttl);
            // Allow for timer rounding.
            if now + Duration::from_millis(2) < renewed + shortest {
                let after = now - renewed;
                observations.push(Observation::Violation(
                    "S9",
                    format!("{} expired after {after:?} of {ttl:?}", short(session)),
                ));
            }
            observations.push(Observation::Expired(session));
        }
    }

    fn granted(&mut self, session: SessionId, token: Token, observations: &mut Vec<Observation>) {
        let mut violation = |property, what| observations.push(Observation::Violation(property, what));
        let holds = |lock: &&LockName| self.state.lock(lock).holder == Some((session, token));
        let Some(lock) = self.state.locks().find(holds).cloned() else {
            return violation("S1", format!("{} was granted a lock that it does not hold", short(session)));
        };
        if !self.state.is_open(session) {
            violation("S1", format!("{lock} is held by {}, which is over", short(session)));
        }
        let last = self.tokens.insert(lock.clone(), token).unwrap_or_default();
        if token <= last {
            violation("S2", format!("{lock} was granted under {token} after {last}"));
        }
        if let Some(first) = self.queues.entry(lock.clone()).or_default().pop_front()
            && first != session
        {
            violation(
                "L4",
                format!("{lock} was granted to {}, before it was {}", short(session), short(first)),
            );
        }
        self.grants.insert((lock, session, token));
    }

    fn changed(&mut self, group: &GroupName, observations: &mut Vec<Observation>) {
        let view = Arc::new(self.state.view(group));
        let mut next = 0;
        for span in &view.spans {
            if span.first != next || !view.has(span.owner) {
                observations.push(Observation::Violation(
                    "S4",
                    format!("{} {}: {:?}", group, view.epoch, view.spans),
                ));
            }
            for shard in span.first..=span.last {
                let last = self.shards.insert((group.clone(), shard), span.token).unwrap_or_default();
                if span.token < last {
                    let token = span.token;
                    observations.push(Observation::Violation(
                        "S2",
                        format!("{group}/{shard} went from {last} back to {token}"),
                    ));
                }
            }
            next = span.last + 1;
        }
        if next != if view.members.is_empty() { 0 } else { SHARDS } {
            observations
                .push(Observation::Violation("S4", format!("{} {} covers {next} shards", group, view.epoch)));
        }
        self.views.insert((group.clone(), view.epoch), view.clone());
        observations.push(Observation::Changed(view));
    }

    /// Whether the log granted `lock` to `session` with `token`.
    pub(super) fn has_granted(&self, lock: &LockName, session: SessionId, token: Token) -> bool {
        self.grants.contains(&(lock.clone(), session, token))
    }

    pub(super) fn view_at(&self, group: &GroupName, epoch: Epoch) -> Option<&Arc<View>> {
        self.views.get(&(group.clone(), epoch))
    }

    pub(super) fn view(&self, group: &GroupName) -> View {
        self.state.view(group)
    }

    pub(super) const fn state(&self) -> &State {
        &self.state
    }
}

fn describe(command: &Command) -> String {
    match command {
        Command::Join { opening, .. } => format!("join {}", short(opening.session)),
        Command::HandOver { session, epoch, .. } => format!("hand over {} up to {epoch}", short(*session)),
        Command::Acquire { opening, lock, queue } => {
            format!("acquire {lock} {}{}", short(opening.session), if *queue { ", or wait" } else { "" })
        }
        Command::Renew { sessions } => {
            let all: Vec<_> = sessions.iter().map(|session| short(*session)).collect();
            format!("renew {}", all.join(" "))
        }
        Command::Close { session } => format!("close {}", short(*session)),
        Command::Expire { session, seen_renewal } => {
            format!("expire {} unless after {seen_renewal}", short(*session))
        }
        Command::Incarnate { incarnation } => format!("incarnation {incarnation}"),
        Command::Speak(active) => format!("entries {}, states {}", active.entries, active.states),
    }
}
