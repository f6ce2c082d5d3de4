//! The message behind a zone's status page.

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::generation::Generation;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::actors::central::api::propagation::PropagationStatus;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "get_zone_status" GetZoneStatus => Open<ZoneStatus>, repeatable;
}

/// Returns the state of a zone on its name servers, and what its owner should correct.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetZoneStatus {
    pub(crate) zone_id: ZoneId,
}

/// The reply to [`GetZoneStatus`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ZoneStatus {
    pub(crate) propagation: PropagationStatus,
    /// What [`super::warnings::GetZoneWarnings`] returns for the whole zone.
    pub(crate) warnings: Vec<String>,
    /// The NS name of each name server of the zone's pool for which one is known.
    pub(crate) server_names: Vec<(HostPort, Name)>,
    /// The zone's newest change.
    pub(crate) generation: Option<Generation>,
    /// The newest change that the name servers have confirmed.
    pub(crate) propagated: Option<Generation>,
}
