//! The rules for the state after all writes of a request: placement, aliases and quotas.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::tenancy::quota::{Quotas, Resource};
use ordain_domain::zone::alias::{self, ADDRESS_TYPES, AliasError};
use ordain_domain::zone::edit::Counts;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::recordset_rules::{Placement, PlacementError, name_servers};
use ordain_store::repo::recordsets::{self, ChangeContext, ChangesetContext};
use ordain_store::repo::zones;
use ordain_store::{StoreError, Tx};

use super::rivals::Objection;
use super::{Judge, Source, Write, refused};
use crate::actors::central::refusals;
use crate::transport::Fault;

const CNAME_AT_APEX_WITHOUT_ALIAS: &str = "CNAME recordsets may not be created at the zone apex: DNS forbids it; use A \
    and AAAA, or ask the operator to switch on ALIAS records with [alias] resolvers";

/// What a zone holds around the names of a request, before its writes. It is read under the zone's lock.
#[derive(Debug, Default)]
pub(crate) struct Surroundings<'a> {
    /// The types at each of the names.
    kinds: HashMap<&'a Name, Vec<RecordType>>,
    /// The hosted child zones, of which all that contain one of the names must be here. Each has the NS records that
    /// delegate it.
    children: HashMap<Name, Vec<String>>,
    /// The managed recordsets of the aliases that the request deletes. They go too, so they are not among `kinds`.
    pub(crate) released: Vec<&'a Recordset>,
    pub(crate) quotas: Option<Quotas>,
}

impl<'a> Surroundings<'a> {
    /// For a write at one name. Only a zone with child zones needs a query.
    pub(crate) async fn of_name(
        tx: &mut dyn Tx,
        context: &ChangeContext,
        name: &'a Name,
    ) -> Result<Self, StoreError> {
        let mut children = HashMap::new();
        if context.has_children {
            let id = context.zone.id;
            for child in
                zones::enclosing(tx, name).await?.into_iter().filter(|zone| zone.parent_id == Some(id))
            {
                let delegation = recordsets::by_name_type(tx, id, &child.name, RecordType::Ns).await?;
                children.insert(child.name, delegation.map(|set| set.records).unwrap_or_default());
            }
        }
        let kinds = HashMap::from([(name, context.kinds.clone())]);
        Ok(Self { kinds, children, released: Vec::new(), quotas: context.quotas })
    }

    pub(crate) fn of_changeset(existing: &'a ChangesetContext, released: Vec<&'a Recordset>) -> Self {
        let mut children: HashMap<_, _> =
            existing.children.iter().map(|child| (child.clone(), Vec::new())).collect();
        let gone: HashSet<_> = released.iter().map(|set| set.id).collect();
        let mut kinds: HashMap<&Name, Vec<RecordType>> = HashMap::new();
        for set in existing.rows.values().filter(|set| !gone.contains(&set.id)) {
            kinds.entry(&set.name).or_default().push(set.kind);
            if let Some(servers) = children.get_mut(&set.name).filter(|_| set.kind == RecordType::Ns) {
                servers.clone_from(&set.records);
            }
        }
        Self { kinds, children, released, quotas: existing.quotas }
    }

    fn has(&self, set: &Recordset) -> bool {
        self.kinds.get(&set.name).is_some_and(|kinds| kinds.contains(&set.kind))
    }
}

/// The zone after the writes that are valid by themselves.
pub(super) struct Resulting<'a> {
    judge: &'a Judge<'a>,
    writes: Vec<&'a Write<'a>>,
    kinds: HashMap<&'a Name, Vec<RecordType>>,
    counts: Counts,
    /// The name servers of each child zone that was looked at.
    servers: RefCell<HashMap<&'a Name, HashSet<Name>>>,
}

impl<'a> Resulting<'a> {
    pub(super) fn of(judge: &'a Judge<'a>, writes: Vec<&'a Write<'a>>) -> Self {
        let around = judge.request.around;
        let mut kinds: HashMap<&Name, Vec<RecordType>> = HashMap::new();
        let mut counts = Counts::of(judge.zone);
        for set in &around.released {
            counts = counts.with(Some(set), None);
        }
        for (before, after) in writes.iter().map(|write| write.sides()) {
            counts = counts.with(before, after);
            let Some(set) = before.or(after) else { continue };
            let stored = || around.kinds.get(&set.name).cloned().unwrap_or_default();
            let at_name = kinds.entry(&set.name).or_insert_with(stored);
            at_name.retain(|kind| *kind != set.kind);
            at_name.extend(after.map(|set| set.kind));
        }
        Self { judge, writes, kinds, counts, servers: RefCell::default() }
    }

    /// The types that a recordset shares its name with.
    fn neighbours(&self, write: &Write<'_>, set: &Recordset) -> Vec<RecordType> {
        // Designate reports a second CNAME recordset as a misplaced one, and any other as a duplicate.
        let meets_itself = set.kind == RecordType::Cname && self.is_duplicate(write, set);
        let kinds = self.kinds.get(&set.name).into_iter().flatten().copied();
        kinds.filter(|kind| *kind != set.kind || meets_itself).collect()
    }

    fn is_duplicate(&self, write: &Write<'_>, set: &Recordset) -> bool {
        write.before.is_none() && self.judge.request.around.has(set)
    }

