//! Creates, changes and removes a pool's catalog zone.
//!
//! Invariants:
//! - A new catalog lists all zones of its pool from its first serial, because a server drops the zones that are missing.
//! - A first catalog without members does not replace one that a server holds, until it changes.
//! - Creating or removing a catalog changes the pool's version, so that workers see it.
//! - Its TSIG key has the catalog's name and the pool as its scope, so that one key opens the catalog and its members.
//! - A pool file without a key deletes no key but that one, because Designate keeps a catalog's key in that case.

use std::collections::BTreeMap;

use ordain_config::files::pool_file::CatalogSpec;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::soa;
use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigKey, TsigScope, TsigSecret};
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{PoolId, TsigKeyId, ZoneId};
use ordain_domain::pool::catalog;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::status::{Outcome, Progress, Verdict};
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::admin::{secret_keys, tsig_keys};
use ordain_store::repo::{catalogs, pools, recordsets, versions, zones};
use ordain_store::{Store, StoreError, Tx};

use super::apply::PoolUpdateError;

/// The attribute of a catalog zone that holds the id of its TSIG key.
pub const KEY_ATTRIBUTE: &str = "tsigkey_id";
const CONTACT: &str = "hostmaster@catalog.invalid";

/// Returns a pool's catalog as a pool file would specify it, including the key's secret.
///
/// # Errors
/// If the database fails.
pub async fn spec_of(tx: &mut dyn Tx, pool: PoolId) -> Result<Option<CatalogSpec>, StoreError> {
    let Some(zone) = get(tx, pool).await? else { return Ok(None) };
    let key = key_of(tx, &zone).await?;
    Ok(Some(to_spec(zone, key)))
}

fn to_spec(zone: Zone, key: Option<TsigKey>) -> CatalogSpec {
    CatalogSpec {
        fqdn: zone.name,
        refresh: Some(zone.timers.refresh),
        tsig_key: key.as_ref().map(|key| key.secret.reveal().to_owned()),
        tsig_algorithm: key.map(|key| key.algorithm.as_str().to_owned()),
    }
}

/// Removes a pool's catalog zone and its key, after which the targets' drivers manage the zones. Returns false if the
/// pool has none.
///
/// # Errors
/// If the database fails.
pub async fn remove(store: &Store, pool: PoolId, now: Timestamp) -> Result<bool, StoreError> {
    store
        .transact(|tx| {
            Box::pin(async move {
                let removed = delete(tx, pool, now).await?;
                if removed {
                    pools::restart_rollout(tx, pool, now).await?;
                }
                Ok(removed)
            })
        })
        .await
}

/// True if applying `wanted` would change nothing.
pub(super) async fn is_current(
    tx: &mut dyn Tx,
    pool: PoolId,
    wanted: &CatalogSpec,
) -> Result<bool, StoreError> {
    let complete = CatalogSpec {
        refresh: Some(catalog::timers(wanted.refresh).refresh),
        tsig_algorithm: wanted.tsig_key.as_ref().map(|_| algorithm(wanted).as_str().to_owned()),
        ..wanted.clone()
    };
    let Some(zone) = get(tx, pool).await? else { return Ok(false) };
    let key = key_of(tx, &zone).await?.filter(|key| wanted.tsig_key.is_some() || is_own_key(key, &zone));
    Ok(to_spec(zone, key) == complete)
}

/// Gives the pool this catalog, replacing one of another name.
pub(crate) async fn put(
    tx: &mut dyn Tx,
    pool: PoolId,
    wanted: &CatalogSpec,
    now: Timestamp,
) -> Result<(), PoolUpdateError> {
    match lock(tx, pool).await?.filter(|zone| zone.name == wanted.fqdn) {
        Some(mut zone) => {
            zone.timers = catalog::timers(wanted.refresh);
            zone.progress = zone.progress.changed();
            put_key(tx, &mut zone, wanted, now).await?;
            zones::update(tx, &mut zone, now).await?;
        }
        None => {
            if wanted.tsig_key.is_some() {
                // The old catalog's key may be the only sign that the database is encrypted.
                secret_keys::expect_agreement(tx).await?;
            }
            delete(tx, pool, now).await?;
            create(tx, pool, wanted, now).await?;
        }
    }
    Ok(())
}

/// Deletes a pool's catalog zone and its key. Returns false if the pool has none.
pub(crate) async fn delete(tx: &mut dyn Tx, pool: PoolId, now: Timestamp) -> Result<bool, StoreError> {
    let Some(mut zone) = lock(tx, pool).await? else { return Ok(false) };
    if let Some(key) = key_of(tx, &zone).await? {
        tsig_keys::delete(tx, key.id).await?;
    }
    let deleting = zone.progress.deleting();
    if let Verdict::Gone(progress) = deleting.reported(deleting.generation, Outcome::Propagated) {
        zone.progress = progress;
    }
    zones::mark_gone(tx, &zone, now).await?;
    Ok(true)
}

async fn get(tx: &mut dyn Tx, pool: PoolId) -> Result<Option<Zone>, StoreError> {
    match catalogs::of_pool(tx, pool).await? {
        Some((id, _)) => zones::get_any(tx, id).await,
        None => Ok(None),
    }
}

