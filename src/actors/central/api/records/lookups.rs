//! Messages for lists: a lookup by a name that may be a wildcard name, and the cancellation of a search.

use ordain_domain::page::Page;
use ordain_domain::zone::recordset::Recordset;
use serde::{Deserialize, Serialize};

use super::Central;
use super::recordsets::FindRecordsets;
use crate::rpcs;

/// The message of a search that is refused because of all projects' searches. The API repeats such a call.
pub(crate) const SEARCHES_BUSY: &str = "Too many searches are in progress";

rpcs! { Central;
    "find_recordsets_exact_first" FindExactFirst => Page<Recordset>, repeatable;
    "cancel_search" CancelSearch => (), repeatable;
}

/// A `FindBoundedPage` with `exact_first`, for a page of few items. Only 0.7.0 sends it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindExactFirst(pub FindRecordsets);

/// Stops the searches that have the request id of this message. The API sends it to every central when a client leaves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CancelSearch;
