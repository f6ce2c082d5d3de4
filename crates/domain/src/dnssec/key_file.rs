//! Reads BIND's key files: the DNSKEY record of a `.key` file, and the `Name: value` lines of a `.private` file.
//! A private key may also be in [PEM format](pem).
//!
//! Invariant: no error quotes its input, since the two files are easily swapped.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use jiff::tz::TimeZone;

use super::key::{Dnskey, PROTOCOL, Secret, ZONE_KEY_FLAG};
use super::pair::{Pair, rsa_public, secret_of};
use super::{Algorithm, pem};
use crate::dns::name::Name;
use crate::time::Timestamp;

/// An RSA key of 4096 bits with the longest exponent has 1027 octets.
const MAX_PUBLIC_OCTETS: usize = 1100;
const MIN_RSA_OCTETS: usize = 256;
const RSA_FIELDS: [&str; 6] =
    ["PrivateExponent", "Prime1", "Prime2", "Exponent1", "Exponent2", "Coefficient"];

/// Reads a DNSKEY record or only its data. Returns its owner too, if it has one.
pub(crate) fn read_public(text: &str) -> Result<(Option<Name>, Dnskey), String> {
    let lines =
        text.trim_start_matches('\u{feff}').split(['\n', '\r']).filter_map(|line| line.split(';').next());
    let words = lines.flat_map(|line| line.split(|c: char| c.is_whitespace() || c == '(' || c == ')'));
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    let mut parts = words.split(|word| word.eq_ignore_ascii_case("DNSKEY"));
    let (head, data) = match (parts.next(), parts.next(), parts.next()) {
        (Some(data), None, _) => (&[][..], data),
        (Some(head), Some(data), None) => (head, data),
        _ => return Err("it has more than one DNSKEY record".to_owned()),
    };
    let owner = head.first().filter(|word| word.ends_with('.')).map(|word| Name::parse(word));
    let owner = owner.transpose().map_err(|_| "its owner is not a valid name")?;
    let key =
        data_of(data).ok_or("it is not a DNSKEY record: expected flags, 3, algorithm and a key in base64")?;
    if key.flags & !1 != ZONE_KEY_FLAG {
        return Err(format!("its flags are {}, not 256 or 257", key.flags));
    }
    Ok((owner, key))
}

/// The value of a line `Name: value`.
fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let mut fields = text.split(['\n', '\r']).filter_map(|line| line.split_once(':'));
    fields.find(|(own, _)| own.trim().eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

/// One of the times that BIND keeps in a private file, such as `Inactive`.
pub(super) fn read_time(private: &str, name: &str) -> Result<Option<Timestamp>, String> {
    let read = |value| {
        let time = jiff::civil::DateTime::strptime("%Y%m%d%H%M%S", value)
            .and_then(|time| time.to_zoned_datetime(TimeZone::UTC));
        let time =
            time.map_err(|_| format!("the line {name} of its private file is not a time as YYYYMMDDHHMMSS"))?;
        Ok(Timestamp::from_micros(time.timestamp().as_microsecond()))
    };
    field(private, name).map(read).transpose()
}

/// Reads the fields of DNSKEY data.
pub(crate) fn data_of(words: &[&str]) -> Option<Dnskey> {
    let [flags, protocol, algorithm, public @ ..] = words else { return None };
    let public = BASE64.decode(public.concat()).ok()?;
    let named = Algorithm::from_text(&algorithm.to_ascii_lowercase()).map(Algorithm::number);
    let (flags, algorithm) = (flags.parse().ok()?, algorithm.parse().ok().or(named)?);
    let is_valid = protocol.parse() == Ok(PROTOCOL) && (1..=MAX_PUBLIC_OCTETS).contains(&public.len());
    is_valid.then(|| Dnskey { flags, algorithm, public: BASE64.encode(public) })
}

/// True for an RSA key below 2048 bits, which cannot sign here.
pub(super) fn is_too_small(key: &Dnskey, algorithm: Algorithm) -> bool {
    let public = BASE64.decode(&key.public).unwrap_or_default();
    algorithm.is_rsa() && rsa_public(&public).is_some_and(|(_, modulus)| modulus.len() < MIN_RSA_OCTETS)
}

/// Reads the private half of `key`, and signs with it once.
pub(super) fn read_private(text: &str, key: &Dnskey, algorithm: Algorithm) -> Result<Secret, String> {
    let number = |name: &&str| {
        let value = field(text, name).ok_or_else(|| format!("its private file has no line {name}"))?;
        BASE64.decode(value).map_err(|_| format!("the line {name} of its private file is not base64"))
    };
    let fields = if algorithm.is_rsa() { &RSA_FIELDS[..] } else { &["PrivateKey"] };
    let secret = secret_of(&match pem::is_pem(text) {
        true => pem::numbers(&pem::read(text)?, algorithm).unwrap_or_default(),
        false => fields.iter().map(number).collect::<Result<Vec<_>, _>>()?,
    });
    let pair = Pair::read(algorithm, &secret, &BASE64.decode(&key.public).unwrap_or_default());
    if pair.is_some_and(|pair| pair.sign(b"test").is_ok()) {
        return Ok(secret);
    }
    let sizes = ", or it is not an RSA key of 2048, 3072 or 4096 bits with an exponent of at least 65537";
    Err(format!("its private file belongs to another key{}", if algorithm.is_rsa() { sizes } else { "" }))
}
