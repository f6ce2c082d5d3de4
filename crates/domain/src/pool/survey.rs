//! A pool with all that is needed to try its servers.

use serde::{Deserialize, Serialize};

use super::Pool;
use crate::dns::name::Name;
use crate::dns::serial::Serial;
use crate::dns::tsig_key::TsigKey;
use crate::ids::TsigKeyId;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolSurvey {
    pub pool: Pool,
    pub has_catalog: bool,
    /// At most one published zone of each status.
    pub samples: Vec<SampleZone>,
    /// A key with which the pool's servers may transfer the first sample: the pool's, or else that zone's.
    pub transfer_key: Option<TsigKeyId>,
    /// That key and those of the name servers, unless they are missing or cannot be decrypted.
    pub keys: Vec<TsigKey>,
}

/// A zone that mdns serves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SampleZone {
    pub name: Name,
    pub serial: Serial,
    /// The name servers need not have it yet.
    pub is_pending: bool,
}
