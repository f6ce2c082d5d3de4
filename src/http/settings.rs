//! The HTTP layer's view of the configuration.
//!
//! Invariants: `base_uri` has no trailing slash, and `default_limit` does not exceed `max_limit`.

use std::time::Duration;

use ordain_config::{AdminExtension, CorsConfig, Network, ProxyHeader, Settings};
use ordain_domain::dns::record_type::RecordType;

/// Body size allowance per changeset item.
const BYTES_PER_ITEM: usize = 1024;
/// Keeps a change set small enough for a message.
const MAX_CHANGESET_BYTES: usize = 24 << 20;
/// The items for which a body that is parsed as a whole has room by default. Its tree takes many times its size.
const BULK_ITEMS: usize = 1000;
/// The body of a sign-in is read before its sender is known.
pub(super) const MAX_SIGN_IN_BYTES: usize = 16 << 10;

/// Settings of the HTTP layer.
#[derive(Debug, Clone)]
pub struct ApiSettings {
    /// Base URL for links when the `Host` header is not used. No trailing slash.
    pub base_uri: String,
    /// Build links from the request's scheme and host.
    pub enable_host_header: bool,
    /// Proxies whose `Forwarded` and `X-Forwarded-*` headers are trusted.
    pub trusted_proxies: Vec<Network>,
    /// The header in which those proxies name the client, if only one is read.
    pub trusted_proxy_header: Option<ProxyHeader>,
    /// Whether the forwarding headers of any address shape the links in a response.
    pub links_from_any_address: bool,
    /// Page size when the request has no `limit`.
    pub default_limit: u64,
    /// Page size for `limit=max`.
    pub max_limit: u64,
    /// Maximum request body size, in bytes.
    pub max_body: usize,
    /// Maximum number of items in a changeset.
    pub max_changeset_items: usize,
    /// Maximum changeset body size, in bytes.
    pub max_changeset_body: usize,
    /// Maximum size of a body with many items that is parsed as a whole, in bytes.
    pub max_bulk_body: usize,
    /// Maximum zone import body size, in bytes.
    pub max_import: usize,
    /// Timeout for reading the request head, and separately for the body.
    pub client_timeout: Duration,
    /// Idle connection timeout.
    pub keep_alive: Duration,
    /// Maximum concurrent connections per worker thread.
    pub max_connections: usize,
    /// Deadline for handling a request. The response is 504 when it passes.
    pub call_timeout: Duration,
    /// Sustained requests per second per project. 0 disables rate limiting.
    pub rate_limit: u32,
    /// Burst size of the rate limit.
    pub rate_burst: u32,
    /// Log every request.
    pub access_log: bool,
    /// Return 503 to callers without `maintenance_role`.
    pub maintenance: bool,
    /// The role exempt from maintenance mode.
    pub maintenance_role: String,
    /// Record types allowed in recordsets.
    pub supported_types: Vec<RecordType>,
    /// Allow TSIG keys with an empty secret.
    pub empty_tsig_secrets: bool,
    /// Check that a project exists in the identity service before setting its quotas.
    pub verify_quota_projects: bool,
    /// CORS settings.
    pub cors: CorsConfig,
    /// Emit a notification for each failed request.
    pub tell_faults: bool,
    /// The enabled `/admin` extensions.
    pub admin_extensions: Vec<AdminExtension>,
    /// Minimum TTL in seconds, reported by `/v2/limits`.
    pub min_ttl: u32,
    /// Reported by `/v2/limits`.
    pub max_zone_name_length: usize,
    /// Reported by `/v2/limits`.
    pub max_recordset_name_length: usize,
}

fn body_for(items: usize) -> usize {
    items.saturating_mul(BYTES_PER_ITEM).min(MAX_CHANGESET_BYTES)
}

impl From<&Settings> for ApiSettings {
    fn from(config: &Settings) -> Self {
        let (api, central) = (&config.api, &config.central);
        Self {
            base_uri: api.api_base_uri.trim_end_matches('/').to_owned(),
            enable_host_header: api.enable_host_header,
            trusted_proxies: match api.enable_proxy_headers_parsing {
                true => api.trusted_proxies.clone(),
                false => Vec::new(),
            },
            trusted_proxy_header: api.trusted_proxy_header,
            links_from_any_address: api.links_from_any_address,
            default_limit: api.default_limit_v2.into(),
            max_limit: api.max_limit_v2.into(),
            max_body: api.max_request_body_size,
            max_changeset_items: central.changeset_limit(),
            max_changeset_body: api.max_request_body_size.max(body_for(central.changeset_limit())),
            max_bulk_body: api.max_request_body_size.max(body_for(match central.max_changeset_items {
                0 => BULK_ITEMS,
                items => items,
            })),
            max_import: api.max_import_size.max(api.max_request_body_size),
            client_timeout: api.client_request_timeout,
            keep_alive: api.keep_alive,
            max_connections: api.max_connections,
            rate_limit: api.rate_limit,
            rate_burst: api.rate_burst,
            access_log: api.access_log,
            call_timeout: config.transport.call_timeout,
            maintenance: api.maintenance_mode,
            maintenance_role: api.maintenance_mode_role.clone(),
            supported_types: central.supported_record_type.clone(),
            empty_tsig_secrets: api.allow_empty_secrets_for_tsig,
            verify_quota_projects: api.quotas_verify_project_id,
            cors: config.cors.clone(),
            tell_faults: config.notifications.is_on() && config.notifications.api_faults,
            admin_extensions: match api.enable_api_admin {
                true => api.enabled_extensions_admin.clone(),
                false => Vec::new(),
            },
            min_ttl: central.min_ttl,
            max_zone_name_length: central.max_zone_name_len,
            max_recordset_name_length: central.max_recordset_name_len,
        }
    }
}

impl ApiSettings {
    /// Returns the maximum body size for a path, in bytes.
    pub(super) fn body_limit(&self, path: &str) -> usize {
        let path = path.trim_end_matches('/');
        if path.ends_with("/zones/tasks/imports") || path.ends_with("/zones/tasks/plan") {
            self.max_import
        } else if path.starts_with("/v2/zones/") && path.ends_with("/changesets")
            || path.starts_with("/api/v1/servers/localhost/zones")
        {
            self.max_changeset_body
        } else if path.starts_with("/v2/zones/") && path.ends_with("/plans")
            || path.starts_with("/v2/deposits/")
        {
            self.max_bulk_body
        } else if path.starts_with("/identity/") {
            MAX_SIGN_IN_BYTES
        } else {
            self.max_body
        }
    }
}

impl Default for ApiSettings {
    fn default() -> Self {
        Self::from(&Settings::default())
    }
}
