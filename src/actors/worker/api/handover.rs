//! The message with which central passes on a zone that it has published and claimed for this worker.

use serde::{Deserialize, Serialize};

use super::Worker;
use crate::actors::central::api::work::{ClaimedZone, PoolVersion};
use crate::rpcs;

rpcs! { @visibility pub(crate), Worker;
    "take_zone" TakeZone => bool, repeatable;
}

/// Starts the propagation of a claimed zone. The reply is false if the worker is too busy for more such zones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TakeZone {
    pub zone: ClaimedZone,
    /// The version of the zone's pool.
    pub pool: PoolVersion,
}
