//! A pool with all that is needed to try its servers.

use serde::{Deserialize, Serialize};

use super::Pool;
use crate::domain::dns::name::Name;
use crate::domain::dns::serial::Serial;
use crate::domain::dns::tsig_key::TsigKey;
use crate::domain::ids::TsigKeyId;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PoolSurvey {
    pub(crate) pool: Pool,
    pub(crate) has_catalog: bool,
    /// At most one published zone of each status.
    pub(crate) samples: Vec<SampleZone>,
    /// A key with which the pool's servers may transfer the first sample: the pool's, or else that zone's.
    pub(crate) transfer_key: Option<TsigKeyId>,
    /// That key and those of the name servers, unless they are missing or cannot be decrypted.
    pub(crate) keys: Vec<TsigKey>,
}

/// A zone that mdns serves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SampleZone {
    pub(crate) name: Name,
    pub(crate) serial: Serial,
    /// The name servers need not have it yet.
    pub(crate) is_pending: bool,
}
