//! The order in which a new connection tries the hosts of a URL.
//!
//! Invariant: a host that has just failed is not tried first while another has not, so a silent host does not delay
//! every connection.
//!
//! The host that worked last comes first. With `load_balance_hosts=random`, hosts that failed in the past minute
//! come last.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ordain_domain::rng;
use parking_lot::Mutex;
use rand::seq::SliceRandom as _;
use tokio::time::Instant;

/// How long a host that failed goes last in the random order.
const AVOID_FAILED: Duration = Duration::from_secs(60);

/// Hosts are named by their positions in the URL.
#[derive(Debug)]
pub(super) enum HostOrder {
    /// As in the URL, from the host that worked last.
    Listed { first: AtomicUsize },
    /// `load_balance_hosts=random`.
    Random { failed_at: Mutex<BTreeMap<usize, Instant>> },
}

impl HostOrder {
    pub(super) fn new(is_random: bool) -> Self {
        if is_random {
            Self::Random { failed_at: Mutex::default() }
        } else {
            Self::Listed { first: AtomicUsize::new(0) }
        }
    }

    /// Returns all `hosts` with their positions.
    pub(super) fn arrange<'a, T>(&self, hosts: &'a [T]) -> Vec<(usize, &'a T)> {
        let mut order: Vec<_> = hosts.iter().enumerate().collect();
        match self {
            Self::Listed { first } => {
                let first = first.load(Ordering::Relaxed);
                order.sort_by_key(|(at, _)| *at < first);
            }
            Self::Random { failed_at } => {
                order.shuffle(&mut rng::here());
                let mut failed_at = failed_at.lock();
                failed_at.retain(|_, time| time.elapsed() < AVOID_FAILED);
                order.sort_by_key(|(at, _)| failed_at.get(at).copied());
            }
        }
        order
    }

    /// Makes later connections start with another of the `count` hosts than the one at `at`.
    pub(super) fn failed(&self, at: usize, count: usize) {
        match self {
            Self::Listed { first } => {
                // Another attempt may have moved on already.
                let _moved_on =
                    first.compare_exchange(at, (at + 1) % count, Ordering::Relaxed, Ordering::Relaxed);
            }
            Self::Random { failed_at } => {
                failed_at.lock().insert(at, Instant::now());
            }
        }
    }
}
