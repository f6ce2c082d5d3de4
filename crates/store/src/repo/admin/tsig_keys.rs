//! TSIG keys.
//!
//! Invariants: errors never contain a key's secret.

use ordain_domain::dns::tsig_key::{TsigKey, TsigScope, TsigSecret};
use ordain_domain::ids::{PoolId, TsigKeyId, ZoneId};
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::time::Timestamp;
use uuid::Uuid;

use super::secrets;
use super::stored_secrets::Kind;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::list::{List, everything};
use crate::repo::zones::hold_key_names;
use crate::row::Row;
use crate::table::{self, Column, Table, Versioned, columns};
use crate::value::{Value, args};
use crate::vault::Vault;

columns! {
    TsigKey in "tsig_keys" as "k", versioned "tsigkey";
    fixed { version, created_at }
    mutable { name, algorithm, secret, scope, resource_id }
    selected { updated_at }
}

/// The column holds the encrypted secret, so keys pass [`encrypted`] before a write and [`read`] after a query.
impl Column for TsigSecret {
    fn read(row: &mut Row, column: &str) -> Result<Self, StoreError> {
        row.text(column).map(Self::new)
    }

    fn value(&self) -> Result<Value, StoreError> {
        Ok(self.reveal().into())
    }
}

const COLUMNS: &str = TsigKey::COLUMNS;
/// The unique constraint on the key name.
pub const TAKEN: &str = "tsig_keys_name";

/// Fails if another key has the same DNS name, ignoring case and the trailing dot. Existing duplicates may keep their
/// names.
async fn check_name_unused(tx: &mut dyn Tx, key: &TsigKey) -> Result<(), StoreError> {
    hold_key_names(tx).await?;
    let plain = key.name.trim_end_matches('.').to_ascii_lowercase();
    let sql = "SELECT 1 AS n FROM tsig_keys WHERE lower(name) IN ($1, $2) AND id <> $3 AND NOT EXISTS \
               (SELECT 1 FROM tsig_keys WHERE lower(name) IN ($1, $2) AND id = $3) LIMIT 1";
    match tx.row(sql, args![plain.as_str(), format!("{plain}."), key.id]).await? {
        Some(_) => Err(StoreError::Unique { constraint: TAKEN.to_owned() }),
        None => Ok(()),
    }
}

/// Inserts a key. Violates [`TAKEN`] if the name is in use.
pub async fn insert(tx: &mut dyn Tx, key: &TsigKey) -> Result<(), StoreError> {
    check_name_unused(tx, key).await?;
    let stored = encrypted(tx, key, None).await?;
    table::insert(tx, &stored).await
}

/// Returns a key with its decrypted secret.
pub async fn get(tx: &mut dyn Tx, id: TsigKeyId) -> Result<Option<TsigKey>, StoreError> {
    let row = tx.row(TsigKey::GET, args![id]).await?;
    row.map(|row| read(tx.vault(), row)).transpose()
}

/// Returns a key for display or update. A secret that cannot be decrypted is replaced by a placeholder.
pub async fn shown(tx: &mut dyn Tx, id: TsigKeyId) -> Result<Option<TsigKey>, StoreError> {
    Ok(table::get(tx, id.into()).await?.map(|stored| decrypted_or_placeholder(tx.vault(), stored)))
}

/// A fingerprint of the key table that changes whenever any key does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mark {
    count: u64,
    versions: i64,
    created: i64,
    updated: i64,
}

/// Returns the current fingerprint of the key table.
pub async fn mark(tx: &mut dyn Tx) -> Result<Mark, StoreError> {
    let sql = "SELECT COUNT(*) AS n, CAST(COALESCE(SUM(version), 0) AS BIGINT) AS versions, \
               COALESCE(MAX(created_at), 0) AS created, COALESCE(MAX(updated_at), 0) AS updated FROM tsig_keys";
    let row = tx.row(sql, args![]).await?;
    let Some(mut row) = row else { return Ok(Mark { count: 0, versions: 0, created: 0, updated: 0 }) };
    Ok(Mark {
        count: row.number("n")?,
        versions: row.number("versions")?,
        created: row.number("created")?,
        updated: row.number("updated")?,
    })
}

/// Returns up to `limit` keys, oldest first. An unreadable key, such as one whose encryption key is not configured, is
/// logged and skipped so that the others remain usable.
pub async fn all(tx: &mut dyn Tx, limit: u32) -> Result<Vec<TsigKey>, StoreError> {
    let sql = format!("SELECT {COLUMNS} FROM tsig_keys k ORDER BY k.created_at, k.id LIMIT $1");
    let rows = tx.rows(sql, args![limit]).await?;
    let mut keys = Vec::with_capacity(rows.len());
    for row in rows {
        match read(tx.vault(), row) {
            Ok(key) => keys.push(key),
            Err(error @ StoreError::Corrupt { .. }) => {
                tracing::error!(%error, "skipping unreadable TSIG key");
            }
            Err(error) => return Err(error),
        }
    }
    Ok(keys)
}

