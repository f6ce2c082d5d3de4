//! Builds the SOA and NS records that are managed at the apex of every primary zone.
//!
//! Invariants: MNAME is the pool's first name server by priority; RNAME is the zone's email address with dots in the
//! local part escaped (RFC 1035, section 8); both recordsets use the zone's default TTL.

use super::name::Name;
use super::rdata::Soa;
use super::serial::Serial;
use crate::domain::pool::Pool;
use crate::domain::zone::SoaTimers;

/// Formats a zone's SOA record. An invalid email address, which the API never stores, becomes the root name, meaning no
/// contact.
#[must_use]
pub fn text(mname: &Name, email: &str, serial: Serial, timers: SoaTimers) -> String {
    let rname = Soa::rname_of(email).unwrap_or_else(|_| Name::root());
    let SoaTimers { refresh, retry, expire, minimum } = timers;
    format!("{mname} {rname} {serial} {refresh} {retry} {expire} {minimum}")
}

/// Returns the apex NS records for a zone in `pool`.
#[must_use]
pub fn ns_records(pool: &Pool) -> Vec<String> {
    pool.ns_in_order().into_iter().map(|ns| ns.hostname.to_string()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn soa_text_has_all_fields_and_escaped_rname() {
        let timers = SoaTimers { refresh: 3501, retry: 600, expire: 86400, minimum: 3600 };
        let mname = Name::parse("ns1.example.net.").unwrap();
        let text = text(&mname, "host.master@example.org", Serial::new(7), timers);
        assert_eq!(text, "ns1.example.net. host\\.master.example.org. 7 3501 600 86400 3600");
    }
}
