//! Rolls a zone back to an earlier change or serial.
//!
//! Each journal entry says whether its recordset was managed, so a rollback reads only the others.
//!
//! Reading the journal counts as a search if it takes more than 2 s.
//!
//! Invariants:
//! - A rollback is an ordinary change set with a new generation and serial.
//! - It undoes only the changes of users' recordsets. Managed ones belong to their source, so it never restores, changes
//!   or removes one, even for an administrator. An alias's addresses come and go with their ALIAS, and an added address
//!   or delegation yields to the owner's recordset as in any other write. A delegation returns when the
//!   rollback removes the recordset that replaced it.
//! - Descriptions, recordsets without records and the zone's TTL return. A deleted recordset has its id and project again.
//! - The journal is read before the write transaction, which reads only what has been added since.

use std::collections::{HashMap, HashSet};

use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::changeset::{Item, Reverted, Step, Subject};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::history::{RollbackPoint, SetChange, TtlChange, fold};
use ordain_domain::zone::ownership::{Editor, FormerSet, Manager, Operation, Verdict};
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::{Zone, alias};
use ordain_store::repo::recordsets::{self, ChangesetContext, RecordsetKey};
use ordain_store::repo::{history, journal};
use ordain_store::{StoreError, Tx};

use super::changeset::Changeset;
use super::prepared::Prepared;
use super::restored::Restored;
use super::rules::Source;
use crate::actors::central::api::changes::RestoreZone;
use crate::actors::central::error::CentralError;
use crate::actors::central::zone_access::{lock_visible, writable};
use crate::actors::central::zones::lag::Lag;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault};

/// Journal entries per read.
const PAGE_SIZE: u64 = 5000;

impl CentralService {
    /// Reads what a rollback undoes from a snapshot. A long journal makes that a search.
    pub(super) async fn differences(&self, cx: &Cx, m: &RestoreZone) -> Result<Differences, Fault> {
        let zone = &self.visible_zone(cx, m.zone_id).await?;
        self.allow_zone(cx, Rule::RollbackZone, zone)?;
        let max_recordsets = self.config.rollback_limit();
        let found = self.searches.list(&self.store, cx, |tx, _| {
            Box::pin(async move {
                let Some(start) = Differences::start(tx, zone, m.to).await? else { return Ok(None) };
                Ok(Some(start.read_on(tx, m.zone_id, max_recordsets).await?))
            })
        });
        found.await?.ok_or_else(|| out_of_reach(zone, m.to))
    }

    /// `earlier` is the result of [`Self::differences`]. Its error is returned from here, so that a repeated request
    /// gets its stored reply instead.
    pub(super) async fn roll_back_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        prepared: &Prepared,
        m: &RestoreZone,
        earlier: &Result<Differences, Fault>,
        lag: &Lag,
    ) -> Result<Reverted, CentralError> {
        let zone = lock_visible(tx, cx, m.zone_id).await?;
        writable(&zone)?;
        self.allow_zone(cx, Rule::RollbackZone, &zone)?;
        let earlier = earlier.as_ref().map_err(Fault::clone)?;
        // The journal may have been trimmed since it was read.
        let start = Differences::start(tx, &zone, m.to).await?.ok_or_else(|| out_of_reach(&zone, m.to))?;
        let start = if start.since == earlier.since { earlier.clone() } else { start };
        let max_recordsets = self.config.rollback_limit();
        let Differences { entries: differences, deleted, zone_ttl, .. } =
            start.read_on(tx, zone.id, max_recordsets).await?;
        if differences.len() > max_recordsets {
            return Err(refusals::changeset_size(max_recordsets).into());
        }
        let names = differences.iter().map(|entry| &entry.name);
        let existing =
            recordsets::load_changeset_context(tx, &zone, names, &[], self.config.quota_rules()).await?;
        // An alias's addresses are deleted in favour of the records that the ALIAS replaced.
        let stored = |entry: &SetChange| {
            existing
                .rows
                .get(&RecordsetKey::of(&entry.name, entry.kind))
                .filter(|set| !alias::is_derived(set))
        };
        // PTR records in the service's own zones belong to floating IPs, whose older journal entries are not marked.
        let is_service_zone = zone.project_id.as_ref() == Some(&self.config.managed_resource_tenant_id);
        let editor = Editor::of(&cx.caller, &zone);
        let takes_over = |entry: &SetChange| {
            let sides = stored(entry).zip(entry.before.as_ref());
            sides.is_some_and(|(set, old)| {
                editor.decide(set, Operation::create(&old.records)) == Verdict::TakeOver
            })
        };
        let wanted = differences.into_iter().filter(|entry| {
            let apex_ns = entry.kind == RecordType::Ns && entry.name == zone.name;
            let manager = stored(entry).map(Manager::of);
            let is_managed = manager.is_some_and(|manager| manager != Manager::User) && !takes_over(entry);
            // A set that did not exist then and does not exist now needs no change.
            !(apex_ns || is_managed || is_service_zone && entry.kind == RecordType::Ptr)
                && (entry.before.is_some() || manager.is_some())
        });
        let wanted: Vec<SetChange> = wanted.collect();
        let conflicting = conflicting(&existing, &wanted);
        let restore = |entry: SetChange| {
            let put = if takes_over(&entry) { Step::Create } else { Step::Upsert };
            let subject = Subject::Named(entry.name, entry.kind);
            let Some(before) = entry.before else { return item(Step::Delete, subject) };
            let description = entry.description.map(|text| text.old);
            Item { ttl: before.ttl, records: before.records, description, ..item(put, subject) }
        };
        let gone = conflicting.into_iter().map(|subject| item(Step::Delete, subject));
        let items = (0_u32..).zip(wanted.into_iter().map(restore).chain(gone));
        let items: Vec<Item> = items.map(|(at, item)| Item { at, ..item }).collect();
        let zone_ttl = zone_ttl.and_then(|earlier| TtlChange::between(zone.ttl, earlier));
        let restored = &Restored { sets: deleted, zone_ttl }.with_present_owners(tx, &zone).await?;
        let changeset = Changeset {
            cx,
            prepared,
            source: Source::Rollback,
            items: &items,
            existing: &existing,
            restored,
        };
        Ok(Reverted { applied: self.change_in(tx, zone, &changeset, m.dry_run, lag).await?, zone_ttl })
    }
}

