//! Reads that add to the replies of other messages, whose layouts are fixed.

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{ProjectId, TransferAcceptId, TransferRequestId, ZoneId};
use ordain_domain::page::BoundedPage;
use ordain_domain::tenancy::inherited::Inherited;
use ordain_domain::tenancy::quota::{Quotas, Usage};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::Recordset;
use serde::{Deserialize, Serialize};

use super::Central;
use super::recordsets::FindRecordsets;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "find_previous_serials" FindPreviousSerials => Vec<(Generation, Serial)>,  repeatable;
    "find_signing_states"   FindSigningStates   => Vec<(ZoneId, SigningState)>, repeatable;
    "get_quota_usage"       GetQuotaUsage       => (Quotas, Usage),            repeatable;
    "get_zone_quotas"       GetZoneQuotas       => Open<Option<Quotas>>,       repeatable;
    "find_offered_access"   FindOfferedAccess   => Open<Vec<(TransferRequestId, Inherited)>>, repeatable;
    "find_accepted_access"  FindAcceptedAccess  => Open<Vec<(TransferAcceptId, Inherited)>>, repeatable;
    "find_bounded_page"     FindBoundedPage     => BoundedPage<Recordset>,     repeatable;
    "find_mentions"         FindMentions        => BoundedPage<Recordset>,     repeatable;
}

/// Lists recordsets. A page of many items also ends at a budget of bytes, which the reply to [`FindRecordsets`] cannot
/// say.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindBoundedPage {
    pub(crate) find: FindRecordsets,
    /// The recordsets whose name equals the name filter precede those that match it as a pattern.
    pub(crate) exact_first: bool,
}

/// Like [`FindBoundedPage`], but may leave out recordsets that cannot have a value. The reply's total means nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindMentions {
    pub(crate) find: FindRecordsets,
    /// An address or a host name.
    pub(crate) value: String,
}

/// Returns the last serial without each of these changes, where a rollback can reach it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindPreviousSerials {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// The changes.
    pub generations: Vec<Generation>,
}

/// Returns the DNSSEC state of those of these zones whose state the caller may read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindSigningStates {
    /// The zones of one page of a list.
    pub zones: Vec<ZoneId>,
}

/// Returns a project's effective quotas and what it uses of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetQuotaUsage {
    /// Project ID.
    pub project: ProjectId,
}

/// Returns the quotas that limit a zone's records, or `None` if it has no project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetZoneQuotas {
    /// `None` stands for a zone that the caller would create.
    pub zone_id: Option<ZoneId>,
}

/// Returns the shares and extra DNSKEYs that those of these transfer requests offer that are active and that the caller
/// may read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindOfferedAccess {
    /// The requests of one page of a list.
    pub ids: Vec<TransferRequestId>,
}

/// Returns the shares and extra DNSKEYs that went with those of these transfer accepts that the caller can see.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindAcceptedAccess {
    /// The accepts of one page of a list.
    pub ids: Vec<TransferAcceptId>,
}

/// The fields of [`super::dnssec::DnssecStatus`] that a list of zones shows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SigningState {
    pub enabled: bool,
    pub is_signed: bool,
    pub is_introducing: bool,
    pub has_error: bool,
}
