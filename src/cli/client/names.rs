//! Turns what people type for a zone or a record into domain names: relative and international names, networks and
//! addresses.
//!
//! Invariant: an ASCII name with a final dot is never changed.

use anyhow::Context as _;
use ordain_domain::dns::idna::from_typed;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::parse_seconds;
use ordain_domain::zone::typed;
pub(super) use ordain_domain::zone::typed::hostmaster;

use super::output::printable;

/// Converts the international labels of a name or pattern.
pub(super) fn ascii(text: &str) -> anyhow::Result<String> {
    from_typed(text).with_context(|| format!("{} is not a valid international name", printable(text)))
}

/// The absolute name of a zone that is given by its name, or by the network of a reverse zone.
pub(super) fn zone(text: &str) -> anyhow::Result<String> {
    typed::zone(text).map_err(|why| anyhow::anyhow!(printable(&why)))
}

/// Like [`zone`], for a zone that need not exist.
pub(in crate::cli) fn new_zone(text: &str) -> anyhow::Result<Name> {
    typed::new_zone(text).map_err(|why| anyhow::anyhow!(printable(&why)))
}

/// Converts the international name in an email address.
pub(super) fn email(text: &str) -> anyhow::Result<String> {
    match text.rsplit_once('@') {
        Some((local, domain)) => Ok(format!("{local}@{}", ascii(domain)?)),
        None => Ok(text.to_owned()),
    }
}

/// Completes the data of a record in `zone`. An unknown type is left for the API to refuse.
pub(super) fn record(kind: &str, data: &str, zone: &str) -> anyhow::Result<String> {
    let Ok(kind) = kind.parse() else { return Ok(data.to_owned()) };
    typed::record(kind, data, zone)
        .with_context(|| format!("{} has no valid international name", printable(data)))
}

/// Seconds, as a number or with units as in `1h30m`.
pub(super) fn seconds(text: &str) -> Result<u32, String> {
    let seconds = text.parse().ok().or_else(|| parse_seconds(text));
    seconds.ok_or_else(|| String::from("expected seconds, or units as in 90s, 5m, 1h30m, 1d or 1w"))
}

/// The absolute name of a recordset in `zone`. `kind` is its type, if that is known.
pub(super) fn owner(text: &str, kind: Option<&str>, zone: &str) -> anyhow::Result<String> {
    typed::owner(text, kind.and_then(|kind| kind.parse().ok()), zone)
        .map_err(|why| anyhow::anyhow!(printable(&why)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(result: anyhow::Result<String>) -> String {
        result.unwrap_or_else(|error| error.to_string())
    }

    #[test]
    fn zones_are_named_by_networks_and_international_names() {
        for (text, expected) in [
            ("10.0.0.0/8", "10.in-addr.arpa."),
            ("192.0.2.0/24", "2.0.192.in-addr.arpa."),
            ("198.51.100.64/26", "64/26.100.51.198.in-addr.arpa."),
            ("64/26.100.51.198.in-addr.arpa", "64/26.100.51.198.in-addr.arpa."),
            ("2001:db8:a::/48", "a.0.0.0.8.b.d.0.1.0.0.2.ip6.arpa."),
            ("BÜCHER。Example", "xn--bcher-kva.Example."),
            ("192.0.2.5/24", "192.0.2.5/24 has host bits; its network is 192.0.2.0/24"),
            ("192.0.2/24", "192.0.2/24 is not a network such as 192.0.2.0/24 or 2001:db8::/32"),
        ] {
            assert_eq!(outcome(zone(text)), expected);
        }
        assert!(outcome(zone("☃.example")).starts_with("☃.example is not a valid international name: "));
        assert!(outcome(zone("10.1.4.0/22")).ends_with("takes 4 zones: 10.1.4.0/24 to 10.1.7.0/24"));
        assert!(outcome(zone("2001:db8::/29")).ends_with("takes 8 zones: 2001:db8::/32 to 2001:dbf::/32"));
    }

    #[test]
    fn owners_are_completed_once() {
        for (text, zone, expected) in [
            ("www", "example.org.", "www.example.org."),
            ("www.Example.org", "example.org.", "www.Example.org."),
            ("example.org", "example.org.", "example.org."),
            ("myexample.org", "example.org.", "myexample.org.example.org."),
            ("example.org.example.org.", "example.org.", "example.org.example.org."),
            ("*.bücher.example", "xn--bcher-kva.example.", "*.xn--bcher-kva.example."),
            ("2.0.0.127", "list.example.", "2.0.0.127.list.example."),
            ("26", "2.0.192.in-addr.arpa.", "26.2.0.192.in-addr.arpa."),
            ("192.0.2.26", "0.192.in-addr.arpa.", "26.2.0.192.in-addr.arpa."),
            ("192.0.2.70", "64/26.2.0.192.in-addr.arpa.", "70.64/26.2.0.192.in-addr.arpa."),
            ("192.0.2.70", "64-127.2.0.192.in-addr.arpa.", "70.64-127.2.0.192.in-addr.arpa."),
            ("192.0.2.7/32", "2.0.192.in-addr.arpa.", "7.2.0.192.in-addr.arpa."),
            ("192.0.2.7/24", "2.0.192.in-addr.arpa.", "7.2.0.192.in-addr.arpa."),
            ("7.0/26", "2.0.192.in-addr.arpa.", "7.0/26.2.0.192.in-addr.arpa."),
            ("Büro._ipp._tcp", "example.org.", "B\\195\\188ro._ipp._tcp.example.org."),
            ("1.0.0.0", "2.ip6.arpa.", "1.0.0.0.2.ip6.arpa."),
        ] {
            assert_eq!(outcome(owner(text, None, zone)), expected);
        }
        for text in [
            "026",
            "256",
            "192.0.2",
            "192.0.2.1-5",
            "192.0.2.007",
            "192.0.2.256",
            "192.0.2.0/24",
            "2001:db8:::1",
        ] {
            assert!(
                outcome(owner(text, None, "2.0.192.in-addr.arpa.")).contains("not the address"),
                "{text}"
            );
        }
        assert_eq!(owner("129.128.2", None, "0.192.in-addr.arpa.").unwrap(), "129.128.2.0.192.in-addr.arpa.");
        let name = owner("2001:db8::1a", None, "8.b.d.0.1.0.0.2.ip6.arpa.").unwrap();
        assert_eq!(name, format!("a.1.{}8.b.d.0.1.0.0.2.ip6.arpa.", "0.".repeat(22)));
        for zone in ["3.0.192.in-addr.arpa.", "64/26.2.0.192.in-addr.arpa.", "2.ip6.arpa.", "example.org."] {
            assert!(outcome(owner("192.0.2.26", Some("PTR"), zone)).contains("does not belong"), "{zone}");
        }
    }
}
