//! The message that replaces the PTR record which Neutron wrote for a floating IP.

use ordain_domain::ids::ProjectId;
use ordain_domain::zone::floating_ip::Ptr;
use serde::{Deserialize, Serialize};

use super::Central;
use super::floating_ips::SetPtr;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "replace_neutron_ptr" ReplaceNeutronPtr => Open<Ptr>, once;
}

/// Like [`SetPtr`], and may also use the service project's zones of any size, and replace its records there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReplaceNeutronPtr {
    pub ptr: SetPtr,
    /// The project that Keystone gave the sender's own service user. It never comes from a client.
    pub service_project: ProjectId,
}
