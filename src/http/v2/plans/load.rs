//! Reads the zone that a file is compared with.
//!
//! The pages are not one snapshot. A plan therefore names the version of each recordset that it changes.

use std::collections::HashSet;

use ordain_domain::dns::name::Name;
use ordain_domain::page::{
    Direction, PageRequest, RecordsetFilter, RecordsetSortKey, ZoneFilter, ZoneSortKey,
};
use ordain_domain::tenancy::quota::{QuotaRules, Quotas};
use ordain_domain::zone::file_plan::Current;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::{Zone, ZoneKind};
use uuid::Uuid;

use crate::actors::central::api::details::FindBoundedPage;
use crate::actors::central::api::details::GetZoneQuotas;
use crate::actors::central::api::recordsets::FindRecordsets;
use crate::actors::central::api::zones::FindZones;
use crate::http::context::Ctx;
use crate::http::error::ApiError;
use crate::transport::Fault;

/// A call for one name costs about as much as this many rows of a page.
const ROWS_PER_CALL: u64 = 50;

/// The caller's only zone of this name.
pub(super) async fn by_name(ctx: &Ctx, name: &Name) -> Result<Option<Zone>, ApiError> {
    let mut found = zones(ctx, name.as_str()).await?;
    if found.iter().any(|zone| !zone.progress.is_deleting()) {
        found.retain(|zone| !zone.progress.is_deleting());
    }
    if found.len() > 1 {
        let ids: Vec<String> = found.iter().map(|zone| zone.id.to_string()).collect();
        let message = format!("several zones are named {name}; choose one by its id: {}", ids.join(", "));
        return Err(Fault::conflict("ambiguous_zone", message).into());
    }
    Ok(found.pop())
}

/// The quotas of a zone, or of one that the caller would create. None apply without a project.
pub(super) async fn quotas(ctx: &Ctx, zone: Option<&Zone>) -> Result<Quotas, ApiError> {
    let reply = ctx.central_with_new_deadline(GetZoneQuotas { zone_id: zone.map(|zone| zone.id) }).await;
    Ok(reply?.into_inner().unwrap_or(QuotaRules::UNLIMITED.defaults))
}

pub(super) async fn current(ctx: &Ctx, zone: Zone) -> Result<Current, ApiError> {
    let Current { zone, sets, .. } = without_children(ctx, zone).await?;
    let below = zones(ctx, &format!("*.{}", zone.name)).await?.into_iter();
    let children = below.filter(|child| child.parent_id == Some(zone.id)).map(|child| child.name).collect();
    Ok(Current { zone, sets, children })
}

/// Like [`current`], for an edit, which does not look at child zones.
pub(super) async fn without_children(ctx: &Ctx, zone: Zone) -> Result<Current, ApiError> {
    matching(ctx, zone, vec![None]).await
}

/// Like [`without_children`], for an edit that reads only the recordsets at `names`. There may be others too.
pub(super) async fn at_names(ctx: &Ctx, zone: Zone, names: &HashSet<Name>) -> Result<Current, ApiError> {
    if zone.recordset_count <= names.len() as u64 * ROWS_PER_CALL {
        return without_children(ctx, zone).await;
    }
    matching(ctx, zone, names.iter().map(|name| Some(name.key().replace('*', "\\*"))).collect()).await
}

/// `patterns` are filters on the name that do not overlap.
async fn matching(ctx: &Ctx, zone: Zone, patterns: Vec<Option<String>>) -> Result<Current, ApiError> {
    if zone.kind != ZoneKind::Primary {
        return Err(ApiError::bad_request(format!("{} is not a primary zone", zone.name)));
    }
    if zone.progress.is_deleting() {
        return Err(ApiError::bad_request(format!("{} is being deleted", zone.name)));
    }
    let mut all = Vec::new();
    for name in patterns {
        let mut sets: Vec<Recordset> = Vec::new();
        loop {
            let page = page(ctx, RecordsetSortKey::CreatedAt, sets.last().map(|set| set.id.uuid()));
            let filter = RecordsetFilter { name: name.clone(), ..RecordsetFilter::default() };
            let find = FindRecordsets { zone_id: Some(zone.id), filter, page, count: false };
            let found = ctx.central_with_new_deadline(FindBoundedPage { find, exact_first: false }).await?;
            if !add_page(ctx, &mut sets, found.page.items) && !found.is_cut {
                break;
            }
        }
        all.append(&mut sets);
    }
    Ok(Current { zone, sets: all, children: Vec::new() })
}

async fn zones(ctx: &Ctx, pattern: &str) -> Result<Vec<Zone>, ApiError> {
    let mut zones: Vec<Zone> = Vec::new();
    loop {
        let page = page(ctx, ZoneSortKey::CreatedAt, zones.last().map(|zone| zone.id.uuid()));
        let filter =
            ZoneFilter { name: Some(pattern.to_owned()), hide_catalogs: true, ..ZoneFilter::default() };
        if !add_page(ctx, &mut zones, ctx.central_with_new_deadline(FindZones { filter, page }).await?.items)
        {
            return Ok(zones);
        }
    }
}

pub(super) fn page<K>(ctx: &Ctx, sort_key: K, marker: Option<Uuid>) -> PageRequest<K> {
    PageRequest { limit: ctx.api.settings.max_limit, marker, sort_key, direction: Direction::Ascending }
}

/// Returns true if another page may follow.
fn add_page<T>(ctx: &Ctx, all: &mut Vec<T>, mut page: Vec<T>) -> bool {
    let is_full = !page.is_empty() && page.len() as u64 >= ctx.api.settings.max_limit;
    all.append(&mut page);
    is_full
}
