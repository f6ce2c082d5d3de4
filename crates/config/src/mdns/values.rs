//! The value types of `[mdns]`: cookie secrets and sizes.
//!
//! Invariant: cookie secrets are never printed.

use std::fmt;

use serde_json::Value;

use crate::parse::setting::{Setting, expected};

/// The key of server cookies (RFC 9018).
#[derive(Clone, PartialEq, Eq)]
pub struct CookieSecret(pub [u8; 16]);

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
pub(super) struct Bytes(pub(super) usize);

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

    use crate::Settings;

    #[test]
    fn max_memory_takes_units() {
        let read = |size| Settings::from_tree(json!({"mdns": {"max_memory": size}}));
        for (size, bytes) in
            [(json!("512MB"), 512_000_000), (json!("2 GiB"), 2 << 30), (json!(70_000), 70_000)]
        {
            assert_eq!(read(size).unwrap().mdns.max_memory, bytes);
        }
        for size in [json!("1KiB"), json!("-1MB"), json!("much"), json!("99999999999999GiB")] {
            assert_eq!(read(size).unwrap_err()[0].path, "mdns.max_memory");
        }
    }

    #[test]
    fn nsid_is_off_by_default_and_limited_in_size() {
        let read = |length| Settings::from_tree(json!({"mdns": {"nsid": "n".repeat(length)}}));
        assert_eq!(Settings::default().mdns.nsid, None);
        assert_eq!(read(128).unwrap().mdns.nsid.unwrap().len(), 128);
        for length in [0, 129] {
            assert_eq!(read(length).unwrap_err()[0].path, "mdns.nsid");
        }
    }

    #[test]
    fn cookie_secrets_are_validated_and_redacted() {
        let tree = |secret: &str| json!({"mdns": {"cookie_secrets": [secret]}});
        let secret = "e5e973e5a6b2a43f48e7dc849e37bfcf";
        assert_eq!(Settings::from_tree(tree(secret)).unwrap().mdns.cookie_secrets[0].0[..2], [0xe5, 0xe9]);
        assert!(!Settings::show(tree(secret)).contains("e5e9"));
        let errors = Settings::from_tree(tree(&secret[..31])).unwrap_err();
        assert!(errors[0].path == "mdns.cookie_secrets" && !errors[0].problem.contains("e5e9"));
    }
}
