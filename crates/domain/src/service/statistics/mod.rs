//! Time series of changes and of queries.

pub mod activity;
pub mod query_history;
