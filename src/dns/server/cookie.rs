//! DNS cookies (RFC 7873), with the server cookie of RFC 9018, which other name servers can verify too.
//!
//! Invariant: a missing or wrong server cookie never fails a query. A valid one proves the client's address.

use std::net::IpAddr;

use ordain_config::CookieSecret;
use siphasher::sip::SipHasher24;

/// Version 1 and the reserved octets.
const VERSION: [u8; 4] = [1, 0, 0, 0];
/// In seconds (RFC 9018, section 4.3).
const MAX_AGE: i32 = 3600;
const MAX_SKEW: i32 = 300;

/// The data of a response's option: the client cookie, then version, timestamp and hash.
pub(super) type Cookie = [u8; 24];

/// Makes and verifies server cookies.
pub(super) struct Cookies {
    /// The first makes cookies.
    keys: Vec<SipHasher24>,
}

impl Cookies {
    /// Without secrets, a random one is used.
    pub(super) fn new(secrets: &[CookieSecret]) -> Self {
        let random = secrets.is_empty().then(rand::random);
        let secrets = secrets.iter().map(|secret| secret.0).chain(random);
        Self { keys: secrets.map(|secret| SipHasher24::new_with_key(&secret)).collect() }
    }

    /// Returns a fresh cookie, and whether the request's server cookie is valid. `None` if the option is malformed. `now`
    /// is the Unix time modulo 2^32.
    pub(super) fn answer(&self, option: &[u8], client: IpAddr, now: u32) -> Option<(Cookie, bool)> {
        let (client_cookie, server_cookie) = option.split_first_chunk::<8>()?;
        if !matches!(server_cookie.len(), 0 | 8..=32) {
            return None;
        }
        let is_valid = Cookie::try_from(option).is_ok_and(|cookie| self.verify(&cookie, client, now));
        let mut cookie = [0; 24];
        cookie[..8].copy_from_slice(client_cookie);
        cookie[8..12].copy_from_slice(&VERSION);
        cookie[12..16].copy_from_slice(&now.to_be_bytes());
        let hash = hash(self.keys.first()?, &cookie, client);
        cookie[16..].copy_from_slice(&hash.to_le_bytes());
        Some((cookie, is_valid))
    }

    fn verify(&self, cookie: &Cookie, client: IpAddr, now: u32) -> bool {
        let made = u32::from_be_bytes([cookie[12], cookie[13], cookie[14], cookie[15]]);
        // Integers compare in constant time.
        let given = cookie.last_chunk().copied().map(u64::from_le_bytes);
        cookie[8] == VERSION[0]
            && (-MAX_SKEW..=MAX_AGE).contains(&now.wrapping_sub(made).cast_signed())
            && self.keys.iter().any(|key| Some(hash(key, cookie, client)) == given)
    }
}

fn hash(key: &SipHasher24, cookie: &Cookie, client: IpAddr) -> u64 {
    use std::hash::Hasher as _;
    let mut hasher = *key;
    hasher.write(&cookie[..16]);
    match client.to_canonical() {
        IpAddr::V4(address) => hasher.write(&address.octets()),
        IpAddr::V6(address) => hasher.write(&address.octets()),
    }
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u32 = 1_559_731_985;

    fn cookies(secrets: &[u128]) -> Cookies {
        Cookies::new(&secrets.iter().map(|secret| CookieSecret(secret.to_be_bytes())).collect::<Vec<_>>())
    }

    #[test]
    fn server_cookie_matches_rfc_9018_appendix_a_1() {
        let server = cookies(&[0xe5e9_73e5_a6b2_a43f_48e7_dc84_9e37_bfcf]);
        let client_cookie = 0x2464_c4ab_cf10_c957_u64.to_be_bytes();
        let (cookie, is_valid) = server.answer(&client_cookie, [198, 51, 100, 100].into(), NOW).unwrap();
        assert_eq!(cookie[8..], 0x0100_0000_5cf7_9f11_1f81_30c3_eee2_9480_u128.to_be_bytes());
        assert!(!is_valid);
    }

    #[test]
    fn cookie_is_valid_for_its_client_its_secret_and_an_hour() {
        let client = IpAddr::from([192, 0, 2, 1]);
        let (cookie, _) = cookies(&[1]).answer(&[7; 8], client, NOW).unwrap();
        let is_valid =
            |secrets: &[u128], client, now| cookies(secrets).answer(&cookie, client, now).unwrap().1;
        assert!(is_valid(&[1], client, NOW + 3600) && is_valid(&[2, 1], client, NOW - 300));
        assert!(is_valid(&[1], "::ffff:192.0.2.1".parse().unwrap(), NOW));
        assert!(!is_valid(&[1], client, NOW + 3601) && !is_valid(&[1], client, NOW - 301));
        assert!(!is_valid(&[2], client, NOW) && !is_valid(&[], client, NOW));
        assert!(!is_valid(&[1], [192, 0, 2, 2].into(), NOW));
    }

    #[test]
    fn only_the_lengths_of_rfc_7873_are_well_formed() {
        let is_well_formed =
            |length: &usize| cookies(&[1]).answer(&vec![0; *length], [0; 4].into(), NOW).is_some();
        assert!((0..50).filter(is_well_formed).eq([8].into_iter().chain(16..=40)));
    }
}
