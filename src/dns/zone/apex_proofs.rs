//! The parts of a signed denial that do not depend on the query name, found once for each version of a zone.
//!
//! Most missing names have the apex as their closest encloser. Their denials differ only in the record that covers the
//! name, so they need one hash and one search.
//!
//! Invariants: [`super::ZoneEdit::finish`] computes the value for each version, and queries never change it.

use super::ZoneData;
use super::chain::Denial;
use super::node::{Node, NodeRef, RrSet};
use crate::dns::wire::{QName, kind};

#[derive(Debug, Clone, Default)]
pub(super) struct ApexProofs {
    /// The data of the NSEC3PARAM record in use. `None` for NSEC.
    parameters: Option<Box<[u8]>>,
    encloser: Option<NodeRef>,
    wildcard: Option<NodeRef>,
}

impl ApexProofs {
    pub(super) fn of(zone: &ZoneData) -> Self {
        if zone.chains.is_empty() {
            return Self::default();
        }
        let announced = zone.apex.set(kind::NSEC3PARAM).into_iter().flat_map(RrSet::records);
        // Records with flags are ignored (RFC 5155, section 4.1.2).
        let parameters = announced
            .filter(|data| data.get(1) == Some(&0))
            .find(|data| Denial::nsec3(data).is_some_and(|denial| zone.chains.has(denial)));
        let denial = parameters.and_then(Denial::nsec3).unwrap_or(Denial::Nsec);
        let encloser = parameters.and_then(|_| zone.denial_owner(denial, &zone.origin_key));
        let wildcard = QName::read(&zone.origin_key).and_then(|origin| {
            origin.with_wildcard(zone.origin_labels, |key| zone.denial_owner(denial, key))
        });
        Self {
            parameters: parameters.map(Box::from),
            encloser: encloser.filter(|(_, matches)| *matches).map(|(owner, _)| owner.clone()),
            wildcard: wildcard.map(|(owner, _)| owner.clone()),
        }
    }

    /// The kind of denial in use: the first NSEC3 chain that an NSEC3PARAM record announces (RFC 5155, section 7.3), or
    /// else NSEC.
    pub(super) fn denial(&self) -> Denial<'_> {
        self.parameters.as_deref().and_then(Denial::nsec3).unwrap_or(Denial::Nsec)
    }

    /// The owners of the NSEC3 record that matches the apex, and of the record that matches or covers the wildcard
    /// below the apex.
    pub(super) fn owners(&self) -> [Option<&Node>; 2] {
        [self.encloser.as_deref(), self.wildcard.as_deref()]
    }
}
