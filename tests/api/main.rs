//! REST API tests, by resource. A test in `on_every_wire!` runs on every transport: typed in process, through the
//! codec, and over a real RabbitMQ. A plain `#[test]` runs once, on the paused clock.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "tests may panic")]

mod admin;
mod alias;
mod changes;
mod changesets;
mod dependents;
mod dname;
mod dnssec;
mod edits;
mod exports;
mod extra_ns;
mod fairness;
mod faults;
mod filter_case;
mod gophercloud;
mod history;
mod import_reports;
mod journal;
mod large_edits;
mod large_requests;
mod moving_in;
mod names;
mod nameserver_status;
mod one_label_zones;
mod one_validator;
mod openapi;
mod origins;
mod paging;
mod plans;
mod powerdns;
mod protocol;
mod proxies;
mod recordsets;
mod secondaries;
mod shares;
mod soa;
mod standard_forms;
mod status;
mod support;
mod tokens;
mod transfers;
mod undelete;
mod update_keys;
mod validation;
mod warnings;
mod zone_tasks;
mod zones;
