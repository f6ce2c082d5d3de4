//! Database writes for creating zones.
//!
//! Invariants:
//! - Each function runs within one transaction and is safe to retry.
//! - A new zone's first generation is already published and holds its SOA and, for a primary, its NS set.
//! - In a pool that signs new zones, the second generation is the signed one.
//! - Existing zones directly below it become its children.
//! - A reverse zone copies the PTR records of floating IPs that it would hide in its parent.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::soa;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::import::Size;
use ordain_domain::dnssec::start::Start;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::pool::{Pool, ownership};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::parent::key_check::{Answer, Arrival, Origin};
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::status::{Action, Progress, Status};
use ordain_domain::zone::{SoaTimers, Zone, ZoneKind, serial_check};
use ordain_store::repo::{catalogs, recordsets, versions, zones};
use ordain_store::{StoreError, Tx};
use serde::{Deserialize, Serialize};

use super::admission::{self, Admitted, Limits, Privileges};
use super::copied_ptrs::{self, CopiedPtr};
use super::imported::add_to_counts;
use crate::actors::central::api::zones::CreateZone;
use crate::actors::central::dnssec::{self, parent_check};
use crate::actors::central::error::CentralError;
use crate::actors::central::writer::ns_addresses;

/// The inputs for creating a zone.
#[derive(Debug, Clone)]
pub(crate) struct NewZone {
    pub(crate) id: ZoneId,
    pub(crate) project: ProjectId,
    pub(crate) email: String,
    pub(crate) default_ttl: u32,
    pub(crate) timers: SoaTimers,
    pub(crate) limits: Limits,
    pub(crate) privileges: Privileges,
    pub(crate) now: Timestamp,
    pub(crate) request: CreateZone,
    /// Set if the zone comes from a zone file.
    pub(crate) imported: Option<Imported>,
    /// What the zone's parent publishes for it.
    pub(crate) parent: Answer,
}

/// An import whose recordsets are already written but hidden.
#[derive(Debug, Clone)]
pub(crate) struct Imported {
    pub(crate) serial: Serial,
    pub(crate) size: Size,
    /// The number of recordsets with the addresses of aliases, which `size` leaves out.
    pub(crate) address_sets: u64,
    /// The child zones that the recordsets were validated against.
    pub(crate) children: Vec<Name>,
    /// Set if no unsigned version may be served.
    pub(crate) signing: Option<Start>,
    /// The file has RRSIG records.
    pub(crate) has_signatures: bool,
}

impl NewZone {
    /// Refuses a zone that its parent's DS records would make fail validation. A secondary zone has its master's keys.
    pub(super) async fn expect_valid(
        &self,
        tx: &mut dyn Tx,
        admitted: &Admitted,
    ) -> Result<(), CentralError> {
        if self.request.kind != ZoneKind::Primary {
            return Ok(());
        }
        let file = self.imported.as_ref();
        let arrival = Arrival {
            zone: &self.request.name,
            pool: &admitted.pool,
            start: file.and_then(|file| file.signing.as_ref()),
            origin: file.map_or(Origin::Empty, |file| Origin::File { has_signatures: file.has_signatures }),
            now: self.now,
        };
        // Only a name that had a zone has a last serial.
        let former_owner = admitted.last.map(|_| &self.project);
        parent_check::admit(tx, &arrival, &self.parent, admitted.parent, former_owner).await
    }

    /// The imported serial or the current time, advanced past the last serial of an earlier zone of this name, which a
    /// name server may still hold. The time is also advanced after a restore; see [`serial_check::first_serial`]. A
    /// secondary zone uses 1 until its first transfer.
    fn first_serial(&self, admitted: &Admitted) -> Serial {
        let (now, last) = (self.now.seconds(), admitted.last);
        if let Some(Imported { serial, .. }) = &self.imported {
            return last.filter(|last| !serial.is_newer_than(*last)).map_or(*serial, |last| last.next(now));
        }
        match self.request.kind {
            ZoneKind::Secondary => Serial::new(1),
            ZoneKind::Primary | ZoneKind::Catalog => {
                serial_check::first_serial(last, admitted.database.latest_restore(self.now), self.now)
            }
        }
    }
}

/// A new zone, and all zones that need publishing as a result.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Created {
    pub(crate) zone: Zone,
    pub(crate) touched: Vec<ZoneId>,
}

