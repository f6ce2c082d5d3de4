//! Refuses writes that conflict with a DNAME record or hide another project's names, and warns of stored conflicts.
//!
//! Invariants:
//! - A write is checked under the zone's lock, against the earlier writes of its transaction too.
//! - A write to a zone that is known to have no DNAME reads nothing, unless it adds a DNAME or a guest's delegation.

use std::collections::HashMap;

use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::name::Name;
use ordain_domain::zone::ZoneKind;
use ordain_domain::zone::occlusion::{Additions, Conflict, Served, Write};
use ordain_store::Tx;
use ordain_store::repo::{Effort, ListError, occlusion};

use super::scan::Scan;
use super::warnings::{hidden_in_parent, searchable_parent};
use crate::actors::central::CentralService;
use crate::actors::central::api::warnings::GetZoneWarnings;
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::has_direct_access;
use crate::actors::central::writer::ZoneWriter;
use crate::actors::central::writer::ns_addresses;
use crate::actors::central::zones::copied_ptrs;
use crate::transport::{Cx, Fault, Handle};

/// The search for hidden recordsets stops at this number.
pub(super) const MAX_HIDDEN: usize = 100;
/// Looking for hidden recordsets in a larger zone counts as a search.
const MAX_RECORDSETS_WITHOUT_SEARCH: u64 = 5000;

/// Returns one error for each write of a change that conflicts, with the write's index.
pub(super) async fn conflicts(
    tx: &mut dyn Tx,
    cx: &Cx,
    scan: &Scan,
    writer: &mut ZoneWriter,
    writes: &[Write<'_>],
) -> Result<Vec<(usize, Fault)>, CentralError> {
    let zone = writer.zone();
    let guest = cx.caller.project.as_ref().filter(|_| !has_direct_access(cx, zone.project_id.as_ref()));
    let (id, apex) = (zone.id, zone.name.clone());
    let mut additions = Additions::of(&apex, guest, writes);
    if !additions.may_conflict(writer.may_have_dname()) {
        return Ok(Vec::new());
    }
    writer.flush(tx).await?;
    let mut found =
        additions.conflicts_above(occlusion::cuts_above(tx, id, &apex, &additions.names()).await?);
    let mut with_zones = Vec::new();
    if guest.is_some() && !additions.new_cuts().is_empty() {
        for (name, owner) in occlusion::child_zones(tx, id).await? {
            with_zones.extend(additions.conflict_with_zone(&name, owner.as_ref()));
            if owner.as_ref() == guest {
                additions.allow_ds(name);
            }
        }
    }
    found.extend(scan.conflicts(tx, cx, writer, &additions).await?);
    found.extend(with_zones);
    found.sort_by_key(|(at, _)| *at);
    found.dedup_by_key(|(at, _)| *at);
    Ok(found.into_iter().map(|(at, conflict)| (at, refused(&conflict))).collect())
}

fn refused(conflict: &Conflict) -> Fault {
    match conflict {
        Conflict::HidesRecordset(..) | Conflict::HidesZone(_) | Conflict::ForeignDs(_) => {
            Fault::forbidden("forbidden", conflict.to_string())
        }
        _ => Fault::invalid("invalid_recordset_location", conflict.to_string()),
    }
}

impl Handle<GetZoneWarnings> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetZoneWarnings) -> Result<Vec<String>, Fault> {
        let (id, within) = (m.zone_id, m.dname.as_ref());
        let zone = &self.visible_zone(cx, id).await?;
        // They accompany other resources, which a caller may be allowed to read without the zone.
        if zone.kind != ZoneKind::Primary || !self.is_allowed_zone(cx, Rule::GetZone, zone)? {
            return Ok(Vec::new());
        }
        let checks_parent =
            within.is_none() && zone.parent_id.is_some() && self.may(cx, Rule::FindRecordsets)?;
        let warnings = self.searches.list(&self.store, cx, |tx, effort| {
            Box::pin(async move {
                let cuts = occlusion::all_cuts(tx, id, &zone.name, &HashMap::new()).await?;
                let is_wanted = |name: &Name| within.is_none_or(|dname| name.is_within(dname));
                let names: Vec<&Name> = cuts.dnames().iter().filter(|name| is_wanted(name)).collect();
                if !names.is_empty()
                    && zone.recordset_count > MAX_RECORDSETS_WITHOUT_SEARCH
                    && effort == Effort::Indexed
                {
                    return Err(ListError::NeedsSearch);
                }
                let warning =
                    |set: &Served| cuts.warning(&set.name, set.kind).filter(|_| is_wanted(&set.name));
                let mut found = occlusion::find_within(tx, id, &names, MAX_HIDDEN, warning).await?;
                if within.is_none() {
                    found.extend(ns_addresses::warnings(tx, zone).await?);
                }
                if checks_parent {
                    if searchable_parent(tx, cx, zone).await?.is_some() {
                        found.extend(copied_ptrs::warning(tx, zone).await?);
                    }
                    found.extend(hidden_in_parent(tx, cx, zone).await?);
                }
                Ok(found)
            })
        });
        warnings.await
    }
}
