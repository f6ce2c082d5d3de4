//! Finds the tokens whose expiry may be a reported problem.
//!
//! Invariant: the queries are polled, so each returns a bounded number of rows, and none reads a token's rules.

use ordain_domain::auth::token_expiry::{
    EndingToken, MAX_SHORT_LIFETIME, REPORTED_AFTER, REPORTED_BEFORE, Usage,
};
use ordain_domain::ids::ProjectId;
use ordain_domain::time::Timestamp;

use super::static_tokens::RENEWED;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::value::args;

const MAX_TOKENS: u32 = 1000;
const IS_ADMIN: &str = r#"roles LIKE '%"admin"%'"#;
const COLUMNS: &str = "t.id, t.name, t.project_id, t.created_at, t.expires_at";

/// The long-lived tokens that expire around `now`, those of each kind in the order of their expiry. Sign-in tokens,
/// tokens that were never used and renewed static tokens are left out. So are tenants' tokens: a token made through the
/// API is the operator's only if it has the role admin, or its project has a static token with that role.
pub async fn around(tx: &mut dyn Tx, now: Timestamp) -> Result<Vec<EndingToken>, StoreError> {
    let from = now.minus(REPORTED_AFTER);
    let until = now.plus(REPORTED_BEFORE);
    let is_near = format!(
        "t.expires_at BETWEEN $1 AND $2 AND t.expires_at - t.created_at > {} ORDER BY t.expires_at, t.id LIMIT {MAX_TOKENS}",
        MAX_SHORT_LIFETIME.as_micros()
    );
    let mut found = Vec::new();
    let successors = "FROM api_tokens n WHERE n.project_id = t.project_id AND n.name = t.name AND NOT n.is_sign_in \
                      AND n.created_at > t.created_at";
    let sql = format!(
        "SELECT {COLUMNS}, t.last_used_at, (SELECT min(n.created_at) {successors}) AS renewed_at, \
         (SELECT max(n.last_used_at) {successors}) AS successor_used_at \
         FROM api_tokens t WHERE NOT t.is_sign_in AND t.last_used_at IS NOT NULL AND (t.{IS_ADMIN} \
         OR t.project_id IN (SELECT s.project_id FROM static_tokens s WHERE s.{IS_ADMIN})) AND {is_near}"
    );
    for mut row in tx.rows(sql, args![from, until]).await? {
        let last_used_at = row.time("last_used_at")?;
        let renewed_at = row.time_opt("renewed_at")?;
        let successor_used_at = row.time_opt("successor_used_at")?;
        found.push(read(row, Usage::Recorded { last_used_at, renewed_at, successor_used_at })?);
    }
    let sql =
        format!("SELECT {COLUMNS} FROM static_tokens t WHERE t.name NOT LIKE '%{RENEWED}' AND {is_near}");
    for row in tx.rows(sql, args![from, until]).await? {
        found.push(read(row, Usage::Static)?);
    }
    Ok(found)
}

fn read(mut row: Row, usage: Usage) -> Result<EndingToken, StoreError> {
    Ok(EndingToken {
        id: row.id("id")?,
        name: row.text("name")?,
        project: row.text_opt("project_id")?.map(ProjectId::new),
        created_at: row.time("created_at")?,
        expires_at: row.time("expires_at")?,
        usage,
    })
}
