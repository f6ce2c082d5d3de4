//! `[api]`: REST API settings.
//!
//! Invariants: the default page size does not exceed the maximum; there is at least one listen address.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use super::parse::network::Network;
use super::parse::reader::Section;
use super::parse::setting::choices;

choices! {
    /// An extension of the `/admin` API.
    AdminExtension {
        /// Zone, record and project counts.
        Reports = "reports",
        /// Project quotas.
        Quotas = "quotas",
        /// Zone files.
        Zones = "zones",
    } later {}
}

/// `[api] tls_cert_file` and `tls_key_file`
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ApiTls {
    /// PEM certificate chain.
    pub cert_file: PathBuf,
    /// PEM private key for `cert_file`.
    pub key_file: PathBuf,
}

impl ApiTls {
    pub(super) fn read(s: &mut Section<'_>) -> Option<Self> {
        let cert_file = s.optional(
            "tls_cert_file",
            &PathBuf::from("/etc/ordain/api-chain.pem"),
            "PEM certificate chain. If set, the API accepts only TLS. Reloaded on SIGHUP.",
        );
        let key_file = s.optional(
            "tls_key_file",
            &PathBuf::from("/etc/ordain/api-key.pem"),
            "PEM private key for tls_cert_file.",
        );
        let (has_cert, has_key) = (cert_file.is_some(), key_file.is_some());
        s.check("tls_cert_file", has_cert || !has_key, || String::from("is required with tls_key_file"));
        s.check("tls_key_file", has_key || !has_cert, || String::from("is required with tls_cert_file"));
        Some(Self { cert_file: cert_file?, key_file: key_file? })
    }
}

/// `[api]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiConfig {
    /// TCP addresses the API listens on, as IP:PORT.
    pub listen: Vec<SocketAddr>,
    /// Base URL of links in responses when `enable_host_header` is false.
    pub api_base_uri: String,
    /// Build links in responses from the request's scheme and Host header instead of `api_base_uri`.
    pub enable_host_header: bool,
    /// Use the Forwarded and X-Forwarded-* headers from `trusted_proxies` for links and logging.
    pub enable_proxy_headers_parsing: bool,
    /// CIDR blocks of the proxies whose forwarding headers are trusted.
    pub trusted_proxies: Vec<Network>,
    /// Delay at shutdown before the listeners close.
    pub drain_delay: Duration,
    /// Page size of list responses when the request sets no limit.
    pub default_limit_v2: u32,
    /// Maximum page size of list responses, and the value of limit=max.
    pub max_limit_v2: u32,
    /// Maximum request body size in bytes, except for zone imports and change sets.
    pub max_request_body_size: usize,
    /// Maximum size of an imported zone file in bytes.
    pub max_import_size: usize,
    /// Timeout for receiving a request from a client, applied to the headers and to the body.
    pub client_request_timeout: Duration,
    /// How long an idle HTTP connection stays open.
    pub keep_alive: Duration,
    /// Maximum concurrent connections per HTTP worker thread.
    pub max_connections: usize,
    /// Sustained requests per second allowed per project in this process; 0 disables rate limiting.
    pub rate_limit: u32,
    /// Maximum burst of requests per project when `rate_limit` is set.
    pub rate_burst: u32,
    /// Log every request with its caller and outcome.
    pub access_log: bool,
    /// Respond 503 with Retry-After to all callers that lack `maintenance_mode_role`.
    pub maintenance_mode: bool,
    /// Role that can still use the API in maintenance mode.
    pub maintenance_mode_role: String,
    /// Check with Keystone that a project exists before setting its quotas.
    pub quotas_verify_project_id: bool,
    /// Accept TSIG keys with an empty secret.
    pub allow_empty_secrets_for_tsig: bool,
    /// Enable the /admin API, for admins only.
    pub enable_api_admin: bool,
    /// Enabled extensions of the /admin API: any of reports, quotas and zones.
    pub enabled_extensions_admin: Vec<AdminExtension>,
}

