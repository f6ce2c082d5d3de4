//! `[cors]`: cross-origin access to the API.

use std::time::Duration;

use crate::parse::section::section;

section! {
    /// `[cors]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct CorsConfig {
        /// Origins allowed to call the API from a browser; empty disables CORS. Each is a scheme and host
        /// such as "https://dashboard.example.org", or "*" for any origin without credentials.
        pub allowed_origin: Vec<String> = get(Vec::new());
        /// Allow credentials in cross-origin requests. Never applies to "*".
        pub allow_credentials: bool = get(true);
        /// How long a browser may cache a preflight response.
        pub max_age: Duration = get(Duration::from_secs(3600));
        check("allowed_origin", allowed_origin.iter().all(|origin| origin == "*" || is_origin(origin)),
            "must be \"*\" or a scheme and a host, without a trailing slash");
    }
}

fn is_origin(origin: &str) -> bool {
    let host = ["http://", "https://"].iter().find_map(|scheme| origin.strip_prefix(scheme));
    host.is_some_and(|host| !host.is_empty() && !host.contains('/'))
        && origin.bytes().all(|byte| byte.is_ascii_graphic())
}
