//! `[auth]`: API authentication settings.
//!
//! Invariants: the `keystone` strategy requires service credentials; the password is never printed.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

use super::parse::reader::Section;
use super::parse::setting::{Setting, choices, expected};

choices! {
    /// How API requests are authenticated.
    AuthStrategy {
        /// No authentication: project, user and roles are taken from request headers.
        None = "none",
        /// Keystone tokens.
        Keystone = "keystone",
        /// Static tokens issued by `ordain token create`.
        Token = "token",
    } later {}
}

/// `[auth]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuthConfig {
    /// Authentication strategy. none: trust the project, user and roles in request headers; keystone: validate Keystone
    /// tokens; token: accept static tokens from `ordain token create`.
    pub strategy: AuthStrategy,
    /// How long a valid token is cached before it is validated again.
    pub cache_ttl: Duration,
    /// How long an invalid token is cached before it is validated again.
    pub cache_negative_ttl: Duration,
    /// Maximum cached tokens, counted separately for valid and invalid tokens.
    pub cache_capacity: usize,
    /// How long after its last validation a cached token is accepted while token validation is unavailable.
    pub outage_grace: Duration,
    /// Keystone client settings, used by the keystone strategy.
    pub keystone: KeystoneConfig,
}

impl AuthConfig {
    pub(super) fn read(s: &mut Section<'_>) -> (Self, KeystoneOptions) {
        let options;
        let strategy = s.get(
            "strategy",
            AuthStrategy::None,
            "Authentication strategy. none: trust the project, user and roles in request headers; \
             keystone: validate Keystone tokens; token: accept static tokens from `ordain token create`.",
        );
        let config = Self {
            strategy,
            cache_ttl: s.get(
                "cache_ttl",
                Duration::from_secs(60),
                "How long a valid token is cached before it is validated again. A revoked token may be \
                 accepted for this long. At most 1h.",
            ),
            cache_negative_ttl: s.get(
                "cache_negative_ttl",
                Duration::from_secs(5),
                "How long an invalid token is cached before it is validated again. At most 5m.",
            ),
            cache_capacity: s.within(
                "cache_capacity",
                10_000usize,
                1..=10_000_000,
                "Maximum cached tokens, counted separately for valid and invalid tokens.",
            ),
            outage_grace: s.get(
                "outage_grace",
                Duration::from_secs(86_400),
                "How long after its last validation a cached token is accepted while token validation is \
                 unavailable. Expired tokens are never accepted, and requests with other tokens get 503.",
            ),
            keystone: {
                let about = "Keystone client settings, used by the keystone strategy.";
                let keystone;
                (keystone, options) = s.section("keystone", about, |s| {
                    let config = KeystoneConfig::read(s);
                    let options = KeystoneOptions::read(s);
                    options.check_secret(s, &config, strategy);
                    (config, options)
                });
                keystone
            },
        };
        let short = config.cache_ttl <= Duration::from_secs(3600);
        s.check("cache_ttl", short, || String::from("must be at most 1h"));
        let short = config.cache_negative_ttl <= Duration::from_secs(300);
        s.check("cache_negative_ttl", short, || String::from("must be at most 5m"));
        (config, options)
    }
}

/// `[auth.keystone]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeystoneConfig {
    /// Keystone URL, with or without the /v3 suffix.
    pub auth_url: String,
    /// Keystone URL sent to clients in the WWW-Authenticate header; defaults to `auth_url`.
    pub www_authenticate_uri: Option<String>,
    /// Service user that validates tokens.
    pub username: String,
    /// Password of the service user.
    pub password: Password,
    /// Domain of the service user.
    pub user_domain_name: String,
    /// Project in which the service user has its role.
    pub project_name: String,
    /// Domain of `project_name`.
    pub project_domain_name: String,
    /// PEM file of CA certificates trusted for Keystone, instead of the system's.
    pub ca_file: Option<PathBuf>,
    /// Timeout for one request to Keystone.
    pub timeout: Duration,
    /// Maximum concurrent requests to Keystone.
    pub max_requests: usize,
    /// Interval between polls of Keystone for revocations; 0s disables polling.
    pub revocation_interval: Duration,
    /// Roles that make a token in X-Service-Token valid; any one is enough.
    pub service_token_roles: Vec<String>,
    /// Service type of this API in the catalog and in application credential access rules.
    pub service_type: String,
}

