//! The shares, extra DNSKEYs and other projects' zones that go with a zone: as they are, as offered and as accepted.

use std::collections::{BTreeSet, HashSet};

use ordain_domain::dns::name::Name;
use ordain_domain::ids::{ProjectId, TransferAcceptId, TransferRequestId, ZoneId};
use ordain_domain::page::Scope;
use ordain_domain::tenancy::inherited::{Inherited, InheritedShare, MAX_SHARES};
use ordain_domain::tenancy::ownership_transfer::TransferRequest;
use ordain_domain::zone::Zone;

use super::transfer_accepts;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::{dnssec, zones};
use crate::row::Row;
use crate::sql::Query;
use crate::table::{Column, Table};
use crate::value::{Value, args, json};

/// Returns what `new_owner` would inherit with the zone if the ownership changed now.
///
/// A share with `new_owner` is left out, because the change ends that share. At most [`MAX_SHARES`] + 1 shares are read,
/// so that the caller can tell that the zone has too many.
pub async fn current(
    tx: &mut dyn Tx,
    zone: ZoneId,
    new_owner: Option<&ProjectId>,
) -> Result<Inherited, StoreError> {
    let mut query = Query::new("SELECT id, target_project_id FROM shares WHERE zone_id = ");
    query.bind(zone);
    if let Some(project) = new_owner {
        query.push(" AND target_project_id <> ").bind(project);
    }
    query.push(" ORDER BY target_project_id LIMIT ").bind(MAX_SHARES as u64 + 1);
    let mut shares = Vec::new();
    for mut row in tx.rows(query.sql, query.args).await? {
        shares.push(InheritedShare {
            id: row.id("id")?,
            target_project_id: Column::read(&mut row, "target_project_id")?,
        });
    }
    let extra = dnssec::get(tx, zone).await?.map(|state| state.lifecycle.extra).unwrap_or_default();
    let extra_dnskeys = extra.iter().map(ToString::to_string).collect();
    let masters =
        zones::get_any(tx, zone).await?.map(|zone| zone.masters.iter().map(ToString::to_string).collect());
    Ok(Inherited { shares, extra_dnskeys, foreign_zones: foreign_zones(tx, zone, new_owner).await?, masters })
}

/// The zones directly below the zone and those of its name, except those of `new_owner`. All pools count, because one
/// mdns may serve several.
async fn foreign_zones(
    tx: &mut dyn Tx,
    id: ZoneId,
    new_owner: Option<&ProjectId>,
) -> Result<Vec<String>, StoreError> {
    let Some(zone) = zones::get_any(tx, id).await? else { return Ok(Vec::new()) };
    let same = zones::by_name(tx, &zone.name).await?;
    let below = zones::descendants(tx, &zone.name, usize::MAX).await?;
    let names_below: HashSet<&Name> = below.iter().map(|other| &other.name).collect();
    // A zone of another pool has no link to this one, so its name decides whether another zone is between them.
    let is_child = |other: &&Zone| {
        other.parent_id == Some(id) || !other.name.ancestors().any(|above| names_below.contains(&above))
    };
    let found = same.iter().filter(|other| other.id != id).chain(below.iter().filter(is_child));
    let foreign = found.filter(|other| new_owner.is_none() || other.project_id.as_ref() != new_owner);
    let names: BTreeSet<String> = foreign.map(|other| other.name.key()).collect();
    Ok(Vec::from_iter(names))
}

pub async fn set_offered(
    tx: &mut dyn Tx,
    id: TransferRequestId,
    offered: &Inherited,
) -> Result<(), StoreError> {
    let sql = "UPDATE zone_transfer_requests SET inherited = $2 WHERE id = $1";
    tx.run(sql, args![id, json(offered)?]).await.map(drop)
}

/// Returns the active ones of these requests, each with what it offers unless an earlier release made it.
pub async fn offered(
    tx: &mut dyn Tx,
    ids: &[TransferRequestId],
) -> Result<Vec<(TransferRequest, Option<Inherited>)>, StoreError> {
    let mut query = Query::new(&format!(
        "SELECT {}, t.inherited FROM zone_transfer_requests t JOIN zones z ON z.id = t.zone_id \
         WHERE z.deleted = '0' AND t.status = 'ACTIVE' AND t.id IN ",
        TransferRequest::COLUMNS
    ));
    query.bind_set(ids.iter().copied().map(Value::from).collect());
    let mut rows = tx.rows(query.sql, query.args).await?;
    rows.iter_mut().map(|row| Ok((TransferRequest::decode(row, ())?, read(row)?))).collect()
}

pub async fn set_accepted(
    tx: &mut dyn Tx,
    id: TransferAcceptId,
    accepted: &Inherited,
) -> Result<(), StoreError> {
    let sql = "UPDATE zone_transfer_accepts SET inherited = $2 WHERE id = $1";
    tx.run(sql, args![id, json(accepted)?]).await.map(drop)
}

/// Returns what went with those of these accepts that are visible in `scope`.
pub async fn accepted(
    tx: &mut dyn Tx,
    scope: &Scope,
    ids: &[TransferAcceptId],
) -> Result<Vec<(TransferAcceptId, Inherited)>, StoreError> {
    let mut query = transfer_accepts::visible(scope);
    query.push(" AND a.id IN ").bind_set(ids.iter().copied().map(Value::from).collect());
    let sql = format!("SELECT a.id, a.inherited FROM zone_transfer_accepts a{}", query.sql);
    let mut rows = tx.rows(sql, query.args).await?;
    rows.iter_mut().map(|row| Ok((row.id("id")?, read(row)?.unwrap_or_default()))).collect()
}

fn read(row: &mut Row) -> Result<Option<Inherited>, StoreError> {
    if row.is_null("inherited")? { Ok(None) } else { row.json("inherited").map(Some) }
}
