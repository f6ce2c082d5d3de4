//! The caller's identity, as seen by all layers below HTTP.
//!
//! Invariants: flags are checked against their policy rules before an identity is built; nested calls pass it on
//! unchanged.

use serde::{Deserialize, Serialize};

use crate::ids::ProjectId;

/// The caller of a request.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// User id, for logs.
    pub user: Option<String>,
    /// The effective project (after sudo), or `None` for a token without a project.
    pub project: Option<ProjectId>,
    /// Role names as returned by the identity service. For a token that was made through the API, further entries that
    /// begin with a control character hold its restrictions.
    pub roles: Vec<String>,
    /// The project before sudo, if sudo was used.
    pub original_project: Option<ProjectId>,
    /// Options that the caller set by header or query parameter.
    pub flags: CallerFlags,
    /// The token's scope. Sent in a separate frame type, because most tokens are project-scoped.
    #[serde(skip)]
    pub scope: TokenScope,
    /// True for internal calls between services, which bypass ownership filters and policy rules.
    pub system: bool,
}

/// The scope of a token. An unscoped token is treated as project-scoped without a project id.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenScope {
    /// Project-scoped or unscoped.
    #[default]
    Project,
    Domain,
    System,
}

/// Per-request options, each authorized by its own policy rule.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallerFlags {
    /// Disables the ownership filter (`X-Auth-All-Projects`).
    pub all_projects: bool,
    /// Allows changes to managed records (`X-Designate-Edit-Managed-Records`).
    pub edit_managed_records: bool,
    /// Also removes zone files from the name servers (`X-Designate-Hard-Delete`).
    pub hard_delete: bool,
    /// Deleting a zone removes its shares first (`X-Designate-Delete-Shares`).
    pub delete_shares: bool,
}

impl Identity {
    /// The identity for internal calls between services.
    #[must_use]
    pub fn system() -> Self {
        Self { system: true, ..Self::default() }
    }

    /// Returns true if the caller has the role, ignoring case.
    #[must_use]
    pub fn has_role(&self, role: &str) -> bool {
        self.roles.iter().any(|r| r.eq_ignore_ascii_case(role))
    }
}
