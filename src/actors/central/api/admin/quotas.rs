//! Messages for project quotas.

use ordain_domain::ids::ProjectId;
use ordain_domain::tenancy::quota::{Quotas, Resource};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "get_project_quotas" GetProjectQuotas => Quotas, repeatable;
    "set_quotas"         SetQuotas        => Quotas, once, key = project;
    "reset_quotas"       ResetQuotas      => (),     once, key = project;
}

/// Returns a project's effective quotas, subject to policy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetProjectQuotas {
    /// Project ID.
    pub project: ProjectId,
}

/// Overrides a project's quotas and returns the effective ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetQuotas {
    /// Project ID.
    pub project: ProjectId,
    /// Limit per resource; negative means unlimited.
    pub limits: Vec<(Resource, i64)>,
}

/// Resets a project's quotas to the defaults.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResetQuotas {
    /// Project ID.
    pub project: ProjectId,
}
