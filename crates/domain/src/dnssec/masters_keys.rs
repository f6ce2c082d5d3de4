//! Compares the keys that are given for a secondary zone with those that its master has signed it with.
//!
//! Resolvers have the master's DNSKEY set and signatures in their caches, and the parent's DS record names one of the
//! keys that sign that set. So the zone stays valid, whatever the parent has, if it goes on publishing every key and
//! signing the DNSKEY set with the same keys.

use std::collections::BTreeSet;

use super::canonical::fits_nsec3;
use super::given_keys::Known;
use super::key::{Dnskey, ZONE_KEY_FLAG};
use super::key_file::data_of;
use super::move_in::Choices;
use super::start::Start;
use super::{DNSKEY, Denial, NSEC3, Options, RRSIG};
use crate::dns::name::Name;
use crate::dns::zonefile::read_stored;
use crate::time::Timestamp;
use crate::zone::recordset::Recordset;

/// The octets of an RRSIG record before its key tag (RFC 4034, section 3.1).
const KEY_TAG_OFFSET: usize = 16;

/// What the records of a secondary zone show of the way in which it is signed.
#[derive(Debug, Default)]
pub struct MastersKeys {
    published: Vec<Dnskey>,
    /// The tags of the keys that have signed anything.
    signers: BTreeSet<u16>,
    /// The tags of the keys that have signed the DNSKEY set.
    key_signers: BTreeSet<u16>,
    has_nsec3: bool,
}

impl MastersKeys {
    /// Takes note of a recordset of the zone `apex`.
    pub fn add(&mut self, set: &Recordset, apex: &Name) {
        let records = set.records.iter().filter_map(|text| read_stored(set.kind, text).ok());
        match set.kind.number() {
            DNSKEY if set.name == *apex => {
                let key = |text: String| data_of(&Vec::from_iter(text.split_whitespace()));
                self.published.extend(records.filter_map(|data| key(data.to_string())));
            }
            RRSIG => {
                for wire in records.map(|data| data.to_wire()) {
                    let field = |at: usize| Some(u16::from_be_bytes(*wire.get(at..)?.first_chunk()?));
                    self.signers.extend(field(KEY_TAG_OFFSET));
                    if field(0) == Some(DNSKEY) && set.name == *apex {
                        self.key_signers.extend(field(KEY_TAG_OFFSET));
                    }
                }
            }
            NSEC3 => self.has_nsec3 = true,
            _ => {}
        }
    }

    pub fn has_signatures(&self) -> bool {
        !self.signers.is_empty()
    }

    /// Reads the owner's choices, as an import of the zone would. Also returns a sentence for each key that does not sign.
    pub fn start(
        &self,
        choices: &Choices,
        apex: &Name,
        now: Timestamp,
    ) -> Result<(Start, Vec<String>), String> {
        let denial = if self.has_nsec3 && fits_nsec3(apex) { Denial::Nsec3 } else { Denial::Nsec };
        let signers = Vec::from_iter(self.signers.iter().copied());
        let known = Known { apex: Some(apex), published: &self.published, signers: &signers, now };
        let start = choices.start(Options { denial, ..Options::default() }, known)?;
        let notes = start.imported.as_ref().map(|keys| keys.notes.clone()).unwrap_or_default();
        Ok((start, notes))
    }

    /// Names a key of the master that the imported keys lack. `None` if they are complete, or if none is imported.
    pub fn missing_key(&self, start: &Start) -> Option<String> {
        let imported = start.imported.as_ref().filter(|_| self.has_signatures())?;
        let signs_keys =
            |key: &Dnskey| imported.pairs.iter().any(|(given, role, _)| given == key && role.signs_keys());
        if let Some(key) = self.entry_points().into_iter().find(|key| !signs_keys(key)) {
            let tag = key.tag();
            return Some(format!(
                "the parent's DS record may name the key with tag {tag}, so give its private key"
            ));
        }
        let tag = self.published.iter().find(|key| !start.publishes(key))?.tag();
        Some(format!("resolvers may need the key with tag {tag}, so add it to keys or extra_dnskeys"))
    }

    /// The keys that a DS record may name. Some signers sign the DNSKEY set with their zone-signing keys too.
    fn entry_points(&self) -> Vec<&Dnskey> {
        let signing = self.published.iter().filter(|key| self.key_signers.contains(&key.tag()));
        let (flagged, others): (Vec<_>, Vec<_>) = signing.partition(|key| key.flags != ZONE_KEY_FLAG);
        if flagged.is_empty() { others } else { flagged }
    }
}
