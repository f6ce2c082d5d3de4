//! Groups, leases and fencing tokens for members that may die at any moment.
//!
//! A [`Coordinator`] answers three questions: who is in a group right now, which of its shards belong to whom, and who
//! holds a lock. Every answer carries a number that only grows, so that storage can refuse whoever was overtaken.
//!
//! **Invariants**
//! - At every log index a lock has at most one holder and a shard exactly one owner while its group has a member.
//! - The tokens of a lock, and of a shard, strictly increase for the life of the cluster, restarts included.
//! - A session ends by a logged command. [`machine`] reads no clock, does no IO and iterates in a fixed order, so that
//!   every copy that applies the same log holds the same state.
//! - A holder stops trusting its lease before anybody else can be given it, provided clock *rates* agree.
//!
//! From the bottom: [`machine`] decides, [`Ledger`] publishes what was decided to local watchers, a [`Replica`] gets
//! commands committed (alone in [`Solo`]), and [`Client`] keeps sessions alive on top of any replica.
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
mod solo;
mod suspension;
#[cfg(feature = "testing")]
pub mod testing;
mod view;
mod watchers;

pub use api::{Coordinator, LockStatus, Member, Read, Terms};
pub use client::Client;
pub use client::lease::Lease;
pub use client::membership::Membership;
pub use clock_rate::Pace;
pub use counter::{CounterError, last_token};
pub use error::{CoordError, Lost};
pub use events::News;
pub use ledger::Ledger;
pub use names::{Epoch, Group, GroupName, Index, LockName, MemberId, NameError, SessionId, Token};
pub use replica::{Applied, Replica};
pub use solo::Solo;
pub use view::{Holding, Seat, Span, View};
