//! The name servers that zones add to their pool's.
//!
//! Invariant: a row changes only under the lock of its zone, and exists only while it has names.

use ordain_domain::ids::ZoneId;
use ordain_domain::zone::extra_ns::ExtraNs;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::value::{args, json};

pub async fn get(tx: &mut dyn Tx, zone: ZoneId) -> Result<ExtraNs, StoreError> {
    let sql = "SELECT hosts, old_copies_until FROM zone_extra_ns WHERE zone_id = $1";
    let Some(mut row) = tx.row(sql, args![zone]).await? else { return Ok(ExtraNs::default()) };
    Ok(ExtraNs { hosts: row.json("hosts")?, old_copies_until: row.time("old_copies_until")? })
}

pub async fn put(tx: &mut dyn Tx, zone: ZoneId, extra: &ExtraNs) -> Result<(), StoreError> {
    if extra.hosts.is_empty() {
        return tx.run("DELETE FROM zone_extra_ns WHERE zone_id = $1", args![zone]).await.map(drop);
    }
    let sql = "INSERT INTO zone_extra_ns (zone_id, hosts, old_copies_until) VALUES ($1, $2, $3) \
               ON CONFLICT (zone_id) DO UPDATE SET hosts = excluded.hosts, \
               old_copies_until = excluded.old_copies_until";
    let row = args![zone, json(&extra.hosts)?, extra.old_copies_until];
    tx.run(sql, row).await.map(drop)
}
