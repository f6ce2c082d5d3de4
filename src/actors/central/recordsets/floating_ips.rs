//! Handlers for [`crate::actors::central::api::floating_ips`].
//!
//! Invariants:
//! - A record is written to the zone that answers for its name, so it neither hides other records nor is hidden.
//! - A missing reverse zone is created with its first record, in one transaction, in the service's own project.
//! - A new zone copies its parent's records, so an address can have several. Lookups show the closest.
//! - A record is visible only to the project, and for the floating IP, that it was created for.
//! - A record is removed when a lookup proves that its project released the floating IP.
//! - Records that other projects created at the same name remain theirs. Those of the cloud's own projects, such as
//!   Neutron's, are replaced.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{PoolId, ProjectId, ZoneId};
use ordain_domain::pool::scheduler::Filter;
use ordain_domain::tenancy::quota::QuotaRules;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::floating_ip::{FloatingIp, Ptr};
use ordain_domain::zone::lookup::{self, Cut};
use ordain_domain::zone::managed::{Mode, Wanted};
use ordain_domain::zone::occlusion::Served;
use ordain_domain::zone::ownership::Refusal;
use ordain_domain::zone::parent::key_check::Answer;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::Tx;
use ordain_store::repo::recordsets::managed::{self, ManagedPtr};
use ordain_store::repo::recordsets::{self, ChangeContext, Subject};
use ordain_store::repo::{occlusion, zones};
use serde::{Deserialize, Serialize};

use super::reverse_zones::closest_zone;
use crate::actors::central::api::floating_ips::{FindPtrs, Gone, SetPtr, UnsetPtr};
use crate::actors::central::api::neutron_ptrs::ReplaceNeutronPtr;
use crate::actors::central::api::zones::CreateZone;
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::Event;
use crate::actors::central::writer::ZoneWriter;
use crate::actors::central::zone_access::writable;
use crate::actors::central::zones::admission::{self, Privileges};
use crate::actors::central::zones::creation::{self, NewZone};
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle, Message as _, Open};

/// Maximum number of stale records removed per lookup.
const MAX_REMOVALS: usize = 100;
/// Upper bound on the age of a network service response when central processes it.
const MAX_RESPONSE_AGE: Duration = Duration::from_secs(300);

/// The result of setting a PTR record.
#[derive(Debug, Serialize, Deserialize)]
struct Done {
    ptr: Ptr,
    /// Zones to publish.
    touched: Vec<ZoneId>,
}

impl Handle<FindPtrs> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindPtrs) -> Result<Vec<Option<Ptr>>, Fault> {
        let project = &own_project(cx)?;
        let names = m.seen.iter().map(ptr_name).collect::<Result<Vec<_>, _>>()?;
        let (at_names, own) = self
            .store
            .read(|tx| {
                Box::pin(async {
                    let at_names = managed::at(tx, &names).await?;
                    let own = match m.gone {
                        Gone::Unknown => Vec::new(),
                        Gone::OthersIn(_) | Gone::One(..) => managed::of(tx, project).await?,
                    };
                    Ok::<_, CentralError>((at_names, own))
                })
            })
            .await?;
        let now = self.clock.now();
        let answer_age = Duration::from_millis(m.age);
        let at = |name: &Name| at_names.iter().filter(|record| record.set.name == *name).collect::<Vec<_>>();
        let mut stale: Vec<&ManagedPtr> = Vec::new();
        let mut found = Vec::with_capacity(m.seen.len());
        for (ip, name) in m.seen.iter().zip(&names) {
            let (ours, others): (Vec<_>, Vec<_>) =
                at(name).into_iter().partition(|record| record.is_of(project, ip));
            // Other regions may use the same address, and it may have been reassigned since the response.
            let is_stale =
                |record: &&ManagedPtr| record.region == ip.region && age(&record.set, now) >= answer_age;
            stale.extend(others.into_iter().filter(is_stale));
            found.push(ours.first().map(|record| ptr(&record.set, record)));
        }
        let is_gone = |record: &&ManagedPtr| {
            let is_missing = match &m.gone {
                Gone::Unknown => false,
                Gone::OthersIn(regions) => {
                    regions.contains(&record.region)
                        && !m
                            .seen
                            .iter()
                            .any(|ip| ip.region == record.region && Some(ip.id) == record.floating_ip)
                }
                Gone::One(region, id) => record.region == *region && record.floating_ip == Some(*id),
            };
            is_missing && age(&record.set, now) > MAX_RESPONSE_AGE
        };
        if sees_all(cx) {
            stale.extend(own.iter().filter(is_gone));
        }
        self.remove_stale(cx, &stale).await;
        Ok(found)
    }
}

