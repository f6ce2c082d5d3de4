//! Messages for DNSSEC. None of them carries a private key.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::Central;
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::name::Name;
use crate::domain::dns::serial::Serial;
use crate::domain::dnssec::{Algorithm, Denial, Role, Scheme};
use crate::domain::ids::ZoneId;
use crate::domain::pool::Nameserver;
use crate::domain::service::shard_lease::ShardLease;
use crate::domain::time::Timestamp;
use crate::domain::zone::generation::Generation;
use crate::rpcs;

rpcs! { Central;
    "get_dnssec"         GetDnssec        => DnssecStatus,              repeatable;
    "change_dnssec"      ChangeDnssec     => DnssecStatus,              once, key = zone_id;
    "find_dnssec_events" FindDnssecEvents => Vec<(Generation, String)>, repeatable;
    "find_dnssec_due"    FindDnssecDue    => Vec<DueZone>,              repeatable;
    "advance_dnssec"     AdvanceDnssec    => Vec<ZoneId>,               repeatable;
}

/// Returns the DNSSEC state of a zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetDnssec(pub ZoneId);

/// Changes the DNSSEC state of a zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeDnssec {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// What to do.
    pub command: Command,
}

/// What a zone's owner can ask for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Command {
    /// Switches signing on or off. Options that are `None` stay as they are.
    Configure {
        /// Sign the zone.
        enabled: bool,
        /// NSEC or NSEC3.
        denial: Option<Denial>,
        /// The algorithm of its keys.
        algorithm: Option<Algorithm>,
        /// One key or two.
        scheme: Option<Scheme>,
    },
    /// Replaces the key with this role, by default the one that the DS record names.
    RollOver(Option<Role>),
    /// States that the parent has exactly the DS records on offer.
    Confirm,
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

/// Returns the signed zones in these shards that need a check or a step. Only services may send it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindDnssecDue {
    /// The shards to scan.
    pub leases: Vec<ShardLease>,
    /// Maximum number of zones.
    pub limit: u32,
}

/// A zone that is due.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DueZone {
    /// Zone ID.
    pub id: ZoneId,
    /// Identifies the wait that `probe` is for.
    pub revision: u64,
    /// What to ask in DNS.
    pub probe: Option<Probe>,
}

/// A question for name servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Probe {
    /// Whether all these servers have at least this serial of the zone. Central does not ask this, because a serial
    /// does not show that signatures are served.
    Serial(Name, Serial, Vec<Nameserver>),
    /// The zone's DS records on each of its parent's servers, which these resolvers find.
    Ds(Name, Vec<HostPort>),
}

/// The result of a [`Probe`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Observation {
    /// All servers have the serial. Central takes no step for it.
    OnAllServers,
    /// All of the parent's servers have these DS records.
    Ds {
        /// The data of each record.
        records: Vec<Vec<u8>>,
        /// Their greatest TTL.
        ttl: Option<u32>,
    },
}

/// Takes the due steps, and replies with the zones to publish. Only services may send it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvanceDnssec {
    /// Their fencing tokens are checked in each transaction that writes.
    pub leases: Vec<ShardLease>,
    /// Each zone with the revision of its [`DueZone`], and what its probe showed.
    pub zones: Vec<(ZoneId, u64, Option<Observation>)>,
}