impl KeystoneConfig {
    fn read(s: &mut Section<'_>) -> Self {
        let config = Self {
            auth_url: s.get(
                "auth_url",
                String::from("http://127.0.0.1:5000/v3"),
                "Keystone URL, with or without the /v3 suffix.",
            ),
            www_authenticate_uri: s.optional(
                "www_authenticate_uri",
                &String::from("https://keystone.example.org/v3"),
                "Keystone URL sent to clients in the WWW-Authenticate header; defaults to auth_url.",
            ),
            username: s.get(
                "username",
                String::from("ordain"),
                "Service user that validates tokens. Needs the service or admin role.",
            ),
            password: s.get(
                "password",
                Password::default(),
                "Password of the service user. Required by the keystone strategy, unless an application \
                 credential is set.",
            ),
            user_domain_name: s.get(
                "user_domain_name",
                String::from("Default"),
                "Domain of the service user.",
            ),
            project_name: s.get(
                "project_name",
                String::from("service"),
                "Project in which the service user has its role.",
            ),
            project_domain_name: s.get(
                "project_domain_name",
                String::from("Default"),
                "Domain of project_name.",
            ),
            ca_file: s.optional(
                "ca_file",
                &PathBuf::from("/etc/ordain/keystone-ca.pem"),
                "PEM file of CA certificates trusted for Keystone, instead of the system's.",
            ),
            timeout: s.get(
                "timeout",
                Duration::from_secs(5),
                "Timeout for one request to Keystone. Must not be zero.",
            ),
            max_requests: s.within(
                "max_requests",
                64usize,
                1..=10_000,
                "Maximum concurrent requests to Keystone.",
            ),
            revocation_interval: s.get(
                "revocation_interval",
                Duration::from_secs(10),
                "Interval between polls of Keystone for revocations; 0s disables polling. Polling rejects \
                 a revoked token before its cache_ttl expires.",
            ),
            service_token_roles: s.get(
                "service_token_roles",
                vec![String::from("service")],
                "Roles that make a token in X-Service-Token valid; any one is enough. With a valid service \
                 token, an expired user token may be accepted.",
            ),
            service_type: s.get(
                "service_type",
                String::from("dns"),
                "Service type of this API in the catalog and in application credential access rules.",
            ),
        };
        let absolute = |url: &str| {
            ["http://", "https://"]
                .iter()
                .any(|scheme| url.strip_prefix(scheme).is_some_and(|rest| !rest.is_empty()))
                && url.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'"')
        };
        s.check("auth_url", absolute(&config.auth_url), || {
            String::from("must begin with http:// or https://")
        });
        s.check("www_authenticate_uri", config.www_authenticate_uri.as_deref().is_none_or(absolute), || {
            String::from("must begin with http:// or https://")
        });
        s.check("timeout", !config.timeout.is_zero(), || String::from("must not be zero"));
        config
    }

    /// The base URL of the Identity v3 API, without a trailing slash.
    #[must_use]
    pub fn base(&self) -> String {
        let url = self.auth_url.trim_end_matches('/');
        if url.ends_with("/v3") { url.to_owned() } else { format!("{url}/v3") }
    }

    /// The `WWW-Authenticate` header value for 401 responses.
    #[must_use]
    pub fn challenge(&self) -> String {
        format!("Keystone uri=\"{}\"", self.www_authenticate_uri.as_deref().unwrap_or(&self.auth_url))
    }
}

/// The keys of `[auth.keystone]` that [`KeystoneConfig`] has no field for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeystoneOptions {
    /// ID of the service user, instead of its name and domain.
    pub user_id: Option<String>,
    /// ID of the service user's domain, instead of its name.
    pub user_domain_id: Option<String>,
    /// ID of the service project, instead of its name and domain.
    pub project_id: Option<String>,
    /// ID of the service project's domain, instead of its name.
    pub project_domain_id: Option<String>,
    /// ID of an application credential to log in with, instead of the password.
    pub application_credential_id: Option<String>,
    /// Name of an application credential of the service user, instead of its ID.
    pub application_credential_name: Option<String>,
    /// Secret of the application credential.
    pub application_credential_secret: Password,
    /// PEM client certificate presented to Keystone.
    pub cert_file: Option<PathBuf>,
    /// PEM private key for `cert_file`, unless that file contains it.
    pub key_file: Option<PathBuf>,
    /// Reject requests whose service token has none of the service roles.
    pub service_token_roles_required: bool,
}