async fn lock(tx: &mut dyn Tx, pool: PoolId) -> Result<Option<Zone>, StoreError> {
    match catalogs::of_pool(tx, pool).await? {
        Some((id, _)) => zones::lock(tx, id).await,
        None => Ok(None),
    }
}

async fn create(
    tx: &mut dyn Tx,
    pool: PoolId,
    wanted: &CatalogSpec,
    now: Timestamp,
) -> Result<(), PoolUpdateError> {
    let unusable = || PoolUpdateError::Catalog { name: wanted.fqdn.to_string() };
    if !zones::by_name(tx, &wanted.fqdn).await?.is_empty() {
        return Err(unusable());
    }
    let last = zones::last_serial(tx, &wanted.fqdn).await?;
    let mut zone = Zone {
        id: ZoneId::made_at(now),
        pool_id: pool,
        project_id: None,
        name: wanted.fqdn.clone(),
        kind: ZoneKind::Catalog,
        email: CONTACT.to_owned(),
        description: None,
        ttl: Ttl::from_wire(catalog::TTL),
        timers: catalog::timers(wanted.refresh),
        serial: last.map_or(Serial::at(now.seconds()), |last| last.next(now.seconds())),
        progress: Progress::created(),
        shared: false,
        attributes: BTreeMap::new(),
        masters: Vec::new(),
        parent_id: None,
        recordset_count: 0,
        record_count: 0,
        hard_delete: false,
        version: 1,
        created_at: now,
        updated_at: None,
        transferred_at: None,
        published_at: Some(now),
    };
    put_key(tx, &mut zone, wanted, now).await?;
    let members = catalogs::first_members(tx, &zone, now).await?;
    if members.is_empty() && last.is_none() {
        zone.serial = catalog::backdated_serial(now);
    }
    let generation = zone.progress.generation;
    let apex = |kind, text: &str| recordsets::generated(&zone, kind, vec![text.to_owned()], generation, now);
    let version = catalog::version_name(&zone.name).map_err(|_| unusable())?;
    let mut sets = vec![
        apex(RecordType::Soa, &soa::catalog_text(&zone)),
        apex(RecordType::Ns, catalog::NAME_SERVER),
        Recordset { name: version, ..apex(RecordType::Txt, catalog::VERSION) },
    ];
    sets.extend(members);
    zone.recordset_count = sets.len() as u64;
    zones::insert(tx, &zone, now).await?;
    recordsets::insert_many(tx, &sets).await?;
    Ok(versions::record(tx, zone.id, zone.serial, generation, now).await?)
}

async fn key_of(tx: &mut dyn Tx, zone: &Zone) -> Result<Option<TsigKey>, StoreError> {
    match zone.attributes.get(KEY_ATTRIBUTE).and_then(|id| id.parse().ok()) {
        Some(id) => tsig_keys::shown(tx, id).await,
        None => Ok(None),
    }
}

/// True if the key has the name and scope that [`put_key`] gives it. A key from Designate has the scope ZONE, and an
/// operator may have created it through the API.
fn is_own_key(key: &TsigKey, zone: &Zone) -> bool {
    key.scope == TsigScope::Pool && key.name.eq_ignore_ascii_case(key_name(zone))
}

fn key_name(zone: &Zone) -> &str {
    zone.name.as_str().trim_end_matches('.')
}

/// Creates, changes or deletes the catalog's key, and notes its id in `zone`.
async fn put_key(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    wanted: &CatalogSpec,
    now: Timestamp,
) -> Result<(), PoolUpdateError> {
    let (old, algorithm) = (key_of(tx, zone).await?, algorithm(wanted));
    match (old, wanted.tsig_key.as_deref().map(TsigSecret::new)) {
        (Some(old), None) if is_own_key(&old, zone) => {
            tsig_keys::delete(tx, old.id).await?;
            zone.attributes.remove(KEY_ATTRIBUTE);
        }
        (_, None) => {}
        (Some(old), Some(secret)) => {
            tsig_keys::update(tx, &mut TsigKey { algorithm, secret, ..old }, now).await?;
        }
        (None, Some(secret)) => {
            let key = TsigKey {
                id: TsigKeyId::random(),
                name: key_name(zone).to_owned(),
                algorithm,
                secret,
                scope: TsigScope::Pool,
                resource_id: zone.pool_id.uuid(),
                version: 1,
                created_at: now,
                updated_at: None,
            };
            tsig_keys::insert(tx, &key).await.map_err(|error| match error.is_unique(tsig_keys::TAKEN) {
                true => PoolUpdateError::Catalog { name: zone.name.to_string() },
                false => error.into(),
            })?;
            zone.attributes.insert(KEY_ATTRIBUTE.to_owned(), key.id.to_string());
        }
    }
    Ok(())
}

fn algorithm(wanted: &CatalogSpec) -> TsigAlgorithm {
    wanted.tsig_algorithm.as_deref().and_then(TsigAlgorithm::from_text).unwrap_or(TsigAlgorithm::HmacSha256)
}
