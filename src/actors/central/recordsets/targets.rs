//! Looks up the target of a new ALIAS before it is written, if its name has answers that would otherwise be interrupted.
//!
//! That is the case if the alias replaces a CNAME, or takes its name from a wildcard. It is assumed for the first records
//! of a zone, which may come from another provider, and for an undo.
//!
//! The first attempt at such a write is validated, and then refused with a fault that asks for the lookups. The second one
//! writes the alias together with its addresses, so no version of the zone lacks them. An import makes the same lookups
//! while its zone is hidden.
//!
//! Invariants:
//! - Only the write itself waits, without a lock or its lane, and for at most [`MAX_WAIT`]. It then goes on without
//!   addresses.
//! - Nothing is looked up for a write that is refused, or for a dry run.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::sync::OnceLock;
use std::time::Duration;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::alias::refresh::Lookup;
use ordain_domain::zone::alias::{self, ADDRESS_TYPES, MAX_ADDRESSES};
use ordain_domain::zone::lookup::{self, Located};
use ordain_domain::zone::occlusion::{Served, Write};
use ordain_domain::zone::recordset::Recordset;
use ordain_runtime::sync::fair_limit::Limits;
use ordain_store::repo::{aliases, occlusion};
use ordain_store::{StoreError, Tx};
use parking_lot::Mutex;

use crate::actors::central::CentralService;
use crate::actors::central::error::CentralError;
use crate::actors::central::writer::{FirstAddresses, ZoneWriter};
use crate::actors::worker::api::aliases::LookUpTargets;
use crate::transport::{Cx, Fault, leave_lane};

/// Long enough for a second resolver to answer after the first has timed out.
const MAX_WAIT: Duration = Duration::from_secs(5);
/// The part of that time which is left for the worker's reply to arrive.
const REPLY_TIME: Duration = Duration::from_millis(500);

/// The CNAME and ALIAS records that are followed within a zone.
const MAX_CHAIN: usize = 8;
/// The most targets of one write that are followed within the zone. They are limited because that happens under the
/// zone's lock. A resolver is asked for the others.
const MAX_FOLLOWED: usize = 32;
/// A project has at most 64 writes that wait for lookups; further ones go on without addresses. Of those with several
/// targets, four have their lookups run at a time, so that its unresponsive targets cannot take all of a worker's lookups.
pub(crate) const LOOKUP_LIMITS: Limits = Limits { admitted_per_key: 64, running_per_key: 4, ..Limits::NONE };

/// The lookups of one write.
#[derive(Debug, Default)]
pub(crate) struct Targets {
    wanted: Mutex<HashSet<Name>>,
    found: OnceLock<HashMap<Name, Lookup>>,
    /// By the name of the alias, as of the write's last attempt.
    starts: Mutex<HashMap<Name, Start>>,
}

/// Where a new alias gets its first addresses from.
#[derive(Debug, Clone)]
enum Start {
    Zone(Vec<IpAddr>),
    Lookup(Name),
}

impl FirstAddresses for Targets {
    fn addresses(&self, set: &Recordset) -> Vec<IpAddr> {
        let addresses = match self.starts.lock().get(&set.name) {
            Some(Start::Zone(addresses)) => Some(addresses.clone()),
            Some(Start::Lookup(target)) => {
                self.found.get().and_then(|found| Some(found.get(target)?.first_addresses(&set.name)))
            }
            None => None,
        };
        addresses.unwrap_or_default()
    }
}

impl Targets {
    pub(crate) fn are_wanted(&self) -> bool {
        !self.wanted.lock().is_empty()
    }

