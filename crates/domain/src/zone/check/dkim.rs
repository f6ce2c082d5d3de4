//! Reads a DKIM key record as a verifier does (RFC 6376, section 3.6.1), and says why signatures would fail.

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use x509_cert::der::asn1::UintRef;
use x509_cert::der::{AnyRef, Decode as _, ErrorKind};
use x509_cert::spki::{ObjectIdentifier, SubjectPublicKeyInfoRef};

use super::spf::Flaw;
use super::warning::quoted;
use super::{Code, tags};

/// Also decodes a key that is cut short, so that the warning can name the cause.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);
/// RFC 8463, section 4.2.
const ED25519_KEY_OCTETS: usize = 32;
/// RFC 8301, section 3.2.
const MIN_RSA_BITS: usize = 1024;
const RSA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1");
const ED25519: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.101.112");
const COPY_AGAIN: &str = "copy the whole key again, as the strings of one record";

/// What is wrong, and the correction.
type Mistake = (String, &'static str);

/// Whether a text is only base64, and long enough for a key.
pub(super) fn is_bare_key(text: &str) -> bool {
    BASE64.decode(text).is_ok_and(|key| key.len() >= ED25519_KEY_OCTETS)
}

/// The first flaw of a key record.
pub(super) fn flaw(text: &str) -> Option<Flaw> {
    let (what, correction) = check(text).err()?;
    Some((Code::InvalidDkim, format!("{what}, so DKIM signatures fail"), correction))
}

fn mistake(what: impl Into<String>, correction: &'static str) -> Result<(), Mistake> {
    Err((what.into(), correction))
}

fn check(text: &str) -> Result<(), Mistake> {
    let tags = tags::parse(text.trim().split_terminator(';'))?;
    let value = |name: &str| tags.get(name).copied();
    // `h` and `s` are lists, in which verifiers skip what they do not know.
    let lacks = |name: &str, wanted: &[&str]| {
        value(name).is_some_and(|list| !list.split(':').any(|item| wanted.contains(&item.trim())))
    };
    if let Some(joined) = ["v", "k", "h", "s"].into_iter().filter_map(value).find(|one| one.contains('=')) {
        return mistake(format!("{} runs into the next tag", quoted(joined)), "put a semicolon between them");
    }
    if let Some(version) = value("v").filter(|version| *version != "DKIM1") {
        return mistake(
            format!("the version is {}", quoted(version)),
            "write v=DKIM1, with DKIM in capitals",
        );
    }
    let Some(encoded) = value("p") else {
        return mistake("the record has no tag p", "write p= in lower case, after a semicolon");
    };
    // An empty key is a revoked one.
    if encoded.is_empty() {
        return Ok(());
    }
    if lacks("h", &["sha256"]) {
        return mistake(
            "the tag h does not allow sha256, the only valid hash",
            "write h=sha256, or remove it",
        );
    }
    if lacks("s", &["*", "email", "tlsrpt"]) {
        return mistake("the tag s does not allow the key for mail", "write s=email, or remove it");
    }
    check_key(value("k").unwrap_or("rsa"), encoded)
}

fn check_key(key_type: &str, encoded: &str) -> Result<(), Mistake> {
    if encoded.contains("-----") {
        return mistake("the key has the BEGIN or END line of its file", "keep only the base64 between them");
    }
    let encoded: String = encoded.split_ascii_whitespace().collect();
    let key = BASE64.decode(&encoded).map_err(|_| (String::from("the key is not base64"), COPY_AGAIN))?;
    match (key_type, Key::read(&key)) {
        ("rsa", Key::Rsa { bits }) if bits < MIN_RSA_BITS => mistake(
            format!("the RSA key has {bits} bits, and receivers require {MIN_RSA_BITS}"),
            "sign with a new key of 2048 bits",
        ),
        // The RFC's grammar makes the padding optional, but verifiers such as dkimpy require it.
        ("rsa", Key::Rsa { .. }) | ("ed25519", Key::Ed25519) if !encoded.len().is_multiple_of(4) => {
            mistake("the key lacks a final =, which some receivers require", COPY_AGAIN)
        }
        ("rsa", Key::Rsa { .. }) | ("ed25519", Key::Ed25519) => Ok(()),
        ("rsa", Key::Ed25519) => mistake("receivers take this Ed25519 key for RSA", "write k=ed25519"),
        ("ed25519", Key::Rsa { .. }) => mistake("receivers take this RSA key for Ed25519", "write k=rsa"),
        ("rsa" | "ed25519", Key::WrappedEd25519) => mistake(
            "the Ed25519 key has 44 octets, as OpenSSL prints it, instead of 32",
            "remove its first 16 characters, and publish it with k=ed25519",
        ),
        ("rsa" | "ed25519", Key::CutShort) => mistake("the key is cut short", COPY_AGAIN),
        ("rsa" | "ed25519", Key::Unknown) => {
            mistake("the tag p holds no RSA or Ed25519 public key", COPY_AGAIN)
        }
        _ => {
            mistake(format!("{} is no key type", quoted(key_type)), "write k=rsa or k=ed25519, in lower case")
        }
    }
}

/// What the octets of the tag `p` are.
enum Key {
    Rsa {
        bits: usize,
    },
    Ed25519,
    /// In a SubjectPublicKeyInfo, which DKIM uses only for RSA.
    WrappedEd25519,
    CutShort,
    Unknown,
}

impl Key {
    fn read(octets: &[u8]) -> Self {
        let is_incomplete =
            AnyRef::from_der(octets).is_err_and(|error| matches!(error.kind(), ErrorKind::Incomplete { .. }));
        match SubjectPublicKeyInfoRef::from_der(octets) {
            Ok(info) if info.algorithm.oid == RSA => Self::rsa(info.subject_public_key.raw_bytes()),
            Ok(info) if info.algorithm.oid == ED25519 => Self::WrappedEd25519,
            Ok(_) => Self::Unknown,
            Err(_) if octets.len() == ED25519_KEY_OCTETS => Self::Ed25519,
            Err(_) if is_incomplete || octets.len() < ED25519_KEY_OCTETS => Self::CutShort,
            // Verifiers also take an RSA key without the SubjectPublicKeyInfo around it.
            Err(_) => Self::rsa(octets),
        }
    }

    /// Reads an RSAPublicKey (RFC 8017, appendix A.1.1).
    fn rsa(octets: &[u8]) -> Self {
        let numbers = Vec::<UintRef<'_>>::from_der(octets).unwrap_or_default();
        let [modulus, _exponent] = numbers.as_slice() else { return Self::Unknown };
        let modulus = modulus.as_bytes();
        let unused_bits = modulus.first().map_or(0, |first| first.leading_zeros() as usize);
        Self::Rsa { bits: modulus.len() * 8 - unused_bits }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Replaces the name of a key by its base64. The keys have the right form, but repeat one octet.
    fn with_keys(text: &str) -> String {
        let rsa = |start: &str, repeats: usize, end: &str| format!("{start}{}{end}", "wcHB".repeat(repeats));
        let ed25519 = "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=";
        text.replace("RSA1024", &rsa("MIGfMA0GCSqGSIb3DQEBAQUAA4GNADCBiQKBgQDB", 42, "wQIDAQAB"))
            .replace("RSA1023", &rsa("MIGeMA0GCSqGSIb3DQEBAQUAA4GMADCBiAKBgEHB", 42, "AgMBAAE="))
            .replace("RSA512", &rsa("MFwwDQYJKoZIhvcNAQEBBQADSwAwSAJBAMHB", 20, "wcECAwEAAQ=="))
            .replace("PKCS1", &rsa("MIGJAoGBAMHB", 42, "AgMBAAE="))
            .replace("CUT", &rsa("MIGfMA0GCSqGSIb3DQEBAQUAA4GNADCBiQKBgQDB", 20, ""))
            .replace("UNPADDED", ed25519.trim_end_matches('='))
            .replace("ED", ed25519)
    }

    #[test]
    fn working_and_revoked_keys_have_no_flaw() {
        for text in [
            "v=DKIM1; k=rsa; p=RSA1024",
            "v=DKIM1;h=sha1:sha256;k=rsa;s=email;t=y:s;n=a note;p=RSA1024;",
            "k = rsa ; p = RSA1024 ; ",
            "v=DKIM1; g=*; s=*; p=PKCS1",
            "v=DKIM1; k=ed25519; p=ED",
            "k=ed25519; p=AQEBAQEBAQEBAQEBAQEB AQEBAQEBAQEB\tAQEBAQEBAQE=",
            "v=DKIM1; h=sha1; p=",
        ] {
            assert_eq!(flaw(&with_keys(text)), None, "{text}");
        }
    }

    #[test]
    fn each_mistake_is_named_with_its_correction() {
        for (text, what, remedy) in [
            ("v=DKIM1 k=rsa; p=RSA1024", "'DKIM1 k=rsa' runs into the next tag", "semicolon"),
            ("v=DKIM1; k=rsa p=RSA1024", "runs into the next tag", "semicolon"),
            ("v=dkim1; p=RSA1024", "the version is 'dkim1'", "v=DKIM1"),
            ("v=DKIM1; k=rsa; k=rsa; p=RSA1024", "the tag 'k' is repeated", "only one"),
            ("v=DKIM1;; p=RSA1024", "two semicolons", "remove one"),
            ("v=DKIM1; rsa; p=RSA1024", "'rsa' is no tag", "name=value"),
            ("v=DKIM1; P=RSA1024", "no tag p", "lower case"),
            ("k=RSA; p=RSA1024", "'RSA' is no key type", "k=rsa"),
            ("h=sha1; p=RSA1024", "does not allow sha256", "h=sha256"),
            ("s=mail; p=RSA1024", "for mail", "s=email"),
            ("p=RSA512", "has 512 bits", "2048"),
            ("p=RSA1023", "has 1023 bits", "2048"),
            ("p=CUT", "cut short", "copy"),
            ("p=<your key>", "not base64", "copy"),
            ("p=RSA1024AAAA", "no RSA or Ed25519 public key", "copy"),
            ("p=-----BEGIN PUBLIC KEY-----RSA1024", "BEGIN or END", "only the base64"),
            ("v=DKIM1; p=ED", "for RSA", "k=ed25519"),
            ("k=ed25519; p=RSA1024", "for Ed25519", "k=rsa"),
            ("k=ed25519; p=MCowBQYDK2VwAyEAED", "44 octets", "first 16 characters"),
            ("k=ed25519; p=AQEBAQEB", "cut short", "copy"),
            ("k=ed25519; p=UNPADDED", "lacks a final =", "copy"),
        ] {
            let (code, harm, correction) = flaw(&with_keys(text)).expect(text);
            assert_eq!(code, Code::InvalidDkim);
            assert!(harm.contains(what) && correction.contains(remedy), "{text}: {harm}; {correction}");
        }
    }
}
