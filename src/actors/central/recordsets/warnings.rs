//! Runs the [zone checker](check) on hosted zones, and on the changes of a write.
//!
//! Invariants: each request reads one snapshot, and a bounded part of it. It takes no lock, and follows the write's
//! transaction, so warnings never delay or refuse a write. Another zone is read only if it has the same project, and
//! the caller may read it.

use std::collections::HashSet;

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::pool::ns_addresses;
use ordain_domain::zone::alias::ADDRESS_TYPES;
use ordain_domain::zone::check::changes::{Changed, Edit, MAX_CHANGES, MAX_WARNINGS, Reach};
use ordain_domain::zone::check::dependents::Place;
use ordain_domain::zone::check::{self, Code, Excerpt, Set, Site, Warning, losses, neighbours};
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::{Zone, ZoneKind, edit};
use ordain_store::repo::recordsets::{self, RecordsetKey, checked};
use ordain_store::repo::{Effort, ListError, aliases, pools, zones};
use ordain_store::{StoreError, Tx};

use super::dependents::{self, Gap, MAX_SCANNED_SETS, SETS_PER_YIELD};
use super::excerpts::{self, Extent, MAX_ROUNDS, load, load_missing};
use crate::actors::central::CentralService;
use crate::actors::central::api::warnings::{CheckMerge, CheckWrite, CheckZone, CheckedPage};
use crate::actors::central::policy::authorize::has_direct_access;
use crate::transport::{Cx, Fault, Handle, Open};

/// Recordsets per page of a zone's warnings.
const PAGE_SIZE: u16 = 1000;
/// A page ends with the recordset that reaches this number of warnings.
const PAGE_WARNINGS: usize = 200;
/// The recordsets below a child zone that are checked.
const MAX_HIDDEN_BY_CHILD: usize = 20;
const TOO_LONG: &str = "it took too long";

impl Handle<CheckZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: CheckZone) -> Result<Open<CheckedPage>, Fault> {
        let zone = &self.visible_zone(cx, m.zone_id).await?;
        self.allow(cx, Rule::FindRecordsets, &Target::owned_by(cx.caller.project.as_ref()))?;
        if zone.kind != ZoneKind::Primary {
            return Ok(Open(CheckedPage::default()));
        }
        let after = m.after.as_ref().map(|(name, kind)| RecordsetKey::of(name, *kind));
        let after = after.as_ref();
        // A page can take as much CPU time as a scan, so it always counts as a search.
        let checked = self.searches.list(&self.store, cx, |tx, effort| {
            Box::pin(async move {
                match effort {
                    Effort::Indexed => Err(ListError::NeedsSearch),
                    Effort::Search => Ok(page(tx, cx, zone, after).await?),
                }
            })
        });
        checked.await.map(Open)
    }
}

impl Handle<CheckWrite> for CentralService {
    async fn handle(&self, cx: &Cx, m: CheckWrite) -> Result<Open<Vec<Warning>>, Fault> {
        self.check_changed_sets(cx, &m).await.map(Open)
    }
}

impl Handle<CheckMerge> for CentralService {
    async fn handle(&self, cx: &Cx, m: CheckMerge) -> Result<Open<Vec<Warning>>, Fault> {
        let zone = self.visible_zone(cx, m.zone_id).await?;
        self.allow(cx, Rule::FindRecordsets, &Target::owned_by(cx.caller.project.as_ref()))?;
        Ok(Open(self.store.read(|tx| Box::pin(of_merge(tx, cx, &zone, &m))).await?))
    }
}

impl CentralService {
    async fn check_changed_sets(&self, cx: &Cx, write: &CheckWrite) -> Result<Vec<Warning>, Fault> {
        let zone = self.visible_zone(cx, write.zone_id).await?;
        // A caller who may not list recordsets gets only the warnings about its own changes by themselves. The others
        // would reveal the zone's other recordsets.
        if !self.is_allowed(cx, Rule::FindRecordsets, &Target::owned_by(cx.caller.project.as_ref()))? {
            let site = Site::new(zone.name.clone(), Some(zone.ttl));
            let changes = write.changes.iter().take(MAX_CHANGES);
            let warnings = changes.flat_map(|change| check::by_itself(&site, &change.after.parse()));
            return Ok(listed(&zone, warnings.take(MAX_WARNINGS + 1).collect(), None));
        }
        let found = self.store.read(|tx| Box::pin(of_write(tx, cx, &zone, write))).await;
        Ok(found?)
    }
}

