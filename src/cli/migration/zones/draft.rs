//! A zone while its recordsets are read, and the decision about its serial and status.
//!
//! Invariants:
//! - A primary zone keeps its serial only if no name server has a newer one, and none can have other content under it.
//!   Otherwise it gets a serial that is newer than all known ones.
//! - A secondary zone always keeps its master's serial.
//! - A zone is ACTIVE only if it was, and every name server that answered has its serial.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::{BuildHasher as _, RandomState};

use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::{RData, Soa};
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::soa;
use ordain_domain::pool::Pool;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::status::{Action, Status};
use ordain_domain::zone::{SoaTimers, Zone, ZoneKind};
use ordain_store::repo::recordsets;

use super::dnames::Dnames;
use super::recordset::{Converted, SourceSet};
use super::serials::Polled;
use super::verify::Transferred;
use super::{Context, GENERATION};

#[derive(Debug)]
pub(super) struct Draft {
    pub(super) zone: Zone,
    /// Designate had changes that may not have reached the name servers.
    pub(super) is_pending: bool,
    /// Ordain serves other records than Designate did.
    pub(super) content_differs: bool,
    /// The zone's row is already in a batch.
    pub(super) is_written: bool,
    pub(super) polled: Polled,
    pub(super) transferred: Option<Transferred>,
    /// The apex SOA and NS, which are held back until the serial is decided.
    soa: Option<Converted>,
    ns: Option<Converted>,
    /// Hashes of the names and types so far.
    seen: HashSet<u64>,
    /// For the hash of each name, the type of its first recordset that has records.
    first_types: HashMap<u64, RecordType>,
    dnames: Dnames,
    hasher: RandomState,
}

impl Draft {
    pub(super) fn new(zone: Zone, is_pending: bool) -> Self {
        Self {
            zone,
            is_pending,
            content_differs: false,
            is_written: false,
            polled: Polled::default(),
            transferred: None,
            soa: None,
            ns: None,
            seen: HashSet::new(),
            first_types: HashMap::new(),
            dnames: Dnames::default(),
            hasher: RandomState::new(),
        }
    }

    /// False for a zone that is being deleted, and for a secondary zone before its first transfer.
    pub(super) fn is_served(&self) -> bool {
        let zone = &self.zone;
        !zone.progress.is_deleting() && (zone.kind == ZoneKind::Primary || zone.transferred_at.is_some())
    }

    /// Converts a recordset. Returns it unless it is left out or held back.
    pub(super) fn add(&mut self, set: SourceSet, cx: &Context<'_>) -> Option<Converted> {
        self.is_pending |= set.pending.is_some();
        if set.is_deleted() {
            return None;
        }
        let converted = set.convert(&self.zone, cx.findings);
        self.content_differs |= converted.as_ref().is_none_or(|converted| converted.differs);
        let converted = converted?;
        let (name, kind) = (&converted.set.name, converted.set.kind);
        if let Some(problem) = self.conflict(&converted.set) {
            cx.findings.error(format!("zone {}: {name} {kind}", self.zone.name), problem);
            self.content_differs = true;
            return None;
        }
        if self.zone.kind == ZoneKind::Primary && !converted.set.records.is_empty() {
            self.dnames.add(&self.zone.name, name, kind);
        }
        if let Some(transferred) = &mut self.transferred {
            self.content_differs |= !transferred.compare(&self.zone, &converted, cx.findings);
        }
        match kind {
            RecordType::Soa => self.soa = Some(converted),
            RecordType::Ns if *name == self.zone.name => self.ns = Some(converted),
            _ => return Some(self.counted(converted)),
        }
        None
    }

    /// Says why the zone cannot have this recordset beside the earlier ones. Name servers refuse a whole zone that
    /// breaks the rules for CNAME (RFC 2181, section 10.1).
    fn conflict(&mut self, set: &Recordset) -> Option<String> {
        let (key, is_cname) = (set.name.key(), set.kind == RecordType::Cname);
        if !self.seen.insert(self.hasher.hash_one((&key, set.kind))) {
            return Some(String::from("another recordset has the same name and type"));
        }
        match set.records.len() {
            0 => None,
            _ if is_cname && set.name == self.zone.name => {
                Some(String::from("a CNAME cannot be at the apex"))
            }
            count @ 2.. if is_cname => {
                Some(format!("a CNAME recordset can have only one record, not {count}"))
            }
            _ => {
                let first = *self.first_types.entry(self.hasher.hash_one(&key)).or_insert(set.kind);
                (is_cname != (first == RecordType::Cname)).then(|| {
                    format!("the name also has a recordset of type {first}, and a CNAME allows no other data")
                })
            }
        }
    }

    fn counted(&mut self, converted: Converted) -> Converted {
        self.zone.recordset_count += 1;
        if !converted.set.managed {
            self.zone.record_count += converted.set.records.len() as u64;
        }
        converted
    }

