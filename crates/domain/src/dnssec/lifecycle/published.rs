//! What a zone publishes in each phase, and what it tells its owner.

use super::{Cohort, Lifecycle, Phase, Policy, Wait};
use crate::dns::name::Name;
use crate::dnssec::key::{Dnskey, Key};
use crate::dnssec::{CDNSKEY, CDS, DNSKEY, Role};

/// The CDS and CDNSKEY data that asks the parent to delete the DS set (RFC 8078, section 4).
const DELETE_CDS: [u8; 5] = [0, 0, 0, 0, 0];
const DELETE_CDNSKEY: [u8; 5] = [0, 0, 3, 0, 0];

impl Lifecycle {
    /// Whether a key of this cohort is in the DNSKEY set, and whether it signs.
    pub const fn usage(&self, cohort: Cohort) -> (bool, bool) {
        match (cohort, self.phase) {
            (Cohort::Incoming, Phase::SignFirst) | (Cohort::Outgoing, Phase::WithdrawKeys) => (false, true),
            (Cohort::Incoming, Phase::PublishZsk) | (Cohort::Outgoing, Phase::SwapZsk) => (true, false),
            _ => (true, true),
        }
    }

    pub fn signing_keys(&self) -> impl Iterator<Item = &Key> {
        self.keys.iter().filter(|(_, cohort)| self.usage(*cohort).1).map(|(key, _)| key)
    }

    /// The keys that the parent's DS records should name.
    pub fn offered(&self) -> impl Iterator<Item = &Key> {
        let withheld = match self.phase {
            Phase::ChangeDs | Phase::WithdrawKeys => Cohort::Outgoing,
            _ => Cohort::Incoming,
        };
        let is_offering = self.enabled && self.phase != Phase::Introduce;
        let keys = self.keys.iter().filter(move |(_, cohort)| is_offering && *cohort != withheld);
        keys.map(|(key, _)| key).filter(|key| key.role.signs_keys())
    }

    /// The records of the DNSKEY set.
    pub fn dnskeys(&self) -> Vec<Vec<u8>> {
        let published = self.keys.iter().filter(|(_, cohort)| self.usage(*cohort).0);
        published.map(|(key, _)| key.dnskey()).chain(self.extra.iter().map(Dnskey::wire)).collect()
    }

    /// The records of the DNSKEY, CDS and CDNSKEY sets.
    pub fn key_sets(&self, apex: &Name) -> [(u16, Vec<Vec<u8>>); 3] {
        let (cds, cdnskey) = match self.enabled {
            // A registry that scans would drop the other signer's DS record.
            _ if !self.extra.is_empty() => (Vec::new(), Vec::new()),
            true => self.offered().map(|key| (key.ds(apex), key.dnskey())).unzip(),
            false => (vec![DELETE_CDS.to_vec()], vec![DELETE_CDNSKEY.to_vec()]),
        };
        [(DNSKEY, self.dnskeys()), (CDS, cds), (CDNSKEY, cdnskey)]
    }

    /// Why keys are not replaced at the end of their lifetime, and what the owner can do.
    pub fn why_no_rollover(&self, policy: &Policy) -> Option<&'static str> {
        let mut keys = self.keys.iter().map(|(key, _)| key);
        let kept = keys.find(|key| key.is_imported() && self.lifetime(key.role, policy).is_some());
        self.pause().or(kept.map(|key| match key.role {
            Role::Zsk => {
                "The imported ZSK stays until you start a rollover with the role zsk; stop the old signer first"
            }
            Role::Ksk | Role::Csk => {
                "The imported key stays until you start a rollover; stop the old signer first"
            }
        }))
    }

    /// What happens once the wait is over, for the zone's owner.
    pub const fn next_action(&self) -> &'static str {
        match (self.enabled, self.phase, self.wait) {
            (false, _, Wait::Parent) => "Remove the zone's DS records from the parent zone",
            (false, ..) => "The keys and signatures are removed",
            (_, Phase::Stable, _) if self.has_moved_in => {
                "Add the DS record to the parent zone unless it is there, and keep any of the other signer"
            }
            (_, Phase::Stable, _) => "Add the DS record to the parent zone",
            (_, _, Wait::Parent) => "Replace the DS record in the parent zone",
            (_, Phase::ChangeExtraKeys, _) => "The changed extra keys are in effect in all caches",
            (_, Phase::Introduce, _) if self.has_moved_in => "The DS record will be offered",
            (_, Phase::Introduce, _) => {
                "The DS record will be offered, once caches have dropped the unsigned zone"
            }
            (_, Phase::PublishZsk, _) => "The new ZSK starts signing",
            (_, Phase::SignFirst, _) => "The keys of the new algorithm are published",
            (_, Phase::PublishKeys, _) => "The DS record of the new key will be offered",
            (_, Phase::SwapZsk | Phase::ChangeDs, _) => "The old key is removed",
            (_, Phase::WithdrawKeys, _) => "The signatures of the old algorithm are removed",
        }
    }
}
