//! Encrypts secrets in the database with keys that are stored outside it.
//!
//! The format is `sealed:1:KEY:DATA`. Version 1 is AES-256-GCM, KEY is the key name, and DATA is the base64 of a
//! 12-byte nonce, the ciphertext and the tag. The context (table, column and row) is authenticated as associated data,
//! so a value that is copied elsewhere does not decrypt. Values without the prefix are plaintext written before a key
//! was configured.
//!
//! Invariants:
//! - The first key encrypts, and any key decrypts, whatever its name. That recovers the secrets of two keys that
//!   shared a name.
//! - Nonces are random, which is safe for far more secrets than a deployment has.
//! - A plaintext that looks encrypted is escaped as `plain:1:TEXT`.
//! - Keys and secrets never appear in errors or debug output.

use std::fmt;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, MAX_TAG_LEN, NONCE_LEN, Nonce, UnboundKey};

use super::error::StoreError;

/// Key length in bytes.
pub const KEY_LENGTH: usize = 32;
const SEALED: &str = "sealed:1:";
const PLAIN: &str = "plain:1:";
/// Prefix of the placeholder for a secret that cannot be decrypted. The stored value follows it.
const UNREADABLE: &str = "lost:1:";

/// A set of encryption keys. Cheap to clone.
#[derive(Clone, Default)]
pub struct Vault {
    keys: Arc<[Key]>,
}

pub(crate) struct Key {
    name: String,
    key: LessSafeKey,
}

impl Key {
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the stored form of a text.
    pub(crate) fn encrypt(&self, context: &str, text: impl AsRef<[u8]>) -> Result<String, StoreError> {
        let nonce: [u8; NONCE_LEN] = rand::random();
        let mut data = text.as_ref().to_vec();
        self.key
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(context), &mut data)
            .map_err(|_| StoreError::corrupt(context, "failed to encrypt secret"))?;
        let data = BASE64.encode([&nonce[..], &data].concat());
        Ok(format!("{SEALED}{}:{data}", self.name))
    }

    /// True if this key encrypted the stored value.
    pub(crate) fn opens(&self, context: &str, stored: &str) -> bool {
        parse(stored).is_some_and(|(_, data)| self.decrypt(context, &data).is_some())
    }

    fn decrypt(&self, context: &str, data: &[u8]) -> Option<String> {
        String::from_utf8(self.decrypt_bytes(context, data)?).ok()
    }

    fn decrypt_bytes(&self, context: &str, data: &[u8]) -> Option<Vec<u8>> {
        let (nonce, cipher) = data.split_at_checked(NONCE_LEN)?;
        let (nonce, mut cipher) = (Nonce::try_assume_unique_for_key(nonce).ok()?, cipher.to_vec());
        let text = self.key.open_in_place(nonce, Aad::from(context), &mut cipher).ok()?;
        Some(text.to_vec())
    }
}

/// Splits a well-formed ciphertext into its key name and its data.
fn parse(stored: &str) -> Option<(&str, Vec<u8>)> {
    let (name, data) = stored.strip_prefix(SEALED)?.rsplit_once(':')?;
    Some((name, BASE64.decode(data).ok().filter(|data| data.len() >= NONCE_LEN + MAX_TAG_LEN)?))
}

/// The name of the key in a stored value, unless that is plaintext or damaged.
pub(crate) fn key_name(stored: &str) -> Option<&str> {
    parse(stored).map(|(name, _)| name)
}

/// The ciphertext that a placeholder stands for. Any other text is a secret, however it starts.
pub fn stands_for(text: &str) -> Option<&str> {
    text.strip_prefix(UNREADABLE).filter(|stored| parse(stored).is_some())
}

impl fmt::Debug for Vault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.keys.iter().map(|key| &key.name)).finish()
    }
}

