//! Asynchronous zone import and export tasks.

use serde::{Deserialize, Serialize};

use crate::ids::{ProjectId, TaskId, ZoneId};
use crate::time::Timestamp;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum TaskKind {
    /// Creates a zone from a zone file.
    Import,
    /// Produces a zone file from a zone.
    Export,
}

impl TaskKind {
    /// The string used in the database.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Import => "IMPORT",
            Self::Export => "EXPORT",
        }
    }

    /// The case-sensitive inverse of [`Self::as_str`].
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        [Self::Import, Self::Export].into_iter().find(|kind| kind.as_str() == text)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum TaskStatus {
    /// Accepted but not finished.
    Pending,
    Complete,
    /// Failed permanently.
    Error,
}

impl TaskStatus {
    /// The string used in the API and the database.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "PENDING",
            Self::Complete => "COMPLETE",
            Self::Error => "ERROR",
        }
    }

    /// The case-sensitive inverse of [`Self::as_str`].
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        [Self::Pending, Self::Complete, Self::Error].into_iter().find(|status| status.as_str() == text)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    pub id: TaskId,
    pub kind: TaskKind,
    /// The requesting project.
    pub project_id: Option<ProjectId>,
    /// For an import, set once the zone has been created.
    pub zone_id: Option<ZoneId>,
    pub status: TaskStatus,
    /// A human-readable description of the result.
    pub message: Option<String>,
    /// The location of the zone file.
    pub location: Option<String>,
    /// The row version, starting at 1.
    pub version: u64,
    pub created_at: Timestamp,
    pub updated_at: Option<Timestamp>,
}

/// The final result of an import or export.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskOutcome {
    /// COMPLETE or ERROR.
    pub status: TaskStatus,
    /// A human-readable description of the result.
    pub message: Option<String>,
    /// The zone that an import created.
    pub zone_id: Option<ZoneId>,
    /// The location of the zone file.
    pub location: Option<String>,
}