    /// Decides where the new aliases of valid writes get their first addresses, and notes the lookups that this needs.
    /// With `includes_new_names`, an alias gets addresses even if its name had no answer before.
    pub(super) async fn plan(
        &self,
        tx: &mut dyn Tx,
        writer: &mut ZoneWriter,
        writes: &[Write<'_>],
        includes_new_names: bool,
    ) -> Result<(), CentralError> {
        let created = writes.iter().filter_map(|(before, after)| after.filter(|_| before.is_none()));
        let mut aliases: Vec<&Recordset> = created.filter(|set| set.kind == RecordType::ALIAS).collect();
        if aliases.is_empty() || writer.is_dry_run() {
            return Ok(());
        }
        let deleted = || writes.iter().filter_map(|(before, after)| before.filter(|_| after.is_none()));
        let has_addresses = |set: &&Recordset| ADDRESS_TYPES.contains(&set.kind) && !set.records.is_empty();
        let taken_over: HashSet<&Name> = deleted().filter(has_addresses).map(|set| &set.name).collect();
        aliases.retain(|set| !taken_over.contains(&set.name));

        // A deleted DNAME or delegation has answered for the names below it too.
        let vacated: HashSet<&Name> = deleted().map(|set| &set.name).collect();
        let (id, apex) = (writer.zone().id, writer.zone().name.clone());
        let above =
            |set: &Recordset| Vec::from_iter(set.name.ancestors().take_while(|name| name.is_within(&apex)));
        let wildcard_key = |parent: &Name| format!("*.{}", parent.key());
        let keys: BTreeSet<String> =
            aliases.iter().flat_map(|set| above(set)).map(|name| wildcard_key(&name)).collect();
        writer.flush(tx).await?;
        let wildcards =
            occlusion::find_at(tx, id, keys, usize::MAX, |set: &Served| Some(set.name.key())).await?;
        let wildcards: HashSet<String> = wildcards.into_iter().collect();
        let covers = |name: &Name| vacated.contains(name) || wildcards.contains(&wildcard_key(name));
        aliases
            .retain(|set| includes_new_names || vacated.contains(&set.name) || above(set).iter().any(covers));

        let written = writes.iter().filter_map(|(before, after)| {
            let set = before.or(*after)?;
            Some(((set.name.clone(), set.kind), after.map(|set| set.records.as_slice()).unwrap_or_default()))
        });
        let request = Request { written: written.collect(), import_children: None };
        Ok(self.choose_starts(tx, &aliases, &request, MAX_FOLLOWED).await?)
    }

    /// Like [`Self::plan`], for the aliases of an import whose recordsets are stored. `children` are its hosted child
    /// zones. An import holds no lock, so it follows all targets.
    pub(crate) async fn plan_import(
        &self,
        tx: &mut dyn Tx,
        aliases: &[Recordset],
        children: &[Name],
    ) -> Result<(), StoreError> {
        let request = Request { written: Written::new(), import_children: Some(children) };
        self.choose_starts(tx, &Vec::from_iter(aliases), &request, usize::MAX).await
    }

    async fn choose_starts(
        &self,
        tx: &mut dyn Tx,
        aliases: &[&Recordset],
        request: &Request<'_>,
        max_followed: usize,
    ) -> Result<(), StoreError> {
        let mut starts = HashMap::new();
        let mut followed = HashMap::<Name, Start>::new();
        for &set in aliases {
            let Ok(target) = alias::target(&set.name, &set.records) else { continue };
            if target.is_within(&set.zone_name)
                && !followed.contains_key(&target)
                && followed.len() < max_followed
            {
                followed.insert(target.clone(), follow(tx, set, request).await?);
            }
            starts.insert(set.name.clone(), followed.get(&target).cloned().unwrap_or(Start::Lookup(target)));
        }
        if self.found.get().is_none() {
            let outside = starts.values().filter_map(|start| match start {
                Start::Lookup(target) => Some(target.clone()),
                Start::Zone(_) => None,
            });
            *self.wanted.lock() = outside.collect();
        }
        *self.starts.lock() = starts;
        Ok(())
    }
}

/// The records that a request leaves in each recordset that it writes.
type Written<'a> = HashMap<(Name, RecordType), &'a [String]>;

/// What a resolver cannot know yet of a zone.
struct Request<'a> {
    written: Written<'a>,
    /// Set if all the zone's recordsets are new. Its child zones do not name it as their parent yet.
    import_children: Option<&'a [Name]>,
}