impl Vault {
    /// Creates a vault from named keys, the first of which encrypts. Without keys, secrets are stored in plaintext.
    #[must_use]
    pub fn new(keys: impl IntoIterator<Item = (String, [u8; KEY_LENGTH])>) -> Self {
        let key = |(name, octets): (String, [u8; KEY_LENGTH])| {
            // Cannot fail: the key has the right length.
            UnboundKey::new(&AES_256_GCM, &octets).ok().map(|key| Key { name, key: LessSafeKey::new(key) })
        };
        Self { keys: keys.into_iter().filter_map(key).collect() }
    }

    /// True if an encryption key is configured.
    #[must_use]
    pub fn has_keys(&self) -> bool {
        !self.keys.is_empty()
    }

    pub(crate) fn keys(&self) -> &[Key] {
        &self.keys
    }

    /// Encrypts a secret for storage in `context`. Unlike the repositories, it does not compare the keys with a
    /// database.
    ///
    /// # Errors
    /// If the secret exceeds AES-GCM's length limit, which does not happen in practice.
    pub fn seal(&self, context: &str, secret: &str) -> Result<String, StoreError> {
        if let Some(stored) = stands_for(secret) {
            return Ok(stored.to_owned());
        }
        let Some(key) = self.keys.first() else {
            let needs_escape = [SEALED, PLAIN].iter().any(|start| secret.starts_with(start));
            return Ok(if needs_escape { format!("{PLAIN}{secret}") } else { secret.to_owned() });
        };
        key.encrypt(context, secret)
    }

    /// Decrypts a value stored in `context`.
    ///
    /// # Errors
    /// If it fails authentication for that context with every key.
    pub fn open(&self, context: &str, stored: &str) -> Result<String, StoreError> {
        if !stored.starts_with(SEALED) {
            return Ok(stored.strip_prefix(PLAIN).unwrap_or(stored).to_owned());
        }
        let (name, data) =
            parse(stored).ok_or_else(|| StoreError::corrupt(context, "the encrypted secret is damaged"))?;
        self.keys.iter().find_map(|key| key.decrypt(context, &data)).ok_or_else(|| {
            let reason = if self.keys.iter().any(|key| key.name == name) {
                format!("the key {name} in [secrets] keys does not open the secret: another key of that name encrypted it")
            } else {
                format!("the secret is encrypted with the key {name}, which is not in [secrets] keys")
            };
            StoreError::corrupt(context, &reason)
        })
    }

    /// Like [`Self::open`], for a value that has been on another machine: plaintext is refused too.
    #[must_use]
    pub fn open_encrypted(&self, context: &str, stored: &str) -> Option<String> {
        self.open(context, stored).ok().filter(|_| stored.starts_with(SEALED))
    }

    /// Encrypts data for another machine.
    ///
    /// # Errors
    /// If there is no key.
    pub fn seal_bytes(&self, context: &str, data: &[u8]) -> Result<String, StoreError> {
        self.keys
            .first()
            .ok_or_else(|| StoreError::corrupt(context, "[secrets] keys is empty"))?
            .encrypt(context, data)
    }

    /// Decrypts what [`Self::seal_bytes`] has returned.
    #[must_use]
    pub fn open_bytes(&self, context: &str, stored: &str) -> Option<Vec<u8>> {
        let (_, data) = parse(stored)?;
        self.keys.iter().find_map(|key| key.decrypt_bytes(context, &data))
    }

    /// Like [`Self::open`], but returns a placeholder on failure, so that only operations that need the secret fail.
    /// [`Self::seal`] turns the placeholder back into the original stored value.
    #[must_use]
    pub(crate) fn open_or_stand_in(&self, context: &str, stored: &str) -> String {
        self.open(context, stored).unwrap_or_else(|error| {
            tracing::warn!(%error, "failed to decrypt a stored secret");
            format!("{UNREADABLE}{stored}")
        })
    }

