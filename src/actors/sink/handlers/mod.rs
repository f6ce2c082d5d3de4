//! The handler trait, and the registry of handlers by name.

mod neutron;
mod nova;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::IpAddr;
use std::sync::Arc;

use super::{Change, Malformed, Notification, Target};

/// Translates notifications into records. `examples/sink_handler.rs` implements one.
///
/// A handler is a pure function of the event. The sink takes care of duplicates, ordering and retries.
pub trait Handler: Debug + Send + Sync + 'static {
    /// Whether this handler processes events of this type.
    fn accepts(&self, event_type: &str) -> bool;

    /// Returns the new state of the event's resource, or `None` to ignore the event.
    ///
    /// # Errors
    /// If the event is malformed. It then goes to the dead-letter queue.
    fn handle(&self, event: &Notification, target: Target<'_>) -> Result<Option<Change>, Malformed>;
}

/// The handlers that a configuration can enable.
#[derive(Debug, Clone)]
pub struct Handlers(BTreeMap<String, Arc<dyn Handler>>);

impl Handlers {
    /// `nova_fixed` and `neutron_floatingip`.
    #[must_use]
    pub fn standard() -> Self {
        Self(BTreeMap::new())
            .with("nova_fixed", nova::FixedIps)
            .with("neutron_floatingip", neutron::FloatingIps)
    }

    /// Adds or replaces the handler `name`, which `[sink.handlers.NAME]` configures.
    #[must_use]
    pub fn with(mut self, name: &str, handler: impl Handler) -> Self {
        self.0.insert(name.to_owned(), Arc::new(handler));
        self
    }

    pub(super) fn get(&self, name: &str) -> Result<Arc<dyn Handler>, String> {
        self.0.get(name).cloned().ok_or_else(|| {
            let known: Vec<&str> = self.0.keys().map(String::as_str).collect();
            format!("the notification handler {name} does not exist; known: {}", known.join(", "))
        })
    }
}

fn address(event: &Notification, path: &str) -> Result<IpAddr, Malformed> {
    event.text(path)?.parse().map_err(|_| Malformed::new(format!("{path} is not an IP address")))
}