async fn page(
    tx: &mut dyn Tx,
    cx: &Cx,
    zone: &Zone,
    after: Option<&RecordsetKey>,
) -> Result<CheckedPage, StoreError> {
    let mut stored = recordsets::page_after(tx, zone, after, PAGE_SIZE.into()).await?;
    let next = stored
        .last()
        .filter(|_| stored.len() == usize::from(PAGE_SIZE))
        .map(|set| (set.name.clone(), set.kind));
    // Managed recordsets are not checked, because the owner cannot correct them. The apex NS recordset is the
    // exception: the owner can add the missing addresses of its name servers.
    stored.retain(|set| !set.managed || edit::is_pool_ns(zone, set));
    let alias_errors = aliases::errors(tx, &stored).await?;
    let sets = parse_all(&stored).await;
    let site = site(tx, cx, zone, &sets).await?;
    let mut gap = None;
    let found = in_zone(tx, zone, &site, &sets, Extent::OneBatch, &mut Excerpt::default(), &mut gap).await?;
    let mut warnings = Vec::from_iter(gap.map(|cause| Warning::incomplete(&zone.name, cause)));
    let checked = found.len();
    for (count, (set, related)) in (1_usize..).zip(sets.iter().zip(found)) {
        warnings.extend(check::by_itself(&site, set).into_iter().chain(related));
        warnings.extend(alias_errors.get(&set.name).and_then(|error| set.failing_alias(error)));
        if warnings.len() >= PAGE_WARNINGS || count == checked && checked < sets.len() {
            return Ok(CheckedPage { warnings, next: Some((set.name.clone(), set.kind)) });
        }
        if count.is_multiple_of(SETS_PER_YIELD) {
            tokio::task::yield_now().await;
        }
    }
    Ok(CheckedPage { warnings, next })
}

async fn parse_all(stored: &[Recordset]) -> Vec<Set> {
    let mut sets = Vec::with_capacity(stored.len());
    for chunk in stored.chunks(SETS_PER_YIELD) {
        sets.extend(chunk.iter().map(|set| Changed::of(set, false).parse()));
        tokio::task::yield_now().await;
    }
    sets
}

async fn of_write(
    tx: &mut dyn Tx,
    cx: &Cx,
    zone: &Zone,
    write: &CheckWrite,
) -> Result<Vec<Warning>, StoreError> {
    let mut gap = None;
    let edits = dependents::edits(tx, write.zone_id, &write.changes, write.written_in, &mut gap).await?;
    let changes: Vec<Set> = edits.iter().map(|edit| edit.after.clone()).collect();
    let site = site(tx, cx, zone, &changes).await?;
    let mut excerpt = Excerpt::default();
    for edit in &edits {
        if !site.restores_addresses(&edit.after) {
            excerpt.change(edit);
        }
    }
    let related = in_zone(tx, zone, &site, &changes, Extent::All(cx), &mut excerpt, &mut gap).await?;
    let is_late = related.len() < changes.len();
    let mut related = related.into_iter();
    let mut found = losses::of(&edits);
    let mut own = Vec::new();
    for (count, set) in (1_usize..).zip(&changes) {
        own.extend(check::by_itself(&site, set).into_iter().chain(related.next().unwrap_or_default()));
        own.truncate(MAX_WARNINGS + 1);
        if count.is_multiple_of(SETS_PER_YIELD) {
            tokio::task::yield_now().await;
        }
    }
    found.splice(..0, own);
    let search = Search { site: &site, edits: &edits, reach: Reach::of(&zone.name, &edits), is_merge: false };
    found.extend(search.remarks(tx, cx, zone, &mut excerpt, &mut gap).await?);
    Ok(listed(zone, found, gap.or_else(|| is_late.then_some(TOO_LONG))))
}

