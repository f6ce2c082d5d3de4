//! Keeps the pages of other sites from using an API that has no authentication.
//!
//! A read after DNS rebinding is recognised only by `User-Agent`, which some browsers let a page replace.
//!
//! With tokens there is nothing to guard: a browser never adds one by itself. Without them, any page that the user
//! opens could send a request to this address, either directly or after pointing its own host name here (DNS
//! rebinding). The checks rest on `Origin` and `Sec-Fetch-Site`, which a page can neither set nor remove.
//!
//! Invariants: requests of other clients than browsers, and of origins in `[cors] allowed_origin`, always pass.

use std::net::IpAddr;

use actix_web::dev::RequestHead;
use actix_web::http::Uri;

use crate::http::Api;
use crate::http::auth::noauth::header;
use crate::http::error::ApiError;
use crate::transport::Fault;

#[derive(Debug, PartialEq, Eq)]
enum Refusal {
    CrossSite,
    UnknownHost,
}

/// Refuses a request that a page of another site may have caused.
pub(crate) fn check(api: &Api, request: &RequestHead) -> Result<(), ApiError> {
    if api.auth.is_by_token() {
        return Ok(());
    }
    let is_own_name = |name: &str| {
        api.console.config.browser_hosts.iter().any(|own| own.eq_ignore_ascii_case(name))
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
