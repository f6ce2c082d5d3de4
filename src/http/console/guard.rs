//! Keeps strangers, and the pages of other sites, from using an API that has no authentication.
//!
//! A read after DNS rebinding is recognised only by `User-Agent`, which some browsers let a page replace.
//!
//! With tokens there is nothing to guard: a browser never adds one by itself. Without them, any page that the user
//! opens could send a request to this address, either directly or after pointing its own host name here (DNS
//! rebinding). The checks rest on `Origin` and `Sec-Fetch-Site`, which a page can neither set nor remove.
//!
//! Invariants:
//! - Without a written strategy, only a client on loopback passes, and only if nothing shows a proxy.
//! - Otherwise, requests of other clients than browsers, and of origins in `[cors] allowed_origin`, always pass.

use std::net::IpAddr;

use actix_web::dev::RequestHead;
use actix_web::http::{Uri, Version};

use crate::http::Api;
use crate::http::auth::noauth::header;
use crate::http::error::ApiError;
use crate::transport::Fault;

const NO_STRATEGY: &str = "This API has no authentication, so it serves only clients on loopback that use no proxy, \
    and no other service's user; \
    add [auth] strategy = \"token\" to its configuration, or strategy = \"none\" to make every client an admin";

/// Where a request comes from, whatever it says.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Source {
    OwnProcess,
    /// A process of a system user on this host, which may be a proxy.
    OtherService,
    Connection,
}

#[derive(Debug, PartialEq, Eq)]
enum Refusal {
    CrossSite,
    UnknownHost,
}

/// Refuses a request that a stranger, or a page of another site, may have caused.
pub(crate) fn check(
    api: &Api,
    request: &RequestHead,
    source: impl FnOnce() -> Source,
) -> Result<(), ApiError> {
    if api.auth.is_by_token() {
        return Ok(());
    }
    let is_stranger = || match source() {
        Source::OwnProcess => false,
        Source::OtherService => true,
        Source::Connection => !is_local(request),
    };
    if api.serves_only_local_clients && is_stranger() {
        return Err(Fault::forbidden("forbidden", NO_STRATEGY).into());
    }
    let is_own_name = |name: &str| {
        api.console.browser_hosts.iter().any(|own| own.eq_ignore_ascii_case(name))
            || host_of(api.base_uri()).is_some_and(|own| own == name)
    };
    let fault = match refusal(request, &api.settings.cors.allowed_origin, is_own_name) {
        None => return Ok(()),
        Some(Refusal::CrossSite) => Fault::forbidden(
            "cross_site_request",
            "A page of another site may not make changes; to allow it, add its origin to [cors] allowed_origin",
        ),
        Some(Refusal::UnknownHost) => Fault::forbidden(
            "unknown_host",
            "Browsers may not use the API under this host name; to allow it, add it to [api] browser_hosts",
        ),
    };
    Err(fault.into())
}

/// Also recognises most proxies that run as root: without any options, nginx adds no header but speaks HTTP/1.0, and
/// HAProxy passes on the public host name.
fn is_local(request: &RequestHead) -> bool {
    // The peer is unknown if it has already reset the connection. Its request can still be read.
    let Some(peer) = request.peer_addr else { return false };
    let is_of_proxy =
        |name: &str| ["forwarded", "via", "x-real-ip"].contains(&name) || name.starts_with("x-forwarded-");
    let is_local_host = |name: String| match name.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) => address.to_canonical().is_loopback() || address.is_unspecified(),
        Err(_) => name == "localhost",
    };
    let host = header(request.headers(), "host").and_then(|host| host_of(&format!("http://{host}")));
    peer.ip().to_canonical().is_loopback()
        && request.version != Version::HTTP_10
        && !request.headers().keys().any(|name| is_of_proxy(name.as_str()))
        && host.is_some_and(is_local_host)
}

fn refusal(request: &RequestHead, allowed: &[String], is_own_name: impl Fn(&str) -> bool) -> Option<Refusal> {
    let headers = request.headers();
    let (origin, writes) = (header(headers, "origin"), !request.method.is_safe());
    if origin.as_deref().is_some_and(|origin| allowed.iter().any(|one| one == origin || one == "*")) {
        return None;
    }
    // Browsers send this only to HTTPS and loopback URLs, which cannot be rebound. Another site's page may send a
    // read, but does not get to see the response.
    if let Some(site) = header(headers, "sec-fetch-site") {
        return (writes && !matches!(&*site, "same-origin" | "none")).then_some(Refusal::CrossSite);
    }
    // Every write has an origin. A rebound page's reads have none, and are recognised by the browser's name.
    if origin.is_none() && !header(headers, "user-agent").is_some_and(|agent| agent.contains("Gecko")) {
        return None;
    }
    let host = header(headers, "host");
    let is_own_origin = |origin: &str| origin.split_once("://").map(|(_, rest)| rest) == host.as_deref();
    if writes && origin.as_deref().is_some_and(|origin| origin == "null" || !is_own_origin(origin)) {
        return Some(Refusal::CrossSite);
    }
    let is_known = |name: String| {
        name == "localhost" || name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok() || is_own_name(&name)
    };
    (!host_of(&format!("http://{}", host?)).is_some_and(is_known)).then_some(Refusal::UnknownHost)
}

