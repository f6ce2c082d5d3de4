//! The cluster's shared secret and the HMAC computed with it.
//!
//! Invariant: the secret is never sent, printed or logged.
use std::{fmt, sync::Arc};

use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

/// Minimum secret length in bytes.
pub const MIN_SECRET: usize = 16;

/// Secret shared by all nodes of a cluster. Use a random value: captured HMACs allow offline guessing.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(Arc<[u8]>);

impl Secret {
    /// Returns `None` if `secret` is shorter than [`MIN_SECRET`] bytes.
    #[must_use]
    pub fn new(secret: &[u8]) -> Option<Self> {
        (secret.len() >= MIN_SECRET).then(|| Self(secret.into()))
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(***)")
    }
}

/// HMAC-SHA256 over a list of parts. Each is length-prefixed, so the encoding is unambiguous.
#[derive(Clone)]
pub(crate) struct MacKey(Hmac<Sha256>);

impl MacKey {
    pub(crate) fn new(key: &[u8]) -> Self {
        // HMAC accepts keys of any length, including zero.
        Self(Hmac::new_from_slice(key).unwrap_or_else(|_| unreachable!("HMAC takes any key")))
    }

    fn digest(&self, parts: &[&[u8]]) -> Hmac<Sha256> {
        let mut mac = self.0.clone();
        for part in parts {
            mac.update(&(part.len() as u64).to_le_bytes());
            mac.update(part);
        }
        mac
    }

    pub(crate) fn sign(&self, parts: &[&[u8]]) -> [u8; 32] {
        self.digest(parts).finalize().into_bytes().into()
    }

    /// Verifies `tag` in constant time. It may be truncated to no fewer than 16 bytes.
    pub(crate) fn verify(&self, parts: &[&[u8]], tag: &[u8]) -> bool {
        tag.len() >= 16 && self.digest(parts).verify_truncated_left(tag).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_has_minimum_length_and_is_redacted() {
        assert_eq!(Secret::new(b"fifteen bytes.."), None);
        let secret = Secret::new(b"sixteen bytes...").unwrap();
        assert!(!format!("{secret:?}").contains("sixteen"));
    }

    #[test]
    fn tag_verifies_only_with_same_key_and_parts() {
        let (key, other) = (MacKey::new(b"key"), MacKey::new(b"other"));
        let tag = key.sign(&[b"ab", b"c"]);
        assert!(key.verify(&[b"ab", b"c"], &tag) && key.verify(&[b"ab", b"c"], &tag[..16]));
        assert!(!key.verify(&[b"a", b"bc"], &tag));
        assert!(!other.verify(&[b"ab", b"c"], &tag));
        assert!(!key.verify(&[b"ab", b"c"], &tag[..15]));
        assert!(!key.verify(&[b"ab", b"c"], &[]));
    }
}
