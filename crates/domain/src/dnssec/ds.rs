//! Compares the DS records that a parent publishes with a zone's keys.

use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA384, digest};

use super::canonical::name_wire;
use super::key_file::read_public;
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::read_stored;

/// True if `ds`, the data of a DS record of `zone`, names `dnskey`, which is a DNSKEY record or its data. False if
/// either is malformed, or if validators do not know the digest type.
#[must_use]
pub fn ds_names_key(zone: &Name, ds: &str, dnskey: &str) -> bool {
    let (Ok(ds), Ok((_, key))) = (read_stored(RecordType::DS, ds), read_public(dnskey)) else { return false };
    let (ds, hashed) = (ds.to_wire(), [name_wire(zone), key.wire()].concat());
    [(1, &SHA1_FOR_LEGACY_USE_ONLY), (2, &SHA256), (4, &SHA384)].into_iter().any(|(digest_type, hash)| {
        ds == [&key.tag().to_be_bytes()[..], &[key.algorithm, digest_type], digest(hash, &hashed).as_ref()]
            .concat()
    })
}

/// Those of a zone's DS records that validators use. They skip unsupported algorithms and digest types (RFC 6840,
/// section 5.2), and SHA-1 beside a stronger digest (RFC 4509, section 3). If none is left, the zone counts as unsigned.
pub fn usable_ds<'a>(records: impl IntoIterator<Item = &'a String>) -> Vec<&'a String> {
    const SHA1: u8 = 1;
    let mut weak = Vec::new();
    let mut strong = Vec::new();
    for record in records {
        let Ok(data) = read_stored(RecordType::DS, record) else { continue };
        // The key tag is followed by the algorithm: RSA with SHA-1 or SHA-2, ECDSA or EdDSA.
        let wire = data.to_wire();
        let [_, _, 5 | 7 | 8 | 10 | 13..=16, digest_type, ..] = wire.as_slice() else { continue };
        match *digest_type {
            SHA1 => weak.push(record),
            2 | 4 => strong.push(record),
            _ => {}
        }
    }
    if strong.is_empty() { weak } else { strong }
}
