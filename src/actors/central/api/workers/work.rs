//! Everything that workers read from and write to the database, to which they have no access.
//!
//! Invariants: only services may send these messages. Times come from central's clock.

use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::tsig_key::TsigKey;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{InstanceId, PoolId, ProjectId, TsigKeyId, ZoneId};
use ordain_domain::pool::Pool;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::service::periodic::tick::Tick;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::SoaTimers;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::status::Progress;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::Central;
use crate::rpcs;
use crate::transport::Fault;

rpcs! { Central;
    "work_publish"         PublishZones   => Published,                 repeatable;
    "work_look_up"         LookUp         => Vec<Result<Found, Fault>>, repeatable;
    "work_find_lagging"    FindLagging    => LaggingZones,              repeatable;
    "work_reschedule"      Reschedule     => (),                        repeatable;
    "work_claim_refreshes" ClaimRefreshes => Vec<ZoneId>,               repeatable;
    "work_begin_refresh"   BeginRefresh   => Option<RefreshJob>,        repeatable;
    "work_extend_refresh"  ExtendRefresh  => Option<Timestamp>,         repeatable;
    "work_add_zone_part"   AddZonePart    => Option<InstanceId>;
    "work_finish_refresh"  FinishRefresh  => RefreshOutcome;
}

/// A pool's creation time and version. It includes the time because a deleted pool's id can be reused.
pub type PoolVersion = (Timestamp, u64);

/// In one transaction, publishes the zones that are due and claims for the worker those that need propagation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishZones {
    /// The worker that will propagate the zones.
    pub worker: InstanceId,
    /// The zones to evaluate.
    pub selection: Selection,
    /// Minimum time between two serials of a zone.
    pub batch_window: Duration,
    /// How long the claims last.
    pub claim_for: Duration,
    /// The pools that the worker has cached, which the reply leaves out.
    pub cached_pools: Vec<(PoolId, PoolVersion)>,
}

/// The zones of a [`PublishZones`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Selection {
    /// Those of these zones that no other transaction has locked.
    Unlocked(Vec<ZoneId>),
    /// One zone, waiting for its lock.
    One(ZoneId),
    /// Like `One`, but takes over another worker's claim.
    TakeOver(ZoneId),
}

/// The reply to [`PublishZones`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Published {
    /// What each zone needs. Zones that were skipped or do not exist are left out.
    pub zones: Vec<(ZoneId, ZoneState)>,
    /// The pools of the claimed zones, unless the worker has cached them.
    pub pools: Vec<Pool>,
    /// The id and name of the catalog zone of each of those pools that has one.
    pub catalogs: Vec<(PoolId, ZoneId, Name)>,
    /// Zones that must be published next: catalogs that gained or lost members, parents whose delegations changed, and
    /// signed zones that changed while they were signed.
    pub follow_ups: Vec<ZoneId>,
}

/// What a zone needs from a worker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ZoneState {
    /// Nothing.
    Settled,
    /// Ask again after this time: the batch window is open, or the zone is being signed.
    TooSoon(Duration),
    /// Another worker has claimed the zone.
    HeldBy(InstanceId),
    /// The zone's pool does not exist, so this generation cannot be propagated.
    NoPool(Generation),
    /// The worker has claimed the zone and must propagate its published version or its deletion.
    Claimed(Box<ClaimedZone>),
}

/// A zone to propagate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClaimedZone {
    /// Zone ID.
    pub id: ZoneId,
    /// Zone name.
    pub name: Name,
    /// The pool that serves the zone.
    pub pool_id: PoolId,
    /// The published serial.
    pub serial: Serial,
    /// The published generation, and whether the zone is being deleted.
    pub progress: Progress,
    /// A deletion also removes the zone files.
    pub hard_delete: bool,
    /// Text of the SOA record, unless the name server generates it.
    pub soa: Option<String>,
    /// Number of changes that were just published.
    pub changes: u64,
    /// Time since the previous publish, if changes were just published.
    pub since_last_publish: Option<Duration>,
}

/// Answers several small queries, in order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LookUp(pub Vec<Lookup>);

/// One query of a [`LookUp`].
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Lookup {
    /// The zone, unless it is being deleted.
    LiveZone(ZoneId),
    /// The live zone of this name in this pool. That is the given zone itself if it was undeleted.
    Successor(Name, PoolId, ZoneId),
    /// Whether the zone was ever published with this serial.
    Serial(ZoneId, Serial),
    /// A TSIG key.
    Key(TsigKeyId),
    /// The TSIG key for requests to a secondary zone's masters.
    ZoneKey(ZoneId),
}

/// The result of a [`Lookup`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Found {
    /// There is no match.
    Nothing,
    /// A zone's id, name and project.
    Zone(ZoneId, Name, Option<ProjectId>),
    /// The serial was published.
    Serial,
    /// A TSIG key with its secret.
    Key(Box<TsigKey>),
}

