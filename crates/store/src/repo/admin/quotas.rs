//! Per-project quota overrides.
//!
//! Invariants: a quota without an override uses the current default, as do all quotas if per-project quotas are
//! disabled.

use ordain_domain::ids::ProjectId;
use ordain_domain::tenancy::quota::{QuotaRules, Quotas, Resource};

use crate::driver::Tx;
use crate::error::StoreError;
use crate::value::args;

/// Returns the defaults with the project's overrides applied.
pub async fn effective(
    tx: &mut dyn Tx,
    project: &ProjectId,
    rules: QuotaRules,
) -> Result<Quotas, StoreError> {
    let mut quotas = rules.defaults;
    if !rules.per_project {
        return Ok(quotas);
    }
    let sql = "SELECT resource, hard_limit FROM quotas WHERE project_id = $1";
    for mut row in tx.rows(sql, args![project]).await? {
        override_one(&mut quotas, &row.text("resource")?, row.int("hard_limit")?);
    }
    Ok(quotas)
}

/// Applies one override row. Unknown resources are ignored.
pub(crate) fn override_one(quotas: &mut Quotas, name: &str, limit: i64) {
    if let Some(resource) = Resource::ALL.into_iter().find(|r| r.as_str() == name) {
        quotas.set(resource, limit);
    }
}

/// Overrides one quota of a project. A negative limit means unlimited.
pub async fn set(
    tx: &mut dyn Tx,
    project: &ProjectId,
    resource: Resource,
    limit: i64,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO quotas (project_id, resource, hard_limit) VALUES ($1, $2, $3) \
               ON CONFLICT (project_id, resource) DO UPDATE SET hard_limit = excluded.hard_limit";
    tx.run(sql, args![project, resource.as_str(), limit]).await?;
    Ok(())
}

/// Removes all overrides of a project.
pub async fn reset(tx: &mut dyn Tx, project: &ProjectId) -> Result<(), StoreError> {
    tx.run("DELETE FROM quotas WHERE project_id = $1", args![project]).await?;
    Ok(())
}
