//! The states that facts carry, and the statements that put them into an older database.
//!
//! Invariant: these types are stored in the hosts' files as JSON, so a new field needs a default.

use std::collections::{BTreeMap, HashMap};

use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::tsig_key::{TsigKey, TsigSecret};
use ordain_domain::dnssec::key::Secret;
use ordain_domain::ids::{PoolId, ProjectId, ZoneId};
use ordain_domain::pool::Pool;
use ordain_domain::pool::definition::Definition;
use ordain_domain::service::ledger::Kind;
use ordain_domain::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::Fact;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::admin::deployment;
use crate::repo::admin::stored_secrets::{Kind as SecretKind, is_secret};
use crate::repo::dnssec::State;
use crate::repo::{catalogs, pools, zones};
use crate::row::Row;
use crate::sql::Query;
use crate::table;
use crate::value::{Value, args};
use crate::vault::Vault;

/// How a zone is signed.
#[derive(Debug, Serialize, Deserialize)]
pub struct Signing {
    pub zone: ZoneId,
    pub name: Name,
    pub project: Option<ProjectId>,
    pub pool: PoolId,
    pub created_at: Timestamp,
    /// A serial that the zone has published.
    pub serial: Serial,
    /// `None` if the zone has no keys.
    pub state: Option<State>,
    /// The private keys as they are stored, by id.
    pub secrets: Vec<(Uuid, Secret)>,
}

/// A TSIG key, with its secret as it is stored.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredKey {
    pub key: TsigKey,
    made_with: Option<String>,
    created_by: Option<String>,
}

/// A pool, with its secrets as they are stored.
#[derive(Debug, Serialize, Deserialize)]
pub struct StoredPool {
    pool: Pool,
    pub catalog: Option<Catalog>,
    /// The host, digest and time of each pool file that was applied, the one in force first. Without them, an
    /// outdated file would undo the pool at the next start.
    definitions: Vec<(String, String, Option<Timestamp>)>,
    ignores_files: bool,
}

/// What cannot be derived of a pool's catalog zone.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Catalog {
    pub name: Name,
    pub refresh: u32,
    pub attributes: BTreeMap<String, String>,
}

impl StoredPool {
    /// Returns the pool with its secrets decrypted.
    pub fn open(&self, vault: &Vault) -> Result<Pool, StoreError> {
        let mut pool = self.pool.clone();
        for (context, value) in secret_options(&mut pool) {
            *value = vault.open(&context, value)?;
        }
        Ok(pool)
    }

    /// Stores which pool files were applied.
    pub async fn put_definitions(&self, tx: &mut dyn Tx) -> Result<(), StoreError> {
        if definitions(tx, &self.pool.name).await? != self.definitions {
            for (host, digest, modified_at) in self.definitions.clone().into_iter().rev() {
                deployment::put_definition(tx, &self.pool.name, &Definition { host, digest, modified_at })
                    .await?;
            }
        }
        if self.ignores_files && !deployment::ignores_pool_files(tx).await? {
            deployment::ignore_pool_files(tx).await?;
        }
        Ok(())
    }
}

/// The secret options of all targets, each with its encryption context.
fn secret_options(pool: &mut Pool) -> Vec<(String, &mut String)> {
    let mut found = Vec::new();
    for target in &mut pool.targets {
        for (option, value) in &mut target.options {
            if is_secret(option) {
                found.push((SecretKind::TargetOption(option.clone()).context(target.id), value));
            }
        }
    }
    found
}

async fn definitions(
    tx: &mut dyn Tx,
    pool: &str,
) -> Result<Vec<(String, String, Option<Timestamp>)>, StoreError> {
    let found = deployment::definitions(tx, pool).await?;
    Ok(found.into_iter().map(|one| (one.host, one.digest, one.modified_at)).collect())
}

pub(super) async fn pool(tx: &mut dyn Tx, id: PoolId) -> Result<Option<StoredPool>, StoreError> {
    let Some(mut pool) = pools::get(tx, id).await? else { return Ok(None) };
    // `pools::get` has decrypted the options.
    let sql = "SELECT options FROM pool_targets WHERE id = $1";
    for target in &mut pool.targets {
        let row = tx.row(sql, args![target.id]).await?;
        target.options = row.ok_or_else(|| StoreError::corrupt("options", "no row"))?.json("options")?;
    }
    let (catalog, definitions) = (catalog(tx, id).await?, definitions(tx, &pool.name).await?);
    let ignores_files = deployment::ignores_pool_files(tx).await?;
    Ok(Some(StoredPool { pool, catalog, definitions, ignores_files }))
}

pub async fn catalog(tx: &mut dyn Tx, pool: PoolId) -> Result<Option<Catalog>, StoreError> {
    let Some((id, _)) = catalogs::of_pool(tx, pool).await? else { return Ok(None) };
    let zone = zones::get_any(tx, id).await?;
    Ok(zone.map(|zone| Catalog {
        name: zone.name,
        refresh: zone.timers.refresh,
        attributes: zone.attributes,
    }))
}

