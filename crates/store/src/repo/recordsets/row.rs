//! The columns of a recordset.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::status::{Action, Progress, Status};

use crate::driver::Dialect;
use crate::error::StoreError;
use crate::row::Row;
use crate::sql::Query;
use crate::table::{Table, columns, statement};

/// The FROM clause for [`COLUMNS`], excluding deleted zones.
pub(in crate::repo) const FROM: &str = "recordsets r JOIN zones z ON z.id = r.zone_id WHERE z.deleted = '0'";

/// Selects the [`COLUMNS`] of a live zone's recordsets at these name keys.
pub(in crate::repo) fn select_at(
    dialect: Dialect,
    zone: ZoneId,
    keys: impl IntoIterator<Item = String>,
) -> Query {
    let mut query = Query::new(&format!("SELECT {COLUMNS} FROM "));
    query
        .recordsets_at(dialect, zone, keys)
        .push(" JOIN zones z ON z.id = r.zone_id WHERE z.deleted = '0' AND z.id = $1");
    query
}

columns! {
    Recordset in "recordsets" as "r", versioned "recordset";
    fixed { name, kind, version, created_at, updated_at }
    mutable { project_id, ttl, description, records, managed, source, generation, change }
    inserted(set) { zone_id = set.zone_id, name_key = set.name.key() }
    given { zone_id: ZoneId, zone_name: Name, action: Action, status: Status }
}

/// The columns that [`recordset`] decodes.
pub(in crate::repo) const COLUMNS: &str =
    statement!("z.propagated_generation, z.failed_generation, r.zone_id, z.name AS zone_name, ", OWN_COLUMNS);

/// The columns that [`of_zone`] decodes. They need no join.
pub(super) const OWN_COLUMNS: &str = Recordset::COLUMNS;

/// SQL equivalent of the status that [`Progress::of_recordset`] derives.
pub(super) fn status(propagated: &str, failed: &str) -> String {
    format!(
        "CASE WHEN r.records = '[]' OR r.generation <= {propagated} THEN 'ACTIVE' \
         WHEN r.generation <= {failed} THEN 'ERROR' ELSE 'PENDING' END"
    )
}

/// A recordset's key and sort position within its zone: the lowercase name, then the type.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RecordsetKey {
    pub(in crate::repo) name_key: String,
    pub(in crate::repo) kind: String,
}

impl RecordsetKey {
    #[must_use]
    pub fn of(name: &Name, kind: RecordType) -> Self {
        Self { name_key: name.key(), kind: kind.stored_name() }
    }
}

impl From<&Recordset> for RecordsetKey {
    fn from(set: &Recordset) -> Self {
        Self { name_key: set.name.key(), kind: set.kind.stored_name() }
    }
}

/// Decodes a row of [`COLUMNS`].
pub(in crate::repo) fn recordset(mut row: Row) -> Result<Recordset, StoreError> {
    // A recordset's status depends only on these two generations of the zone.
    let progress = Progress {
        propagated: row.generation("propagated_generation")?,
        failed: row.generation("failed_generation")?,
        ..Progress::created()
    };
    let zone_id = row.id("zone_id")?;
    let zone_name = row.name("zone_name")?;
    read(row, zone_id, zone_name, progress)
}

/// Decodes a row of [`OWN_COLUMNS`] that belongs to `zone`.
pub(super) fn of_zone(row: Row, zone: &Zone) -> Result<Recordset, StoreError> {
    read(row, zone.id, zone.name.clone(), zone.progress)
}

fn read(mut row: Row, zone_id: ZoneId, zone_name: Name, progress: Progress) -> Result<Recordset, StoreError> {
    let mut set = Recordset::decode(&mut row, (zone_id, zone_name, Action::None, Status::Active))?;
    (set.action, set.status) = progress.of_recordset(set.generation, set.change, !set.records.is_empty());
    Ok(set)
}
