//! The workers' comparison of zones with their name servers, and its repairs. Only services may send these messages.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dnssec::newer_copy::NewerCopy;
use ordain_domain::dnssec::served::Expected;
use ordain_domain::ids::{NameserverId, PoolId, ZoneId};
use ordain_domain::pool::Pool;
use ordain_domain::pool::threshold::Answer;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "audit_find_zones"   FindAuditZones   => AuditPage,   repeatable;
    "audit_find_recent"  FindRecentZones  => Open<AuditPage>, repeatable;
    "audit_repair_zones" RepairZones      => Vec<ZoneId>, repeatable;
    "audit_find_unknown" FindUnknownZones => Vec<Name>,   repeatable;
    "report_newer_copies" ReportNewerCopies => (),        repeatable;
    "is_migrated"        IsMigrated       => bool,        repeatable;
    "renew_serial"       RenewSerial      => (),          repeatable, key = zone;
}

/// Returns the next ACTIVE zones of these shards, in the order of their ids.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindAuditZones {
    /// The shards to read.
    pub leases: Vec<ShardLease>,
    /// The end of the previous page.
    pub after: Option<ZoneId>,
    /// Maximum number of zones to read.
    pub limit: u32,
}

/// Returns the ACTIVE zones among those that were published last, in one page.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindRecentZones;

/// The reply to [`FindAuditZones`] and [`FindRecentZones`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AuditPage {
    /// Each zone with its name, pool and serial.
    pub zones: Vec<(ZoneId, Name, PoolId, Serial)>,
    /// What name servers must answer for the signed ones among them.
    pub signed: Vec<(ZoneId, Expected)>,
    /// The end of this page, unless it is the last.
    pub next: Option<ZoneId>,
    /// All pools, each with the id and name of its catalog zone.
    pub pools: Vec<(Pool, Option<(ZoneId, Name)>)>,
    /// When a restore of the database was last noticed.
    pub restored_at: Option<Timestamp>,
}

/// Has zones that differ on a name server propagated again. Returns those that had not changed since they were read.
/// If all given answers show a zone's serial, its problems with those servers end instead. So do those of a
/// deleted zone with the servers that lack it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RepairZones {
    /// Their fencing tokens are checked in the transaction. Empty for the zones of [`FindRecentZones`], which no producer
    /// has asked for.
    pub leases: Vec<ShardLease>,
    /// The zones that differ.
    pub zones: Vec<AuditedZone>,
}

/// The answers of a zone's name servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AuditedZone {
    /// Zone ID.
    pub id: ZoneId,
    /// The serial that the answers were compared with.
    pub serial: Serial,
    /// The answer of each name server.
    pub answers: Vec<(NameserverId, Answer)>,
}

/// Returns those of these names that no zone of any pool has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindUnknownZones(pub Vec<Name>);

/// Asks for a new version that servers transfer whole: of a catalog that a server has not followed, of a new zone
/// that a server had already, or of a restored zone that a server lacked. Central may decline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenewSerial {
    /// Zone ID.
    pub zone: ZoneId,
    /// What the name servers answered for the zone, if they were asked.
    pub answers: Vec<Answer>,
}

/// Returns true if the zone came from Designate, whose copies of it on the name servers are now Ordain's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct IsMigrated(pub ZoneId);

/// Reports the servers whose serials of these zones are newer than the worker expects, with their DNSSEC keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportNewerCopies(pub Vec<(ZoneId, Vec<NewerCopy>)>);
