//! Lists and ends what gives access: tokens, update keys, shares, transfer offers and TSIG keys.
//!
//! Invariant: a project whose share ends keeps no recordset in the zone.

use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::service::ledger::{Kind, Subject};
use ordain_domain::time::Timestamp;

use super::{lock, run_triggers};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::recordsets;
use crate::value::args;

/// The kinds whose only fact is their end.
const ENDING: [Kind; 5] =
    [Kind::ApiToken, Kind::StaticToken, Kind::UpdateKey, Kind::Share, Kind::TransferOffer];

/// The condition that name servers or masters depend on the TSIG key `c`.
const IS_SERVERS_KEY: &str = "(c.scope = 'POOL' \
    OR EXISTS (SELECT 1 FROM pool_targets t WHERE t.tsigkey_id = c.id) \
    OR EXISTS (SELECT 1 FROM pool_nameservers n WHERE n.tsigkey_id = c.id) \
    OR EXISTS (SELECT 1 FROM zone_master_keys m WHERE m.tsigkey_id = c.id) \
    OR EXISTS (SELECT 1 FROM zones z WHERE z.id = c.resource_id AND z.kind <> 'PRIMARY'))";

/// Ends the credentials of all pending facts, and describes those that the database still had.
pub async fn end_pending(tx: &mut dyn Tx) -> Result<Vec<String>, StoreError> {
    lock(tx).await?;
    let mut ended = Vec::new();
    for kind in ENDING {
        let pending = format!("is_pending AND kind = '{}'", kind.as_str());
        ended.extend(end(tx, kind, &format!("c.id IN (SELECT subject FROM ledger WHERE {pending})")).await?);
        // The triggers leave a fact its position only while it is pending.
        run_triggers(tx).await?;
        tx.run(format!("UPDATE ledger SET is_pending = FALSE WHERE {pending}"), args![]).await?;
    }
    Ok(ended)
}

/// Ends every credential, except the TSIG keys without which zones would no longer be transferred.
pub async fn end_all(tx: &mut dyn Tx) -> Result<Vec<String>, StoreError> {
    let mut ended = Vec::new();
    for kind in ENDING {
        ended.extend(end(tx, kind, "TRUE").await?);
    }
    ended.extend(end(tx, Kind::TsigKey, &format!("NOT {IS_SERVERS_KEY}")).await?);
    Ok(ended)
}

/// Describes the credentials that work at `now`.
pub async fn in_force(tx: &mut dyn Tx, now: Timestamp) -> Result<Vec<String>, StoreError> {
    let unexpired = format!("(c.expires_at IS NULL OR c.expires_at > {})", now.micros());
    let mut found = Vec::new();
    for kind in ENDING {
        let expires = matches!(kind, Kind::ApiToken | Kind::StaticToken);
        found.extend(describe(tx, kind, if expires { unexpired.as_str() } else { "TRUE" }).await?);
    }
    found.extend(describe(tx, Kind::TsigKey, "TRUE").await?);
    Ok(found)
}

/// Describes a subject, if it is a credential that the database has.
pub async fn named(tx: &mut dyn Tx, subject: Subject) -> Result<Option<String>, StoreError> {
    if !ENDING.contains(&subject.kind) && subject.kind != Kind::TsigKey {
        return Ok(None);
    }
    let row = tx.row(description(subject.kind, "c.id = $1"), args![subject.id]).await?;
    row.map(|mut row| row.text("what")).transpose()
}

/// The FROM and WHERE clauses for the credentials `c` of a kind that meet the condition.
fn source(kind: Kind, condition: &str) -> String {
    let open = if kind == Kind::TransferOffer { " AND c.status = 'ACTIVE'" } else { "" };
    format!("FROM {} AS c WHERE {condition}{open}", kind.as_str())
}

async fn describe(tx: &mut dyn Tx, kind: Kind, condition: &str) -> Result<Vec<String>, StoreError> {
    tx.rows(description(kind, condition), args![])
        .await?
        .into_iter()
        .map(|mut row| row.text("what"))
        .collect()
}

fn description(kind: Kind, condition: &str) -> String {
    let zone = "(SELECT z.name FROM zones z WHERE z.id = c.zone_id)";
    let text = match kind {
        Kind::ApiToken => String::from("'token ' || c.name || ' of project ' || c.project_id"),
        Kind::StaticToken => String::from("'static token ' || c.name"),
        Kind::UpdateKey => format!("'update key ' || c.name || ' of ' || {zone}"),
        Kind::Share => format!("'share of ' || {zone} || ' with ' || c.target_project_id"),
        Kind::TransferOffer => format!("'transfer offer of ' || {zone}"),
        _ => String::from("'TSIG key ' || c.name"),
    };
    format!("SELECT {text} AS what {} ORDER BY 1", source(kind, condition))
}

async fn end(tx: &mut dyn Tx, kind: Kind, condition: &str) -> Result<Vec<String>, StoreError> {
    let (ended, source) = (describe(tx, kind, condition).await?, source(kind, condition));
    if kind == Kind::Share {
        let sql = format!(
            "SELECT c.zone_id, c.target_project_id, \
             (SELECT z.project_id FROM zones z WHERE z.id = c.zone_id) AS project_id {source}"
        );
        for mut row in tx.rows(sql, args![]).await? {
            let zone: ZoneId = row.id("zone_id")?;
            let guest = ProjectId::new(row.text("target_project_id")?);
            if let Some(owner) = row.text_opt("project_id")?.map(ProjectId::new) {
                recordsets::reassign(tx, zone, &guest, &owner).await?;
            }
        }
    }
    tx.run(format!("DELETE {source}"), args![]).await?;
    Ok(ended)
}