fn out_of_reach(zone: &Zone, point: RollbackPoint) -> Fault {
    match point {
        RollbackPoint::Serial(serial) if u64::from(serial.number()) <= zone.progress.generation.number() => {
            refusals::serial_out_of_reach(serial).with_message(format!(
                "The journal has no serial {serial}; for a change's number, use change or --change"
            ))
        }
        RollbackPoint::Serial(serial) => refusals::serial_out_of_reach(serial),
        RollbackPoint::Change(change) => refusals::change_out_of_reach(zone, change),
    }
}

/// An item with only an operation and a subject.
const fn item(step: Step, subject: Subject) -> Item {
    Item { at: 0, step, subject, ttl: None, description: None, records: Vec::new(), if_version: None }
}

/// Empty recordsets that would conflict with a restored one, by the rules of CNAME or ALIAS. Earlier releases did not
/// journal their creation.
fn conflicting(existing: &ChangesetContext, wanted: &[SetChange]) -> Vec<Subject> {
    let keys: HashSet<RecordsetKey> =
        wanted.iter().map(|entry| RecordsetKey::of(&entry.name, entry.kind)).collect();
    let restore = || wanted.iter().filter(|entry| entry.before.is_some());
    let names: HashSet<String> = restore().map(|entry| entry.name.key()).collect();
    let names_of = |kind: RecordType| -> HashSet<String> {
        restore().filter(|entry| entry.kind == kind).map(|entry| entry.name.key()).collect()
    };
    let (cnames, aliases) = (names_of(RecordType::Cname), names_of(RecordType::ALIAS));
    let conflicts = |set: &Recordset| {
        let others = if set.kind == RecordType::Cname { &names } else { &cnames };
        let is_beside_alias = alias::ADDRESS_TYPES.contains(&set.kind) && aliases.contains(&set.name.key());
        set.records.is_empty()
            && Manager::of(set) == Manager::User
            && (others.contains(&set.name.key()) || is_beside_alias)
    };
    let rows = existing.rows.iter().filter(|(key, set)| conflicts(set) && !keys.contains(key));
    let mut found: Vec<&Recordset> = rows.map(|(_, set)| set).collect();
    found.sort_by_key(|set| set.id);
    found.into_iter().map(|set| Subject::Named(set.name.clone(), set.kind)).collect()
}

/// The net changes of users' recordsets since a generation, as far as the journal has been read.
#[derive(Debug, Clone)]
pub(super) struct Differences {
    since: Generation,
    read_upto: Generation,
    /// One per recordset.
    entries: Vec<SetChange>,
    /// The recordsets that existed at `since`, and have been deleted.
    deleted: HashMap<RecordsetKey, FormerSet>,
    /// The zone's TTL at `since`, if it has been changed.
    zone_ttl: Option<Ttl>,
}

impl Differences {
    /// Starts at `point`, with nothing read. `None` if the journal does not have it.
    async fn start(tx: &mut dyn Tx, zone: &Zone, point: RollbackPoint) -> Result<Option<Self>, StoreError> {
        let since = match point {
            RollbackPoint::Serial(serial) => history::generation_of(tx, zone.id, serial).await?,
            RollbackPoint::Change(change) if change > zone.progress.generation => None,
            RollbackPoint::Change(change) => {
                journal::reaches_back_to(tx, zone.id, change).await?.then_some(change)
            }
        };
        Ok(since.map(|since| Self {
            since,
            read_upto: since,
            entries: Vec::new(),
            deleted: HashMap::new(),
            zone_ttl: None,
        }))
    }

    /// Reads to the end of the journal, or until more than `max_recordsets` differ.
    async fn read_on(
        mut self,
        tx: &mut dyn Tx,
        zone: ZoneId,
        max_recordsets: usize,
    ) -> Result<Self, StoreError> {
        while self.entries.len() <= max_recordsets
            && let Some(end) = journal::page_end(tx, zone, self.read_upto, PAGE_SIZE).await?
        {
            let page = journal::user_changes(tx, zone, self.read_upto, end).await?;
            self.zone_ttl = self.zone_ttl.or(page.zone_ttl.map(|ttl| ttl.old));
            for (change, former) in page.sets {
                if let Some(mut former) = former {
                    // The entries have the description at `since`, which may differ from that at the deletion.
                    former.description = None;
                    let first = self.deleted.entry(RecordsetKey::of(&change.name, change.kind));
                    first.and_modify(|first| first.followed_by(&former)).or_insert(former);
                }
                self.entries.push(change);
            }
            // Folding drops a set that was created and deleted; a later entry can add it again.
            self.entries = fold(self.entries);
            let existed = self.entries.iter().filter(|entry| entry.before.is_some());
            let existed: HashSet<_> =
                existed.map(|entry| RecordsetKey::of(&entry.name, entry.kind)).collect();
            self.deleted.retain(|key, _| existed.contains(key));
            self.read_upto = end;
        }
        Ok(self)
    }
}
