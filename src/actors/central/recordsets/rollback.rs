//! Going back to what a zone was under a serial.
//!
//! Invariants: going back is going on: a new generation with a serial of its own, held to the rules of any change set. What the
//! service manages is not touched.

use std::collections::HashSet;

use super::changeset::Named;
use super::writes::writable;
use crate::actors::central::api::changes::RollbackZone;
use crate::actors::central::error::CentralError;
use crate::actors::central::zones::handlers::lock_visible;
use crate::actors::central::zones::wakeup::Lag;
use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::policy::Rule;
use crate::domain::dns::record_type::RecordType;
use crate::domain::ids::ZoneId;
use crate::domain::zone::changeset::{Applied, Item, Step, Subject};
use crate::domain::zone::delta::{self, JournalEntry};
use crate::domain::zone::generation::Generation;
use crate::domain::zone::recordset::Recordset;
use crate::store::Tx;
use crate::store::repo::recordsets::{self, Place, Spread};
use crate::store::repo::{history, journal};
use crate::transport::Cx;

/// Lines of the journal that are read at once.
const PART: u64 = 5000;

impl CentralService {
    /// Makes the recordsets of a zone what they were under a serial.
    pub(crate) async fn roll_back_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        m: &RollbackZone,
        lag: &Lag,
    ) -> Result<Applied, CentralError> {
        let zone = lock_visible(tx, cx, m.zone_id).await?;
        writable(&zone)?;
        self.allow_zone(cx, Rule::RollbackZone, &zone)?;
        let then = history::generation_of(tx, zone.id, m.serial).await?;
        let then = then.ok_or_else(|| refusals::serial_out_of_reach(m.serial))?;
        let changed_at = journal::next_change(tx, zone.id, then).await?;
        let most = self.config.max_rollback_recordsets;
        let differences = differences(tx, zone.id, then, most).await?;
        let names = differences.iter().map(|line| &line.name);
        let there = recordsets::spread(tx, &zone, names, &[], self.config.quota_rules()).await?;
        let managed: HashSet<&Place> =
            there.rows.iter().filter(|(_, set)| set.managed).map(|(place, _)| place).collect();
        let may_touch = cx.caller.flags.edit_managed_records;
        // PTR records of floating IPs, those that are gone among them.
        let is_the_services = zone.project_id.as_ref() == Some(&self.config.managed_resource_tenant_id);
        let wanted = differences.into_iter().filter(|line| {
            let apex_ns = line.kind == RecordType::Ns && line.name == zone.name;
            let place = Place::of(&line.name, line.kind);
            let is_there = there.rows.contains_key(&place);
            // What is gone since without a trace in DNS needs not to go again.
            line.kind != RecordType::Soa
                && !apex_ns
                && (may_touch
                    || !(managed.contains(&place) || is_the_services && line.kind == RecordType::Ptr))
                && (line.before.is_some() || is_there)
        });
        let wanted: Vec<JournalEntry> = wanted.collect();
        let in_the_way = in_the_way(&there, &wanted);
        let back = |line: JournalEntry| {
            let set = there.rows.get(&Place::of(&line.name, line.kind));
            // One that was there before anything changed had no records: DNS did not show it.
            let stays = set.filter(|set| changed_at.is_some_and(|changed| set.created_at < changed));
            let (step, ttl, records) = match (line.before, stays) {
                (Some(before), _) => (Step::Upsert, before.ttl, before.records),
                (None, Some(set)) => (Step::Upsert, set.ttl, Vec::new()),
                (None, None) => (Step::Delete, None, Vec::new()),
            };
            Item { ttl, records, ..item(step, Subject::Named(line.name, line.kind)) }
        };
        let gone = in_the_way.into_iter().map(|subject| item(Step::Delete, subject));
        let items = (0_u32..).zip(wanted.into_iter().map(back).chain(gone));
        let items: Vec<Item> = items.map(|(at, item)| Item { at, ..item }).collect();
        self.change_in(tx, cx, zone, there, &items, Named::ByRecordset, m.dry_run, lag).await
    }
}

/// An item that says nothing but what is to be done with which recordset.
const fn item(step: Step, subject: Subject) -> Item {
    Item { at: 0, step, subject, ttl: None, description: None, records: Vec::new(), if_version: None }
}

/// Recordsets without records, of which the journal says nothing, that may not share a name with what comes back.
fn in_the_way(there: &Spread, wanted: &[JournalEntry]) -> Vec<Subject> {
    let places: HashSet<Place> = wanted.iter().map(|line| Place::of(&line.name, line.kind)).collect();
    let back = || wanted.iter().filter(|line| line.before.is_some());
    let names: HashSet<String> = back().map(|line| line.name.key()).collect();
    let aliases: HashSet<String> =
        back().filter(|line| line.kind == RecordType::Cname).map(|line| line.name.key()).collect();
    let is_in_the_way = |set: &Recordset| {
        let others = if set.kind == RecordType::Cname { &names } else { &aliases };
        set.records.is_empty() && !set.managed && others.contains(&set.name.key())
    };
    let rows = there.rows.iter().filter(|(place, set)| is_in_the_way(set) && !places.contains(place));
    let mut found: Vec<&Recordset> = rows.map(|(_, set)| set).collect();
    found.sort_by_key(|set| set.id);
    found.into_iter().map(|set| Subject::Named(set.name.clone(), set.kind)).collect()
}

/// What changed since a generation, one line for each set.
async fn differences(
    tx: &mut dyn Tx,
    zone: ZoneId,
    since: Generation,
    most: usize,
) -> Result<Vec<JournalEntry>, CentralError> {
    let newest = Generation::new(u64::MAX);
    let mut folded: Vec<JournalEntry> = Vec::new();
    let mut after = since;
    loop {
        let mut part = journal::between(tx, zone, after, newest, PART).await?;
        let is_last = u64::try_from(part.len()).is_ok_and(|count| count < PART);
        if let Some(last) = part.last().map(|line| line.generation).filter(|_| !is_last) {
            // The last one may go on beyond what was read.
            let whole = part.iter().take_while(|line| line.generation < last).count();
            if whole == 0 {
                part = journal::between(tx, zone, after, last, u64::MAX).await?;
                after = last;
            } else {
                after = part.get(whole.saturating_sub(1)).map_or(last, |line| line.generation);
                part.truncate(whole);
            }
        }
        // A set that came and went is dropped on the way, and comes again if it does.
        folded = delta::fold(folded.into_iter().chain(part));
        if folded.len() > most.saturating_add(1) {
            return Err(refusals::changeset_size(most).into());
        }
        if is_last {
            return Ok(folded);
        }
    }
}
