//! The API representation of the rows that a merge has found in its text, and of a user's corrections to them.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::zonefile::Finding;
use ordain_domain::zone::file_plan::Plan;
use ordain_domain::zone::file_plan::edits::snippet::{self, Correction, Fields, Input, Role, Table};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Replaces the row that starts in `line`. The fields are written as in a table.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "RowCorrection")]
pub(super) struct CorrectionBody {
    line: u32,
    /// With true, the row is left out.
    #[serde(default)]
    omit: bool,
    #[serde(default)]
    name: String,
    #[serde(default, rename = "type")]
    kind: String,
    #[serde(default)]
    ttl: String,
    #[serde(default)]
    value: String,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "PastedRows")]
pub(super) struct RowsView {
    /// A directive such as `$GENERATE` has no row.
    rows: Vec<RowView>,
    /// Warnings for a client to show if it merges the same text into other zones too.
    warnings_if_shared: Vec<String>,
    /// Only if the columns were not recognized. Send the same text again, with `columns`.
    #[serde(skip_serializing_if = "Option::is_none")]
    table: Option<TableView>,
}

/// The cells of a text. Each list has one item for each column.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "PastedTable")]
struct TableView {
    /// A title is empty if the column has none.
    titles: Vec<String>,
    /// A suggestion for the request's `columns`, with null where the user must decide.
    columns: Vec<Option<Role>>,
    rows: Vec<CellsView>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "PastedCells")]
struct CellsView {
    line: u32,
    cells: Vec<String>,
}

/// A record as it is written, with any placeholder for the zone. A part that is missing or unknown is empty.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "PastedRow")]
struct RowView {
    /// The row's first line.
    line: u32,
    name: String,
    #[serde(rename = "type")]
    kind: String,
    ttl: String,
    /// It starts with any priority, weight and port.
    value: String,
    /// The plan's errors for this line.
    errors: Vec<String>,
}

impl From<CorrectionBody> for Correction {
    fn from(CorrectionBody { line, omit, name, kind, ttl, value }: CorrectionBody) -> Self {
        Self { line, fields: (!omit).then_some(Fields { name, kind, ttl, value }) }
    }
}

impl From<Table> for TableView {
    fn from(Table { titles, roles, rows }: Table) -> Self {
        let rows = rows.into_iter().map(|(line, cells)| CellsView { line, cells });
        Self { titles, columns: roles, rows: rows.collect() }
    }
}

impl RowsView {
    pub(super) fn of(input: Input<'_>, zone: &Name, plan: &Result<Plan<'_>, Vec<Finding>>) -> Self {
        let differences = plan.as_ref().map(|plan| plan.differences.as_slice()).unwrap_or_default();
        let errors = plan.as_ref().err().map(Vec::as_slice).unwrap_or_default();
        let understood = snippet::understand(input, zone, |name, kind| {
            differences.iter().any(|one| one.kind == kind && one.name == *name)
        });
        let rows = understood.rows.into_iter().map(|(line, Fields { name, kind, ttl, value })| {
            let errors = errors.iter().filter(|error| error.line == Some(line));
            RowView {
                line,
                name,
                kind,
                ttl,
                value,
                errors: errors.map(|error| error.message.clone()).collect(),
            }
        });
        let warnings = understood.if_shared.listed().iter().map(|warning| warning.message.clone());
        Self {
            rows: rows.collect(),
            warnings_if_shared: warnings.collect(),
            table: understood.table.map(TableView::from),
        }
    }
}
