//! Messages for DNSSEC. None of them carries a private key.

use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::{Algorithm, Denial, Role, Scheme};
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "find_dnssec_events" FindDnssecEvents => Vec<(Generation, String)>, repeatable;
}

/// The DNSSEC state of a zone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DnssecStatus {
    /// The owner wants the zone signed.
    pub enabled: bool,
    /// The published version is signed.
    pub is_signed: bool,
    /// Caches may still hold the unsigned zone.
    pub is_introducing: bool,
    /// NSEC or NSEC3.
    pub denial: Denial,
    /// The algorithm of new keys.
    pub algorithm: Algorithm,
    /// One key or two.
    pub scheme: Scheme,
    /// The keys, oldest first.
    pub keys: Vec<KeyStatus>,
    /// The DS records that the parent should have, as lines of a zone file.
    pub ds: Vec<String>,
    /// What happens next, and what it waits for.
    pub next_step: Option<(String, Awaited)>,
    /// No signature expires earlier.
    pub expires_at: Option<Timestamp>,
    /// Why the last attempt to sign failed.
    pub error: Option<String>,
    /// Hosted child zones that have no NS records in this zone.
    pub undelegated: Vec<Name>,
}

/// The public half of a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyStatus {
    /// Key ID.
    pub id: Uuid,
    /// What it signs.
    pub role: Role,
    /// Its algorithm.
    pub algorithm: Algorithm,
    /// Its key tag.
    pub tag: u16,
    /// `incoming`, `active` or `retiring`.
    pub state: String,
    /// The data of its DNSKEY record.
    pub dnskey: String,
    /// When it was generated.
    pub created_at: Timestamp,
}

/// What a step waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Awaited {
    /// All name servers of the zone, or of its hosted parent.
    Nameservers,
    /// A point in time.
    Time(Timestamp),
    /// The parent's DS records.
    Parent,
}

/// Returns the steps that a range of generations published, for the zone's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindDnssecEvents {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// The first and the last generation.
    pub generations: (Generation, Generation),
}

/// What a worker has found in DNS for a step that is due.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Observation {
    /// No process sends it. It keeps the position of the next variant on the wire.
    OnAllServers,
    /// All of the parent's servers have these DS records.
    Ds {
        /// The data of each record.
        records: Vec<Vec<u8>>,
        /// Their greatest TTL.
        ttl: Option<u32>,
    },
}
