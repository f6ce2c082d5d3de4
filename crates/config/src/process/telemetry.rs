//! `[metrics]` and `[traces]`: Prometheus metrics and OpenTelemetry traces.
//!
//! Invariant: the collector's URL is absolute, has a path and holds no credentials.

use std::path::PathBuf;
use std::time::Duration;

use hyper::Uri;

use crate::parse::reader::Section;
use crate::parse::section::section;

section! {
    /// `[metrics]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct MetricsConfig {
        /// Serve /metrics on the addresses in health.listen.
        pub enabled: bool = get(true);
        /// Also serve /metrics on the API's addresses, without authentication. `ordain dev` sets this.
        pub on_api: bool = get(false);
        /// Interval at which central counts zones and other rows for the gauges. It grows if counting is
        /// slow.
        pub database_interval: Duration =
            within(Duration::from_secs(15), Duration::from_millis(100)..=Duration::from_secs(600));
    }
}

section! {
    /// `[traces]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct TracesConfig {
        /// URL of a collector that takes OTLP over HTTP. The default path is /v1/traces. Unset, nothing is
        /// traced.
        pub endpoint: Option<String> = custom(read_endpoint);
        /// PEM certificates that an HTTPS collector is verified against, instead of the system's.
        pub ca_file: Option<PathBuf> = optional("/etc/ordain/collector-ca.pem");
        /// Share of API requests that are traced. A request's traceparent header overrides it.
        pub sample_percentage: u8 = within(100, 0..=100);
    }
}

fn read_endpoint(s: &mut Section<'_>, key: &'static str, about: &'static str) -> Option<String> {
    let given: String = s.optional(key, "http://127.0.0.1:4318", about)?;
    let endpoint = collector_url(&given);
    s.check(key, endpoint.is_some(), || {
        String::from(
            "expected http://HOST:PORT or https://HOST:PORT, with an optional path and no credentials",
        )
    });
    endpoint
}

/// Validates the URL and adds OTLP's default path if it has none.
fn collector_url(text: &str) -> Option<String> {
    let url: Uri = text.parse().ok()?;
    let scheme = url.scheme_str().filter(|scheme| ["http", "https"].contains(scheme))?;
    let authority = url.authority().filter(|at| !at.host().is_empty() && !at.as_str().contains('@'))?;
    let path = if url.path() == "/" { "/v1/traces" } else { url.path() };
    let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
    Some(format!("{scheme}://{authority}{path}{query}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn collector_url_gets_the_default_path_and_refuses_credentials() {
        assert_eq!(collector_url("http://[::1]:4318").unwrap(), "http://[::1]:4318/v1/traces");
        assert_eq!(collector_url("https://c.example/otlp?a=b").unwrap(), "https://c.example/otlp?a=b");
        for wrong in ["", "c.example:4318", "grpc://c.example", "http://u:p@c.example", "http://:1", "/v1"] {
            assert_eq!(collector_url(wrong), None, "{wrong}");
        }
    }
}
