//! What a zone is switched on with: its options, and any keys from a previous signer.

use super::key::{Dnskey, Key, Secret};
use super::{Algorithm, Denial, Options, Role, Scheme};
use crate::dns::name::Name;
use crate::time::Timestamp;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Start {
    pub options: Options,
    pub(super) imported: Option<ImportedKeys>,
    pub(super) extra: Vec<Dnskey>,
}

impl Start {
    pub fn with(denial: Denial) -> Self {
        Self { options: Options { denial, ..Options::default() }, ..Self::default() }
    }

    pub(crate) const fn has_imported_keys(&self) -> bool {
        self.imported.is_some()
    }

    /// Whether the zone gets new keys, and publishes those of another signer beside them.
    pub(crate) fn is_key_exchange(&self) -> bool {
        self.imported.is_none() && !self.extra.is_empty()
    }

    /// Whether the data of a DS record names an imported key that will sign the zone's DNSKEY set.
    pub fn has_key_for(&self, ds: &[u8], apex: &Name, now: Timestamp) -> bool {
        let Some(keys) = &self.imported else { return false };
        keys.pairs.iter().any(|(record, role, _)| {
            role.signs_keys()
                && Key::imported(record.clone(), *role, keys.algorithm, now).is_named_by(ds, apex)
        })
    }

    /// Whether the zone's DNSKEY set will have this key.
    pub(super) fn publishes(&self, key: &Dnskey) -> bool {
        let imported =
            self.imported.iter().flat_map(|keys| keys.pairs.iter().map(|(key, ..)| key).chain(&keys.idle));
        imported.chain(&self.extra).any(|given| given == key)
    }
}

/// Keys that were read and tried.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ImportedKeys {
    pub(super) algorithm: Algorithm,
    pub(super) scheme: Scheme,
    pub(super) pairs: Vec<(Dnskey, Role, Secret)>,
    /// Zone-signing keys that are not known to be active, or too small to sign. They stay published for their signatures in caches.
    pub(super) idle: Vec<Dnskey>,
    /// A sentence for each given key that does not sign.
    pub(super) notes: Vec<String>,
}
