//! Key pairs, and their DNSKEY and DS records.
//!
//! Invariants: the keys of a zone have distinct tags. Private keys never appear in errors or debug output.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use thiserror::Error;
use uuid::Uuid;

use super::canonical::{name_wire, push_hex};
use super::pair::Pair;
use super::{Algorithm, Role};
use crate::dns::name::Name;
use crate::time::Timestamp;

pub(super) const ZONE_KEY_FLAG: u16 = 256;
pub(super) const PROTOCOL: u8 = 3;
const SHA256_DIGEST: u8 = 2;

/// Why a zone cannot be signed. Its owner may read the text.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SigningError {
    #[error("the system's random number generator failed")]
    Random,
    #[error("the private key with tag {0} cannot be read; the operator must check [secrets] keys")]
    UnreadableKey(u16),
    #[error("RSA keys cannot be generated")]
    NoRsaKeys,
    #[error("the zone's name is too long for NSEC3")]
    NameTooLong,
    #[error("the zone has no valid SOA record")]
    NoSoa,
}

/// The data of a DNSKEY record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dnskey {
    pub(super) flags: u16,
    pub algorithm: u8,
    /// The public key, in base64.
    pub(super) public: String,
}

impl Dnskey {
    pub fn wire(&self) -> Vec<u8> {
        let public = BASE64.decode(&self.public).unwrap_or_default();
        [&self.flags.to_be_bytes()[..], &[PROTOCOL, self.algorithm], &public].concat()
    }

    /// RFC 4034, appendix B.
    pub fn tag(&self) -> u16 {
        let word = |(at, octet): (usize, u8)| u32::from(octet) << if at % 2 == 0 { 8 } else { 0 };
        let sum: u32 = self.wire().into_iter().enumerate().map(word).sum();
        (sum + (sum >> 16)) as u16
    }
}

impl fmt::Display for Dnskey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {PROTOCOL} {} {}", self.flags, self.algorithm, self.public)
    }
}

/// The public half of a key pair.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key {
    pub id: Uuid,
    pub role: Role,
    pub algorithm: Algorithm,
    /// The public key field of the DNSKEY record, in base64.
    public: String,
    pub created_at: Timestamp,
    /// The flags of an imported key, which need not match its role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    flags: Option<u16>,
}

/// A private key, in one of the forms that [`Pair::read`] takes.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

impl Key {
    /// Generates a key pair whose tag is not in `taken`.
    pub fn generate(
        role: Role,
        algorithm: Algorithm,
        taken: &[u16],
        now: Timestamp,
    ) -> Result<(Self, Secret), SigningError> {
        loop {
            let (secret, public) = Pair::generate(algorithm)?;
            let public = BASE64.encode(public);
            let key = Self { id: Uuid::new_v4(), role, algorithm, public, created_at: now, flags: None };
            if !taken.contains(&key.tag()) {
                return Ok((key, secret));
            }
        }
    }

    /// A key that another signer made, and that was imported at `now`.
    pub(super) fn imported(record: Dnskey, role: Role, algorithm: Algorithm, now: Timestamp) -> Self {
        let Dnskey { flags, public, .. } = record;
        Self { id: Uuid::new_v4(), role, algorithm, public, created_at: now, flags: Some(flags) }
    }

    pub(crate) const fn is_imported(&self) -> bool {
        self.flags.is_some()
    }

    pub fn record(&self) -> Dnskey {
        let flags = self.flags.unwrap_or(ZONE_KEY_FLAG + u16::from(self.role.signs_keys()));
        Dnskey { flags, algorithm: self.algorithm.number(), public: self.public.clone() }
    }

    /// The data of its DNSKEY record.
    pub fn dnskey(&self) -> Vec<u8> {
        self.record().wire()
    }

    pub fn dnskey_text(&self) -> String {
        self.record().to_string()
    }

    pub fn tag(&self) -> u16 {
        self.record().tag()
    }

    /// The data of its DS record, with SHA-256.
    pub fn ds(&self, apex: &Name) -> Vec<u8> {
        let digest = digest(&SHA256, &[name_wire(apex), self.dnskey()].concat());
        [&self.tag().to_be_bytes()[..], &[self.algorithm.number(), SHA256_DIGEST], digest.as_ref()].concat()
    }

    pub fn ds_text(&self, apex: &Name) -> String {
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

/// A key that is ready to sign.
pub struct SigningKey {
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
    pub fn new(key: &Key, secret: Option<&Secret>) -> Result<Self, SigningError> {
        let public = BASE64.decode(&key.public).unwrap_or_default();
        let pair = secret.and_then(|secret| Pair::read(key.algorithm, secret, &public));
        let pair = pair.ok_or_else(|| SigningError::UnreadableKey(key.tag()))?;
        Ok(Self { id: key.id, role: key.role, algorithm: key.algorithm, tag: key.tag(), pair })
    }

    pub(super) fn sign(&self, message: &[u8]) -> Result<Vec<u8>, SigningError> {
        self.pair.sign(message)
    }
}
