//! `[health]`: `/healthcheck` settings.

use std::net::SocketAddr;
use std::path::PathBuf;

use crate::parse::section::section;

section! {
    /// `[health]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct HealthConfig {
        /// TCP addresses that serve a detailed /healthcheck and /metrics, without authentication.
        pub listen: Vec<SocketAddr> = get(Vec::new());
        /// Include failure details in the API's /healthcheck response. They may reveal addresses and names to
        /// unauthenticated clients.
        pub detailed: bool = get(false);
        /// While this file exists, /healthcheck responds 503 so that load balancers remove the process.
        pub disable_by_file: Option<PathBuf> = optional("/etc/ordain/healthcheck_disable");
    }
}
