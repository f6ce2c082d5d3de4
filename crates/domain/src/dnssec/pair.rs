//! Private keys: generating, loading and signing, for each algorithm.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ring::rand::SystemRandom;
use ring::rsa::{KeyPairComponents, PublicKeyComponents};
use ring::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, ECDSA_P384_SHA384_FIXED_SIGNING, EcdsaKeyPair, EcdsaSigningAlgorithm,
    Ed25519KeyPair, KeyPair as _, RSA_PKCS1_SHA256, RSA_PKCS1_SHA512, RsaEncoding, RsaKeyPair,
};

use super::Algorithm;
use super::key::{Secret, SigningError};

/// Starts a secret that lists the private numbers of a key, in base64 and separated by spaces.
const NUMBERS: &str = "numbers:";
/// Marks an uncompressed point. DNSSEC omits it (RFC 6605).
const UNCOMPRESSED: u8 = 4;

pub(super) enum Pair {
    Ecdsa(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
    Rsa(Box<RsaKeyPair>, &'static dyn RsaEncoding),
}

fn curve(algorithm: Algorithm) -> Option<&'static EcdsaSigningAlgorithm> {
    match algorithm {
        Algorithm::EcdsaP256Sha256 => Some(&ECDSA_P256_SHA256_FIXED_SIGNING),
        Algorithm::EcdsaP384Sha384 => Some(&ECDSA_P384_SHA384_FIXED_SIGNING),
        _ => None,
    }
}

/// The secret of an imported key. For RSA, the numbers are in the order of RFC 8017's `RSAPrivateKey`, from the private
/// exponent on.
pub(super) fn secret_of(numbers: &[Vec<u8>]) -> Secret {
    let numbers: Vec<String> = numbers.iter().map(|number| BASE64.encode(number)).collect();
    Secret(format!("{NUMBERS}{}", numbers.join(" ")))
}

/// The exponent and the modulus in an RSA key of a DNSKEY record (RFC 3110, section 2).
pub(super) fn rsa_public(public: &[u8]) -> Option<(&[u8], &[u8])> {
    match public {
        [0, high, low, rest @ ..] => rest.split_at_checked(usize::from(u16::from_be_bytes([*high, *low]))),
        [length, rest @ ..] => rest.split_at_checked(usize::from(*length)),
        [] => None,
    }
}

fn without_leading_zeros(number: &[u8]) -> &[u8] {
    number.get(number.iter().take_while(|octet| **octet == 0).count()..).unwrap_or_default()
}

impl Pair {
    /// Returns a new private key as PKCS#8 in base64, and its public key.
    pub(super) fn generate(algorithm: Algorithm) -> Result<(Secret, Vec<u8>), SigningError> {
        let document = match curve(algorithm) {
            _ if algorithm.is_rsa() => return Err(SigningError::NoRsaKeys),
            Some(curve) => EcdsaKeyPair::generate_pkcs8(curve, &SystemRandom::new()),
            None => Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()),
        };
        let document = document.map_err(|_| SigningError::Random)?;
        let (_, public) = Self::from_pkcs8(algorithm, document.as_ref()).ok_or(SigningError::Random)?;
        Ok((Secret(BASE64.encode(document)), public))
    }

    /// Loads a secret from [`Self::generate`] or [`secret_of`]. Fails unless it belongs to `public`.
    pub(super) fn read(algorithm: Algorithm, Secret(secret): &Secret, public: &[u8]) -> Option<Self> {
        let Some(numbers) = secret.strip_prefix(NUMBERS) else {
            let (pair, own) = Self::from_pkcs8(algorithm, &BASE64.decode(secret).ok()?)?;
            return (own == public).then_some(pair);
        };
        let numbers: Vec<Vec<u8>> =
            numbers.split(' ').map(|text| BASE64.decode(text).ok()).collect::<Option<_>>()?;
        match (algorithm, numbers.as_slice()) {
            (Algorithm::RsaSha256, _) => Self::from_rsa_numbers(&numbers, public, &RSA_PKCS1_SHA256),
            (Algorithm::RsaSha512, _) => Self::from_rsa_numbers(&numbers, public, &RSA_PKCS1_SHA512),
            (Algorithm::Ed25519, [seed]) => {
                Ed25519KeyPair::from_seed_and_public_key(seed, public).ok().map(Self::Ed25519)
            }
            (_, [scalar]) => {
                // Key files omit leading zeros.
                let scalar = without_leading_zeros(scalar);
                let scalar = [&vec![0; (public.len() / 2).checked_sub(scalar.len())?], scalar].concat();
                let (curve, point) = (curve(algorithm)?, [&[UNCOMPRESSED], public].concat());
                EcdsaKeyPair::from_private_key_and_public_key(curve, &scalar, &point, &SystemRandom::new())
                    .ok()
                    .map(Self::Ecdsa)
            }
            _ => None,
        }
    }

    fn from_pkcs8(algorithm: Algorithm, document: &[u8]) -> Option<(Self, Vec<u8>)> {
        if algorithm == Algorithm::Ed25519 {
            let pair = Ed25519KeyPair::from_pkcs8(document).ok()?;
            let public = pair.public_key().as_ref().to_vec();
            return Some((Self::Ed25519(pair), public));
        }
        let pair = EcdsaKeyPair::from_pkcs8(curve(algorithm)?, document, &SystemRandom::new()).ok()?;
        let public = pair.public_key().as_ref().strip_prefix(&[UNCOMPRESSED])?.to_vec();
        Some((Self::Ecdsa(pair), public))
    }

    fn from_rsa_numbers(numbers: &[Vec<u8>], public: &[u8], hash: &'static dyn RsaEncoding) -> Option<Self> {
        let (exponent, modulus) = rsa_public(public)?;
        let numbers: Vec<&[u8]> = numbers.iter().map(|number| without_leading_zeros(number)).collect();
        let &[private, first, second, first_exponent, second_exponent, coefficient] = numbers.as_slice()
        else {
            return None;
        };
        let components = KeyPairComponents {
            public_key: PublicKeyComponents { n: modulus, e: exponent },
            d: private,
            p: first,
            q: second,
            dP: first_exponent,
            dQ: second_exponent,
            qInv: coefficient,
        };
        Some(Self::Rsa(Box::new(RsaKeyPair::from_components(&components).ok()?), hash))
    }

    /// An RSA signature is verified before it is returned, so inconsistent numbers give an error.
    pub(super) fn sign(&self, message: &[u8]) -> Result<Vec<u8>, SigningError> {
        let signature = match self {
            Self::Ecdsa(pair) => pair.sign(&SystemRandom::new(), message).map(|made| made.as_ref().to_vec()),
            Self::Ed25519(pair) => Ok(pair.sign(message).as_ref().to_vec()),
            Self::Rsa(pair, hash) => {
                let mut signature = vec![0; pair.public().modulus_len()];
                pair.sign(*hash, &SystemRandom::new(), message, &mut signature).map(|()| signature)
            }
        };
        signature.map_err(|_| SigningError::Random)
    }
}
