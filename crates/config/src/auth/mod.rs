//! `[auth]`: API authentication settings.
//!
//! Invariants: the `keystone` strategy requires service credentials; the password is never printed.

pub(super) mod oidc;
pub(super) mod policy;
pub(super) mod tokens;

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

use self::oidc::OidcConfig;
use self::tokens::TokenConfig;
use crate::parse::reader::Section;
use crate::parse::section::section;
use crate::parse::setting::{Setting, choices, expected};

const EXAMPLE_ID: &str = "0123456789abcdef0123456789abcdef";

choices! {
    /// How API requests are authenticated.
    AuthStrategy {
        /// No authentication: project, user and roles are taken from request headers.
        None = "none",
        /// Keystone tokens.
        Keystone = "keystone",
        /// Static tokens issued by `ordain token create`.
        Token = "token",
    }
}

section! {
    /// `[auth]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct AuthConfig using (has_console: bool) {
        /// Authentication strategy. none: trust the project, user and roles in request headers; keystone:
        /// validate Keystone tokens; token: accept the tokens that Ordain itself issues (`ordain token create`).
        /// If this is unset, it is none, and the API serves only clients on loopback that use no proxy.
        pub strategy: AuthStrategy = get(AuthStrategy::None);
        /// How long a valid token is cached before it is validated again. A revoked token may be accepted for
        /// this long. At most 1h.
        pub cache_ttl: Duration = get(Duration::from_secs(60));
        /// How long an invalid token is cached before it is validated again. At most 5m.
        pub cache_negative_ttl: Duration = get(Duration::from_secs(5));
        /// Maximum cached tokens, counted separately for valid and invalid tokens.
        pub cache_capacity: usize = within(10_000, 1..=10_000_000);
        /// How long after its last validation a cached Keystone token is accepted while Keystone is
        /// unavailable. Expired tokens are never accepted, and requests with other tokens get 503. Ordain's own
        /// tokens get no such grace.
        pub outage_grace: Duration = get(Duration::from_secs(300));
        /// Keystone client settings, used by the keystone strategy.
        pub keystone: KeystoneConfig = subsection(|s| read_keystone(s, strategy));
        check("cache_ttl", cache_ttl <= Duration::from_secs(3600), "must be at most 1h");
        check("cache_negative_ttl", cache_negative_ttl <= Duration::from_secs(300), "must be at most 5m");
        /// Tokens that users make through the API.
        pub tokens: TokenConfig = subsection(TokenConfig::read);
        /// Single sign-on to the web console with OpenID Connect.
        pub oidc: OidcConfig =
            subsection(|s| OidcConfig::read(s, has_console && strategy == AuthStrategy::Token));
    }
}

