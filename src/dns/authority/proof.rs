//! Selects the NSEC or NSEC3 records that a response needs (RFC 4035, section 3.1.3; RFC 5155, section 7.2).
//!
//! Invariant: a record that proves two things is listed once.

use crate::dns::wire::QName;
use crate::dns::zone::{Denial, NodeView, ZoneView};

/// The owners of the denial records of one response.
pub(super) struct Proofs<'z> {
    zone: ZoneView<'z>,
    denial: Denial<'z>,
    owners: Vec<NodeView<'z>>,
}

impl<'z> Proofs<'z> {
    pub(super) fn new(zone: ZoneView<'z>) -> Self {
        Self { zone, denial: zone.denial(), owners: Vec::new() }
    }

    /// The type of the records, and their owners.
    pub(super) fn into_records(self) -> (u16, Vec<NodeView<'z>>) {
        (self.denial.kind(), self.owners)
    }

    /// The name made of the last `labels` labels exists, but lacks a type. Under opt-out, an unsigned delegation and
    /// the empty non-terminals above it have no record of their own.
    pub(super) fn no_data(&mut self, name: &QName, labels: usize) {
        match self.denial {
            Denial::Nsec => self.add(name.last(labels)),
            Denial::Nsec3 { .. } => {
                let provable = self.closest_provable(name, labels);
                if provable < labels {
                    self.add(name.last(provable + 1));
                }
            }
        }
    }

    /// The name does not exist, and the wildcard below its closest encloser, which has `encloser` labels, does not
    /// exist or lacks a type.
    pub(super) fn no_match(&mut self, name: &QName, encloser: usize) {
        if encloser == self.zone.origin_labels() {
            return self.no_match_below_apex(name);
        }
        let encloser = match self.denial {
            Denial::Nsec => encloser,
            Denial::Nsec3 { .. } => self.closest_provable(name, encloser),
        };
        self.no_name(name, encloser);
        name.with_wildcard(encloser, |wildcard| self.add(wildcard));
    }

    /// Like [`Self::no_match`], with the records that the zone has found in advance.
    fn no_match_below_apex(&mut self, name: &QName) {
        let [encloser, wildcard] = self.zone.apex_proofs();
        if let Some(owner) = encloser {
            self.list(owner);
        }
        self.no_name(name, self.zone.origin_labels());
        if let Some(owner) = wildcard {
            self.list(owner);
        }
    }

    /// Nothing is closer to the name than its last `encloser` labels, which justifies a wildcard answer.
    pub(super) fn no_name(&mut self, name: &QName, encloser: usize) {
        self.add(name.last(encloser + 1));
    }

    /// Adds the record that matches the longest ancestor of at most `labels` labels, and returns its label count.
    fn closest_provable(&mut self, name: &QName, labels: usize) -> usize {
        for labels in (self.zone.origin_labels()..=labels).rev() {
            if let Some((owner, true)) = self.zone.denial_owner(self.denial, name.last(labels)) {
                self.list(owner);
                return labels;
            }
        }
        self.zone.origin_labels()
    }

    /// Adds the record that matches or covers a name.
    fn add(&mut self, key: &[u8]) {
        if let Some((owner, _)) = self.zone.denial_owner(self.denial, key) {
            self.list(owner);
        }
    }

    fn list(&mut self, owner: NodeView<'z>) {
        if !self.owners.iter().any(|listed| listed.address() == owner.address()) {
            self.owners.push(owner);
        }
    }
}
