//! Looks up recordsets by id, without knowing their zone.
//!
//! Invariants: a recordset and its zone's attributes are read by one statement, so they are consistent.

use ordain_domain::ids::{ProjectId, RecordsetId};
use ordain_domain::zone::ZoneKind;
use ordain_domain::zone::recordset::Recordset;

use super::row::{self, COLUMNS, FROM};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::sql::Query;
use crate::value::Value;

/// A recordset with the zone attributes needed for an access check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Located {
    pub zone_owner: Option<ProjectId>,
    pub zone_kind: ZoneKind,
    pub set: Recordset,
}

/// Returns the existing recordsets among `ids`, regardless of project, in no particular order.
pub async fn locate(tx: &mut dyn Tx, ids: &[RecordsetId]) -> Result<Vec<Located>, StoreError> {
    let mut query = Query::new(&format!(
        "SELECT z.project_id AS zone_owner, z.kind AS zone_kind, {COLUMNS} FROM {FROM} AND r.id IN "
    ));
    query.bind_set(ids.iter().copied().map(Value::from).collect());
    tx.rows(query.sql, query.args).await?.into_iter().map(read).collect()
}

fn read(mut row: Row) -> Result<Located, StoreError> {
    Ok(Located {
        zone_owner: row.text_opt("zone_owner")?.map(ProjectId::new),
        zone_kind: row.parsed("zone_kind", ZoneKind::from_text)?,
        set: row::recordset(row)?,
    })
}