impl ApiConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let listen = s.get(
            "listen",
            vec![SocketAddr::from(([0, 0, 0, 0], 9001))],
            "TCP addresses the API listens on, as IP:PORT.",
        );
        s.check("listen", !listen.is_empty(), || String::from("needs at least one address"));
        let api_base_uri = s.get(
            "api_base_uri",
            String::from("http://127.0.0.1:9001/"),
            "Base URL of links in responses when enable_host_header is false.",
        );
        let absolute = ["http://", "https://"].iter().any(|scheme| api_base_uri.starts_with(scheme));
        s.check("api_base_uri", absolute, || String::from("must begin with http:// or https://"));
        let enable_host_header = s.get(
            "enable_host_header",
            true,
            "Build links in responses from the request's scheme and Host header instead of \
                 api_base_uri.",
        );
        let enable_proxy_headers_parsing = s.get(
            "enable_proxy_headers_parsing",
            false,
            "Use the Forwarded and X-Forwarded-* headers from trusted_proxies for links and logging.",
        );
        let trusted_proxies = s.get(
            "trusted_proxies",
            Network::loopback(),
            "CIDR blocks of the proxies whose forwarding headers are trusted. Headers that pass through \
             any other address are ignored.",
        );
        let default_limit_v2 = s.within(
            "default_limit_v2",
            20u32,
            1..=u32::MAX,
            "Page size of list responses when the request sets no limit. Must not exceed max_limit_v2.",
        );
        let max_limit_v2 = s.within(
            "max_limit_v2",
            1000u32,
            1..=u32::MAX,
            "Maximum page size of list responses, and the value of limit=max.",
        );
        s.check("default_limit_v2", default_limit_v2 <= max_limit_v2, || {
            format!("must not exceed max_limit_v2 ({max_limit_v2}), found {default_limit_v2}")
        });
        Self {
            listen,
            api_base_uri,
            enable_host_header,
            enable_proxy_headers_parsing,
            trusted_proxies,
            drain_delay: s.get(
                "drain_delay",
                Duration::from_secs(2),
                "Delay at shutdown before the listeners close. During it /healthcheck fails and responses \
                 carry Connection: close, so that load balancers can remove this instance.",
            ),
            default_limit_v2,
            max_limit_v2,
            max_request_body_size: s.within(
                "max_request_body_size",
                114_688usize,
                1..=usize::MAX,
                "Maximum request body size in bytes, except for zone imports and change sets.",
            ),
            max_import_size: s.within(
                "max_import_size",
                134_217_728usize,
                1..=1_000_000_000usize,
                "Maximum size of an imported zone file in bytes. Raised to max_request_body_size if that \
                 is larger.",
            ),
            client_request_timeout: s.get(
                "client_request_timeout",
                Duration::from_secs(10),
                "Timeout for receiving a request from a client, applied to the headers and to the body.",
            ),
            keep_alive: s.get(
                "keep_alive",
                Duration::from_secs(75),
                "How long an idle HTTP connection stays open.",
            ),
            max_connections: s.within(
                "max_connections",
                10_000usize,
                1..=usize::MAX,
                "Maximum concurrent connections per HTTP worker thread.",
            ),
            rate_limit: s.get(
                "rate_limit",
                0u32,
                "Sustained requests per second allowed per project in this process; 0 disables rate \
                 limiting. Excess requests get 429.",
            ),
            rate_burst: s.within(
                "rate_burst",
                100u32,
                1..=u32::MAX,
                "Maximum burst of requests per project when rate_limit is set.",
            ),
            access_log: s.get(
                "access_log",
                true,
                "Log every request with its caller and outcome. Uses the target ordain::access at level \
                 info.",
            ),
            maintenance_mode: s.get(
                "maintenance_mode",
                false,
                "Respond 503 with Retry-After to all callers that lack maintenance_mode_role.",
            ),
            maintenance_mode_role: s.get(
                "maintenance_mode_role",
                String::from("admin"),
                "Role that can still use the API in maintenance mode.",
            ),
            quotas_verify_project_id: s.get(
                "quotas_verify_project_id",
                false,
                "Check with Keystone that a project exists before setting its quotas. Uses the caller's \
                 token.",
            ),
            allow_empty_secrets_for_tsig: s.get(
                "allow_empty_secrets_for_tsig",
                true,
                "Accept TSIG keys with an empty secret.",
            ),
            enable_api_admin: s.get("enable_api_admin", false, "Enable the /admin API, for admins only."),
            enabled_extensions_admin: s.get(
                "enabled_extensions_admin",
                Vec::new(),
                "Enabled extensions of the /admin API: any of reports, quotas and zones.",
            ),
        }
    }
}