impl Handle<SetPtr> for CentralService {
    async fn handle(&self, cx: &Cx, m: SetPtr) -> Result<Ptr, Fault> {
        self.set_ptr(cx, SetPtr::NAME, &m, None).await
    }
}

impl Handle<ReplaceNeutronPtr> for CentralService {
    async fn handle(&self, cx: &Cx, m: ReplaceNeutronPtr) -> Result<Open<Ptr>, Fault> {
        self.set_ptr(cx, ReplaceNeutronPtr::NAME, &m.ptr, Some(&m.service_project)).await.map(Open)
    }
}

impl Handle<UnsetPtr> for CentralService {
    async fn handle(&self, cx: &Cx, m: UnsetPtr) -> Result<(), Fault> {
        let project = &own_project(cx)?;
        self.allow(cx, Rule::Default, &Target::owned_by(Some(project)))?;
        // The stored reply has room for one zone, and a central of 0.7.0 reads it too.
        let before = self.store.read(|tx| Box::pin(own_records(tx, project, &m.ip))).await?;
        let closest =
            self.once::<UnsetPtr, _, _>(cx, |tx| Box::pin(self.unset_ptr_in(tx, cx, project, &m.ip))).await?;
        let touched: BTreeSet<ZoneId> =
            before.iter().map(|record| record.set.zone_id).chain([closest]).collect();
        for zone in touched {
            self.nudge(cx, zone).await;
        }
        Ok(())
    }
}

impl CentralService {
    async fn set_ptr(
        &self,
        cx: &Cx,
        message: &'static str,
        m: &SetPtr,
        service_project: Option<&ProjectId>,
    ) -> Result<Ptr, Fault> {
        let project = &own_project(cx)?;
        self.allow(cx, Rule::Default, &Target::owned_by(Some(project)))?;
        let done: Done = self
            .once_as(cx, message, |tx| Box::pin(self.set_ptr_in(tx, cx, project, m, service_project)))
            .await?;
        for zone in done.touched {
            self.nudge(cx, zone).await;
        }
        Ok(done.ptr)
    }