/// An admitted zone that is not written yet.
#[derive(Debug)]
pub(crate) struct Draft {
    pub(crate) created: Created,
    /// The generated recordsets: SOA, NS, the addresses of name servers, and copied PTR records.
    sets: Vec<Recordset>,
    copied_ptrs: Vec<CopiedPtr>,
    /// An import has already written the zone row, hidden.
    is_hidden: bool,
    /// How the zone is signed, and the reason for its history.
    signing: Option<(Start, &'static str)>,
}

impl Draft {
    pub(crate) fn new(new: &NewZone, admitted: &Admitted) -> Self {
        let serial = new.first_serial(admitted);
        let ns = soa::ns_records(&admitted.pool);
        let mname = admitted.pool.ns_in_order().first().map_or_else(Name::root, |ns| ns.hostname.clone());
        let mut sets = vec![(RecordType::Soa, vec![soa::text(&mname, &new.email, serial, new.timers)])];
        if new.request.kind == ZoneKind::Primary {
            sets.push((RecordType::Ns, ns));
        }
        let mut zone = new_zone(new, admitted, serial, sets.len());
        let requested = new.imported.as_ref().and_then(|imported| imported.signing.clone());
        let is_withheld = requested.is_some();
        let by_pool =
            || Some((dnssec::pool_default(&zone, &admitted.pool)?, "switched on, as the pool's default"));
        let signing = requested.map(|start| (start, "switched on by the import")).or_else(by_pool);
        if signing.is_some() {
            zone.progress.generation = zone.progress.generation.next();
        }
        if is_withheld {
            zone.progress.published = Generation::NEVER;
        }
        let set = |(kind, records)| recordsets::generated(&zone, kind, records, Generation::FIRST, new.now);
        Self {
            sets: sets.into_iter().map(set).collect(),
            copied_ptrs: Vec::new(),
            is_hidden: new.imported.is_some(),
            signing,
            created: Created {
                touched: std::iter::once(zone.id)
                    .chain(admitted.children.iter().map(|zone| zone.id))
                    .collect(),
                zone,
            },
        }
    }

    /// Adds the addresses of the pool's name servers whose names are in the zone, unless an import has written some.
    pub(crate) async fn add_ns_addresses(&mut self, tx: &mut dyn Tx, pool: &Pool) -> Result<(), StoreError> {
        let zone = &mut self.created.zone;
        let writes = ns_addresses::writes(tx, zone, pool, None, zone.created_at).await?;
        for set in writes.into_iter().filter_map(|write| write.after) {
            zone.recordset_count += 1;
            let generation = Generation::FIRST;
            self.sets.push(Recordset { generation, action: Action::Create, status: Status::Pending, ..set });
        }
        Ok(())
    }

    /// Adds the PTR records of floating IPs that the zone would hide in its parent.
    pub(crate) async fn add_parents_ptrs(&mut self, tx: &mut dyn Tx) -> Result<(), StoreError> {
        let children = Vec::from_iter(self.children());
        self.copied_ptrs = copied_ptrs::find(tx, &self.created.zone, &children, self.is_hidden).await?;
        for copied in &self.copied_ptrs {
            self.created.zone.recordset_count += 1;
            self.sets.push(copied.new.clone());
        }
        Ok(())
    }