    /// True if a key is configured and the value is in plaintext or encrypted with an older key.
    #[must_use]
    pub fn is_outdated(&self, stored: &str) -> bool {
        self.keys.first().is_some_and(|Key { name, .. }| {
            !stored.strip_prefix(SEALED).is_some_and(|sealed| {
                sealed.strip_prefix(name.as_str()).is_some_and(|rest| rest.starts_with(':'))
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn vault(names: &[&str]) -> Vault {
        Vault::new(names.iter().map(|name| ((*name).to_owned(), [name.as_bytes()[0]; KEY_LENGTH])))
    }

    proptest! {
        #[test]
        fn encryption_round_trips_and_hides_plaintext(secret in "\\PC{4,60}") {
            let vault = vault(&["b", "a"]);
            let stored = vault.seal("t.c.1", &secret).unwrap();
            prop_assert!(!stored.contains(&secret) && stored.starts_with("sealed:1:b:"));
            prop_assert_eq!(vault.open("t.c.1", &stored).unwrap(), secret.clone());
            prop_assert_ne!(&stored, &vault.seal("t.c.1", &secret).unwrap());
            let plain = Vault::default();
            prop_assert_eq!(plain.open("t.c.1", &plain.seal("t.c.1", &secret).unwrap()).unwrap(), secret);
        }
    }

    #[test]
    fn old_key_decrypts_during_rotation() {
        let old = vault(&["a"]).seal("p", "secret").unwrap();
        let both = vault(&["b", "a"]);
        assert_eq!(both.open("p", &old).unwrap(), "secret");
        assert!(both.is_outdated(&old) && both.is_outdated("plain"));
        let new = both.seal("p", "secret").unwrap();
        assert!(!both.is_outdated(&new) && !Vault::default().is_outdated("plain"));
        assert_eq!(vault(&["b"]).open("p", &new).unwrap(), "secret");
        let refused = vault(&["b"]).open("p", &old).unwrap_err().to_string();
        assert!(refused.contains("the key a"), "{refused}");
        assert!(Vault::default().open("p", &new).is_err());
    }

    #[test]
    fn secret_with_missing_key_is_preserved() {
        let stored = vault(&["a"]).seal("p", "secret").unwrap();
        for later in [vault(&["b"]), Vault::default()] {
            let placeholder = later.open_or_stand_in("p", &stored);
            assert!(!placeholder.contains("secret") && BASE64.decode(&placeholder).is_err());
            assert_eq!(later.seal("p", &placeholder).unwrap(), stored);
        }
        assert_eq!(vault(&["a"]).open_or_stand_in("p", &stored), "secret");
    }

    #[test]
    fn key_decrypts_under_any_name() {
        let stored = vault(&["a"]).seal("p", "secret").unwrap();
        let (other, renamed) = (("a".to_owned(), [1; KEY_LENGTH]), ("stray".to_owned(), [b'a'; KEY_LENGTH]));
        let refused = Vault::new([other.clone()]).open("p", &stored).unwrap_err().to_string();
        assert!(refused.contains("the key a in [secrets] keys"), "{refused}");
        assert_eq!(Vault::new([other, renamed]).open("p", &stored).unwrap(), "secret");
    }

    #[test]
    fn moved_or_tampered_ciphertext_is_rejected() {
        let vault = vault(&["a"]);
        let stored = vault.seal("p", "secret").unwrap();
        assert!(vault.open("q", &stored).is_err());
        for at in "sealed:1:a".len()..stored.len() {
            let mut octets = stored.clone().into_bytes();
            octets[at] = if octets[at] == b'A' { b'B' } else { b'A' };
            let changed = String::from_utf8(octets).unwrap();
            assert!(vault.open("p", &changed).is_err(), "{changed}");
        }
        for odd in ["sealed:1:", "sealed:1:a", "sealed:1:a:", "sealed:1:a:AAAA", "sealed:1::"] {
            assert!(vault.open("p", odd).is_err(), "{odd}");
        }
    }

    #[test]
    fn plaintext_round_trips_unambiguously() {
        let (with, without) = (vault(&["a"]), Vault::default());
        assert_eq!(with.open("p", "from before").unwrap(), "from before");
        for text in ["sealed:1:a:AAAA", "plain:1:x", "", "sealed:2:", "lost:1:sealed:1:zz:text"] {
            assert_eq!(without.open("p", &without.seal("p", text).unwrap()).unwrap(), text);
        }
        assert!(!format!("{with:?}").contains("97"));
    }
}
