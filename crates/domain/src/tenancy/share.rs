//! Zone shares, which give another project access to a zone.

use serde::{Deserialize, Serialize};

use crate::ids::{ProjectId, ShareId, ZoneId};
use crate::time::Timestamp;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    pub id: ShareId,
    pub zone_id: ZoneId,
    /// The project that created the share.
    pub project_id: ProjectId,
    /// The project that is granted access.
    pub target_project_id: ProjectId,
    pub created_at: Timestamp,
    pub updated_at: Option<Timestamp>,
}
