//! Key pairs, and their DNSKEY and DS records.
//!
//! Invariants: the keys of a zone have distinct tags. Private keys never appear in errors or debug output.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ring::digest::{SHA256, digest};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as P256, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _};
use serde::{Deserialize, Serialize};
use thiserror::Error;
use uuid::Uuid;

use super::canonical::{name_wire, push_hex};
use super::{Algorithm, Role};
use crate::domain::dns::name::Name;
use crate::domain::time::Timestamp;

const ZONE_KEY_FLAG: u16 = 256;
const PROTOCOL: u8 = 3;
const SHA256_DIGEST: u8 = 2;

/// Why a zone cannot be signed. Its owner may read the text.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub(crate) enum SigningError {
    #[error("the system's random number generator failed")]
    Random,
    #[error("the private key with tag {0} cannot be read")]
    UnreadableKey(u16),
    #[error("the zone's name is too long for NSEC3")]
    NameTooLong,
    #[error("the zone has no valid SOA record")]
    NoSoa,
}

/// The public half of a key pair.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Key {
    pub(crate) id: Uuid,
    pub(crate) role: Role,
    pub(crate) algorithm: Algorithm,
    /// The public key field of the DNSKEY record, in base64.
    public: String,
    pub(crate) created_at: Timestamp,
}

/// A private key as PKCS#8 in base64.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Secret(pub(crate) String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

impl Key {
    /// Generates a key pair whose tag is not in `taken`.
    pub(crate) fn generate(
        role: Role,
        algorithm: Algorithm,
        taken: &[u16],
        now: Timestamp,
    ) -> Result<(Self, Secret), SigningError> {
        loop {
            let document = match algorithm {
                Algorithm::EcdsaP256Sha256 => EcdsaKeyPair::generate_pkcs8(&P256, &SystemRandom::new()),
                Algorithm::Ed25519 => Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()),
            };
            let secret = Secret(BASE64.encode(document.map_err(|_| SigningError::Random)?));
            let public = BASE64.encode(Pair::read(algorithm, &secret).ok_or(SigningError::Random)?.public());
            let key = Self { id: Uuid::new_v4(), role, algorithm, public, created_at: now };
            if !taken.contains(&key.tag()) {
                return Ok((key, secret));
            }
        }
    }

    const fn flags(&self) -> u16 {
        ZONE_KEY_FLAG + self.role.signs_keys() as u16
    }

    /// The data of its DNSKEY record.
    pub(crate) fn dnskey(&self) -> Vec<u8> {
        let public = BASE64.decode(&self.public).unwrap_or_default();
        [&self.flags().to_be_bytes()[..], &[PROTOCOL, self.algorithm.number()], &public].concat()
    }

    pub(crate) fn dnskey_text(&self) -> String {
        format!("{} {PROTOCOL} {} {}", self.flags(), self.algorithm.number(), self.public)
    }

    /// RFC 4034, appendix B.
    pub(crate) fn tag(&self) -> u16 {
        let word = |(at, octet): (usize, u8)| u32::from(octet) << if at % 2 == 0 { 8 } else { 0 };
        let sum: u32 = self.dnskey().into_iter().enumerate().map(word).sum();
        (sum + (sum >> 16)) as u16
    }

    /// The data of its DS record, with SHA-256.
    pub(crate) fn ds(&self, apex: &Name) -> Vec<u8> {
        let digest = digest(&SHA256, &[name_wire(apex), self.dnskey()].concat());
        [&self.tag().to_be_bytes()[..], &[self.algorithm.number(), SHA256_DIGEST], digest.as_ref()].concat()
    }

    pub(crate) fn ds_text(&self, apex: &Name) -> String {
        let mut text = format!("{} {} {SHA256_DIGEST} ", self.tag(), self.algorithm.number());
        push_hex(&mut text, self.ds(apex).get(4..).unwrap_or_default());
        text
    }

    /// True if the data of a DS record names this key. Of digests other than SHA-256, only tag and algorithm count.
    pub(crate) fn is_named_by(&self, ds: &[u8], apex: &Name) -> bool {
        let own = self.ds(apex);
        ds == own || (ds.get(..3) == own.get(..3) && ds.get(3) != Some(&SHA256_DIGEST))
    }
}

enum Pair {
    P256(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

impl Pair {
    fn read(algorithm: Algorithm, secret: &Secret) -> Option<Self> {
        let document = BASE64.decode(&secret.0).ok()?;
        match algorithm {
            Algorithm::EcdsaP256Sha256 => {
                EcdsaKeyPair::from_pkcs8(&P256, &document, &SystemRandom::new()).ok().map(Self::P256)
            }
            Algorithm::Ed25519 => Ed25519KeyPair::from_pkcs8(&document).ok().map(Self::Ed25519),
        }
    }

    fn public(&self) -> &[u8] {
        match self {
            // DNSSEC omits the octet that marks an uncompressed point (RFC 6605).
            Self::P256(pair) => pair.public_key().as_ref().get(1..).unwrap_or_default(),
            Self::Ed25519(pair) => pair.public_key().as_ref(),
        }
    }
}

/// A key that is ready to sign.
pub(crate) struct SigningKey {
    pub(super) id: Uuid,
    pub(super) role: Role,
    pub(super) algorithm: Algorithm,
    pub(super) tag: u16,
    pair: Pair,
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SigningKey({})", self.tag)
    }
}

impl SigningKey {
    /// Fails if the secret is missing or belongs to another key.
    pub(crate) fn new(key: &Key, secret: Option<&Secret>) -> Result<Self, SigningError> {
        let pair = secret.and_then(|secret| Pair::read(key.algorithm, secret));
        let pair = pair.filter(|pair| BASE64.encode(pair.public()) == key.public);
        let pair = pair.ok_or_else(|| SigningError::UnreadableKey(key.tag()))?;
        Ok(Self { id: key.id, role: key.role, algorithm: key.algorithm, tag: key.tag(), pair })
    }

    pub(super) fn sign(&self, message: &[u8]) -> Result<Vec<u8>, SigningError> {
        let signature = match &self.pair {
            Pair::P256(pair) => pair.sign(&SystemRandom::new(), message).map_err(|_| SigningError::Random)?,
            Pair::Ed25519(pair) => pair.sign(message),
        };
        Ok(signature.as_ref().to_vec())
    }
}
