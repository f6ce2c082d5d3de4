//! Why a zone is not on its name servers yet.

use serde::{Deserialize, Serialize};

use crate::ids::{NameserverId, TargetId};

/// The stored summary of a target that has someone else's zone of the same name. It says nothing of the target's health.
pub const NAME_CONFLICT: &str = "has another zone of this name";

/// The stored summary of a name server that may still have a zone whose deletion has ended.
pub const MISSED_DELETION: &str = "has missed the deletion";

/// Where a [`Problem`] is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    /// A name server that is polled for its serial.
    Nameserver(NameserverId),
    /// A server that zones are pushed to.
    Target(TargetId),
    /// The masters of a secondary zone.
    Masters,
}

/// An obstacle to a zone's propagation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    pub source: Source,
    /// What is wrong, as a predicate: "does not answer". The zone's owner sees it.
    pub summary: String,
    /// The underlying error. Only operators see it, because it can name internal addresses and files.
    pub detail: Option<String>,
}
