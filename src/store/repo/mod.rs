//! The tables, one module per noun: functions over a transaction, written once for every engine.
//!
//! Invariants: rows of zones that are gone are never shown; every list has a total order; bulk work is a handful of
//! statements, never one per row.

use std::borrow::Cow;

use super::row::Row;
use super::value::Value;

mod list;
mod shards;

pub mod admin;
pub mod claims;
pub mod differences;
pub mod fences;
pub mod history;
pub mod idempotency;
pub mod journal;
pub mod nameserver_states;
pub mod outbox;
pub mod ownership;
pub mod pool_work;
pub mod pools;
pub mod published;
pub mod publishing;
pub mod recordsets;
pub mod refreshes;
pub mod tasks;
pub mod versions;
pub mod zones;

// Module paths of release 0.1.0.
#[doc(hidden)]
pub use self::{
    admin::{blacklists, quotas, reports, secrets, static_tokens, statuses, tlds, tsig_keys},
    idempotency as inbox,
    ownership::{shares, transfer_accepts, transfer_requests},
    published as transfer,
};

/// A query and its arguments.
type Asked = (Cow<'static, str>, Vec<Value>);

/// What came back for queries that were asked together, in their order.
type Answers = std::vec::IntoIter<Vec<Row>>;
