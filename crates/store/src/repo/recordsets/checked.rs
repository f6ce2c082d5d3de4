//! Reads what the [zone checker](ordain_domain::zone::check) asks for.
//!
//! Invariant: the work of each statement is bounded by its arguments, and not by the size of the zone.

use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::check::Stored;
use ordain_domain::zone::check::neighbours::Neighbour;
use ordain_domain::zone::{Zone, ZoneKind};

use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::sql::Query;
use crate::value::Value;

/// Maximum names per statement.
const BATCH_SIZE: usize = 512;

pub(super) fn stored(mut row: Row) -> Result<Stored, StoreError> {
    Ok(Stored { name: row.name("name")?, kind: row.record_type("kind")?, records: row.json("records")? })
}

/// The recordsets that have records at `names`, and those of the names at which a hosted child zone starts. The
/// addresses of an ALIAS, whose type is stored as `TYPE240`, are left out, because they go when it does.
pub async fn at_names(
    tx: &mut dyn Tx,
    zone: ZoneId,
    names: &[Name],
) -> Result<(Vec<Stored>, Vec<Name>), StoreError> {
    let (mut sets, mut children) = (Vec::new(), Vec::new());
    for names in names.chunks(BATCH_SIZE) {
        let mut own = Query::new(
            "SELECT r.name, r.kind, CASE WHEN r.kind IN ('A', 'AAAA', 'CNAME', 'MX', 'NS', 'TXT', 'TYPE240') \
             THEN r.records ELSE '[]' END AS records \
             FROM ",
        );
        own.recordsets_at(tx.dialect(), zone, names.iter().map(Name::key)).push(
            " WHERE r.records <> '[]' AND NOT (r.managed AND r.kind IN ('A', 'AAAA', 'PTR') AND EXISTS \
             (SELECT 1 FROM aliases a WHERE a.name_key = r.name_key AND a.zone_id = r.zone_id))",
        );
        let mut below = Query::new("SELECT name FROM zones WHERE deleted = '0' AND parent_id = ");
        below
            .bind(zone)
            .push(" AND name_key IN ")
            .bind_set(names.iter().map(|name| Value::from(name.key())).collect());
        let queries = vec![(own.sql.into(), own.args), (below.sql.into(), below.args)];
        let mut results = tx.query_all(queries).await?.into_iter();
        for row in results.next().unwrap_or_default() {
            sets.push(stored(row)?);
        }
        for mut row in results.next().unwrap_or_default() {
            children.push(row.name("name")?);
        }
    }
    Ok((sets, children))
}

/// The zones with one of these names that have the project and the pool of `zone`.
pub async fn neighbours(
    tx: &mut dyn Tx,
    zone: &Zone,
    names: &[Name],
) -> Result<Vec<(Name, Neighbour)>, StoreError> {
    let mut found = Vec::new();
    for names in names.chunks(BATCH_SIZE) {
        // `name <> ''` selects the index on project and name.
        let mut query = Query::new("SELECT id, name, kind FROM zones WHERE deleted = '0' AND name <> ''");
        query.push(" AND project_id = ").bind(zone.project_id.as_ref());
        query.push(" AND pool_id = ").bind(zone.pool_id);
        query.push(" AND name_key IN ").bind_set(names.iter().map(|name| Value::from(name.key())).collect());
        for mut row in tx.rows(query.sql, query.args).await? {
            let is_primary = row.text("kind")? == ZoneKind::Primary.as_str();
            found.push((row.name("name")?, Neighbour { id: row.id("id")?, is_primary }));
        }
    }
    Ok(found)
}
