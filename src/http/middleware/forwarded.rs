//! Determines the client's address and original URL from `Forwarded` (RFC 7239) or `X-Forwarded-*`.
//!
//! Each proxy appends one item, so the last item comes from the direct peer. Items are trusted from right to left for
//! as long as a trusted proxy wrote them. The leftmost trusted item describes the client's request.
//!
//! Invariants:
//! - A value is used only if it passed through trusted proxies alone.
//! - A request with a forwarding header is never attributed to the proxy because that header could not be used. Its
//!   client is unknown, since a client can make a header unreadable or add the one that the proxy does not write.
//! - Only well-formed hosts, schemes, ports and paths are returned.

use std::net::{IpAddr, SocketAddr};

use actix_web::http::header::HeaderMap;
use ordain_config::{Network, ProxyHeader};

const FORWARDED: &str = "forwarded";
const X_FORWARDED_FOR: &str = "x-forwarded-for";

/// The client's view of a request. All fields except `client` are set only if a trusted proxy supplies them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Origin<'h> {
    /// `None` if a proxy obfuscates the address, or if the headers are unreadable or contradict each other.
    pub(crate) client: Option<IpAddr>,
    /// `http` or `https`.
    pub(crate) scheme: Option<&'static str>,
    /// May include a port.
    pub(crate) host: Option<&'h str>,
    pub(crate) port: Option<u16>,
    /// Path prefix of the API, without a trailing slash.
    pub(crate) prefix: Option<&'h str>,
}

impl<'h> Origin<'h> {
    /// `written` is the header that the `trusted` proxies write. If it is `None`, either is read.
    pub(crate) fn of(
        headers: &'h HeaderMap,
        peer: Option<SocketAddr>,
        trusted: &[Network],
        written: Option<ProxyHeader>,
    ) -> Self {
        let peer = peer.map(|peer| peer.ip().to_canonical());
        let is_trusted = |address: IpAddr| trusted.iter().any(|network| network.contains(address));
        if !peer.is_some_and(is_trusted) {
            return Self { client: peer, ..Self::default() };
        }
        let (has_elements, has_list) =
            (headers.contains_key(FORWARDED), headers.contains_key(X_FORWARDED_FOR));
        let direct_client = peer.filter(|_| !has_elements && !has_list);
        let from_lists = || Self::from_lists(headers, direct_client, &is_trusted);
        let from_elements = || {
            let elements = lines(headers, FORWARDED).and_then(|lines| elements(&lines));
            Self::from_elements(&elements.unwrap_or_default(), direct_client, &is_trusted)
        };
        let Walked { mut found, hops } = match written {
            Some(ProxyHeader::Forwarded) => from_elements(),
            None if has_elements => from_elements(),
            Some(ProxyHeader::XForwardedFor) | None => from_lists(),
        };
        if written.is_none() && has_elements && has_list && from_lists().found.client != found.client {
            found.client = None;
        }
        found.prefix = trusted_item(headers, "x-forwarded-prefix", hops).and_then(prefix);
        found
    }

    fn from_elements(
        elements: &[Element<'h>],
        direct_client: Option<IpAddr>,
        is_trusted: &impl Fn(IpAddr) -> bool,
    ) -> Walked<'h> {
        let clients = elements.iter().map(|element| element.client.and_then(address));
        let (client, hops) = walk(clients.rev(), direct_client, is_trusted);
        let trusted_elements = || elements.iter().skip(elements.len().saturating_sub(hops));
        let found = Self {
            client,
            scheme: trusted_elements().find_map(|element| element.proto.and_then(scheme)),
            host: trusted_elements().find_map(|element| element.host.filter(|host| is_host(host))),
            port: None,
            prefix: None,
        };
        Walked { found, hops }
    }

    fn from_lists(
        headers: &'h HeaderMap,
        direct_client: Option<IpAddr>,
        is_trusted: &impl Fn(IpAddr) -> bool,
    ) -> Walked<'h> {
        let clients: Vec<_> = lines(headers, X_FORWARDED_FOR).unwrap_or_default();
        let clients = clients.iter().flat_map(|line| line.split(',')).map(|item| address(item.trim()));
        let clients: Vec<_> = clients.collect();
        let (client, hops) = walk(clients.into_iter().rev(), direct_client, is_trusted);
        let found = Self {
            client,
            scheme: trusted_item(headers, "x-forwarded-proto", hops).and_then(scheme),
            host: trusted_item(headers, "x-forwarded-host", hops).filter(|host| is_host(host)),
            port: trusted_item(headers, "x-forwarded-port", hops).and_then(|port| port.parse().ok()),
            prefix: None,
        };
        Walked { found, hops }
    }
}