async fn of_merge(
    tx: &mut dyn Tx,
    cx: &Cx,
    zone: &Zone,
    merge: &CheckMerge,
) -> Result<Vec<Warning>, StoreError> {
    let (mut excerpt, mut gap) = (Excerpt::default(), None);
    let edits = dependents::edits(tx, zone.id, &merge.changes, None, &mut gap).await?;
    edits.iter().for_each(|edit| excerpt.change(edit));
    // The dry run of the merge's change set has the remarks about other zones.
    let reach = Reach { crosses_zones: false, ..Reach::of(&zone.name, &edits) };
    let search = Search { site: &Site::new(zone.name.clone(), None), edits: &edits, reach, is_merge: true };
    let found = search.remarks(tx, cx, zone, &mut excerpt, &mut gap).await?;
    Ok(listed(zone, found, gap))
}

/// The search for the recordsets that depend on some edits.
struct Search<'a> {
    site: &'a Site,
    edits: &'a [Edit],
    reach: Reach,
    is_merge: bool,
}

impl Search<'_> {
    /// `excerpt` must have the edits.
    async fn remarks(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        zone: &Zone,
        excerpt: &mut Excerpt,
        gap: &mut Gap,
    ) -> Result<Vec<Warning>, StoreError> {
        if self.reach.is_empty() {
            return Ok(Vec::new());
        }
        let sets = dependents::find(tx, cx, zone, self.edits, &self.reach, gap).await?;
        let check = if self.is_merge { check::dependents::check_merged } else { check::dependents::check };
        let compare = |(set, place): &(Set, Place), excerpt: &Excerpt| check(self.site, set, *place, excerpt);
        let remarks = excerpts::judge(tx, zone.id, &sets, Extent::All(cx), excerpt, compare).await?;
        if remarks.len() < sets.len() {
            gap.get_or_insert(TOO_LONG);
        }
        let judged = sets.iter().zip(remarks);
        Ok(judged.flat_map(|((set, _), remarks)| remarks.unwrap_or_else(|| vec![set.unchecked()])).collect())
    }
}

/// The first warnings, the one that says what is missing, and then the first notes.
fn listed(zone: &Zone, found: Vec<Warning>, gap: Gap) -> Vec<Warning> {
    let (notes, mut warnings): (Vec<_>, Vec<_>) = found.into_iter().partition(Warning::is_note);
    let cause =
        gap.or_else(|| (warnings.len() > MAX_WARNINGS).then_some("only the first warnings are listed"));
    warnings.truncate(MAX_WARNINGS);
    warnings.extend(cause.map(|cause| Warning::incomplete(&zone.name, cause)));
    warnings.extend(notes.into_iter().take(MAX_WARNINGS));
    warnings
}

/// The warnings that the check of a zone's parent has about the recordsets which `child` hides.
pub(super) async fn hidden_in_parent(
    tx: &mut dyn Tx,
    cx: &Cx,
    child: &Zone,
) -> Result<Vec<String>, StoreError> {
    let parent = searchable_parent(tx, cx, child).await?;
    let is_own = |parent: &Zone| parent.project_id == child.project_id && parent.kind == ZoneKind::Primary;
    let Some(parent) = parent.filter(is_own) else { return Ok(Vec::new()) };
    let cuts = HashSet::from([child.name.clone()]);
    let sets = dependents::below(tx, parent.id, &cuts, MAX_HIDDEN_BY_CHILD).await?;
    let sets = Vec::from_iter(sets.into_iter().flatten());
    let site = site(tx, cx, &parent, &sets).await?;
    let found =
        in_zone(tx, &parent, &site, &sets, Extent::All(cx), &mut Excerpt::default(), &mut None).await?;
    // The reply has only texts, so the client's `hidden_in_parent` and the console's `hiddenInParent` list these too.
    let codes = [Code::BelowChildZone.as_str(), Code::BelowDelegation.as_str()];
    let hidden = found.iter().flatten().filter(|warning| codes.contains(&warning.code.as_str()));
    Ok(hidden.map(Warning::to_string).collect())
}

/// The parent of a zone that the caller owns, unless it is too large to search or a token's rules close it.
pub(super) async fn searchable_parent(
    tx: &mut dyn Tx,
    cx: &Cx,
    child: &Zone,
) -> Result<Option<Zone>, StoreError> {
    let is_owner = has_direct_access(cx, child.project_id.as_ref());
    let Some(id) = child.parent_id.filter(|id| is_owner && cx.caller.rules_allow_reading(*id)) else {
        return Ok(None);
    };
    Ok(zones::get_any(tx, id).await?.filter(|parent| parent.recordset_count <= MAX_SCANNED_SETS))
}

