//! The status of running service instances.
//!
//! Invariants: there is one row per (service, host, instance). A service reports its own shutdown; missing heartbeats
//! mark it as down.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ids::{InstanceId, ServiceStatusId};
use crate::service::instances::capabilities::Capabilities;
use crate::time::Timestamp;

/// The capability of an instance that holds a coordinator lease. It is considered gone once the lease is lost.
pub(crate) const LEASE: &str = "lease";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Health {
    /// A heartbeat was received recently.
    Up,
    /// No heartbeat was received within the threshold.
    Down,
    /// The service is running, but a dependency is unavailable.
    Warning,
    /// The service shut down gracefully.
    Stopped,
}

impl Health {
    /// The string used in the API and the database.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Up => "UP",
            Self::Down => "DOWN",
            Self::Warning => "WARNING",
            Self::Stopped => "STOPPED",
        }
    }

    /// The inverse of [`Self::as_str`].
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        [Self::Up, Self::Down, Self::Warning, Self::Stopped].into_iter().find(|h| h.as_str() == text)
    }
}

/// The status of a current or recent service instance.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceStatus {
    pub id: ServiceStatusId,
    /// `api`, `central`, `mdns`, `worker`, `producer` or `sink`.
    pub service_name: String,
    pub hostname: String,
    /// Changes on every start.
    pub instance: InstanceId,
    pub health: Health,
    /// Metrics reported by the instance.
    pub stats: BTreeMap<String, String>,
    pub capabilities: BTreeMap<String, String>,
    /// The time of the last heartbeat, by the clock of the database's host.
    pub heartbeated_at: Timestamp,
    pub created_at: Timestamp,
    pub updated_at: Option<Timestamp>,
}

impl ServiceStatus {
    /// The capabilities of the last heartbeat.
    pub fn reported(&self) -> Capabilities {
        Capabilities::from_map(&self.capabilities)
    }

    /// True if both instances have run at the same time, unlike a crashed instance and its successor.
    pub(crate) fn has_run_beside(&self, other: &Self) -> bool {
        self.id != other.id
            && self.created_at <= other.heartbeated_at
            && other.created_at <= self.heartbeated_at
    }
}

#[cfg(test)]
impl ServiceStatus {
    /// An instance that has run for this range of microseconds.
    pub fn example(service: &str, host: &str, health: Health, (from, to): (i64, i64)) -> Self {
        Self {
            id: ServiceStatusId::random(),
            service_name: service.to_owned(),
            hostname: host.to_owned(),
            instance: InstanceId::random(),
            health,
            stats: BTreeMap::new(),
            capabilities: BTreeMap::new(),
            heartbeated_at: Timestamp::from_micros(to),
            created_at: Timestamp::from_micros(from),
            updated_at: None,
        }
    }

    pub fn with(mut self, capability: &str, value: &str) -> Self {
        self.capabilities.insert(capability.to_owned(), value.to_owned());
        self
    }
}