/// An origin and the number of trusted items in each header list.
struct Walked<'h> {
    found: Origin<'h>,
    hops: usize,
}

/// Follows the proxy chain from the trusted peer towards the client. `clients` is in right-to-left order. Returns the
/// client address, which is `direct_client` if there is no item, and the number of items written by trusted proxies.
fn walk(
    clients: impl Iterator<Item = Option<IpAddr>>,
    direct_client: Option<IpAddr>,
    is_trusted: &impl Fn(IpAddr) -> bool,
) -> (Option<IpAddr>, usize) {
    let (mut client, mut hops) = (direct_client, 0);
    for named in clients {
        hops += 1;
        client = named;
        if !named.is_some_and(is_trusted) {
            break;
        }
    }
    // A trusted peer that names no client may still supply scheme and host.
    (client, hops.max(1))
}

/// Returns the header's values in order: `None` if it is absent, empty if any value is not ASCII.
fn lines<'h>(headers: &'h HeaderMap, name: &str) -> Option<Vec<&'h str>> {
    headers.contains_key(name).then(|| {
        let lines: Result<_, _> = headers.get_all(name).map(|value| value.to_str()).collect();
        lines.unwrap_or_default()
    })
}

/// Returns the leftmost of the last `hops` items of a list header.
fn trusted_item<'h>(headers: &'h HeaderMap, name: &str, hops: usize) -> Option<&'h str> {
    let items: Vec<_> =
        lines(headers, name)?.into_iter().flat_map(|line| line.split(',')).map(str::trim).collect();
    items.get(items.len().saturating_sub(hops)).copied()
}

/// One element of `Forwarded`.
#[derive(Debug, Default)]
struct Element<'h> {
    client: Option<&'h str>,
    proto: Option<&'h str>,
    host: Option<&'h str>,
}

/// Parses all `Forwarded` values. Returns `None` if any is malformed.
fn elements<'h>(lines: &[&'h str]) -> Option<Vec<Element<'h>>> {
    let mut elements = Vec::new();
    for line in lines {
        let mut rest = *line;
        loop {
            let mut element = Element::default();
            loop {
                rest = rest.trim_start();
                if !rest.is_empty() && !rest.starts_with([';', ',']) {
                    rest = pair(rest, &mut element)?.trim_start();
                }
                match rest.strip_prefix(';') {
                    Some(more) => rest = more,
                    None => break,
                }
            }
            elements.push(element);
            match rest.strip_prefix(',') {
                Some(more) => rest = more,
                None if rest.is_empty() => break,
                None => return None,
            }
        }
    }
    Some(elements)
}

/// Parses `name=value` and returns the remaining input. The value is a token or a quoted string. Values with backslash
/// escapes are skipped, since no supported parameter needs them.
fn pair<'h>(text: &'h str, element: &mut Element<'h>) -> Option<&'h str> {
    let (name, value) = text.split_once('=')?;
    let (value, rest) = match value.strip_prefix('"') {
        None => {
            let end = value.find([',', ';']).unwrap_or(value.len());
            let (value, rest) = value.split_at_checked(end)?;
            // A stray quote means that a client's unclosed string may have swallowed the proxy's element.
            (Some(Some(value.trim_end()).filter(|value| !value.contains(['"', ' ']))?), rest)
        }
        Some(quoted) => {
            let mut escaped = false;
            let end = quoted.find(|c| {
                let ends = c == '"' && !escaped;
                escaped = c == '\\' && !escaped;
                ends
            })?;
            let (value, rest) = quoted.split_at_checked(end)?;
            (Some(value).filter(|value| !value.contains('\\')), rest.strip_prefix('"')?)
        }
    };
    let field = match name.trim_end() {
        name if name.eq_ignore_ascii_case("for") => &mut element.client,
        name if name.eq_ignore_ascii_case("proto") => &mut element.proto,
        name if name.eq_ignore_ascii_case("host") => &mut element.host,
        name if name.is_empty() || name.contains([',', ';', '"', ' ']) => return None,
        _ => return Some(rest),
    };
    *field = value;
    Some(rest)
}

/// Parses a node's IP address, with optional port and IPv6 brackets. Names and `unknown` yield `None`.
fn address(node: &str) -> Option<IpAddr> {
    let address = node.parse::<IpAddr>().ok().or_else(|| node.parse::<SocketAddr>().ok().map(|at| at.ip()));
    let bracketed = || node.strip_prefix('[')?.strip_suffix(']')?.parse().ok();
    address.or_else(bracketed).map(|address| address.to_canonical())
}

fn scheme(text: &str) -> Option<&'static str> {
    ["http", "https"].into_iter().find(|scheme| scheme.eq_ignore_ascii_case(text))
}

