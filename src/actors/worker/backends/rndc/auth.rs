//! HMAC keys for BIND's control channel: algorithms, signing and verification.
//!
//! Invariants:
//! - Signatures are base64, truncated or zero-padded to the protocol's fixed width.
//! - Verification runs in constant time.
//! - Secrets are never printed.

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use subtle::ConstantTimeEq as _;
use thiserror::Error;

const MD5_WIDTH: usize = 22;
/// Width of an HMAC-SHA signature on the wire, excluding the leading algorithm byte.
const SHA_WIDTH: usize = 88;

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum KeyError {
    /// The algorithm is not one of the six that the control channel supports.
    #[error("unknown key algorithm {name:?}")]
    UnknownAlgorithm { name: String },
    #[error("the secret of key {key:?} is not base64")]
    BadSecret { key: String },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Algorithm {
    Md5,
    Sha1,
    Sha224,
    Sha256,
    Sha384,
    Sha512,
}

impl Algorithm {
    /// The algorithm byte that precedes an HMAC-SHA signature. HMAC-MD5 uses a separate field instead.
    pub(super) const fn code(self) -> u8 {
        match self {
            Self::Md5 => 157,
            Self::Sha1 => 161,
            Self::Sha224 => 162,
            Self::Sha256 => 163,
            Self::Sha384 => 164,
            Self::Sha512 => 165,
        }
    }

    pub(super) const fn field(self) -> &'static str {
        match self {
            Self::Md5 => "hmd5",
            _ => "hsha",
        }
    }

    const fn width(self) -> usize {
        match self {
            Self::Md5 => MD5_WIDTH,
            _ => SHA_WIDTH,
        }
    }
}

impl FromStr for Algorithm {
    type Err = KeyError;

    /// Accepts names like `hmac-sha256` and `sha256`, case-insensitively.
    fn from_str(text: &str) -> Result<Self, KeyError> {
        let lower = text.trim().to_ascii_lowercase();
        match lower.strip_prefix("hmac-").unwrap_or(&lower) {
            "md5" | "md5.sig-alg.reg.int" => Ok(Self::Md5),
            "sha1" => Ok(Self::Sha1),
            "sha224" => Ok(Self::Sha224),
            "sha256" => Ok(Self::Sha256),
            "sha384" => Ok(Self::Sha384),
            "sha512" => Ok(Self::Sha512),
            _ => Err(KeyError::UnknownAlgorithm { name: text.to_owned() }),
        }
    }
}

/// A control channel key. The name appears only in error messages; the protocol does not transmit it.
#[derive(Clone, PartialEq, Eq)]
pub struct Key {
    name: String,
    algorithm: Algorithm,
    secret: Vec<u8>,
}

impl Key {
    /// Creates a key from its configuration values. `secret` is base64 and may contain whitespace.
    ///
    /// # Errors
    /// If the algorithm is unknown, or the secret is empty or not base64.
    pub fn new(name: &str, algorithm: &str, secret: &str) -> Result<Self, KeyError> {
        let algorithm = algorithm.parse()?;
        let compact: String = secret.split_whitespace().collect();
        match STANDARD.decode(compact) {
            Ok(secret) if !secret.is_empty() => Ok(Self { name: name.to_owned(), algorithm, secret }),
            _ => Err(KeyError::BadSecret { key: name.to_owned() }),
        }
    }

    /// The options with which a target holds this key itself.
    pub(crate) fn to_options(&self) -> [(&'static str, String); 3] {
        [
            ("rndc_key_name", self.name.clone()),
            ("rndc_key_algorithm", format!("hmac-{:?}", self.algorithm).to_ascii_lowercase()),
            ("rndc_key_secret", STANDARD.encode(&self.secret)),
        ]
    }

    #[must_use]
    pub const fn algorithm(&self) -> Algorithm {
        self.algorithm
    }

    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the value of the signature field for `data`.
    pub(super) fn signature(&self, data: &[u8]) -> Vec<u8> {
        let mut text = STANDARD.encode(self.digest(data)).into_bytes();
        text.resize(self.algorithm.width(), 0);
        if self.algorithm != Algorithm::Md5 {
            text.insert(0, self.algorithm.code());
        }
        text
    }

    /// Returns true if `field` is this key's signature of `data`.
    pub(super) fn verifies(&self, data: &[u8], field: &[u8]) -> bool {
        self.signature(data).as_slice().ct_eq(field).into()
    }

    fn digest(&self, data: &[u8]) -> Vec<u8> {
        match self.algorithm {
            Algorithm::Md5 => mac::<Hmac<md5::Md5>>(&self.secret, data),
            Algorithm::Sha1 => mac::<Hmac<sha1::Sha1>>(&self.secret, data),
            Algorithm::Sha224 => mac::<Hmac<sha2::Sha224>>(&self.secret, data),
            Algorithm::Sha256 => mac::<Hmac<sha2::Sha256>>(&self.secret, data),
            Algorithm::Sha384 => mac::<Hmac<sha2::Sha384>>(&self.secret, data),
            Algorithm::Sha512 => mac::<Hmac<sha2::Sha512>>(&self.secret, data),
        }
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Key")
            .field("name", &self.name)
            .field("algorithm", &self.algorithm)
            .finish_non_exhaustive()
    }
}

#[expect(clippy::expect_used, reason = "HMAC takes keys of every length")]
fn mac<M: Mac + KeyInit>(secret: &[u8], data: &[u8]) -> Vec<u8> {
    let mut mac = M::new_from_slice(secret).expect("HMAC takes keys of every length");
    mac.update(data);
    mac.finalize().into_bytes().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_parses_config_file_values() {
        let key = Key::new("k", "HMAC-SHA256", "MTIz NDU2\n").unwrap();
        assert_eq!((key.algorithm(), key.secret.as_slice()), (Algorithm::Sha256, b"123456".as_slice()));
        assert_eq!(format!("{key:?}"), r#"Key { name: "k", algorithm: Sha256, .. }"#);
        for bad in ["", "not base64!"] {
            assert_eq!(Key::new("k", "sha1", bad), Err(KeyError::BadSecret { key: "k".to_owned() }));
        }
        assert!(matches!(Key::new("k", "hmac-sha3", "MTIz"), Err(KeyError::UnknownAlgorithm { .. })));
    }

    #[test]
    fn signatures_have_the_fixed_wire_width() {
        for (algorithm, width, first) in
            [("md5", 22, b'3'), ("sha1", 89, 161), ("sha224", 89, 162), ("sha256", 89, 163)]
                .into_iter()
                .chain([("sha384", 89, 164), ("sha512", 89, 165)])
        {
            let key = Key::new("k", algorithm, "c2VjcmV0").unwrap();
            let mut field = key.signature(b"data");
            assert_eq!((field.len(), field[0]), (width, first), "{algorithm}");
            assert!(key.verifies(b"data", &field));
            assert!(!key.verifies(b"Data", &field));
            assert!(!key.verifies(b"data", &field[1..]));
            field[5] ^= 1;
            assert!(!key.verifies(b"data", &field));
        }
    }
}