fn host_of(url: &str) -> Option<String> {
    url.parse::<Uri>().ok()?.host().map(str::to_ascii_lowercase)
}

#[cfg(test)]
mod tests {
    use actix_web::http::Method;
    use actix_web::test::TestRequest;

    use super::*;

    const BROWSER: (&str, &str) =
        ("user-agent", "Mozilla/5.0 (X11; Linux x86_64) Gecko/20100101 Firefox/140.0");

    fn judge(method: Method, host: &str, headers: &[(&str, &str)]) -> Option<Refusal> {
        let request = TestRequest::default().method(method).insert_header(("host", host));
        let request = headers.iter().fold(request, |request, header| request.insert_header(*header));
        let allowed = [String::from("https://dashboard.example")];
        refusal(request.to_http_request().head(), &allowed, |name| name == "dns.example")
    }

    #[test]
    fn only_a_direct_request_on_loopback_is_local() {
        let from = |peer: &str| {
            TestRequest::default().peer_addr(peer.parse().unwrap()).insert_header(("host", "localhost:9001"))
        };
        let local = || from("127.0.0.1:1");
        for (request, expected) in [
            (local(), true),
            (from("[::1]:1").insert_header(("host", "[::1]:9001")), true),
            (from("[::ffff:127.0.0.1]:1").insert_header(("host", "0.0.0.0:9001")), true),
            (from("192.0.2.1:1"), false),
            (TestRequest::default().insert_header(("host", "localhost:9001")), false),
            (local().version(Version::HTTP_10), false),
            (local().insert_header(("host", "dns.example")), false),
            (local().insert_header(("host", "192.0.2.53:9001")), false),
            (local().insert_header(("forwarded", "for=127.0.0.1")), false),
            (local().insert_header(("x-forwarded-for", "127.0.0.1")), false),
            (local().insert_header(("x-forwarded-proto", "https")), false),
            (local().insert_header(("x-real-ip", "192.0.2.1")), false),
            (local().insert_header(("via", "1.1 proxy")), false),
        ] {
            let request = request.to_http_request();
            assert_eq!(is_local(request.head()), expected, "{request:?}");
        }
    }

    #[test]
    fn clients_other_than_browsers_pass_under_any_host_name() {
        for agent in ["curl/8.0", "Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4"] {
            assert_eq!(judge(Method::POST, "ordain:9001", &[("user-agent", agent)]), None);
        }
    }

    #[test]
    fn own_pages_and_allowed_origins_may_write() {
        for host in ["127.0.0.1:9001", "[::1]:9001", "localhost:9001", "DNS.example"] {
            let origin = format!("http://{host}");
            assert_eq!(judge(Method::POST, host, &[BROWSER, ("origin", &origin)]), None, "{host}");
        }
        let behind_proxy = [("origin", "https://public.example"), ("sec-fetch-site", "same-origin")];
        assert_eq!(judge(Method::PUT, "backend:9001", &behind_proxy), None);
        let listed = [("origin", "https://dashboard.example"), ("sec-fetch-site", "cross-site")];
        assert_eq!(judge(Method::DELETE, "backend:9001", &listed), None);
    }

    #[test]
    fn other_sites_may_not_write() {
        for header in [
            ("sec-fetch-site", "cross-site"),
            ("sec-fetch-site", "same-site"),
            ("origin", "http://127.0.0.1:8080"),
            ("origin", "null"),
        ] {
            assert_eq!(judge(Method::POST, "127.0.0.1:9001", &[header]), Some(Refusal::CrossSite));
            assert_eq!(judge(Method::GET, "127.0.0.1:9001", &[header]), None);
        }
    }

    #[test]
    fn rebound_names_may_neither_write_nor_read() {
        for host in ["other.example:9001", "localhost.other.example", "127.0.0.1.other.example"] {
            let origin = format!("http://{host}");
            assert_eq!(judge(Method::POST, host, &[("origin", &origin)]), Some(Refusal::UnknownHost));
            assert_eq!(judge(Method::GET, host, &[BROWSER]), Some(Refusal::UnknownHost));
        }
    }
}
