//! Accepted zone ownership transfers.
//!
//! Invariants: an accept is deleted together with its transfer request.

use ordain_domain::ids::TransferAcceptId;
use ordain_domain::page::{Page, PageRequest, PlainSortKey, Scope};
use ordain_domain::tenancy::ownership_transfer::TransferAccept;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::list::List;
use crate::sql::Query;
use crate::table::{self, Table, columns};

columns! {
    TransferAccept in "zone_transfer_accepts" as "a";
    fixed { request_id, zone_id, project_id, status, created_at }
    selected { updated_at }
}

pub async fn insert(tx: &mut dyn Tx, accept: &TransferAccept) -> Result<(), StoreError> {
    table::insert(tx, accept).await
}

/// Returns an accept if it is visible in `scope`.
pub async fn get(
    tx: &mut dyn Tx,
    id: TransferAcceptId,
    scope: &Scope,
) -> Result<Option<TransferAccept>, StoreError> {
    let mut query = visible(scope);
    query.push(" AND a.id = ").bind(id);
    let sql = format!("SELECT {} FROM zone_transfer_accepts a{}", TransferAccept::COLUMNS, query.sql);
    tx.row(sql, query.args).await?.map(table::read).transpose()
}

/// Returns a page of the accepts in `scope`. Fails with [`StoreError::MarkerNotFound`] for an unknown marker.
pub async fn find(
    tx: &mut dyn Tx,
    scope: &Scope,
    status: Option<&str>,
    page: &PageRequest<PlainSortKey>,
) -> Result<Page<TransferAccept>, StoreError> {
    let dialect = tx.dialect();
    let list = List::plain::<TransferAccept>(page.sort_key, visible(scope));
    list.items(tx, visible(scope), page, |query| query.and_ascii_caseless(dialect, "a.status", status)).await
}

pub(super) fn visible(scope: &Scope) -> Query {
    let mut query = Query::new(" WHERE TRUE");
    match scope {
        Scope::AllProjects => {}
        Scope::Project(None) => {
            query.push(" AND FALSE");
        }
        Scope::Project(Some(project)) => {
            query.push(" AND a.project_id = ").bind(project);
        }
    }
    query
}