    /// Removes the floating IP's records from all zones, and returns the closest zone that changed.
    async fn unset_ptr_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        project: &ProjectId,
        ip: &FloatingIp,
    ) -> Result<ZoneId, CentralError> {
        let seen = own_records(tx, project, ip).await?;
        let mut closest = None;
        for record in &seen {
            if self.remove_in(tx, cx, record).await? {
                closest = closest.or(Some(record.set.zone_id));
            }
        }
        // A new zone may have copied a record while this request waited for a lock.
        let left = own_records(tx, project, ip).await?;
        if left.iter().any(|record| seen.iter().all(|old| old.set.id != record.set.id)) {
            return Err(tx.stale("reverse zone").into());
        }
        closest.ok_or_else(|| no_ptr().into())
    }

    async fn set_ptr_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        project: &ProjectId,
        m: &SetPtr,
        service_project: Option<&ProjectId>,
    ) -> Result<Done, CentralError> {
        self.recordset_ttl(cx, m.ttl, None)?;
        let name = ptr_name(&m.ip)?;
        let mut touched = Vec::new();
        let zone_id = self.reverse_zone(tx, cx, &m.ip, service_project, &mut touched).await?;
        let context =
            recordsets::load_change_context(tx, zone_id, Subject::New(&name), self.config.quota_rules())
                .await?;
        let mut context = context.ok_or_else(refusals::zone_not_found)?;
        // A closer zone may have been created while this request waited for the lock.
        if zones::enclosing(tx, &name).await?.iter().any(|other| other.parent_id == Some(zone_id)) {
            return Err(tx.stale("reverse zone").into());
        }
        let zone = &context.zone;
        writable(zone)?;
        if zone.kind != ZoneKind::Primary {
            return Err(refusals::bad_request("The reverse zone is not a primary zone").into());
        }
        context.set = recordsets::by_name_type(tx, zone.id, &name, RecordType::Ptr).await?;
        let record = managed::at(tx, std::slice::from_ref(&name)).await?;
        if let Some(old) = &context.set {
            let record = record.iter().find(|record| record.set.id == old.id);
            self.check_overwrite(zone, project, m, old, record, service_project)?;
        }
        let now = self.clock.now();
        let records = vec![m.ptrdname.as_str().to_owned()];
        let candidate = Recordset::managed(zone, name.clone(), RecordType::Ptr, now);
        let candidate = Recordset { records: records.clone(), ..candidate };
        // Checked as new even if it replaces a record, because the caller could not see that it is hidden.
        let stored = context.set.take();
        context.kinds.retain(|kind| *kind != RecordType::Ptr);
        let mut writer = ZoneWriter::new(context.zone.clone());
        self.validate_managed(tx, cx, &mut writer, &context, &candidate).await?;
        // Even an equal record is written again, because its age decides whether another project may take it.
        let mode = Mode::Overwrite(m.description.clone());
        let wanted = vec![Wanted { name, kind: RecordType::Ptr, ttl: m.ttl, records, mode }];
        let mut written =
            writer.change_by(self, cx, now).reconcile(tx, Vec::from_iter(stored), wanted).await?;
        let set = written.pop().ok_or_else(no_ptr)?;
        let zone_ttl = writer.save(tx, now).await?.ttl;
        managed::assign(tx, &set, project, &m.ip, now).await?;
        touched.push(zone_id);
        // Other zones may have a record too, also of the address's last owner. It must not reappear.
        for earlier in &record {
            let is_stale =
                earlier.region == m.ip.region && age(&earlier.set, now) >= Duration::from_millis(m.age);
            if earlier.set.zone_id != zone_id
                && (is_stale || earlier.is_of(project, &m.ip))
                && self.remove_in(tx, cx, earlier).await?
            {
                touched.push(earlier.set.zone_id);
            }
        }
        let record = ManagedPtr {
            zone_ttl,
            tenant: Some(project.clone()),
            region: m.ip.region.clone(),
            floating_ip: Some(m.ip.id),
            set,
        };
        Ok(Done { ptr: ptr(&record.set, &record), touched })
    }

    /// Refuses to overwrite a client's record in a third project's zone, or the record of another project's floating IP
    /// that is in another region or was written after the caller's ownership was confirmed. A record that `service_project`
    /// has in its own zone is Neutron's for this address, and only the last condition applies to it.
    fn check_overwrite(
        &self,
        zone: &Zone,
        project: &ProjectId,
        m: &SetPtr,
        old: &Recordset,
        record: Option<&ManagedPtr>,
        service_project: Option<&ProjectId>,
    ) -> Result<(), CentralError> {
        let is_ours = [project, &self.config.managed_resource_tenant_id]
            .contains(&zone.project_id.as_ref().unwrap_or(project));
        let is_neutrons = service_project.is_some()
            && zone.project_id.as_ref() == service_project
            && old.project_id.as_ref() == service_project;
        let predates_lookup = age(old, self.clock.now()) >= Duration::from_millis(m.age);
        let free = match record {
            Some(record) if record.tenant.as_ref() == Some(project) => true,
            Some(record) => record.region == m.ip.region && predates_lookup,
            None => old.managed || is_ours || (is_neutrons && predates_lookup),
        };
        if free { Ok(()) } else { Err(Fault::from(Refusal::of_floating_ip(old, project)).into()) }
    }

    /// Returns the closest zone that encloses the address, or `None` if a zone for its /24 or /64 must be created.
    /// The zone of that /24 or /64 may have any owner. One of another size must be the caller's or the cloud's own.
    async fn existing_zone(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        ip: &FloatingIp,
        service_project: Option<&ProjectId>,
    ) -> Result<Option<ZoneId>, CentralError> {
        let name = ptr_name(ip)?;
        let usual = ip.address.zone_name().map_err(|error| name_fault(&error))?;
        let managed_project = &self.config.managed_resource_tenant_id;
        let enclosing = zones::enclosing(tx, &name).await?;
        let pool = self.pool_of_new_zones(tx).await?;
        let Some(zone) = closest_zone(&enclosing, &usual, pool, managed_project) else { return Ok(None) };
        // A wider zone that is being deleted must not keep the record from being set.
        if usual.is_below(&zone.name) && zone.progress.is_deleting() {
            return Ok(None);
        }
        // A wider zone that delegates the network does not answer for it.
        if usual.is_below(&zone.name) {
            let path = occlusion::load_path(tx, zone.id, &zone.name, &usual).await?;
            if matches!(lookup::cut(&zone.name, &usual, &path), Some(Cut::Delegation(_))) {
                return Ok(None);
            }
        }
        if usual.is_below(&zone.name) && zone.kind != ZoneKind::Primary {
            let is_hidden = |set: &Served| set.name.is_within(&usual).then_some(());
            if occlusion::find_within(tx, zone.id, &[&usual], 1, is_hidden).await?.is_empty() {
                return Ok(None);
            }
            let reason = "The reverse zone is a secondary zone, and a new zone would hide its records";
            return Err(refusals::bad_request(reason).into());
        }
        let owners = [cx.caller.project.as_ref(), Some(managed_project), service_project];
        let is_open = zone.project_id.is_some() && owners.contains(&zone.project_id.as_ref());
        match zone.name.label_count().cmp(&usual.label_count()) {
            Ordering::Less if !is_open => Err(refusals::illegal_child().into()),
            Ordering::Greater if !is_open => Err(refusals::illegal_parent().into()),
            _ => Ok(Some(zone.id)),
        }
    }

    /// Returns the pool in which a reverse zone would be created, or `None` if the scheduler has no certain choice.
    async fn pool_of_new_zones(&self, tx: &mut dyn Tx) -> Result<Option<PoolId>, CentralError> {
        let mut limits = self.limits();
        limits.scheduler =
            limits.scheduler.iter().copied().filter(|filter| *filter != Filter::Random).collect();
        match admission::pool_for(tx, &limits, Privileges::default(), &BTreeMap::new()).await {
            Ok(pool) => Ok(Some(pool.id)),
            Err(CentralError::Refused(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns the reverse zone for the address, creating it if needed.
    async fn reverse_zone(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        ip: &FloatingIp,
        service_project: Option<&ProjectId>,
        touched: &mut Vec<ZoneId>,
    ) -> Result<ZoneId, CentralError> {
        let name = ip.address.zone_name().map_err(|error| name_fault(&error))?;
        let project = &self.config.managed_resource_tenant_id;
        if let Some(zone) = self.existing_zone(tx, cx, ip, service_project).await? {
            return Ok(zone);
        }
        // Another request may be creating it concurrently.
        zones::hold_for_create(tx, None, &name).await?;
        if let Some(zone) = self.existing_zone(tx, cx, ip, service_project).await? {
            return Ok(zone);
        }
        let mut limits = self.limits();
        // These zones are created implicitly, and users could not free quota for them.
        limits.quotas = QuotaRules::UNLIMITED;
        let email = self.config.managed_resource_email.clone();
        let now = self.clock.now();
        let new = NewZone {
            id: ZoneId::made_at(now),
            project: project.clone(),
            email: email.clone(),
            default_ttl: self.config.default_ttl,
            timers: self.timers(),
            limits,
            privileges: Privileges::default(),
            now,
            request: CreateZone {
                name,
                kind: ZoneKind::Primary,
                email: Some(email),
                ttl: None,
                description: None,
                attributes: [].into(),
                masters: Vec::new(),
            },
            imported: None,
            // The operator has delegated the network, and no caller could lift a refusal.
            parent: Answer::Forced,
        };
        let created = creation::create(tx, &new).await?;
        self.emit(tx, cx, Event::ZoneCreated(&created.zone), new.now).await?;
        touched.extend(created.touched.iter().filter(|zone| **zone != created.zone.id));
        Ok(created.zone.id)
    }

    /// Removes the records of released floating IPs. The next lookup retries failures.
    async fn remove_stale(&self, cx: &Cx, stale: &[&ManagedPtr]) {
        let mut touched = BTreeSet::new();
        for record in stale.iter().take(MAX_REMOVALS) {
            let removed = self.store.transact(|tx| Box::pin(self.remove_in(tx, cx, record))).await;
            match removed {
                Ok(true) => {
                    let zone = record.set.zone_id;
                    let name = record.set.name.as_str();
                    tracing::info!(%zone, name, region = record.region, "removed PTR record of a released floating IP");
                    touched.insert(zone);
                }
                Ok(false) => {}
                Err(error) => {
                    tracing::warn!(%error, "failed to remove PTR record of a released floating IP");
                }
            }
        }
        for zone in touched {
            self.nudge(cx, zone).await;
        }
    }

    /// Removes the record if it still belongs to the same floating IP. Returns whether it did.
    async fn remove_in(&self, tx: &mut dyn Tx, cx: &Cx, seen: &ManagedPtr) -> Result<bool, CentralError> {
        let subject = Subject::Old(seen.set.id);
        let context =
            recordsets::load_change_context(tx, seen.set.zone_id, subject, self.config.quota_rules()).await?;
        let Some(ChangeContext { zone, set: Some(set), .. }) = context else { return Ok(false) };
        let record = managed::at(tx, std::slice::from_ref(&set.name)).await?;
        let is_same = |record: &ManagedPtr| {
            record.set.id == seen.set.id
                && (&record.tenant, &record.region, record.floating_ip)
                    == (&seen.tenant, &seen.region, seen.floating_ip)
        };
        if !record.iter().any(is_same) || zone.progress.is_deleting() {
            return Ok(false);
        }
        let now = self.clock.now();
        let mut writer = ZoneWriter::new(zone);
        writer.change_by(self, cx, now).delete(tx, set).await?;
        writer.save(tx, now).await?;
        Ok(true)
    }
}

/// Whether the network service lists all of the project's floating IPs to this caller. It silently omits those that the
/// token's roles may not see, and ignores project impersonation.
fn sees_all(cx: &Cx) -> bool {
    cx.caller.original_project.is_none() && (cx.caller.has_role("reader") || cx.caller.has_role("admin"))
}

/// Time since the last write.
fn age(set: &Recordset, now: Timestamp) -> Duration {
    now.since(set.updated_at.unwrap_or(set.created_at))
}

fn own_project(cx: &Cx) -> Result<ProjectId, Fault> {
    cx.caller.project.clone().ok_or_else(refusals::missing_project)
}

/// Returns the records of a project's floating IP, the one in the closest zone first.
async fn own_records(
    tx: &mut dyn Tx,
    project: &ProjectId,
    ip: &FloatingIp,
) -> Result<Vec<ManagedPtr>, CentralError> {
    let name = ptr_name(ip)?;
    let mut records = managed::at(tx, std::slice::from_ref(&name)).await?;
    records.retain(|record| record.is_of(project, ip));
    Ok(records)
}

fn ptr_name(ip: &FloatingIp) -> Result<Name, Fault> {
    ip.address.ptr_name().map_err(|error| name_fault(&error))
}

fn name_fault(error: &impl ToString) -> Fault {
    Fault::internal("unknown", error.to_string())
}

fn no_ptr() -> Fault {
    Fault::not_found("not_found", "The floating IP has no PTR record")
}

fn ptr(set: &Recordset, record: &ManagedPtr) -> Ptr {
    Ptr {
        zone_id: set.zone_id,
        ptrdname: set.records.first().cloned().unwrap_or_default(),
        ttl: set.ttl.unwrap_or(record.zone_ttl),
        description: set.description.clone(),
        action: set.action,
        status: set.status,
    }
}
