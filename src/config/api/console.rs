//! The keys of `[api]` that concern browsers.

use crate::config::parse::section::section;

section! {
    /// `[api] console` and `browser_hosts`
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct ConsoleConfig {
        /// Serve the web console at /console/. `ordain dev` turns it on.
        pub enabled: bool = custom(|s, _, about| s.get("console", false, about));
        /// Host names under which a browser may use the API over plain HTTP when [auth] strategy is none. IP
        /// addresses, localhost and the host of api_base_uri are always accepted; other names could be DNS
        /// rebinding.
        pub browser_hosts: Vec<String> = get(Vec::new());
        check("browser_hosts", browser_hosts.iter().all(|name| is_host_name(name)),
            "must be host names without a scheme, port or wildcard");
    }
    impl Default;
}

fn is_host_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}
