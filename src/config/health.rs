//! `[health]`: `/healthcheck` settings.

use std::net::SocketAddr;
use std::path::PathBuf;

use super::parse::reader::Section;

/// `[health]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HealthConfig {
    /// TCP addresses that serve a detailed /healthcheck and /metrics, without authentication.
    pub listen: Vec<SocketAddr>,
    /// Include failure details in the API's /healthcheck response.
    pub detailed: bool,
    /// While this file exists, /healthcheck responds 503 so that load balancers remove the process.
    pub disable_by_file: Option<PathBuf>,
}

impl HealthConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        Self {
            listen: s.get(
                "listen",
                Vec::new(),
                "TCP addresses that serve a detailed /healthcheck and /metrics, without authentication.",
            ),
            detailed: s.get(
                "detailed",
                false,
                "Include failure details in the API's /healthcheck response. They may reveal addresses and \
                 names to unauthenticated clients.",
            ),
            disable_by_file: s.optional(
                "disable_by_file",
                &PathBuf::from("/etc/ordain/healthcheck_disable"),
                "While this file exists, /healthcheck responds 503 so that load balancers remove the \
                 process.",
            ),
        }
    }
}
