//! Requests to transfer a zone's ownership to another project.
//!
//! Invariants: a zone has at most one active request. Requests for a deleted zone are hidden but can still be deleted.

use ordain_domain::ids::TransferRequestId;
use ordain_domain::page::{Page, PageRequest, PlainSortKey, Scope};
use ordain_domain::tenancy::ownership_transfer::TransferRequest;
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::list::{List, everything};
use crate::table::{self, Table, columns};
use crate::value::args;

columns! {
    TransferRequest in "zone_transfer_requests" as "t", versioned "transfer request";
    fixed { zone_id, project_id, target_project_id, key as secret, version, created_at }
    mutable { description, status }
    selected { zone_name = "z.name", updated_at }
}

const COLUMNS: &str = TransferRequest::COLUMNS;
const FROM: &str = "zone_transfer_requests t JOIN zones z ON z.id = t.zone_id";
/// The unique constraint on a zone's active request.
pub const TAKEN: &str = "zone_transfer_requests_zone_id";

/// Inserts a request. Violates [`TAKEN`] if the zone already has an active one.
pub async fn insert(tx: &mut dyn Tx, request: &TransferRequest) -> Result<(), StoreError> {
    table::insert(tx, request).await
}

/// Returns a request, regardless of its project.
pub async fn get(tx: &mut dyn Tx, id: TransferRequestId) -> Result<Option<TransferRequest>, StoreError> {
    let sql = format!("SELECT {COLUMNS} FROM {FROM} WHERE z.deleted = '0' AND t.id = $1");
    tx.row(sql, args![id]).await?.map(table::read).transpose()
}

/// Like [`get`], but also finds requests for deleted zones.
pub async fn get_of_any_zone(
    tx: &mut dyn Tx,
    id: TransferRequestId,
) -> Result<Option<TransferRequest>, StoreError> {
    let sql = format!("SELECT {COLUMNS} FROM {FROM} WHERE t.id = $1");
    tx.row(sql, args![id]).await?.map(table::read).transpose()
}

/// Returns a page of the requests made by or addressed to the caller's project. Fails with
/// [`StoreError::MarkerNotFound`] for an unknown marker.
pub async fn find(
    tx: &mut dyn Tx,
    scope: &Scope,
    status: Option<&str>,
    page: &PageRequest<PlainSortKey>,
) -> Result<Page<TransferRequest>, StoreError> {
    let dialect = tx.dialect();
    let mut visible = everything();
    match scope {
        Scope::AllProjects => {}
        Scope::Project(None) => {
            visible.push(" AND t.project_id IS NULL");
        }
        Scope::Project(Some(project)) => {
            visible.push(" AND (t.project_id = ").bind(project);
            visible.push(" OR t.target_project_id = ").bind(project).push(")");
        }
    }
    let list = List { from: FROM, ..List::plain::<TransferRequest>(page.sort_key, visible.clone()) };
    visible.push(" AND z.deleted = '0'");
    list.items(tx, visible, page, |query| query.and_ascii_caseless(dialect, "t.status", status)).await
}

/// Saves the description and status, incrementing the version and setting `updated_at` to `now`. Fails with
/// [`StoreError::Retry`] if the row changed since it was read.
pub async fn update(
    tx: &mut dyn Tx,
    request: &mut TransferRequest,
    now: Timestamp,
) -> Result<(), StoreError> {
    table::update(tx, request, now).await
}

/// Deletes a request and its accepts, and returns whether it existed.
pub async fn delete(tx: &mut dyn Tx, id: TransferRequestId) -> Result<bool, StoreError> {
    Ok(tx.run("DELETE FROM zone_transfer_requests WHERE id = $1", args![id]).await? > 0)
}
