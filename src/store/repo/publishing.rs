//! All that publishing zones is decided on, in one look.
//!
//! Invariants: each zone is held from the look until the transaction ends, and everything else is as it is under that hold.

use std::collections::HashMap;

use super::{recordsets, zones};
use crate::domain::ids::{InstanceId, ZoneId};
use crate::domain::time::Timestamp;
use crate::domain::zone::Zone;
use crate::domain::zone::recordset::Recordset;
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::row::Row;
use crate::store::sql::Query;
use crate::store::value::Value;

/// What is there.
#[derive(Debug)]
pub struct Sight {
    /// The zone.
    pub zone: Zone,
    /// The worker whose claim of the zone has not expired.
    pub holder: Option<InstanceId>,
    /// When its pool was created, and the pool's version; `None` if there is no such pool.
    pub pool: Option<(Timestamp, u64)>,
    /// Its SOA set.
    pub soa: Option<Recordset>,
}

/// Takes hold of a zone and looks at it; `None` if there is no such zone.
///
/// # Errors
/// If the database fails.
pub async fn sight(tx: &mut dyn Tx, zone: ZoneId, now: Timestamp) -> Result<Option<Sight>, StoreError> {
    let lock = tx.dialect().for_update();
    Ok(sights(tx, lock, &[zone], now).await?.pop())
}

/// The same of those zones that are there and that nobody else holds.
///
/// # Errors
/// If the database fails.
pub async fn free_sights(
    tx: &mut dyn Tx,
    zones: &[ZoneId],
    now: Timestamp,
) -> Result<Vec<Sight>, StoreError> {
    let lock = tx.dialect().for_update_if_free();
    sights(tx, lock, zones, now).await
}

async fn sights(
    tx: &mut dyn Tx,
    lock: &str,
    ids: &[ZoneId],
    now: Timestamp,
) -> Result<Vec<Sight>, StoreError> {
    tx.expect_few();
    let mut around = Query::new(&format!(
        "SELECT z.id AS seen_id, c.worker, p.created_at AS pool_created_at, p.version AS pool_version, {} FROM zones z \
         LEFT JOIN zone_claims c ON c.zone_id = z.id AND c.expires_at > ",
        recordsets::COLUMNS
    ));
    around.bind(now).push(
        " LEFT JOIN pools p ON p.id = z.pool_id \
         LEFT JOIN recordsets r ON r.zone_id = z.id AND r.name_key = z.name_key AND r.kind = 'SOA' WHERE z.id IN ",
    );
    around.bind_set(ids.iter().copied().map(Value::from).collect());
    let queries = vec![zones::lock_all_query(lock, ids), (around.sql.into(), around.args)];
    let mut answers = tx.query_all(queries).await?.into_iter();
    let (locked, around) = (answers.next().unwrap_or_default(), answers.next().unwrap_or_default());
    let around = around.into_iter().map(|mut row| Ok((row.id("seen_id")?, row)));
    let mut around = around.collect::<Result<HashMap<ZoneId, Row>, StoreError>>()?;
    let sight = |row| {
        let zone = zones::read(row)?;
        let around = around.remove(&zone.id).ok_or_else(|| StoreError::corrupt("id", "no row"))?;
        Sight::read(zone, around)
    };
    locked.into_iter().map(sight).collect()
}

impl Sight {
    fn read(zone: Zone, mut around: Row) -> Result<Self, StoreError> {
        let holder = around.id_opt("worker")?;
        let pool = match around.time_opt("pool_created_at")? {
            Some(created_at) => Some((created_at, around.number("pool_version")?)),
            None => None,
        };
        let soa = if around.is_null("id")? { None } else { Some(recordsets::read(around)?) };
        Ok(Self { zone, holder, pool, soa })
    }
}
