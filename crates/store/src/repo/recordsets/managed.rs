//! Links managed PTR recordsets to their floating IPs.
//!
//! Invariants:
//! - A managed PTR recordset belongs to one floating IP of one project. The link is deleted with the recordset.
//! - Listing one project's links does not scan those of other projects.

use std::cmp::Reverse;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{FloatingIpId, ProjectId, RecordsetId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::floating_ip::{Address, FloatingIp};
use ordain_domain::zone::recordset::Recordset;

use super::row::{self, COLUMNS, FROM};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::sql::Query;
use crate::value::args;

/// Value of the `resource_type` column.
pub const FLOATING_IP: &str = "ptr:floatingip";
/// Value of the `plugin` column.
pub const PLUGIN: &str = "floatingip";
/// Maximum names per query.
const BATCH_SIZE: usize = 500;

/// The PTR recordset of a floating IP.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ManagedPtr {
    pub set: Recordset,
    /// The zone's default TTL.
    pub zone_ttl: Ttl,
    /// The project that owned the floating IP when the recordset was assigned.
    pub tenant: Option<ProjectId>,
    pub region: String,
    /// `None` if the stored id cannot be parsed.
    pub floating_ip: Option<FloatingIpId>,
}

impl ManagedPtr {
    /// True if the recordset was assigned to this project's floating IP.
    #[must_use]
    pub fn is_of(&self, project: &ProjectId, ip: &FloatingIp) -> bool {
        self.tenant.as_ref() == Some(project) && self.region == ip.region && self.floating_ip == Some(ip.id)
    }
}

fn select() -> Query {
    Query::new(&format!(
        "SELECT {COLUMNS}, z.ttl AS zone_ttl, m.tenant, m.resource_region, m.resource_id FROM managed_records m, {FROM} \
         AND m.recordset_id = r.id AND r.kind = 'PTR'"
    ))
}

fn read(mut row: Row) -> Result<ManagedPtr, StoreError> {
    Ok(ManagedPtr {
        zone_ttl: row.ttl("zone_ttl")?,
        tenant: row.text_opt("tenant")?.map(ProjectId::new),
        region: row.text("resource_region")?,
        floating_ip: row.text("resource_id")?.parse().ok(),
        set: row::recordset(row)?,
    })
}

/// Returns the floating IP PTR recordsets at `names`, those in the closest zones first. Zones are locked in that
/// order too.
pub async fn at(tx: &mut dyn Tx, names: &[Name]) -> Result<Vec<ManagedPtr>, StoreError> {
    let mut found: Vec<ManagedPtr> = Vec::new();
    for names in names.chunks(BATCH_SIZE) {
        let mut query = select();
        // `|| ''` avoids the resource index, in which all floating IPs share one key.
        query.push(" AND m.resource_type || '' = ").bind(FLOATING_IP);
        query.push(" AND r.name_key IN ").bind_list(names.iter().map(Name::key));
        for row in tx.rows(query.sql, query.args).await? {
            found.push(read(row)?);
        }
    }
    found.sort_by_key(|record| (Reverse(record.set.zone_name.label_count()), record.set.zone_id));
    Ok(found)
}

/// Returns the floating IP PTR recordsets of a project.
pub async fn of(tx: &mut dyn Tx, project: &ProjectId) -> Result<Vec<ManagedPtr>, StoreError> {
    let mut query = select();
    query.push(" AND m.tenant = ").bind(project).push(" AND m.resource_type = ").bind(FLOATING_IP);
    tx.rows(query.sql, query.args).await?.into_iter().map(read).collect()
}

/// Returns the floating IP PTR recordsets that a zone has at or below `name`.
pub async fn within(tx: &mut dyn Tx, zone: ZoneId, name: &Name) -> Result<Vec<Recordset>, StoreError> {
    // The pattern also matches names that only end in the same characters.
    let pattern = format!("%{}", name.key());
    let mut query = select();
    query.push(" AND m.resource_type || '' = ").bind(FLOATING_IP);
    query.push(" AND r.zone_id = ").bind(zone).push(" AND r.name_key LIKE ").bind(pattern.as_str());
    query.push(" ORDER BY r.name_key");
    let mut found: Vec<Recordset> = Vec::new();
    for row in tx.rows(query.sql, query.args).await? {
        found.push(read(row)?.set);
    }
    found.retain(|set| set.name.is_within(name));
    // A recordset with several links has a row for each.
    found.dedup_by_key(|set| set.id);
    Ok(found)
}

/// Links the recordset `to` to the floating IPs of `from`, which keeps its links.
pub async fn copy_links(tx: &mut dyn Tx, from: RecordsetId, to: RecordsetId) -> Result<(), StoreError> {
    let links = "SELECT id FROM managed_records WHERE recordset_id = $1";
    let copy = "INSERT INTO managed_records (id, recordset_id, data, plugin, resource_type, resource_id, \
                resource_region, tenant, extra, created_at) SELECT $1, $2, data, plugin, resource_type, resource_id, \
                resource_region, tenant, extra, created_at FROM managed_records WHERE id = $3";
    for mut row in tx.rows(links, args![from]).await? {
        let link: uuid::Uuid = row.id("id")?;
        tx.run(copy, args![RecordsetId::random().uuid(), to, link]).await?;
    }
    Ok(())
}

/// Links a recordset to a project's floating IP, replacing any earlier link.
pub async fn assign(
    tx: &mut dyn Tx,
    set: &Recordset,
    project: &ProjectId,
    ip: &FloatingIp,
    now: Timestamp,
) -> Result<(), StoreError> {
    release(tx, set.id).await?;
    let sql = "INSERT INTO managed_records (id, recordset_id, data, plugin, resource_type, resource_id, \
               resource_region, tenant, extra, created_at) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)";
    let data = set.records.first().cloned().unwrap_or_default();
    let FloatingIp { region, id, address } = ip;
    let (id, address): (String, String) = (id.to_string(), Address::to_string(address));
    let args = args![
        RecordsetId::random().uuid(),
        set.id,
        data,
        PLUGIN,
        FLOATING_IP,
        id,
        region.as_str(),
        project,
        address,
        now
    ];
    tx.run(sql, args).await?;
    Ok(())
}

/// Removes a recordset's link.
pub(crate) async fn release(tx: &mut dyn Tx, set: RecordsetId) -> Result<(), StoreError> {
    tx.run("DELETE FROM managed_records WHERE recordset_id = $1", args![set]).await?;
    Ok(())
}
