//! What a zone is switched on with: its options, and any keys from a previous signer.

use super::key::{Dnskey, Secret};
use super::key_file::data_of;
use super::{Algorithm, Denial, Options, Role, Scheme};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Start {
    pub(crate) options: Options,
    pub(super) imported: Option<ImportedKeys>,
    pub(super) extra: Vec<Dnskey>,
}

impl Start {
    pub(crate) fn with(denial: Denial) -> Self {
        Self { options: Options { denial, ..Options::default() }, ..Self::default() }
    }

    /// Refuses a DNSKEY record of the zone's file, given by its fields, that would vanish. Caches or the parent may need it.
    pub(crate) fn check_published(&self, fields: &[String]) -> Result<(), String> {
        let imported = self.imported.iter();
        let imported =
            imported.flat_map(|keys| keys.pairs.iter().map(|(key, ..)| key).chain(&keys.too_small));
        match data_of(&fields.iter().map(String::as_str).collect::<Vec<_>>()) {
            Some(key) if imported.chain(&self.extra).all(|given| *given != key) => Err(format!(
                "the key with tag {} is not among the given ones; add it to keys or extra_dnskeys, or remove it from \
                 the file if nothing depends on it",
                key.tag()
            )),
            _ => Ok(()),
        }
    }
}

/// Keys that were read and tried.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ImportedKeys {
    pub(super) algorithm: Algorithm,
    pub(super) scheme: Scheme,
    pub(super) pairs: Vec<(Dnskey, Role, Secret)>,
    /// Zone-signing keys that are too small to sign. They stay published for their signatures in caches.
    pub(super) too_small: Vec<Dnskey>,
}
