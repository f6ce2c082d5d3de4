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
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::occlusion::Served;
use ordain_domain::zone::recordset_rules::is_delegation;
use ordain_store::repo::occlusion;
use ordain_store::repo::recordsets::dependents::Candidate;
use ordain_store::repo::recordsets::{self, dependents};
use ordain_store::{StoreError, Tx};

use crate::actors::central::api::warnings::CheckedChange;
use crate::actors::central::policy::authorize::has_direct_access;
use crate::transport::Cx;

/// Recordsets that are parsed or checked before other tasks get the thread, which also answers DNS queries.
pub(super) const SETS_PER_YIELD: usize = 8;
/// A larger zone is not searched for the recordsets below a cut, because no index finds them.
pub(super) const MAX_SCANNED_SETS: u64 = 100_000;
/// The recordsets below new delegations that are checked.
const MAX_HIDDEN: usize = 2000;

/// Why a check is incomplete. Only the first cause is reported.
pub(super) type Gap = Option<&'static str>;

/// The changes of a write, each with its earlier records.
pub(super) async fn edits(
    tx: &mut dyn Tx,
    zone_id: ZoneId,
    changes: &[CheckedChange],
    written_in: Option<Generation>,
    gap: &mut Gap,
) -> Result<Vec<Edit>, StoreError> {
    let mut parsed = Vec::new();
    let mut unknown = Vec::new();
    for (count, change) in (1_usize..).zip(changes.iter().take(MAX_CHANGES)) {
        if count.is_multiple_of(SETS_PER_YIELD) {
            tokio::task::yield_now().await;
        }
        let after = change.after.parse();
        if change.before.is_none() {
            unknown.push(after.name.clone());
        }
        parsed.push((change.before.as_ref(), after));
    }
    let earlier = dependents::earlier(tx, zone_id, written_in, &unknown).await?;
    let mut edits = Vec::new();
    for (before, after) in parsed {
        edits.push(match (before, earlier.get(&(after.name.clone(), after.kind))) {
            (Some(before), _) | (None, Some(Some(before))) => Edit::new(before, after),
            (None, stored) => {
                if stored.is_some() {
                    gap.get_or_insert("the replaced records are too large");
                }
                Edit::unchanged(after)
            }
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
    gap: &mut Gap,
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
        let hidden = below(tx, zone.id, &reach.cuts, MAX_HIDDEN).await?;
        if hidden.len() == MAX_HIDDEN {
            gap.get_or_insert("the new delegations have too many records below them");
        }
        let hidden = hidden.into_iter().flatten().filter(|set| known.insert((set.name.clone(), set.kind)));
        found.extend(hidden.map(|set| (set, Place::SameZone)));
    } else if !reach.cuts.is_empty() {
        gap.get_or_insert("the zone is too large to look for records below a new delegation");
    }
    let mut others = search(tx, cx, zone, reach, gap).await?;
    others.retain(|(set, place)| *place == Place::OtherZone || known.insert((set.name.clone(), set.kind)));
    others.sort_by_key(|(_, place)| *place == Place::OtherZone);
    found.extend(others);
    Ok(found)
}

/// The stored recordsets of the zone, and of the project's other zones, that depend on a name within `reach`.
pub(super) async fn search(
    tx: &mut dyn Tx,
    cx: &Cx,
    zone: &Zone,
    reach: &Reach,
    gap: &mut Gap,
) -> Result<Vec<(Set, Place)>, StoreError> {
    // The guest of a share must not learn of the owner's other zones, nor a token of those outside its rules.
    let crosses_zones = reach.crosses_zones && has_direct_access(cx, zone.project_id.as_ref());
    let candidates = dependents::search(tx, zone, reach, crosses_zones).await?;
    if candidates.is_incomplete {
        gap.get_or_insert("too many records depend on the change");
    }
    let mut found = Vec::new();
    for (count, Candidate { zone_id, set, description }) in (1_usize..).zip(candidates.found) {
        if count.is_multiple_of(SETS_PER_YIELD) {
            tokio::task::yield_now().await;
        }
        let set = Set { description, ..Set::read(set.name, set.kind, &set.records) };
        if cx.caller.rules_allow_reading(zone_id) && reach.concerns(&set) {
            found.push((set, if zone_id == zone.id { Place::SameZone } else { Place::OtherZone }));
        }
    }
    Ok(found)
}

/// The first recordsets at and below `cuts`, apart from the delegations themselves. A managed one is `None`.
pub(super) async fn below(
    tx: &mut dyn Tx,
    zone: ZoneId,
    cuts: &HashSet<Name>,
    limit: usize,
) -> Result<Vec<Option<Set>>, StoreError> {
    let select = |set: &Served| {
        let hides = |cut: &Name| cuts.contains(cut) && !is_delegation(&set.name, set.kind, cut);
        (hides(&set.name) || set.name.ancestors().any(|above| hides(&above))).then(|| set.clone())
    };
    let names = Vec::from_iter(cuts);
    let mut sets = Vec::new();
    for Served { name, kind, .. } in occlusion::find_within(tx, zone, &names, limit, select).await? {
        let stored = recordsets::by_name_type(tx, zone, &name, kind).await?;
        sets.push(stored.filter(|set| !set.managed).map(|set| Changed::of(&set, false).parse()));
    }
    Ok(sets)
}
