//! Remembers the [TTLs that zones have lowered](ordain_domain::dnssec::lowered_ttl), whether they are signed or not.
//!
//! Invariants:
//! - A change that lowers no such TTL costs no statement.
//! - A TTL starts to run out only once all name servers of the pool have the change, because a server that lags goes
//!   on answering with it.

use std::time::Duration;

use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dnssec::schedule::MAX_CACHE_SECONDS;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::value::args;

/// Records that the newest generation of a locked zone has taken `ttl` away.
pub async fn remember(tx: &mut dyn Tx, zone: &Zone, ttl: Option<Ttl>) -> Result<(), StoreError> {
    let Some(ttl) = ttl else { return Ok(()) };
    let sql = "INSERT INTO lowered_ttls (zone_id, ttl, generation, cached_until) VALUES ($1, $2, $3, 0) \
               ON CONFLICT (zone_id) DO UPDATE SET generation = excluded.generation, \
               ttl = CASE WHEN excluded.ttl > lowered_ttls.ttl THEN excluded.ttl ELSE lowered_ttls.ttl END";
    tx.defer(sql, args![zone.id, ttl.seconds().min(MAX_CACHE_SECONDS), zone.progress.generation]).await
}

/// The seconds for which caches may still use a lowered TTL, if all name servers have the zone's changes at `now`.
pub async fn remaining(tx: &mut dyn Tx, zone: ZoneId, now: Timestamp) -> Result<u32, StoreError> {
    let sql = "SELECT ttl, cached_until FROM lowered_ttls WHERE zone_id = $1";
    let Some(mut row) = tx.row(sql, args![zone]).await? else { return Ok(0) };
    let left = row.time("cached_until")?.since(now).as_micros().div_ceil(Duration::from_secs(1).as_micros());
    // A clock that was ahead may have written the time.
    let left = u32::try_from(left).unwrap_or(u32::MAX).min(MAX_CACHE_SECONDS);
    Ok(left.max(row.number("ttl")?))
}

/// Starts the time of the TTLs that no name server gives out any longer, for up to `limit` zones, and forgets those
/// that have run out. Skips the rows that a writer has locked.
pub async fn age(tx: &mut dyn Tx, now: Timestamp, limit: u32) -> Result<(), StoreError> {
    // The locking clause names the alias z.
    let lock = tx.dialect().for_update_if_free();
    let start = format!(
        "UPDATE lowered_ttls SET ttl = 0, \
         cached_until = CASE WHEN cached_until > $1 + ttl * 1000000 THEN cached_until ELSE $1 + ttl * 1000000 END \
         WHERE zone_id IN (SELECT z.zone_id FROM lowered_ttls z CROSS JOIN zones o \
         WHERE o.id = z.zone_id AND z.ttl > 0 AND z.generation <= o.propagated_generation \
         AND NOT EXISTS (SELECT 1 FROM nameserver_states s JOIN pool_nameservers n ON n.id = s.nameserver_id \
         WHERE s.zone_id = o.id AND n.pool_id = o.pool_id AND (s.serial IS NULL OR s.serial <> o.serial)) \
         LIMIT $2{lock})"
    );
    tx.run(start, args![now, limit]).await?;
    let forget = format!(
        "DELETE FROM lowered_ttls WHERE zone_id IN \
         (SELECT z.zone_id FROM lowered_ttls z WHERE z.ttl = 0 AND z.cached_until <= $1 LIMIT $2{lock})"
    );
    tx.run(forget, args![now, limit]).await.map(drop)
}
