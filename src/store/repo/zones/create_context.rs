//! What creating zones is decided on, found in one look.
//!
//! Invariants: where the zones are to be created, their names, and their project if that has a limit, are held from before the
//! look until the transaction ends. The limit is the one that stood when the look began.

use super::locks;
use super::tree::{self, Around};
use crate::domain::dns::name::Name;
use crate::domain::dns::serial::Serial;
use crate::domain::ids::{PoolId, ProjectId};
use crate::domain::pool::Pool;
use crate::domain::tenancy::quota::{QuotaRules, Quotas};
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::repo::admin::{blacklists, quotas, tlds};
use crate::store::repo::pools;

/// Whose zones they would be, and of what names.
#[derive(Debug, Clone, Copy)]
pub struct Wish<'a> {
    /// The owner.
    pub project: &'a ProjectId,
    /// The names, of which none is another one or lies below it.
    pub names: &'a [&'a Name],
    /// Where they would be, if that does not depend on what pools there are.
    pub pool: Option<PoolId>,
    /// Limits of projects.
    pub rules: QuotaRules,
}

/// What is there for a zone of one name.
#[derive(Debug)]
pub struct Plot {
    /// The project's limits.
    pub quotas: Quotas,
    /// How many zones the project has, as far as that matters to its limit.
    pub count: u64,
    /// What the list of top-level domains says.
    pub tld: tlds::Verdict,
    /// Patterns that names must not match, in order.
    pub blacklist: Vec<String>,
    /// The zones that one of this name has to do with.
    pub around: Around,
    /// The pool that was asked for, or all, oldest first.
    pub pools: Vec<Pool>,
    /// The serial that the last zone of this name ended with in the pool that was asked for.
    pub last: Option<Serial>,
}

/// Looks whether zones could be created, and answers for each name. With `holds` everything stays like that for whoever
/// creates them next.
///
/// # Errors
/// If the database fails, or others hold on for too long.
pub async fn plots(tx: &mut dyn Tx, wish: Wish<'_>, holds: bool) -> Result<Vec<Plot>, StoreError> {
    let Wish { project, names, pool, rules } = wish;
    let quotas = quotas::effective(tx, project, rules).await?;
    // A limit that is negative, or more than there will ever be, needs no count: such zones may come into being side by side.
    let limit = u32::try_from(quotas.zones).ok();
    let hold = holds.then(|| locks::create_query(tx.dialect(), limit.map(|_| project), names)).flatten();
    let is_held = hold.is_some();
    let mut queries = Vec::from_iter(hold);
    queries.extend([super::count_query(project, limit.unwrap_or(0)), blacklists::patterns_query()]);
    queries.extend(pools::queries_for(pool));
    queries.extend(tlds::verdict_queries(names));
    if pool.is_some() {
        queries.extend(names.iter().map(|name| tree::last_serial_query(name)));
    }
    queries.extend(tree::around_queries(names));
    let mut answers = tx.query_all(queries).await?.into_iter();
    if is_held {
        answers.next();
    }
    let mut next = || answers.next().unwrap_or_default();
    let count = next().pop().map(|mut row| row.number("n")).transpose()?.unwrap_or_default();
    let blacklist = blacklists::read_patterns(next())?;
    let pools = pools::read(tx, &mut answers)?;
    let verdicts = tlds::read_verdicts(names, &mut answers)?;
    let last = |_: &_| match pool {
        Some(_) => tree::read_last_serial(answers.next().unwrap_or_default()),
        None => Ok(None),
    };
    let serials = names.iter().map(last).collect::<Result<Vec<_>, _>>()?;
    let around = Around::read(tx, names, &mut answers).await?;
    let plots = verdicts.into_iter().zip(serials).zip(around).map(|((tld, last), around)| Plot {
        quotas,
        count,
        tld,
        blacklist: blacklist.clone(),
        around,
        pools: pools.clone(),
        last,
    });
    Ok(plots.collect())
}
