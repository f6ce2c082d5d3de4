//! The PTR records of floating IPs.
//!
//! What floating IPs there are is asked of the network service by whoever has the caller's token, and told here.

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

/// The PTR record of each of these floating IPs of the caller's project, in their order. Those that were made for
/// floating IPs which the project has no more go away, as far as the caller would see them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindPtrs {
    /// What the network service has.
    pub seen: Vec<FloatingIp>,
    /// What it has not.
    pub gone: Gone,
    /// How long ago it was asked, in milliseconds: it knows nothing of what was written since.
    pub age: u64,
}

/// Floating IPs that the network service does not show to the caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Gone {
    /// Nothing is known of others.
    Unknown,
    /// All others of these regions.
    OthersIn(Vec<String>),
    /// This one of this region.
    One(String, FloatingIpId),
}

/// Makes a floating IP's PTR record say this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetPtr {
    /// Which.
    pub ip: FloatingIp,
    /// What.
    pub ptrdname: Name,
    /// Its TTL, or the zone's.
    pub ttl: Option<Ttl>,
    /// Free text.
    pub description: Option<String>,
    /// How long ago the network service said that it is the caller's, in milliseconds.
    pub age: u64,
}

/// Removes a floating IP's PTR record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsetPtr {
    /// Which.
    pub ip: FloatingIp,
}

/// The age of an answer of which nothing is said: a time that is longer than any takes.
const LONG: u64 = 10_000;

/// As it was when it did not say how old the answer is.
#[derive(Debug, Serialize, Deserialize)]
struct FindPtrsV1 {
    seen: Vec<FloatingIp>,
    gone: Gone,
}

impl Older<FindPtrs> for FindPtrsV1 {
    fn read(from: u16, body: &[u8]) -> Option<FindPtrs> {
        let Self { seen, gone } = (from == 1).then(|| codec::decode(body).ok()).flatten()?;
        Some(FindPtrs { seen, gone, age: LONG })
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

/// As it was when it did not say how old the answer is.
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
        // Nothing is refused for the sake of a caller that is not upgraded yet.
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
