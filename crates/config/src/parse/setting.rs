//! Parses single configuration values and prints them as TOML.
//!
//! Invariants:
//! - [`Setting::print`] and [`Setting::read`] round-trip, except for redacted secrets.
//! - Every type accepts a string, because environment variables are strings.
//! - An error states what was expected and quotes at most one value.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use ordain_domain::dns::hostname::parse_domain;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{PoolId, ProjectId, TsigKeyId, ZoneId};
use serde_json::Value;

use super::duration;

/// A type that can be used as a configuration value.
pub(crate) trait Setting: Sized {
    /// Parses the value.
    ///
    /// # Errors
    /// Returns a user-facing message stating what was expected and what was found.
    fn read(value: &Value) -> Result<Self, String>;

    /// Parses a list or a comma-separated string.
    ///
    /// # Errors
    /// See [`Self::read`].
    fn read_list(value: &Value) -> Result<Vec<Self>, String> {
        match value {
            Value::Array(items) => items.iter().map(Self::read).collect(),
            Value::String(text) => {
                let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
                items.map(|item| Self::read(&Value::from(item))).collect()
            }
            _ => Err(expected("a list", value)),
        }
    }

    /// Formats the value as TOML.
    fn print(&self) -> String;
}

/// Builds the error message for a value of the wrong type. A section or a list is not shown, because it may hold a secret.
pub(crate) fn expected(what: &str, found: &Value) -> String {
    match found {
        Value::Object(_) => format!("expected {what}, found a section"),
        Value::Array(_) => format!("expected {what}, found a list"),
        _ => format!("expected {what}, found {found}"),
    }
}

fn quoted(text: &str) -> String {
    toml::Value::String(text.to_owned()).to_string()
}

impl Setting for bool {
    fn read(value: &Value) -> Result<Self, String> {
        match value {
            Value::Bool(flag) => Ok(*flag),
            Value::String(text) => text.parse().map_err(|_| expected("true or false", value)),
            _ => Err(expected("true or false", value)),
        }
    }

    fn print(&self) -> String {
        self.to_string()
    }
}

macro_rules! integers {
    ($($number:ident)+) => {$(
        impl Setting for $number {
            fn read(value: &Value) -> Result<Self, String> {
                let number = match value {
                    Value::Number(number) => number.as_i64().and_then(|n| Self::try_from(n).ok()),
                    Value::String(text) => text.parse().ok(),
                    _ => None,
                };
                number.ok_or_else(|| {
                    expected(&format!("a whole number from {} to {}", Self::MIN, Self::MAX), value)
                })
            }

            fn print(&self) -> String {
                self.to_string()
            }
        }
    )+};
}

integers! { u8 u16 u32 i64 usize }

impl Setting for String {
    fn read(value: &Value) -> Result<Self, String> {
        value.as_str().map(Self::from).ok_or_else(|| expected("text", value))
    }

    fn print(&self) -> String {
        quoted(self)
    }
}

impl Setting for ProjectId {
    fn read(value: &Value) -> Result<Self, String> {
        String::read(value).map(Self::new)
    }

    fn print(&self) -> String {
        quoted(self.as_str())
    }
}

impl Setting for PathBuf {
    fn read(value: &Value) -> Result<Self, String> {
        match value.as_str() {
            Some("") | None => Err(expected("a path", value)),
            Some(text) => Ok(Self::from(text)),
        }
    }

    fn print(&self) -> String {
        quoted(&self.to_string_lossy())
    }
}

impl Setting for Duration {
    fn read(value: &Value) -> Result<Self, String> {
        let text = value.as_str().unwrap_or_default();
        duration::parse(text)
            .ok_or_else(|| expected("a duration such as \"100ms\", \"5s\", \"2m\" or \"1h\"", value))
    }

    fn print(&self) -> String {
        quoted(&duration::print(*self))
    }
}

/// Parses `address:port` or `host:port`. A host name gives its first IPv4 address, or else its first IPv6 address.
///
/// # Errors
/// If the text is malformed or the host is unknown.
pub fn listen_address(text: &str) -> Result<SocketAddr, String> {
    let found = std::net::ToSocketAddrs::to_socket_addrs(text);
    let found = found.map_err(|error| {
        format!("{error}; expected an address or host with a port, such as localhost:9001")
    })?;
    found.min_by_key(SocketAddr::is_ipv6).ok_or_else(|| format!("{text} has no address"))
}

impl Setting for SocketAddr {
    fn read(value: &Value) -> Result<Self, String> {
        let address = value.as_str().and_then(|text| listen_address(text).ok());
        address.ok_or_else(|| {
            expected("an address and port such as \"127.0.0.1:5354\" or \"[::1]:5354\"", value)
        })
    }

    fn print(&self) -> String {
        quoted(&self.to_string())
    }
}

macro_rules! uuids {
    ($($id:ident)+) => {$(
        impl Setting for $id {
            fn read(value: &Value) -> Result<Self, String> {
                value.as_str().and_then(|text| text.parse().ok()).ok_or_else(|| expected("a UUID", value))
            }

            fn print(&self) -> String {
                quoted(&self.to_string())
            }
        }
    )+};
}

