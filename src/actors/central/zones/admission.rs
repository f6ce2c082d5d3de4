//! Admission checks for new and undeleted zones.
//!
//! Invariants: checks run in the order that the API specifies, so a request with several errors always gets the same
//! one. All checks read within the transaction that inserts the zone.

use std::collections::BTreeMap;
use std::sync::Arc;

use ordain_config::ZonesConfig;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{PoolId, ProjectId, ZoneId};
use ordain_domain::pool::Pool;
use ordain_domain::pool::scheduler::{self, Candidate, Filter, ScheduleRequest, Undecided};
use ordain_domain::rng;
use ordain_domain::tenancy::blacklist;
use ordain_domain::tenancy::quota::{QuotaRules, Quotas, Resource};
use ordain_domain::zone::deleted::Contents;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::admin::{quotas, tlds, tsig_keys};
use ordain_store::repo::identity::Identity;
use ordain_store::repo::zones::{Around, CreateContext};
use ordain_store::repo::{pools, zones};
use ordain_store::{StoreError, Tx};
use serde::{Deserialize, Serialize};

use crate::actors::central::api::zones::CreateZone;
use crate::actors::central::error::CentralError;
use crate::actors::central::refusals;
use crate::transport::Fault;

/// Restrictions that policy lets the caller bypass.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Privileges {
    /// May use blacklisted names.
    pub(crate) blacklisted_names: bool,
    /// May use TTLs below the minimum.
    pub(crate) low_ttl: bool,
    /// May choose the pool.
    #[serde(default)]
    pub(crate) named_pool: bool,
    /// May use the configured names of one label.
    #[serde(default)]
    pub(crate) one_label: bool,
}

/// The configured limits that admission checks against.
#[derive(Debug, Clone)]
pub(crate) struct Limits {
    pub(crate) max_name_length: usize,
    pub(crate) min_ttl: u32,
    pub(crate) default_pool: PoolId,
    pub(crate) quotas: QuotaRules,
    pub(crate) scheduler: Arc<[Filter]>,
    pub(crate) zones: Arc<ZonesConfig>,
}

impl Limits {
    /// The pool for all new zones, if the scheduler always picks the default.
    fn only_pool(&self) -> Option<PoolId> {
        matches!(*self.scheduler, [Filter::DefaultPool]).then_some(self.default_pool)
    }
}

/// The placement of an admitted zone.
#[derive(Debug)]
pub(crate) struct Admitted {
    pub(crate) pool: Pool,
    /// The closest enclosing zone in the same pool.
    pub(crate) parent: Option<ZoneId>,
    /// Existing zones that become its direct children.
    pub(crate) children: Vec<Zone>,
    /// Final serial of the last deleted zone of this name. An import may raise it for the old primary's zone.
    pub(crate) last: Option<Serial>,
    /// Tells whether the database was just restored or failed over.
    pub(crate) database: Identity,
}

/// Runs all checks. With `take_locks`, takes locks that keep the result valid until the transaction ends.
pub(crate) async fn admit(
    tx: &mut dyn Tx,
    limits: &Limits,
    privileges: Privileges,
    project: &ProjectId,
    request: &CreateZone,
    take_locks: bool,
) -> Result<Admitted, CentralError> {
    let (mut found, database) =
        load_admission_data(tx, limits, project, &[&request.name], take_locks).await?;
    let context =
        found.pop().ok_or_else(|| StoreError::corrupt("zone", "admission query returned no row"))?;
    decide(tx, limits, privileges, project, request, context, database).await
}

/// Loads the admission data for `names`, which must be distinct and not nested.
pub(crate) async fn load_admission_data(
    tx: &mut dyn Tx,
    limits: &Limits,
    project: &ProjectId,
    names: &[&Name],
    take_locks: bool,
) -> Result<(Vec<CreateContext>, Identity), StoreError> {
    let request = zones::CreateRequest { project, names, pool: limits.only_pool(), rules: limits.quotas };
    zones::load_create_contexts_and_identity(tx, request, take_locks).await
}

/// Runs all checks on the data from [`load_admission_data`].
pub(crate) async fn decide(
    tx: &mut dyn Tx,
    limits: &Limits,
    privileges: Privileges,
    project: &ProjectId,
    request: &CreateZone,
    context: CreateContext,
    database: Identity,
) -> Result<Admitted, CentralError> {
    let name = &request.name;
    check_zone_quota(&context.quotas, context.count, generated(request.kind))?;
    admissible_name(limits, privileges, name, &context)?;
    admissible_ttl(limits.min_ttl, privileges.low_ttl, request.ttl)?;
    no_conflict(project, &context.around)?;
    let pool = choose(context.pools, limits, privileges, &request.attributes)?;
    let (parent, children) = place(tx, limits, &pool, context.around).await?;
    let last = match limits.only_pool() {
        Some(_) => context.last,
        None => zones::last_serial(tx, name).await?,
    };
    Ok(Admitted { pool, parent, children, last, database })
}

