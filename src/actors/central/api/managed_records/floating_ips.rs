//! Messages for the PTR records of floating IPs.
//!
//! The sender queries the network service with the client's token and passes the result to central.

use serde::{Deserialize, Serialize};

use super::Central;
use crate::domain::dns::name::Name;
use crate::domain::dns::ttl::Ttl;
use crate::domain::ids::FloatingIpId;
use crate::domain::zone::floating_ip::{FloatingIp, Ptr};
use crate::rpcs;
use crate::transport::{Older, codec};

rpcs! { Central;
    "find_ptrs" FindPtrs => Vec<Option<Ptr>>, repeatable, schema = 2, older = FindPtrsV1;
    "set_ptr"   SetPtr   => Ptr,              once,       schema = 2, older = SetPtrV1;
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

/// Age in milliseconds assumed for schema 1 messages; longer than any real lookup takes.
const ASSUMED_AGE_MS: u64 = 10_000;

/// Schema 1, which has no `age`.
#[derive(Debug, Serialize, Deserialize)]
struct FindPtrsV1 {
    seen: Vec<FloatingIp>,
    gone: Gone,
}

impl Older<FindPtrs> for FindPtrsV1 {
    fn read(from: u16, body: &[u8]) -> Option<FindPtrs> {
        let Self { seen, gone } = (from == 1).then(|| codec::decode(body).ok()).flatten()?;
        Some(FindPtrs { seen, gone, age: ASSUMED_AGE_MS })
    }

    fn write(message: &FindPtrs, to: u16) -> Option<Vec<u8>> {
        let FindPtrs { seen, gone, .. } = message.clone();
        (to == 1).then(|| codec::encode(&Self { seen, gone }).ok()).flatten()
    }

    fn read_reply(_from: u16, body: &[u8]) -> Option<Vec<Option<Ptr>>> {
        codec::decode(body).ok()
    }

    fn write_reply(reply: &Vec<Option<Ptr>>, _to: u16) -> Option<Vec<u8>> {
        codec::encode(reply).ok()
    }
}

/// Schema 1, which has no `age`.
#[derive(Debug, Serialize, Deserialize)]
struct SetPtrV1 {
    ip: FloatingIp,
    ptrdname: Name,
    ttl: Option<Ttl>,
    description: Option<String>,
}

impl Older<SetPtr> for SetPtrV1 {
    fn read(from: u16, body: &[u8]) -> Option<SetPtr> {
        let Self { ip, ptrdname, ttl, description } =
            (from == 1).then(|| codec::decode(body).ok()).flatten()?;
        // Age 0 never causes a rejection, so senders that are not yet upgraded keep working.
        Some(SetPtr { ip, ptrdname, ttl, description, age: 0 })
    }

    fn write(message: &SetPtr, to: u16) -> Option<Vec<u8>> {
        let SetPtr { ip, ptrdname, ttl, description, .. } = message.clone();
        (to == 1).then(|| codec::encode(&Self { ip, ptrdname, ttl, description }).ok()).flatten()
    }

    fn read_reply(_from: u16, body: &[u8]) -> Option<Ptr> {
        codec::decode(body).ok()
    }

    fn write_reply(reply: &Ptr, _to: u16) -> Option<Vec<u8>> {
        codec::encode(reply).ok()
    }
}
