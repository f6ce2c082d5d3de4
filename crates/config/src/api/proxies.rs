//! The values of `[api] trusted_proxy_header`.

use serde_json::Value;

use crate::parse::setting::{Setting, expected};

/// A header in which a proxy names its client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProxyHeader {
    /// With `X-Forwarded-Proto`, `-Host` and `-Port`.
    XForwardedFor,
    /// RFC 7239.
    Forwarded,
}

impl ProxyHeader {
    const fn name(self) -> &'static str {
        match self {
            Self::XForwardedFor => "X-Forwarded-For",
            Self::Forwarded => "Forwarded",
        }
    }
}

impl Setting for ProxyHeader {
    /// Ignores case, as HTTP does in header names.
    fn read(value: &Value) -> Result<Self, String> {
        let is_named =
            |header: &Self| value.as_str().is_some_and(|name| name.eq_ignore_ascii_case(header.name()));
        let found = [Self::XForwardedFor, Self::Forwarded].into_iter().find(is_named);
        found.ok_or_else(|| expected("\"X-Forwarded-For\" or \"Forwarded\"", value))
    }

    fn print(&self) -> String {
        format!("\"{}\"", self.name())
    }
}
