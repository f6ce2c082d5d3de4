//! `[api]`: REST API settings.
//!
//! Invariants: the default page size does not exceed the maximum; there is at least one listen address.

pub(super) mod cors;
pub(super) mod proxies;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use ordain_domain::service::instances::update_limits::UpdateLimits;

use self::proxies::ProxyHeader;
use crate::parse::network::Network;
use crate::parse::reader::Section;
use crate::parse::section::section;
use crate::parse::setting::choices;

choices! {
    /// An extension of the `/admin` API.
    AdminExtension {
        /// Zone, record and project counts.
        Reports = "reports",
        /// Project quotas.
        Quotas = "quotas",
        /// Zone files.
        Zones = "zones",
    }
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
    fn read(s: &mut Section<'_>, about_cert: &'static str) -> Option<Self> {
        let cert_file = s.optional("tls_cert_file", "/etc/ordain/api-chain.pem", about_cert);
        let key_file =
            s.optional("tls_key_file", "/etc/ordain/api-key.pem", "PEM private key for tls_cert_file.");
        let (has_cert, has_key) = (cert_file.is_some(), key_file.is_some());
        s.check("tls_cert_file", has_cert || !has_key, || String::from("is required with tls_key_file"));
        s.check("tls_key_file", has_key || !has_cert, || String::from("is required with tls_cert_file"));
        Some(Self { cert_file: cert_file?, key_file: key_file? })
    }
}

section! {
    /// `[api]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct ApiConfig {
        /// TCP addresses the API listens on, as IP:PORT.
        pub listen: Vec<SocketAddr> = get(vec![SocketAddr::from(([0, 0, 0, 0], 9001))]);
        check("listen", !listen.is_empty(), "needs at least one address");
        /// Base URL of links in responses when enable_host_header is false.
        pub api_base_uri: String = get("http://127.0.0.1:9001/".into());
        check("api_base_uri", api_base_uri.starts_with("http://") || api_base_uri.starts_with("https://"),
            "must begin with http:// or https://");
        /// Build links in responses from the request's scheme and Host header instead of api_base_uri.
        pub enable_host_header: bool = get(true);
        /// Use the Forwarded and X-Forwarded-* headers from trusted_proxies for links, logging and the networks
        /// of tokens.
        pub enable_proxy_headers_parsing: bool = get(false);
        /// CIDR blocks of the proxies whose forwarding headers are trusted. Headers that pass through any
        /// other address are ignored.
        pub trusted_proxies: Vec<Network> = get(Network::loopback());
        /// Page size of list responses when the request sets no limit. Must not exceed max_limit_v2.
        pub default_limit_v2: u32 = within(20, 1..=u32::MAX);
        /// Maximum page size of list responses, and the value of limit=max.
        pub max_limit_v2: u32 = within(1000, 1..=u32::MAX);
        check("default_limit_v2", default_limit_v2 <= max_limit_v2,
            format!("must not exceed max_limit_v2 ({max_limit_v2}), found {default_limit_v2}"));
        /// Delay at shutdown before the listeners close. During it /healthcheck fails and responses carry
        /// Connection: close, so that load balancers can remove this instance. DNS is answered meanwhile.
        pub drain_delay: Duration = get(Duration::from_secs(2));
        /// Maximum request body size in bytes, except for zone imports, change sets and the plans of edits.
        pub max_request_body_size: usize = within(114_688, 1..=usize::MAX);
        /// Maximum size of an imported zone file in bytes. Raised to max_request_body_size if that is larger.
        pub max_import_size: usize = within(134_217_728, 1..=1_000_000_000);
        /// Timeout for receiving a request from a client, applied to the headers and to the body.
        pub client_request_timeout: Duration = get(Duration::from_secs(10));
        /// How long an idle HTTP connection stays open.
        pub keep_alive: Duration = get(Duration::from_secs(75));
        /// Maximum concurrent connections per HTTP worker thread.
        pub max_connections: usize = within(10_000, 1..=usize::MAX);
        /// Sustained requests per second allowed per project in this process; 0 disables rate limiting.
        /// Excess requests get 429. Each mdns applies the same limit to dynamic updates.
        pub rate_limit: u32 = get(0);
        /// Maximum burst of requests per project when rate_limit is set.
        pub rate_burst: u32 = within(100, 1..=u32::MAX);
        /// Log every request with its caller and outcome. Uses the target ordain::access at level info.
        pub access_log: bool = get(true);
        /// Respond 503 with Retry-After to all callers that lack maintenance_mode_role. Every mdns then
        /// answers dynamic updates with SERVFAIL.
        pub maintenance_mode: bool = get(false);
        /// Role that can still use the API in maintenance mode.
        pub maintenance_mode_role: String = get("admin".into());
        /// Check with Keystone that a project exists before setting its quotas. Uses the caller's token.
        pub quotas_verify_project_id: bool = get(false);
        /// Accept TSIG keys with an empty secret.
        pub allow_empty_secrets_for_tsig: bool = get(true);
        /// Enable the /admin API, for admins only.
        pub enable_api_admin: bool = get(false);
        /// Enabled extensions of the /admin API: any of reports, quotas and zones.
        pub enabled_extensions_admin: Vec<AdminExtension> = get(Vec::new());
        /// The header in which trusted_proxies name the client: X-Forwarded-For or Forwarded. The other one is
        /// then never trusted. If this is unset, either is read, and a request in which they disagree has an
        /// unknown client.
        pub trusted_proxy_header: Option<ProxyHeader> = optional(ProxyHeader::XForwardedFor);
        /// Let the forwarding headers of any address shape the links in the response, as Designate does. A client's
        /// address still counts only from trusted_proxies.
        pub links_from_any_address: bool = get(false);
        /// PEM certificate chain. If set, the API accepts only TLS. Reloaded on SIGHUP.
        pub tls: Option<ApiTls> = custom(|s, _, about| ApiTls::read(s, about));
        /// Serve the web console at /console/. `ordain dev` turns it on.
        pub console: bool = get(false);
        /// Host names under which a browser may use the API over plain HTTP when [auth] strategy is none. IP
        /// addresses, localhost and the host of api_base_uri are always accepted; other names could be DNS
        /// rebinding.
        pub browser_hosts: Vec<String> = get(Vec::new());
        check("browser_hosts", browser_hosts.iter().all(|name| is_host_name(name)),
            "must be host names without a scheme, port or wildcard");
        /// Serve the zones and recordsets of the PowerDNS HTTP API at /api/v1, with a token in X-API-Key.
        pub powerdns: bool = get(false);
    }
}

impl ApiConfig {
    /// The maintenance mode and the rate limit, which mdns also applies to dynamic updates.
    pub fn update_limits(&self) -> UpdateLimits {
        UpdateLimits::new(self.maintenance_mode, self.rate_limit, self.rate_burst)
    }
}

fn is_host_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}
