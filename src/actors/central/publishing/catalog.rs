//! Keeps the members of a pool's catalog zone equal to the pool's zones.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::managed::Wanted;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::repo::catalogs::{self, Membership};
use ordain_store::repo::zones;
use ordain_store::{StoreError, Tx};

use crate::actors::central::writer::ZoneWriter;

/// Adds and removes members, whose zones the caller has locked. Returns true if the catalog changed.
pub(crate) async fn set_members(
    tx: &mut dyn Tx,
    catalog: (ZoneId, &Name),
    wanted: &[Membership],
    now: Timestamp,
) -> Result<bool, StoreError> {
    // Most zones are members already, which needs no lock. A removal always takes it, to wait for `reconcile`.
    if wanted.iter().all(|(_, name)| name.is_some())
        && catalogs::members_among(tx, catalog, wanted).await?.len() == wanted.len()
    {
        return Ok(false);
    }
    let Some(locked) = zones::lock(tx, catalog.0).await? else { return Ok(false) };
    let stored = catalogs::members_among(tx, catalog, wanted).await?;
    write(tx, locked, stored, wanted, now).await
}

/// Takes a zone out of its pool's catalog, if there is one.
pub(crate) async fn remove_member(tx: &mut dyn Tx, zone: &Zone, now: Timestamp) -> Result<(), StoreError> {
    let Some((id, name)) = catalogs::of_pool(tx, zone.pool_id).await? else { return Ok(()) };
    set_members(tx, (id, &name), &[(zone.id, None)], now).await.map(drop)
}

/// Compares all members of a pool's catalog with its zones. Returns true if the catalog changed.
pub(crate) async fn reconcile(tx: &mut dyn Tx, pool: PoolId, now: Timestamp) -> Result<bool, StoreError> {
    let Some((id, _)) = catalogs::of_pool(tx, pool).await? else { return Ok(false) };
    let Some(catalog) = zones::lock(tx, id).await? else { return Ok(false) };
    let stored = catalogs::all_members(tx, &catalog).await?;
    let wanted = catalogs::eligible(tx, pool).await?;
    write(tx, catalog, stored, &wanted, now).await
}

async fn write(
    tx: &mut dyn Tx,
    catalog: Zone,
    stored: Vec<Recordset>,
    members: &[Membership],
    now: Timestamp,
) -> Result<bool, StoreError> {
    let mut wanted = Vec::with_capacity(members.len());
    for (id, name) in members {
        let records = name.iter().map(Name::to_string).collect();
        wanted.push(Wanted::new(catalogs::member_name(&catalog.name, *id)?, RecordType::Ptr, records));
    }
    let mut writer = ZoneWriter::new(catalog);
    writer.change(now).reconcile(tx, stored, wanted).await?;
    let is_changed = writer.is_changed();
    writer.save(tx, now).await.map(|_| is_changed)
}
