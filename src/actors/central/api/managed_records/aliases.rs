//! Messages for the lookups of ALIAS targets. Only other services may send them.

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::RecordsetId;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::zone::alias::refresh::{Lookup, Status};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { @visibility pub(crate), Central;
    "find_due_aliases"     FindDueAliases     => DueAliases,                 repeatable;
    "report_alias_lookups" ReportAliasLookups => (),                         repeatable;
    "get_alias_statuses"   GetAliasStatuses   => Vec<(RecordsetId, Status)>, repeatable;
}

/// Returns up to `limit` aliases in these shards whose lookup is due, shared evenly between their projects. They stay
/// due until it is reported.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindDueAliases {
    pub(crate) leases: Vec<ShardLease>,
    pub(crate) limit: u32,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DueAliases {
    /// Empty if aliases are switched off.
    pub(crate) resolvers: Vec<HostPort>,
    /// Those that failed least come first.
    pub(crate) targets: Vec<DueTarget>,
}

/// A name to look up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DueTarget {
    pub(crate) name: Name,
    /// The aliases with this target, each with its revision.
    pub(crate) aliases: Vec<(RecordsetId, u64)>,
}

/// Applies lookups to their aliases, except to those whose revision or target has changed since.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReportAliasLookups(pub(crate) Vec<(DueTarget, Lookup)>);

/// Returns the state of ALIAS recordsets that the API was allowed to read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetAliasStatuses(pub(crate) Vec<RecordsetId>);
