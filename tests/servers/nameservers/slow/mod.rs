//! Tests that run only in `scripts/test --full`.

mod after_restore;
mod alias;
mod clients;
mod dnssec;
mod four_servers;
mod frozen_master;
mod large_catalog;
mod refusal_reason;
mod restore;
mod updates;