/// Follows the target of an alias for as long as its own zone has records for it, because a resolver cannot know yet
/// what the same request writes.
async fn follow(tx: &mut dyn Tx, set: &Recordset, request: &Request<'_>) -> Result<Start, StoreError> {
    let mut next = alias::target(&set.name, &set.records).ok();
    for _ in 0..MAX_CHAIN {
        let Some(name) = next.take() else { break };
        let Some(owner) = answering_owner(tx, set, &name, request).await? else {
            return Ok(Start::Lookup(name));
        };
        let mut sets = Vec::new();
        for kind in [RecordType::A, RecordType::Aaaa, RecordType::Cname, RecordType::ALIAS] {
            let records = match request.written.get(&(owner.clone(), kind)) {
                Some(records) => records.to_vec(),
                None => aliases::records_at(tx, set.zone_id, &owner, kind).await?,
            };
            sets.push((kind, records));
        }
        let of_family = |(kind, records): &(RecordType, Vec<String>)| {
            alias::addresses([(*kind, records)]).into_iter().take(MAX_ADDRESSES)
        };
        let addresses: Vec<IpAddr> = sets.iter().flat_map(of_family).collect();
        if !addresses.is_empty() {
            return Ok(Start::Zone(addresses));
        }
        next = sets.iter().find_map(|(_, records)| Name::parse(records.first()?).ok());
    }
    Ok(Start::Zone(Vec::new()))
}

/// The owner whose recordsets answer for `name` after the request: itself, or a wildcard that the request writes. `None`
/// if only a resolver can tell.
async fn answering_owner(
    tx: &mut dyn Tx,
    set: &Recordset,
    name: &Name,
    request: &Request<'_>,
) -> Result<Option<Name>, StoreError> {
    let Request { written, import_children } = request;
    let apex = &set.zone_name;
    if !name.is_within(apex) || import_children.unwrap_or_default().iter().any(|child| name.is_within(child))
    {
        return Ok(None);
    }
    let mut path = occlusion::load_path(tx, set.zone_id, apex, name).await?;
    let needed = HashSet::<Name>::from_iter(lookup::needed_names(apex, name));
    for ((owner, kind), records) in written.iter().filter(|((owner, _), _)| needed.contains(owner)) {
        let kinds = path.kinds.entry(owner.clone()).or_default();
        if records.is_empty() {
            kinds.remove(kind);
        } else {
            kinds.insert(*kind);
        }
    }
    let is_new = |owner: &Name| import_children.is_some() || written.keys().any(|(own, _)| own == owner);
    Ok(match lookup::locate(apex, name, &path) {
        Located::Owner(owner) if owner == *name || is_new(&owner) => Some(owner),
        _ => None,
    })
}

impl CentralService {
    /// Has a worker look up the targets that a write has asked for. A failure only leaves them without addresses.
    pub(crate) async fn look_up_targets(&self, cx: &Cx, targets: &Targets) {
        let mut names = Vec::from_iter(std::mem::take(&mut *targets.wanted.lock()));
        names.sort_unstable();
        let (cx, project) = (cx.within(MAX_WAIT.min(cx.remaining() / 2)), &cx.caller.project);
        let look_up = async {
            let ticket = self.alias_lookups.admit(project).map_err(|_| Fault::timeout())?;
            leave_lane();
            let _permit = if names.len() > 1 { Some(ticket.run_before(cx.deadline).await) } else { None };
            let wait = cx.remaining().saturating_sub(REPLY_TIME);
            let message = LookUpTargets { resolvers: self.alias.resolver_addresses(), names, wait };
            self.worker.call(&cx.as_system(), message).await
        };
        let found = look_up.await.unwrap_or_else(|fault| {
            tracing::warn!(%fault, "failed to look up new aliases; they have no addresses until their next lookup");
            Vec::new()
        });
        targets.found.get_or_init(|| found.into_iter().collect());
    }
}