uuids! { PoolId TsigKeyId ZoneId }

impl Setting for RecordType {
    fn read(value: &Value) -> Result<Self, String> {
        let named = |text| match text {
            "OTHER" => Some(Self::UNCOMMON),
            _ => Self::from_uppercase(text).filter(|kind| kind.is_supported(&[*kind])),
        };
        value.as_str().and_then(named).ok_or_else(|| {
            let common: Vec<String> = Self::common().map(|kind| kind.to_string()).collect();
            expected(&format!("record types such as {}, TYPE65280 or OTHER", common.join(", ")), value)
        })
    }

    fn print(&self) -> String {
        if *self == Self::UNCOMMON { quoted("OTHER") } else { quoted(&self.to_string()) }
    }
}

impl Setting for Name {
    fn read(value: &Value) -> Result<Self, String> {
        let text = value.as_str().ok_or_else(|| expected("a domain name", value))?;
        parse_domain(text, "hostname").map_err(|problem| problem.to_string())
    }

    fn print(&self) -> String {
        quoted(self.as_str())
    }
}

impl<T: Setting> Setting for Vec<T> {
    fn read(value: &Value) -> Result<Self, String> {
        T::read_list(value)
    }

    fn print(&self) -> String {
        let items: Vec<String> = self.iter().map(T::print).collect();
        format!("[{}]", items.join(", "))
    }
}

/// Declares an enum of configuration keywords. Keywords under `later` are rejected as not supported yet.
macro_rules! choices {
    (
        $(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $word:literal,)+ }
        $(later { $($later:literal)* })?
    ) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum $name { $($(#[$variant_doc])* $variant,)+ }

        impl $name {
            /// All variants.
            pub const ALL: &'static [Self] = &[$(Self::$variant),+];

            /// The keyword used in the configuration.
            #[must_use]
            pub const fn word(self) -> &'static str {
                match self { $(Self::$variant => $word,)+ }
            }
        }

        impl $crate::parse::setting::Setting for $name {
            fn read(value: &serde_json::Value) -> Result<Self, String> {
                let known = Self::ALL.iter().map(|choice| format!("\"{}\"", choice.word())).collect::<Vec<_>>();
                match value.as_str() {
                    $(Some($word) => Ok(Self::$variant),)+
                    $($(Some($later) => {
                        Err(format!("\"{}\" is not supported yet; known: {}", $later, known.join(", ")))
                    })*)?
                    _ => Err($crate::parse::setting::expected(&format!("one of {}", known.join(", ")), value)),
                }
            }

            fn print(&self) -> String {
                format!("\"{}\"", self.word())
            }
        }
    };
}
pub(crate) use choices;

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn round_trip<T: Setting + PartialEq + std::fmt::Debug>(value: &T) {
        let toml: toml::Table = format!("x = {}", value.print()).parse().unwrap();
        let tree = serde_json::to_value(toml).unwrap();
        assert_eq!(&T::read(&tree["x"]).unwrap(), value);
    }

    #[test]
    fn values_round_trip() {
        round_trip(&true);
        round_trip(&-1i64);
        round_trip(&String::from("a \"quoted\"\nline\\"));
        round_trip(&PathBuf::from("/var/lib/ordain"));
        round_trip(&Duration::from_millis(1500));
        round_trip(&vec![SocketAddr::from(([127, 0, 0, 1], 53)), "[::1]:53".parse().unwrap()]);
        round_trip(&Vec::<String>::new());
        round_trip(&PoolId::DEFAULT);
        round_trip(&vec![RecordType::A, RecordType::Tlsa]);
        round_trip(&"ns1.example.org.".parse::<Name>().unwrap());
    }

    #[test]
    fn every_type_accepts_strings() {
        assert!(bool::read(&json!("true")).unwrap());
        assert_eq!(u32::read(&json!("20")).unwrap(), 20);
        assert_eq!(Vec::<RecordType>::read(&json!("A, MX")).unwrap(), [RecordType::A, RecordType::Mx]);
        assert_eq!(Vec::<String>::read(&json!("")).unwrap(), Vec::<String>::new());
    }

    #[test]
    fn rejects_wrong_types() {
        assert_eq!(u8::read(&json!(256)).unwrap_err(), "expected a whole number from 0 to 255, found 256");
        assert!(u32::read(&json!(1.5)).is_err());
        assert!(i64::read(&json!(u64::MAX)).is_err());
        assert!(bool::read(&json!("yes")).is_err());
        assert!(String::read(&json!(1)).is_err());
        assert!(PathBuf::read(&json!("")).is_err());
        assert!(Duration::read(&json!(5)).is_err());
        assert!(SocketAddr::read(&json!("localhost")).is_err());
        assert_eq!(SocketAddr::read(&json!("localhost:53")), Ok(([127, 0, 0, 1], 53).into()));
        assert!(PoolId::read(&json!("default")).is_err());
        assert!(Vec::<u8>::read(&json!({})).is_err());
    }
}
