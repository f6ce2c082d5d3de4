//! What a lookup of an alias's target does to its addresses, and when the next one is due.
//!
//! The next lookup is due when the TTL ends, plus up to 10 % of jitter. After a failure, retries back off from
//! `min_interval` to five minutes.
//!
//! Invariants:
//! - Only another set of addresses is written, never another order or TTL.
//! - A failed lookup removes no address, and neither does a single empty answer.
//! - Over any period, the addresses change at most [`REWRITE_BURST`] times plus once per rewrite interval.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{MAX_ADDRESSES, type_of};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::time::Timestamp;

/// Address changes that may follow each other without a wait.
const REWRITE_BURST: u32 = 5;
/// Lookups in a row without any address, after which the addresses are removed.
const MAX_EMPTIES: u32 = 3;
/// The longest backoff after failed lookups.
const MAX_BACKOFF: Duration = Duration::from_secs(300);
/// The largest share of an interval that is added as jitter.
const JITTER: f64 = 0.1;
/// An alias whose lookup is later than this counts as failing.
const MAX_OVERDUE: Duration = Duration::from_secs(300);

/// The intervals of `[alias]`.
#[derive(Debug, Clone, Copy)]
pub struct Intervals {
    pub min: Duration,
    pub max: Duration,
    pub rewrite: Duration,
}

/// A resolver's answer for one type. NXDOMAIN is an answer without addresses.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The target, followed by the names that its CNAME records lead to.
    pub chain: Vec<Name>,
    pub addresses: Vec<IpAddr>,
    /// The seconds for which the resolver will repeat this answer.
    pub ttl: u32,
}

/// The answers for a target, or why there is none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lookup {
    pub a: Result<Answer, String>,
    pub aaaa: Result<Answer, String>,
}

/// What is stored about the lookups of one alias.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    /// Grows with each lookup and each new target.
    pub revision: u64,
    pub due_at: Timestamp,
    /// The last lookup of the present target.
    pub checked_at: Option<Timestamp>,
    /// The last lookup that confirmed the addresses.
    pub resolved_at: Option<Timestamp>,
    /// When a whole [`REWRITE_BURST`] is allowed again.
    pub rewrite_at: Timestamp,
    /// Failed lookups in a row.
    pub failures: u32,
    /// Lookups in a row that found no address.
    pub empties: u32,
    /// False while the addresses are those that the alias started with.
    pub has_resolved: bool,
    /// The last lookup found other addresses, which could not be written yet.
    pub is_delayed: bool,
    /// The name at which the target's CNAME records end.
    pub chain_end: Option<Name>,
    pub error: Option<String>,
}

/// A stored alias.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alias {
    pub name: Name,
    /// `None` if the record is invalid.
    pub target: Option<Name>,
    /// Sorted.
    pub addresses: Vec<IpAddr>,
    pub state: State,
}

/// The state of an alias as its owner sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    Pending,
    Resolved,
    Delayed,
    Failing,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub phase: Phase,
    pub addresses: Vec<IpAddr>,
    pub resolved_at: Option<Timestamp>,
    pub checked_at: Option<Timestamp>,
    pub error: Option<String>,
}

impl Phase {
    pub const ALL: [Self; 4] = [Self::Pending, Self::Resolved, Self::Delayed, Self::Failing];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Resolved => "resolved",
            Self::Delayed => "delayed",
            Self::Failing => "failing",
        }
    }

    pub const fn of(has_error: bool, is_checked: bool, is_delayed: bool) -> Self {
        match (has_error, is_checked, is_delayed) {
            (true, ..) => Self::Failing,
            (_, false, _) => Self::Pending,
            (.., true) => Self::Delayed,
            _ => Self::Resolved,
        }
    }
}

impl Intervals {
    /// A due time beyond this was set by a clock that was ahead.
    pub fn horizon(&self, now: Timestamp) -> Timestamp {
        now.plus(self.max.saturating_mul(2)).plus(MAX_OVERDUE)
    }
}

impl Lookup {
    fn results(&self) -> [(RecordType, &Result<Answer, String>); 2] {
        [(RecordType::A, &self.a), (RecordType::Aaaa, &self.aaaa)]
    }

    pub fn answers(&self) -> impl Iterator<Item = &Answer> {
        self.a.iter().chain(&self.aaaa)
    }

    pub fn chain_end(&self) -> Option<&Name> {
        self.answers().find_map(|answer| answer.chain.last())
    }

    pub fn has_addresses(&self) -> bool {
        self.answers().any(|answer| !answer.addresses.is_empty())
    }

