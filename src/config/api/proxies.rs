//! The keys of `[api]` that say which forwarding headers are used.

use serde_json::Value;

use crate::config::parse::section::section;
use crate::config::parse::setting::{Setting, expected};

/// A header in which a proxy names its client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProxyHeader {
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

section! {
    /// Further keys of `[api]`.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub(crate) struct ProxyConfig {
        /// The header in which trusted_proxies name the client: X-Forwarded-For or Forwarded. The other one is
        /// then never trusted. If this is unset, either is read, and a request in which they disagree has an
        /// unknown client.
        pub(crate) trusted_proxy_header: Option<ProxyHeader> = optional(ProxyHeader::XForwardedFor);
        /// Let the forwarding headers of any address shape the links in the response, as Designate does. A client's
        /// address still counts only from trusted_proxies.
        pub(crate) links_from_any_address: bool = get(false);
    }
}
