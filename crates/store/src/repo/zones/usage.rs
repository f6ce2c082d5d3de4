//! What a project's zones use of its quotas. Each statement reads all of the project's zone rows.

use ordain_domain::ids::ProjectId;
use ordain_domain::tenancy::quota::{Usage, ZoneUsage};

use crate::driver::Tx;
use crate::error::StoreError;
use crate::value::args;

/// The quotas on a zone's content do not limit what a secondary zone transfers.
const PRIMARY: &str = " AND z.kind = 'PRIMARY'";

pub async fn of_project(tx: &mut dyn Tx, project: &ProjectId) -> Result<Usage, StoreError> {
    Ok(Usage {
        zones: super::count_for_project(tx, project, u32::MAX).await?,
        recordsets: largest(tx, project, "recordset_count", PRIMARY).await?,
        records: largest(tx, project, "record_count", PRIMARY).await?,
        export: largest(tx, project, "recordset_count", "").await?,
    })
}

async fn largest(
    tx: &mut dyn Tx,
    project: &ProjectId,
    column: &str,
    condition: &str,
) -> Result<Option<ZoneUsage>, StoreError> {
    let sql = format!(
        "SELECT z.id, z.name, z.{column} AS used FROM zones z WHERE z.deleted = '0' AND z.project_id = $1{condition} \
         ORDER BY z.{column} DESC, z.name_key LIMIT 1"
    );
    let Some(mut row) = tx.row(sql, args![project]).await? else { return Ok(None) };
    Ok(Some(ZoneUsage { id: row.id("id")?, name: row.name("name")?, used: row.number("used")? }))
}
