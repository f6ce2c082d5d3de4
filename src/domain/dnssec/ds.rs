//! Compares the DS records that a parent publishes with a zone's keys.

use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA384, digest};

use super::canonical::name_wire;
use super::key_file::read_public;
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::zonefile::read_stored;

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
