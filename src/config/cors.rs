//! `[cors]`: cross-origin access to the API.

use std::time::Duration;

use super::parse::reader::Section;

/// `[cors]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CorsConfig {
    /// Origins allowed to call the API from a browser; empty disables CORS.
    pub allowed_origin: Vec<String>,
    /// Allow credentials in cross-origin requests.
    pub allow_credentials: bool,
    /// How long a browser may cache a preflight response.
    pub max_age: Duration,
}

impl CorsConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let config = Self {
            allowed_origin: s.get(
                "allowed_origin",
                Vec::new(),
                "Origins allowed to call the API from a browser; empty disables CORS. Each is a scheme and \
                 host such as \"https://dashboard.example.org\", or \"*\" for any origin without \
                 credentials.",
            ),
            allow_credentials: s.get(
                "allow_credentials",
                true,
                "Allow credentials in cross-origin requests. Never applies to \"*\".",
            ),
            max_age: s.get(
                "max_age",
                Duration::from_secs(3600),
                "How long a browser may cache a preflight response.",
            ),
        };
        let is_origin = |origin: &str| {
            let host = ["http://", "https://"].iter().find_map(|scheme| origin.strip_prefix(scheme));
            host.is_some_and(|host| !host.is_empty() && !host.contains('/'))
                && origin.bytes().all(|byte| byte.is_ascii_graphic())
        };
        s.check(
            "allowed_origin",
            config.allowed_origin.iter().all(|origin| origin == "*" || is_origin(origin)),
            || String::from("must be \"*\" or a scheme and a host, without a trailing slash"),
        );
        config
    }
}
