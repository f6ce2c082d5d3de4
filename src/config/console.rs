//! The keys of `[api]` that concern browsers.

use super::parse::reader::Section;

/// `[api] console` and `browser_hosts`
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConsoleConfig {
    /// Serve the web console at `/console/`.
    pub enabled: bool,
    /// Host names under which a browser may use an API that has no authentication and no TLS.
    pub browser_hosts: Vec<String>,
}

impl ConsoleConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let config = Self {
            enabled: s.get("console", false, "Serve the web console at /console/. `ordain dev` turns it on."),
            browser_hosts: s.get(
                "browser_hosts",
                Vec::new(),
                "Host names under which a browser may use the API over plain HTTP when [auth] strategy is \
                 none. IP addresses, localhost and the host of api_base_uri are always accepted; other \
                 names could be DNS rebinding.",
            ),
        };
        let is_name = |name: &String| {
            !name.is_empty()
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
        };
        s.check("browser_hosts", config.browser_hosts.iter().all(is_name), || {
            String::from("must be host names without a scheme, port or wildcard")
        });
        config
    }
}
