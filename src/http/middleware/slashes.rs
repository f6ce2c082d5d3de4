//! Merges repeated slashes before and after `v2`, which clients send if their endpoint URL ends in a slash.
//!
//! Invariants:
//! - It runs before routing and authentication, so access rules, body limits and handlers see one path.
//! - An empty segment further on stays. It stands for an empty id, and removing it would address another resource.

use actix_web::Error;
use actix_web::body::MessageBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::Uri;
use actix_web::middleware::Next;

/// Middleware that wraps the whole application.
pub(crate) async fn run<B: MessageBody + 'static>(
    mut request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<B>, Error> {
    if let Some(path) = merged(request.path()) {
        set_path(&mut request, path);
    }
    next.call(request).await
}

/// The path without the repeated slashes, or `None` if it has none.
fn merged(path: &str) -> Option<String> {
    let rest = path.trim_start_matches('/').strip_prefix("v2/")?;
    (path.starts_with("//") || rest.starts_with('/')).then(|| format!("/v2/{}", rest.trim_start_matches('/')))
}

/// Replaces the path, both for the router and in the request's URI.
pub(super) fn set_path(request: &mut ServiceRequest, path: String) {
    let query = request.query_string();
    let target = if query.is_empty() { path } else { format!("{path}?{query}") };
    let mut parts = request.uri().clone().into_parts();
    parts.path_and_query = target.parse().ok();
    if let Ok(uri) = Uri::from_parts(parts) {
        request.match_info_mut().get_mut().update(&uri);
        request.head_mut().uri = uri;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_slashes_around_the_version_are_merged() {
        for path in ["//v2/zones", "/v2//zones", "///v2///zones"] {
            assert_eq!(merged(path).as_deref(), Some("/v2/zones"), "{path}");
        }
        assert_eq!(merged("/v2//zones//shares").as_deref(), Some("/v2/zones//shares"));
        for path in
            ["/v2/zones", "/v2/zones//shares", "/v2/%2Fzones", "//metrics", "//admin/quotas", "/", "*"]
        {
            assert_eq!(merged(path), None, "{path}");
        }
    }
}