impl KeystoneOptions {
    fn read(s: &mut Section<'_>) -> Self {
        let mut text = |key, example: &str, about| s.optional(key, &example.to_owned(), about);
        let id = "0123456789abcdef0123456789abcdef";
        let options = Self {
            user_id: text("user_id", id, "ID of the service user, instead of username and its domain."),
            user_domain_id: text(
                "user_domain_id",
                "default",
                "ID of the user's domain, instead of user_domain_name.",
            ),
            project_id: text("project_id", id, "ID of the project, instead of project_name and its domain."),
            project_domain_id: text(
                "project_domain_id",
                "default",
                "ID of the project's domain, instead of project_domain_name.",
            ),
            application_credential_id: text(
                "application_credential_id",
                id,
                "ID of an application credential to log in with, instead of password and project.",
            ),
            application_credential_name: text(
                "application_credential_name",
                "dns",
                "Name of an application credential of the service user, instead of its ID.",
            ),
            application_credential_secret: s.get(
                "application_credential_secret",
                Password::default(),
                "Secret of the application credential.",
            ),
            cert_file: s.optional(
                "cert_file",
                &PathBuf::from("/etc/ordain/keystone-client.pem"),
                "PEM client certificate presented to Keystone.",
            ),
            key_file: s.optional(
                "key_file",
                &PathBuf::from("/etc/ordain/keystone-client-key.pem"),
                "PEM private key for cert_file, unless that file contains it.",
            ),
            service_token_roles_required: s.get(
                "service_token_roles_required",
                false,
                "Respond 401 if the token in X-Service-Token has none of service_token_roles. If false, \
                 such a token is ignored.",
            ),
        };
        s.check("key_file", options.key_file.is_none() || options.cert_file.is_some(), || {
            String::from("requires cert_file")
        });
        options
    }

    fn check_secret(&self, s: &mut Section<'_>, config: &KeystoneConfig, strategy: AuthStrategy) {
        let (key, secret) = match self.has_application_credential() {
            true => ("application_credential_secret", &self.application_credential_secret),
            false => ("password", &config.password),
        };
        s.check(key, strategy != AuthStrategy::Keystone || !secret.secret().is_empty(), || {
            String::from("must be set")
        });
    }

    /// Whether the service user logs in with an application credential.
    #[must_use]
    pub const fn has_application_credential(&self) -> bool {
        self.application_credential_id.is_some() || self.application_credential_name.is_some()
    }
}

/// A password that is redacted when printed.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Password(String);

impl Password {
    /// The password in plain text.
    #[must_use]
    pub fn secret(&self) -> &str {
        &self.0
    }
}

impl From<String> for Password {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password")
    }
}

impl Setting for Password {
    fn read(value: &Value) -> Result<Self, String> {
        match value {
            Value::String(text) => Ok(Self(text.clone())),
            _ => Err(expected("text", &Value::from("something else"))),
        }
    }

    fn print(&self) -> String {
        String::from("\"\"")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::Config;

    #[test]
    fn keystone_password_is_required_and_redacted() {
        let mistakes = |keystone: serde_json::Value| {
            let tree = json!({"auth": {"strategy": "keystone", "keystone": keystone}});
            Config::from_tree(tree)
                .map(drop)
                .map_err(|mistakes| mistakes.into_iter().map(|m| m.path).collect::<Vec<_>>())
        };
        assert_eq!(mistakes(json!({})), Err(vec!["auth.keystone.password".to_owned()]));
        assert_eq!(mistakes(json!({"password": "hunter2"})), Ok(()));
        assert_eq!(
            mistakes(json!({"password": "x", "auth_url": "keystone:5000"})),
            Err(vec!["auth.keystone.auth_url".to_owned()])
        );
        let tree = json!({"auth": {"keystone": {"password": "hunter2"}}});
        assert!(!Config::show(tree.clone()).contains("hunter2"));
        assert!(!format!("{:?}", Config::from_tree(tree).unwrap()).contains("hunter2"));
    }

    #[test]
    fn keystone_base_url_is_normalized() {
        for url in ["http://k:5000", "http://k:5000/", "http://k:5000/v3", "http://k:5000/v3/"] {
            let config = Config::from_tree(json!({"auth": {"keystone": {"auth_url": url}}})).unwrap();
            assert_eq!(config.auth.keystone.base(), "http://k:5000/v3");
        }
    }
}
