//! Records which token has made an update key, a TSIG key or an offer of ownership, and ends those of a revoked token.
//!
//! A key's column `made_with` holds `api:ID`, `static:NAME` or `kept`. A static token counts by its name, which a renewal
//! does not change. An API token that can be renewed has an expiry, and so makes no keys.
//!
//! The column is NULL if an earlier release took part in the creation. Such a key counts for each token that can have
//! made it, by the user that it records. TSIG keys of an earlier release's central record none.
//!
//! Invariant: a key is stored under the lock of its token's row, which a revocation deletes before it reads the keys. So no
//! key escapes a concurrent revocation.

use std::collections::HashSet;

use ordain_domain::auth::api_token::{ApiToken, USER_PREFIX};
use ordain_domain::auth::made_key::{KeyFate, KeyKind, MadeKey};
use ordain_domain::auth::static_token::StaticToken;
use ordain_domain::dns::tsig_key::TsigKey;
use ordain_domain::ids::{PoolId, ProjectId, StaticTokenId, TransferRequestId, TsigKeyId, UpdateKeyId};
use ordain_domain::pool::Target;
use ordain_domain::zone::update::key::UpdateKey;
use uuid::Uuid;

use super::static_tokens::{self, RENEWED};
use super::tsig_keys;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::zones::{deleted, update_keys};
use crate::row::Row;
use crate::sql::Query;
use crate::value::{Value, args};

/// The columns of a key `k` and its zone `z` that [`read`] needs.
const COLUMNS: &str = "k.id, k.name, z.id AS zone_id, z.name AS zone_name, z.project_id, \
                       COALESCE(z.deleted <> '0' OR z.action = 'DELETE', FALSE) AS zone_deleted";

