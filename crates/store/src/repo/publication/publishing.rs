//! Loads everything needed to publish zones, in one round trip.
//!
//! Invariants: each zone stays locked until the transaction ends, and all other rows are read under that lock.

use std::collections::{HashMap, HashSet};

use ordain_domain::ids::{InstanceId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::serial_check::SerialCheck;
use ordain_runtime::telemetry::operation;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::{identity, recordsets, serial_checks, zones};
use crate::row::Row;
use crate::sql::Query;
use crate::value::{Value, args};

/// The publish context of a zone.
#[derive(Debug)]
pub struct PublishContext {
    pub zone: Zone,
    /// The worker that has an unexpired claim on the zone.
    pub holder: Option<InstanceId>,
    /// The pool's creation time and version, or `None` if the pool does not exist.
    pub pool: Option<(Timestamp, u64)>,
    pub soa: Option<Recordset>,
}

/// Whether a zone has a DNSSEC state, and whether it and its parent may delegate their children.
#[derive(Debug, Clone, Copy)]
pub struct Signing {
    pub own: bool,
    pub has_extra_ns: bool,
    /// The parent has a DNSSEC state or extra name servers.
    pub parent: bool,
}

/// The publish contexts of locked zones.
#[derive(Debug)]
pub struct Loaded {
    pub zones: Vec<(PublishContext, Signing, SerialCheck)>,
    /// The database was restored and that has not been recorded yet, so every zone is due for its check.
    pub is_restored: bool,
    /// When each zone's last claim ends or has ended.
    pub claim_ends: HashMap<ZoneId, Timestamp>,
    /// The zones whose default TTL is not the published one.
    pub new_ttls: HashSet<ZoneId>,
}

/// Locks zones and loads their publish contexts.
pub async fn load(
    tx: &mut dyn Tx,
    ids: &[ZoneId],
    skip_locked: bool,
    now: Timestamp,
) -> Result<Loaded, StoreError> {
    let lock = if skip_locked { tx.dialect().for_update_if_free() } else { tx.dialect().for_update() };
    tx.expect_few();
    // Each new connection plans this for each size of the list, and the time for that grows steeply with the number of
    // joins. So a table that gives only a flag is read by a subquery.
    let mut related = Query::new(&format!(
        "SELECT z.id AS seen_id, c.worker, c.expires_at AS claim_end, z.published_ttl <> z.ttl AS has_new_ttl, \
         p.created_at AS pool_created_at, p.version AS pool_version, \
         (SELECT 1 FROM dnssec_zones d WHERE d.zone_id = z.id) IS NOT NULL AS signed, \
         (SELECT 1 FROM zone_extra_ns x WHERE x.zone_id = z.id) IS NOT NULL AS has_extra_ns, \
         (SELECT 1 FROM dnssec_zones e WHERE e.zone_id = z.parent_id) IS NOT NULL \
         OR (SELECT 1 FROM zone_extra_ns y WHERE y.zone_id = z.parent_id) IS NOT NULL AS parent_delegates, \
         {}, {} FROM zones z {} LEFT JOIN zone_claims c ON c.zone_id = z.id",
        recordsets::COLUMNS,
        serial_checks::COLUMNS,
        serial_checks::JOINS,
    ));
    related.push(
        " LEFT JOIN pools p ON p.id = z.pool_id \
         LEFT JOIN recordsets r ON r.zone_id = z.id AND r.name_key = z.name_key AND r.kind = 'SOA' WHERE z.id IN ",
    );
    related.bind_set(ids.iter().copied().map(Value::from).collect());
    let queries = vec![
        zones::lock_all_query(lock, ids),
        (related.sql.into(), related.args),
        identity::query(tx.dialect()),
    ];
    let mut results = tx.query_all(queries).await?.into_iter();
    let (locked, related) = (results.next().unwrap_or_default(), results.next().unwrap_or_default());
    let is_restored = identity::read(results.next().unwrap_or_default())?.is_restored();
    let related = related.into_iter().map(|mut row| Ok((row.id("seen_id")?, row)));
    let mut related = related.collect::<Result<HashMap<ZoneId, Row>, StoreError>>()?;
    let (mut claim_ends, mut new_ttls) = (HashMap::new(), HashSet::new());
    let context = |row| {
        let zone = zones::read(row)?;
        // The caller is a service, so only the zone shows whose work this is.
        operation::add_project(zone.project_id.as_ref());
        let mut related = related.remove(&zone.id).ok_or_else(|| StoreError::corrupt("id", "no row"))?;
        let signing = Signing {
            own: related.bool("signed")?,
            has_extra_ns: related.bool("has_extra_ns")?,
            parent: related.bool("parent_delegates")?,
        };
        let mut check = serial_checks::read(&zone, &mut related)?;
        check.is_due |= is_restored;
        let claim_end = related.time_opt("claim_end")?;
        claim_ends.extend(claim_end.map(|end| (zone.id, end)));
        new_ttls.extend(related.bool("has_new_ttl")?.then_some(zone.id));
        let holder = related.id_opt("worker")?.filter(|_| claim_end > Some(now));
        Ok((PublishContext::read(zone, holder, related)?, signing, check))
    };
    let zones = locked.into_iter().map(context).collect::<Result<_, StoreError>>()?;
    Ok(Loaded { zones, is_restored, claim_ends, new_ttls })
}

/// Returns a zone's newest generation and its published one.
pub async fn generations(
    tx: &mut dyn Tx,
    id: ZoneId,
) -> Result<Option<(Generation, Generation)>, StoreError> {
    tx.expect_one();
    let sql = "SELECT generation, published_generation FROM zones \
               WHERE id = $1 AND deleted = '0' AND action <> 'DELETE'";
    let Some(mut row) = tx.row(sql, args![id]).await? else { return Ok(None) };
    Ok(Some((row.generation("generation")?, row.generation("published_generation")?)))
}

impl PublishContext {
    fn read(zone: Zone, holder: Option<InstanceId>, mut related: Row) -> Result<Self, StoreError> {
        let pool = match related.time_opt("pool_created_at")? {
            Some(created_at) => Some((created_at, related.number("pool_version")?)),
            None => None,
        };
        let soa = if related.is_null("id")? { None } else { Some(recordsets::read(related)?) };
        Ok(Self { zone, holder, pool, soa })
    }
}
