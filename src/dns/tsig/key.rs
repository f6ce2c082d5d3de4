//! A parsed TSIG key.
//!
//! Invariants: the name is in lower-case wire form. The secret is never empty and never printed.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigKey};
use thiserror::Error;

use super::algorithm::{Mac, length, wire_name};

/// Why a key cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum KeyError {
    #[error("the name of key {name:?} is not a domain name")]
    Name { name: String },
    /// The secret is not base64, or is empty, which would let anyone who knows the name sign.
    #[error("the secret of key {name:?} is empty or not base64")]
    Secret { name: String },
}

pub struct Key {
    name: Box<[u8]>,
    shown: String,
    algorithm: TsigAlgorithm,
    mac: Mac,
}

impl Key {
    /// Parses a name (the final dot is optional) and a base64 secret (white space is ignored).
    pub fn new(name: &str, algorithm: TsigAlgorithm, secret: &str) -> Result<Self, KeyError> {
        let shown = name.strip_suffix('.').unwrap_or(name).to_owned();
        let Ok(parsed) = Name::parse(&format!("{shown}.")) else {
            return Err(KeyError::Name { name: shown });
        };
        let compact: String = secret.split_whitespace().collect();
        let Some(secret) = STANDARD.decode(compact).ok().filter(|secret| !secret.is_empty()) else {
            return Err(KeyError::Secret { name: shown });
        };
        let name = parsed.to_wire().to_ascii_lowercase().into();
        Ok(Self { name, shown, algorithm, mac: Mac::new(algorithm, &secret) })
    }

    /// Parses a stored key.
    pub fn read(key: &TsigKey) -> Result<Self, KeyError> {
        Self::new(&key.name, key.algorithm, key.secret.reveal())
    }

    /// Its name in lower-case wire form.
    #[must_use]
    pub const fn name(&self) -> &[u8] {
        &self.name
    }

    /// Its name as text, without final dot.
    #[must_use]
    pub fn shown(&self) -> &str {
        &self.shown
    }

    #[must_use]
    pub const fn algorithm(&self) -> TsigAlgorithm {
        self.algorithm
    }

    /// The size of a TSIG record without other data.
    #[must_use]
    pub const fn room(&self) -> usize {
        self.name.len() + 26 + self.algorithm_name().len() + self.mac_length()
    }

    pub(super) const fn algorithm_name(&self) -> &'static [u8] {
        wire_name(self.algorithm)
    }

    pub(super) const fn mac_length(&self) -> usize {
        length(self.algorithm)
    }

    /// A fresh MAC for this key.
    pub(super) fn mac(&self) -> Mac {
        self.mac.clone()
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Key")
            .field("name", &self.shown)
            .field("algorithm", &self.algorithm)
            .finish_non_exhaustive()
    }
}