    fn children(&self) -> impl Iterator<Item = ZoneId> {
        let Created { zone, touched } = &self.created;
        touched.iter().copied().filter(move |id| *id != zone.id)
    }
}

/// Admits and inserts a zone.
pub(crate) async fn create(tx: &mut dyn Tx, new: &NewZone) -> Result<Created, CentralError> {
    let mut admitted =
        admission::admit(tx, &new.limits, new.privileges, &new.project, &new.request, true).await?;
    new.expect_valid(tx, &admitted).await?;
    if let Some(imported) = &new.imported
        && may_hide_old_copies(tx, &admitted.pool).await?
    {
        admitted.last = Some(serial_check::last_of_old_primary(imported.serial, admitted.last));
    }
    let mut draft = Draft::new(new, &admitted);
    if let Some(imported) = &new.imported {
        if imported.signing.is_some() {
            dnssec::check_pool(&admitted.pool)?;
        }
        add_to_counts(tx, new, imported, &mut draft.created.zone, &admitted).await?;
    }
    draft.add_ns_addresses(tx, &admitted.pool).await?;
    draft.add_parents_ptrs(tx).await?;
    write(tx, &[&draft], new.now).await?;
    Ok(draft.created)
}

/// True if a server of the pool can have an old primary's copy of a new zone without a worker noticing. One that follows
/// a catalog loads its old file only when the member appears, and a driver does not say that it has adopted a zone.
/// No driver handles a secondary that is not a target.
async fn may_hide_old_copies(tx: &mut dyn Tx, pool: &Pool) -> Result<bool, StoreError> {
    let adopts = pool.targets.iter().any(|target| ownership::adopted_sources(target).next().is_some());
    Ok(adopts || lists_other_servers(pool) || catalogs::of_pool(tx, pool.id).await?.is_some())
}

/// True if the pool lists servers besides its targets. Each address family is counted separately, because the pools of
/// `ordain init` and `ordain dev` list one server under an address of each. A host name counts for both.
fn lists_other_servers(pool: &Pool) -> bool {
    let count = |is_ipv4: bool| {
        let addresses = pool.nameservers.iter().map(|server| server.at.host.parse::<IpAddr>().ok());
        addresses.filter(|address| address.is_none_or(|ip| ip.is_ipv4() == is_ipv4)).count()
    };
    !pool.also_notifies.is_empty() || count(true).max(count(false)) > pool.targets.len()
}

/// Inserts zones admitted under locks in this transaction. They must be distinct and not nested.
pub(crate) async fn write(tx: &mut dyn Tx, drafts: &[&Draft], now: Timestamp) -> Result<(), StoreError> {
    for draft in drafts {
        adopt(tx, draft.created.zone.id, &Vec::from_iter(draft.children()), now).await?;
    }
    let mut fresh = Vec::with_capacity(drafts.len());
    for draft in drafts {
        match draft.is_hidden {
            true => zones::reveal(tx, &draft.created.zone, now).await?,
            false => fresh.push(&draft.created.zone),
        }
    }
    zones::add(tx, &fresh, now).await?;
    let zones = || drafts.iter().map(|draft| &draft.created.zone);
    // Deletion locks the parent's name: either the parent is gone by now, or the deletion will see these children.
    let parents: BTreeSet<ZoneId> = zones().filter_map(|zone| zone.parent_id).collect();
    for parent in parents {
        if zones::get_any(tx, parent).await?.is_none() {
            return Err(tx.stale("parent zone"));
        }
    }
    // Neither new nor imported zones have the generated recordsets yet.
    let sets: Vec<&Recordset> = drafts.iter().flat_map(|draft| &draft.sets).collect();
    recordsets::add(tx, &sets).await?;
    let shown: Vec<_> = zones().map(|zone| (zone.id, zone.serial, Generation::FIRST)).collect();
    versions::record_all(tx, &shown, now).await?;
    for draft in drafts {
        copied_ptrs::finish(tx, &draft.copied_ptrs).await?;
        if let Some((start, event)) = draft.signing.clone() {
            dnssec::start_new_zone(tx, &draft.created.zone, start, event, now).await?;
        }
    }
    Ok(())
}

/// Makes existing zones the children of `parent`. Each gets a new generation, whose claim delegates it there.
pub(crate) async fn adopt(
    tx: &mut dyn Tx,
    parent: ZoneId,
    children: &[ZoneId],
    now: Timestamp,
) -> Result<(), StoreError> {
    for child in children {
        // Lock and reread: a busy zone may have changed since admission.
        let Some(mut child) = zones::lock(tx, *child).await? else { continue };
        child.parent_id = Some(parent);
        child.progress = child.progress.changed();
        zones::update(tx, &mut child, now).await?;
    }
    Ok(())
}

/// Builds the zone row. `generated` is its initial recordset count.
pub(crate) fn new_zone(new: &NewZone, admitted: &Admitted, serial: Serial, generated: usize) -> Zone {
    let request = &new.request;
    Zone {
        id: new.id,
        pool_id: admitted.pool.id,
        project_id: Some(new.project.clone()),
        name: request.name.clone(),
        kind: request.kind,
        email: new.email.clone(),
        description: request.description.clone(),
        ttl: request.ttl.unwrap_or(Ttl::from_wire(new.default_ttl)),
        timers: new.timers,
        serial,
        progress: Progress::created(),
        shared: false,
        attributes: request.attributes.clone(),
        masters: request.masters.clone(),
        parent_id: admitted.parent,
        recordset_count: generated as u64,
        record_count: 0,
        hard_delete: false,
        version: 1,
        created_at: new.now,
        updated_at: None,
        transferred_at: None,
        published_at: Some(new.now),
    }
}