/// Runs the checks for a deleted zone that returns to its pool. The caller holds the locks for creating it.
pub(super) async fn readmit(
    tx: &mut dyn Tx,
    limits: &Limits,
    privileges: Privileges,
    zone: &Zone,
    contents: Contents,
) -> Result<Admitted, CentralError> {
    let project = zone.project_id.as_ref().ok_or_else(refusals::missing_project)?;
    let (names, pool) = (&[&zone.name], Some(zone.pool_id));
    let request = zones::CreateRequest { project, names, pool, rules: limits.quotas };
    let (mut found, database) = zones::load_create_contexts_and_identity(tx, request, false).await?;
    let context =
        found.pop().ok_or_else(|| StoreError::corrupt("zone", "admission query returned no row"))?;
    check_zone_quota(&context.quotas, context.count, generated(zone.kind))?;
    check_contents(&context.quotas, zone, contents)?;
    admissible_name(limits, privileges, &zone.name, &context)?;
    no_conflict(project, &context.around)?;
    let pool = context.pools.into_iter().find(|pool| pool.id == zone.pool_id);
    let pool = pool.ok_or_else(refusals::pool_of_zone_deleted)?;
    let (parent, children) = place(tx, limits, &pool, context.around).await?;
    Ok(Admitted { pool, parent, children, last: context.last, database })
}

/// Checks that `pool` can take the zone, and returns the zone's parent and direct children there.
async fn place(
    tx: &mut dyn Tx,
    limits: &Limits,
    pool: &Pool,
    around: Around,
) -> Result<(Option<ZoneId>, Vec<Zone>), CentralError> {
    if pool.id != limits.default_pool && !tsig_keys::pool_has_one(tx, pool.id).await? {
        return Err(refusals::pool_without_key().into());
    }
    let found = neighbours(pool.id, around)?;
    if pool.ns_records.is_empty() { Err(refusals::no_servers().into()) } else { Ok(found) }
}

/// The pool that the configured scheduler filters select.
pub(crate) async fn pool_for(
    tx: &mut dyn Tx,
    limits: &Limits,
    privileges: Privileges,
    attributes: &BTreeMap<String, String>,
) -> Result<Pool, CentralError> {
    let pools = match limits.only_pool() {
        Some(pool) => pools::get(tx, pool).await?.into_iter().collect(),
        None => pools::list(tx).await?,
    };
    Ok(choose(pools, limits, privileges, attributes)?)
}

fn choose(
    pools: Vec<Pool>,
    limits: &Limits,
    privileges: Privileges,
    attributes: &BTreeMap<String, String>,
) -> Result<Pool, Fault> {
    let chosen = match limits.only_pool() {
        Some(pool) => pool,
        None => {
            let candidates: Vec<_> =
                pools.iter().map(|pool| Candidate { id: pool.id, attributes: &pool.attributes }).collect();
            let wish = ScheduleRequest {
                attributes,
                may_name_pool: privileges.named_pool,
                default_pool: limits.default_pool,
                dice: rng::random(),
            };
            let lacks_default = limits
                .scheduler
                .iter()
                .any(|filter| matches!(filter, Filter::DefaultPool | Filter::Fallback))
                && !pools.iter().any(|pool| pool.id == limits.default_pool);
            scheduler::choose(&limits.scheduler, wish, &candidates).map_err(|error| match error {
                Undecided::NoPool if lacks_default => refusals::no_default_pool(limits.default_pool),
                error => scheduler_fault(error),
            })?
        }
    };
    let missing = || {
        if chosen == limits.default_pool { refusals::no_default_pool(chosen) } else { refusals::no_pool() }
    };
    pools.into_iter().find(|pool| pool.id == chosen).ok_or_else(missing)
}

fn scheduler_fault(error: Undecided) -> Fault {
    match error {
        Undecided::NoFilters => Fault::internal("no_filters_configured", error.to_string()),
        Undecided::NoPool => refusals::no_pool(),
        Undecided::SeveralPools => Fault::internal("multiple_pools_found", error.to_string()),
        Undecided::Forbidden => refusals::forbidden(),
    }
}

/// Number of generated recordsets in a new zone: SOA, plus NS for a primary.
const fn generated(kind: ZoneKind) -> u64 {
    match kind {
        ZoneKind::Primary => 2,
        ZoneKind::Secondary | ZoneKind::Catalog => 1,
    }
}

