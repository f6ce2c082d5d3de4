//! Messages for heartbeats and service statuses.

use std::collections::BTreeMap;

use ordain_domain::ids::{InstanceId, ServiceStatusId};
use ordain_domain::page::{Page, PageRequest, ServiceFilter, ServiceSortKey};
use ordain_domain::service::instances::status::{Health, ServiceStatus};
use ordain_domain::service::periodic::tick::Tick;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "heartbeat"              Heartbeat            => (),                  repeatable, key = instance;
    "get_service_status"     GetServiceStatus     => ServiceStatus,       repeatable;
    "find_service_statuses"  FindServiceStatuses  => Page<ServiceStatus>, repeatable;
    "sweep_service_statuses" SweepServiceStatuses => u64,                 repeatable;
}

/// Reports that a service instance is running or has stopped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    /// Service name, such as `api` or `central`.
    pub service_name: String,
    /// Host the instance runs on.
    pub hostname: String,
    /// Instance ID.
    pub instance: InstanceId,
    /// UP, WARNING or STOPPED.
    pub health: Health,
    /// Statistics reported by the instance.
    pub stats: BTreeMap<String, String>,
    /// Capabilities reported by the instance.
    pub capabilities: BTreeMap<String, String>,
}

/// Returns one service status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetServiceStatus {
    /// Service status ID.
    pub id: ServiceStatusId,
}

/// Lists service statuses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindServiceStatuses {
    /// Filter criteria.
    pub filter: ServiceFilter,
    /// Pagination and sort order.
    pub page: PageRequest<ServiceSortKey>,
}

/// Marks silent instances DOWN and deletes old rows. Sent by the producer; returns the rows affected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SweepServiceStatuses {
    /// Seconds without a heartbeat after which an UP instance becomes DOWN.
    pub down_after: Option<u64>,
    /// If set, deletes STOPPED rows, and DOWN rows without a heartbeat for this many seconds.
    pub remove_after: Option<u64>,
    /// Current lease holders, if known. Other instances that reported a lease become DOWN.
    pub leased: Option<Vec<InstanceId>>,
    /// Fencing token of the first shard, checked in the transaction.
    pub token: u64,
    /// Idempotency key of this run.
    pub tick: Tick,
}