    pub fn failure(&self) -> Option<String> {
        let failed = |(kind, result): (RecordType, &Result<Answer, String>)| {
            result.as_ref().err().map(|why| format!("The {kind} lookup failed: {why}"))
        };
        self.results().into_iter().find_map(failed)
    }

    /// The addresses that a new alias at `name` starts with. A target that leads back to that name gives none.
    pub fn first_addresses(&self, name: &Name) -> Vec<IpAddr> {
        if self.answers().any(|answer| answer.chain.contains(name)) { Vec::new() } else { self.merged(&[]) }
    }

    /// The addresses that were found, and the `published` ones of a type whose lookup failed. Sorted.
    fn merged(&self, published: &[IpAddr]) -> Vec<IpAddr> {
        let mut all = Vec::new();
        for (kind, result) in self.results() {
            let source = result.as_ref().map_or(published, |answer| answer.addresses.as_slice());
            let mut family: Vec<IpAddr> = source.iter().copied().filter(|one| type_of(one) == kind).collect();
            family.sort_unstable();
            family.dedup();
            all.extend(family.into_iter().take(MAX_ADDRESSES));
        }
        all
    }
}

impl Alias {
    /// The alias after a lookup. `is_loop` says that the target leads back to it, and `jitter` is from 0 to 1.
    pub fn after(
        &self,
        lookup: &Lookup,
        is_loop: bool,
        intervals: &Intervals,
        now: Timestamp,
        jitter: f64,
    ) -> Self {
        let old = &self.state;
        let (failure, has_addresses) =
            (lookup.failure().filter(|_| !is_loop), lookup.has_addresses() && !is_loop);
        let is_empty = failure.is_none() && !has_addresses;
        let empties = if is_empty { old.empties.saturating_add(1) } else { 0 };
        let wanted = match has_addresses {
            true => lookup.merged(&self.addresses),
            false if empties >= MAX_EMPTIES && old.has_resolved => Vec::new(),
            false => self.addresses.clone(),
        };

        let full = intervals.rewrite.saturating_mul(REWRITE_BURST);
        // If the last lookup lies in the future, a clock was ahead then, and no time has passed since.
        let used = old.rewrite_at.since(old.checked_at.map_or(now, |checked| checked.max(now))).min(full);
        let wait = used.saturating_add(intervals.rewrite).saturating_sub(full);
        let (differs, may_write) = (wanted != self.addresses, wait.is_zero());
        let is_delayed = differs && !may_write;
        let used = if differs && may_write { used.saturating_add(intervals.rewrite) } else { used };

        let failures = if failure.is_some() { old.failures.saturating_add(1) } else { 0 };
        let ttls = lookup.answers().map(|answer| Duration::from_secs(answer.ttl.into()));
        let backoff = failures
            .checked_sub(1)
            .map(|doublings| intervals.min.saturating_mul(2_u32.saturating_pow(doublings)).min(MAX_BACKOFF));
        let interval = ttls.chain(backoff).chain(is_delayed.then_some(wait)).fold(intervals.max, Ord::min);
        let interval = interval.max(intervals.min);

        let cause =
            if is_loop { "The target leads back to this alias" } else { "The target has no addresses" };
        let is_current = has_addresses && !is_delayed;
        let state = State {
            revision: old.revision + 1,
            due_at: now.plus(interval).plus(interval.mul_f64(JITTER * jitter)),
            checked_at: Some(now),
            resolved_at: if is_current && failure.is_none() { Some(now) } else { old.resolved_at },
            rewrite_at: now.plus(used),
            failures,
            empties,
            has_resolved: old.has_resolved || is_current,
            is_delayed,
            chain_end: lookup.chain_end().or(old.chain_end.as_ref()).cloned(),
            error: failure.or_else(|| is_empty.then(|| cause.to_owned())),
        };
        let addresses = if is_delayed { self.addresses.clone() } else { wanted };
        Self { name: self.name.clone(), target: self.target.clone(), addresses, state }
    }

    /// `obstacle` is a reason outside the lookups why the addresses are not served or not followed.
    pub fn status(self, obstacle: Option<String>, now: Timestamp) -> Status {
        let State { due_at, checked_at, resolved_at, is_delayed, error, .. } = self.state;
        let overdue = || String::from("The lookup is overdue, so the addresses may be out of date");
        let error = obstacle.or_else(|| (now.since(due_at) > MAX_OVERDUE).then(overdue)).or(error);
        let phase = Phase::of(error.is_some(), checked_at.is_some(), is_delayed);
        Status { phase, addresses: self.addresses, resolved_at, checked_at, error }
    }
}
