//! Messages by which a second server keeps the deposit of its first server.

use ordain_domain::service::deposit::{Change, Page};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "read_deposit"  ReadDeposit  => Open<Page>, repeatable;
    "write_deposit" WriteDeposit => bool, repeatable;
}

/// Returns a deposit's head.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReadDeposit {
    pub id: String,
    /// Also returns a page of the entries after this name.
    pub after: Option<String>,
}

/// Returns false if the deposit has another head than the change expects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WriteDeposit {
    pub id: String,
    pub change: Change,
}