    /// The child zone that a recordset is in, unless it is glue for that zone.
    fn enclosing_child(&self, set: &Recordset) -> Option<&'a Name> {
        let children = &self.judge.request.around.children;
        let first = (!children.is_empty()).then(|| set.name.clone());
        let (child, stored) =
            std::iter::successors(first, Name::parent).find_map(|name| children.get_key_value(&name))?;
        let read = || {
            let is_delegation = |set: &Recordset| set.kind == RecordType::Ns && set.name == *child;
            let mut sides = self.writes.iter().map(|write| write.sides());
            match sides.find(|(before, after)| before.or(*after).is_some_and(is_delegation)) {
                Some((_, after)) => after.map(|set| name_servers(&set.records)).unwrap_or_default(),
                None => name_servers(stored),
            }
        };
        let is_glue = ADDRESS_TYPES.contains(&set.kind)
            && self.servers.borrow_mut().entry(child).or_insert_with(read).contains(&set.name);
        (!is_glue).then_some(child)
    }

    fn check_quotas(&self, wanted: &[(Resource, u64)]) -> Result<(), Fault> {
        self.judge.request.around.quotas.map_or(Ok(()), |quotas| refusals::check_quotas(&quotas, wanted))
    }
}

/// The error of a change set also names the quota of the zone's records if that is exceeded too.
pub(super) fn recordset_quota(resulting: &Resulting<'_>) -> Result<(), Fault> {
    if resulting.writes.iter().all(|write| write.before.is_some()) {
        return Ok(());
    }
    let recordsets = (Resource::ZoneRecordsets, resulting.counts.recordsets);
    match resulting.check_quotas(&[recordsets]) {
        Err(_) if resulting.judge.request.source != Source::Call => {
            resulting.check_quotas(&[recordsets, (Resource::ZoneRecords, resulting.counts.records)])
        }
        verdict => verdict,
    }
}

/// Name servers refuse a zone that has a DS recordset at its apex.
pub(super) fn ds_at_apex(
    resulting: &Resulting<'_>,
    write: &Write<'_>,
    set: &Recordset,
) -> Result<(), Objection> {
    if write.before.is_none() && set.kind == RecordType::DS && set.name == resulting.judge.zone.name {
        let message = "The DS recordset of a zone belongs in its parent zone";
        return Err(Fault::invalid("invalid_recordset_location", message).into());
    }
    Ok(())
}

pub(super) fn placement(
    resulting: &Resulting<'_>,
    write: &Write<'_>,
    set: &Recordset,
) -> Result<(), Objection> {
    let placement = Placement {
        zone: &set.zone_name,
        name: &set.name,
        rtype: set.kind,
        record_count: set.records.len(),
        neighbours: &resulting.neighbours(write, set),
        child_zones: resulting.enclosing_child(set).map(std::slice::from_ref).unwrap_or_default(),
        max_name_len: resulting.judge.central.config.max_recordset_name_len,
    };
    placement.check().map_err(|error| match error {
        PlacementError::CnameNotAlone => Objection { fault: refused(&error), rivals: placement.rivals() },
        PlacementError::CnameAtApex if !resulting.judge.central.alias.is_enabled() => {
            refused(&error).with_message(CNAME_AT_APEX_WITHOUT_ALIAS).into()
        }
        _ => refused(&error).into(),
    })
}

pub(super) fn alias(resulting: &Resulting<'_>, write: &Write<'_>, set: &Recordset) -> Result<(), Objection> {
    let (Judge { central, zone, .. }, neighbours) = (resulting.judge, resulting.neighbours(write, set));
    let before = write.before.as_ref();
    alias::check(zone, before, set, &neighbours, central.alias.is_enabled()).map_err(|error| Objection {
        fault: Fault::invalid(error.kind(), error.to_string()),
        rivals: if error == AliasError::BesideAddresses {
            alias::rivals(before, set, &neighbours)
        } else {
            Vec::new()
        },
    })
}

pub(super) fn pool_ns(resulting: &Resulting<'_>, write: &Write<'_>, _: &Recordset) -> Result<(), Objection> {
    Ok(resulting.judge.check_pool_ns(write)?)
}

/// As in Designate, its error also names the quota of the zone's records if that is exceeded too.
pub(super) fn recordset_size(
    resulting: &Resulting<'_>,
    _: &Write<'_>,
    set: &Recordset,
) -> Result<(), Objection> {
    let size = (Resource::RecordsetRecords, set.records.len() as u64);
    if set.managed || resulting.check_quotas(&[size]).is_ok() {
        return Ok(());
    }
    Ok(resulting.check_quotas(&[(Resource::ZoneRecords, resulting.counts.records), size])?)
}

pub(super) fn record_quota(resulting: &Resulting<'_>) -> Result<(), Fault> {
    match resulting.writes.iter().any(|write| write.after.as_ref().is_some_and(|set| !set.managed)) {
        true => resulting.check_quotas(&[(Resource::ZoneRecords, resulting.counts.records)]),
        false => Ok(()),
    }
}

pub(super) fn duplicate(
    resulting: &Resulting<'_>,
    write: &Write<'_>,
    set: &Recordset,
) -> Result<(), Objection> {
    if resulting.is_duplicate(write, set) { Err(write.duplicate_error().into()) } else { Ok(()) }
}
