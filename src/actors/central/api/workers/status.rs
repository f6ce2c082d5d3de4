//! Propagation reports from workers.

use serde::{Deserialize, Serialize};

use super::Central;
use crate::domain::ids::{NameserverId, ZoneId};
use crate::domain::pool::threshold::Answer;
use crate::domain::zone::generation::Generation;
use crate::domain::zone::status::Outcome;
use crate::rpcs;

rpcs! { Central;
    "zone_reported" ReportZone => (), repeatable, key = zone_id;
}

/// Reports the result of an attempt to propagate one zone generation to the name servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportZone {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// The generation that was being propagated.
    pub generation: Generation,
    /// Result of the attempt.
    pub outcome: Outcome,
    /// Latest response of each name server; empty if none was queried.
    pub answers: Vec<(NameserverId, Answer)>,
}
