//! The URL to which a client sends its token after discovery or sign-in.
//!
//! Invariants:
//! - It is the base of the API's links, because clients follow those with their token too.
//! - A site that is known to use HTTPS never gives out an `http://` URL here.

use actix_web::HttpRequest;

use crate::http::error::ApiError;
use crate::http::{Api, links};
use crate::transport::Fault;

const DOWNGRADE: &str = "This site uses HTTPS, but the links for this request would have http://. Use the https:// URL. \
                         Behind a proxy, set [api] enable_proxy_headers_parsing and trusted_proxies, or an https:// \
                         api_base_uri with enable_host_header = false";

impl Api {
    pub(super) fn public_url(&self, request: &HttpRequest) -> Result<String, ApiError> {
        let claims = claimed_schemes(request);
        if self.settings.enable_host_header
            && !claims.is_empty()
            && self.origin(request.head()).scheme.is_none()
        {
            self.proxy_warning.call_once(|| {
                tracing::warn!(
                    "ignoring the forwarding headers of a sign-in; set [api] enable_proxy_headers_parsing and \
                     trusted_proxies"
                );
            });
        }
        let uses_tls = links::request_scheme(request) == "https"
            || self.base_uri().starts_with("https://")
            || claims.iter().any(|scheme| scheme == "https");
        let url = self.link_base(request);
        if uses_tls && !url.starts_with("https://") {
            return Err(Fault::invalid("insecure_endpoint", DOWNGRADE).into());
        }
        Ok(url)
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
