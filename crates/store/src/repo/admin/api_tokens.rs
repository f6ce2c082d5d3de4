//! Tokens made through the API, and sign-in tokens.
//!
//! Invariants: only token hashes are stored. Names are unique within a project, except those of sign-in tokens
//! and of renewed ones, which have no `name_key`.

use ordain_domain::auth::api_token::{ApiToken, TokenFilter};
use ordain_domain::auth::static_token::TokenHash;
use ordain_domain::ids::{ProjectId, StaticTokenId};
use ordain_domain::page::{NamedSortKey, Page, PageRequest, Scope};
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::list::{List, owned};
use crate::table::{self, Table, columns, statement};
use crate::value::{Value, args};

/// The unique constraint on project and token name.
pub const NAME_TAKEN: &str = "api_tokens_project_id_name_key";

columns! {
    ApiToken in "api_tokens" as "t";
    fixed {
        is_sign_in, project_id, name, roles, rules, networks, created_by, created_at, expires_at, last_used_at,
    }
    inserted(token, hash: String, creator_name: Option<String>) {
        hash = hash,
        created_by_name = creator_name,
        name_key = (!token.is_sign_in).then(|| token.name.to_lowercase()),
    }
}

/// Inserts a token. Violates [`NAME_TAKEN`] if the project has one whose name differs at most in case.
pub async fn insert(
    tx: &mut dyn Tx,
    token: &ApiToken,
    hash: &TokenHash,
    creator_name: Option<&str>,
) -> Result<(), StoreError> {
    let values = token.values((hash.as_str().to_owned(), creator_name.map(str::to_owned)))?;
    tx.run(ApiToken::INSERT, values).await.map(drop)
}

/// The creator's name for those of these tokens that have one and are in `scope`.
pub async fn creator_names(
    tx: &mut dyn Tx,
    scope: &Scope,
    ids: &[StaticTokenId],
) -> Result<Vec<(StaticTokenId, String)>, StoreError> {
    let mut query = owned("project_id", scope);
    query
        .push(" AND created_by_name IS NOT NULL AND id IN ")
        .bind_set(ids.iter().copied().map(Value::from).collect());
    let rows =
        tx.rows(format!("SELECT id, created_by_name FROM api_tokens{}", query.sql), query.args).await?;
    rows.into_iter().map(|mut row| Ok((row.id("id")?, row.text("created_by_name")?))).collect()
}

/// The name under which a user last signed in to a project, while that sign-in token is stored.
pub async fn sign_in_name(
    tx: &mut dyn Tx,
    project: &ProjectId,
    user: &str,
) -> Result<Option<String>, StoreError> {
    let sql = "SELECT created_by_name FROM api_tokens WHERE project_id = $1 AND is_sign_in AND name = $2 \
               AND created_by_name IS NOT NULL ORDER BY created_at DESC, id LIMIT 1";
    tx.row(sql, args![project, user]).await?.map(|mut row| row.text("created_by_name")).transpose()
}

pub async fn get(tx: &mut dyn Tx, id: StaticTokenId) -> Result<Option<ApiToken>, StoreError> {
    table::get(tx, id.into()).await
}

/// Finds a token by its hash, even if it has expired.
pub async fn by_hash(tx: &mut dyn Tx, hash: &TokenHash) -> Result<Option<ApiToken>, StoreError> {
    let sql = statement!("SELECT ", ApiToken::COLUMNS, " FROM api_tokens t WHERE t.hash = $1");
    tx.row(sql, args![hash.as_str()]).await?.map(table::read).transpose()
}

/// The project's tokens of exactly this name, without its sign-in tokens.
pub async fn named(tx: &mut dyn Tx, project: &ProjectId, name: &str) -> Result<Vec<ApiToken>, StoreError> {
    let sql = statement!(
        "SELECT ",
        ApiToken::COLUMNS,
        " FROM api_tokens t WHERE t.project_id = $1 AND t.name = $2 AND NOT t.is_sign_in"
    );
    tx.rows(sql, args![project, name]).await?.into_iter().map(table::read).collect()
}

/// Lets a new token have the same name as this one, which stays valid.
pub async fn release_name(tx: &mut dyn Tx, id: StaticTokenId) -> Result<(), StoreError> {
    tx.run("UPDATE api_tokens SET name_key = NULL WHERE id = $1", args![id]).await.map(drop)
}

/// Counts a project's tokens, without its sign-in tokens.
pub async fn count(tx: &mut dyn Tx, project: &ProjectId) -> Result<u64, StoreError> {
    let sql = "SELECT count(*) AS n FROM api_tokens WHERE project_id = $1 AND NOT is_sign_in";
    tx.count(sql, args![project]).await
}

/// Returns a page of the tokens in `scope`. Fails with [`StoreError::MarkerNotFound`] for an unknown marker.
pub async fn find(
    tx: &mut dyn Tx,
    scope: &Scope,
    filter: &TokenFilter,
    page: &PageRequest<NamedSortKey>,
) -> Result<Page<ApiToken>, StoreError> {
    let (visible, dialect) = (owned("t.project_id", scope), tx.dialect());
    let list = List { former: visible.clone(), ..List::named::<ApiToken>(page.sort_key, "t.name") };
    list.items(tx, visible, page, |query| {
        query
            .push(" AND t.is_sign_in = ")
            .bind(filter.is_sign_in)
            .and_text(dialect, "t.name", filter.name.as_deref())
            .and_text(dialect, "t.created_by", filter.created_by.as_deref())
    })
    .await
}

pub async fn mark_used(tx: &mut dyn Tx, id: StaticTokenId, now: Timestamp) -> Result<(), StoreError> {
    tx.run("UPDATE api_tokens SET last_used_at = $2 WHERE id = $1", args![id, now]).await.map(drop)
}

/// Deletes a token and returns whether it existed.
pub async fn delete(tx: &mut dyn Tx, id: StaticTokenId) -> Result<bool, StoreError> {
    Ok(tx.run("DELETE FROM api_tokens WHERE id = $1", args![id]).await? > 0)
}

/// Deletes a batch of expired sign-in tokens.
pub async fn purge_sign_ins(tx: &mut dyn Tx, now: Timestamp) -> Result<(), StoreError> {
    let sql = "DELETE FROM api_tokens WHERE id IN \
               (SELECT t.id FROM api_tokens t WHERE t.is_sign_in AND t.expires_at <= $1 LIMIT 10000)";
    tx.run(sql, args![now]).await.map(drop)
}
