//! Reads the private numbers of a key in PEM format, as Knot stores them: PKCS#8 (RFC 5208), or its bare content.
//!
//! Invariant: no error quotes its input.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use x509_cert::der::{AnyRef, Decode as _, Reader as _, SliceReader};

use super::Algorithm;

const BEGIN: &str = "-----BEGIN ";

pub(super) fn is_pem(text: &str) -> bool {
    text.contains(BEGIN)
}

/// The DER encoding of the key itself, without the wrapper of PKCS#8.
pub(super) fn read(text: &str) -> Result<Vec<u8>, String> {
    let blocks = text.split(BEGIN).skip(1).filter_map(|block| block.split_once("-----"));
    let mut keys = blocks.filter(|(label, _)| label.ends_with("PRIVATE KEY"));
    let (label, rest) = keys.next().ok_or("its PEM file has no private key")?;
    if label.starts_with("ENCRYPTED") || rest.contains(",ENCRYPTED") {
        return Err("its PEM file is encrypted; decrypt it with `openssl pkey`".to_owned());
    }
    let body = rest.split_once("-----END").map(|(body, _)| body.split_whitespace().collect::<String>());
    let document = body.and_then(|body| BASE64.decode(body).ok());
    let key = document.and_then(|document| match label {
        "PRIVATE KEY" => Some(members(&document)?.get(2)?.to_vec()),
        _ => Some(document),
    });
    key.ok_or_else(|| "its PEM file is damaged or cut short".to_owned())
}

/// The numbers in the result of [`read`] that BIND's format has too, and in its order. `None` for another kind of key.
pub(super) fn numbers(key: &[u8], algorithm: Algorithm) -> Option<Vec<Vec<u8>>> {
    let wanted = match algorithm {
        Algorithm::Ed25519 => return Some(vec![AnyRef::from_der(key).ok()?.value().to_vec()]),
        // They follow the version, the modulus and the public exponent (RFC 8017).
        _ if algorithm.is_rsa() => 3..9,
        // The scalar follows the version (RFC 5915).
        _ => 1..2,
    };
    Some(members(key)?.get(wanted)?.iter().map(|number| number.to_vec()).collect())
}

/// The content of each member of a sequence.
fn members(sequence: &[u8]) -> Option<Vec<&[u8]>> {
    let (mut reader, mut found) =
        (SliceReader::new(AnyRef::from_der(sequence).ok()?.value()).ok()?, Vec::new());
    while !reader.is_finished() {
        found.push(AnyRef::decode(&mut reader).ok()?.value());
    }
    Some(found)
}
