//! Describes to the operator what applying a pool file changed, and what follows from it.
//!
//! Invariant: a description names the parts of a pool and its name servers, and no other value, which could be a secret.

use std::collections::BTreeSet;

use ordain_config::files::pool_file::PoolSpec;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::{PoolId, TargetId};
use ordain_domain::pool::{Pool, Target};
use ordain_domain::zone::count_text;
use ordain_store::repo::pools;
use ordain_store::{Store, StoreError};

use super::apply::Change;
use super::catalog;

const DOCTOR: &str = "  the targets have not been tested: run `ordain doctor`\n";

/// The pools before a file is applied.
#[derive(Debug)]
pub struct Before {
    pools: Vec<Pool>,
    /// The pools whose catalog zone differs from the file's.
    other_catalogs: Vec<PoolId>,
}

impl Before {
    /// Reads the pools that `specs` will be applied to.
    ///
    /// # Errors
    /// If the database fails.
    pub async fn read(store: &Store, specs: &[PoolSpec]) -> Result<Self, StoreError> {
        let (pools, mut other_catalogs) = (store.read(|tx| Box::pin(pools::list(tx))).await?, Vec::new());
        for pool in &pools {
            if let Some(wanted) = spec_of(pool, specs).and_then(|spec| spec.catalog_zone.as_ref())
                && !store.read(|tx| Box::pin(catalog::is_current(tx, pool.id, wanted))).await?
            {
                other_catalogs.push(pool.id);
            }
        }
        Ok(Self { pools, other_catalogs })
    }

    /// The name of a server that `ordain pool add-server` has added, and whose target `specs` lack.
    #[must_use]
    pub fn dropped_server(&self, specs: &[PoolSpec]) -> Option<&str> {
        self.pools.iter().find_map(|pool| {
            let targets = spec_of(pool, specs)?.targets.as_ref()?;
            let joined = pool.targets.iter().filter(|target| pool.joined_server(target).is_some());
            let mut names = joined.filter_map(|target| target.description.as_deref());
            let is_listed = |name: &str| {
                pool.ns_records.iter().any(|ns| ns.hostname.as_str().strip_suffix('.') == Some(name))
            };
            names.find(|name| {
                is_listed(name) && targets.iter().all(|one| one.description.as_deref() != Some(name))
            })
        })
    }

    /// The names of the pools whose stored `also_notifies` `specs` leave out. Deleting a list's last entry has that
    /// effect.
    #[must_use]
    pub fn pools_that_keep_secondaries<'s>(&self, specs: &'s [PoolSpec]) -> Vec<&'s str> {
        let notifying = self.pools.iter().filter(|pool| !pool.also_notifies.is_empty());
        let wanted = notifying.filter_map(|pool| spec_of(pool, specs));
        wanted.filter(|spec| spec.also_notifies.is_none()).map(|spec| spec.name.as_str()).collect()
    }

    /// Returns one line for the change, and an indented one for each consequence.
    #[must_use]
    pub fn describe(&self, change: &Change, dry_run: bool) -> String {
        let would = if dry_run { "would be " } else { "" };
        match change {
            Change::Created(pool) => {
                let doctor = if dry_run || pool.targets.is_empty() { "" } else { DOCTOR };
                format!("{}: {would}created, id {}\n{doctor}", pool.name, pool.id)
            }
            Change::Updated { pool, zones } => {
                let old = self.pools.iter().find(|old| old.id == pool.id).unwrap_or(pool);
                let has_new_catalog = self.other_catalogs.contains(&pool.id);
                let mut parts = changed_parts(old, pool);
                parts.extend(has_new_catalog.then_some("catalog_zone"));
                let listed =
                    if parts.is_empty() { String::new() } else { format!(" ({})", parts.join(", ")) };
                let mut lines = vec![format!("{}: {would}updated{listed}\n", pool.name)];
                for (from, to, verb) in [(old, pool, "leave"), (pool, old, "enter")] {
                    let is_kept = |name: &&Name| to.ns_records.iter().any(|ns| ns.hostname == **name);
                    let names = from.ns_records.iter().map(|ns| &ns.hostname).filter(|name| !is_kept(name));
                    let action = if dry_run { format!("would {verb}") } else { format!("{verb}s") };
                    lines.extend(names.map(|name| format!("  {name} {action} the NS records\n")));
                }
                if !zones.is_empty() {
                    lines.push(format!("  {} got the pool's NS set\n", count_text(zones.len())));
                }
                if has_new_catalog || pools::starts_rollout(old, pool) {
                    let will = if dry_run { "would" } else { "will" };
                    lines.push(format!("  all its zones {will} be checked on the name servers again\n"));
                } else if parts.contains(&"nameservers") && !dry_run {
                    lines.push(
                        "  to check its zones on these name servers, run `ordain pool recheck`\n".into(),
                    );
                }
                lines.extend((parts.contains(&"targets") && !dry_run).then(|| DOCTOR.to_owned()));
                lines.concat()
            }
            Change::Deleted(pool) => format!("{}: {would}deleted\n", pool.name),
        }
    }
}

fn spec_of<'s>(pool: &Pool, specs: &'s [PoolSpec]) -> Option<&'s PoolSpec> {
    specs.iter().find(|spec| spec.id.map_or(spec.name == pool.name, |id| id == pool.id))
}

/// The keys of the pool file whose values differ. The ids of parts do not count, nor does their order, except for targets.
fn changed_parts(old: &Pool, new: &Pool) -> Vec<&'static str> {
    let ns_records = |pool: &Pool| -> BTreeSet<_> {
        pool.ns_records.iter().map(|record| (record.priority, record.hostname.to_string())).collect()
    };
    let nameservers = |pool: &Pool| -> BTreeSet<_> {
        pool.nameservers.iter().map(|server| (server.at.clone(), server.tsigkey_id)).collect()
    };
    let also_notifies =
        |pool: &Pool| -> BTreeSet<_> { pool.also_notifies.iter().map(|one| one.at.clone()).collect() };
    let id = TargetId::random();
    let targets =
        |pool: &Pool| -> Vec<_> { pool.targets.iter().map(|one| Target { id, ..one.clone() }).collect() };
    let parts = [
        ("name", old.name != new.name),
        ("description", old.description != new.description),
        ("attributes", old.attributes != new.attributes),
        ("ns_records", ns_records(old) != ns_records(new)),
        ("nameservers", nameservers(old) != nameservers(new)),
        ("targets", targets(old) != targets(new)),
        ("also_notifies", also_notifies(old) != also_notifies(new)),
    ];
    parts.into_iter().filter_map(|(name, differs)| differs.then_some(name)).collect()
}