pub async fn tsig_key(tx: &mut dyn Tx, id: Uuid) -> Result<Option<StoredKey>, StoreError> {
    let key: Option<TsigKey> = table::get(tx, id.into()).await?;
    let row = tx.row("SELECT made_with, created_by FROM tsig_keys WHERE id = $1", args![id]).await?;
    let (Some(key), Some(mut row)) = (key, row) else { return Ok(None) };
    Ok(Some(StoredKey {
        key,
        made_with: row.text_opt("made_with")?,
        created_by: row.text_opt("created_by")?,
    }))
}

/// Creates or overwrites a TSIG key. Fails if another key has its name.
pub async fn put_tsig_key(tx: &mut dyn Tx, stored: &StoredKey) -> Result<(), StoreError> {
    let sql = "INSERT INTO tsig_keys (id, name, algorithm, secret, scope, resource_id, version, created_at, updated_at, \
               made_with, created_by) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11) ON CONFLICT (id) DO UPDATE \
               SET name = excluded.name, algorithm = excluded.algorithm, secret = excluded.secret, \
               scope = excluded.scope, resource_id = excluded.resource_id, version = excluded.version, \
               updated_at = excluded.updated_at, made_with = excluded.made_with, created_by = excluded.created_by";
    let StoredKey { key, made_with, created_by } = stored;
    let args = args![
        key.id,
        key.name.as_str(),
        key.algorithm.as_str(),
        key.secret.reveal(),
        key.scope.as_str(),
        key.resource_id,
        key.version,
        key.created_at,
        key.updated_at,
        made_with.as_deref(),
        created_by.as_deref(),
    ];
    tx.run(sql, args).await.map(drop)
}

/// Gives a deleted zone to a project, which alone can then undelete it.
pub async fn put_owner_of_deleted(
    tx: &mut dyn Tx,
    zone: ZoneId,
    owner: &ProjectId,
) -> Result<(), StoreError> {
    let sql = "UPDATE zones SET project_id = $1, version = version + 1 WHERE id = $2 AND deleted <> '0'";
    tx.run(sql, args![owner, zone]).await.map(drop)
}

/// Reads how these zones are signed, also the deleted ones. A zone whose rows are damaged has an error.
pub(super) async fn signings(
    tx: &mut dyn Tx,
    zones: Vec<Value>,
) -> Result<HashMap<Uuid, Result<Signing, StoreError>>, StoreError> {
    let mut found = HashMap::new();
    if zones.is_empty() {
        return Ok(found);
    }
    let mut query = Query::new(
        "SELECT z.id, z.name, z.project_id, z.pool_id, z.created_at, z.serial, d.state \
         FROM zones z LEFT JOIN dnssec_zones d ON d.zone_id = z.id WHERE z.id IN ",
    );
    query.bind_set(zones.clone());
    for mut row in tx.rows(query.sql, query.args).await? {
        let id: Uuid = row.id("id")?;
        found.insert(id, read_signing(id.into(), &mut row));
    }
    let mut query = Query::new("SELECT zone_id, id, secret FROM dnssec_keys WHERE zone_id IN ");
    query.bind_set(zones).push(" ORDER BY id");
    for mut row in tx.rows(query.sql, query.args).await? {
        if let Some(Ok(signing)) = found.get_mut(&row.id::<Uuid>("zone_id")?) {
            signing.secrets.push((row.id("id")?, Secret(row.text("secret")?)));
        }
    }
    Ok(found)
}

fn read_signing(zone: ZoneId, row: &mut Row) -> Result<Signing, StoreError> {
    let state: Option<State> = if row.is_null("state")? { None } else { Some(row.json("state")?) };
    Ok(Signing {
        zone,
        name: row.name("name")?,
        project: row.text_opt("project_id")?.map(ProjectId::new),
        pool: row.id("pool_id")?,
        created_at: row.time("created_at")?,
        serial: Serial::new(row.number("serial")?),
        state: state.filter(|state| !state.lifecycle.keys.is_empty()),
        secrets: Vec::new(),
    })
}

/// Encrypts the readable secrets of a fact with the first key, unless they already are. Returns their number.
pub(super) fn seal(vault: &Vault, fact: &mut Fact) -> Result<u64, StoreError> {
    let mut count = 0;
    let mut seal = |context: &str, value: &mut String| {
        if vault.is_outdated(value)
            && let Ok(text) = vault.open(context, value)
        {
            *value = vault.seal(context, &text)?;
            count += 1;
        }
        Ok::<_, StoreError>(())
    };
    match fact.subject.kind {
        Kind::TsigKey => {
            let Ok(Some(mut stored)) = fact.state::<StoredKey>() else { return Ok(0) };
            let mut secret = stored.key.secret.reveal().to_owned();
            seal(&SecretKind::TsigKey.context(stored.key.id), &mut secret)?;
            stored.key.secret = TsigSecret::new(secret);
            fact.set_state(Some(&stored))?;
        }
        Kind::Pool => {
            let Ok(Some(mut stored)) = fact.state::<StoredPool>() else { return Ok(0) };
            for (context, value) in secret_options(&mut stored.pool) {
                seal(&context, value)?;
            }
            fact.set_state(Some(&stored))?;
        }
        Kind::Signing => {
            let Ok(Some(mut signing)) = fact.state::<Signing>() else { return Ok(0) };
            for (id, Secret(value)) in &mut signing.secrets {
                seal(&SecretKind::DnssecKey.context(*id), value)?;
            }
            fact.set_state(Some(&signing))?;
        }
        _ => {}
    }
    Ok(count)
}