/// Returns the oldest key scoped to the zone.
pub(crate) async fn of_zone(tx: &mut dyn Tx, zone: ZoneId) -> Result<Option<TsigKey>, StoreError> {
    let sql = format!(
        "SELECT {COLUMNS} FROM tsig_keys k WHERE k.scope = 'ZONE' AND k.resource_id = $1 \
         ORDER BY k.created_at, k.id LIMIT 1"
    );
    let row = tx.row(sql, args![zone]).await?;
    row.map(|row| read(tx.vault(), row)).transpose()
}

/// Returns the key that signs a secondary zone's requests: the one of [`use_for_masters`], or else [`of_zone`].
pub async fn for_masters(tx: &mut dyn Tx, zone: ZoneId) -> Result<Option<TsigKey>, StoreError> {
    match tx.row("SELECT tsigkey_id FROM zone_master_keys WHERE zone_id = $1", args![zone]).await? {
        Some(mut row) => get(tx, row.id("tsigkey_id")?).await,
        None => of_zone(tx, zone).await,
    }
}

/// Makes a secondary zone sign its requests with this key, which may be scoped to another zone.
pub async fn use_for_masters(tx: &mut dyn Tx, zone: ZoneId, key: TsigKeyId) -> Result<(), StoreError> {
    let sql = "INSERT INTO zone_master_keys (zone_id, tsigkey_id) VALUES ($1, $2) \
               ON CONFLICT (zone_id) DO UPDATE SET tsigkey_id = excluded.tsigkey_id";
    tx.run(sql, args![zone, key]).await.map(drop)
}

/// Returns the readable stored keys that have this name as a DNS name.
pub async fn named(tx: &mut dyn Tx, name: &str) -> Result<Vec<TsigKey>, StoreError> {
    hold_key_names(tx).await?;
    let plain = name.trim_end_matches('.').to_ascii_lowercase();
    let sql = format!("SELECT {COLUMNS} FROM tsig_keys k WHERE lower(k.name) IN ($1, $2)");
    let rows = tx.rows(sql, args![plain.as_str(), format!("{plain}.")]).await?;
    Ok(rows.into_iter().filter_map(|row| read(tx.vault(), row).ok()).collect())
}

/// Returns the secondary zones that have selected this key with [`use_for_masters`].
pub async fn users_of(tx: &mut dyn Tx, key: TsigKeyId) -> Result<Vec<ZoneId>, StoreError> {
    let sql = "SELECT z.id FROM zone_master_keys m JOIN zones z ON z.id = m.zone_id \
               WHERE m.tsigkey_id = $1 AND z.deleted = '0' AND z.kind = 'SECONDARY' ORDER BY z.id";
    tx.rows(sql, args![key]).await?.into_iter().map(|mut row| row.id("id")).collect()
}

/// Returns up to `limit` of the secondary zones for which [`for_masters`] returns this key, by id.
pub async fn signing_zones(
    tx: &mut dyn Tx,
    key: TsigKeyId,
    after: Option<ZoneId>,
    limit: usize,
) -> Result<Vec<ZoneId>, StoreError> {
    // CROSS JOIN makes SQLite start from the key's zones.
    let sql = "SELECT z.id FROM (SELECT zone_id FROM zone_master_keys WHERE tsigkey_id = $1 \
               UNION SELECT k.resource_id FROM tsig_keys k WHERE k.id = $1 \
               AND NOT EXISTS (SELECT 1 FROM zone_master_keys m WHERE m.zone_id = k.resource_id) \
               AND k.id = (SELECT o.id FROM tsig_keys o WHERE o.scope = 'ZONE' AND o.resource_id = k.resource_id \
               ORDER BY o.created_at, o.id LIMIT 1)) u CROSS JOIN zones z \
               WHERE z.id = u.zone_id AND z.id > $2 AND z.deleted = '0' AND z.kind = 'SECONDARY' ORDER BY z.id LIMIT $3";
    let after = after.unwrap_or_else(|| Uuid::nil().into());
    tx.rows(sql, args![key, after, limit]).await?.into_iter().map(|mut row| row.id("id")).collect()
}

/// Returns up to `limit` of the keys that may transfer a zone: its own, newest first, and then its pool's.
pub async fn opening(
    tx: &mut dyn Tx,
    zone: ZoneId,
    limit: u32,
) -> Result<Vec<(TsigKeyId, bool)>, StoreError> {
    let sql = "SELECT id, scope = 'ZONE' AS is_own FROM tsig_keys WHERE (scope = 'ZONE' AND resource_id = $1) \
               OR (scope = 'POOL' AND resource_id IN (SELECT pool_id FROM zones WHERE id = $1)) \
               ORDER BY scope DESC, created_at DESC, id LIMIT $2";
    let rows = tx.rows(sql, args![zone, limit]).await?;
    rows.into_iter().map(|mut row| Ok((row.id("id")?, row.bool("is_own")?))).collect()
}

