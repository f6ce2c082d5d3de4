//! The state of a zone on each of its name servers, and the operators' overview of all zones.

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{NameserverId, PoolId, ProjectId, ZoneId};
use ordain_domain::pool::threshold::Answer;
use ordain_domain::service::statistics::activity::ActivityStep;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::problem::Problem;
use ordain_domain::zone::status::Status;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "zone_problems"   ReportProblems => (),                repeatable, key = zone_id;
    "get_propagation" GetPropagation => PropagationStatus, repeatable;
    "get_propagation_overview" GetPropagationOverview => PropagationOverview, repeatable;
    "get_activity" GetActivity => Vec<ActivityStep>, repeatable;
}

/// Replaces the problems that a zone has on its targets and name servers. Only services may send it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportProblems {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// The generation that is being propagated. The report is ignored if a later one has propagated.
    pub generation: Generation,
    /// All current problems.
    pub problems: Vec<Problem>,
    /// The latest response of each name server.
    pub answers: Vec<(NameserverId, Answer)>,
}

/// Returns what workers last saw of a zone on its name servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetPropagation(pub ZoneId);

/// The reply to [`GetPropagation`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PropagationStatus {
    /// The zone's status.
    pub status: Status,
    /// The serial that the name servers should have.
    pub serial: Serial,
    /// Why the zone is not ACTIVE, if something is wrong.
    pub reason: Option<String>,
    /// The pool's name servers.
    pub nameservers: Vec<ServerStatus>,
}

/// A zone on one name server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerStatus {
    /// The server's address.
    pub at: HostPort,
    /// Its latest response and the time of that, unless it was never polled.
    pub seen: Option<(Answer, Timestamp)>,
    /// What is wrong with the server or its target, and since when.
    pub error: Option<(String, Timestamp)>,
}

/// Returns the changes and the propagation latency of the last ten minutes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetActivity;

/// Returns each name server's lag, and the zones in ERROR.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetPropagationOverview;

/// The reply to [`GetPropagationOverview`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PropagationOverview {
    /// All pools.
    pub pools: Vec<PoolLag>,
    /// The number of zones in ERROR.
    pub error_count: u64,
    /// The first of them by name.
    pub error_zones: Vec<ErrorZone>,
}

/// The lag of one pool's name servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolLag {
    /// Pool ID.
    pub id: PoolId,
    /// The pool's name.
    pub name: String,
    /// Its name servers.
    pub nameservers: Vec<ServerLag>,
}

/// How far one name server is behind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerLag {
    /// The server's address.
    pub at: HostPort,
    /// The zones whose current serial it has not confirmed.
    pub zones_behind: u64,
    /// How long the oldest of them has been waiting.
    pub lag_seconds: u64,
    /// A current problem of the server or its target.
    pub error: Option<String>,
}

/// A zone in ERROR.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorZone {
    /// Zone ID.
    pub id: ZoneId,
    /// The zone's name.
    pub name: Name,
    /// Its owner.
    pub project_id: Option<ProjectId>,
    /// Why it is in ERROR.
    pub reason: String,
}
