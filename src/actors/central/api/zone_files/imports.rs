//! Messages for zone imports whose file is uploaded in parts, and for their reports.

use std::collections::BTreeMap;

use bytes::Bytes;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::zonefile::Report;
use ordain_domain::ids::TaskId;
use ordain_domain::page::{Page, PageRequest, PlainSortKey, TaskFilter};
use ordain_domain::zone::task::Task;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "add_import_part" AddImportPart => (),               repeatable;
    "discard_upload"  DiscardUpload => (),               repeatable;
    "start_import"    StartImport   => Task,             once;
    "get_import"      GetImport     => ImportTask,       repeatable;
    "find_imports"    FindImports   => Page<ImportTask>, repeatable;
}

/// Stores one part of a zone file for a job that does not exist yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddImportPart {
    /// ID of the future job, chosen by the sender.
    pub id: TaskId,
    /// The number of the part, from 0.
    pub part: u32,
    pub bytes: Bytes,
}

/// Deletes the parts of an upload that failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiscardUpload {
    /// ID of the job that will not be started.
    pub id: TaskId,
}

/// Stores the last part of a zone file and starts its import. Returns the job as PENDING.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartImport {
    pub last: AddImportPart,
    /// The zone's name, if the request gives it.
    pub name: Option<Name>,
    /// Attributes for the pool scheduler.
    pub attributes: BTreeMap<String, String>,
}

/// Returns one import of the caller's project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetImport {
    /// Job ID.
    pub id: TaskId,
}

/// Lists the imports of the caller's project. On a very large page, later reports have only their totals.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindImports {
    /// Filter criteria.
    pub filter: TaskFilter,
    /// Pagination and sort order.
    pub page: PageRequest<PlainSortKey>,
}

/// An import job with its warnings and errors, which are empty while it is pending.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportTask {
    pub task: Task,
    pub report: Report,
}
