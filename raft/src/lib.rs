//! Group membership, leases and fencing tokens for processes that may crash at any time.
//!
//! A [`Coordinator`] tracks the members of each group, the owner of each shard and the holder of each lock. Ownership
//! comes with an increasing fencing token, so that storage can reject writes from a former owner.
//!
//! Invariants:
//! - At every log index a lock has at most one holder, and each shard of a non-empty group has exactly one owner.
//! - The tokens of a lock or shard strictly increase for the life of the cluster, across restarts.
//! - A session ends only through a logged command. [`machine`] is deterministic (no clock, no I/O, ordered iteration),
//!   so replicas that apply the same log have the same state.
//! - A holder stops relying on its lease before it can be granted to another, provided clock *rates* agree.
//!
//! Layers, bottom up: [`machine`] applies commands, [`Ledger`] publishes the results to local watchers, a [`Replica`]
//! commits commands (without a cluster in [`Solo`]), and [`Client`] keeps sessions alive on any replica.
#![forbid(unsafe_code)]

mod api;
#[doc(hidden)]
pub mod backoff;
mod client;
mod clock_rate;
pub mod cluster;
pub mod command;
mod counter;
mod error;
mod events;
mod expiry;
mod index_waiters;
mod ledger;
pub mod machine;
mod names;
mod replica;
mod rng;
#[cfg(test)]
mod slow;
mod solo;
mod spawn;
mod suspension;
#[cfg(feature = "testing")]
pub mod testing;
mod view;
mod watchers;

pub use api::{Coordinator, LockStatus, Member, Read, Terms};
pub use client::Client;
pub use client::lease::Lease;
pub use client::membership::Membership;
pub use clock_rate::ClockRate;
pub use counter::{CounterError, last_token};
pub use error::{CoordError, Lost};
pub use events::WatchEvent;
pub use ledger::Ledger;
pub use names::{Epoch, Group, GroupName, Index, LockName, MemberId, NameError, SessionId, Token};
pub use replica::{Applied, Replica};
pub use solo::Solo;
pub use view::{GroupMember, Holding, Span, View};
