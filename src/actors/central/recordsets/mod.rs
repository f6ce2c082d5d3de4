//! Recordsets: single changes, change sets, dynamic updates, history, rollback, floating IP PTR records and the sink's records.

mod activity;
pub(crate) mod batch;
pub(crate) mod changeset;
mod dependents;
pub(crate) mod dynamic_update;
mod excerpts;
pub(crate) mod floating_ips;
pub(crate) mod handlers;
pub(crate) mod history;
mod job;
mod occlusion;
pub(crate) mod prepared;
pub(crate) mod pushed_ds;
mod record_bytes;
mod restored;
mod reverse_zones;
pub(crate) mod rollback;
pub(crate) mod rules;
pub(crate) mod scan;
mod signing_data;
mod sink;
pub(super) mod targets;
mod warnings;
mod writes;
mod zone_dependents;