/// A token whose keys are looked for.
#[derive(Debug, Clone, Copy)]
pub enum Maker<'a> {
    Api(&'a ApiToken),
    Static(&'a StaticToken),
}

/// A value of the column `made_with`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MadeWith(String);

impl MadeWith {
    fn of(maker: Maker<'_>) -> Self {
        match maker {
            Maker::Api(token) => Self::api(token.id),
            Maker::Static(token) => Self::static_token(&token.name),
        }
    }

    fn api(id: StaticTokenId) -> Self {
        Self(format!("api:{id}"))
    }

    fn static_token(name: &str) -> Self {
        Self(format!("static:{}", name.strip_suffix(RENEWED).unwrap_or(name)))
    }

    /// For a key that was kept at its token's revocation. A later token of the same name or user does not end it.
    fn kept() -> Self {
        Self("kept".into())
    }
}

/// Locks a token until the transaction ends. Returns `None` if it has been revoked.
pub async fn lock_token(tx: &mut dyn Tx, id: StaticTokenId) -> Result<Option<MadeWith>, StoreError> {
    // The locking clause names the alias z.
    let lock = tx.dialect().for_update();
    if tx.row(format!("SELECT id FROM api_tokens z WHERE id = $1{lock}"), args![id]).await?.is_some() {
        return Ok(Some(MadeWith::api(id)));
    }
    let row = tx.row(format!("SELECT name FROM static_tokens z WHERE id = $1{lock}"), args![id]).await?;
    row.map(|mut row| Ok(MadeWith::static_token(&row.text("name")?))).transpose()
}

pub async fn record_update_key(
    tx: &mut dyn Tx,
    key: UpdateKeyId,
    token: Option<&MadeWith>,
) -> Result<(), StoreError> {
    let token = token.map(|token| token.0.as_str());
    tx.run("UPDATE update_keys SET made_with = $2 WHERE id = $1", args![key, token]).await.map(drop)
}

pub async fn record_tsig_key(
    tx: &mut dyn Tx,
    key: TsigKeyId,
    user: Option<&str>,
    token: Option<&MadeWith>,
) -> Result<(), StoreError> {
    let sql = "UPDATE tsig_keys SET created_by = $2, made_with = $3 WHERE id = $1";
    tx.run(sql, args![key, user, token.map(|token| token.0.as_str())]).await.map(drop)
}

pub async fn record_offer(
    tx: &mut dyn Tx,
    offer: TransferRequestId,
    token: Option<&MadeWith>,
) -> Result<(), StoreError> {
    let token = token.map(|token| token.0.as_str());
    tx.run("UPDATE zone_transfer_requests SET made_with = $2 WHERE id = $1", args![offer, token])
        .await
        .map(drop)
}

/// What a revocation has done with a token's keys.
#[derive(Debug, Default)]
pub struct EndedKeys {
    /// The keys that were deleted, and those that stay because they are in use.
    pub keys: Vec<MadeKey>,
    /// The deleted keys of each kind, for notifications.
    pub update_keys: Vec<UpdateKey>,
    pub tsig_keys: Vec<TsigKey>,
}

/// Revokes the named static token, with the one that it has renewed. Returns `None` if neither exists.
///
/// Revoking only the renewed token is the last step of a renewal, and ends no keys.
pub async fn revoke_static(
    tx: &mut dyn Tx,
    name: &str,
    fate: KeyFate<'_>,
    default_pool: PoolId,
) -> Result<Option<EndedKeys>, StoreError> {
    let Some(token) = static_tokens::named_or_renewed(tx, name).await? else { return Ok(None) };
    static_tokens::remove(tx, name).await?;
    if static_tokens::has_successor(tx, &token).await? {
        return Ok(Some(EndedKeys::default()));
    }
    settle(tx, Maker::Static(&token), fate, default_pool).await.map(Some)
}

/// Applies `fate` to the keys of a token whose row this transaction has deleted.
pub async fn settle(
    tx: &mut dyn Tx,
    maker: Maker<'_>,
    fate: KeyFate<'_>,
    default_pool: PoolId,
) -> Result<EndedKeys, StoreError> {
    let heir = match fate {
        KeyFate::End => {
            // An open offer would let the holder of its key take the zone after the revocation.
            let sql = "DELETE FROM zone_transfer_requests WHERE status = 'ACTIVE' AND made_with = $1";
            tx.run(sql, args![MadeWith::of(maker).0]).await?;
            let keys = find(tx, maker, default_pool).await?;
            return delete(tx, keys).await;
        }
        KeyFate::Keep => MadeWith::kept(),
        KeyFate::PassTo(name) => MadeWith::static_token(name),
    };
    pass_on(tx, maker, &heir).await?;
    Ok(EndedKeys::default())
}

/// Deletes those of the keys that are not in use.
async fn delete(tx: &mut dyn Tx, keys: Vec<MadeKey>) -> Result<EndedKeys, StoreError> {
    let mut ended = EndedKeys::default();
    for key in keys.iter().filter(|key| !key.in_use) {
        if let (KeyKind::Update, Some(zone)) = (key.kind, key.zone_id) {
            // Under this lock, no update commits after the deletion of its key.
            deleted::lock(tx, zone).await?;
            ended.update_keys.extend(update_keys::get_kept(tx, zone, key.id.into()).await?);
            update_keys::delete(tx, key.id.into()).await?;
        } else {
            ended.tsig_keys.extend(tsig_keys::shown(tx, key.id.into()).await?);
            tsig_keys::delete(tx, key.id.into()).await?;
        }
    }
    Ok(EndedKeys { keys, ..ended })
}

/// Makes the keys of a token count as made with `heir`.
async fn pass_on(tx: &mut dyn Tx, maker: Maker<'_>, heir: &MadeWith) -> Result<(), StoreError> {
    for (table, kind) in [("update_keys", KeyKind::Update), ("tsig_keys", KeyKind::Tsig)] {
        let mut query = Query::new(&format!("UPDATE {table} AS k SET made_with = "));
        query.bind(heir.0.as_str()).push(" WHERE ").append(&made_by(maker, kind));
        tx.run(query.sql, query.args).await?;
    }
    let sql = "UPDATE zone_transfer_requests SET made_with = $2 WHERE status = 'ACTIVE' AND made_with = $1";
    tx.run(sql, args![MadeWith::of(maker).0, heir.0.as_str()]).await.map(drop)
}

/// Returns the keys of a token in all projects and in deleted zones, with the copies of its update keys. The update keys
/// come first, in the order of their zones' ids.
pub async fn find(
    tx: &mut dyn Tx,
    maker: Maker<'_>,
    default_pool: PoolId,
) -> Result<Vec<MadeKey>, StoreError> {
    let ids = update_keys::with_copies(tx, &made_by(maker, KeyKind::Update)).await?;
    let mut keys = Vec::new();
    if !ids.is_empty() {
        let mut query = Query::new(&format!(
            "SELECT {COLUMNS} FROM update_keys k JOIN zones z ON z.id = k.zone_id WHERE k.id IN "
        ));
        query.bind_set(ids.into_iter().map(Value::from).collect()).push(" ORDER BY z.id, k.name_key");
        for mut row in tx.rows(query.sql, query.args).await? {
            keys.push(read(&mut row, KeyKind::Update)?);
        }
    }
    let mut query = Query::new(&format!(
        "SELECT {COLUMNS}, p.id AS pool_id FROM tsig_keys k LEFT JOIN zones z ON k.scope = 'ZONE' AND z.id = k.resource_id \
         LEFT JOIN pools p ON k.scope = 'POOL' AND p.id = k.resource_id WHERE "
    ));
    query.append(&made_by(maker, KeyKind::Tsig)).push(" ORDER BY k.name");
    let mut rows = tx.rows(query.sql, query.args).await?;
    let found = rows.iter_mut().map(|row| Ok((read(row, KeyKind::Tsig)?, row.id_opt::<PoolId>("pool_id")?)));
    let found = found.collect::<Result<Vec<_>, StoreError>>()?;
    let made: HashSet<Uuid> = found.iter().map(|(key, _)| key.id).collect();
    for (key, pool) in found {
        let further_pool = pool.filter(|pool| *pool != default_pool);
        let in_use = has_transferring_targets(tx, pool).await?
            || is_in_use(tx, key.id.into(), further_pool, &made).await?;
        keys.push(MadeKey { in_use, ..key });
    }
    Ok(keys)
}

/// Only their own configuration says with which of the pool's keys such servers sign.
async fn has_transferring_targets(tx: &mut dyn Tx, pool: Option<PoolId>) -> Result<bool, StoreError> {
    let Some(pool) = pool else { return Ok(false) };
    let pool = crate::repo::pools::get(tx, pool).await?;
    Ok(pool.is_some_and(|pool| pool.targets.iter().any(Target::is_transferring)))
}

/// Whether a pool names the key, a secondary zone signs with it, or `further_pool` has no key but those that are `made`.
/// The name servers of a pool other than the default one need a key to find its zones.
async fn is_in_use(
    tx: &mut dyn Tx,
    key: TsigKeyId,
    further_pool: Option<PoolId>,
    made: &HashSet<Uuid>,
) -> Result<bool, StoreError> {
    if tsig_keys::pool_naming(tx, key).await?.is_some()
        || !tsig_keys::signing_zones(tx, key, None, 1).await?.is_empty()
    {
        return Ok(true);
    }
    let Some(pool) = further_pool else { return Ok(false) };
    for mut row in
        tx.rows("SELECT id FROM tsig_keys WHERE scope = 'POOL' AND resource_id = $1", args![pool]).await?
    {
        if !made.contains(&row.id::<Uuid>("id")?) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The condition that a key `k` of this kind was made with the token.
fn made_by(maker: Maker<'_>, kind: KeyKind) -> Query {
    let mut query = Query::new("(k.made_with = ");
    query.bind(MadeWith::of(maker).0);
    if let Some(by_user) = made_by_user(maker, kind) {
        query.push(" OR k.made_with IS NULL AND ").append(&by_user);
    }
    query.push(")");
    query
}

/// The condition for a key that records only a user. `None` if the token cannot have made such a key.
fn made_by_user(maker: Maker<'_>, kind: KeyKind) -> Option<Query> {
    let mut query = Query::new("k.created_by = ");
    match maker {
        // No time is compared, because the key may be from a token that this one has renewed.
        Maker::Static(token) => {
            let user = token.user.as_deref().unwrap_or(&token.name);
            query.bind(user);
            // A user can have a token for each project. A key of another project then counts for that project's token.
            if kind == KeyKind::Update {
                query
                    .push(" AND (k.project_id = ")
                    .bind(token.project.as_ref().map_or("", ProjectId::as_str));
                query.push(
                    " OR NOT EXISTS (SELECT 1 FROM static_tokens t WHERE COALESCE(t.user_id, t.name) = ",
                );
                query.bind(user).push(" AND t.project_id = k.project_id AND t.created_at <= k.created_at))");
            }
        }
        Maker::Api(token) if token.is_sign_in => {
            query.bind(token.name.as_str()).push(" AND k.created_at >= ").bind(token.created_at);
        }
        Maker::Api(token) => {
            let is_limited = token.expires_at.is_some() || token.networks.is_some() || token.rules.is_some();
            if is_limited || kind == KeyKind::Tsig {
                return None;
            }
            query.bind(format!("{USER_PREFIX}{}", token.name));
            query.push(" AND k.created_at >= ").bind(token.created_at);
            query
                .push(" AND COALESCE(k.token_created_by, '') = ")
                .bind(token.created_by.as_deref().unwrap_or_default());
            query.push(" AND (k.project_id = ").bind(&token.project_id);
            // An admin makes keys in other projects too, but each project can have its own token of this name.
            if token.identity().has_role("admin") {
                query.push(
                    " OR NOT EXISTS (SELECT 1 FROM api_tokens t WHERE t.project_id = k.project_id AND t.name = ",
                );
                query.bind(token.name.as_str());
                query.push(" AND t.created_by = k.token_created_by AND t.created_at <= k.created_at)");
            }
            query.push(")");
        }
    }
    Some(query)
}

fn read(row: &mut Row, kind: KeyKind) -> Result<MadeKey, StoreError> {
    Ok(MadeKey {
        kind,
        id: row.id("id")?,
        name: row.text("name")?,
        zone_id: row.id_opt("zone_id")?,
        zone_name: row.text_opt("zone_name")?,
        zone_deleted: row.bool("zone_deleted")?,
        project_id: row.text_opt("project_id")?.map(ProjectId::new),
        in_use: false,
    })
}