/// Reads the pool only if one of `sets` is a delegation, or has the addresses of a name server of the zone.
async fn site(tx: &mut dyn Tx, cx: &Cx, zone: &Zone, sets: &[Set]) -> Result<Site, StoreError> {
    let mut site = Site::new(zone.name.clone(), Some(zone.ttl));
    let hosts: HashSet<_> =
        sets.iter().filter(|set| ADDRESS_TYPES.contains(&set.kind)).map(|set| set.name.key()).collect();
    if !hosts.is_empty()
        && let Some(servers) = recordsets::by_name_type(tx, zone.id, &zone.name, RecordType::Ns).await?
        && servers.records.iter().any(|server| hosts.contains(&server.to_ascii_lowercase()))
        && let Some(pool) = pools::get(tx, zone.pool_id).await?
    {
        site.name_servers = ns_addresses::listed(&pool);
    }
    if sets.iter().any(|set| set.kind == RecordType::Ns && set.name != zone.name)
        && let Some(pool) = pools::get(tx, zone.pool_id).await?
    {
        site.pool_servers = pool.ns_records.into_iter().map(|record| record.hostname).collect();
    }
    // The guest of a share must not learn of the owner's other zones, nor a token of those outside its rules.
    if has_direct_access(cx, zone.project_id.as_ref()) {
        let names = neighbours::candidates(&zone.name, sets);
        site.neighbour_candidates = names.len();
        site.neighbours.extend(checked::neighbours(tx, zone, &names).await?);
        site.neighbours.retain(|_, neighbour| cx.caller.rules_allow_reading(neighbour.id));
    }
    Ok(site)
}

/// Runs [`check::in_zone`] on the first recordsets, and checks them against the neighbours that they point into.
async fn in_zone(
    tx: &mut dyn Tx,
    zone: &Zone,
    site: &Site,
    sets: &[Set],
    extent: Extent<'_>,
    excerpt: &mut Excerpt,
    gap: &mut Gap,
) -> Result<Vec<Vec<Warning>>, StoreError> {
    let judge = |set: &Set, excerpt: &Excerpt| check::in_zone(site, set, excerpt);
    let judged = excerpts::judge(tx, zone.id, sets, extent, excerpt, judge).await?;
    let or_unchecked = |(found, set): (Option<_>, &Set)| found.unwrap_or_else(|| vec![set.unchecked()]);
    let mut found = Vec::from_iter(judged.into_iter().zip(sets).map(or_unchecked));
    let mut others = neighbours::referred(site, sets);
    if neighbours::meets_bound(sets, site.neighbour_candidates, &others) {
        gap.get_or_insert("the records point to too many names or zones");
    }
    if others.is_empty() {
        return Ok(found);
    }
    for other in &mut others {
        let names = Vec::from_iter(other.names.iter().cloned());
        load(tx, other.zone_id, names, &mut other.contents).await?;
        other.check(sets, &mut found);
    }
    for _ in 0..MAX_ROUNDS {
        let policies = neighbours::check_policies(site, sets, &*excerpt, &others);
        let mut has_grown = load_missing(tx, zone.id, excerpt).await?;
        for other in &mut others {
            has_grown |= load_missing(tx, other.zone_id, &mut other.contents).await?;
        }
        if !has_grown {
            for (index, warnings) in policies {
                if let Some(list) = found.get_mut(index) {
                    list.extend(warnings);
                }
            }
            return Ok(found);
        }
        tokio::task::yield_now().await;
    }
    gap.get_or_insert("an SPF policy leads through too many names");
    Ok(found)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use ordain_store::fixtures;

    use super::*;

    #[tokio::test]
    async fn parsing_a_page_lets_other_tasks_run() {
        let zone = fixtures::zone("example.org.");
        let stored = vec![fixtures::set(&zone, "www.example.org.", RecordType::A, &["192.0.2.1"]); 20];
        assert!(parse_all(&stored).now_or_never().is_none());
        assert_eq!(parse_all(&stored).await.len(), 20);
    }
}
