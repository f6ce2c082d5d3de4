//! Designate's catalog zones (RFC 9432), of which a pool has at most one.
//!
//! Invariants:
//! - A catalog keeps its id and its TSIG key, and gets a newer serial.
//! - It lists all members from that serial on, under the same labels, because a server drops the zones that are missing.

use ordain::internal::actors::central::pools::catalog::KEY_ATTRIBUTE;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::soa;
use ordain_domain::dns::tsig_key::TsigScope;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::repo::admin::migrated;
use ordain_store::repo::{catalogs, recordsets, zones};
use ordain_store::{StoreError, Tx};
use serde_json::{Value, json};

use super::MigrationError;
use super::keys::Keys;
use super::source::Source;

/// More than the SOA, NS and version recordsets of an empty catalog.
const MAX_OWN_RECORDSETS: u32 = 100;

/// A row of type CATALOG.
pub(super) struct SourceCatalog {
    id: ZoneId,
    serial: Serial,
    created_at: Timestamp,
    /// The `catalog_zone` of a pool file. It has no key, because applying it would create a second one.
    pub(super) entry: Value,
}

/// A catalog without its members.
#[derive(Debug, Clone)]
pub(super) struct Catalog {
    pub(super) zone: Zone,
    sets: Vec<Recordset>,
}

impl SourceCatalog {
    pub(super) async fn read(source: &mut Source, pool: PoolId) -> Result<Option<Self>, MigrationError> {
        let sql = "SELECT id, serial, created_at, name, refresh FROM zones \
                   WHERE pool_id = ? AND type = 'CATALOG' AND deleted = '0' ORDER BY created_at, id";
        let rows = source.stream("zones", sql, &[&pool.uuid().as_simple().to_string()]).await?;
        let Some(mut row) = rows.collect().await?.pop() else { return Ok(None) };
        Ok(Some(Self {
            id: row.id("id")?,
            serial: Serial::new(row.number("serial")?),
            created_at: row.time("created_at")?,
            entry: json!({"catalog_zone_fqdn": row.text("name")?, "catalog_zone_refresh": row.int("refresh")?}),
        }))
    }
}

impl Catalog {
    /// Takes the catalog that applying the pool has created out of the staging database, and gives it the identity of
    /// Designate's.
    pub(super) async fn unstage(
        staging: &mut dyn Tx,
        pool: PoolId,
        original: Option<&SourceCatalog>,
        keys: &Keys,
    ) -> Result<Option<Self>, StoreError> {
        let Some((id, _)) = catalogs::of_pool(staging, pool).await? else { return Ok(None) };
        let Some(mut zone) = zones::get_any(staging, id).await? else { return Ok(None) };
        let mut sets = recordsets::page_after(staging, &zone, None, MAX_OWN_RECORDSETS).await?;
        migrated::erase_zone(staging, id).await?;
        if let Some(&SourceCatalog { id, serial, created_at, .. }) = original {
            (zone.id, zone.serial, zone.created_at) = (id, serial, created_at);
            sets.iter_mut().for_each(|set| set.zone_id = id);
            // Designate gives the key of a pool file the catalog's name, with the final dot. One without the dot has the
            // name that `pool update` would give a new key, so it is the second choice.
            let name = zone.name.as_str().trim_end_matches('.');
            let named = keys.all.iter().filter(|key| {
                (key.scope, key.resource_id) == (TsigScope::Zone, id.uuid())
                    && key.name.trim_end_matches('.').eq_ignore_ascii_case(name)
            });
            if let Some(key) = named.max_by_key(|key| key.name.len()) {
                zone.attributes.entry(KEY_ATTRIBUTE.to_owned()).or_insert_with(|| key.id.to_string());
            }
        }
        Ok(Some(Self { zone, sets }))
    }

    /// Writes the catalog with its members, which must be written already.
    pub(super) async fn write(mut self, tx: &mut dyn Tx, now: Timestamp) -> Result<(), StoreError> {
        for set in self.sets.iter_mut().filter(|set| set.kind == RecordType::Soa) {
            set.records = vec![soa::catalog_text(&self.zone)];
        }
        self.sets.extend(catalogs::first_members(tx, &self.zone, now).await?);
        self.zone.recordset_count = self.sets.len() as u64;
        zones::insert(tx, &self.zone, now).await?;
        migrated::record_versions(tx, &[&self.zone], now).await?;
        recordsets::insert_many(tx, &self.sets).await
    }
}
