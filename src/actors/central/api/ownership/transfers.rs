//! Messages for transferring zone ownership between projects.

use ordain_domain::ids::{ProjectId, TransferAcceptId, TransferRequestId, ZoneId};
use ordain_domain::page::{Page, PageRequest, PlainSortKey};
use ordain_domain::tenancy::ownership_transfer::{TransferAccept, TransferKey, TransferRequest};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "create_transfer_request" CreateTransferRequest => ShownRequest,         once, key = zone_id;
    "get_transfer_request"    GetTransferRequest    => ShownRequest,         repeatable;
    "find_transfer_requests"  FindTransferRequests  => Page<ShownRequest>,   repeatable;
    "update_transfer_request" UpdateTransferRequest => ShownRequest,         once, key = id;
    "delete_transfer_request" DeleteTransferRequest => (),                   once, key = id;
    "accept_transfer"         AcceptTransfer        => TransferAccept,       once, key = request_id;
    "get_transfer_accept"     GetTransferAccept     => TransferAccept,       repeatable;
    "find_transfer_accepts"   FindTransferAccepts   => Page<TransferAccept>, repeatable;
}

/// A transfer request, redacted for the caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShownRequest {
    /// The request. Its key is empty unless `detailed` is set.
    pub request: TransferRequest,
    /// Whether the caller may see all fields.
    pub detailed: bool,
}

/// Offers a zone to another project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateTransferRequest {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// The project that may accept; any project if absent.
    pub target: Option<ProjectId>,
    /// Free-form description.
    pub description: Option<String>,
}

/// Returns one transfer request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetTransferRequest {
    /// Transfer request ID.
    pub id: TransferRequestId,
}

/// Lists the transfer requests made by or addressed to the caller's project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindTransferRequests {
    /// Status filter; `*` is a wildcard.
    pub status: Option<String>,
    /// Pagination and sort order.
    pub page: PageRequest<PlainSortKey>,
}

/// Updates a transfer request's description.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateTransferRequest {
    /// Transfer request ID.
    pub id: TransferRequestId,
    /// `None` keeps the description, `Some(None)` clears it.
    pub description: Option<Option<String>>,
}

/// Deletes a transfer request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteTransferRequest {
    /// Transfer request ID.
    pub id: TransferRequestId,
}

/// Accepts a transfer request, moving the zone and all its recordsets to the caller's project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptTransfer {
    /// Transfer request ID.
    pub request_id: TransferRequestId,
    /// The request's secret key.
    pub key: TransferKey,
}

/// Returns one transfer accept of the caller's project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetTransferAccept {
    /// Transfer accept ID.
    pub id: TransferAcceptId,
}

/// Lists the transfer accepts of the caller's project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindTransferAccepts {
    /// Status filter; `*` is a wildcard.
    pub status: Option<String>,
    /// Pagination and sort order.
    pub page: PageRequest<PlainSortKey>,
}
