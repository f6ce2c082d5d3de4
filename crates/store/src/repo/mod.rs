//! Repositories: engine-independent functions over a transaction, one module per entity.
//!
//! Any function can fail with a database error. Only more specific errors are documented. A *deferred* statement may be
//! sent as late as the commit, so its errors may only surface there.
//!
//! The private folders only group the files by subject. Their modules are re-exported here, and callers use those
//! paths, such as `repo::journal`.
//!
//! Invariants:
//! - Rows of deleted zones are never returned.
//! - Every list has a total order.
//! - Bulk operations use a few statements, not one per row.

use std::borrow::Cow;

pub use self::changes::{activity, journal_usage};
pub use self::changes::{differences, history, journal, versions};
pub use self::derived::{aliases, catalogs, delegations};
pub use self::guards::{deposits, edge, identity, known_copy, recovered_zones, recovery};
pub use self::guards::{fences, idempotency};
#[cfg(feature = "testing")]
pub use self::jobs::due_times;
pub use self::jobs::{imports, outbox, refreshes, tasks};
pub use self::list::indexed::{Effort, ListError};
pub use self::list::tombstones;
pub use self::propagation::{claims, nameserver_states, pool_work, pools};
pub use self::propagation::{former_sources, lagging, survey, zone_problems};
pub use self::publication::{key_holds, next_versions, occlusion, serial_checks, unrecovered, zone_states};
pub use self::publication::{published, publishing};
use super::row::Row;
use super::value::Value;

mod changes;
mod derived;
mod guards;
mod jobs;
mod list;
mod propagation;
mod publication;
mod shards;

pub mod admin;
pub mod dnssec;
pub mod ledger;
pub mod ownership;
pub mod recordsets;
pub mod zones;

type BoundQuery = (Cow<'static, str>, Vec<Value>);

/// The results of a batch of queries, in order.
type QueryResults = std::vec::IntoIter<Vec<Row>>;
