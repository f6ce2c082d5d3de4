//! The keys that all instances of a service must agree on, because any of them may get a given request or zone.
//!
//! Invariant: no listed key holds a secret, or a URL that could contain one. Heartbeats carry the values as they are.

use std::collections::{BTreeMap, BTreeSet};

use super::parse::reader::{Fallback, Line};

/// The keys and whole sections that are compared, by service.
const COMPARED: [(&str, &[&str]); 6] = [
    (
        "api",
        &[
            "api.allow_empty_secrets_for_tsig",
            "api.console",
            "api.default_limit_v2",
            "api.enable_api_admin",
            "api.enabled_extensions_admin",
            "api.maintenance_mode",
            "api.maintenance_mode_role",
            "api.max_import_size",
            "api.max_limit_v2",
            "api.max_request_body_size",
            "api.powerdns",
            "api.quotas_verify_project_id",
            "api.rate_burst",
            "api.rate_limit",
            "auth.keystone.service_token_roles",
            "auth.keystone.service_token_roles_required",
            "auth.oidc.client_id",
            "auth.oidc.group_pattern",
            "auth.oidc.groups",
            "auth.oidc.groups_claim",
            "auth.oidc.token_lifetime",
            "auth.strategy",
            "auth.tokens",
            "central.max_changeset_items",
            "cors",
        ],
    ),
    (
        "central",
        &[
            "alias",
            "auth.tokens",
            "backup",
            "central",
            "delegation",
            "dnssec",
            "notifications.driver",
            "notifications.payload",
        ],
    ),
    ("mdns", &["mdns.allow_transfer", "mdns.query_enforce_tsig", "mdns.rate_limit"]),
    ("producer", &["notifications.driver", "notifications.exchange", "notifications.topics", "producer"]),
    ("sink", &["sink.enabled_notification_handlers", "sink.handlers"]),
    (
        "worker",
        &[
            "alias",
            "dnssec",
            "worker.propagation_timeout",
            "worker.threshold_percentage",
            "worker.threshold_wait",
            "worker.xfr.allow_masters",
            "worker.xfr.max_records",
            "worker.xfr.max_size",
            "worker.xfr.tls_ports",
        ],
    ),
];
/// What all services must agree on.
const COMMON: [&str; 1] = ["heartbeat"];
/// The parts of those sections that depend on a host's size or network.
const PER_HOST: [&str; 4] =
    ["alias.resolvers", "central.searches", "delegation.resolvers", "dnssec.resolvers"];

/// What a configuration's text has said, beyond the values in its fields.
#[derive(Debug, Clone, Default)]
pub struct Written {
    /// The compared keys that are not at their defaults, with their values as TOML. `None` if a program has built the
    /// settings. Defaults are left out, so that a release can add a key without differing from the previous release.
    values: Option<BTreeMap<String, String>>,
    /// The text leaves `[auth] strategy` at its default.
    pub lacks_strategy: bool,
    /// The text is Designate's.
    pub(super) is_designate: bool,
}

/// Settings with the same values are equal, however they were written.
impl PartialEq for Written {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Written {}

impl Written {
    pub(super) fn new(lines: &[Line], lacks_strategy: bool) -> Self {
        let mut values = BTreeMap::new();
        for line in lines {
            let Line::Key { path, default, value: Some(value), .. } = line else { continue };
            let value = canonical(path, value);
            let is_default =
                matches!(default, Fallback::Default(default) if canonical(path, default) == value);
            let is_compared = covers(&COMMON, path) || COMPARED.iter().any(|(_, keys)| covers(keys, path));
            if is_compared && !is_default && !covers(&PER_HOST, path) {
                values.insert(path.clone(), value);
            }
        }
        Self { values: Some(values), lacks_strategy, is_designate: false }
    }

    /// False also for settings that a program has built without a text.
    pub(super) const fn has_strategy(&self) -> bool {
        self.values.is_some() && !self.lacks_strategy
    }

    /// The values that the instances of `service` must agree on.
    pub fn of_service(&self, service: &str) -> Option<BTreeMap<String, String>> {
        let (_, keys) = COMPARED.iter().find(|(name, _)| *name == service)?;
        self.select(keys)
    }

    /// The values that all processes must agree on.
    pub fn of_all_services(&self) -> Option<BTreeMap<String, String>> {
        self.select(&COMMON)
    }

    fn select(&self, keys: &[&str]) -> Option<BTreeMap<String, String>> {
        let mut values = self.values.clone()?;
        values.retain(|path, _| covers(keys, path));
        Some(values)
    }
}

/// Sorts a list of strings or numbers, unless its order has an effect.
fn canonical(path: &str, value: &str) -> String {
    match serde_json::from_str::<Vec<serde_json::Value>>(value) {
        Ok(items) if path != "central.scheduler_filters" => {
            let items = BTreeSet::from_iter(items.iter().map(ToString::to_string));
            format!("[{}]", Vec::from_iter(items).join(", "))
        }
        _ => value.to_owned(),
    }
}

/// True if `listed` has the key at `path`, or one of its sections.
fn covers(listed: &[&str], path: &str) -> bool {
    listed
        .iter()
        .filter_map(|one| path.strip_prefix(one))
        .any(|rest| rest.is_empty() || rest.starts_with('.'))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::Settings;
    use crate::settings::lines;

    #[test]
    fn every_listed_key_exists_and_holds_no_secret() {
        let lines = lines(json!({}));
        let paths = lines.iter().filter_map(|line| match line {
            Line::Key { path, .. } => Some(path),
            Line::Section { .. } => None,
        });
        for listed in COMPARED.iter().flat_map(|(_, keys)| *keys).chain(&COMMON).chain(&PER_HOST) {
            let covered = Vec::from_iter(paths.clone().filter(|path| covers(&[listed], path)));
            assert!(!covered.is_empty(), "there is no key {listed}");
            for path in covered {
                let endings = ["secret", "secrets", "password", "key", "keys", "url", "urls", "uri", "file"];
                assert!(!endings.iter().any(|ending| path.ends_with(ending)), "{path}");
            }
        }
    }

    #[test]
    fn only_changed_values_of_the_service_are_reported() {
        let tree = json!({
            "central": {"default_ttl": 3600, "quotas": {"zones": "77"}, "searches": {"queue_timeout": "9s"}},
            "mdns": {"allow_transfer": ["192.0.2.0/24", "10.0.0.0/8"]},
            "worker": {"threshold_percentage": 50},
        });
        let written = Settings::from_tree(tree).unwrap().written;
        assert_eq!(json!(written.of_service("central")), json!({"central.quotas.zones": "77"}));
        assert_eq!(
            written.of_service("mdns").unwrap()["mdns.allow_transfer"],
            r#"["10.0.0.0/8", "192.0.2.0/24"]"#
        );
        assert!(written.lacks_strategy);
        assert!(!Settings::from_tree(json!({"auth": {"strategy": "none"}})).unwrap().written.lacks_strategy);
        assert_eq!(Settings::default().written.of_service("central"), None);
    }
}
