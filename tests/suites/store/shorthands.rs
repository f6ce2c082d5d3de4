//! Calls of the repositories that return only the part of a result that a test looks at.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::generation::Generation;
use ordain_store::repo::admin::secrets::{SealReport, seal_readable};
use ordain_store::repo::publishing::{self, PublishContext};
use ordain_store::repo::recordsets::{Generated, by_name_type, set_generated_over};
use ordain_store::repo::zones::{
    CreateContext, CreateRequest, Published, feed_page, load_create_contexts_and_identity,
};
use ordain_store::{StoreError, Tx};

/// Locks a zone and loads its publish context. Returns `None` if the zone does not exist.
pub(super) async fn load_context(
    tx: &mut dyn Tx,
    zone: ZoneId,
    now: Timestamp,
) -> Result<Option<PublishContext>, StoreError> {
    Ok(publishing::load(tx, &[zone], false, now).await?.zones.pop().map(|(context, ..)| context))
}

/// Like [`load_context`] for several zones. Skips zones that are missing or locked by another transaction.
pub(super) async fn try_load_contexts(
    tx: &mut dyn Tx,
    zones: &[ZoneId],
    now: Timestamp,
) -> Result<Vec<PublishContext>, StoreError> {
    Ok(publishing::load(tx, zones, true, now).await?.zones.into_iter().map(|(context, ..)| context).collect())
}

/// Sets the apex SOA or NS recordset to `records`. Returns `None` if it is unchanged.
pub(super) async fn set_generated(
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

/// Loads the create context for each name.
pub(crate) async fn load_create_contexts(
    tx: &mut dyn Tx,
    request: CreateRequest<'_>,
    take_locks: bool,
) -> Result<Vec<CreateContext>, StoreError> {
    Ok(load_create_contexts_and_identity(tx, request, take_locks).await?.0)
}

/// Returns the change feed entries after the cursor (`position`, `zone`), in order.
pub(crate) async fn published_after(
    tx: &mut dyn Tx,
    position: i64,
    zone: ZoneId,
    limit: u32,
) -> Result<Vec<Published>, StoreError> {
    Ok(feed_page(tx, position, zone, limit).await?.0)
}

/// Encrypts all secrets, and returns their number. Fails if one cannot be decrypted.
pub(crate) async fn seal_all(tx: &mut dyn Tx) -> Result<u64, StoreError> {
    let SealReport { sealed, unreadable, refusal } = seal_readable(tx).await?;
    let unreadable = unreadable.first().map(|secret| format!("no key opens the {secret}"));
    refusal.or(unreadable).map_or(Ok(sealed), |reason| Err(StoreError::corrupt("secret", &reason)))
}

/// Lists the projects that a zone is shared with, oldest share first.
pub(super) async fn targets_of(tx: &mut dyn Tx, zone: ZoneId) -> Result<Vec<ProjectId>, StoreError> {
    let sql = "SELECT target_project_id FROM shares WHERE zone_id = $1 ORDER BY created_at, id";
    let rows = tx.rows(sql, vec![zone.into()]).await?;
    rows.into_iter().map(|mut row| row.text("target_project_id").map(ProjectId::new)).collect()
}
