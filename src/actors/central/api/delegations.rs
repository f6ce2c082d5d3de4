//! Messages about the delegations of hosted zones.

use serde::{Deserialize, Serialize};

use super::Central;
use crate::domain::ids::ZoneId;
use crate::rpcs;

rpcs! { @visibility pub(crate), Central;
    "find_delegation_warnings" FindDelegationWarnings => Vec<String>, repeatable;
}

/// Returns what an owner must correct in the zone's hosted parent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindDelegationWarnings(pub(crate) ZoneId);
