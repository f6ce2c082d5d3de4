//! The canonical form and order of names (RFC 4034, section 6), and NSEC3 hashes.

use std::fmt::Write as _;

use data_encoding::{BASE32_DNSSEC, HEXUPPER};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};

use crate::dns::name::Name;

const HASH_LABEL_LENGTH: u8 = 32;
const MAX_NAME_OCTETS: usize = 255;

/// A name's wire form in lower case.
pub(crate) fn name_wire(name: &Name) -> Vec<u8> {
    let mut wire = name.to_wire();
    // Label lengths are below the letters.
    wire.make_ascii_lowercase();
    wire
}

/// A text that sorts as `name` does in canonical order among the names of the zone `apex`. The apex has the empty
/// text, and a name's text is a prefix of exactly those of the names below it.
pub fn position(name: &Name, apex: &Name) -> String {
    let wire = name_wire(name);
    let (mut rest, mut labels) = (wire.as_slice(), Vec::new());
    for _ in apex.label_count()..name.label_count() {
        let Some((length, after)) = rest.split_first() else { break };
        let Some((label, after)) = after.split_at_checked(usize::from(*length)) else { break };
        labels.push(label);
        rest = after;
    }
    let mut text = String::with_capacity(wire.len() - rest.len());
    for label in labels.into_iter().rev() {
        for octet in label {
            let _never_fails = match octet {
                ..b'-' => write!(text, ",{octet:02x}"),
                b'{'.. => write!(text, "{{{octet:02x}"),
                _ => text.write_char(char::from(*octet)),
            };
        }
        text.push(' ');
    }
    text
}

/// True if the zone's name leaves room for a hashed label.
pub fn fits_nsec3(apex: &Name) -> bool {
    apex.to_wire().len() + usize::from(HASH_LABEL_LENGTH) < MAX_NAME_OCTETS
}

/// The owner of the NSEC3 record for `name`. `None` unless [`fits_nsec3`].
pub fn hashed_owner(name: &Name, apex: &Name) -> Option<Name> {
    owner_of_hash(digest(&SHA1_FOR_LEGACY_USE_ONLY, &name_wire(name)).as_ref(), apex)
}

pub(crate) fn owner_of_hash(hash: &[u8], apex: &Name) -> Option<Name> {
    let mut wire = vec![HASH_LABEL_LENGTH];
    wire.extend(BASE32_DNSSEC.encode(hash).bytes());
    wire.extend(name_wire(apex));
    Name::from_wire(&wire).ok().map(|(name, _)| name)
}

/// The inverse of [`owner_of_hash`].
pub(crate) fn hash_of_owner(owner: &Name) -> Vec<u8> {
    let wire = name_wire(owner);
    let label = wire.get(1..=usize::from(HASH_LABEL_LENGTH)).unwrap_or_default();
    let value = |digit: &u8| char::from(*digit).to_digit(32).map_or(0, u64::from);
    let group = |digits: &[u8]| digits.iter().fold(0, |bits, digit| bits << 5 | value(digit));
    label.chunks(8).flat_map(|digits| group(digits).to_be_bytes().into_iter().skip(3)).collect()
}

/// Appends octets as upper-case hexadecimal digits.
pub(crate) fn push_hex(text: &mut String, octets: &[u8]) {
    HEXUPPER.encode_append(octets, text);
}
