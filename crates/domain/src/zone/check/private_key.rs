//! Recognises a private key in a text.
//!
//! Only the start of a key is read, because one that is cut short or wrapped over several records is public too. The 32
//! octets of a bare Ed25519 key cannot be told from those of a public key.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

/// The end of the label in PEM, OpenSSH and PGP files, without spaces.
const LABELS: [&str; 2] = ["PRIVATEKEY-----", "PRIVATEKEYBLOCK-----"];
/// The characters of base64 that are decoded. Every private key has more.
const START_LENGTH: usize = 40;
const SEQUENCE: u8 = 0x30;
const INTEGER: u8 = 0x02;
const OCTET_STRING: u8 = 0x04;

pub(super) fn is_in(text: &str) -> bool {
    let joined: String = text.split_whitespace().collect();
    LABELS.iter().any(|label| joined.contains(label)) || has_base64_key(text) || has_base64_key(&joined)
}

fn has_base64_key(text: &str) -> bool {
    text.split(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '+' | '/'))
        .filter_map(|word| BASE64.decode(word.get(..START_LENGTH)?).ok())
        .any(|start| starts_key(&start))
}

fn starts_key(octets: &[u8]) -> bool {
    // The length of the sequence takes one to three octets.
    let ([SEQUENCE, 0..=0x7f, members @ ..]
    | [SEQUENCE, 0x81, _, members @ ..]
    | [SEQUENCE, 0x82, _, _, members @ ..]) = octets
    else {
        return octets.starts_with(b"openssh-key-v1");
    };
    // Unlike a public key, a private one starts with a version. Then follows the modulus (PKCS#1), the algorithm
    // (PKCS#8) or the scalar (RFC 5915).
    matches!(members, [INTEGER, 1, 0 | 1, INTEGER | SEQUENCE | OCTET_STRING, ..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_keys_are_told_from_public_ones() {
        // Each key has only its header, and filler in place of its numbers.
        for (start, is_private) in [
            ("v=DKIM1; k=rsa; p=MIIEowIBAAKCAQEA", true),
            ("p=MIIE owIB AAKCAQEA", true),
            ("v=DKIM1; p=MIIEvQIBADANBgkqhkiG9w0BAQEFAASC", true),
            ("k=ed25519; p=MC4CAQAwBQYDK2VwBCIE", true),
            ("our key is MHcCAQEE", true),
            ("MIGHAgEAMBMGByqGSM49", true),
            ("p=b3BlbnNzaC1rZXktdjEA", true),
            ("-----BEGIN RSA PRIVATE KEY----- ", true),
            ("p=-----BEGINOPENSSHPRIVATEKEY-----", true),
            ("-----BEGIN PGP PRIVATE KEY BLOCK-----", true),
            ("v=DKIM1; p=MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8A", false),
            ("p=MIIBCgKCAQEA", false),
            ("p=MCowBQYDK2VwAyEA", false),
            ("-----BEGIN PUBLIC KEY-----", false),
            ("never publish a PRIVATE KEY; site-verification=", false),
        ] {
            assert_eq!(is_in(&format!("{start}{}", "wcHB".repeat(10))), is_private, "{start}");
        }
    }
}
