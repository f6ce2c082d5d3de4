//! The fields of transfer requests and accepts that name what goes with the zone, and what stays behind.
//!
//! Each is left out if it is empty, so that the response for any other zone is exactly Designate's.

use ordain_domain::ids::{ProjectId, ShareId};
use ordain_domain::tenancy::inherited::{Inherited, InheritedShare};
use schemars::JsonSchema;
use serde::Serialize;

#[derive(Default, Serialize, JsonSchema)]
pub(super) struct InheritedView<'a> {
    /// The shares that go with the zone, if there are any.
    #[serde(skip_serializing_if = "Option::is_none")]
    shares: Option<Vec<ShareView<'a>>>,
    /// The DNSKEY records of another signer that go with the zone, if there are any.
    #[serde(skip_serializing_if = "Option::is_none")]
    extra_dnskeys: Option<&'a [String]>,
    /// The zones at or below this name that stay with other projects, if there are any.
    #[serde(skip_serializing_if = "Option::is_none")]
    foreign_zones: Option<&'a [String]>,
    /// The masters that decide all records, if the zone is a secondary zone.
    #[serde(skip_serializing_if = "Option::is_none")]
    masters: Option<&'a [String]>,
}

impl<'a> InheritedView<'a> {
    pub(super) fn of(inherited: Option<&'a Inherited>) -> Self {
        inherited.map_or_else(Self::default, |all| Self {
            shares: unless_empty(&all.shares).map(|shares| shares.iter().map(ShareView::of).collect()),
            extra_dnskeys: unless_empty(&all.extra_dnskeys),
            foreign_zones: unless_empty(&all.foreign_zones),
            masters: all.masters.as_deref().and_then(unless_empty),
        })
    }
}

fn unless_empty<T>(items: &[T]) -> Option<&[T]> {
    (!items.is_empty()).then_some(items)
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "InheritedShare")]
struct ShareView<'a> {
    id: ShareId,
    /// The project that can read the zone and add recordsets. Null for a caller who is no party of the request.
    target_project_id: Option<&'a ProjectId>,
}

impl<'a> ShareView<'a> {
    const fn of(share: &'a InheritedShare) -> Self {
        Self { id: share.id, target_project_id: share.target_project_id.as_ref() }
    }
}