/// Finds the zones in these shards whose next propagation attempt is due, most overdue first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindLagging {
    /// The shards to scan.
    pub leases: Vec<ShardLease>,
    /// Maximum number of zones.
    pub limit: u32,
    /// How long a zone must have been due. A change is due at once, and its first attempt needs time.
    pub overdue_by: Duration,
    /// A due time further ahead than this comes from a skewed clock, and counts as due.
    pub max_ahead: Duration,
}

/// The reply to [`FindLagging`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LaggingZones {
    /// The time by which the zones were due.
    pub due_by: Timestamp,
    /// Each zone with its progress and the number of retries so far.
    pub zones: Vec<(ZoneId, Progress, u32)>,
}

/// Sets the next propagation attempt of lagging zones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reschedule {
    /// Their fencing tokens are checked in the transaction.
    pub leases: Vec<ShardLease>,
    /// Each tick is executed once.
    pub tick: Tick,
    /// Each zone with its number of retries and its due time.
    pub zones: Vec<(ZoneId, u32, Timestamp)>,
}

/// Claims the secondary zones in these shards that are due for a refresh.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClaimRefreshes {
    /// The shards to scan. Their fencing tokens are checked in the transaction.
    pub leases: Vec<ShardLease>,
    /// Maximum number of zones.
    pub limit: u32,
    /// Each tick is executed once.
    pub tick: Tick,
}

/// Moves a secondary zone's due time ahead, which keeps other workers off it. Returns nothing if it needs no refresh.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeginRefresh(pub ZoneId);

/// A secondary zone to refresh.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefreshJob {
    /// Zone name.
    pub name: Name,
    /// The servers to transfer from.
    pub masters: Vec<HostPort>,
    /// The stored serial, or `None` before the first transfer.
    pub serial: Option<Serial>,
    /// Transfer and store the zone whatever its serial.
    pub forced: bool,
    /// The due time that was set.
    pub held: Timestamp,
}

/// Moves the due time ahead again and returns it, unless another refresh was requested meanwhile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExtendRefresh {
    /// Zone ID.
    pub zone: ZoneId,
    /// The due time that this refresh last set.
    pub held: Timestamp,
}

/// Hands over one part of a transferred zone. Central keeps it in memory, so the remaining parts and the
/// [`FinishRefresh`] must go to the instance that the reply names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddZonePart {
    /// Identifies the transfer.
    pub upload: Uuid,
    /// Position of the part, from 0.
    pub index: u32,
    /// The part's records.
    pub sets: Vec<TransferredSet>,
}

/// Records of one name and type. A large recordset is spread over several of these.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferredSet {
    /// Owner name.
    pub name: Name,
    /// Record type.
    pub kind: RecordType,
    /// TTL of the records.
    pub ttl: Ttl,
    /// Record data in its stored form.
    pub records: Vec<String>,
}

/// Stores the result of a refresh and schedules the next one. Not repeatable, because a late copy of a forced refresh
/// would replace a newer version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishRefresh {
    /// Zone ID.
    pub zone: ZoneId,
    /// The due time that this refresh last set.
    pub held: Timestamp,
    /// Minimum interval between refreshes, whatever the zone's SOA timers.
    pub min_interval: Duration,
    /// What the masters answered.
    pub result: RefreshResult,
}

/// What the masters of a secondary zone answered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RefreshResult {
    /// One of them transferred the zone.
    Transferred(Box<Transferred>),
    /// None that responded has a newer serial.
    UpToDate,
    /// One has nothing newer; another has a newer serial, but its transfer failed. Only 0.7.0 sends it.
    Behind,
    /// None gave a usable response, for these reasons. Only 0.7.0 sends it.
    Failed(String),
}

/// A transferred zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transferred {
    /// Its SOA record.
    pub soa: TransferredSoa,
    /// Store it even if its serial is not newer.
    pub forced: bool,
    /// The id and the number of the parts sent with [`AddZonePart`].
    pub earlier_parts: (Uuid, u32),
    /// The remaining records.
    pub last_part: Vec<TransferredSet>,
}

/// The SOA record of a transferred zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferredSoa {
    /// Record data in its stored form.
    pub text: String,
    /// TTL of the record.
    pub ttl: Ttl,
    /// The zone's serial.
    pub serial: Serial,
    /// The zone's timers.
    pub timers: SoaTimers,
    /// The contact, if it is an email address.
    pub email: Option<String>,
}

/// What a refresh changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RefreshOutcome {
    /// The content changed and must be propagated.
    Changed,
    /// The content is unchanged, but the zone expired or became servable again.
    AvailabilityChanged,
    /// Only the refresh state changed.
    Unchanged,
}
