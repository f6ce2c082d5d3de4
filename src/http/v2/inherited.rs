//! The fields of transfer requests and accepts for the shares and extra DNSKEYs that go with the zone.
//!
//! Each is left out if it is empty, so that the response for any other zone is exactly Designate's.

use schemars::JsonSchema;
use serde::Serialize;

use crate::domain::ids::{ProjectId, ShareId};
use crate::domain::tenancy::inherited::{Inherited, InheritedShare};

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "InheritedShare")]
pub(super) struct ShareView<'a> {
    id: ShareId,
    /// The project that can read the zone and add recordsets. Null for a caller who is no party of the request.
    target_project_id: Option<&'a ProjectId>,
}

pub(super) fn shares(inherited: Option<&Inherited>) -> Option<Vec<ShareView<'_>>> {
    let shares = inherited.map(|all| &all.shares).filter(|shares| !shares.is_empty())?;
    Some(shares.iter().map(ShareView::of).collect())
}

pub(super) fn extra_dnskeys(inherited: Option<&Inherited>) -> Option<&[String]> {
    inherited.map(|all| all.extra_dnskeys.as_slice()).filter(|keys| !keys.is_empty())
}

pub(super) fn foreign_zones(inherited: Option<&Inherited>) -> Option<&[String]> {
    inherited.map(|all| all.foreign_zones.as_slice()).filter(|names| !names.is_empty())
}

impl<'a> ShareView<'a> {
    const fn of(share: &'a InheritedShare) -> Self {
        Self { id: share.id, target_project_id: share.target_project_id.as_ref() }
    }
}
