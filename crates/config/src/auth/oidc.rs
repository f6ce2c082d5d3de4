//! `[auth.oidc]`: single sign-on to the web console with OpenID Connect.
//!
//! Invariant: the issuer is reached over TLS or on loopback, because that connection is what proves an ID token.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use hyper::Uri;
use ordain_domain::auth::oidc::groups::{GroupMapping, MAX_PROJECT_CHARS, is_pattern};
use serde::Deserialize as _;
use serde_json::Value;

use crate::Password;
use crate::parse::section::section;
use crate::parse::setting::{Setting, expected};

const TOKEN_LIFETIMES: std::ops::RangeInclusive<Duration> =
    Duration::from_secs(1)..=Duration::from_secs(7 * 86_400);

section! {
    /// `[auth.oidc]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct OidcConfig using (has_console_with_tokens: bool) {
        /// Issuer URL of the identity provider, exactly as in its discovery document, such as
        /// https://id.example.org/realms/staff. Empty turns single sign-on off. Requires [auth] strategy token
        /// and [api] console.
        pub issuer: String = get(String::new());
        check("issuer", issuer.is_empty() || is_issuer(&issuer),
            "must be an https:// URL without a query or fragment; http:// is allowed only on loopback");
        check("issuer", issuer.is_empty() || has_console_with_tokens,
            "requires [auth] strategy = \"token\" and [api] console = true");
        /// Client id registered at the provider. Its redirect URI is [api] api_base_uri followed by console/.
        pub client_id: String = get("ordain".into());
        check("client_id", !client_id.is_empty(), "must not be empty");
        /// Client secret. Empty for a public client.
        pub client_secret: Password = get(Password::default());
        /// How the client secret is sent: client_secret_basic or client_secret_post. It must be the method that
        /// the client is registered for. By default it is the first of these that the provider supports.
        pub token_endpoint_auth_method: Option<String> = optional("client_secret_post");
        check("token_endpoint_auth_method",
            matches!(token_endpoint_auth_method.as_deref(), None | Some("client_secret_basic" | "client_secret_post")),
            "must be client_secret_basic or client_secret_post");
        /// Scopes to request. Some providers send groups only with a further scope, such as groups.
        pub scopes: Vec<String> = get(vec!["openid".into(), "profile".into(), "email".into()]);
        check("scopes", scopes.iter().any(|scope| scope == "openid"), "must be a list that includes openid");
        /// Claim that lists the user's groups, in the ID token or the userinfo response. May be a path, such as
        /// realm_access.roles.
        pub groups_claim: String = get("groups".into());
        /// Projects and roles of groups, such as [{ group = "dns-admins", project = "ops", roles = ["admin"] }].
        pub groups: Vec<GroupMapping> = get(Vec::new());
        /// Form of group names that contain a project id and the role member or reader. Without {role}, the
        /// role is member. It never gives admin.
        pub group_pattern: Option<String> = optional("dns-{project}-{role}");
        check("group_pattern", group_pattern.as_deref().is_none_or(is_pattern),
            "must contain {project} once, {role} at most once, and no other braces");
        check("groups", issuer.is_empty() || !groups.is_empty() || group_pattern.is_some(),
            "must not be empty unless group_pattern is set");
        /// How long a sign-in lasts. A change of the user's groups applies from the next one. At most 7d.
        pub token_lifetime: Duration = within(Duration::from_secs(8 * 3600), TOKEN_LIFETIMES);
        /// PEM file of CA certificates trusted for the provider, instead of the system's.
        pub ca_file: Option<PathBuf> = optional("/etc/ordain/oidc-ca.pem");
        /// Timeout for one request to the provider. Must not be zero.
        pub timeout: Duration = nonzero(Duration::from_secs(10));
    }
}

impl OidcConfig {
    pub const fn is_on(&self) -> bool {
        !self.issuer.is_empty()
    }

    /// Whether the provider runs on this host.
    pub fn is_on_loopback(&self) -> bool {
        self.issuer.parse::<Uri>().is_ok_and(|issuer| is_loopback(&issuer))
    }

    /// Whether the provider may name `url` as one of its endpoints.
    pub fn allows_endpoint(&self, url: &str) -> bool {
        is_protected(url) && (url.starts_with("https://") || self.issuer.starts_with("http://"))
    }
}

fn is_issuer(url: &str) -> bool {
    is_protected(url) && !url.contains('?')
}

/// Whether a request to `url` can be neither read nor answered by another host on the way.
fn is_protected(url: &str) -> bool {
    let has_safe_route =
        |uri: Uri| url.starts_with("https://") || (url.starts_with("http://") && is_loopback(&uri));
    !url.contains('#') && url.parse().is_ok_and(has_safe_route)
}

