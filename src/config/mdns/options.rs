//! The keys of `[mdns]` that [`super::MdnsConfig`] has no field for: the visible pools, the cache,
//! cookies, NSID and rate limiting.
//!
//! Invariant: cookie secrets are never printed.

use std::fmt;
use std::time::Duration;

use serde_json::Value;

use crate::config::parse::network::Network;
use crate::config::parse::section::section;
use crate::config::parse::setting::{Setting, expected};

section! {
    /// Further keys of `[mdns]`.
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct MdnsOptions {
        /// Memory budget for zones, in bytes or with a unit such as MB or GiB. Zones that do not fit are read
        /// from the database when they are queried.
        pub max_memory: usize = custom(|s, key, about| s.get(key, Bytes(1 << 30), about).0);
        check("max_memory", max_memory >= 1 << 16, "must be at least 64KiB");
        /// On PostgreSQL, keep a copy of all zones in [coordinator] state_path, and answer from it while the
        /// database is down.
        pub local_copy: bool = get(true);
        /// Names or ids of the pools whose zones requests without TSIG see, or "*" for all. If unset, the
        /// pool of [central] default_pool_id and the native pools whose nameservers name this mdns at every address of listen.
        pub pools: Option<Vec<String>> = optional([String::from("default")]);
        /// How long the response to a dynamic update waits until this server serves the change. After that, an
        /// update that is stored gets NOERROR all the same. Keep it below the clients' timeout, which is often 2s.
        pub update_wait: Duration = get(Duration::from_millis(1500));
        /// Answer DNS cookies (RFC 7873).
        pub cookies: bool = get(true);
        /// Secrets for server cookies, each 32 hexadecimal digits (openssl rand -hex 16). The first makes
        /// cookies, all verify them. Servers behind one address need the same secrets. If empty, each process
        /// uses a random one.
        pub cookie_secrets: Vec<CookieSecret> = get(Vec::new());
        /// This server's identifier, for clients that send the EDNS option NSID (RFC 5001), such as dig +nsid.
        /// It tells apart the servers behind one address. If unset, none is sent.
        pub nsid: Option<String> = optional(String::from("ns1-fra"));
        check("nsid", nsid.as_ref().is_none_or(|nsid| (1..=128).contains(&nsid.len())), "must have 1 to 128 bytes");
        /// Response rate limiting over UDP.
        pub rate_limit: RateLimitConfig = subsection(RateLimitConfig::read);
    }
}

section! {
    /// `[mdns.rate_limit]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct RateLimitConfig {
        /// Equivalent responses per second to one IPv4 /24 or IPv6 /56; 0 disables limiting. TCP, correctly
        /// signed queries and valid cookies are never limited.
        pub responses_per_second: u32 = get(0);
        /// One in this many limited responses is sent empty and truncated, so that real clients retry; the
        /// others are dropped. 0 drops all.
        pub slip: u32 = get(2);
        /// CIDR blocks that are never limited. List the workers and the pools' name servers. They also get a
        /// share of the database of their own, even if limiting is disabled.
        pub exempt: Vec<Network> = get(Vec::new());
    }
}

/// The key of server cookies (RFC 9018).
#[derive(Clone, PartialEq, Eq)]
pub struct CookieSecret(pub(crate) [u8; 16]);

impl fmt::Debug for CookieSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CookieSecret")
    }
}

impl Setting for CookieSecret {
    fn read(value: &Value) -> Result<Self, String> {
        let digits =
            value.as_str().filter(|text| text.len() == 32 && text.bytes().all(|b| b.is_ascii_hexdigit()));
        let number = digits.and_then(|digits| u128::from_str_radix(digits, 16).ok());
        number
            .map(|number| Self(number.to_be_bytes()))
            .ok_or_else(|| String::from("expected 32 hexadecimal digits"))
    }

    fn print(&self) -> String {
        String::from("\"***\"")
    }
}

/// A size, with or without a unit.
struct Bytes(usize);

/// Larger binary units first, which is the order for printing.
const UNITS: [(&str, usize); 6] = [
    ("GiB", 1 << 30),
    ("MiB", 1 << 20),
    ("KiB", 1 << 10),
    ("GB", 1_000_000_000),
    ("MB", 1_000_000),
    ("kB", 1000),
];

impl Setting for Bytes {
    fn read(value: &Value) -> Result<Self, String> {
        let with_unit = |(unit, factor): (&str, usize)| {
            value.as_str()?.strip_suffix(unit)?.trim_end().parse::<usize>().ok()?.checked_mul(factor)
        };
        let bytes = usize::read(value).ok().or_else(|| UNITS.into_iter().find_map(with_unit));
        bytes.map(Self).ok_or_else(|| expected("a size such as \"512MB\" or \"2GiB\"", value))
    }

    fn print(&self) -> String {
        let unit = UNITS.into_iter().find(|(_, factor)| self.0.is_multiple_of(*factor));
        unit.map_or_else(|| self.0.to_string(), |(unit, factor)| format!("\"{}{unit}\"", self.0 / factor))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::config::{Config, Settings};

    #[test]
    fn max_memory_takes_units() {
        let read = |size| Settings::from_tree(json!({"mdns": {"max_memory": size}}));
        for (size, bytes) in
            [(json!("512MB"), 512_000_000), (json!("2 GiB"), 2 << 30), (json!(70_000), 70_000)]
        {
            assert_eq!(read(size).unwrap().mdns_options.max_memory, bytes);
        }
        for size in [json!("1KiB"), json!("-1MB"), json!("much"), json!("99999999999999GiB")] {
            assert_eq!(read(size).unwrap_err()[0].path, "mdns.max_memory");
        }
    }

    #[test]
    fn nsid_is_off_by_default_and_limited_in_size() {
        let read = |length| Settings::from_tree(json!({"mdns": {"nsid": "n".repeat(length)}}));
        assert_eq!(Settings::default().mdns_options.nsid, None);
        assert_eq!(read(128).unwrap().mdns_options.nsid.unwrap().len(), 128);
        for length in [0, 129] {
            assert_eq!(read(length).unwrap_err()[0].path, "mdns.nsid");
        }
    }

    #[test]
    fn cookie_secrets_are_validated_and_redacted() {
        let tree = |secret: &str| json!({"mdns": {"cookie_secrets": [secret]}});
        let secret = "e5e973e5a6b2a43f48e7dc849e37bfcf";
        assert_eq!(
            Settings::from_tree(tree(secret)).unwrap().mdns_options.cookie_secrets[0].0[..2],
            [0xe5, 0xe9]
        );
        assert!(!Config::show(tree(secret)).contains("e5e9"));
        let errors = Settings::from_tree(tree(&secret[..31])).unwrap_err();
        assert!(errors[0].path == "mdns.cookie_secrets" && !errors[0].problem.contains("e5e9"));
    }
}
