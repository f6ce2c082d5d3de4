//! The tables that are copied column by column: shares, quotas, TLDs, blacklists, ownership transfers and tasks.
//!
//! Invariant: rows that belong to a deleted or refused zone are left out with it.

use std::collections::HashSet;

use ordain_domain::tenancy::blacklist;
use ordain_domain::tenancy::ownership_transfer::TransferStatus;
use ordain_domain::tenancy::quota::Resource;
use ordain_domain::zone::task::TaskStatus;
use ordain_store::Value;
use uuid::Uuid;

use super::MigrationError;
use super::findings::Findings;
use super::source::{Source, SourceRow};
use super::target::{Batch, Output, TableRows};
use super::zones::ZoneIndex;

const ROWS_PER_BATCH: usize = 4096;
const UNFINISHED: &str = "Not finished before the migration from Designate";

struct Table {
    /// The name in the summary.
    label: &'static str,
    source: &'static str,
    target: &'static str,
    /// The target's columns. The select list has the same names.
    columns: &'static [&'static str],
    /// The select list.
    select: &'static str,
    /// Adjusts a row, and returns whether it is copied.
    keep: fn(&mut Checks<'_>, &mut Values) -> bool,
}

const TABLES: [Table; 7] = [
    Table {
        label: "shares",
        source: "shared_zones",
        target: "shares",
        columns: &["id", "zone_id", "project_id", "target_project_id", "created_at", "updated_at"],
        select: "id, zone_id, project_id, target_project_id, created_at, updated_at",
        keep: share,
    },
    Table {
        label: "quotas",
        source: "quotas",
        target: "quotas",
        columns: &["project_id", "resource", "hard_limit"],
        select: "tenant_id AS project_id, resource, hard_limit",
        keep: quota,
    },
    Table {
        label: "TLDs",
        source: "tlds",
        target: "tlds",
        columns: &["id", "name", "description", "version", "created_at", "updated_at"],
        select: "id, name, description, version, created_at, updated_at",
        keep: |_, _| true,
    },
    Table {
        label: "blacklist entries",
        source: "blacklists",
        target: "blacklists",
        columns: &["id", "pattern", "description", "version", "created_at", "updated_at"],
        select: "id, pattern, description, version, created_at, updated_at",
        keep: blacklist_entry,
    },
    Table {
        label: "transfer requests",
        source: "zone_transfer_requests",
        target: "zone_transfer_requests",
        columns: &[
            "id",
            "zone_id",
            "project_id",
            "target_project_id",
            "secret",
            "description",
            "status",
            "version",
            "created_at",
            "updated_at",
        ],
        select: "id, zone_id, tenant_id AS project_id, target_tenant_id AS target_project_id, `key` AS secret, \
                 description, status, version, created_at, updated_at",
        keep: transfer_request,
    },
    Table {
        label: "transfer accepts",
        source: "zone_transfer_accepts",
        target: "zone_transfer_accepts",
        columns: &["id", "request_id", "zone_id", "project_id", "status", "created_at", "updated_at"],
        select: "id, zone_transfer_request_id AS request_id, zone_id, tenant_id AS project_id, status, created_at, \
                 updated_at",
        keep: transfer_accept,
    },
    Table {
        label: "imports and exports",
        source: "zone_tasks",
        target: "tasks",
        columns: &[
            "id",
            "kind",
            "project_id",
            "zone_id",
            "status",
            "message",
            "location",
            "progress",
            "fence",
            "version",
            "created_at",
            "updated_at",
        ],
        select: "id, task_type AS kind, tenant_id AS project_id, zone_id, status, message, location, 0 AS progress, \
                 0 AS fence, version, created_at, updated_at",
        keep: task,
    },
];

/// Copies all of [`TABLES`].
pub(super) async fn copy(
    source: &mut Source,
    index: &ZoneIndex,
    findings: &Findings<'_>,
    output: &Output,
) -> Result<(), MigrationError> {
    let (shares, offered, requests) = Default::default();
    let mut checks = Checks { index, findings, shares, offered, requests };
    for table in &TABLES {
        // Shares came with release 2023.1.
        if table.source == "shared_zones" && !source.schema.has_table(table.source) {
            continue;
        }
        let send = async |rows: Vec<Vec<Value>>| {
            findings.count(table.label, rows.len() as u64);
            let rows = TableRows { table: table.target, columns: table.columns, rows };
            output.send(Batch { other: Some(rows), ..Batch::default() }).await;
        };
        let sql = format!("SELECT {} FROM {} ORDER BY created_at, id", table.select, table.source);
        let (mut rows, mut kept) = (source.stream(table.source, &sql, &[]).await?, Vec::new());
        while let Some(mut row) = rows.next().await? {
            let values =
                table.columns.iter().map(|column| take(&mut row, column)).collect::<Result<_, _>>()?;
            let mut row = Values { columns: table.columns, values };
            if (table.keep)(&mut checks, &mut row) {
                kept.push(row.values);
            }
            if kept.len() == ROWS_PER_BATCH {
                send(std::mem::take(&mut kept)).await;
            }
        }
        send(kept).await;
    }
    Ok(())
}