/// Checks that the project's quotas allow it to take over a zone with all its recordsets.
pub(crate) async fn within_quota(
    tx: &mut dyn Tx,
    limits: &Limits,
    project: &ProjectId,
    zone: &Zone,
) -> Result<(), CentralError> {
    let quotas = quotas::effective(tx, project, limits.quotas).await?;
    let count = match u32::try_from(quotas.zones) {
        Ok(limit) => zones::count_for_project(tx, project, limit).await?,
        // Negative (unlimited), or too large to reach.
        Err(_) => 0,
    };
    check_zone_quota(&quotas, count, 0)?;
    Ok(check_contents(&quotas, zone, zones::deleted::contents(tx, zone.id).await?)?)
}

/// Checks the quotas on what an existing zone holds. They do not limit what a secondary zone transfers.
fn check_contents(quotas: &Quotas, zone: &Zone, contents: Contents) -> Result<(), Fault> {
    let wanted = [
        (Resource::ZoneRecordsets, zone.recordset_count),
        (Resource::ZoneRecords, zone.record_count),
        (Resource::RecordsetRecords, contents.largest_set),
    ];
    if zone.kind == ZoneKind::Primary { refusals::check_quotas(quotas, &wanted) } else { Ok(()) }
}

/// Checks the quotas for adding a zone to the `zones` existing ones.
fn check_zone_quota(quotas: &Quotas, zones: u64, recordsets: u64) -> Result<(), Fault> {
    refusals::check_quotas(quotas, &[(Resource::Zones, zones + 1), (Resource::ZoneRecordsets, recordsets)])
}

fn admissible_name(
    limits: &Limits,
    privileges: Privileges,
    name: &Name,
    context: &CreateContext,
) -> Result<(), Fault> {
    if name.as_str().len() > limits.max_name_length {
        return Err(refusals::zone_name("Name too long"));
    }
    // Such a zone keeps all other projects from creating zones below it, so the operator chooses its name and owner.
    let is_one_label = name.label_count() < 2;
    if is_one_label && !limits.zones.lists(name) {
        return Err(refusals::zone_name(
            "More than one label is required: the name is not in [central.zones] one_label_names",
        ));
    } else if is_one_label && !privileges.one_label {
        return Err(refusals::one_label_forbidden());
    }
    let is_in_listed = is_one_label || context.around.above.iter().any(|zone| limits.zones.lists(&zone.name));
    match context.tld {
        tlds::Verdict::Admissible => {}
        tlds::Verdict::NotBelowATld if is_in_listed => {}
        tlds::Verdict::NotBelowATld => return Err(refusals::zone_name("Invalid TLD")),
        tlds::Verdict::IsATld => return Err(refusals::zone_name("Zone name cannot be the same as a TLD")),
    }
    if !privileges.blacklisted_names && blacklist::matches(&context.blacklist, name) {
        return Err(refusals::zone_name("Blacklisted zone name"));
    }
    Ok(())
}

/// Rejects a TTL below the minimum unless policy allows it.
pub(crate) fn admissible_ttl(minimum: u32, may_be_low: bool, ttl: Option<Ttl>) -> Result<(), CentralError> {
    match ttl {
        Some(ttl) if ttl.seconds() < minimum && !may_be_low => Err(refusals::low_ttl(minimum).into()),
        _ => Ok(()),
    }
}

/// Fails if another project owns the same name, the closest enclosing zone or a subzone, in any pool.
fn no_conflict(project: &ProjectId, around: &Around) -> Result<(), CentralError> {
    let foreign = |zone: &Zone| zone.project_id.as_ref() != Some(project);
    if around.same.iter().any(foreign) {
        return Err(refusals::zone_of_another_project().into());
    }
    let nearest = around.above.first().map(|z| z.name.label_count());
    if around.above.iter().any(|z| Some(z.name.label_count()) == nearest && foreign(z)) {
        return Err(refusals::illegal_child().into());
    }
    if around.below.iter().any(foreign) {
        return Err(refusals::illegal_parent().into());
    }
    Ok(())
}

/// Returns the parent and direct children within `pool`.
fn neighbours(pool: PoolId, around: Around) -> Result<(Option<ZoneId>, Vec<Zone>), CentralError> {
    let Around { same, above, below } = around;
    if let Some(existing) = same.iter().find(|z| z.pool_id == pool) {
        if existing.progress.is_deleting() {
            return Err(refusals::duplicate_of_deleting_zone().into());
        }
        return Err(refusals::duplicate_zone().into());
    }
    let parent = above.into_iter().find(|z| z.pool_id == pool).map(|z| z.id);
    let children = below.into_iter().filter(|z| z.pool_id == pool && z.parent_id == parent).collect();
    Ok((parent, children))
}