section! {
    /// `[auth.keystone]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct KeystoneConfig {
        /// Keystone URL, with or without the /v3 suffix.
        pub auth_url: String = get("http://127.0.0.1:5000/v3".into());
        /// Keystone URL sent to clients in the WWW-Authenticate header; defaults to auth_url.
        pub www_authenticate_uri: Option<String> = optional("https://keystone.example.org/v3");
        /// Service user that validates tokens. Needs the service or admin role.
        pub username: String = get("ordain".into());
        /// Password of the service user. Required by the keystone strategy, unless an application credential
        /// is set.
        pub password: Password = get(Password::default());
        /// Domain of the service user.
        pub user_domain_name: String = get("Default".into());
        /// Project in which the service user has its role.
        pub project_name: String = get("service".into());
        /// Domain of project_name.
        pub project_domain_name: String = get("Default".into());
        /// PEM file of CA certificates trusted for Keystone, instead of the system's.
        pub ca_file: Option<PathBuf> = optional("/etc/ordain/keystone-ca.pem");
        /// Timeout for one request to Keystone. Must not be zero.
        pub timeout: Duration = get(Duration::from_secs(5));
        /// Maximum concurrent requests to Keystone.
        pub max_requests: usize = within(64, 1..=10_000);
        /// Interval between polls of Keystone for revocations; 0s disables polling. Polling rejects a revoked
        /// token before its cache_ttl expires.
        pub revocation_interval: Duration = get(Duration::from_secs(10));
        /// Roles that make a token in X-Service-Token valid; any one is enough. With a valid service token,
        /// an expired user token may be accepted.
        pub service_token_roles: Vec<String> = get(vec!["service".into()]);
        /// Service type of this API in the catalog and in application credential access rules.
        pub service_type: String = get("dns".into());
        check("auth_url", is_absolute(&auth_url), "must begin with http:// or https://");
        check("www_authenticate_uri", www_authenticate_uri.as_deref().is_none_or(is_absolute),
            "must begin with http:// or https://");
        check("timeout", !timeout.is_zero(), "must not be zero");
        /// ID of the service user, instead of username and its domain.
        pub user_id: Option<String> = optional(EXAMPLE_ID);
        /// ID of the user's domain, instead of user_domain_name.
        pub user_domain_id: Option<String> = optional("default");
        /// ID of the project, instead of project_name and its domain.
        pub project_id: Option<String> = optional(EXAMPLE_ID);
        /// ID of the project's domain, instead of project_domain_name.
        pub project_domain_id: Option<String> = optional("default");
        /// ID of an application credential to log in with, instead of password and project.
        pub application_credential_id: Option<String> = optional(EXAMPLE_ID);
        /// Name of an application credential of the service user, instead of its ID.
        pub application_credential_name: Option<String> = optional("dns");
        /// Secret of the application credential.
        pub application_credential_secret: Password = get(Password::default());
        /// PEM client certificate presented to Keystone.
        pub cert_file: Option<PathBuf> = optional("/etc/ordain/keystone-client.pem");
        /// PEM private key for cert_file, unless that file contains it.
        pub key_file: Option<PathBuf> = optional("/etc/ordain/keystone-client-key.pem");
        /// Respond 401 if the token in X-Service-Token has none of service_token_roles. If false, such a
        /// token is ignored.
        pub service_token_roles_required: bool = get(false);
        check("key_file", key_file.is_none() || cert_file.is_some(), "requires cert_file");
    }
}

impl KeystoneConfig {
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

    /// Whether the service user logs in with an application credential.
    #[must_use]
    pub const fn has_application_credential(&self) -> bool {
        self.application_credential_id.is_some() || self.application_credential_name.is_some()
    }
}

/// Reads `[auth.keystone]`, and checks that `strategy` has the secret that it needs.
fn read_keystone(s: &mut Section<'_>, strategy: AuthStrategy) -> KeystoneConfig {
    let config = KeystoneConfig::read(s);
    let (key, secret) = match config.has_application_credential() {
        true => ("application_credential_secret", &config.application_credential_secret),
        false => ("password", &config.password),
    };
    s.check(key, strategy != AuthStrategy::Keystone || !secret.secret().is_empty(), || {
        String::from("must be set")
    });
    config
}

fn is_absolute(url: &str) -> bool {
    let rest = ["http://", "https://"].iter().find_map(|scheme| url.strip_prefix(scheme));
    rest.is_some_and(|rest| !rest.is_empty())
        && url.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'"')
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

    use crate::Settings;

    #[test]
    fn keystone_password_is_required_and_redacted() {
        let errors = |keystone: serde_json::Value| {
            let tree = json!({"auth": {"strategy": "keystone", "keystone": keystone}});
            Settings::from_tree(tree)
                .map(drop)
                .map_err(|errors| errors.into_iter().map(|m| m.path).collect::<Vec<_>>())
        };
        assert_eq!(errors(json!({})), Err(vec!["auth.keystone.password".to_owned()]));
        assert_eq!(errors(json!({"password": "hunter2"})), Ok(()));
        assert_eq!(
            errors(json!({"password": "x", "auth_url": "keystone:5000"})),
            Err(vec!["auth.keystone.auth_url".to_owned()])
        );
        let tree = json!({"auth": {"keystone": {"password": "hunter2"}}});
        assert!(!Settings::show(tree.clone()).contains("hunter2"));
        assert!(!format!("{:?}", Settings::from_tree(tree).unwrap()).contains("hunter2"));
    }

    #[test]
    fn keystone_base_url_is_normalized() {
        for url in ["http://k:5000", "http://k:5000/", "http://k:5000/v3", "http://k:5000/v3/"] {
            let config = Settings::from_tree(json!({"auth": {"keystone": {"auth_url": url}}})).unwrap();
            assert_eq!(config.auth.keystone.base(), "http://k:5000/v3");
        }
    }
}
