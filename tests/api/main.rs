//! REST API tests, by resource. Each test runs on every transport: typed in process, through the codec, and over a real
//! RabbitMQ.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "tests may panic")]

mod admin;
mod changes;
mod changesets;
mod exports;
mod faults;
mod gophercloud;
mod history;
mod import_reports;
mod journal;
mod large_requests;
mod names;
mod openapi;
mod origins;
mod paging;
mod plans;
mod powerdns;
mod protocol;
mod recordsets;
mod secondaries;
mod shares;
mod standard_forms;
mod support;
mod transfers;
mod update_keys;
mod validation;
mod zone_tasks;
mod zones;
