//! The URL to which a client sends its token after discovery or sign-in.
//!
//! Invariant: a client that is known to have used HTTPS never gets an `http://` URL.

use std::sync::Once;

use actix_web::HttpRequest;

use crate::http::error::ApiError;
use crate::http::{Api, ApiSettings, links};
use crate::transport::Fault;

const DOWNGRADE: &str = "This request used HTTPS, but Ordain knows only an http:// URL for itself. Set [api] \
                         enable_proxy_headers_parsing and trusted_proxies, or an https:// api_base_uri";

#[derive(Debug)]
pub(in crate::http) struct PublicUrl {
    /// The value of `api_base_uri` unless the operator has set it.
    default_base: String,
    proxy_warning: Once,
}

impl Default for PublicUrl {
    fn default() -> Self {
        Self { default_base: ApiSettings::default().base_uri, proxy_warning: Once::new() }
    }
}

impl Api {
    /// Returns `api_base_uri` if the operator has set it, and otherwise the base of the request's links.
    pub(super) fn public_url(&self, request: &HttpRequest) -> Result<String, ApiError> {
        let is_configured = self.base_uri() != self.public_url.default_base;
        let claims = claimed_schemes(request);
        if !is_configured && !claims.is_empty() && self.origin(request.head()).scheme.is_none() {
            self.public_url.proxy_warning.call_once(|| {
                tracing::warn!("ignoring the forwarding headers of a sign-in; set [api] enable_proxy_headers_parsing and trusted_proxies");
            });
        }
        let needs_tls =
            links::request_scheme(request) == "https" || claims.iter().any(|scheme| scheme == "https");
        // Without `enable_host_header`, the links have the configured base already, with a proxy's prefix.
        let configured =
            (is_configured && self.settings.enable_host_header).then(|| self.base_uri().to_owned());
        let mut candidates = configured.into_iter().chain([self.link_base(request)]);
        let url = candidates.find(|url| !needs_tls || url.starts_with("https://"));
        url.ok_or_else(|| Fault::invalid("insecure_endpoint", DOWNGRADE).into())
    }
}

/// The schemes in the forwarding headers, trusted or not. A false claim can only get its own request refused.
fn claimed_schemes(request: &HttpRequest) -> Vec<String> {
    let items = |name: &'static str| {
        let lines = request.headers().get_all(name).filter_map(|line| line.to_str().ok());
        lines.flat_map(|line| line.split([',', ';'])).map(|item| item.trim().to_ascii_lowercase())
    };
    let standard = items("forwarded").filter_map(|item| Some(item.strip_prefix("proto=")?.replace('"', "")));
    items("x-forwarded-proto").chain(standard).collect()
}
