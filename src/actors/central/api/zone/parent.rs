//! The message that compares a zone with its parent.

use serde::{Deserialize, Serialize};

use super::Central;
use crate::domain::dns::name::Name;
use crate::domain::ids::ZoneId;
use crate::domain::zone::parent::Verdict;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "check_delegation" CheckDelegation => Open<Verdict>, repeatable;
}

/// Has a worker ask the parent zone for its NS, glue and DS records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CheckDelegation {
    Hosted(ZoneId),
    /// The parent is compared with a zone that has no name servers and no keys.
    BeforeImport(Name),
}
