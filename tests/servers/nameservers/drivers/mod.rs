//! Every pool driver and kind of name server, configured as the manual shows.

mod conformance;
pub(crate) mod deployment;
mod infoblox;
mod propagation;
mod proxy;
mod services;
mod slow_apis;

use std::sync::Arc;

use ordain::actors::worker::backends::{Backend, Backends};
use ordain::internal::deployment::read_pools;
use ordain_runtime::clock::Clock;
use serde_json::{Value, json};

/// Builds the driver for one entry of a pool file's `targets`.
fn driver_for(target: &Value) -> Arc<dyn Backend> {
    let pools = read_pools(&json!([{"name": "default", "targets": [target]}]).to_string()).unwrap();
    let target = pools[0].targets.as_ref().unwrap()[0].to_target();
    Backends::standard(Clock::system()).build(&target).unwrap()
}
