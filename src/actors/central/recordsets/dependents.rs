//! Loads what a write has replaced, and the recordsets that may depend on it.
//!
//! Invariant: another zone is read only if it has the project of the changed one, and the caller may read it.

use std::collections::HashSet;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::Zone;
use ordain_domain::zone::alias::ADDRESS_TYPES;
use ordain_domain::zone::check::Set;
use ordain_domain::zone::check::changes::{Changed, Edit, MAX_CHANGES, Reach};
use ordain_domain::zone::check::dependents::Place;
use ordain_domain::zone::occlusion::Served;
use ordain_domain::zone::recordset_rules::is_delegation;
use ordain_store::repo::occlusion;
use ordain_store::repo::recordsets::dependents::Candidate;
use ordain_store::repo::recordsets::{self, dependents};
use ordain_store::{StoreError, Tx};

use crate::actors::central::api::warnings::CheckWrite;
use crate::actors::central::policy::authorize::has_direct_access;
use crate::transport::Cx;

/// Recordsets that are parsed or checked before other tasks get the thread, which also answers DNS queries.
pub(super) const SETS_PER_YIELD: usize = 8;
/// A larger zone is not searched for the recordsets below a cut, because no index finds them.
pub(super) const MAX_SCANNED_SETS: u64 = 5000;
/// The recordsets below new delegations, or below a child zone, that are checked.
const MAX_HIDDEN: usize = 20;

/// The changes of a write, each with its earlier records.
pub(super) async fn edits(tx: &mut dyn Tx, write: &CheckWrite) -> Result<Vec<Edit>, StoreError> {
    let mut parsed = Vec::new();
    let mut unknown = Vec::new();
    for change in write.changes.iter().take(MAX_CHANGES) {
        let after = change.after.parse();
        if change.before.is_none() {
            unknown.push(after.name.clone());
        }
        parsed.push((change.before.as_ref(), after));
    }
    let earlier = dependents::earlier(tx, write.zone_id, write.written_in, &unknown).await?;
    let mut edits = Vec::new();
    for (before, after) in parsed {
        edits.push(match before.or_else(|| earlier.get(&(after.name.clone(), after.kind))) {
            Some(before) => Edit::new(before, after),
            None => Edit::unchanged(after),
        });
    }
    Ok(edits)
}

/// The recordsets within the `reach` of `edits`.
pub(super) async fn find(
    tx: &mut dyn Tx,
    cx: &Cx,
    zone: &Zone,
    edits: &[Edit],
    reach: &Reach,
) -> Result<Vec<(Set, Place)>, StoreError> {
    let mut known = HashSet::new();
    let mut found = Vec::new();
    for Edit { after, .. } in edits {
        known.insert((after.name.clone(), after.kind));
        // Addresses that the write has set get no remark, so their comparison is saved.
        if !ADDRESS_TYPES.contains(&after.kind) && reach.concerns(after) {
            found.push((after.clone(), Place::Changed));
        }
    }
    if zone.recordset_count <= MAX_SCANNED_SETS {
        for set in below(tx, zone.id, &reach.cuts).await? {
            if known.insert((set.name.clone(), set.kind)) {
                found.push((set, Place::SameZone));
            }
        }
    }
    let mut candidates = dependents::in_zone(tx, zone.id, reach).await?;
    candidates.retain(|(stored, _)| known.insert((stored.name.clone(), stored.kind)));
    let own = concerned(candidates, reach).await;
    found.extend(own.into_iter().map(|set| (set, Place::SameZone)));
    let others = in_other_zones(tx, cx, zone, reach).await?;
    found.extend(others.into_iter().map(|set| (set, Place::OtherZone)));
    Ok(found)
}

/// The recordsets of the project's other zones that are within `reach`.
pub(super) async fn in_other_zones(
    tx: &mut dyn Tx,
    cx: &Cx,
    zone: &Zone,
    reach: &Reach,
) -> Result<Vec<Set>, StoreError> {
    // The guest of a share must not learn of the owner's other zones, nor a token of those outside its rules.
    if !reach.crosses_zones || !has_direct_access(cx, zone.project_id.as_ref()) {
        return Ok(Vec::new());
    }
    let mut zones = dependents::other_zones(tx, zone).await?;
    zones.retain(|(id, _)| cx.caller.rules_allow_reading(*id));
    let candidates = dependents::in_other_zones(tx, zones, &zone.name, reach).await?;
    Ok(concerned(candidates, reach).await)
}

/// Parses `candidates`, and keeps those that are within `reach`.
async fn concerned(candidates: Vec<Candidate>, reach: &Reach) -> Vec<Set> {
    let mut found = Vec::new();
    for (count, (stored, description)) in (1_usize..).zip(candidates) {
        if count.is_multiple_of(SETS_PER_YIELD) {
            tokio::task::yield_now().await;
        }
        let set = Set { description, ..Set::read(stored.name, stored.kind, &stored.records) };
        if reach.concerns(&set) {
            found.push(set);
        }
    }
    found
}

/// The first of the users' recordsets at and below `cuts`, apart from the delegations themselves.
pub(super) async fn below(tx: &mut dyn Tx, zone: ZoneId, cuts: &[Name]) -> Result<Vec<Set>, StoreError> {
    let select = |set: &Served| {
        let hides = |cut: &Name| set.name.is_within(cut) && !is_delegation(&set.name, set.kind, cut);
        cuts.iter().any(hides).then(|| set.clone())
    };
    let names = Vec::from_iter(cuts);
    let hidden = occlusion::find_within(tx, zone, &names, MAX_HIDDEN, select).await?;
    let mut sets = Vec::new();
    for Served { name, kind, .. } in hidden {
        let stored = recordsets::by_name_type(tx, zone, &name, kind).await?;
        sets.extend(stored.filter(|set| !set.managed).map(|set| Changed::of(&set, false).parse()));
    }
    Ok(sets)
}
