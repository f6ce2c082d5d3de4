//! Tests of the `ordain` binary as a single process. `migrate` needs MariaDB, modules named `postgres` need
//! PostgreSQL, and those in `slow` need OpenStack services or root.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "a test fails loudly")]

mod abandoned_writes;
mod api_tls;
mod api_tokens;
mod backup;
mod client;
mod command_line;
mod dead_aliases;
mod default_file;
mod designate_conf;
mod designate_names;
mod dev;
mod dns_limits;
mod doctor;
mod ephemeral;
mod floating_ip_routes;
mod floating_ips;
mod full_disk;
mod init;
mod journal;
mod make_primary;
mod metrics;
mod migrate;
mod mistakes;
mod policy_servers;
mod precedence;
mod readiness;
mod request_id;
mod restore;
mod secrets;
mod single_sign_on;
mod slashes;
mod slow;
mod split_horizon;
mod status;
#[path = "../support/mod.rs"]
mod support;
mod tokens;
mod traces;
mod update_keys;
mod update_limits;
