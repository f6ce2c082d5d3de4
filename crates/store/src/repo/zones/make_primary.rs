//! The statements that turn a secondary zone into a primary one. The zone must be locked.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::sql::Query;
use crate::value::args;

/// Changes the zone's type, and removes what only a secondary zone has. The caller saves the zone's other fields.
pub async fn change_kind(tx: &mut dyn Tx, zone: ZoneId) -> Result<(), StoreError> {
    for sql in [
        "UPDATE zones SET kind = 'PRIMARY' WHERE id = $1",
        "DELETE FROM zone_refreshes WHERE zone_id = $1",
        "DELETE FROM zone_master_keys WHERE zone_id = $1",
    ] {
        tx.run(sql, args![zone]).await?;
    }
    Ok(())
}

/// Marks the transferred changes as changes of the owner's recordsets. They have no author, so a rollback would take
/// them for managed ones and leave them out. That stays right for the SOA record and for the master's signatures.
pub async fn adopt_history(tx: &mut dyn Tx, zone: ZoneId) -> Result<(), StoreError> {
    let mut query = Query::new("UPDATE zone_journal SET managed = FALSE WHERE zone_id = ");
    query.bind(zone).push(" AND managed IS NULL AND user_id IS NULL AND project_id IS NULL AND kind NOT IN ");
    query.bind_list(signing_types().chain([RecordType::Soa]));
    tx.run(query.sql, query.args).await.map(drop)
}

/// Deletes the master's signatures and keys in the zone's newest generation, whose journal has at most its author so
/// far. Readers of the published version find them in the journal. They can be many, so they stay in the database.
pub async fn delete_signing_data(tx: &mut dyn Tx, zone: &Zone, now: Timestamp) -> Result<(), StoreError> {
    let mut journal = Query::new(
        "INSERT INTO zone_journal (zone_id, generation, seq, name, kind, before_ttl, before_records, managed, at) \
         SELECT zone_id, CAST(",
    );
    journal.bind(zone.progress.generation);
    journal.push(
        " AS BIGINT), ROW_NUMBER() OVER (ORDER BY name_key, kind), name, kind, ttl, records, TRUE, CAST(",
    );
    journal.bind(now).push(" AS BIGINT)");
    for mut query in [journal, Query::new("DELETE")] {
        query.push(" FROM recordsets WHERE zone_id = ").bind(zone.id);
        query.push(" AND kind IN ").bind_list(signing_types());
        tx.run(query.sql, query.args).await?;
    }
    Ok(())
}

fn signing_types() -> impl Iterator<Item = RecordType> {
    (0..=u16::MAX).map(RecordType::from_number).filter(|kind| kind.is_signing_data())
}
