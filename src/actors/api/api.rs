//! Control messages for an API instance, and the interface to its HTTP server.
//!
//! Invariants: each message affects only the addressed instance. A withdrawn instance still serves every request; it
//! only signals clients to go elsewhere.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::actors::tables::tables;
use crate::rpcs;
use crate::transport::Service;

/// Marker type that addresses the API service.
#[derive(Debug, Clone, Copy)]
pub struct Api;

impl Service for Api {
    const NAME: &'static str = "api";
}

tables!(self);

rpcs! { @visibility pub(crate), Api;
    "describe" Describe => Traffic, repeatable;
    "withdraw" Withdraw => Traffic, repeatable;
    "readmit"  Readmit  => Traffic, repeatable;
}

/// Returns the traffic statistics shown in the instance's service status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Describe;

/// Drains the instance: `/healthcheck` returns 503 and responses carry `Connection: close`. Requests that still arrive
/// are served.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Withdraw;

/// Undoes [`Withdraw`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Readmit;

/// Traffic statistics of one API instance.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    /// Whether the instance is draining.
    pub withdrawn: bool,
    /// Open connections.
    pub connections: u64,
    /// Requests in flight.
    pub under_way: u64,
    /// Requests completed since start-up.
    pub answered: u64,
}

impl Traffic {
    /// Formats the statistics for a heartbeat.
    #[must_use]
    pub fn stats(&self) -> BTreeMap<String, String> {
        let Self { withdrawn, connections, under_way, answered } = self;
        [
            ("withdrawn", withdrawn.to_string()),
            ("connections", connections.to_string()),
            ("requests_under_way", under_way.to_string()),
            ("requests_answered", answered.to_string()),
        ]
        .map(|(name, number)| (name.to_owned(), number))
        .into()
    }
}

/// The HTTP front end that the actor controls.
pub trait FrontEnd: std::fmt::Debug + Send + Sync + 'static {
    /// Returns the current traffic statistics.
    fn traffic(&self) -> Traffic;

    /// Starts draining (`false`) or resumes normal service (`true`).
    fn admit(&self, welcome: bool);
}
