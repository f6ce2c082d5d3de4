//! The message with which a central of release 0.4.0 passes on a zone that it has published and claimed for this worker.

use serde::{Deserialize, Serialize};

use super::Worker;
use crate::actors::central::api::work::{ClaimedZone, PoolVersion};
use crate::rpcs;

rpcs! { @visibility pub(crate), Worker;
    "take_zone" TakeZone => bool, repeatable;
}

/// Counts as a wake-up. The reply is false, which makes the sender use ordinary wake-ups for a while.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TakeZone {
    pub zone: ClaimedZone,
    /// The version of the zone's pool.
    pub pool: PoolVersion,
}
