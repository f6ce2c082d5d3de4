//! Propagation reports from workers.

use ordain_domain::ids::{NameserverId, ZoneId};
use ordain_domain::pool::threshold::Answer;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::status::Outcome;
use serde::{Deserialize, Serialize};

use super::Central;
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
