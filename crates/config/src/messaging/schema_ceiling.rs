//! `transport.schema_ceilings`: pins messages to an older schema version during a rolling upgrade.
//!
//! Invariants: schema versions start at 1. The message name is not checked against the known messages, because an older
//! process may not know it.

use serde_json::Value;

use crate::parse::setting::{Setting, expected};

/// The highest schema version in which a message is sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SchemaCeiling {
    /// The receiving service.
    pub service: String,
    /// The message's wire name.
    pub message: String,
    /// The highest schema version to send.
    pub ceiling: u16,
}

impl SchemaCeiling {
    fn parse(text: &str) -> Option<Self> {
        let (name, ceiling) = text.split_once('=')?;
        let (service, message) = name.trim().split_once('.')?;
        let ceiling = ceiling.trim().parse().ok().filter(|ceiling| *ceiling > 0)?;
        let is_identifier = |text: &str| {
            !text.is_empty() && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_')
        };
        let valid = is_identifier(service) && is_identifier(message);
        valid.then(|| Self { service: service.to_owned(), message: message.to_owned(), ceiling })
    }
}

impl Setting for SchemaCeiling {
    fn read(value: &Value) -> Result<Self, String> {
        let ceiling = value.as_str().and_then(Self::parse);
        ceiling.ok_or_else(|| expected("SERVICE.MESSAGE=VERSION such as \"central.create_zone=1\"", value))
    }

    fn print(&self) -> String {
        format!("\"{}.{}={}\"", self.service, self.message, self.ceiling)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ceiling_round_trips() {
        let ceiling = SchemaCeiling::read(&json!("central.create_zone = 2")).unwrap();
        assert_eq!(ceiling.print(), "\"central.create_zone=2\"");
        assert_eq!(SchemaCeiling::parse(ceiling.print().trim_matches('"')), Some(ceiling));
        for wrong in
            ["create_zone=1", "central.create_zone", "central.create_zone=0", "central.=1", "a.b.c=1"]
        {
            assert!(SchemaCeiling::read(&json!(wrong)).is_err(), "{wrong}");
        }
    }
}
