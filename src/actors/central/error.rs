//! Errors of central's transactions and their mapping to API faults.

use ordain_domain::service::problems::fault_kinds;
use ordain_store::repo::zones;
use ordain_store::{StoreError, is_disk_full};
use thiserror::Error;

use super::refusals;
use crate::transport::Fault;

/// The reason a transaction was rolled back.
#[derive(Debug, Error)]
pub enum CentralError {
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A business rule rejected the request.
    #[error("{0}")]
    Refused(Fault),
}

impl From<Fault> for CentralError {
    fn from(fault: Fault) -> Self {
        Self::Refused(fault)
    }
}

impl From<CentralError> for Fault {
    fn from(error: CentralError) -> Self {
        match error {
            CentralError::Store(store) => store.into(),
            CentralError::Refused(fault) => fault,
        }
    }
}

impl From<StoreError> for Fault {
    fn from(error: StoreError) -> Self {
        // Other reasons can name internal addresses and files, so only the log has them.
        let cause = if is_disk_full(&error) { ", because its disk is full or has failed" } else { "" };
        match error {
            late if late == StoreError::deadline_passed() => Self::timeout(),
            StoreError::MarkerNotFound => refusals::marker_not_found(),
            StoreError::Retry { reason } | StoreError::Unavailable { reason } => {
                tracing::warn!(reason, "database unavailable");
                Self::unavailable(
                    fault_kinds::DATABASE_UNAVAILABLE,
                    format!("The database is unavailable{cause}"),
                )
            }
            StoreError::Unsettled { reason } => {
                tracing::warn!(reason, "commit outcome unknown");
                Self::unavailable(
                    fault_kinds::DATABASE_UNAVAILABLE,
                    format!("The database failed during the request{cause}; its outcome is unknown"),
                )
                .and_maybe_done()
            }
            StoreError::Fenced { resource } => {
                Self::conflict(fault_kinds::FENCED, format!("stale fencing token for {resource}"))
            }
            StoreError::Argument { .. } => {
                refusals::bad_request("The request contains a value that the database cannot store")
            }
            other if other.is_unique(zones::NAME_TAKEN) => refusals::duplicate_zone(),
            other => Self::internal(fault_kinds::UNKNOWN, other.to_string()),
        }
    }
}
