//! Messages for the PTR records of floating IPs.
//!
//! The sender queries the network service with the client's token and passes the result to central.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::FloatingIpId;
use ordain_domain::zone::floating_ip::{FloatingIp, Ptr};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "find_ptrs" FindPtrs => Vec<Option<Ptr>>, repeatable, schema = 2;
    "set_ptr"   SetPtr   => Ptr,              once,       schema = 2;
    "unset_ptr" UnsetPtr => (),               once;
}

/// Returns the PTR record of each floating IP in `seen`, in order. Also removes the records of floating IPs that the
/// caller's project has released, if the caller could have listed them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindPtrs {
    /// Floating IPs that the network service returned.
    pub seen: Vec<FloatingIp>,
    /// Floating IPs known to be absent.
    pub gone: Gone,
    /// Age of the network service's response in milliseconds. Newer records are not treated as stale.
    pub age: u64,
}

/// Floating IPs that are absent from the network service's response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Gone {
    /// The response says nothing about other floating IPs.
    Unknown,
    /// All unlisted floating IPs in these regions.
    OthersIn(Vec<String>),
    /// One floating IP, by region and ID.
    One(String, FloatingIpId),
}

/// Sets a floating IP's PTR record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetPtr {
    /// The floating IP.
    pub ip: FloatingIp,
    /// The PTR target.
    pub ptrdname: Name,
    /// Defaults to the zone's TTL.
    pub ttl: Option<Ttl>,
    /// Free-form description.
    pub description: Option<String>,
    /// Milliseconds since the network service confirmed that the caller owns the floating IP.
    pub age: u64,
}

/// Removes a floating IP's PTR record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsetPtr {
    /// The floating IP.
    pub ip: FloatingIp,
}
