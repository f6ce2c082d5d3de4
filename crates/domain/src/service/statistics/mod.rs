//! Time series of changes and of queries.

pub mod activity;
pub(crate) mod query_history;
