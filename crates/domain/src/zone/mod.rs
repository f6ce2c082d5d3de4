//! Zones, as stored in the database and sent in messages.
//!
//! Invariants: names preserve case but compare case-insensitively; `progress` changes only through the transitions of
//! [`Progress`].

pub mod activity;
pub mod alias;
pub(crate) mod batch_window;
pub mod changeset;
pub mod check;
pub mod delegation;
pub mod deleted;
pub mod delta;
pub mod edit;
pub mod edit_id;
pub mod extra_ns;
pub mod file_plan;
pub mod floating_ip;
pub mod generation;
pub mod history;
pub mod journal_share;
pub mod lookup;
pub mod managed;
pub mod mention;
pub mod occlusion;
pub mod ownership;
pub mod parent;
pub mod powerdns;
pub mod problem;
pub mod publication;
pub mod publishing;
mod record_list;
pub mod record_rules;
pub mod recordset;
pub mod recordset_rules;
pub mod recovery;
pub mod refresh_due;
pub mod serial_check;
pub mod status;
pub mod task;
pub mod timers;
pub mod typed;
pub mod update;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use self::status::Progress;
use super::dns::host_port::HostPort;
use super::dns::name::Name;
use super::dns::serial::Serial;
use super::dns::ttl::Ttl;
use super::ids::{PoolId, ProjectId, ZoneId};
use super::time::Timestamp;

/// The zone type, which determines the source of its records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ZoneKind {
    /// Managed through the API.
    Primary,
    /// Transferred from masters.
    Secondary,
    /// A generated list of a pool's zones (RFC 9432).
    Catalog,
}

impl ZoneKind {
    /// The string used in the API and the database.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Primary => "PRIMARY",
            Self::Secondary => "SECONDARY",
            Self::Catalog => "CATALOG",
        }
    }

    /// The case-sensitive inverse of [`Self::as_str`].
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        [Self::Primary, Self::Secondary, Self::Catalog].into_iter().find(|k| k.as_str() == text)
    }
}

/// The timers of a SOA record, in seconds (RFC 1035, section 3.3.13).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SoaTimers {
    /// The interval at which secondaries check the serial.
    pub refresh: u32,
    /// The delay before a failed refresh is retried.
    pub retry: u32,
    /// How long secondaries serve the zone without a successful refresh.
    pub expire: u32,
    /// The TTL of negative answers (RFC 2308).
    pub minimum: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Zone {
    /// The first 12 bits determine the zone's shard.
    pub id: ZoneId,
    pub pool_id: PoolId,
    /// The owner, or `None` for zones owned by the service.
    pub project_id: Option<ProjectId>,
    pub name: Name,
    pub kind: ZoneKind,
    /// The contact address, published as the SOA RNAME.
    pub email: String,
    pub description: Option<String>,
    /// The default TTL of the zone's recordsets.
    pub ttl: Ttl,
    pub timers: SoaTimers,
    /// The most recently published serial.
    pub serial: Serial,
    /// The propagation state.
    pub progress: Progress,
    /// True if the zone has any share, or the caller accesses it through one.
    pub shared: bool,
    /// Attributes for the pool scheduler.
    pub attributes: BTreeMap<String, String>,
    /// The servers that a secondary zone is transferred from.
    pub masters: Vec<HostPort>,
    /// The closest parent zone in the same pool.
    pub parent_id: Option<ZoneId>,
    /// The number of recordsets, including SOA and NS.
    pub recordset_count: u64,
    /// The number of unmanaged records.
    pub record_count: u64,
    /// True if deletion also removes the zone files from the name servers.
    pub hard_delete: bool,
    /// The row version, starting at 1.
    pub version: u64,
    pub created_at: Timestamp,
    pub updated_at: Option<Timestamp>,
    /// The time of the last transfer from a master.
    pub transferred_at: Option<Timestamp>,
    /// The time at which the current serial was assigned.
    pub published_at: Option<Timestamp>,
}

/// A partial update. `None` leaves a field unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneChanges {
    pub email: Option<String>,
    pub ttl: Option<Ttl>,
    /// `Some(None)` clears the description.
    pub description: Option<Option<String>>,
    pub attributes: Option<BTreeMap<String, String>>,
    pub masters: Option<Vec<HostPort>>,
}

/// A number of zones for a message: `1 zone` or `2 zones`.
pub fn count_text(count: impl std::fmt::Display) -> String {
    let count = count.to_string();
    format!("{count} {}", if count == "1" { "zone" } else { "zones" })
}
