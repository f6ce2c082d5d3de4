//! Whom the defaults let in, and the line of configuration that lets in more.
//!
//! Invariant: only `ordain dev` and test worlds have open defaults, and only while their API is on loopback.

use super::{AuthStrategy, Settings, designate};

impl Settings {
    /// True if every client, master and native pool is admitted unless a key says otherwise.
    pub fn has_open_defaults(&self) -> bool {
        self.is_for_testing && self.api.listen.iter().all(|at| at.ip().to_canonical().is_loopback())
    }

    /// True if the API has no authentication although no text asks for that. It then serves only its own host.
    pub fn serves_only_local_clients(&self) -> bool {
        self.auth.strategy == AuthStrategy::None && !self.written.has_strategy() && !self.has_open_defaults()
    }

    /// The line that sets the list with this dotted `key`, in the format of the operator's file.
    pub fn line(&self, key: &str, items: &[impl AsRef<str>]) -> String {
        let items = items.iter().map(AsRef::as_ref);
        if let Some((section, option)) = designate::own_option(key).filter(|_| self.written.is_designate) {
            return format!("[{section}] {option} = {}", Vec::from_iter(items).join(","));
        }
        let (section, name) = key.rsplit_once('.').unwrap_or_default();
        let quoted = Vec::from_iter(items.map(|item| toml::Value::from(item).to_string()));
        format!("[{section}] {name} = [{}]", quoted.join(", "))
    }
}
