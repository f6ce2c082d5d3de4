//! Static API tokens created by operators.
//!
//! Invariants: only token hashes are stored. Names are unique, so a renewed token gets a suffix.

use ordain_domain::auth::static_token::{StaticToken, TokenHash};
use ordain_domain::auth::token_expiry::is_renewable;
use ordain_domain::ids::ProjectId;
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::table::{self, Table, columns};
use crate::value::args;

/// The unique constraint on the token name.
pub const NAME_TAKEN: &str = "static_tokens_name";

/// Ends the name of a renewed token. `ordain token create` refuses commas, so no other token has such a name.
pub(super) const RENEWED: &str = ",renewed";

columns! {
    StaticToken in "static_tokens" as "t";
    fixed { name, user as user_id, project as project_id, roles, created_at, expires_at }
    inserted(_token, hash: String) { hash = hash }
}

const COLUMNS: &str = StaticToken::COLUMNS;

/// Inserts a token. Violates [`NAME_TAKEN`] if the name is in use.
pub async fn insert(tx: &mut dyn Tx, token: &StaticToken, hash: &TokenHash) -> Result<(), StoreError> {
    tx.run(StaticToken::INSERT, token.values((hash.as_str().to_owned(),))?).await.map(drop)
}

/// True if a token of either kind has this hash.
pub async fn is_known(tx: &mut dyn Tx, hash: &TokenHash) -> Result<bool, StoreError> {
    let sql =
        "SELECT 1 AS n FROM static_tokens WHERE hash = $1 UNION ALL SELECT 1 FROM api_tokens WHERE hash = $1";
    Ok(tx.row(sql, args![hash.as_str()]).await?.is_some())
}

/// Like [`insert`], but renews the same project's token of that name if less than a third of its lifetime is left.
///
/// An expired token is deleted. Any other stays valid until it expires, with the same user and as `NAME,renewed`.
pub async fn insert_or_renew(
    tx: &mut dyn Tx,
    token: &StaticToken,
    hash: &TokenHash,
) -> Result<(), StoreError> {
    let now = token.created_at;
    let sql = format!("SELECT {COLUMNS} FROM static_tokens t WHERE name = $1");
    let holder: Option<StaticToken> =
        tx.row(sql, args![token.name.as_str()]).await?.map(table::read).transpose()?;
    if let Some(old) = holder
        && old.project == token.project
        && is_renewable(old.created_at, old.expires_at, now)
    {
        let renamed = format!("{}{RENEWED}", old.name);
        let sql = "DELETE FROM static_tokens WHERE name = $1 OR (id = $2 AND expires_at <= $3)";
        tx.run(sql, args![renamed.as_str(), old.id, now]).await?;
        let sql = "UPDATE static_tokens SET user_id = COALESCE(user_id, name), name = $1 WHERE id = $2";
        tx.run(sql, args![renamed.as_str(), old.id]).await?;
    }
    insert(tx, token, hash).await
}

/// Finds an unexpired token by its hash.
pub async fn by_hash(
    tx: &mut dyn Tx,
    hash: &TokenHash,
    now: Timestamp,
) -> Result<Option<StaticToken>, StoreError> {
    Ok(any_by_hash(tx, hash).await?.filter(|token| token.expires_at.is_none_or(|end| end > now)))
}

/// Finds a token by its hash, even if it has expired.
pub async fn any_by_hash(tx: &mut dyn Tx, hash: &TokenHash) -> Result<Option<StaticToken>, StoreError> {
    let sql = format!("SELECT {COLUMNS} FROM static_tokens t WHERE hash = $1");
    tx.row(sql, args![hash.as_str()]).await?.map(table::read).transpose()
}

/// Lists all tokens, oldest first.
pub async fn all(tx: &mut dyn Tx) -> Result<Vec<StaticToken>, StoreError> {
    let sql = format!("SELECT {COLUMNS} FROM static_tokens t ORDER BY created_at, id");
    tx.rows(sql, args![]).await?.into_iter().map(table::read).collect()
}

/// Returns the named token, or else the one that it had renewed.
pub async fn named_or_renewed(tx: &mut dyn Tx, name: &str) -> Result<Option<StaticToken>, StoreError> {
    let sql = format!("SELECT {COLUMNS} FROM static_tokens t WHERE name IN ($1, $2) ORDER BY name LIMIT 1");
    tx.row(sql, args![name, format!("{name}{RENEWED}")]).await?.map(table::read).transpose()
}

/// Whether the token has been renewed by one that still exists.
pub(super) async fn has_successor(tx: &mut dyn Tx, token: &StaticToken) -> Result<bool, StoreError> {
    let Some(name) = token.name.strip_suffix(RENEWED) else { return Ok(false) };
    Ok(tx.row("SELECT id FROM static_tokens WHERE name = $1", args![name]).await?.is_some())
}

/// Describes the API tokens that the user of the named token has made.
pub async fn tokens_made_with(tx: &mut dyn Tx, name: &str) -> Result<Vec<String>, StoreError> {
    let sql = "SELECT 'the token ' || a.name || ' of the project ' || a.project_id AS what FROM api_tokens a \
               WHERE a.created_by = (SELECT COALESCE(t.user_id, t.name) FROM static_tokens t WHERE t.name = $1)";
    tx.rows(sql, args![name]).await?.into_iter().map(|mut row| row.text("what")).collect()
}

/// Returns the names of the zones that a project has shared, or has an active offer for.
pub async fn zones_shared_or_offered(
    tx: &mut dyn Tx,
    project: Option<&ProjectId>,
) -> Result<Vec<String>, StoreError> {
    let sql = "SELECT name FROM zones WHERE project_id = $1 AND deleted = '0' AND id IN (SELECT zone_id FROM shares \
               UNION SELECT zone_id FROM zone_transfer_requests WHERE status = 'ACTIVE') ORDER BY name";
    tx.rows(sql, args![project]).await?.into_iter().map(|mut row| row.text("name")).collect()
}

/// Deletes the named token, with the one that it has renewed, and returns whether either existed.
pub async fn remove(tx: &mut dyn Tx, name: &str) -> Result<bool, StoreError> {
    let renewed = format!("{name}{RENEWED}");
    Ok(tx.run("DELETE FROM static_tokens WHERE name IN ($1, $2)", args![name, renewed.as_str()]).await? > 0)
}