fn is_loopback(url: &Uri) -> bool {
    let host = url.host().unwrap_or_default();
    host == "localhost"
        || host.trim_matches(['[', ']']).parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

impl Setting for GroupMapping {
    fn read(value: &Value) -> Result<Self, String> {
        let mapping = Self::deserialize(value).map_err(|error| {
            format!("{}: {error}", expected("a table with group, project and roles", value))
        })?;
        let Self { group, project, roles } = &mapping;
        let is_name =
            |text: &String| !text.is_empty() && !text.contains(|c: char| c.is_control() || c == ',');
        if !is_name(project) || project.chars().count() > MAX_PROJECT_CHARS {
            return Err(format!(
                "group {group:?}: project must have 1 to {MAX_PROJECT_CHARS} characters and no comma"
            ));
        }
        if roles.is_empty() || !roles.iter().all(is_name) {
            return Err(format!("group {group:?}: roles must be a list of one or more role names"));
        }
        Ok(mapping)
    }

    /// An environment variable has the list as TOML, because commas cannot separate tables.
    fn read_list(value: &Value) -> Result<Vec<Self>, String> {
        let parsed = value.as_str().and_then(|text| toml::from_str::<Value>(&format!("list = {text}")).ok());
        let list = parsed.as_ref().and_then(|table| table.get("list")).unwrap_or(value);
        list.as_array().ok_or_else(|| expected("a list of tables", value))?.iter().map(Self::read).collect()
    }

    fn print(&self) -> String {
        let (group, project, roles) = (self.group.print(), self.project.print(), self.roles.print());
        format!("{{ group = {group}, project = {project}, roles = {roles} }}")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::Settings;

    fn tree(key: &str, value: Value) -> Value {
        let mut oidc = json!({"issuer": "https://id.example/", "group_pattern": "dns-{project}"});
        oidc[key] = value;
        json!({"api": {"console": true}, "auth": {"strategy": "token", "oidc": oidc}})
    }

    #[test]
    fn invalid_values_are_reported_at_their_key() {
        let group = |project: &str, roles: Value| json!([{"group": "g", "project": project, "roles": roles}]);
        for (key, value) in [
            ("issuer", json!("http://id.example")),
            ("issuer", json!("http://127.0.0.1.example")),
            ("issuer", json!("http://localhost@id.example")),
            ("issuer", json!("id.example")),
            ("issuer", json!("https://id.example?tenant=1")),
            ("scopes", json!(["profile"])),
            ("group_pattern", json!("dns-{role}")),
            ("groups", json!([{"group": "g", "project": "p", "role": "admin"}])),
            ("groups", json!("admins")),
            ("groups", group(&"p".repeat(37), json!(["member"]))),
            ("groups", group("p", json!([]))),
            ("groups", group("p", json!(["member,reader"]))),
            ("token_lifetime", json!("8d")),
            ("token_endpoint_auth_method", json!("private_key_jwt")),
        ] {
            let errors = Settings::from_tree(tree(key, value.clone())).unwrap_err();
            assert!(
                errors.iter().all(|error| error.path == format!("auth.oidc.{key}")),
                "{value}: {errors:?}"
            );
        }
        let errors =
            Settings::from_tree(json!({"auth": {"oidc": {"issuer": "http://[::1]:8080"}}})).unwrap_err();
        assert_eq!(
            Vec::from_iter(errors.iter().map(|error| &error.path)),
            ["auth.oidc.issuer", "auth.oidc.groups"]
        );
    }

    #[test]
    fn groups_round_trip_and_the_secret_is_redacted() {
        let given = tree("groups", json!(r#"[{ group = "a, \"b\"", project = "p", roles = ["admin"] }]"#));
        let oidc = Settings::from_tree(given.clone()).unwrap().auth.oidc;
        assert_eq!(oidc.groups[0].group, "a, \"b\"");
        assert_eq!(
            Settings::from_tree(toml::from_str(&Settings::show(given)).unwrap()).unwrap().auth.oidc,
            oidc
        );
        let secret = tree("client_secret", json!("hunter2"));
        assert!(
            !format!("{} {:?}", Settings::show(secret.clone()), Settings::from_tree(secret))
                .contains("hunter2")
        );
    }

    #[test]
    fn https_issuer_has_only_https_endpoints() {
        let allows = |issuer: &str, url: &str| {
            Settings::from_tree(tree("issuer", json!(issuer))).unwrap().auth.oidc.allows_endpoint(url)
        };
        assert!(allows("https://id.example", "https://other.example/token?policy=1"));
        assert!(allows("http://localhost:8080", "http://127.0.0.1:8080/token"));
        assert!(!allows("https://id.example", "http://127.0.0.1/token"));
        assert!(!allows("http://localhost:8080", "http://id.example/token"));
        assert!(!allows("https://id.example", "javascript:alert(1)"));
    }
}
