//! Builds the SOA and NS records that are managed at the apex of every primary zone.
//!
//! Invariants: MNAME is the pool's first name server by priority; RNAME is the zone's email address with dots in the
//! local part escaped (RFC 1035, section 8); both recordsets use the zone's default TTL.

use super::name::Name;
use super::rdata::Soa;
use super::serial::Serial;
use crate::pool::{Pool, catalog};
use crate::zone::{SoaTimers, Zone};

/// The zone's `email` for an SOA record. A mailbox that is not an email address, such as `root.`, stays a domain name;
/// its final dot distinguishes it.
#[must_use]
pub fn email_of(soa: &Soa) -> String {
    let is_exact =
        |email: &String| Soa::rname_of(email).is_ok_and(|name| name.as_str() == soa.rname.as_str());
    soa.email().filter(is_exact).unwrap_or_else(|| soa.rname.to_string())
}

/// Formats a zone's SOA record. An invalid email address, which the API never stores, becomes the root name, meaning no
/// contact.
#[must_use]
pub fn text(mname: &Name, email: &str, serial: Serial, timers: SoaTimers) -> String {
    let rname = Name::parse(email).ok().or_else(|| Soa::rname_of(email).ok()).unwrap_or_else(Name::root);
    let SoaTimers { refresh, retry, expire, minimum } = timers;
    format!("{mname} {rname} {serial} {refresh} {retry} {expire} {minimum}")
}

/// Formats the SOA record of a catalog zone.
pub fn catalog_text(zone: &Zone) -> String {
    let mname = Name::parse(catalog::NAME_SERVER).unwrap_or_else(|_| Name::root());
    text(&mname, &zone.email, zone.serial, zone.timers)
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
    fn every_mailbox_survives_as_the_email_of_a_zone() {
        let timers = SoaTimers { refresh: 2, retry: 3, expire: 4, minimum: 5 };
        for (rname, email) in
            [("a\\.b+c.org.", "a.b+c@org"), ("root.", "root."), (".", "."), ("a\\@b.org.", "a\\@b.org.")]
        {
            let rname = Name::parse(rname).unwrap();
            let (mname, serial) = (Name::root(), Serial::new(1));
            let soa = Soa { mname, rname, serial, refresh: 2, retry: 3, expire: 4, minimum: 5 };
            assert_eq!(email_of(&soa), email);
            assert_eq!(text(&soa.mname, email, serial, timers), soa.to_string());
        }
    }

    #[test]
    fn soa_text_has_all_fields_and_escaped_rname() {
        let timers = SoaTimers { refresh: 3501, retry: 600, expire: 86400, minimum: 3600 };
        let mname = Name::parse("ns1.example.net.").unwrap();
        let text = text(&mname, "host.master@example.org", Serial::new(7), timers);
        assert_eq!(text, "ns1.example.net. host\\.master.example.org. 7 3501 600 86400 3600");
    }
}
