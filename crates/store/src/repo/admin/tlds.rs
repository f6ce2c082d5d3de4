//! Top-level domains under which zones may be created.
//!
//! Invariants: an empty list allows every name. Names are compared case-insensitively.

use std::collections::BTreeSet;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::TldId;
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::tenancy::tld::Tld;
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::list::{List, everything};
use crate::repo::{BoundQuery, QueryResults};
use crate::sql::Query;
use crate::table::{self, columns};
use crate::value::{Value, args};

columns! {
    Tld in "tlds" as "t", versioned "tld";
    fixed { version, created_at }
    mutable { name, description }
    selected { updated_at }
}

/// The unique constraint on the TLD name.
pub const TAKEN: &str = "tlds_name";

/// The result of checking a zone name against the TLD list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The name is below a listed TLD, or the list is empty.
    Admissible,
    /// The name is itself a listed TLD.
    IsATld,
    /// The name is not below any listed TLD.
    NotBelowATld,
}

fn normalized(name: &Name) -> String {
    name.key().trim_end_matches('.').to_owned()
}

/// Yields the name and each of its parent domains.
fn suffixes(normalized: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(normalized), |rest| rest.split_once('.').map(|(_, rest)| rest))
}

/// Builds the queries that check `names` against the TLD list.
pub(crate) fn verdict_queries(names: &[&Name]) -> [BoundQuery; 2] {
    let names: Vec<String> = names.iter().map(|name| normalized(name)).collect();
    let suffixes: BTreeSet<&str> = names.iter().flat_map(|name| suffixes(name)).collect();
    let mut query = Query::new("SELECT lower(name) AS name FROM tlds WHERE lower(name) IN ");
    query.bind_set(suffixes.into_iter().map(Value::from).collect());
    [(query.sql.into(), query.args), ("SELECT 1 AS one FROM tlds LIMIT 1".into(), args![])]
}

/// Decodes the results of [`verdict_queries`] into one verdict per name.
pub(crate) fn read_verdicts(names: &[&Name], results: &mut QueryResults) -> Result<Vec<Verdict>, StoreError> {
    let found = results.next().unwrap_or_default();
    let any = results.next().unwrap_or_default();
    let found = found.into_iter().map(|mut row| row.text("name")).collect::<Result<BTreeSet<_>, _>>()?;
    let verdict = |name: &&Name| {
        let name = normalized(name);
        if found.contains(&name) {
            Verdict::IsATld
        } else if any.is_empty() || suffixes(&name).any(|suffix| found.contains(suffix)) {
            Verdict::Admissible
        } else {
            Verdict::NotBelowATld
        }
    };
    Ok(names.iter().map(verdict).collect())
}

/// Inserts a TLD. Violates [`TAKEN`] if the name already exists.
pub async fn insert(tx: &mut dyn Tx, tld: &Tld) -> Result<(), StoreError> {
    check_name_unused(tx, tld).await?;
    table::insert(tx, tld).await
}

pub async fn get(tx: &mut dyn Tx, id: TldId) -> Result<Option<Tld>, StoreError> {
    table::get(tx, id.into()).await
}

/// Returns a page of TLDs. Fails with [`StoreError::MarkerNotFound`] for an unknown marker.
pub async fn find(
    tx: &mut dyn Tx,
    name: Option<&str>,
    page: &PageRequest<NamedSortKey>,
) -> Result<Page<Tld>, StoreError> {
    let dialect = tx.dialect();
    let name = name.map(str::to_ascii_lowercase);
    let list = List::named::<Tld>(page.sort_key, "lower(t.name)");
    list.items(tx, everything(), page, |query| query.and_text(dialect, "lower(t.name)", name.as_deref()))
        .await
}

/// Saves a TLD, incrementing its version and setting `updated_at` to `now`.
///
/// # Errors
/// [`TAKEN`] if another TLD has the name, [`StoreError::Retry`] if the row changed since it was read.
pub async fn update(tx: &mut dyn Tx, tld: &mut Tld, now: Timestamp) -> Result<(), StoreError> {
    check_name_unused(tx, tld).await?;
    table::update(tx, tld, now).await
}

/// Deletes a TLD and returns whether it existed.
pub async fn delete(tx: &mut dyn Tx, id: TldId) -> Result<bool, StoreError> {
    Ok(tx.run("DELETE FROM tlds WHERE id = $1", args![id]).await? > 0)
}

/// Checks uniqueness case-insensitively. The table's constraint is case-sensitive.
async fn check_name_unused(tx: &mut dyn Tx, tld: &Tld) -> Result<(), StoreError> {
    let sql = "SELECT 1 AS one FROM tlds WHERE lower(name) = $1 AND id <> $2";
    match tx.row(sql, args![tld.name.to_ascii_lowercase(), tld.id]).await? {
        Some(_) => Err(StoreError::Unique { constraint: TAKEN.to_owned() }),
        None => Ok(()),
    }
}
