//! The message that reads a zone's delegation.

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::zone::parent::Parent;
use serde::{Deserialize, Serialize};

use super::Worker;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Worker;
    "ask_parent" AskParent => Open<Result<Parent, String>>, repeatable;
}

/// Returns what the parent of a zone publishes for it, or why that is unknown. The sender limits the rate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AskParent {
    pub(crate) resolvers: Vec<HostPort>,
    pub(crate) zone: Name,
}
