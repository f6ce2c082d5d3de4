//! Loads everything needed to validate new zones, in one batch of queries.
//!
//! Invariants: the locks on the pools, the names and (if it has a zone quota) the project are taken before the reads
//! and held until the transaction ends. The quota itself is read before locking.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{PoolId, ProjectId};
use ordain_domain::pool::Pool;
use ordain_domain::tenancy::quota::{QuotaRules, Quotas};

use super::locks;
use super::tree::{self, Around};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::admin::{blacklists, quotas, tlds};
use crate::repo::identity::{self, Identity};
use crate::repo::pools;

/// The zones that a project wants to create.
#[derive(Debug, Clone, Copy)]
pub struct CreateRequest<'a> {
    pub project: &'a ProjectId,
    /// Distinct names, none of which is below another.
    pub names: &'a [&'a Name],
    /// The target pool, if it is known without scheduling.
    pub pool: Option<PoolId>,
    pub rules: QuotaRules,
}

/// The context for creating one zone.
#[derive(Debug)]
pub struct CreateContext {
    pub quotas: Quotas,
    /// The project's zone count, capped at its quota.
    pub count: u64,
    pub tld: tlds::Verdict,
    /// The blacklist patterns, sorted.
    pub blacklist: Vec<String>,
    /// Existing zones at, above and below the name.
    pub around: Around,
    /// The requested pool, or else all pools, oldest first.
    pub pools: Vec<Pool>,
    /// The final serial of the last deleted zone with this name. Only loaded if a pool was requested.
    pub last: Option<Serial>,
}

/// Loads the create context for each name, and the database's identity, which tells whether it was just restored. With
/// `take_locks`, the result stays valid until the transaction ends, and the call can fail with a lock timeout.
pub async fn load_create_contexts_and_identity(
    tx: &mut dyn Tx,
    request: CreateRequest<'_>,
    take_locks: bool,
) -> Result<(Vec<CreateContext>, Identity), StoreError> {
    let CreateRequest { project, names, pool, rules } = request;
    let quotas = quotas::effective(tx, project, rules).await?;
    // An unlimited or unreachable quota needs no count and no project lock, so zones can be created concurrently.
    let limit = u32::try_from(quotas.zones).ok();
    let lock_query =
        take_locks.then(|| locks::create_query(tx.dialect(), limit.map(|_| project), names)).flatten();
    let has_lock_query = lock_query.is_some();
    let mut queries = Vec::from_iter(lock_query);
    queries.extend([super::count_query(project, limit.unwrap_or(0)), blacklists::patterns_query()]);
    queries.push(identity::query(tx.dialect()));
    queries.extend(pools::queries_for(pool));
    queries.extend(tlds::verdict_queries(names));
    if pool.is_some() {
        queries.extend(names.iter().map(|name| tree::last_serial_query(name)));
    }
    queries.extend(tree::around_queries(names));
    let mut results = tx.query_all(queries).await?.into_iter();
    if has_lock_query {
        results.next();
    }
    let mut next = || results.next().unwrap_or_default();
    let count = next().pop().map(|mut row| row.number("n")).transpose()?.unwrap_or_default();
    let blacklist = blacklists::read_patterns(next())?;
    let identity = identity::read(next())?;
    let pools = pools::read(tx, &mut results)?;
    let verdicts = tlds::read_verdicts(names, &mut results)?;
    let last = |_: &_| match pool {
        Some(_) => tree::read_last_serial(results.next().unwrap_or_default()),
        None => Ok(None),
    };
    let serials = names.iter().map(last).collect::<Result<Vec<_>, _>>()?;
    let around = Around::read(tx, names, &mut results).await?;
    let contexts = verdicts.into_iter().zip(serials).zip(around).map(|((tld, last), around)| CreateContext {
        quotas,
        count,
        tld,
        blacklist: blacklist.clone(),
        around,
        pools: pools.clone(),
        last,
    });
    Ok((contexts.collect(), identity))
}
