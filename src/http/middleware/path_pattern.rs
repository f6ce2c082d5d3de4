//! The patterns by which a test chooses requests: `*` stands for one segment, and a final `**` for the rest.

use actix_web::http::Method;
use ordain_config::AdminExtension;

use crate::http::routes::Routes;
use crate::http::{admin, identity, metrics, powerdns, root, v2};

pub(crate) fn check_syntax(pattern: &str) -> Result<(), String> {
    if is_valid(pattern) {
        return Ok(());
    }
    let advice = "give a path without a query, with * for one segment or a final ** for the rest";
    Err(format!("cannot intercept {pattern:?}: {advice}"))
}

/// Also refuses a pattern that no operation of the API fits, because a test would pass without its fault.
pub(crate) fn check_route(method: Option<&Method>, pattern: &str) -> Result<(), String> {
    check_syntax(pattern)?;
    let tables = [
        root::routes(),
        root::v2_discovery(),
        v2::routes(),
        admin::routes(AdminExtension::ALL),
        identity::routes(),
        powerdns::routes(),
        metrics::routes(),
    ];
    let fitting = tables.iter().flat_map(Routes::methods).filter(|(_, route)| fits(pattern, route));
    let mut methods = Vec::from_iter(fitting.map(|(method, _)| method.as_str()));
    methods.sort_unstable();
    methods.dedup();
    if methods.is_empty() {
        return Err(format!("cannot intercept {pattern:?}: the API has no such path; most begin with /v2"));
    }
    let is_taken = |method: &&Method| *method == Method::OPTIONS || methods.contains(&method.as_str());
    let Some(method) = method.filter(|method| !is_taken(method)) else { return Ok(()) };
    Err(format!("cannot intercept {method} {pattern:?}: that path takes only {}", methods.join(", ")))
}

/// Whether some request matches both the pattern and the route, whose parameters are in braces.
fn fits(pattern: &str, route: &str) -> bool {
    let mut steps = segments(route);
    for wanted in segments(pattern) {
        let step = steps.next();
        if wanted == "**" || step.is_some_and(|step| step.ends_with(":.*}")) {
            return true;
        }
        if !step.is_some_and(|step| wanted == "*" || wanted == step || step.starts_with('{')) {
            return false;
        }
    }
    steps.next().is_none()
}

/// Leaves out empty segments, because the API accepts repeated and final slashes.
fn segments(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').filter(|segment| !segment.is_empty())
}

fn is_valid(pattern: &str) -> bool {
    let fixed = pattern.strip_suffix("/**").unwrap_or(pattern);
    pattern.starts_with('/')
        && !pattern.contains("/:")
        && segments(fixed).all(|segment| segment == "*" || !segment.contains(['*', '?', '{']))
}

pub(super) fn matches(pattern: &str, path: &str) -> bool {
    let mut actual = segments(path);
    for wanted in segments(pattern) {
        if wanted == "**" {
            return true;
        }
        if !actual.next().is_some_and(|segment| wanted == "*" || wanted == segment) {
            return false;
        }
    }
    actual.next().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_segments() {
        for (pattern, path, expected) in [
            ("/v2/zones", "/v2/zones", true),
            ("/v2/zones", "//v2//zones/", true),
            ("/v2/zones", "/v2/zones/1", false),
            ("/v2/zone", "/v2/zones", false),
            ("/v2/zones/*", "/v2/zones", false),
            ("/v2/zones/*", "/v2/zones/1/recordsets", false),
            ("/v2/zones/*/recordsets", "/v2/zones/1/recordsets", true),
            ("/v2/zones/**", "/v2/zones", true),
            ("/v2/zones/**", "/v2/zones/1/recordsets", true),
            ("/v2/zones/**", "/v2/pools", false),
            ("/**", "/", true),
        ] {
            assert!(is_valid(pattern), "{pattern}");
            assert_eq!(matches(pattern, path), expected, "{pattern} and {path}");
        }
    }

    #[test]
    fn patterns_that_cannot_match_are_invalid() {
        for pattern in [
            "",
            "v2/zones",
            "/v2/zones?name=a.",
            "/v2/zones*",
            "/**/recordsets",
            "/v2/zones/{id}",
            "/v2/zones/:id",
        ] {
            assert!(!is_valid(pattern), "{pattern}");
        }
    }

    #[test]
    fn pattern_must_fit_an_operation() {
        for (method, pattern, refusal) in [
            (Method::POST, "/v2/zones/*/recordsets", None),
            (Method::PUT, "/v2/zones/1/recordsets/*", None),
            (Method::GET, "/**", None),
            (Method::DELETE, "/v2/zones/**", None),
            (Method::POST, "/identity/v3/auth/tokens", None),
            (Method::PATCH, "/api/v1/servers/localhost/zones/*", None),
            (Method::OPTIONS, "/v2/zones", None),
            (Method::POST, "/zones/*/recordsets", Some("no such path")),
            (Method::GET, "/v2/zones/*/records", Some("no such path")),
            (Method::PATCH, "/v2/zones/*/recordsets/*", Some("takes only DELETE, GET, PUT")),
            (Method::GET, "/v2/zones/{id}", Some("with * for one segment")),
        ] {
            match (check_route(Some(&method), pattern), refusal) {
                (Err(message), Some(refusal)) => assert!(message.contains(refusal), "{message}"),
                (outcome, _) => assert_eq!(outcome.err().as_deref(), refusal, "{method} {pattern}"),
            }
        }
    }
}
