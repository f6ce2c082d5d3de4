//! Static API tokens created by operators.
//!
//! Invariants: only token hashes are stored. Names are unique.

use crate::domain::auth::static_token::{StaticToken, TokenHash};
use crate::domain::ids::{ProjectId, StaticTokenId};
use crate::domain::time::Timestamp;
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::row::Row;
use crate::store::value::{args, json};

/// The unique constraint on the token name.
pub const NAME_TAKEN: &str = "static_tokens_name";

const COLUMNS: &str = "id, name, user_id, project_id, roles, created_at, expires_at";

/// Inserts a token. Violates [`NAME_TAKEN`] if the name is in use.
pub async fn insert(tx: &mut dyn Tx, token: &StaticToken, hash: &TokenHash) -> Result<(), StoreError> {
    let sql = "INSERT INTO static_tokens (id, hash, name, user_id, project_id, roles, created_at, expires_at) \
               VALUES ($1, $2, $3, $4, $5, $6, $7, $8)";
    let args = args![
        token.id,
        hash.as_str(),
        token.name.as_str(),
        token.user.as_deref(),
        token.project.as_ref(),
        json(&token.roles)?,
        token.created_at,
        token.expires_at,
    ];
    tx.run(sql, args).await?;
    Ok(())
}

/// Finds an unexpired token by its hash.
pub async fn by_hash(
    tx: &mut dyn Tx,
    hash: &TokenHash,
    now: Timestamp,
) -> Result<Option<StaticToken>, StoreError> {
    let sql = format!(
        "SELECT {COLUMNS} FROM static_tokens WHERE hash = $1 AND (expires_at IS NULL OR expires_at > $2)"
    );
    tx.row(sql, args![hash.as_str(), now]).await?.map(token).transpose()
}

/// Lists all tokens, oldest first.
pub async fn all(tx: &mut dyn Tx) -> Result<Vec<StaticToken>, StoreError> {
    let sql = format!("SELECT {COLUMNS} FROM static_tokens ORDER BY created_at, id");
    tx.rows(sql, args![]).await?.into_iter().map(token).collect()
}

/// Deletes the named token and returns whether it existed.
pub async fn remove(tx: &mut dyn Tx, name: &str) -> Result<bool, StoreError> {
    Ok(tx.run("DELETE FROM static_tokens WHERE name = $1", args![name]).await? > 0)
}

fn token(mut row: Row) -> Result<StaticToken, StoreError> {
    Ok(StaticToken {
        id: row.id::<StaticTokenId>("id")?,
        name: row.text("name")?,
        user: row.text_opt("user_id")?,
        project: row.text_opt("project_id")?.map(ProjectId::new),
        roles: row.json("roles")?,
        created_at: row.time("created_at")?,
        expires_at: row.time_opt("expires_at")?,
    })
}
