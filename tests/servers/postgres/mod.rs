//! Tests that need PostgreSQL.

mod alias;
mod apex;
mod backups;
mod central_batching;
mod central_races;
mod dnssec;
mod edits;
mod engine;
mod failover;
mod hosts;
#[path = "../../support/lists/mod.rs"]
mod lists;
mod serve;
mod singletons;
mod sizes;
mod slow;
mod standby;
mod state_folders;
mod store;
mod tls;
mod undelete;
