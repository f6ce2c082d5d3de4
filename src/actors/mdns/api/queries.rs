//! The request for an instance's recent responses.

use ordain_domain::service::statistics::query_history::Counts;
use serde::{Deserialize, Serialize};

use super::Mdns;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Mdns;
    "get_query_counts" GetQueryCounts => Open<QueryCounts>, repeatable;
}

/// Returns the instance's responses in each minute of the last hour, newest first. Only services may send it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetQueryCounts;

/// The reply to [`GetQueryCounts`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct QueryCounts {
    pub(crate) steps: Vec<Counts>,
}