fn prefix(text: &str) -> Option<&str> {
    let text = text.trim_end_matches('/');
    let plain = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'/' | b'-' | b'_' | b'.' | b'~');
    Some(text).filter(|text| text.starts_with('/') && !text.starts_with("//") && text.bytes().all(plain))
}

/// Whether `text` is safe to use as the host of a URL.
pub(crate) fn is_host(text: &str) -> bool {
    let plain = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_' | b':' | b'[' | b']');
    !text.is_empty() && text.bytes().all(plain)
}

#[cfg(test)]
mod tests {
    use actix_web::http::header::{HeaderName, HeaderValue};

    use super::*;

    /// Returns the client, scheme and host for a request from `peer`.
    fn origin(
        peer: &str,
        headers: &[(&str, &str)],
    ) -> (Option<String>, Option<&'static str>, Option<String>) {
        origin_by(None, peer, headers)
    }

    fn origin_by(
        written: Option<ProxyHeader>,
        peer: &str,
        headers: &[(&str, &str)],
    ) -> (Option<String>, Option<&'static str>, Option<String>) {
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            let name: HeaderName = name.parse().unwrap();
            map.append(name, HeaderValue::from_bytes(value.as_bytes()).unwrap());
        }
        let trusted = ["10.0.0.0/8", "2001:db8::/32"].map(|network| network.parse().unwrap());
        let origin = Origin::of(&map, Some(SocketAddr::new(peer.parse().unwrap(), 4711)), &trusted, written);
        (origin.client.map(|ip| ip.to_string()), origin.scheme, origin.host.map(str::to_owned))
    }

    fn from(client: &str) -> (Option<String>, Option<&'static str>, Option<String>) {
        (Some(client.to_owned()), None, None)
    }

    fn full(
        client: &str,
        scheme: &'static str,
        host: &str,
    ) -> (Option<String>, Option<&'static str>, Option<String>) {
        (Some(client.to_owned()), Some(scheme), Some(host.to_owned()))
    }

    #[test]
    fn headers_from_untrusted_peer_are_ignored() {
        let spoofed = [
            ("Forwarded", "for=10.9.9.9;proto=https;host=evil.example"),
            ("X-Forwarded-For", "10.9.9.9"),
            ("X-Forwarded-Proto", "https"),
            ("X-Forwarded-Host", "evil.example"),
        ];
        assert_eq!(origin("192.0.2.1", &spoofed), from("192.0.2.1"));
        assert_eq!(origin("::ffff:192.0.2.1", &spoofed), from("192.0.2.1"));
        assert_eq!(origin("2001:db9::1", &spoofed), from("2001:db9::1"));
    }

    #[test]
    fn spoofed_items_before_trusted_proxy_are_ignored() {
        // The client poses as a proxy. The trusted proxy appends the real values.
        let headers = [
            ("X-Forwarded-For", "203.0.113.66, 192.0.2.1"),
            ("X-Forwarded-Proto", "http, https"),
            ("X-Forwarded-Host", "evil.example, cloud.example"),
        ];
        assert_eq!(origin("10.0.0.1", &headers), full("192.0.2.1", "https", "cloud.example"));
        let forwarded = [(
            "Forwarded",
            "for=203.0.113.66;host=evil.example;proto=http, for=192.0.2.1;host=cloud.example;proto=https",
        )];
        assert_eq!(origin("10.0.0.1", &forwarded), full("192.0.2.1", "https", "cloud.example"));
    }

    #[test]
    fn client_is_found_through_multiple_proxies() {
        let headers = [
            ("X-Forwarded-For", "203.0.113.66, 192.0.2.1, 10.0.0.2"),
            ("X-Forwarded-For", "2001:db8::3"),
            ("X-Forwarded-Proto", "ftp, https, http, http"),
            ("X-Forwarded-Host", "evil.example, cloud.example, inner-1, inner-2"),
        ];
        assert_eq!(origin("10.0.0.1", &headers), full("192.0.2.1", "https", "cloud.example"));
        let forwarded = [
            ("Forwarded", "for=203.0.113.66;host=evil.example"),
            ("Forwarded", "for=192.0.2.1;proto=https;host=cloud.example, for=10.0.0.2;host=inner"),
            ("Forwarded", "For=\"[2001:db8::3]:8080\";proto=http"),
        ];
        assert_eq!(origin("10.0.0.1", &forwarded), full("192.0.2.1", "https", "cloud.example"));
        // The inner proxy replaces `X-Forwarded-Proto` instead of appending to it.
        let replaced = [("X-Forwarded-For", "192.0.2.1, 10.0.0.2"), ("X-Forwarded-Proto", "https")];
        assert_eq!(origin("10.0.0.1", &replaced), (Some("192.0.2.1".into()), Some("https"), None));
    }

    #[test]
    fn parses_quoted_values_and_ipv6() {
        for (text, expected) in [
            ("for=\"[2001:db9::17]:4711\"", from("2001:db9::17")),
            (
                "for=\"[2001:db9::17]\";host=\"[2001:db9::1]:9001\";proto=\"https\"",
                full("2001:db9::17", "https", "[2001:db9::1]:9001"),
            ),
            ("for=192.0.2.43, for=198.51.100.17", from("198.51.100.17")),
            ("by=203.0.113.43;FOR=192.0.2.60 ; PROTO=HTTP;host=a", full("192.0.2.60", "http", "a")),
            ("for=192.0.2.1;note=\"a, b; for=10.1.1.1\"", from("192.0.2.1")),
            ("for=192.0.2.1;note=\"\\\"\";proto=http;host=h", full("192.0.2.1", "http", "h")),
            ("for=192.0.2.1:80;;", from("192.0.2.1")),
        ] {
            assert_eq!(origin("10.0.0.1", &[("Forwarded", text)]), expected, "{text}");
        }
    }

    #[test]
    fn obfuscated_client_ends_the_chain() {
        for hidden in ["unknown", "_hidden", "\"_SEVKISEK\"", "proxy.example"] {
            let text =
                format!("for=192.0.2.9;host=evil.example, for={hidden};host=cloud.example;proto=https");
            let expected = (None, Some("https"), Some("cloud.example".to_owned()));
            assert_eq!(origin("10.0.0.1", &[("Forwarded", &text)]), expected, "{hidden}");
        }
    }

    #[test]
    fn unreadable_header_means_an_unknown_client() {
        let appended = ("X-Forwarded-For", "192.0.2.1");
        for headers in [
            [("X-Forwarded-For", "\u{e9}"), appended],
            [("X-Forwarded-For", "\u{e9}, 192.0.2.1"), ("Host", "a")],
            [("X-Forwarded-For", ""), ("Host", "a")],
            [("Forwarded", "x"), appended],
            [("Forwarded", "x"), ("Forwarded", "for=192.0.2.1")],
            [("Forwarded", "for=\u{e9}"), ("Forwarded", "for=192.0.2.1")],
            [("Forwarded", "for=10.1.1.1;a=\", for=192.0.2.1;host=\";b=c\""), ("Host", "a")],
        ] {
            assert_eq!(origin("10.0.0.1", &headers).0, None, "{headers:?}");
        }
        assert_eq!(origin("10.0.0.1", &[]), from("10.0.0.1"));
    }

    #[test]
    fn only_the_named_header_counts_and_otherwise_both_must_agree() {
        let (elements, list) = (("Forwarded", "for=192.0.2.1"), ("X-Forwarded-For", "192.0.2.2"));
        let (by_elements, by_list) = (Some(ProxyHeader::Forwarded), Some(ProxyHeader::XForwardedFor));
        for (written, headers, client) in [
            (by_elements, vec![elements, list], Some("192.0.2.1")),
            (by_list, vec![elements, list], Some("192.0.2.2")),
            (by_list, vec![("Forwarded", "x"), list], Some("192.0.2.2")),
            (None, vec![elements, list], None),
            (None, vec![elements, ("X-Forwarded-For", "192.0.2.1")], Some("192.0.2.1")),
            (by_elements, vec![list], None),
            (by_list, vec![elements], None),
            (by_list, vec![], Some("10.0.0.1")),
        ] {
            assert_eq!(
                origin_by(written, "10.0.0.1", &headers).0.as_deref(),
                client,
                "{written:?} {headers:?}"
            );
        }
        let link = [("Forwarded", "for=192.0.2.1;host=other.example"), list];
        assert_eq!(origin_by(by_list, "10.0.0.1", &link), from("192.0.2.2"));
    }

    #[test]
    fn malformed_headers_are_ignored() {
        for text in [
            "for",
            "for=\"192.0.2.1",
            "for=1.2.3.4;proto=https host=a.example",
            "for=\"a\"b",
            "=;=",
            ";, x y=z",
        ] {
            let (_, scheme, host) = origin("10.0.0.1", &[("Forwarded", text)]);
            assert_eq!((scheme, host), (None, None), "{text}");
        }
        for (host, proto) in [("evil/<script>", "javascript"), ("a b", ""), ("", "https,")] {
            let headers = [("X-Forwarded-Host", host), ("X-Forwarded-Proto", proto)];
            assert_eq!(origin("10.0.0.1", &headers), from("10.0.0.1"), "{host}");
        }
    }
}
