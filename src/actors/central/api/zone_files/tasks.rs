//! Messages for zone import and export jobs, and for reading exported zone files.

use std::collections::BTreeMap;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{TaskId, ZoneId};
use ordain_domain::page::{Page, PageRequest, PlainSortKey, TaskFilter};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::task::{Task, TaskKind};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "create_export" CreateExport => Task,       once;
    "get_task"      GetTask      => Task,       repeatable;
    "find_tasks"    FindTasks    => Page<Task>, repeatable;
    "delete_task"   DeleteTask   => (),         once, key = id;
    "run_tasks"     RunTasks     => u64,        repeatable;
    "read_export"   ReadExport   => ExportPart, repeatable;
}

/// What an import job stores of its request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateImport {
    /// The zone file of a stored job that has no uploaded parts. Empty in new jobs.
    pub zonefile: String,
    /// Attributes for the pool scheduler.
    pub attributes: BTreeMap<String, String>,
}

/// Starts an asynchronous zone export. Returns the job as PENDING.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateExport {
    /// Zone ID.
    pub zone_id: ZoneId,
}

/// Returns one job of the caller's project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetTask {
    /// Import or export.
    pub kind: TaskKind,
    /// Job ID.
    pub id: TaskId,
}

/// Lists the jobs of the caller's project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindTasks {
    /// Import or export.
    pub kind: TaskKind,
    /// Filter criteria.
    pub filter: TaskFilter,
    /// Pagination and sort order.
    pub page: PageRequest<PlainSortKey>,
}

/// Deletes a job, cancelling it if it is pending.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteTask {
    /// Import or export.
    pub kind: TaskKind,
    /// Job ID.
    pub id: TaskId,
}

/// Runs unclaimed pending jobs and returns the count. The producer repeats it until that is 0.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunTasks {
    /// Fencing token of the first shard, checked in the transaction.
    pub token: u64,
    /// Maximum batch size.
    pub limit: u32,
}

/// Reads one chunk of a zone in zone file format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadExport {
    /// The export or zone to read.
    pub of: ExportOf,
    /// Cursor from the previous chunk. If absent, starts at the beginning of the current zone.
    pub after: Option<ExportPlace>,
}

/// Cursor into an exported zone file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportPlace {
    /// The generation being exported; later changes do not appear in the file.
    pub generation: Generation,
    /// Owner name of the last recordset read.
    pub name: Name,
    /// Type of the last recordset read.
    pub kind: RecordType,
}

/// The source of an exported zone file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExportOf {
    /// A completed export job of the caller's project.
    Task(TaskId),
    /// A zone, read directly by an admin.
    Zone(ZoneId),
}

/// One chunk of a zone file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportPart {
    /// Zone file text.
    pub text: String,
    /// Cursor for the next chunk; `None` after the last.
    pub next: Option<ExportPlace>,
}
