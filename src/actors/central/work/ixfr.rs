//! Applies an incremental transfer to the stored recordsets of a secondary zone.
//!
//! The SOA row must have the zone's generation, which shows that nothing was edited since the last transfer.
//!
//! Invariants:
//! - Changes apply only to the very version that the last transfer stored, so local edits never survive a new serial.
//! - A series of small changes cannot grow a zone beyond the limits of a full transfer.

use std::borrow::Cow;
use std::collections::HashMap;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::RData;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::{read_stored, to_stored};
use ordain_domain::zone::Zone;
use ordain_domain::zone::publication::has_unfinished_transfer;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::StoreError;
use ordain_store::repo::recordsets::{self, RecordsetKey};
use ordain_store::repo::zones;

use super::ZoneWork;
use super::content::Content;
use super::refresh_write::{Finish, Replacement, is_live_secondary};
use crate::actors::central::CentralService;
use crate::actors::central::api::ixfr::FinishIxfr;
use crate::actors::central::api::work::{RefreshOutcome, TransferredSet};
use crate::actors::central::policy::authorize::expect_worker;
use crate::transport::{Cx, Fault, Handle};

pub(super) const RRSIG: RecordType = RecordType::Other(46);
const EDITED: &str = "the zone was edited";

impl Handle<FinishIxfr> for CentralService {
    async fn handle(&self, cx: &Cx, m: FinishIxfr) -> Result<RefreshOutcome, Fault> {
        expect_worker(cx)?;
        let (work, m): (&ZoneWork, _) = (&self.work, &m);
        let rules = self.config.quota_rules();
        // The size takes a read of the whole zone, so the changes are planned before the lock is taken.
        let snapshot = work.store.read(|tx| {
            Box::pin(async move {
                let Some(zone) = zones::get_any(tx, m.zone).await?.filter(is_live_secondary) else {
                    return Ok(None);
                };
                let size = recordsets::text_size(tx, m.zone).await?;
                let names: Vec<&Name> = m.changes.iter().map(|(name, ..)| name).chain([&zone.name]).collect();
                let context =
                    recordsets::load_changeset_context(tx, &zone, names.into_iter(), &[], rules).await?;
                Ok::<_, StoreError>(Some((zone, size, context.rows)))
            })
        });
        let Some((zone, size, rows)) = snapshot.await? else { return Ok(RefreshOutcome::Unchanged) };
        let mismatch = |why: &'static str| Fault::conflict("ixfr_mismatch", why);
        let (content, replacement) = apply(&zone, size, rows, m).map_err(mismatch)?;
        let plan = replacement.plan(&content, &zone, work.clock.now());
        let mut finish = Finish { work, id: m.zone, held: m.held, min_interval: m.min_interval };
        let _permit = if finish.needs_batches(&zone, &plan) {
            work.large_transfer_permit(zone.project_id.clone()).await
        } else {
            None
        };
        // A newer version also completes a forced refresh.
        let outcome = finish.write_planned(zone, &content, plan, true).await?;
        outcome.ok_or_else(|| mismatch(EDITED))
    }
}

/// An RRset that the transfer changes.
struct Set<'m> {
    name: Name,
    ttl: Ttl,
    /// Each record's position, which keeps the stored order.
    records: HashMap<Cow<'m, RData>, usize>,
}

/// Returns the new content of the changed RRsets and the rows that it replaces, or why the changes do not fit. `size`
/// is the zone's size as text.
fn apply(
    zone: &Zone,
    size: u64,
    mut rows: HashMap<RecordsetKey, Recordset>,
    m: &FinishIxfr,
) -> Result<(Content, Replacement), &'static str> {
    if zone.transferred_at.is_none() || zone.serial != m.since {
        return Err("the zone has another serial");
    }
    // Only a transfer writes a secondary zone's SOA.
    let soa = rows.remove(&RecordsetKey::of(&zone.name, RecordType::Soa));
    let soa = soa.filter(|soa| soa.generation == zone.progress.generation).ok_or(EDITED)?;
    if has_unfinished_transfer(zone, Some(&soa)) {
        return Err("an earlier transfer is unfinished");
    }
    let (mut sets, mut replaced, mut position) = (HashMap::new(), Vec::new(), 0..);
    for (name, ttl, data) in &m.changes {
        let kind = data.record_type();
        let set = sets.entry((name, kind)).or_insert_with(|| {
            let mut set = Set { name: name.clone(), ttl: Ttl::ZERO, records: HashMap::new() };
            if let Some(row) = rows.remove(&RecordsetKey::of(name, kind)) {
                let stored = row.records.iter().filter_map(|text| read_stored(kind, text).ok());
                set.records.extend(stored.map(Cow::Owned).zip(&mut position));
                (set.name, set.ttl) = (row.name.clone(), row.ttl.unwrap_or(zone.ttl));
                replaced.push(row);
            }
            set
        });
        let Some(ttl) = *ttl else {
            set.records.remove(data).ok_or("a deleted record is not in the zone")?;
            continue;
        };
        if set.records.is_empty() {
            (set.name, set.ttl) = (name.clone(), ttl);
        }
        // The signatures of a name have the TTLs of different RRsets, and get the highest as in a full transfer.
        set.ttl = if kind == RRSIG { set.ttl.max(ttl) } else { ttl };
        set.records.extend([Cow::Borrowed(data)].into_iter().zip(&mut position));
    }
    if sets.get(&(&zone.name, RecordType::Ns)).is_some_and(|set| set.records.is_empty()) {
        return Err("the zone would have no NS record");
    }
    let mut sets: Vec<_> = sets.into_iter().filter(|(_, set)| !set.records.is_empty()).map(to_text).collect();
    sets.sort_by_cached_key(|set| RecordsetKey::of(&set.name, set.kind));

    let size_of = |name: &Name, records: &[String]| {
        records.iter().map(String::len).sum::<usize>() + name.as_str().len()
    };
    let added: usize = sets.iter().map(|set| size_of(&set.name, &set.records)).sum();
    let removed: usize = replaced.iter().map(|row| size_of(&row.name, &row.records)).sum();
    let content = Content::new(m.soa.clone(), sets.into_iter());
    let old_records: usize = replaced.iter().map(|row| row.records.len()).sum();
    let records = (zone.record_count + content.records()).saturating_sub(old_records as u64);
    if records >= m.max_records || (size + added as u64).saturating_sub(removed as u64) > m.max_size {
        return Err("the zone would exceed max_records or max_size");
    }
    replaced.push(soa);
    let recordsets = (zone.recordset_count + content.recordsets()).saturating_sub(replaced.len() as u64);
    Ok((content, Replacement { rows: replaced, recordsets, records }))
}

fn to_text(((_, kind), set): ((&Name, RecordType), Set<'_>)) -> TransferredSet {
    let mut records: Vec<_> = set.records.into_iter().collect();
    records.sort_unstable_by_key(|(_, position)| *position);
    let records = records.iter().map(|(data, _)| to_stored(data)).collect();
    TransferredSet { name: set.name, kind, ttl: set.ttl, records }
}
