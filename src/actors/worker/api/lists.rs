//! The wake-up for several zones.

use ordain_domain::ids::ZoneId;
use serde::{Deserialize, Serialize};

use super::Worker;
use crate::rpcs;

rpcs! { @visibility pub(crate), Worker;
    "wake_zones" WakeZones => (), repeatable;
}

/// Has the effect of [`super::PublishZone`] for each zone. It is sent as a call, so that the sender learns of a refusal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WakeZones(pub Vec<ZoneId>);
