//! Repositories: engine-independent functions over a transaction, one module per entity.
//!
//! Any function can fail with a database error. Only more specific errors are documented. A *deferred* statement may be
//! sent as late as the commit, so its errors may only surface there.
//!
//! Invariants:
//! - Rows of deleted zones are never returned.
//! - Every list has a total order.
//! - Bulk operations use a few statements, not one per row.

use std::borrow::Cow;

pub(crate) use self::list::indexed::{Effort, ListError};
use super::row::Row;
use super::value::Value;

mod list;
mod shards;

pub(crate) mod activity;
pub mod admin;
pub(crate) mod aliases;
pub(crate) mod catalogs;
pub mod claims;
pub(crate) mod delegations;
pub mod differences;
pub(crate) mod dnssec;
#[cfg(feature = "testing")]
pub(crate) mod due_times;
pub mod fences;
pub(crate) mod former_sources;
pub mod history;
pub mod idempotency;
pub(crate) mod identity;
pub mod imports;
pub mod journal;
pub(crate) mod journal_usage;
pub(crate) mod key_holds;
pub(crate) mod lagging;
pub mod nameserver_states;
pub(crate) mod next_versions;
pub(crate) mod occlusion;
pub mod outbox;
pub mod ownership;
pub mod pool_work;
pub mod pools;
pub mod published;
pub mod publishing;
pub mod recordsets;
pub mod refreshes;
pub(crate) mod serial_checks;
pub(crate) mod survey;
pub mod tasks;
pub mod tombstones;
pub mod versions;
pub(crate) mod zone_problems;
pub(crate) mod zone_states;
pub mod zones;

// Module paths of release 0.1.0.
#[doc(hidden)]
pub use self::{
    admin::{blacklists, quotas, reports, secrets, static_tokens, statuses, tlds, tsig_keys},
    idempotency as inbox,
    ownership::{shares, transfer_accepts, transfer_requests},
    published as transfer,
};

type BoundQuery = (Cow<'static, str>, Vec<Value>);

/// The results of a batch of queries, in order.
type QueryResults = std::vec::IntoIter<Vec<Row>>;
