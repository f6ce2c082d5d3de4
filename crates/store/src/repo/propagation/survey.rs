//! Reads the pools with sample zones and keys, for trying their servers.

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{TsigKeyId, ZoneId};
use ordain_domain::pool::Pool;
use ordain_domain::pool::survey::{PoolSurvey, SampleZone};

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::admin::tsig_keys;
use crate::repo::published::WITHHELD;
use crate::repo::{catalogs, pools};
use crate::value::args;

pub async fn all(tx: &mut dyn Tx) -> Result<Vec<PoolSurvey>, StoreError> {
    let mut surveys = Vec::new();
    for pool in pools::list(tx).await? {
        surveys.push(of_pool(tx, pool).await?);
    }
    Ok(surveys)
}

async fn of_pool(tx: &mut dyn Tx, pool: Pool) -> Result<PoolSurvey, StoreError> {
    let (mut samples, mut first) = (Vec::new(), None::<ZoneId>);
    for status in ["ACTIVE", "ERROR", "PENDING"] {
        // `name <> ''` is the condition of the index by status.
        let sql = format!(
            "SELECT id, name, serial FROM zones WHERE pool_id = $1 AND status = '{status}' AND deleted = '0' \
             AND name <> '' AND kind <> 'CATALOG' AND NOT {WITHHELD} ORDER BY id LIMIT 1"
        );
        let Some(mut row) = tx.row(sql, args![pool.id]).await? else { continue };
        first = first.or(Some(row.id("id")?));
        let (name, serial) = (row.name("name")?, Serial::new(row.number("serial")?));
        samples.push(SampleZone { name, serial, is_pending: status == "PENDING" });
    }
    let sql = "SELECT id FROM tsig_keys WHERE (scope = 'POOL' AND resource_id = $1) \
               OR (scope = 'ZONE' AND resource_id = $2) ORDER BY scope, id LIMIT 1";
    let key = tx.row(sql, args![pool.id, first]).await?;
    let transfer_key = key.map(|mut row| row.id::<TsigKeyId>("id")).transpose()?;
    let mut keys = Vec::new();
    let wanted: Vec<_> = pool.nameservers.iter().filter_map(|server| server.tsigkey_id).collect();
    for id in wanted.into_iter().chain(transfer_key) {
        match tsig_keys::get(tx, id).await {
            Err(StoreError::Corrupt { .. }) => {}
            key => keys.extend(key?),
        }
    }
    let has_catalog = catalogs::of_pool(tx, pool.id).await?.is_some();
    Ok(PoolSurvey { pool, has_catalog, samples, transfer_key, keys })
}
