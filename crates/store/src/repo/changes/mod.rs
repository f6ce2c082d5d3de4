//! The past of each zone: the journal of its changes, and the serials under which they were published.

pub mod activity;
pub mod differences;
pub mod history;
pub mod journal;
pub mod journal_usage;
pub mod versions;
