//! How far a change has come.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The status of a zone, a recordset or a task. It prints as the API spells it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
#[non_exhaustive]
pub enum Status {
    /// The change is stored, but not yet on the name servers. A task is still running.
    Pending,
    /// The name servers have every change.
    Active,
    /// A task has succeeded.
    Complete,
    /// The name servers have not taken a change, or a task has failed.
    Error,
    /// The resource is gone.
    Deleted,
    /// A status that this release does not know.
    #[serde(untagged)]
    Other(String),
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// The change that is on its way to the name servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
#[non_exhaustive]
pub enum Action {
    /// There is none.
    None,
    /// The resource is new.
    Create,
    /// The resource has changed.
    Update,
    /// The resource is being deleted.
    Delete,
    /// An action that this release does not know.
    #[serde(untagged)]
    Other(String),
}