    /// Decides the serial and status, and returns the apex SOA and NS.
    pub(super) fn finish(&mut self, cx: &Context<'_>) -> Vec<Converted> {
        if let Some(transferred) = self.transferred.take() {
            self.content_differs |= !transferred.finish(&self.zone, cx.findings);
        }
        for (name, problem) in self.dnames.conflicts() {
            cx.findings.warn(format!("zone {}: {name} DNAME", self.zone.name), problem);
            self.content_differs = true;
        }
        let stored = match self.soa.as_ref().map(|set| set.data.as_slice()) {
            Some([RData::Soa(soa)]) => Some(soa.clone()),
            _ => None,
        };
        match cx.pools.get(self.zone.pool_id) {
            _ if !self.is_served() => self.is_pending = true,
            Some(pool) if self.zone.kind == ZoneKind::Primary => {
                self.finish_primary(pool, stored.as_ref(), cx);
            }
            _ => self.finish_secondary(stored.as_ref()),
        }
        self.is_pending |= self.polled.is_behind;
        cx.findings.count("zones to propagate", self.is_pending.into());
        let is_served = self.is_served();
        let progress = &mut self.zone.progress;
        (progress.action, progress.status, progress.propagated) = match progress.action {
            _ if !self.is_pending => (Action::None, Status::Active, GENERATION),
            Action::Delete => (Action::Delete, Status::Pending, Generation::FIRST),
            action if action == Action::Create || !is_served => {
                (Action::Create, Status::Pending, Generation::NEVER)
            }
            _ => (Action::Update, Status::Pending, Generation::FIRST),
        };
        let held = self.soa.take().into_iter().chain(self.ns.take());
        held.map(|converted| self.counted(converted)).collect()
    }

    /// Designate's row has timers of its own; the master's are in the SOA record.
    fn finish_secondary(&mut self, stored: Option<&Soa>) {
        if let Some(&Soa { serial, refresh, retry, expire, minimum, .. }) = stored {
            self.zone.serial = serial;
            self.zone.timers = SoaTimers { refresh, retry, expire, minimum };
        }
        self.content_differs |= stored.is_none();
    }

    fn finish_primary(&mut self, pool: &Pool, stored: Option<&Soa>, cx: &Context<'_>) {
        self.use_pool_ns_records(pool, cx);
        let (own, now) = (self.zone.serial, cx.clock.now());
        let in_database = stored.map_or(own, |soa| newest(own, soa.serial));
        let mut latest = in_database;
        if let Some((server, serial)) =
            self.polled.newest.as_ref().filter(|(_, serial)| serial.is_newer_than(latest))
        {
            let problem = format!(
                "name server {server} has serial {serial}, which is ahead of the database's {in_database}; all \
                 changes that it ignored will go live"
            );
            cx.findings.warn(format!("zone {}", self.zone.name), problem);
            latest = *serial;
        }
        // An unchanged SOA record stays as Designate wrote it, until the zone's next change.
        if latest == own
            && stored.is_some_and(|soa| soa.serial == own)
            && !self.is_pending
            && !self.content_differs
        {
            return;
        }
        self.is_pending = true;
        self.zone.serial = latest.next(now.seconds());
        cx.findings.count("zones with a new serial", 1);
        let first = pool.ns_in_order().first().map(|ns| ns.hostname.clone());
        let mname = first.or_else(|| stored.map(|soa| soa.mname.clone())).unwrap_or_else(Name::root);
        let text = soa::text(&mname, &self.zone.email, self.zone.serial, self.zone.timers);
        let old = self.soa.take();
        self.soa = Some(self.generate(old, RecordType::Soa, vec![text], cx));
    }

    fn use_pool_ns_records(&mut self, pool: &Pool, cx: &Context<'_>) {
        let wanted = soa::ns_records(pool);
        let lowercase =
            |names: &[String]| names.iter().map(|name| name.to_ascii_lowercase()).collect::<BTreeSet<_>>();
        match &mut self.ns {
            _ if wanted.is_empty() => {}
            // In the pool's order, so that a pool update finds nothing to change.
            Some(ns) if lowercase(&ns.set.records) == lowercase(&wanted) => ns.set.records = wanted,
            _ => {
                let old = self.ns.take();
                let before = old.as_ref().map(|ns| ns.set.records.join(" ")).unwrap_or_default();
                let problem =
                    format!("its NS records [{before}] are replaced by the pool's [{}]", wanted.join(" "));
                cx.findings.warn(format!("zone {}", self.zone.name), problem);
                self.ns = Some(self.generate(old, RecordType::Ns, wanted, cx));
                self.content_differs = true;
            }
        }
    }

    /// Replaces the records of an apex recordset, which keeps its id.
    fn generate(
        &self,
        old: Option<Converted>,
        kind: RecordType,
        records: Vec<String>,
        cx: &Context<'_>,
    ) -> Converted {
        let mut set = recordsets::generated(&self.zone, kind, records, GENERATION, cx.clock.now());
        if let Some(Converted { set: old, .. }) = old {
            let change = Action::Update;
            set = Recordset { records: set.records, managed: true, generation: GENERATION, change, ..old };
        }
        Converted { set, data: Vec::new(), claims: Vec::new(), differs: true }
    }
}

fn newest(one: Serial, other: Serial) -> Serial {
    if other.is_newer_than(one) { other } else { one }
}
