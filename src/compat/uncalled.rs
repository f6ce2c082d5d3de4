//! Public functions that Ordain itself does not call.

use tokio_util::sync::CancellationToken;

use crate::dns::authority::unavailable::Missing;
use crate::dns::tsig::Scope;
use crate::dns::wire::QName;
use crate::domain::dns::record_type::{MNEMONICS, RecordType};
use crate::domain::ids::{ProjectId, ZoneId};
use crate::domain::tenancy::quota::QuotaRules;
use crate::domain::time::Timestamp;
use crate::domain::zone::Zone;
use crate::domain::zone::generation::Generation;
use crate::http::RevocationWatch;
use crate::store::repo::admin::secrets::{SealReport, seal_readable};
use crate::store::repo::publishing::{self, PublishContext};
use crate::store::repo::recordsets::{
    ChangeContext, Generated, Subject, by_name_type, load_contexts, set_generated_over,
};
use crate::store::repo::zones::{
    CreateContext, CreateRequest, Published, feed_page, load_create_contexts_and_identity,
};
use crate::store::{StoreError, Tx};
use crate::transport::{FaultCode, Refused};

/// Returns true if `text` is the mnemonic of a type that is represented as `Other`, ignoring case.
#[must_use]
pub fn is_other_type(text: &str) -> bool {
    MNEMONICS.iter().any(|(_, name)| name.eq_ignore_ascii_case(text))
}

impl RevocationWatch {
    /// Runs until `stop` is cancelled.
    pub async fn run(self, stop: CancellationToken) {
        stop.run_until_cancelled(self.into_task().run()).await;
    }
}

impl Refused {
    /// True if the instance was overloaded, so that another one might accept the message.
    #[must_use]
    pub fn is_overload(&self) -> bool {
        self.fault.code == FaultCode::Overloaded
    }
}

impl Missing {
    /// True if an unavailable zone in `scope` encloses `name` and has more than `labels` labels.
    #[must_use]
    pub fn is_between(&self, labels: usize, name: &QName, scope: Option<Scope>) -> bool {
        self.any_between(labels, name, |zone, pool| scope.is_none_or(|scope| scope.covers(zone, pool)))
    }
}

/// Locks a zone and loads its publish context. Returns `None` if the zone does not exist.
pub async fn load_context(
    tx: &mut dyn Tx,
    zone: ZoneId,
    now: Timestamp,
) -> Result<Option<PublishContext>, StoreError> {
    Ok(publishing::load(tx, &[zone], false, now).await?.zones.pop().map(|(context, ..)| context))
}

/// Like [`load_context`] for several zones. Skips zones that are missing or locked by another transaction.
pub async fn try_load_contexts(
    tx: &mut dyn Tx,
    zones: &[ZoneId],
    now: Timestamp,
) -> Result<Vec<PublishContext>, StoreError> {
    Ok(publishing::load(tx, zones, true, now).await?.zones.into_iter().map(|(context, ..)| context).collect())
}

/// Loads the contexts of changes to any zones. Does not wait for locks: a zone that is missing, or locked by another
/// transaction, yields `None`.
pub async fn try_load_change_contexts(
    tx: &mut dyn Tx,
    changes: &[(ZoneId, Subject<'_>)],
    rules: QuotaRules,
) -> Result<Vec<Option<ChangeContext>>, StoreError> {
    let changes: Vec<_> = changes.iter().map(|(zone, subject)| (*zone, Some(*subject))).collect();
    let loaded = load_contexts(tx, &changes, false, rules).await?;
    Ok(loaded.into_iter().map(|found| found.map(|(context, _)| context)).collect())
}

/// Sets the apex SOA or NS recordset to `records` in the given generation, replacing any user-written one. Returns
/// `None` if it is unchanged.
pub async fn set_generated(
    tx: &mut dyn Tx,
    zone: &Zone,
    kind: RecordType,
    records: Vec<String>,
    generation: Generation,
    now: Timestamp,
) -> Result<Option<Generated>, StoreError> {
    let old = by_name_type(tx, zone.id, &zone.name, kind).await?;
    set_generated_over(tx, zone, old, kind, records, generation, now).await
}

/// Loads the create context for each name. With `take_locks`, the result stays valid until the transaction ends, and
/// the call can fail with a lock timeout.
pub async fn load_create_contexts(
    tx: &mut dyn Tx,
    request: CreateRequest<'_>,
    take_locks: bool,
) -> Result<Vec<CreateContext>, StoreError> {
    Ok(load_create_contexts_and_identity(tx, request, take_locks).await?.0)
}

/// Returns the change feed entries after the cursor (`position`, `zone`), in order. Start at `i64::MIN`.
pub async fn published_after(
    tx: &mut dyn Tx,
    position: i64,
    zone: ZoneId,
    limit: u32,
) -> Result<Vec<Published>, StoreError> {
    Ok(feed_page(tx, position, zone, limit).await?.0)
}

/// Like [`seal_readable`], and returns the number of secrets that it encrypted. Fails if a secret cannot be decrypted.
pub async fn seal_all(tx: &mut dyn Tx) -> Result<u64, StoreError> {
    let SealReport { sealed, unreadable, refusal } = seal_readable(tx).await?;
    let unreadable = unreadable.first().map(|secret| format!("no key in [secrets] keys opens the {secret}"));
    refusal.or(unreadable).map_or(Ok(sealed), |reason| Err(StoreError::corrupt("secret", &reason)))
}

/// Reassigns all recordsets of a zone to a project.
pub async fn reassign_all(tx: &mut dyn Tx, zone: ZoneId, project: &ProjectId) -> Result<u64, StoreError> {
    let sql = "UPDATE recordsets SET project_id = $1, version = version + 1 WHERE zone_id = $2";
    tx.run(sql, vec![project.into(), zone.into()]).await
}

/// Lists the projects that a zone is shared with, oldest share first.
pub async fn targets_of(tx: &mut dyn Tx, zone: ZoneId) -> Result<Vec<ProjectId>, StoreError> {
    let sql = "SELECT target_project_id FROM shares WHERE zone_id = $1 ORDER BY created_at, id";
    let rows = tx.rows(sql, vec![zone.into()]).await?;
    rows.into_iter().map(|mut row| row.text("target_project_id").map(ProjectId::new)).collect()
}
