//! Maps `auth_strategy` and `[keystone_authtoken]`.

use super::mapper::{Found, Mapper, boolean, expected, integer, list, seconds, text};

pub(super) const PASSWORD_KEY: &str = "auth.keystone.password";
const SECTION: &str = "keystone_authtoken";
const USER: [&str; 5] = ["auth_url", "username|user_name", "user_id", "user_domain_name", "user_domain_id"];
const PASSWORD: [&str; 5] = [
    "password",
    "project_name|tenant_name",
    "project_id|tenant_id",
    "project_domain_name",
    "project_domain_id",
];
const APPLICATION_CREDENTIAL: [&str; 3] =
    ["application_credential_id", "application_credential_name", "application_credential_secret"];

pub(super) fn map(m: &mut Mapper) {
    m.set("auth.strategy", "keystone");
    m.copy(("service:api", "auth_strategy"), "auth.strategy", |text| match text {
        "keystone" => Ok(Some("keystone")),
        "noauth" => Ok(Some("none")),
        other => Err(expected("keystone or noauth", other)),
    });
    // The login overwrites auth_url if it has one.
    for key in ["auth.keystone.www_authenticate_uri", "auth.keystone.auth_url"] {
        m.copy((SECTION, "www_authenticate_uri|auth_uri"), key, text);
    }
    login(m);
    m.copy((SECTION, "cafile"), "auth.keystone.ca_file", text);
    m.copy((SECTION, "certfile"), "auth.keystone.cert_file", text);
    m.copy((SECTION, "keyfile"), "auth.keystone.key_file", text);
    m.copy((SECTION, "http_connect_timeout"), "auth.keystone.timeout", seconds);
    m.copy((SECTION, "service_type"), "auth.keystone.service_type", text);
    m.copy((SECTION, "service_token_roles"), "auth.keystone.service_token_roles", list);
    m.set("auth.keystone.service_token_roles_required", true);
    m.copy((SECTION, "service_token_roles_required"), "auth.keystone.service_token_roles_required", boolean);
    // -1 turns the cache off.
    m.copy((SECTION, "token_cache_time"), "auth.cache_ttl", |text| {
        Ok(integer(text)?.map(|seconds| format!("{}s", seconds.clamp(0, 3600))))
    });
}

/// Maps the options of the configured keystoneauth plugin.
fn login(m: &mut Mapper) {
    let key = "auth.keystone.auth_type";
    let section = m.get((SECTION, "auth_section"), key, text);
    let section = section.map_or_else(|| SECTION.to_owned(), |found| found.value.to_lowercase());
    let (password, credential): (&[&str], &[&str]) =
        match m.get((&section, "auth_type|auth_plugin"), key, text) {
            None => (&PASSWORD, &APPLICATION_CREDENTIAL),
            Some(Found { value, place }) => match value.as_str() {
                "password" | "v3password" => (&PASSWORD, &[]),
                "v3applicationcredential" => (&[], &APPLICATION_CREDENTIAL),
                other => {
                    m.fail(key, &place, expected("password or v3applicationcredential", other));
                    (&PASSWORD, &APPLICATION_CREDENTIAL)
                }
            },
        };
    let note = "[service:api] auth_strategy is keystone, which is the default, so";
    m.origins.insert(PASSWORD_KEY.to_owned(), format!("{note} [{section}] password"));
    for names in USER.iter().chain(password).chain(credential) {
        let name = names.split('|').next().unwrap_or_default();
        m.copy((&section, names), &format!("auth.keystone.{name}"), text);
    }
}