fn take(row: &mut SourceRow, column: &str) -> Result<Value, MigrationError> {
    Ok(match column {
        "id" | "zone_id" | "request_id" => row.id_opt::<Uuid>(column)?.into(),
        "created_at" => row.time(column)?.into(),
        "description" | "message" => row.prose(column)?.into(),
        _ => row.value(column)?,
    })
}

/// A row for the target.
struct Values {
    columns: &'static [&'static str],
    values: Vec<Value>,
}

impl Values {
    fn get(&self, column: &str) -> Option<&Value> {
        self.values.get(self.columns.iter().position(|name| *name == column)?)
    }

    /// Empty for NULL.
    fn text(&self, column: &str) -> &str {
        if let Some(Value::Text(text)) = self.get(column) { text } else { "" }
    }

    /// Nil for NULL.
    fn id(&self, column: &str) -> Uuid {
        if let Some(Value::Uuid(id)) = self.get(column) { *id } else { Uuid::nil() }
    }

    fn set(&mut self, column: &str, text: &str) {
        if let Some((_, value)) = self.columns.iter().zip(&mut self.values).find(|(name, _)| **name == column)
        {
            *value = text.into();
        }
    }
}

/// What the checks know about the zones and about earlier rows.
struct Checks<'a> {
    index: &'a ZoneIndex,
    findings: &'a Findings<'a>,
    shares: HashSet<(Uuid, String)>,
    /// The zones with an active transfer request.
    offered: HashSet<Uuid>,
    requests: HashSet<Uuid>,
}

impl Checks<'_> {
    fn has_zone(&self, row: &Values) -> bool {
        self.index.contains(row.id("zone_id").into())
    }

    /// Returns `holds`. If it is false, warns that the row is left out.
    fn require(&self, holds: bool, kind: &str, row: &Values, reason: &str) -> bool {
        if !holds {
            self.findings.warn(format!("{kind} {}", row.id("id")), format!("left out: {reason}"));
        }
        holds
    }

    fn has_transfer_status(&self, kind: &str, row: &Values) -> bool {
        let status = row.text("status");
        self.require(
            TransferStatus::from_text(status).is_some(),
            kind,
            row,
            &format!("its status is {status}"),
        )
    }
}

fn share(checks: &mut Checks<'_>, row: &mut Values) -> bool {
    let is_first = checks.shares.insert((row.id("zone_id"), row.text("target_project_id").to_owned()));
    checks.has_zone(row)
        && checks.require(is_first, "share", row, "an older share has the same zone and target")
}

fn quota(checks: &mut Checks<'_>, row: &mut Values) -> bool {
    let resource = row.text("resource");
    let is_known = Resource::ALL.iter().any(|known| known.as_str() == resource);
    if !is_known {
        let subject = format!("quota {resource} of project {}", row.text("project_id"));
        checks.findings.warn(subject, "left out: there is no such resource");
    }
    is_known
}

fn blacklist_entry(checks: &mut Checks<'_>, row: &mut Values) -> bool {
    let is_valid = blacklist::is_pattern(row.text("pattern"));
    if !is_valid {
        let subject = format!("blacklist entry {}", row.text("pattern"));
        checks.findings.error(subject, "Ordain cannot compile this regular expression");
    }
    is_valid
}

fn transfer_request(checks: &mut Checks<'_>, row: &mut Values) -> bool {
    let kind = "transfer request";
    let is_only =
        row.text("status") != TransferStatus::Active.as_str() || checks.offered.insert(row.id("zone_id"));
    checks.has_zone(row)
        && checks.has_transfer_status(kind, row)
        && checks.require(is_only, kind, row, "its zone has an older active request")
        && checks.requests.insert(row.id("id"))
}

fn transfer_accept(checks: &mut Checks<'_>, row: &mut Values) -> bool {
    checks.has_zone(row)
        && checks.requests.contains(&row.id("request_id"))
        && checks.has_transfer_status("transfer accept", row)
}

fn task(checks: &mut Checks<'_>, row: &mut Values) -> bool {
    if row.text("status") == "DELETED"
        || !checks.require(!row.text("kind").is_empty(), "task", row, "it has no type")
    {
        return false;
    }
    // Designate does not store the file of an import, so nothing can finish it.
    if !matches!(TaskStatus::from_text(row.text("status")), Some(TaskStatus::Complete | TaskStatus::Error)) {
        checks.findings.warn(format!("task {}", row.id("id")), "is unfinished, and ends as ERROR");
        row.set("status", TaskStatus::Error.as_str());
        row.set("message", UNFINISHED);
    }
    true
}
