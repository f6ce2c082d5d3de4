//! The plan that the API computes for a zone file or an edit, and its description.
//!
//! Invariant: every field but `pasted` and those of an undo is required. The plan decides whether a zone is created, changed or left alone,
//! and whether the change needs `--force`, so no default would be safe.

use std::path::Path;

use ordain_domain::dns::zonefile::Finding;
use ordain_domain::zone::file_plan::edits::snippet::Role;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::cli::client::api::reply::nullable;
use crate::cli::client::api::resources::{Altered, Records, ServerFindings};
use crate::cli::client::zone_files::local::Remarks;

#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct Plan {
    /// Null if the caller has no such zone.
    #[serde(deserialize_with = "nullable")]
    pub(in crate::cli::client) zone_id: Option<String>,
    /// Null if nothing names the zone, which is one of the plan's errors.
    #[serde(deserialize_with = "nullable")]
    pub(in crate::cli::client) zone_name: Option<String>,
    pub(in crate::cli::client) summary: Summary,
    pub(in crate::cli::client) mass_deletion: bool,
    /// In the order of the change set's items.
    pub(in crate::cli::client) differences: Vec<Difference>,
    /// Null if nothing differs, if there are errors, or if there is no zone. It is sent back as it is.
    #[serde(deserialize_with = "nullable")]
    pub(in crate::cli::client) changeset: Option<Map<String, Value>>,
    errors: Vec<Finding>,
    total_errors: usize,
    warnings: Vec<Finding>,
    total_warnings: usize,
    notes: Vec<Finding>,
    total_notes: usize,
    /// Present only if an undo changes the zone's TTL.
    zone_ttl: Option<Altered<u32>>,
    /// Only a merge has it. It decides nothing.
    pasted: Option<Pasted>,
}

#[derive(Debug, Deserialize)]
struct Pasted {
    warnings_if_shared: Vec<String>,
    /// Only a text whose columns were not recognized has it.
    table: Option<Table>,
}

#[derive(Debug, Deserialize)]
struct Table {
    /// The suggested roles. They are only printed, so a role of a later release is no error.
    columns: Vec<Option<String>>,
    rows: Vec<Cells>,
}

#[derive(Debug, Deserialize)]
struct Cells {
    line: u32,
    cells: Vec<String>,
}

/// Numbers of recordsets.
#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct Summary {
    pub(in crate::cli::client) delete: u64,
    replace: u64,
    create: u64,
    unchanged: u64,
    left_alone: u64,
}

#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct Difference {
    pub(in crate::cli::client) op: String,
    pub(in crate::cli::client) name: String,
    #[serde(rename = "type")]
    pub(in crate::cli::client) kind: String,
    /// The file's line for each new record.
    pub(in crate::cli::client) lines: Vec<u32>,
    #[serde(flatten)]
    sides: Sides,
}

/// A recordset before and after a change.
#[derive(Debug, Deserialize)]
pub(super) struct Sides {
    #[serde(deserialize_with = "nullable")]
    old: Option<Records>,
    #[serde(deserialize_with = "nullable")]
    new: Option<Records>,
    /// Present only if it changes.
    description: Option<Altered<Option<String>>>,
}

impl Plan {
    pub(in crate::cli::client) fn notes(&self) -> ServerFindings<'_> {
        ServerFindings { listed: &self.notes, total: self.total_notes }
    }

    /// The errors, and then the warnings.
    pub(in crate::cli::client) fn findings(&self) -> [ServerFindings<'_>; 2] {
        [
            ServerFindings { listed: &self.errors, total: self.total_errors },
            ServerFindings { listed: &self.warnings, total: self.total_warnings },
        ]
    }

    /// The further warnings of a merge into several zones.
    pub(in crate::cli::client) fn warnings_if_shared(&self) -> Vec<String> {
        self.pasted.as_ref().map(|pasted| pasted.warnings_if_shared.clone()).unwrap_or_default()
    }

    /// Shows the first row's cells and the use of `--columns`, if a merge has not recognized its columns.
    pub(in crate::cli::client) fn advice_on_columns(&self) -> Option<String> {
        let Table { columns, rows } = self.pasted.as_ref()?.table.as_ref()?;
        let Cells { line, cells } = rows.first()?;
        let cells = Vec::from_iter(cells.iter().map(|cell| format!("'{cell}'"))).join(", ");
        let roles = Vec::from_iter(columns.iter().map(|role| role.as_deref().unwrap_or("ROLE"))).join(",");
        Some(format!(
            "the cells of line {line} are {cells}; add --columns {roles} with one of these for each: {}",
            Role::list()
        ))
    }

    pub(in crate::cli::client) fn diff(&self) -> Vec<String> {
        let sets = self.differences.iter().flat_map(|one| one.sides.diff(&one.name, &one.kind));
        self.zone_ttl.iter().map(ttl_line).chain(sets).collect()
    }

    /// The plan as lines of a diff, followed by its findings. Empty if there is nothing to say.
    pub(in crate::cli::client) fn describe(&self, file: &Path, remarks: &Remarks) -> Vec<String> {
        let mut lines = self.diff();
        lines.extend(remarks.lines());
        if !lines.is_empty() {
            let zone = self.zone_name.as_deref().unwrap_or_default();
            lines.insert(0, format!("{}: {zone}", file.display()).trim_end().to_owned());
        }
        lines
    }
}

pub(in crate::cli::client) fn ttl_line(Altered { old, new }: &Altered<u32>) -> String {
    format!("~ the zone's TTL, from {old} to {new}")
}

impl Sides {
    /// One line for each record, which starts with `-` if it goes and with `+` if it comes. A line that starts with `~`
    /// has the description.
    pub(super) fn diff(&self, name: &str, kind: &str) -> Vec<String> {
        let record_lines = |side: &Records| -> Vec<String> {
            let ttl = side.ttl.map(|ttl| format!(" {ttl}")).unwrap_or_default();
            if side.records.is_empty() {
                return vec![format!("{name}{ttl} {kind}, which has no records")];
            }
            side.records.iter().map(|data| format!("{name}{ttl} {kind} {data}")).collect()
        };
        let old = self.old.as_ref().map(record_lines).unwrap_or_default();
        let new = self.new.as_ref().map(record_lines).unwrap_or_default();
        let gone = old.iter().filter(|record| !new.contains(record)).map(|record| format!("- {record}"));
        let present =
            new.iter().map(|record| format!("{} {record}", if old.contains(record) { ' ' } else { '+' }));
        let shown = |text: Option<&str>| text.map_or_else(|| "none".to_owned(), |text| format!("\"{text}\""));
        let description = self.description.iter().map(|Altered { old, new }| {
            format!(
                "~ {name} {kind} description, from {} to {}",
                shown(old.as_deref()),
                shown(new.as_deref())
            )
        });
        gone.chain(present).chain(description).collect()
    }
}

impl Summary {
    /// The numbers that are not 0, as in "2 deleted, 1 created".
    pub(in crate::cli::client) fn describe(&self) -> String {
        let counts = [
            (self.delete, "deleted"),
            (self.replace, "replaced"),
            (self.create, "created"),
            (self.unchanged, "unchanged"),
            (self.left_alone, "left alone"),
        ];
        let counts = counts.into_iter().filter(|(count, _)| *count > 0);
        counts.map(|(count, word)| format!("{count} {word}")).collect::<Vec<_>>().join(", ")
    }
}
