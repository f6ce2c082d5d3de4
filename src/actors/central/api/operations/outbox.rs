//! Messages for the notification outbox. The producer reads notifications, sends them, then deletes them.

use ordain_domain::ids::ZoneId;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "take_notifications"   TakeNotifications   => Vec<Notification>, repeatable;
    "forget_notifications" ForgetNotifications => u64,               repeatable;
    "emit_exists"          EmitExists          => Option<ZoneId>,    repeatable;
    "emit_fault"           EmitFault           => ();
}

/// Error kind of [`EmitExists`] while the outbox is half full. The other half is reserved for change events.
pub const OUTBOX_BUSY: &str = "outbox_busy";

/// Notification priority.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Priority {
    /// A normal event.
    Info,
    /// A failure.
    Error,
}

impl Priority {
    /// The name used in routing keys.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Error => "error",
        }
    }
}

/// Emits a notification for a failed API request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmitFault {
    /// Request URL.
    pub url: String,
    /// HTTP status of the response.
    pub status: u16,
    /// Error description.
    pub exception: String,
}

/// A notification queued in the outbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notification {
    /// Sequence number. A zone's notifications are sent in this order.
    pub id: i64,
    /// The affected zone, if any.
    pub zone: Option<ZoneId>,
    /// Priority, which selects the routing key.
    pub priority: Priority,
    /// The message, as JSON.
    pub body: String,
}

/// Returns the oldest notifications of each priority. They stay queued until [`ForgetNotifications`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeNotifications {
    /// Fencing token of the first shard, checked in the transaction.
    pub token: u64,
    /// Maximum count per priority.
    pub limit: u32,
}

/// Deletes notifications that were sent. Returns the number deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForgetNotifications {
    /// Fencing token of the first shard, checked in the transaction.
    pub token: u64,
    /// Notification IDs.
    pub ids: Vec<i64>,
}

/// Emits `dns.zone.exists` notifications, once per shard and period. Returns a cursor if more zones remain. Fails with
/// [`OUTBOX_BUSY`] while the outbox is half full.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmitExists {
    /// Shards to cover. Their fencing tokens are checked in the transaction.
    pub leases: Vec<ShardLease>,
    /// Cursor from the previous call: the last zone of a shard.
    pub after: Option<ZoneId>,
    /// Start and end of the elapsed period, in Unix seconds.
    pub period: (i64, i64),
    /// Approximate batch size; a shard is never split.
    pub limit: u32,
}