/// True if a key is scoped to the pool.
pub async fn pool_has_one(tx: &mut dyn Tx, pool: PoolId) -> Result<bool, StoreError> {
    let sql = "SELECT 1 AS one FROM tsig_keys WHERE scope = 'POOL' AND resource_id = $1 LIMIT 1";
    Ok(tx.row(sql, args![pool]).await?.is_some())
}

/// Filters for listing keys. Each must match the whole column, with `*` as a wildcard.
#[derive(Debug, Clone, Copy, Default)]
pub struct Filter<'a> {
    pub name: Option<&'a str>,
    pub algorithm: Option<&'a str>,
    pub scope: Option<&'a str>,
}

/// Returns a page of keys, decrypted as by [`shown`]. Fails with [`StoreError::MarkerNotFound`] for an unknown marker.
pub async fn find(
    tx: &mut dyn Tx,
    filter: Filter<'_>,
    page: &PageRequest<NamedSortKey>,
) -> Result<Page<TsigKey>, StoreError> {
    let dialect = tx.dialect();
    let name = filter.name.map(str::to_ascii_lowercase);
    let Page { items, total } = List::named::<TsigKey>(page.sort_key, "k.name")
        .items(tx, everything(), page, |query| {
            query
                .and_text(dialect, "lower(k.name)", name.as_deref())
                .and_ascii_caseless(dialect, "k.algorithm", filter.algorithm)
                .and_ascii_caseless(dialect, "k.scope", filter.scope)
        })
        .await?;
    let items = items.into_iter().map(|stored| decrypted_or_placeholder(tx.vault(), stored)).collect();
    Ok(Page { items, total })
}

/// Saves a key, incrementing its version and setting `updated_at` to `now`.
///
/// # Errors
/// [`TAKEN`] if another key has the name, [`StoreError::Retry`] if the row changed since it was read.
pub async fn update(tx: &mut dyn Tx, key: &mut TsigKey, now: Timestamp) -> Result<(), StoreError> {
    check_name_unused(tx, key).await?;
    let old: Option<TsigKey> = table::get(tx, key.id.into()).await?;
    let mut stored = encrypted(tx, key, old.as_ref().map(|old| old.secret.reveal())).await?;
    table::update(tx, &mut stored, now).await?;
    key.mark_updated(now);
    Ok(())
}

/// Deletes a key and returns whether it existed.
pub async fn delete(tx: &mut dyn Tx, id: TsigKeyId) -> Result<bool, StoreError> {
    Ok(tx.run("DELETE FROM tsig_keys WHERE id = $1", args![id]).await? > 0)
}

/// Returns the name of a pool whose targets or name servers name the key.
pub async fn pool_naming(tx: &mut dyn Tx, id: TsigKeyId) -> Result<Option<String>, StoreError> {
    let sql = "SELECT name FROM pools WHERE id IN (SELECT pool_id FROM pool_targets WHERE tsigkey_id = $1 \
               UNION SELECT pool_id FROM pool_nameservers WHERE tsigkey_id = $1) ORDER BY name LIMIT 1";
    tx.row(sql, args![id]).await?.map(|mut row| row.text("name")).transpose()
}

/// True if the pool or zone that a key would be scoped to exists.
pub async fn resource_exists(tx: &mut dyn Tx, scope: TsigScope, id: Uuid) -> Result<bool, StoreError> {
    let sql = match scope {
        TsigScope::Pool => "SELECT 1 AS one FROM pools WHERE id = $1",
        TsigScope::Zone => "SELECT 1 AS one FROM zones WHERE id = $1 AND deleted = '0'",
    };
    Ok(tx.row(sql, args![id]).await?.is_some())
}

/// Returns the key as it is stored. `old` is the stored secret that it replaces.
async fn encrypted(tx: &mut dyn Tx, key: &TsigKey, old: Option<&str>) -> Result<TsigKey, StoreError> {
    let secret = secrets::seal(tx, &Kind::TsigKey.context(key.id), key.secret.reveal(), old).await?;
    Ok(TsigKey { secret: TsigSecret::new(secret), ..key.clone() })
}

/// Decodes a row and decrypts its secret.
fn read(vault: &Vault, row: Row) -> Result<TsigKey, StoreError> {
    let stored: TsigKey = table::read(row)?;
    let secret = vault.open(&Kind::TsigKey.context(stored.id), stored.secret.reveal())?;
    Ok(TsigKey { secret: TsigSecret::new(secret), ..stored })
}

fn decrypted_or_placeholder(vault: &Vault, stored: TsigKey) -> TsigKey {
    let secret = vault.open_or_stand_in(&Kind::TsigKey.context(stored.id), stored.secret.reveal());
    TsigKey { secret: TsigSecret::new(secret), ..stored }
}
